"""Checks that a real cluster works after its change. Each check has a timeout."""

from __future__ import annotations

import re
import time

from etcd_renumber.rehearsal.driver import ChangeDriver
from etcd_renumber.rehearsal.kubeadm.cluster import ADMIN_CONF, LabCluster
from harness.lab_change import LabChange
from tests.support.waiting import wait_for_cluster

LEASES = ("kube-controller-manager", "kube-scheduler")
MASTERLEASES = "/registry/masterleases/"
CONFIGMAPS = (("kube-system", "kubeadm-config"), ("kube-public", "cluster-info"), ("kube-system", "kube-proxy"),
              ("kube-system", "kubelet-config"))  # fmt: skip
# The files that contain a host's own address: kubeconfigs, manifests and kubelet files. Certificates are excluded.
FILES = ("/etc/kubernetes/*.conf", "/etc/kubernetes/manifests", "/var/lib/kubelet/*.yaml", "/var/lib/kubelet/*.env",
         "/etc/default", "/etc/systemd/system", "/etc/sysconfig")  # fmt: skip


def jsonpath(cluster: LabCluster, path: str, *arguments: str) -> str:
    """Return the result of a kubectl JSONPath query. Fail if there is none."""
    result = cluster.kubectl("get", *arguments, "-o", f"jsonpath={path}")
    assert result.exit == 0, result.text
    return result.out.strip()


def renewals(cluster: LabCluster) -> dict[str, str]:
    """Return the last renewal time of each Lease: those of the controller manager, the scheduler and every Node."""
    path = '{range .items[*]}{.metadata.name} {.spec.renewTime}{"\\n"}{end}'
    names = {*LEASES, *(n.name for n in cluster.spec.nodes)}
    rows = [jsonpath(cluster, path, "leases", "-n", namespace) for namespace in ("kube-system", "kube-node-lease")]
    pairs = (row.split() for row in "\n".join(rows).splitlines() if row.strip())
    return {name: at for name, at in pairs if name in names}


def assert_leases_are_renewed(cluster: LabCluster, seconds: float = 40) -> None:
    before = renewals(cluster)
    assert len(before) == len(LEASES) + len(cluster.spec.nodes)
    wait_for_cluster(
        "every Lease renewed",
        seconds,
        lambda: all(at != before[n] for n, at in renewals(cluster).items()),
        lambda: str(sorted(n for n, at in renewals(cluster).items() if at == before[n])),
    )


def node_addresses(cluster: LabCluster) -> dict[str, set[str]]:
    """Return each Node's InternalIP and the podIPs of its static pods."""
    internal = '{range .items[*]}{.metadata.name} {.status.addresses[?(@.type=="InternalIP")].address}{"\\n"}{end}'
    pod = '{range .items[*]}{.spec.nodeName} {.status.podIP}{"\\n"}{end}'
    rows = [*jsonpath(cluster, internal, "nodes").splitlines()]
    rows += jsonpath(cluster, pod, "pods", "-n", "kube-system", "-l", "tier=control-plane").splitlines()
    by_node: dict[str, set[str]] = {}
    for row in rows:
        name, *addresses = row.split()
        by_node.setdefault(name, set()).update(addresses or [""])
    return by_node


def assert_node_addresses(cluster: LabCluster, side: str, *names: str) -> None:
    """Check that these Nodes (default: all) and their static pods have only their `old` or their `new` address."""
    expected = {n.name: {str(getattr(n, side))} for n in cluster.spec.nodes if not names or n.name in names}
    actual = {name: a for name, a in node_addresses(cluster).items() if name in expected}
    assert actual == expected


