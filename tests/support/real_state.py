"""Checks that a real cluster works after its change. Each check has a timeout."""

from __future__ import annotations

import re
import time
from collections.abc import Callable

from etcd_renumber.rehearsal.driver import ChangeDriver
from etcd_renumber.rehearsal.kubeadm.cluster import ADMIN_CONF, LabCluster
from harness.lab_change import LabChange

LEASES = ("kube-controller-manager", "kube-scheduler")
MANIFESTS = "/etc/kubernetes/manifests"
MASTERLEASES = "/registry/masterleases/"
CONFIGMAPS = (("kube-system", "kubeadm-config"), ("kube-public", "cluster-info"), ("kube-system", "kube-proxy"),
              ("kube-system", "kubelet-config"))  # fmt: skip
# A static pod like that of kube-vip. The image sets the command, and the manifest an argument and the host's address.
VIRTUAL_IP = """apiVersion: v1
kind: Pod
metadata: {{name: kube-vip, namespace: kube-system}}
spec:
  hostNetwork: true
  containers:
  - name: kube-vip
    image: {image}
    imagePullPolicy: IfNotPresent
    args: [manager]
    env:
    - {{name: bgp_routerid, value: {address}}}
"""
# The files that contain a host's own address: kubeconfigs, manifests and kubelet files. Certificates are excluded.
FILES = ("/etc/kubernetes/*.conf", "/etc/kubernetes/manifests", "/var/lib/kubelet/*.yaml", "/var/lib/kubelet/*.env",
         "/etc/default", "/etc/systemd/system", "/etc/sysconfig")  # fmt: skip


def wait_for(what: str, seconds: float, holds: Callable[[], bool], said: Callable[[], str] = str) -> None:
    """Wait until the condition is true. On a timeout, fail with the last result."""
    deadline = time.monotonic() + seconds
    while not holds():
        assert time.monotonic() < deadline, f"not within {seconds:g} s: {what}\n{said()}"
        time.sleep(0.5)


def field(cluster: LabCluster, path: str, *words: str) -> str:
    """Return the result of a kubectl JSONPath query. Fail if there is none."""
    ran = cluster.kubectl("get", *words, "-o", f"jsonpath={path}")
    assert ran.exit == 0, ran.text
    return ran.out.strip()


def renewals(cluster: LabCluster) -> dict[str, str]:
    """Return the last renewal time of each Lease: those of the controller manager, the scheduler and every Node."""
    path = '{range .items[*]}{.metadata.name} {.spec.renewTime}{"\\n"}{end}'
    names = {*LEASES, *(n.name for n in cluster.spec.nodes)}
    rows = [field(cluster, path, "leases", "-n", where) for where in ("kube-system", "kube-node-lease")]
    pairs = (row.split() for row in "\n".join(rows).splitlines() if row.strip())
    return {name: at for name, at in pairs if name in names}


def leases_are_renewed(cluster: LabCluster, seconds: float = 40) -> None:
    before = renewals(cluster)
    assert len(before) == len(LEASES) + len(cluster.spec.nodes)
    wait_for(
        "every Lease renewed",
        seconds,
        lambda: all(at != before[n] for n, at in renewals(cluster).items()),
        lambda: str(sorted(n for n, at in renewals(cluster).items() if at == before[n])),
    )


def node_addresses(cluster: LabCluster) -> dict[str, set[str]]:
    """Return each Node's InternalIP and the podIPs of its static pods."""
    internal = '{range .items[*]}{.metadata.name} {.status.addresses[?(@.type=="InternalIP")].address}{"\\n"}{end}'
    pod = '{range .items[*]}{.spec.nodeName} {.status.podIP}{"\\n"}{end}'
    rows = [*field(cluster, internal, "nodes").splitlines()]
    rows += field(cluster, pod, "pods", "-n", "kube-system", "-l", "tier=control-plane").splitlines()
    found: dict[str, set[str]] = {}
    for row in rows:
        name, *addresses = row.split()
        found.setdefault(name, set()).update(addresses or [""])
    return found


def ready_since(cluster: LabCluster) -> dict[str, str]:
    """Return the time at which each Node became Ready, or "" if it is not Ready."""
    path = '{range .items[*]}{.metadata.name} {.status.conditions[?(@.type=="Ready")].status} '
    path += '{.status.conditions[?(@.type=="Ready")].lastTransitionTime}{"\\n"}{end}'
    rows = (row.split() for row in field(cluster, path, "nodes").splitlines())
    return {name: at if status == "True" else "" for name, status, at in rows}


def nodes_have(cluster: LabCluster, which: str, *names: str) -> None:
    """Check that these Nodes (default: all) and their static pods have only their `old` or their `new` address."""
    wanted = {n.name: {str(getattr(n, which))} for n in cluster.spec.nodes if not names or n.name in names}
    found = {name: a for name, a in node_addresses(cluster).items() if name in wanted}
    assert found == wanted


def files_with(cluster: LabCluster, which: str, *names: str) -> list[str]:
    """Return "HOST FILE" for each kubeconfig, manifest or kubelet file that contains a member's address.

    `which` is "old" or "new". `names` limits both the hosts and the members. Temporary files of the runbook are
    ignored, because no program reads them.
    """
    spec = cluster.spec
    members, hosts = (
        [n for n in some if not names or n.name in names] for some in (spec.members, (*spec.nodes, *spec.etcd_hosts))
    )
    words = " ".join(f"-e {getattr(n, which)}" for n in members)
    found = []
    for node in hosts:
        ran = cluster[node.name].run(
            ["bash", "-c", f"grep -rlFw --exclude='.*.etcd-renumber' {words} {' '.join(FILES)} 2>/dev/null"]
        )
        found += [f"{node.name} {file}" for file in ran.out.splitlines()]
    return found


