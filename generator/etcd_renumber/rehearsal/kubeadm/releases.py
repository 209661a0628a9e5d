"""Kubernetes as conda-forge has it: a minute of download where building takes twenty. Other versions are built."""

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

# Version to package and its SHA-256, as the channel's repodata.json has them.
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
BUILT = "kubernetes-"  # before the version, in what gobuild has
MACHINES = ("x86_64", "amd64")  # conda-forge's are for these


def versions() -> tuple[str, ...]:
    """Those that this machine can have, the newest first."""
    built = [name.removeprefix(BUILT) for name in go_build.names() if name.startswith(BUILT)]
    fetched = RELEASES if platform.machine() in MACHINES else ()
    return tuple(sorted({*built, *fetched}, key=lambda v: [int(n) for n in v.split(".")], reverse=True))


def kubernetes(version: str, tell: Callable[[str], None] = lambda line: None) -> Path:
    """The folder with kube-apiserver, kubelet, kubeadm, kubectl and the others. Raises Refused with what to do."""
    if version not in RELEASES or version not in versions():
        return go_build.built(f"{BUILT}{version}", tell)
    return _fetched(f"Kubernetes {version}", RELEASES[version], _folder(version), tell)


def coredns(tell: Callable[[str], None]) -> Path:
    """Return the folder with CoreDNS. Raises Refused if conda-forge's build cannot be downloaded or cannot run here."""
    if platform.machine() not in MACHINES:
        raise Refused(Problem(f"conda-forge has no CoreDNS for {platform.machine()}", code="coredns-unavailable"))
    return _fetched("CoreDNS", COREDNS, go_build.cache().parent / "conda" / "coredns-1.8.4", tell)


def _fetched(title: str, packages: Mapping[str, str], folder: Path, tell: Callable[[str], None]) -> Path:
    if not folder.exists():
        hint = "install micromamba, and check that this works: micromamba search -c conda-forge kubernetes-server"
        try:
            _fetch(packages, folder, tell)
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


def is_here(version: str) -> bool:
    """Nothing is fetched or built for this version any more."""
    return _folder(version).exists() or any(p.is_dir() for p in go_build.cache().glob(f"{BUILT}{version}-*"))


def _folder(version: str) -> Path:
    return go_build.cache().parent / "conda" / f"{BUILT}{version}"


def _fetch(packages: Mapping[str, str], folder: Path, tell: Callable[[str], None]) -> None:
    """Into a folder beside, each package compared with its sum, then renamed."""
    folder.parent.mkdir(parents=True, exist_ok=True)
    with open(f"{folder}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if folder.exists():
            return
        with tempfile.TemporaryDirectory(dir=folder.parent, prefix=f".{folder.name}.") as scratch:
            found = Path(scratch) / "found"
            found.mkdir()
            there = channel()
            for name, wanted in packages.items():
                tell(f"downloading {name} from conda-forge")
                package = Path(scratch) / name
                with urllib.request.urlopen(f"{there}/{name}", timeout=60) as answer, package.open("wb") as file:
                    while block := answer.read(1 << 20):
                        file.write(block)
                if (said := hashlib.sha256(package.read_bytes()).hexdigest()) != wanted:
                    raise ValueError(f"{there}/{name} has the SHA-256 checksum {said}, expected {wanted}")
                with _content(package) as tar:
                    _unpack(tar, found)
            found.rename(folder)


def channel() -> str:
    """Where this machine has conda-forge's packages: a mirror, if micromamba is told to use one."""
    asked = ["micromamba", "search", "--json", "--override-channels", "--channel", "conda-forge", "kubernetes-server"]
    said = subprocess.run(asked, capture_output=True, text=True, check=True, timeout=300).stdout
    return str(json.loads(said)["result"]["pkgs"][0]["url"]).rpartition("/")[0]


def _unpack(tar: tarfile.TarFile, folder: Path) -> None:
    """Its programs: what else is in a package nobody needs here."""
    for member in tar:
        if member.isfile() and member.name.startswith("bin/") and (content := tar.extractfile(member)):
            program = folder / Path(member.name).name
            with program.open("wb") as file:
                while block := content.read(1 << 20):
                    file.write(block)
            program.chmod(0o755)


@contextmanager
def _content(package: Path) -> Iterator[tarfile.TarFile]:
    """Older packages are a tar; newer ones a zip with a tar of the content and one of its description."""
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