def files_with(cluster: LabCluster, side: str, *names: str) -> list[str]:
    """Return "HOST FILE" for each kubeconfig, manifest or kubelet file that contains a member's address.

    `side` is "old" or "new". `names` limits both the hosts and the members. Temporary files of the runbook are
    ignored, because no program reads them.
    """
    spec = cluster.spec
    members, hosts = (
        [n for n in nodes if not names or n.name in names] for nodes in (spec.members, (*spec.nodes, *spec.etcd_hosts))
    )
    patterns = " ".join(f"-e {getattr(n, side)}" for n in members)
    files = []
    for node in hosts:
        result = cluster[node.name].run(
            ["bash", "-c", f"grep -rlFw --exclude='.*.etcd-renumber' {patterns} {' '.join(FILES)} 2>/dev/null"]
        )
        files += [f"{node.name} {file}" for file in result.out.splitlines()]
    return files


def objects_with_old(cluster: LabCluster) -> list[str]:
    """Return the kubeadm ConfigMaps and the masterleases that contain an old address."""
    alternatives = "|".join(re.escape(str(n.old)) for n in cluster.spec.members)
    old = re.compile(rf"(?<![0-9.])(?:{alternatives})(?![0-9]|\.[0-9])")
    versioned_names = (
        {"kubelet-config": "kubelet-config-{}.{}".format(*cluster.spec.minor)} if cluster.spec.minor < (1, 24) else {}
    )
    texts = {
        name: jsonpath(cluster, "{.data}", "-n", namespace, "configmap", versioned_names.get(name, name))
        for namespace, name in CONFIGMAPS
    }
    leases = cluster[cluster.spec.members[0].name].etcdctl("get", MASTERLEASES, "--prefix", "--keys-only")
    assert leases.exit == 0, leases.text
    return [name for name, text in texts.items() if old.search(text)] + [
        key for key in leases.out.split() if old.search(key)
    ]


def assert_no_staged_files(driver: ChangeDriver) -> None:
    for member in driver.planned_members:
        result = driver[member.name].run(["bash", "-c", "find / -xdev -name '.*.etcd-renumber*' 2>/dev/null"])
        assert result.out == ""


def create_deployment(cluster: LabCluster, name: str = "web", replicas: int = 3) -> None:
    image = f"--image={cluster.programs.pause}"
    result = cluster.kubectl("create", "deployment", name, image, f"--replicas={replicas}")
    assert result.exit == 0, result.text
    wait_for_pods(cluster, replicas, name)


def wait_for_pods(cluster: LabCluster, count: int, name: str = "web") -> None:
    """Wait up to 90 s until this number of the Deployment's pods is ready."""
    path = "{.status.readyReplicas}"
    wait_for_cluster(f"{count} pods of {name}", 90, lambda: jsonpath(cluster, path, "deployment", name) == str(count))


def assert_kubeadm_works(cluster: LabCluster, name: str) -> None:
    """Check that kubeadm can check and renew the certificates, and plan an upgrade."""
    for arguments in (
        ["certs", "check-expiration"],
        ["certs", "renew", "all"],
        ["upgrade", "plan", "--ignore-preflight-errors=all", f"v{cluster.spec.version}"],
    ):
        result = cluster[name].run(["kubeadm", *arguments], {"KUBECONFIG": ADMIN_CONF}, timeout=180)
        assert result.exit == 0, f"kubeadm {' '.join(arguments)}: exit {result.exit}\n{result.text}"


def assert_change_is_complete(cluster: LabCluster, driver: ChangeDriver) -> None:
    """Check that the cluster uses only new addresses, and that every Lease is renewed."""
    assert driver.old_connections() == []
    assert_leases_are_renewed(cluster)
    assert_node_addresses(cluster, "new")
    assert files_with(cluster, "old") == []
    assert objects_with_old(cluster) == []
    assert_no_staged_files(driver)


def assert_works_without_old_addresses(cluster: LabCluster, lab_change: LabChange, seconds: float = 120) -> None:
    """Check that the Leases are still renewed this long after the last old address was removed."""
    assert not [m.name for m in lab_change.planned_members if lab_change.has_address(m.name, m.old)]
    time.sleep(max(0.0, lab_change.last_removal + seconds - time.monotonic()))
    assert_leases_are_renewed(cluster)
