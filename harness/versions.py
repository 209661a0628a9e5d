"""The two Kubernetes versions for tests on real control planes. `make real VERSIONS='1.37.2 1.24.3'` selects others."""

import os

CURRENT_VERSION, OLD_VERSION = os.environ.get("VERSIONS", "1.34.3 1.24.3").split()
