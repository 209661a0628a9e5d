"""The programs and container images of a lab cluster. Whatever is not in the cache is downloaded or built."""

from __future__ import annotations

import hashlib
import re
import subprocess
from collections.abc import Callable, Mapping
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from etcd_renumber.model.problem import Refused
from etcd_renumber.rehearsal.binaries import etcd_choice, etcd_download, go_build
from etcd_renumber.rehearsal.kubeadm import releases
from etcd_renumber.rehearsal.kubeadm.configs import REPOSITORY
from etcd_renumber.rehearsal.kubeadm.external_addons import AddonFiles, addon_files
from etcd_renumber.rehearsal.kubeadm.node_image import NodeImage, node_image
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec

FLANNEL_IMAGE = "lab.test/flannel:v0.28.4"
PROBE_IMAGE = "lab.test/probe:v1"
METALLB_IMAGES = {name: f"lab.test/metallb/{name}:v0.16.2" for name in ("controller", "speaker")}
# Later versions of kubeadm connect to the container runtime themselves.
LAST_MINOR_WITH_CRICTL = (1, 30)


@dataclass(frozen=True)
class Programs:
    """`on_nodes` maps a path on every node to its file. `images` maps an image reference to its programs by name.

    `etcd` is a directory with etcd and etcdctl. `pause` is the reference of the sandbox image.
    """

    node_image: NodeImage
    on_nodes: Mapping[str, Path]
    etcd: Path
    etcd_tag: str
    images: Mapping[str, Mapping[str, Path]]
    pause: str
    addons: AddonFiles

    @property
    def has_dns(self) -> bool:
        """Whether CoreDNS is available on this machine."""
        return any(component(ref) == "coredns" for ref in self.images)

    @property
    def key(self) -> str:
        """A checksum of the images. The name of a cache directory identifies its content."""
        lines = [self.node_image.directory.name]
        for ref, programs in self.images.items():
            lines += [f"{ref} {name} {file} {file.stat().st_size}" for name, file in programs.items()]
        lines += [f"{file} {file.stat().st_size} {file.stat().st_mtime_ns}" for file in self.addons.archives]
        return hashlib.sha256("\n".join(lines).encode()).hexdigest()[:12]


def programs_for(spec: ClusterSpec, report: Callable[[str], None]) -> Programs:
    """Return everything that this cluster runs. Raises Refused if something is not available."""
    # debootstrap uses one processor and often waits, so the Go programs are built at the same time.
    with ThreadPoolExecutor(1) as pool:
        image = pool.submit(node_image, spec.docker, report)
        return _programs(spec, report, image)


def _programs(spec: ClusterSpec, report: Callable[[str], None], image: Future[NodeImage]) -> Programs:
    kubernetes = releases.kubernetes(spec.version, report)
    etcd = etcd_download.etcd(spec.etcd_minor, etcd_choice.cache(), report)
    etcd_programs = {name: etcd / name for name in etcd_download.TOOLS if (etcd / name).exists()}
    etcd_tag = _etcd_tag(etcd)
    probe = go_build.ensure_built("probe", report) / "probe"
    refs = {component(ref): ref for ref in _kubeadm_images(kubernetes / "kubeadm", spec.version)}

    images = {
        f"{REPOSITORY}/etcd:{etcd_tag}": etcd_programs,
        refs["pause"]: {"pause": go_build.ensure_built("pause", report) / "pause"},
        FLANNEL_IMAGE: {"flanneld": go_build.ensure_built("flannel", report) / "flannel"},
        PROBE_IMAGE: {"probe": probe},
    }
    for name in ("kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy"):
        images[refs[name]] = {name: kubernetes / name}
    try:
        images[refs["coredns"]] = {"coredns": releases.coredns(report) / "coredns"}
    except Refused as refused:
        report(f"the cluster will have no DNS: {refused.problems[0].fact}")

    on_nodes = {f"/usr/bin/{name}": kubernetes / name for name in ("kubeadm", "kubectl", "kubelet")}
    on_nodes["/usr/libexec/lab-probe"] = probe
    on_nodes["/usr/lib/cni/flannel"] = Path(__file__).with_name("flannel_cni.sh")
    if spec.minor <= LAST_MINOR_WITH_CRICTL:
        on_nodes["/usr/bin/crictl"] = go_build.ensure_built("cri-tools", report) / "crictl"
    if spec.docker:
        on_nodes["/usr/libexec/docker-runc"] = Path(__file__).with_name("docker_runc.sh")
    if spec.etcd_service:
        on_nodes |= {f"/usr/local/bin/{name}": file for name, file in etcd_programs.items()}
    if spec.applications:
        on_nodes["/usr/libexec/lab-name-server"] = releases.coredns(report) / "coredns"
        metallb = go_build.ensure_built("metallb", report)
        images |= {ref: {name: metallb / name} for name, ref in METALLB_IMAGES.items()}
    return Programs(image.result(), on_nodes, etcd, etcd_tag, images, refs["pause"], addon_files(spec))


def component(ref: str) -> str:
    """Return the last name in an image reference: "etcd" for "registry.example/etcd:3.7.3-0"."""
    return ref.rpartition("/")[2].partition(":")[0]


def _etcd_tag(directory: Path) -> str:
    output = subprocess.run([directory / "etcd", "--version"], capture_output=True, text=True, check=True).stdout
    return f"{re.findall(r'etcd Version: (.+)', output)[0]}-0"


def _kubeadm_images(kubeadm: Path, version: str) -> list[str]:
    arguments = ["config", "images", "list", f"--kubernetes-version=v{version}", f"--image-repository={REPOSITORY}"]
    return subprocess.run([kubeadm, *arguments], capture_output=True, text=True, check=True).stdout.split()
