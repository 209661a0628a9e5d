"""The two versions of Kubernetes that real control planes are tried with; `make real VERSIONS='1.37.2 1.24.3'` names others."""

import os

NOW, OLD = os.environ.get("VERSIONS", "1.34.3 1.24.3").split()
