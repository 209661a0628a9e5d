"""Which etcd a rehearsal runs, and why: the one that was asked for, else the cluster's own minor, else the embedded one."""

from __future__ import annotations

import os
import re
import subprocess
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from importlib import metadata
from pathlib import Path

from etcd_renumber.manifests.etcd import minor_of_image
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.rehearsal.binaries.etcd_download import MINORS, TOOLS, WHEEL, etcd

ETCD_OPTION_HINT = (
    f"use --etcd with one of the versions {', '.join(MINORS)}, or with a folder that contains etcd and etcdctl"
)


@dataclass(frozen=True)
class EtcdChoice:
    """A folder with etcd's tools, what its etcd says it is ("3.4.23"), and why it is this one."""

    folder: Path
    version: str
    reason: str

    @property
    def minor(self) -> str:
        """ "3.4" of "3.4.23"."""
        return self.version.rpartition(".")[0]


def choose_etcd(
    asked: str | None, images: Iterable[str], tell: Callable[[str], None] = lambda line: None
) -> EtcdChoice:
    """`asked` is a folder, a version or nothing; `images` are those of the cluster's etcd manifests.

    `tell` hears what is being built. Raises Refused with what was tried.
    """
    if asked and Path(asked).is_dir():
        return _there(Path(asked).resolve(), "from the folder given with --etcd")
    if asked:
        minor = re.fullmatch(r"v?(3\.\d+)(\.\d+)?", asked)
        if not minor or minor[1] not in MINORS:
            fact = f"--etcd {asked} is neither a folder nor an available version"
            raise Refused(Problem(fact, hint=ETCD_OPTION_HINT, code="etcd-version-unknown"))
        return _there(etcd(minor[1], cache(), tell), f"requested with --etcd {asked}")
    wanted = image_minor(images)
    if not wanted:
        return _embedded("the cluster's image tags do not identify one version")
    why = "this tool cannot obtain that minor version"
    if wanted in MINORS:
        try:
            return _there(
                etcd(wanted, cache(), tell), f"the minor version of the cluster's image, {', '.join(sorted({*images}))}"
            )
        except Refused as refused:
            why = refused.problems[0].fact
    return _embedded(
        f"the cluster uses etcd {wanted}, which is not available here ({why}), so version differences are not tested"
    )


def image_minor(images: Iterable[str]) -> str:
    """ "3.4" of "k8s.gcr.io/etcd:3.4.13-0", as the runbook reads it; empty when none says it, or two say otherwise."""
    found = {minor for image in images if (minor := minor_of_image(image))}
    return found.pop() if len(found) == 1 else ""


def cache() -> Path:
    """Where fetched etcds are kept: a checkout's own cache, else the user's."""
    checkout = Path(__file__).parents[4]
    if (checkout / "pyproject.toml").is_file():
        return checkout / ".cache" / "etcd"
    return Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "etcd-renumber" / "etcd"


def _there(folder: Path, why: str) -> EtcdChoice:
    missing = [tool for tool in ("etcd", "etcdctl") if not os.access(folder / tool, os.X_OK)]
    if missing:
        facts = [f"the folder contains no executable {tool}" for tool in missing]
        raise Refused(
            *(Problem(fact, str(folder), hint=ETCD_OPTION_HINT, code="etcd-program-missing") for fact in facts)
        )
    said = subprocess.run([folder / "etcd", "--version"], capture_output=True, text=True, check=False)
    version = re.search(r"etcd Version: (\d+\.\d+\.\d+)", said.stdout)
    if not version:
        fact = f"etcd --version did not print a version: {(said.stderr or said.stdout)[:200]}"
        raise Refused(Problem(fact, str(folder), hint=ETCD_OPTION_HINT, code="etcd-version-unreadable"))
    return EtcdChoice(folder, version[1], why)


def _embedded(because: str) -> EtcdChoice:
    """The binaries of the PyPI package that the extra `rehearsal` installs."""
    try:
        files = metadata.distribution(WHEEL).files or []
    except metadata.PackageNotFoundError:
        hint = f"install this package with the extra `rehearsal`, which includes etcd 3.5.1, or {ETCD_OPTION_HINT}"
        raise Refused(
            Problem(f"no etcd is available for the rehearsal: {because}", hint=hint, code="etcd-unavailable")
        ) from None
    folders = {Path(str(f.locate())).parent for f in files if f.name in TOOLS and f.parts[-2:-1] == ("etcdbin",)}
    if not folders:
        raise Refused(Problem(f"the package {WHEEL} contains no etcd", hint=ETCD_OPTION_HINT, code="etcd-unavailable"))
    return _there(folders.pop().resolve(), f"the bundled default; {because}")
