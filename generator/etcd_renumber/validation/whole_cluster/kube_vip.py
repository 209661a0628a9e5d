"""Checks a VIP that kube-vip announces."""

from __future__ import annotations

import re
from collections.abc import Iterator

from etcd_renumber.model.endpoint_drivers import KUBE_VIP
from etcd_renumber.model.problem import Problem
from etcd_renumber.validation.entries import format_list, location_of
from etcd_renumber.validation.whole_cluster.survey import NodeSurvey

# Example: ghcr.io/kube-vip/kube-vip:v1.2.3
TESTED_IMAGE = re.compile(r"kube-vip[a-z-]*:v?1\.2\.")


def check_kube_vip(survey: NodeSurvey) -> Iterator[Problem]:
    """Warn if the VIP moves under an untested version. The facts do not have that of a DaemonSet."""
    names = [node.name for node, _ in survey.hosts if node.files_of(KUBE_VIP.kind)]
    texts = [text for facts in survey.cluster.facts.values() for text in facts.manifests.values()]
    if names and not any(TESTED_IMAGE.search(text) for text in texts):
        fact = f"kube-vip ({format_list(names)}) announces the VIP, and only version 1.2 has been tested on a cluster"
        hint = "try the change on a test cluster first"
        yield Problem(fact, *location_of(survey.mapping, "api_address"), hint, "warning", code="kube-vip-untested")
    if name := survey.addons.vip_daemon_set:
        fact = f"the DaemonSet {name} announces the VIP, and only kube-vip 1.2 has been tested on a cluster"
        hint = "with another version, try the change on a test cluster first"
        yield Problem(fact, *location_of(survey.mapping, "api_address"), hint, "warning", code="kube-vip-untested")
