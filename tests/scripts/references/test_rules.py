"""One case for each rule. `collect` and `plan` must come to the same result as the runbook on a host."""

import pytest

from etcd_renumber.model.reference_rules import RULES, RULES_BY_NAME
from tests.support.api_objects import (
    CONTROLLED,
    api_object,
    endpoints,
    load_balancer,
    nfs_volume,
    policy,
    pool,
    service,
    workload,
)
from tests.support.references import NEW_NODE, NODE, SearchedCluster

SUBNET = "192.168.100.0/24"
FILER = "192.168.100.60"
URL = {"url": f"https://{NODE}:8443/check"}
MONITORS = {"data": f"a={NODE}:6789,b=10.96.3.4:6789"}
KUBE_VIP_ADDRESSES = {"annotations": {"kube-vip.io/loadbalancerIPs": "192.168.100.97,fd00::97"}}
LAST_APPLIED = {"annotations": {"kubectl.kubernetes.io/last-applied-configuration": f'{{"a":"{NODE}"}}'}}

# The rule, the treatment, and the object. Each object has its own name. None means that it is not listed.
OBJECTS = [
    ("secret", None, api_object("Secret", "a/secret", stringData=URL)),
    ("record", None, api_object("Event", "a/event", message=NODE)),
    ("follows-node", None, api_object("Node", "node", {"annotations": URL})),
    ("without-addresses", None, api_object("Role", "a/role", rules=[{"resourceNames": [NODE]}])),
    ("status", None, api_object("Pod", "a/status", status={"hostIP": NODE})),
    ("earlier-version", None, workload("a/applied", metadata=LAST_APPLIED)),
    ("name", None, api_object("Pod", "a/named", spec={"nodeName": NODE, "nodeSelector": {"host": NODE}})),
    ("schema", None, api_object("CustomResourceDefinition", "schema", spec={"versions": [{"example": NODE}]})),
    ("api-endpoints", None, endpoints("default/kubernetes", NODE)),
    ("tunnel-sources", None, api_object("FelixConfiguration", "default", spec={"externalNodesList": [NODE]})),
    ("finished", None, api_object("Pod", "a/ended", spec=URL, status={"phase": "Succeeded"})),
    ("finished", None, api_object("Job", "a/done", spec=URL, status={"conditions": [{"type": "Complete"}]})),
    ("copy", None, workload("a/old", "ReplicaSet", CONTROLLED, HOST=NODE)),
    ("copy", None, endpoints("a/of-pods", NODE, targetRef={"kind": "Pod", "uid": "1"})),
    ("generated", "information", workload("a/generated", metadata=CONTROLLED, HOST=NODE)),
    ("ceph-monitor", "manual", api_object("ConfigMap", "a/rook-ceph-mon-endpoints", CONTROLLED, data=MONITORS)),
    ("lvscare", "information", api_object("Pod", "kube-system/lvscare-w", CONTROLLED, spec=URL)),
    ("kubeadm-configmap", "information", api_object("ConfigMap", "kube-system/kube-proxy", data=URL)),
    ("calico-configmap", "information", api_object("ConfigMap", "a/kubernetes-services-endpoint", data=URL)),
    ("kubelet-configmap", "information", api_object("ConfigMap", "kube-system/kubelet-config", data=URL)),
    ("vip-daemonset", "information", workload("a/kube-vip-ds", "DaemonSet", address="192.168.100.5")),
    ("machine", "information", api_object("Machine", "a/machine", spec=URL)),
    ("host-endpoint", "information", api_object("HostEndpoint", "host", spec={"expectedIPs": [NODE]})),
    ("annotation", "information", workload("a/annotated", metadata={"annotations": URL})),
    ("endpoint", "rewritten", endpoints("a/database", NODE)),
    ("endpoint", "rewritten", api_object("EndpointSlice", "a/slice", endpoints=[{"addresses": [NODE]}])),
    ("endpoint", "manual", endpoints("a/both", NODE, NEW_NODE)),
    ("endpoint", "information", endpoints("a/filer", FILER)),
    ("external-ip", "rewritten", service("a/external", externalIPs=[NODE])),
    ("external-ip", "manual", service("a/floating", externalIPs=[FILER])),
    ("metallb-pool", "rewritten", pool("a/range", "192.168.100.240 - 192.168.100.250")),
    ("metallb-pool", "rewritten", pool("a/prefix", "192.168.100.224/28")),
    ("metallb-pool", None, pool("a/routed", "10.9.0.0/24")),
    ("service-address", "rewritten", load_balancer("a/assigned", "192.168.100.243")),
    ("service-address", "manual", load_balancer("a/of-kube-vip", "192.168.100.99")),
    ("service-pin", "manual", load_balancer("a/pending", loadBalancerIP="192.168.100.98")),
    ("kube-vip-service", "manual", api_object("Service", "a/announced", KUBE_VIP_ADDRESSES)),
    ("other-pool", "manual", api_object("CiliumLoadBalancerIPPool", "front", spec={"blocks": [{"start": FILER}]})),
    ("pool-configmap", "manual", api_object("ConfigMap", "kube-system/kubevip", data={"cidr": "192.168.100.96/29"})),
    ("ip-block", "rewritten", policy("a/to-node", f"{NODE}/32")),
    ("ip-block", "rewritten", policy("a/to-vip", "192.168.100.5/32")),
    ("ip-block", "rewritten", policy("a/to-subnet", SUBNET)),
    ("ip-block", "rewritten", policy("a/host-bits", "192.168.100.1/24")),
    ("ip-block", "rewritten", policy("a/excepted", {"cidr": "0.0.0.0/0", "except": ["192.168.0.0/16"]}, f"{NODE}/32")),
    ("ip-block", "manual", policy("a/wider", "192.168.96.0/21")),
    ("ip-block", "manual", policy("a/narrower", "192.168.100.48/29")),
    ("ip-block", "information", policy("a/covered", f"{NODE}/32", "192.168.110.0/24")),
    ("ip-block", "information", policy("a/to-filer", f"{FILER}/32")),
    ("ip-block", None, policy("a/everything", "0.0.0.0/0", "192.168.0.0/16")),
    ("policy", "manual", policy("a/except", {"cidr": "0.0.0.0/0", "except": [SUBNET]})),
    ("policy", "manual", api_object("GlobalNetworkPolicy", "global", spec={"egress": [{"nets": [SUBNET]}]})),
    ("no-proxy", "manual", workload("a/proxied", NO_PROXY=f"localhost,{SUBNET}")),
    ("no-proxy", "information", workload("a/prepared", no_proxy=f"{NODE},{NEW_NODE}")),
    ("no-proxy", "manual", api_object("ConfigMap", "a/file", data={"a": f"A={NEW_NODE}\nnoProxy: {NODE}"})),
    ("configmap-comment", "information", api_object("ConfigMap", "a/note", data={"a": f"# {NODE}\n  # {NODE}"})),
    ("coredns", "rewritten", api_object("ConfigMap", "kube-system/coredns", data={"Corefile": f"hosts {{\n{NODE} a"})),
    ("volume", "manual", nfs_volume("on-node", NODE)),
    ("volume", "information", nfs_volume("on-filer", FILER)),
    ("storage-class", "manual", api_object("StorageClass", "nfs", parameters={"server": NODE})),
    ("webhook-url", "manual", api_object("ValidatingWebhookConfiguration", "hook", webhooks=[{"clientConfig": URL}])),
    ("pod", "manual", api_object("Pod", "a/bare", spec=URL, status={"phase": "Running"})),
    ("image", "manual", workload("a/image", image=f"{NODE}:5000/shop:3")),
    ("cilium-api-address", "rewritten", workload("a/cilium", "DaemonSet", KUBERNETES_SERVICE_HOST="192.168.100.10")),
    ("cilium-node-ports", "manual", api_object("ConfigMap", "a/cilium-config", data={"nodeport-addresses": SUBNET})),
    ("plugin", "manual", workload("kube-system/cilium", "DaemonSet", OTHER="192.168.100.10")),
    ("plugin", "manual", api_object("ConfigMap", "kube-system/calico-config", data=URL)),
    ("configmap", "manual", api_object("ConfigMap", "a/settings", data={"a": f"http://{NODE}/404"})),
    ("configmap", "information", api_object("ConfigMap", "a/allowed", data={"a": f"allow {SUBNET};"})),
    ("configmap", None, api_object("ConfigMap", "a/versions", data={"a": f"1.{NODE} {NODE}.2 {NODE}9"})),
    ("workload", "manual", workload("a/report", HOST=NODE)),
    ("workload", "manual", workload("a/client-of-service", HOST="192.168.100.243")),
    ("workload", "manual", workload("a/in-name", URL=f"http://s3.{NODE}.nip.io")),
    ("other-object", "manual", api_object("BackupTarget", "a/target", spec={"url": f"nfs://{NODE}:/srv"})),
]
# The rule, the treatment, the path and its line.
FILES = [
    ("installer-file", "information", "/etc/kubernetes/kubeadm-config.yaml", f"advertiseAddress: {NODE}"),
    ("backup-file", "information", "/etc/kubernetes/kubeadm-config.yaml.1234.2026-01-01@10:00:00~", NODE),
    ("backup-file", "information", "/etc/nftables.conf.20250314", f"ip saddr {SUBNET} accept"),
    ("balancer-acl", "manual", "/etc/haproxy/acl.cfg", f"tcp-request connection reject unless {{ src {SUBNET} }}"),
    ("balancer-acl", "information", "/etc/nginx/acl.conf", f"allow {SUBNET}; allow 192.168.110.0/24;"),
    ("firewall", "manual", "/etc/exports", f"/srv {SUBNET}(rw)"),
    ("firewall", "information", "/etc/hosts.allow", f"ALL: {NODE} {NEW_NODE}"),
    ("firewall", "manual", "/etc/exports.d/a", "/srv 192.168.100.0/255.255.255.0(rw) 192.168.0.0/16(ro)"),
    ("service-firewall", "manual", "/etc/systemd/system/kubelet.service", f"IPAddressAllow={NODE}"),
    ("host-no-proxy", "manual", "/etc/systemd/system/containerd.service.d/a.conf", f"Environment=NO_PROXY={SUBNET}"),
    ("registry", "manual", "/etc/containerd/config.toml", f'endpoint = ["http://{NODE}:5000"]'),
    ("mount-file", "manual", "/etc/fstab", f"{NODE}:/srv /mnt nfs"),
    ("static-pod-balancer", "information", "/etc/kubernetes/manifests/kube-vip.yaml", NODE),
    ("static-pod", "information", "/etc/kubernetes/manifests/own.yaml.bak", NODE),
    ("backup-file", "information", "/etc/containerd/config.toml.bak", NODE),
    ("backup-directory", "information", "/etc/kubernetes/tmp/etcd.yaml", NODE),
    ("comment", "information", "/etc/auto.master", f"# {NODE}"),
    ("balancer-file", "information", "/etc/haproxy/haproxy.cfg", NODE),
    ("balancer-file", "information", "/etc/nginx/nginx.conf", NODE),
    ("balancer-file", "information", "/etc/kube-lb/conf/kube-lb.conf", NODE),
    ("static-pod-balancer", "information", "/etc/kubernetes/manifests/nginx-proxy.yml", NODE),
    ("static-pod-balancer", "information", "/etc/kubernetes/manifests/kube-sealyun-lvscare.yaml", NODE),
    ("plugin-file", "information", "/etc/calico/calicoctl.cfg", NODE),
    ("saved-chain", "information", "/etc/iptables/rules.v4", f"-A KUBE-SEP-A -s {NODE}/32"),
    ("etcd-client-file", "information", "/etc/flanneld.conf", f"FLANNEL_ETCD_ENDPOINTS={NODE}"),
    ("firewall-file", "information", "/etc/hosts.deny", NODE),
    ("dns-file", "information", "/etc/dnsmasq.conf", NODE),
    ("kubernetes-file", "information", "/etc/kubernetes/own.conf", NODE),
    ("proxy-file", "information", "/etc/apt/apt.conf", NODE),
    ("webhook-file", "information", "/opt/webhook.yaml", NODE),
    ("plugin-file", "information", "/etc/cni/net.d/10.conflist", NODE),
    ("storage-file", "information", "/etc/iscsi/nodes/default", NODE),
    ("network-file", "information", "/etc/NetworkManager/system-connections/a", f"address1={NODE}/24"),
    ("other-file", "information", "/root/inventory", NODE),
]
MOUNTS = [
    ("mount", "manual", "/mnt/by-name", f"worker1:/srv /mnt/by-name nfs4 rw,addr={NODE} 0 0"),
    ("mount", None, "/mnt/far", f"10.9.0.1:/{NODE} /mnt/far nfs4 rw,clientaddr={NODE},addr=10.9.0.1 0 0"),
]


