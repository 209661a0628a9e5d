"""`python -m single_file DIST` builds the executable and its licences from the wheel in that folder."""

import platform
import sys
import tempfile
from pathlib import Path

from single_file.executable import pack_executable
from single_file.licences import format_licences
from single_file.runtime import assemble_runtime


def main(dist: Path) -> None:
    """Write both files beside the wheel."""
    (wheel,) = dist.glob("etcd_renumber-*.whl")
    with tempfile.TemporaryDirectory() as scratch:
        tree = Path(scratch, "tree")
        licences = format_licences(assemble_runtime(wheel, Path(scratch, "conda"), tree), tree)
        (tree / "LICENSES.txt").write_text(licences, encoding="utf-8")
        content = pack_executable(tree)
    executable = dist / f"etcd-renumber-linux-{platform.machine()}"
    executable.write_bytes(content)
    executable.chmod(0o755)
    executable.with_suffix(".LICENSES.txt").write_text(licences, encoding="utf-8")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
