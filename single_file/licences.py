"""Joins the licences of everything that the executable bundles."""

import re
import sys
from collections.abc import Iterable
from importlib.metadata import PathDistribution
from pathlib import Path
from typing import Any

from etcd_renumber.artifacts.lint import SHELLCHECK_VERSION
from single_file.runtime import SITE_PACKAGES

INTRODUCTION = f"""The executable of etcd-renumber contains the following software.

ShellCheck is a separate program under the GNU General Public License. Its source code is at
https://github.com/koalaman/shellcheck/tree/v{SHELLCHECK_VERSION}
"""
# Examples: LICENSE.txt, licenses/AUTHORS and COPYING
LICENCE_FILE = re.compile(r"licen[cs]e|copying|notice", re.IGNORECASE)


def format_licences(conda_records: Iterable[dict[str, Any]], tree: Path) -> str:
    """Return the name, the version and the licence texts of each package. Exit if one has no such text."""
    sections = [INTRODUCTION]
    for record in conda_records:
        package = Path(record["extracted_package_dir"])
        title = f"{record['name']} {record['version']} (conda-forge, build {record['build']}): {record['license']}"
        sections.append(_format_section(title, package.glob("*/licenses/**/*")))
    for folder in sorted((tree / SITE_PACKAGES).glob("*.dist-info")):
        wheel = PathDistribution(folder)
        files = (path for path in folder.rglob("*") if LICENCE_FILE.search(str(path.relative_to(folder))))
        sections.append(_format_section(f"{wheel.name} {wheel.version} (Python package)", files))
    return "\n".join(sections)


def _format_section(title: str, paths: Iterable[Path]) -> str:
    texts = [path.read_text(encoding="utf-8", errors="replace") for path in sorted(paths) if path.is_file()]
    if not texts:
        sys.exit(f"{title} has no licence file, so it cannot be bundled.")
    return "\n".join([f"======== {title}\n", *texts])
