"""Chooses the etcd version for a rehearsal.

The order of preference is: the --etcd option, the cluster's own minor version, the bundled etcd.
"""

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
    """A folder with etcd's programs, their version (such as "3.4.23"), and the reason for choosing them."""

    folder: Path
    version: str
    reason: str

    @property
    def minor(self) -> str:
        """Return the minor version, such as "3.4" for "3.4.23"."""
        return self.version.rpartition(".")[0]


def choose_etcd(
    requested: str | None, images: Iterable[str], report: Callable[[str], None] = lambda line: None
) -> EtcdChoice:
    """Return the etcd to run. Raises Refused with the attempts that failed.

    `requested` is a folder, a version or None. `images` are the images in the cluster's etcd manifests. `report`
    receives progress messages during a build.
    """
    if requested and Path(requested).is_dir():
        return _inspect_folder(Path(requested).resolve(), "from the folder given with --etcd")
    if requested:
        minor = re.fullmatch(r"v?(3\.\d+)(\.\d+)?", requested)
        if not minor or minor[1] not in MINORS:
            fact = f"--etcd {requested} is neither a folder nor an available version"
            raise Refused(Problem(fact, hint=ETCD_OPTION_HINT, code="etcd-version-unknown"))
        return _inspect_folder(etcd(minor[1], cache(), report), f"requested with --etcd {requested}")
    cluster_minor = image_minor(images)
    if not cluster_minor:
        return _bundled_etcd("the cluster's image tags do not identify one version")
    reason = "this tool cannot obtain that minor version"
    if cluster_minor in MINORS:
        try:
            return _inspect_folder(
                etcd(cluster_minor, cache(), report),
                f"the minor version of the cluster's image, {', '.join(sorted({*images}))}",
            )
        except Refused as refused:
            reason = refused.problems[0].fact
    return _bundled_etcd(
        f"the cluster uses etcd {cluster_minor}, which is not available here ({reason}), "
        "so version differences are not tested"
    )


def image_minor(images: Iterable[str]) -> str:
    """Return the minor version of the images as the runbook parses it: "3.4" for "k8s.gcr.io/etcd:3.4.13-0".

    The result is empty if no tag contains a version, or if the tags disagree.
    """
    minors = {minor for image in images if (minor := minor_of_image(image))}
    return minors.pop() if len(minors) == 1 else ""


def cache() -> Path:
    """Return the etcd cache folder: inside the source checkout if there is one, or else in the user's cache."""
    checkout = Path(__file__).parents[4]
    if (checkout / "pyproject.toml").is_file():
        return checkout / ".cache" / "etcd"
    return Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "etcd-renumber" / "etcd"


def _inspect_folder(folder: Path, reason: str) -> EtcdChoice:
    """Check that the folder contains etcd and etcdctl, and read etcd's version."""
    missing = [tool for tool in ("etcd", "etcdctl") if not os.access(folder / tool, os.X_OK)]
    if missing:
        facts = [f"the folder contains no executable {tool}" for tool in missing]
        raise Refused(
            *(Problem(fact, str(folder), hint=ETCD_OPTION_HINT, code="etcd-program-missing") for fact in facts)
        )
    result = subprocess.run([folder / "etcd", "--version"], capture_output=True, text=True, check=False)
    version = re.search(r"etcd Version: (\d+\.\d+\.\d+)", result.stdout)
    if not version:
        fact = f"etcd --version did not print a version: {(result.stderr or result.stdout)[:200]}"
        raise Refused(Problem(fact, str(folder), hint=ETCD_OPTION_HINT, code="etcd-version-unreadable"))
    return EtcdChoice(folder, version[1], reason)


def _bundled_etcd(reason: str) -> EtcdChoice:
    """Return the etcd from the PyPI package that the extra `rehearsal` installs."""
    try:
        files = metadata.distribution(WHEEL).files or []
    except metadata.PackageNotFoundError:
        hint = f"install this package with the extra `rehearsal`, which includes etcd 3.5.1, or {ETCD_OPTION_HINT}"
        raise Refused(
            Problem(f"no etcd is available for the rehearsal: {reason}", hint=hint, code="etcd-unavailable")
        ) from None
    folders = {Path(str(f.locate())).parent for f in files if f.name in TOOLS and f.parts[-2:-1] == ("etcdbin",)}
    if not folders:
        raise Refused(Problem(f"the package {WHEEL} contains no etcd", hint=ETCD_OPTION_HINT, code="etcd-unavailable"))
    return _inspect_folder(folders.pop().resolve(), f"the bundled default; {reason}")
