"""Kubernetes programs from conda-forge. A download takes one minute, and a build of another version takes twenty."""

from __future__ import annotations

import fcntl
import hashlib
import json
import platform
import subprocess
import tarfile
import tempfile
import urllib.request
import zipfile
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.rehearsal.binaries import go_build

# The packages of each version, with the SHA-256 checksums from the channel's repodata.json.
RELEASES = {
    "1.20.3": {
        "kubernetes-client-1.20.3-h77c71de_0.tar.bz2": "2cdc1c26c100a41cc7ce01fbe198bfc69e78ee49b7d93fff566239f10d81c9b3",
        "kubernetes-node-1.20.3-h77c71de_0.tar.bz2": "e3fdca21b8ce74bca046f40e4113aefebf0704e76abd3d338882576d4350e6df",
        "kubernetes-server-1.20.3-h77c71de_0.tar.bz2": "c07bcde5402a2ce3a946e934b56d11f511618436dca3bdfedcc737c8ef6b5871",
    },
    "1.24.3": {
        "kubernetes-client-1.24.3-h889fc20_0.tar.bz2": "6614135bec4d21c1c8749774345b15cda1c3ec8bb0e54eed15880d674e21d067",
        "kubernetes-node-1.24.3-h889fc20_0.tar.bz2": "0e76f5b6d9ee2176fea188412091b6366cb4240c6754979cb65271b12fc0cace",
        "kubernetes-server-1.24.3-h889fc20_0.tar.bz2": "f4cdd0e63210d630d5d5e1591039154c4f178c6543edb4d14e904298e3a6294d",
    },
    "1.34.3": {
        "kubernetes-client-1.34.3-h6950dcc_0.conda": "1d64241b9bc5bd6513094543b98e19ce80918b9df392cee6e001aebaafadcc8e",
        "kubernetes-node-1.34.3-h6950dcc_0.conda": "d1f62e267993e810823d9feecd9937b0295115d285a703e345630a9df4131c16",
        "kubernetes-server-1.34.3-h6950dcc_0.conda": "631a0431adb3dde7c9599b4dc0f8b8b2c53d2c7bb3b1dc558f66adef0024c907",
    },
}
COREDNS = {"coredns-1.8.4-ha8f183a_0.tar.bz2": "c08a38880c25d4e5ac2be81f308530d3be55a25b7ee6cbeea67552a449273c7e"}
# The name of a Go build is this prefix and the version.
BUILD_PREFIX = "kubernetes-"
# conda-forge's packages run only on these architectures.
MACHINES = ("x86_64", "amd64")


def versions() -> tuple[str, ...]:
    """Return the versions that are available on this machine, the newest first."""
    built = [name.removeprefix(BUILD_PREFIX) for name in go_build.names() if name.startswith(BUILD_PREFIX)]
    fetched = RELEASES if platform.machine() in MACHINES else ()
    return tuple(sorted({*built, *fetched}, key=lambda v: [int(n) for n in v.split(".")], reverse=True))


def kubernetes(version: str, report: Callable[[str], None] = lambda line: None) -> Path:
    """Return the folder with kube-apiserver, kubelet, kubeadm and the other programs. Raises Refused."""
    if version not in RELEASES or version not in versions():
        return go_build.ensure_built(f"{BUILD_PREFIX}{version}", report)
    return _download_once(f"Kubernetes {version}", RELEASES[version], _folder(version), report)


def coredns(report: Callable[[str], None]) -> Path:
    """Return the folder with CoreDNS. Raises Refused if conda-forge's build cannot be downloaded or cannot run here."""
    if platform.machine() not in MACHINES:
        raise Refused(Problem(f"conda-forge has no CoreDNS for {platform.machine()}", code="coredns-unavailable"))
    return _download_once("CoreDNS", COREDNS, go_build.cache().parent / "conda" / "coredns-1.8.4", report)


def _download_once(title: str, packages: Mapping[str, str], folder: Path, report: Callable[[str], None]) -> Path:
    if not folder.exists():
        hint = "install micromamba, and check that this works: micromamba search -c conda-forge kubernetes-server"
        try:
            _download(packages, folder, report)
        except (
            OSError,
            ValueError,
            LookupError,
            subprocess.SubprocessError,
            tarfile.TarError,
            zipfile.BadZipFile,
        ) as error:
            raise Refused(
                Problem(f"cannot download {title}: {error}", str(folder), hint=hint, code="download-failed")
            ) from None
    return folder


def is_cached(version: str) -> bool:
    """Return whether this version has already been downloaded or built."""
    return _folder(version).exists() or any(p.is_dir() for p in go_build.cache().glob(f"{BUILD_PREFIX}{version}-*"))


def _folder(version: str) -> Path:
    return go_build.cache().parent / "conda" / f"{BUILD_PREFIX}{version}"


def _download(packages: Mapping[str, str], folder: Path, report: Callable[[str], None]) -> None:
    """Download the packages, verify their checksums and unpack them. The folder appears only when it is complete."""
    folder.parent.mkdir(parents=True, exist_ok=True)
    with open(f"{folder}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if folder.exists():
            return
        with tempfile.TemporaryDirectory(dir=folder.parent, prefix=f".{folder.name}.") as scratch:
            unpacked = Path(scratch) / "found"
            unpacked.mkdir()
            base_url = channel()
            for name, expected in packages.items():
                report(f"downloading {name} from conda-forge")
                package = Path(scratch) / name
                with urllib.request.urlopen(f"{base_url}/{name}", timeout=60) as response, package.open("wb") as file:
                    while block := response.read(1 << 20):
                        file.write(block)
                if (checksum := hashlib.sha256(package.read_bytes()).hexdigest()) != expected:
                    raise ValueError(f"{base_url}/{name} has the SHA-256 checksum {checksum}, expected {expected}")
                with _open_package(package) as tar:
                    _unpack(tar, unpacked)
            unpacked.rename(folder)


def channel() -> str:
    """Return the URL of conda-forge's packages. It is a mirror if micromamba is configured to use one."""
    argv = ["micromamba", "search", "--json", "--override-channels", "--channel", "conda-forge", "kubernetes-server"]
    output = subprocess.run(argv, capture_output=True, text=True, check=True, timeout=300).stdout
    return str(json.loads(output)["result"]["pkgs"][0]["url"]).rpartition("/")[0]


def _unpack(tar: tarfile.TarFile, folder: Path) -> None:
    """Extract only the programs."""
    for member in tar:
        if member.isfile() and member.name.startswith("bin/") and (content := tar.extractfile(member)):
            program = folder / Path(member.name).name
            with program.open("wb") as file:
                while block := content.read(1 << 20):
                    file.write(block)
            program.chmod(0o755)


@contextmanager
def _open_package(package: Path) -> Iterator[tarfile.TarFile]:
    """Open the files of a package. An older package is a tar archive. A newer one is a zip file of two."""
    if package.suffix == ".bz2":
        with tarfile.open(package, "r|bz2") as tar:
            yield tar
        return
    try:
        import zstandard
    except ImportError:
        raise ValueError("unpacking it needs zstandard: pip install zstandard") from None
    with zipfile.ZipFile(package) as outer:
        (inner,) = (name for name in outer.namelist() if name.startswith("pkg-"))
        with (
            outer.open(inner) as packed,
            zstandard.ZstdDecompressor().stream_reader(packed) as plain,
            tarfile.open(fileobj=plain, mode="r|") as tar,
        ):
            yield tar
