"""The rules for references to old addresses. `collect`, `plan`, the runbook, check.sh and `recover` all use this table.

The search gives each address the first rule that matches its place. To add a kind of reference, add an entry here, and
a case to tests/scripts/references/test_rules.py.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

# A reference is not recorded, only listed, listed as urgent, or it blocks the phase of that name.
Deadline = Literal["ignored", "later", "now", "preflight", "check-references"]
BLOCKING_DEADLINES = ("preflight", "check-references")

# What an address in this place means, and therefore when it needs a change:
#   target     Something connects to it. It must not be an address that this change removes.
#   filter     It is an entry of an access list. If the list matches an old address, it must match the new one too.
#   announced  It works only on the nodes' link, so it must not be in a subnet that the nodes leave.
Meaning = Literal["target", "filter", "announced"]

# How `objects: all` rewrites it:
#   entry     Adds the new value to the list, and removes the old one after the hold.
#   pool      The same for a range of MetalLB.
#   endpoint  Replaces the address, if the server listens on the new one.
#   dns       Replaces the address, and restarts CoreDNS.
#   plugin    Replaces the address, and waits for the network plugin's new pods.
#   assigned  Has MetalLB give the Service its new address.
#   pin       Is replaced together with the assigned address.
Rewrite = Literal["", "entry", "pool", "endpoint", "dns", "plugin", "assigned", "pin"]

# The resources of what is not in the API. Their name is a path, and a file's field is the number of the line.
FILE = "file"
MOUNT = "mount"


@dataclass(frozen=True)
class Rule:
    """A kind of reference. The patterns are for awk, so they have no backslash and no interval."""

    name: str
    deadline: Deadline
    category: str = ""
    # These must match the whole value. Examples: deployments.apps, shop/till and /spec/externalIPs/0.
    resource: str = ".*"
    object: str = ".*"
    field: str = ".*"
    # This must match a part of the line, in lower case. For a variable, the line begins with its name.
    text: str = "."
    # "generated": a controller writes the object. "finished": a pod or a Job has ended.
    state: Literal["any", "generated", "finished"] = "any"
    meaning: Meaning = "target"
    rewrite: Rewrite = ""
    advice: str = ""
    # They may contain {object}, {name}, {old_pattern} and {new}. They are printed only for API objects.
    commands: tuple[str, ...] = ("kubectl edit {object}",)

    @property
    def can_block(self) -> bool:
        """Whether such a reference can stop a move or fail a recovery."""
        return self.deadline in BLOCKING_DEADLINES


BACKUPS = "Backup copies, which nothing reads"
BALANCERS = "Load balancers"
DNS = "Host names and DNS"
FIREWALLS = "Firewalls and network policies"
KUBERNETES = "Kubernetes settings that this change does not rewrite"
OTHER = "Other places"
PLUGIN = "Network plugin and BGP"
PROXIES = "Proxy settings such as NO_PROXY"
SERVICES = "Services and their addresses"
STORAGE = "Registries and storage"
WEBHOOKS = "Webhook URLs"
WORKLOADS = "Workloads and their settings"

ADD_TO_LIST = "Add the new address or subnet to the same list, and keep the old entry until the change is complete."
REPLACE = "Replace the old address with the new one."
MOVE_SERVICE = "Give the Service an address in the new subnet, and update its DNS records."
MOVE_POOL = "Add a range in the new subnet, move each Service to it, and remove the old range."

INSTALLER_FILE = Rule(
    "installer-file",
    "later",
    "Input of kubeadm, which an upgrade may read again",
    FILE,
    "/etc/kubernetes/(kubeadm[^/]*[.](ya?ml|conf)|cluster-info-discovery-kubeconfig[.]yaml)",
    advice=(
        "An installer or an upgrade that uses these files would bring the old addresses back. Update them, and their "
        "source: Kubespray's inventory (ip, access_ip, loadbalancer_apiserver and calico_ip_auto_method) and its "
        "cached facts, or KubeKey's configuration."
    ),
)

FILE_RULES = (
    Rule(
        "static-pod-balancer",
        "now",
        BALANCERS,
        FILE,
        "/etc/kubernetes/manifests/.*(haproxy|nginx|keepalived|kube-vip|lvscare|envoy).*",
    ),
    # kubelet runs a backup inside this directory, so that is no harmless copy.
    Rule("static-pod", "now", KUBERNETES, FILE, "/etc/kubernetes/manifests/.*"),
    Rule(
        "backup-file",
        "later",
        BACKUPS,
        FILE,
        ".*([.](bak([-.0-9].*)?|backup|old|orig|save|dpkg-.*|ucf-.*|rpmsave|rpmnew|etcd-renumber|[0-9]+_[0-9]+)|~)"
        "|.*[.](cfg|conf|ya?ml|network)[-._]?(ba?c?k(up)?|old|orig(inal)?|copy|[0-9])[-._:0-9]*",
    ),
    Rule("backup-directory", "later", BACKUPS, FILE, "(/etc/kubernetes(/tmp|[^/]+)|.*backup[^/]*)/.*"),
    Rule("comment", "later", OTHER, FILE, text="^ *[#;]"),
    INSTALLER_FILE,
    # The runbook rewrites single addresses in these lists, but no subnets.
    Rule(
        "balancer-acl",
        "preflight",
        FIREWALLS,
        FILE,
        "/(etc|opt|srv|usr/local)/.*(haproxy|nginx|kube-lb).*",
        text="^([^#]*[ ;{])?(src|dst|allow) [^#]*[0-9a-f:]/([124-9]?[0-9]|3[01]|1[01][0-9])([^0-9]|$)",
        meaning="filter",
        advice=f"{ADD_TO_LIST} Then reload the program, and collect the facts again.",
    ),
    Rule("balancer-file", "now", BALANCERS, FILE, ".*(haproxy|nginx|keepalived|kube-lb|kube-vip|lvscare|envoy).*"),
    # iptables-save also writes the rules of kube-proxy and the network plugin, which replace them when they start.
    Rule("saved-chain", "later", OTHER, FILE, text="^-a .*(kube-|cali-|flannel|cilium)"),
    Rule(
        "firewall",
        "preflight",
        FIREWALLS,
        FILE,
        "/etc/(hosts[.]allow|exports([.]d/.*)?|firewalld/.*|ufw/user6?[.]rules|(sysconfig/)?(ip6?|nf)tables.*)",
        meaning="filter",
        advice=f"{ADD_TO_LIST} Then load the file again.",
    ),
    Rule(
        "service-firewall",
        "preflight",
        FIREWALLS,
        FILE,
        "/etc/systemd/.*",
        text="ipaddressallow",
        meaning="filter",
        advice=f"{ADD_TO_LIST} Then reload systemd and restart the service.",
    ),
    Rule(
        "host-no-proxy",
        "preflight",
        PROXIES,
        FILE,
        "/etc/(environment.*|profile.*|(systemd|default|sysconfig|docker)/.*|kubernetes/kubelet[.]env)",
        text="no[_-]proxy",
        meaning="filter",
        advice=f"{ADD_TO_LIST} Then reload systemd and restart the programs that read this file.",
    ),
    Rule(
        "registry",
        "check-references",
        STORAGE,
        FILE,
        "/etc/(containerd|docker|containers|crio)/.*",
        advice=f"{REPLACE} A registry's certificate must be valid for it. Then restart the container runtime.",
    ),
    Rule(
        "mount-file",
        "check-references",
        STORAGE,
        FILE,
        "/etc/(fstab|auto[.].*|systemd/.*[.]mount|ceph/.*[.]conf)",
        advice=f"{REPLACE} Then mount the file system again.",
    ),
    Rule(
        "mount",
        "check-references",
        STORAGE,
        MOUNT,
        advice=(
            "The mount hangs without this address. Correct its volume or /etc/fstab. Then delete the pod that uses "
            "it, or unmount it and mount it again."
        ),
    ),
    Rule("etcd-client-file", "now", PLUGIN, FILE, text="etcd[_-]endpoints"),
    Rule("firewall-file", "now", FIREWALLS, FILE, "/etc/hosts[.].*|.*(firewalld|ufw|tables|polic[iy]).*"),
    Rule("dns-file", "now", DNS, FILE, "/etc/(hosts|resolv[.]conf|(unbound|bind|named).*)|.*dnsmasq.*"),
    Rule("kubernetes-file", "now", KUBERNETES, FILE, "/etc/kubernetes/.*[.]conf|.*kube-apiserver.*"),
    Rule("proxy-file", "now", PROXIES, FILE, "/etc/(environment|apt/).*|.*(system[.]conf|proxy|kubelet).*"),
    Rule("webhook-file", "now", WEBHOOKS, FILE, ".*webhook.*"),
    Rule("plugin-file", "now", PLUGIN, FILE, "/etc/cni/.*|.*(calico|cilium|ovn|bgp).*"),
    Rule("storage-file", "now", STORAGE, FILE, ".*(ceph|iscsi).*"),
    Rule(
        "network-file",
        "later",
        "Network configuration, which brings the old address back at the next boot",
        FILE,
        "/etc/(netplan|[Nn]etwork|sysconfig/network|systemd/network).*|.*cloud.*",
    ),
    Rule("other-file", "later", OTHER, FILE),
)

# The search does not even request a resource that a rule ignores as a whole.
UNREAD_RESOURCES = (
    Rule("secret", "ignored", resource="secrets"),
    Rule(
        "record",
        "ignored",
        resource="events([.]events[.]k8s[.]io)?|controllerrevisions[.]apps|componentstatuses|[a-z]*reports[.].*",
    ),
    Rule(
        "follows-node",
        "ignored",
        resource=(
            "nodes|(leases|csinodes|volumeattachments|ipaddresses|servicecidrs)[.].*k8s[.]io|.*metrics[.]k8s[.]io"
            "|cilium(nodes|endpoints|endpointslices|identities)[.].*|(ipam[a-z]*|blockaffinities)[.].*"
        ),
    ),
    Rule(
        "without-addresses",
        "ignored",
        resource=(
            "limitranges|resourcequotas|serviceaccounts|.*[.](autoscaling|policy)"
            "|.*[.](authorization|certificates|flowcontrol[.]apiserver|scheduling|node|resource)[.]k8s[.]io"
        ),
    ),
)

# MetalLB's addresses come first, because they are in a status field, and the Service may have a controller.
SERVICE_ADDRESS_RULES = (
    Rule(
        "service-address",
        "check-references",
        SERVICES,
        "services",
        field="/status/loadBalancer/ingress/[0-9]+/ip",
        meaning="announced",
        rewrite="assigned",
        advice=MOVE_SERVICE,
    ),
    Rule(
        "service-pin",
        "check-references",
        SERVICES,
        "services",
        field="/spec/loadBalancerIP|/metadata/annotations/metallb[.a-z]*~1loadBalancerIPs",
        meaning="announced",
        rewrite="pin",
        advice=MOVE_SERVICE,
    ),
    Rule(
        "kube-vip-service",
        "check-references",
        SERVICES,
        "services",
        field="/metadata/annotations/kube-vip[.]io~1loadbalancerIPs",
        meaning="announced",
        advice=f"{MOVE_SERVICE} kube-vip prefers this annotation to spec.loadBalancerIP, so change both.",
    ),
)

# Rook writes this ConfigMap, but cannot change the address of a monitor.
CEPH_MONITOR = Rule(
    "ceph-monitor",
    "check-references",
    STORAGE,
    "configmaps",
    ".*/rook-ceph-mon-endpoints",
    "/data/data",
    advice=(
        "A Ceph monitor's address is its identity, so editing this ConfigMap is not enough. If Ceph has a quorum, "
        "fail the monitor over as Rook's manual describes. Otherwise, first give the monitors' nodes their old "
        "addresses in addition, or write the new ones into the monmap as Ceph's manual describes."
    ),
    commands=(),
)

HARMLESS_PLACES = (
    Rule("status", "ignored", field="/status/.*|/spec/clusterIPs?(/.*)?"),
    Rule(
        "earlier-version",
        "ignored",
        field=".*/annotations/.*(last-applied|original|kubeadm[.]kubernetes|change-cause|field[.]cattle|podIP).*",
    ),
    # Some installers name each Node after its address. That name stays.
    Rule(
        "name",
        "ignored",
        field=(
            ".*/(name|nodeName|nodeID|volumeName|claimName|[^/]*(selected-node|leader))"
            "|.*/(labels|selector|nodeSelectors?|nodeAffinity|affinity)/.*"
        ),
    ),
    Rule("schema", "ignored", resource="customresourcedefinitions[.].*", field="/spec/versions/.*"),
    Rule("api-endpoints", "ignored", resource="endpoints|endpointslices[.].*", object="default/kubernetes"),
    # widen-addons and restore-addons maintain this list.
    Rule("tunnel-sources", "ignored", resource="felixconfigurations[.].*", field="/spec/externalNodesList/.*"),
    Rule("finished", "ignored", resource="pods|jobs[.]batch", state="finished"),
    # The load balancer that Sealos runs on each worker.
    Rule("lvscare", "now", BALANCERS, "pods", "kube-system/.*lvscare.*"),
    Rule(
        "copy",
        "ignored",
        resource="pods|replicasets[.]apps|jobs[.]batch|endpoints|endpointslices[.].*",
        state="generated",
    ),
    Rule("generated", "later", "Objects that a controller writes", state="generated"),
)

# Other checks block on these, with the ID configmap:NAMESPACE/NAME.
KUBEADM_CONFIGMAP = Rule(
    "kubeadm-configmap",
    "now",
    "kubeadm's ConfigMaps",
    "configmaps",
    "kube-system/(kubeadm-config|kube-proxy)|kube-public/cluster-info",
)
CALICO_CONFIGMAP = Rule("calico-configmap", "now", PLUGIN, "configmaps", ".*/kubernetes-services-endpoint")

BGP_PEER = Rule(
    "bgp-peer",
    "check-references",
    PLUGIN,
    "[a-z]*bgp(peer|cluster|node).*",
    meaning="announced",
    advice="Add the nodes' new addresses as neighbours on the router. Then use addresses of the new subnet here.",
)

CILIUM_RULES = (
    Rule(
        "cilium-api-address",
        "check-references",
        PLUGIN,
        "configmaps|(daemonsets|deployments)[.]apps",
        ".*/cilium(-config|-envoy|-operator)?",
        "/data/.*|/spec/template/spec/.*",
        text='^"kubernetes_service_host"|"(--)?k8s-api-server',
        rewrite="plugin",
        advice=f"{REPLACE} If this is a ConfigMap, then restart Cilium's agents and its operator.",
    ),
    Rule(
        "cilium-node-ports",
        "preflight",
        PLUGIN,
        "configmaps",
        ".*/cilium-config",
        "/data/nodeport-addresses",
        meaning="filter",
        advice=f"{ADD_TO_LIST} Then restart Cilium's agents.",
    ),
)

OBJECT_RULES = (
    KUBEADM_CONFIGMAP,
    CALICO_CONFIGMAP,
    *CILIUM_RULES,
    # The phases close-vip and start-vip remove this address.
    Rule("vip-daemonset", "now", BALANCERS, "daemonsets[.]apps", ".*/.*kube-?vip.*", text='"(vip_)?address"'),
    Rule("kubelet-configmap", "later", OTHER, "configmaps", "kube-system/kubelet-config.*"),
    Rule("configmap-comment", "later", OTHER, "configmaps", text='^( *"[^"]*": ")? *#'),
    Rule("machine", "now", KUBERNETES, "machine.*"),
    Rule("host-endpoint", "now", FIREWALLS, "hostendpoints[.].*"),
    Rule(
        "endpoint",
        "check-references",
        SERVICES,
        "endpoints|endpointslices[.]discovery[.]k8s[.]io",
        field="/subsets/[0-9]+/(addresses|notReadyAddresses)/[0-9]+/ip|/endpoints/[0-9]+/addresses/[0-9]+",
        rewrite="endpoint",
        advice=f"Make sure that the server listens on its new address. {REPLACE}",
    ),
    Rule(
        "external-ip",
        "check-references",
        SERVICES,
        "services",
        field="/spec/externalIPs/[0-9]+",
        meaning="announced",
        rewrite="entry",
        advice=MOVE_SERVICE,
    ),
    Rule(
        "metallb-pool",
        "check-references",
        SERVICES,
        "ipaddresspools[.]metallb[.]io",
        field="/spec/addresses/[0-9]+",
        meaning="announced",
        rewrite="pool",
        advice=MOVE_POOL,
    ),
    Rule(
        "other-pool",
        "check-references",
        SERVICES,
        "addresspools[.]metallb[.]io|ciliumloadbalancerippools[.].*",
        meaning="announced",
        advice=MOVE_POOL,
    ),
    Rule(
        "pool-configmap",
        "check-references",
        SERVICES,
        "configmaps",
        "metallb-system/config|.*/(metallb|kubevip)",
        meaning="announced",
        advice=MOVE_POOL,
    ),
    Rule(
        "ip-block",
        "preflight",
        FIREWALLS,
        "networkpolicies[.]networking[.]k8s[.]io|services",
        field=".*/ipBlock/cidr|/spec/loadBalancerSourceRanges/[0-9]+",
        meaning="filter",
        rewrite="entry",
        advice=ADD_TO_LIST,
    ),
    Rule(
        "policy",
        "preflight",
        FIREWALLS,
        "[a-z]*(networkpolicies|networksets|cidrgroups|authorizationpolicies)[.].*",
        field="/spec.*",
        meaning="filter",
        advice=ADD_TO_LIST,
    ),
    Rule("no-proxy", "preflight", PROXIES, text="no[_-]?proxy", meaning="filter", advice=ADD_TO_LIST),
    BGP_PEER,
    Rule(
        "coredns",
        "check-references",
        DNS,
        "configmaps",
        "kube-system/coredns",
        "/data/.*",
        rewrite="dns",
        advice=f"{REPLACE} CoreDNS loads the change within two minutes.",
    ),
    Rule(
        "volume",
        "check-references",
        STORAGE,
        "persistentvolumes",
        field="/spec/.*",
        advice=(
            "A volume's source cannot be edited, so create the PersistentVolume again. Its data, its claim and its "
            "reclaim policy stay. Back up the data, test a mount from the new address, and stop the pods that use it. "
            "Run the commands, and start the pods again when the claim is Bound. The first three lines stop unless "
            "the claim exists and is unused; leave them out for a volume without a claim. If a command after the "
            "deletion fails, continue with that command."
        ),
        commands=(
            # This check also keeps a second attempt from emptying the saved copy of a deleted volume.
            "kubectl get {object} -o jsonpath='-n {.spec.claimRef.namespace} {.spec.claimRef.name}' |",
            "  xargs -r kubectl describe pvc |",
            "  awk '/^(Used|Mounted) By:/ { print; unused = /<none>/ } END { exit !unused }' &&",
            "kubectl get {object} -o yaml >{name}.old.yaml &&",
            r"""sed -E 's/([ "[]){old_pattern}\b/\1{new}/g' {name}.old.yaml >{name}.new.yaml &&""",
            """kubectl patch {object} -p '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}' &&""",
            "kubectl delete {object} --wait=false &&",
            """kubectl get {object} --ignore-not-found -o name |""",
            """  xargs -r kubectl patch -p '{"metadata":{"finalizers":null}}' &&""",
            "kubectl create -f {name}.new.yaml",
        ),
    ),
    Rule(
        "storage-class",
        "check-references",
        STORAGE,
        "storageclasses[.].*",
        advice="A StorageClass cannot be edited, so create it again. Existing volumes are not affected.",
        commands=(
            "kubectl get {object} -o yaml >{name}.old.yaml &&",
            r"sed -E 's/\b{old_pattern}\b/{new}/g' {name}.old.yaml >{name}.new.yaml &&",
            "kubectl replace --force -f {name}.new.yaml",
        ),
    ),
    Rule(
        "webhook-url",
        "check-references",
        WEBHOOKS,
        field=".*/clientConfig/url",
        advice=f"{REPLACE} The webhook's certificate must be valid for it.",
    ),
    Rule(
        "pod",
        "check-references",
        WORKLOADS,
        "pods|jobs[.]batch",
        field="/spec/.*",
        advice="A pod or a Job cannot be edited. Wait until it has ended, or create it again with the new address.",
        commands=("kubectl get {object} -o yaml",),
    ),
    Rule(
        "image",
        "check-references",
        STORAGE,
        field=".*/image",
        advice=f"{REPLACE} The nodes must be able to pull from the registry under that address.",
    ),
    Rule(
        "plugin",
        "check-references",
        PLUGIN,
        object=".*/(calico|canal|cilium|kube-ovn|ovn-|kube-flannel).*",
        advice=f"{REPLACE} If this is a ConfigMap, then restart the network plugin's pods.",
    ),
    Rule(
        "configmap",
        "check-references",
        WORKLOADS,
        "configmaps",
        field="/data/.*",
        advice=f"{REPLACE} Then restart the pods that read this ConfigMap.",
    ),
    Rule("annotation", "now", OTHER, field="/metadata/.*"),
    Rule(
        "workload",
        "check-references",
        WORKLOADS,
        "(deployments|statefulsets|daemonsets)[.]apps",
        advice=f"{REPLACE} That replaces the pods.",
        commands=("kubectl edit {object}", "kubectl rollout status {object}"),
    ),
    Rule("other-object", "check-references", WORKLOADS, advice=REPLACE),
)

RULES = (*FILE_RULES, *UNREAD_RESOURCES, *SERVICE_ADDRESS_RULES, CEPH_MONITOR, *HARMLESS_PLACES, *OBJECT_RULES)
RULES_BY_NAME = {rule.name: rule for rule in RULES}


def rules_text() -> str:
    """Return the table as the scripts read it: one rule per line, with tabs between its values."""
    lines = []
    for rule in RULES:
        place = (rule.resource, rule.object, rule.field, rule.text, rule.state)
        remedy = (rule.advice, *rule.commands) if rule.advice else ()
        lines.append("\t".join((rule.name, rule.deadline, *place, rule.meaning, rule.category or "-", *remedy)) + "\n")
    return "".join(lines)
