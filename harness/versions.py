"""The versions that the tests use. `VERSIONS='1.37.2 1.24.3'` selects another current and old Kubernetes."""

import os

CURRENT_VERSION, OLD_VERSION = os.environ.get("VERSIONS", "1.34.3 1.24.3").split()
# It is built from source, so only one test uses it.
NEWEST_VERSION = "1.37.2"

# The programs that the running test has used, such as "etcd 3.5". They appear in the table of its suite.
used_versions: list[str] = []
