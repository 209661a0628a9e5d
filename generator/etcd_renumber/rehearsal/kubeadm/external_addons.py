"""Add-ons that the lab does not build. Each is a directory with image archives (*.tar) and manifests (*.yaml)."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec

ENDPOINT_POD = "endpoint/pod.yaml"


@dataclass(frozen=True)
class AddonFiles:
    """The files of a cluster's add-ons, in the order in which they are imported or applied."""

    archives: tuple[Path, ...]
    manifests: tuple[Path, ...]


def addon_files(spec: ClusterSpec) -> AddonFiles:
    """Return the files of the network plugin and of the other add-ons. Raises Refused."""
    if problems := addon_problems(spec):
        raise Refused(*problems)
    return AddonFiles(
        archives=tuple(file for directory in _directories(spec) for file in _archives(directory)),
        manifests=tuple(file for directory in _directories(spec) for file in _manifests(directory)),
    )


def addon_problems(spec: ClusterSpec) -> list[Problem]:
    """Return what the add-ons' directories lack. Only the network plugin must have a manifest."""
    problems = [
        Problem(
            "the add-on has no image archive (*.tar)",
            directory,
            hint="save its images in this directory, as docs/lab.md describes under Add-ons",
            code="lab-addon-images-missing",
        )
        for directory in _directories(spec)
        if not _archives(directory)
    ]
    if spec.network_plugin and not _manifests(spec.network_plugin):
        problems.append(
            Problem(
                "the network plugin has no manifest (*.yaml)",
                spec.network_plugin,
                hint="save the manifest of its release in this directory",
                code="lab-addon-manifest-missing",
            )
        )
    if spec.endpoint == "kube-vip" and not addon_text(spec, ENDPOINT_POD):
        hint = "add a directory with kube-vip's image and this manifest, as docs/lab.md describes under kube-vip"
        problems.append(Problem("no add-on has this file", ENDPOINT_POD, hint=hint, code="lab-addon-manifest-missing"))
    return problems


def addon_text(spec: ClusterSpec, name: str) -> str:
    """Return the text of this file in the first add-on that has it, or "" if none does."""
    paths = (Path(directory, name) for directory in spec.addons)
    return next((path.read_text(encoding="utf-8") for path in paths if path.is_file()), "")


def _directories(spec: ClusterSpec) -> list[str]:
    return [directory for directory in (spec.network_plugin, *spec.addons) if directory]


def _archives(directory: str) -> list[Path]:
    return _files(directory, ".tar")


def _manifests(directory: str) -> list[Path]:
    return _files(directory, ".yaml", ".yml")


def _files(directory: str, *suffixes: str) -> list[Path]:
    paths = sorted(Path(directory).glob("*"))
    return [path.resolve() for path in paths if path.suffix in suffixes and path.is_file()]
