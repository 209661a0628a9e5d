"""Creates a lab cluster with kubeadm, or boots a saved one.

with running_cluster(ClusterSpec(version="1.34.3"), report=print) as cluster:
    cluster["master1"].run(["bash", "/root/change/runbook.sh", "apply", "move"])
    cluster.kubectl("get", "nodes")
"""

from __future__ import annotations

import shutil
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager

from etcd_renumber.model.problem import Refused
from etcd_renumber.rehearsal.kubeadm import (
    acceptance,
    addons,
    configs,
    dual_stack,
    endpoint,
    external,
    files,
    lab,
    requirements,
    saved,
    store,
)
from etcd_renumber.rehearsal.kubeadm import spec as specs
from etcd_renumber.rehearsal.kubeadm.applications import host_services, layout, metallb, webhook, workloads
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.external_addons import addon_problems
from etcd_renumber.rehearsal.kubeadm.machine import Machine
from etcd_renumber.rehearsal.kubeadm.programs import programs_for
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec, NodeSpec
from etcd_renumber.rehearsal.lab.host_spec import HostSpec
from etcd_renumber.rehearsal.subnets import prefix_length_of

SPEC_FILE = "spec.json"


@contextmanager
def running_cluster(
    spec: ClusterSpec, report: Callable[[str], None] = lambda line: None, reuse: bool = True
) -> Iterator[LabCluster]:
    """Provide a cluster whose workload answers on every path, and remove it afterwards.

    With `reuse`, a saved cluster of this topology is booted, or the new cluster is saved for the next time.
    Raises Refused before anything starts if this machine lacks something.
    """
    began = time.monotonic()

    def report_with_time(line: str) -> None:
        report(f"{time.monotonic() - began:6.1f} s  {line}")

    if problems := layout.topology_problems(spec) + addon_problems(spec):
        raise Refused(*problems)
    requirements.check()
    programs = programs_for(spec, report_with_time)
    name = saved.name_of(spec, programs)
    with closing(lab.create()) as namespaces:
        cluster = LabCluster(spec, namespaces, programs, report_with_time)
        (namespaces.directory / SPEC_FILE).write_text(specs.to_json(spec))
        _install_programs(cluster)
        is_saved = reuse and saved.exists(name)
        if is_saved:
            report_with_time("booting the saved cluster")
            saved.restore(namespaces, name)
            _boot(cluster)
        else:
            report_with_time("booting the nodes")
            _prepare_gateway(cluster)
            for node in spec.machines:
                _prepare_node(cluster, node)
            if spec.applications:
                host_services.prepare(cluster)
            _boot(cluster)
            _bootstrap(cluster)
            if spec.applications:
                _install_applications(cluster)
        report_with_time("waiting for the Nodes, the pod network and the Services")
        acceptance.wait_until_working(cluster, seconds=300)
        if reuse and not is_saved:
            report_with_time("saving the cluster")
            saved.save(namespaces, name)
            acceptance.wait_until_working(cluster)
        report_with_time("the cluster is ready")
        yield cluster


def attach_cluster(pid: int) -> LabCluster:
    """Return the cluster in the lab whose first process is `pid`. Another process owns it."""
    namespaces = lab.attach(pid)
    spec = specs.from_json((namespaces.directory / SPEC_FILE).read_text())
    return LabCluster(spec, namespaces, programs_for(spec, lambda line: None))


def _install_programs(cluster: LabCluster) -> None:
    """Fill the layer that all nodes share between the image and their own disk."""
    layer = cluster.lab.directory / "programs"
    for path, source in cluster.programs.on_nodes.items():
        target = layer / path.lstrip("/")
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(source, target)
    # kube-proxy's pod mounts this directory.
    (layer / "usr/lib/modules").mkdir(parents=True, exist_ok=True)
    for entry in (layer, *layer.rglob("*")):
        entry.chmod(0o755)
    cluster.workstation.install_programs()


def _write(machine: Machine, texts: dict[str, str]) -> None:
    for path, text in texts.items():
        machine.write_text(path, text)


def _prepare_gateway(cluster: LabCluster) -> None:
    spec = cluster.spec
    gateway = cluster.gateway
    _write(gateway, files.identity("gateway", gateway.number, spec.host_names()))
    for interface in (*spec.gateways, *spec.balancer):
        gateway.add_address(interface)
    if spec.dual_stack:
        gateway.write_text(dual_stack.NETPLAN_FILE, dual_stack.netplan_text(dual_stack.GATEWAY), 0o600)
    cluster.workstation.authorize(gateway, "localhost")
    gateway.write_text(f"{files.ADMIN_UNITS}/lab-probe.service", files.PROBE_UNIT)
    gateway.enable("lab-probe", files.ADMIN_UNITS)
    if spec.endpoint == "lb":
        gateway.write_text(endpoint.HAPROXY_FILE, endpoint.external_haproxy(spec))
        gateway.enable("haproxy")


