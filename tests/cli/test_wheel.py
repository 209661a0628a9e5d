"""The packages of `make dist` install into an empty environment, and render the same bytes as the checkout."""

import os
import subprocess
import sys
import tarfile
import zipfile
from pathlib import Path

import pytest

from harness.paths import ROOT
from tests.support.dist import build_dist

PRINT_PACKAGE_PATH = "import etcd_renumber; print(etcd_renumber.__file__)"


@pytest.fixture(scope="module")
def dist(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return build_dist(tmp_path_factory.mktemp("built") / "dist")


@pytest.fixture(scope="module")
def site(dist: Path) -> Path:
    """Install the source archive into a separate folder. Its dependencies come from this environment."""
    (archive,) = dist.glob("*.tar.gz")
    pip = [sys.executable, "-m", "pip", "install", "--quiet", "--no-deps", "--no-index", "--no-build-isolation"]
    subprocess.run([*pip, "--target", str(dist.parent / "site"), str(archive)], check=True, capture_output=True)
    return dist.parent / "site"


def test_the_wheel_contains_the_templates_the_example_and_both_commands(dist: Path) -> None:
    (wheel,) = dist.glob("*.whl")
    with zipfile.ZipFile(wheel) as file:
        names = file.namelist()
        (entry,) = (n for n in names if n.endswith("entry_points.txt"))
        entry_points = file.read(entry).decode()
    templates = [p for p in (ROOT / "templates").rglob("*") if p.is_file()]
    assert templates and {f"etcd_renumber/{p.relative_to(ROOT)}" for p in templates} <= set(names)
    assert "etcd_renumber/examples/three-masters/mapping.yaml" in names
    assert (
        "etcd-renumber = etcd_renumber.cli.main:main" in entry_points
        and "kubectl-etcd_renumber = etcd_renumber.cli.main:main" in entry_points
    )
    assert {n.partition("/")[0].partition("-")[0] for n in names} == {"etcd_renumber"}, "nothing else in site-packages"
    assert "etcd_renumber/py.typed" in names
    assert "etcd_renumber/artifacts/releases/0.3.0.tar.gz" in names
    # Each release adds an archive of its code. tests/compat/test_archives.py keeps those small.
    archives = ROOT.glob("generator/etcd_renumber/artifacts/releases/*.tar.gz")
    assert wheel.stat().st_size - sum(path.stat().st_size for path in archives) < 1_600_000


def test_the_source_archive_contains_the_documentation(dist: Path) -> None:
    (archive,) = dist.glob("*.tar.gz")
    with tarfile.open(archive) as file:
        names = {name.partition("/")[2] for name in file.getnames()}
    assert {"CONTRIBUTING.md", *(str(path.relative_to(ROOT)) for path in ROOT.glob("docs/**/*.md"))} <= names


def test_the_build_is_reproducible(dist: Path, tmp_path: Path) -> None:
    second_dist = build_dist(tmp_path, umask=0o077)
    checksums = (dist / "SHA256SUMS").read_text()
    assert checksums == (second_dist / "SHA256SUMS").read_text() and len(checksums.splitlines()) == 2
    subprocess.run(["sha256sum", "--check", "--strict", "SHA256SUMS"], cwd=dist, check=True, capture_output=True)


def run_python(cwd: Path, env: dict[str, str], *arguments: str) -> str:
    result = subprocess.run([sys.executable, *arguments], cwd=cwd, env=env, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stderr
    return result.stdout


def test_the_source_archive_renders_the_same_bytes_as_the_checkout(site: Path, tmp_path: Path) -> None:
    folders = []
    for name, source in (("archive", site), ("checkout", ROOT / "generator")):
        env = os.environ | {"PYTHONPATH": str(source)}
        for arguments in (["init", "e", "--example"], ["render", "e/mapping.yaml", "-o", "out"]):
            cwd = tmp_path / name
            cwd.mkdir(exist_ok=True)
            assert run_python(cwd, env, "-c", PRINT_PACKAGE_PATH).startswith(str(source)), "another copy was imported"
            run_python(cwd, env, "-m", "etcd_renumber", *arguments)
        files = [p for p in cwd.rglob("*") if p.is_file()]
        folders.append({str(p.relative_to(cwd)): p.read_bytes() for p in files})
    assert folders[0] == folders[1]
