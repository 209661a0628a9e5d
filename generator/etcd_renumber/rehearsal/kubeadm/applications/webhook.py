"""An admission webhook for pods, Nodes and ConfigMaps. It fails closed, and its pods are in the pod network."""

from __future__ import annotations

import base64
import json
from typing import Any

from etcd_renumber.rehearsal.kubeadm import addons
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.programs import PROBE_IMAGE

# These files are on the gateway, so they are part of a saved cluster.
CERTIFICATE = "/root/webhook.crt"
KEY = "/root/webhook.key"
ORIGINAL_CONFIGURATIONS = "/root/webhook-configurations.json"
# The webhook admits every object that has another name.
DENIED_NAME = "denied-by-policy"


def start(cluster: LabCluster) -> None:
    """Create the webhook's certificate, pods and Service."""
    key = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", KEY)
    names = ("-subj", "/CN=webhook", "-addext", "subjectAltName=DNS:webhook.policy.svc")
    cluster.gateway.run_or_fail(["openssl", "req", "-x509", "-days", "365", *key, *names, "-out", CERTIFICATE])
    secret = {"certificate": _encoded(cluster, CERTIFICATE), "key": _encoded(cluster, KEY)}
    cluster.apply(addons.render("webhook_server", image=PROBE_IMAGE, **secret))


def enforce(cluster: LabCluster) -> None:
    """Register the webhook once its pods are ready, and record all webhook configurations for `problems`."""
    cluster.wait_available("policy", "webhook")
    cluster.apply(addons.render("webhook_configuration", certificate=_encoded(cluster, CERTIFICATE)))
    cluster.gateway.write_text(ORIGINAL_CONFIGURATIONS, json.dumps(_configurations(cluster)))


def problems(cluster: LabCluster) -> list[str]:
    """Return the configurations that have changed since the installation, and any wrong admission result."""
    current = _configurations(cluster)
    found = [
        f"ValidatingWebhookConfiguration {name} was changed or deleted"
        for name, original in json.loads(cluster.gateway.read_text(ORIGINAL_CONFIGURATIONS)).items()
        if current.get(name) != original
    ]
    create = ("create", "configmap", "--dry-run=server", "--namespace=default")
    if (result := cluster.kubectl(*create, "allowed-by-policy")).exit:
        found.append(f"a ConfigMap is not admitted: {result.err.strip()}")
    elif not cluster.kubectl(*create, DENIED_NAME).exit:
        found.append(f"the ConfigMap {DENIED_NAME} is admitted")
    return found


def _configurations(cluster: LabCluster) -> dict[str, Any]:
    """Return the webhooks, labels and annotations of each configuration by its name."""
    return {
        item["metadata"]["name"]: [item.get("webhooks"), *map(item["metadata"].get, ("labels", "annotations"))]
        for item in cluster.get("validatingwebhookconfigurations")["items"]
    }


def _encoded(cluster: LabCluster, path: str) -> str:
    return base64.b64encode(cluster.gateway.path(path).read_bytes()).decode()