def objects_with_old(cluster: LabCluster) -> list[str]:
    """Return the kubeadm ConfigMaps and the masterleases that contain an old address."""
    ends = "|".join(re.escape(str(n.old)) for n in cluster.spec.members)
    old = re.compile(rf"(?<![0-9.])(?:{ends})(?![0-9]|\.[0-9])")
    called = (
        {"kubelet-config": "kubelet-config-{}.{}".format(*cluster.spec.minor)} if cluster.spec.minor < (1, 24) else {}
    )
    texts = {
        name: field(cluster, "{.data}", "-n", where, "configmap", called.get(name, name)) for where, name in CONFIGMAPS
    }
    asked = cluster[cluster.spec.members[0].name].etcdctl("get", MASTERLEASES, "--prefix", "--keys-only")
    assert asked.exit == 0, asked.text
    return [name for name, text in texts.items() if old.search(text)] + [
        key for key in asked.out.split() if old.search(key)
    ]


def a_virtual_ip_pod_runs(cluster: LabCluster, name: str) -> None:
    """Start a static pod like that of kube-vip on this host, beside those of kubeadm."""
    node = next(n for n in cluster.spec.nodes if n.name == name)
    image = cluster.programs.pause
    text = VIRTUAL_IP.format(image=image, address=node.old)
    cluster[name].write_text(f"{MANIFESTS}/kube-vip.yaml", text, 0o600)
    virtual_ip_pod_has(cluster, name, str(node.old))


def virtual_ip_pod_has(cluster: LabCluster, name: str, address: str) -> None:
    """Check that the pod has one process, with this address in its environment."""

    def said() -> list[str]:
        ran = cluster[name].run(["bash", "-c", "cat $(grep -l bgp_routerid= /proc/[0-9]*/environ) </dev/null"])
        return [word for word in ran.out.split("\0") if word.startswith("bgp_routerid=")]

    wait_for(f"kube-vip with {address}", 60, lambda: said() == [f"bgp_routerid={address}"], lambda: str(said()))


def no_draft_is_left(real: ChangeDriver) -> None:
    for member in real.planned_members:
        ran = real[member.name].run(["bash", "-c", "find / -xdev -name '.*.etcd-renumber*' 2>/dev/null"])
        assert ran.out == ""


def a_deployment_gets_its_pods(cluster: LabCluster, name: str = "web", replicas: int = 3) -> None:
    image = f"--image={cluster.programs.pause}"
    made = cluster.kubectl("create", "deployment", name, image, f"--replicas={replicas}")
    assert made.exit == 0, made.text
    pods_are_ready(cluster, replicas, name)


def pods_are_ready(cluster: LabCluster, count: int, name: str = "web") -> None:
    """Wait up to 90 s until this number of the Deployment's pods is ready."""
    path = "{.status.readyReplicas}"
    wait_for(f"{count} pods of {name}", 90, lambda: field(cluster, path, "deployment", name) == str(count))


def a_node_can_be_drained(cluster: LabCluster, name: str, deployment: str = "web") -> None:
    """Check that a drain moves the node's pods elsewhere, and that the node accepts pods again afterwards."""
    words = ("--ignore-daemonsets", "--delete-emptydir-data", "--timeout=90s")
    ran = cluster.kubectl("drain", name, *words, timeout=120)
    assert ran.exit == 0, ran.text
    pods_are_ready(cluster, int(field(cluster, "{.spec.replicas}", "deployment", deployment)), deployment)
    where = field(cluster, "{.items[*].spec.nodeName}", "pods", "-l", f"app={deployment}")
    assert name not in where.split()
    assert cluster.kubectl("uncordon", name).exit == 0


def kubeadm_works(cluster: LabCluster, name: str) -> None:
    """Check that kubeadm can check and renew the certificates, and plan an upgrade."""
    for words in (
        ["certs", "check-expiration"],
        ["certs", "renew", "all"],
        ["upgrade", "plan", "--ignore-preflight-errors=all", f"v{cluster.spec.version}"],
    ):
        ran = cluster[name].run(["kubeadm", *words], {"KUBECONFIG": ADMIN_CONF}, timeout=180)
        assert ran.exit == 0, f"kubeadm {' '.join(words)}: exit {ran.exit}\n{ran.text}"


def the_change_is_whole(cluster: LabCluster, real: ChangeDriver) -> None:
    """Check that the cluster uses only new addresses, and that every Lease is renewed."""
    assert real.old_connections() == []
    leases_are_renewed(cluster)
    nodes_have(cluster, "new")
    assert files_with(cluster, "old") == []
    assert objects_with_old(cluster) == []
    no_draft_is_left(real)


def its_owner_works(cluster: LabCluster, drained: str = "") -> None:
    """Check routine administration: a Deployment, a drain, certificate renewal, an upgrade plan and a node join."""
    a_deployment_gets_its_pods(cluster)
    if drained:
        a_node_can_be_drained(cluster, drained)
    kubeadm_works(cluster, drained or cluster.spec.nodes[0].name)
    for further in cluster.spec.joining:
        cluster.upload_certificates()
        cluster.join(further)
        cluster.wait_ready([n.name for n in (*cluster.spec.nodes, further)])
        if not cluster.spec.etcd_hosts:
            assert further.name in cluster[cluster.spec.nodes[0].name].etcdctl("member", "list").out


def old_addresses_are_off(cluster: LabCluster, real: LabChange, seconds: float = 120) -> None:
    """Check that the Leases are still renewed this long after the last old address was removed."""
    assert not [m.name for m in real.planned_members if real.has_address(m.name, m.old)]
    time.sleep(max(0.0, real.last_removal + seconds - time.monotonic()))
    leases_are_renewed(cluster)