def name_of(item):
    return "/".join(filter(None, (item["metadata"].get("namespace"), item["metadata"]["name"])))


CASES = [(rule, treatment, name_of(item)) for rule, treatment, item in OBJECTS] + [row[:3] for row in FILES + MOUNTS]


def results_on_host(cluster):
    result = cluster.run('read_references; echo "$found_references"')
    assert result.returncode == 0, result.stderr
    treatments = {
        "preflight": "manual",
        "finish": "manual",
        "check-references": "manual",
        "now": "information",
        "later": "information",
    }
    rows = (line.split("\t") for line in result.stdout.splitlines() if line)
    return {(row[4], treatments.get(row[0], "rewritten"), row[7]) for row in rows}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    files = {path: line for *_, path, line in FILES}
    mounts = "".join(f"{line}\n" for *_, line in MOUNTS)
    searched = SearchedCluster(tmp_path_factory.mktemp("rules"), [item for *_, item in OBJECTS], files, mounts)
    searched.plan()
    return searched


def test_the_runbook_treats_each_case_by_its_rule(cluster):
    assert results_on_host(cluster) == {case for case in CASES if case[1]}


def test_the_plan_treats_each_case_by_its_rule(cluster):
    only_on_host = {"kubeadm-configmap", *(rule for rule, *_ in FILES if not RULES_BY_NAME[rule].advice)}
    planned = {(found.rule_name, found.treatment, found.name) for found in cluster.change.cluster.references.found}
    assert planned == {case for case in CASES if case[1] and case[0] not in only_on_host}


def test_a_bgp_peer_and_its_pool_need_the_user(tmp_path):
    peer = api_object("BGPPeer", "a/router", spec={"peerAddress": "192.168.100.1"})
    cluster = SearchedCluster(tmp_path, [peer, pool("a/range", "192.168.100.224/28")])
    assert cluster.plan().edits == ()
    assert results_on_host(cluster) == {("bgp-peer", "manual", "a/router"), ("metallb-pool", "manual", "a/range")}


def test_every_rule_has_a_case():
    assert sorted({rule for rule, *_ in CASES} | {"bgp-peer"}) == sorted(rule.name for rule in RULES)


def test_every_rule_that_blocks_has_advice():
    assert [rule.name for rule in RULES if rule.can_block and not rule.advice] == []