def _prepare_node(cluster: LabCluster, node: NodeSpec) -> None:
    spec = cluster.spec
    machine = cluster[node.name]
    _write(machine, files.identity(node.name, machine.number, spec.host_names()))
    machine.add_address(f"{node.old}/{prefix_length_of(node.old)}")
    if spec.dual_stack:
        machine.write_text(dual_stack.NETPLAN_FILE, dual_stack.netplan_text(dual_stack.address_of(spec, node)), 0o600)
    cluster.workstation.authorize(machine, str(node.old))
    if machine.spec.unit_files and node not in (*spec.nodes, *spec.workers):
        return
    _write(machine, files.runtime(cluster.programs.pause, spec) | files.kubelet(spec))
    machine.enable("containerd")
    machine.enable("kubelet", files.kubelet_unit_directory(spec))
    if spec.endpoint == "vip" and node in spec.nodes:
        backends = [(other, str(other.old)) for other in spec.nodes]
        machine.write_text(endpoint.HAPROXY_FILE, endpoint.local_haproxy(spec, backends))
        machine.write_text(endpoint.KEEPALIVED_FILE, endpoint.keepalived(spec, node))
        machine.enable("haproxy")
        machine.enable("keepalived")
    if spec.endpoint == "kube-vip" and node == spec.nodes[0]:
        machine.write_text(endpoint.KUBE_VIP_FILE, endpoint.kube_vip(spec, during_init=True))


def _boot(cluster: LabCluster) -> None:
    builder = cluster.machine(HostSpec("lab_builder"), len(cluster.hosts) + 1)
    images = store.cached_store(builder, cluster.programs, cluster.spec, cluster.report)
    store.distribute(images, cluster.hosts.values(), cluster.spec.docker)
    cluster.gateway.up()
    cluster.boot(cluster.hosts)


def _bootstrap(cluster: LabCluster) -> None:
    spec = cluster.spec
    programs = cluster.programs
    first, *others = spec.nodes
    if spec.has_own_etcd:
        cluster.report("starting etcd")
        members = [cluster[node.name] for node in spec.members]
        external.start_etcd(spec, members, programs.etcd_tag)
        cluster.wait_healthy()
        external.copy_files(members[0], cluster[first.name], external.CLIENT)

    cluster.report(f"{first.name}: kubeadm init")
    options = ["--upload-certs"] if programs.has_dns else ["--upload-certs", "--skip-phases=addon/coredns"]
    if not spec.kube_proxy:
        options.append("--skip-phases=addon/kube-proxy")
    cluster.kubeadm("init", cluster[first.name], configs.init(spec, programs.etcd_tag), *options)
    for manifest in programs.addons.manifests:
        # A large CustomResourceDefinition does not fit into the annotation that a client-side apply writes.
        cluster.kubectl_or_fail("apply", "--server-side", "--filename=-", stdin=manifest.read_text(encoding="utf-8"))
    cluster.apply(addons.manifests(spec, programs.has_dns))
    if programs.has_dns and (others or spec.workers):
        patch = f"--patch={addons.coredns_on_two_nodes()}"
        cluster.kubectl_or_fail("patch", "deployment", "coredns", "--namespace=kube-system", patch)

    # etcd accepts one new member at a time. Workers can join side by side.
    for node in others:
        cluster.join(node)
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(cluster.join, spec.workers))
    if spec.endpoint == "kube-vip":
        for node in spec.nodes:
            cluster[node.name].write_text(endpoint.KUBE_VIP_FILE, endpoint.kube_vip(spec))
    if programs.has_dns:
        # The scheduler of Kubernetes 1.24 takes five minutes to notice the new nodes for a pod that did not fit.
        unscheduled = ("--selector=k8s-app=kube-dns", "--field-selector=spec.nodeName=")
        cluster.kubectl_or_fail("delete", "pods", "--namespace=kube-system", *unscheduled)
        cluster[first.name].wait_for(lambda: _coredns_is_rolled_out(cluster), 180, "CoreDNS runs")


def _install_applications(cluster: LabCluster) -> None:
    cluster.report("installing MetalLB, the webhook and the applications")
    metallb.start(cluster)
    webhook.start(cluster)
    workloads.start(cluster)
    metallb.assign_addresses(cluster)
    webhook.enforce(cluster)


def _coredns_is_rolled_out(cluster: LabCluster) -> bool:
    status = cluster.get("deployment", "coredns", "--namespace=kube-system")["status"]
    return all(status.get(count) == 2 for count in ("replicas", "updatedReplicas", "readyReplicas"))
