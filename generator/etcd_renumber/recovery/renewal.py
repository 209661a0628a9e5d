"""Renews the expired certificates of a host. templates/lib/methods/renewal.sh has the steps that run on the hosts."""

from __future__ import annotations

import re
from dataclasses import dataclass
from itertools import chain

from etcd_renumber.assets import template
from etcd_renumber.inputs.collect import run_at_new_address
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.recovery.hosts import RecoverySurvey, SurveyedHost
from etcd_renumber.recovery.library_script import library_script
from etcd_renumber.recovery.obstacles import find_host_faults
from etcd_renumber.validation.entries import format_list

STATE_ROOT = "/var/lib/etcd-renumber/certificates"
TIMEOUT_SECONDS = 300
# They are installed in this order. Those that `collect` checks come last, so that it notices an unfinished renewal.
FILES = (
    "/var/lib/kubelet/pki/kubelet-server-current.pem",
    "/etc/kubernetes/super-admin.conf",
    "/etc/kubernetes/pki/apiserver-kubelet-client.crt",
    "/etc/kubernetes/pki/front-proxy-client.crt",
    "/etc/kubernetes/pki/etcd/healthcheck-client.crt",
    "/etc/kubernetes/pki/etcd/server.crt",
    "/etc/kubernetes/pki/etcd/peer.crt",
    "/etc/kubernetes/pki/apiserver-etcd-client.crt",
    "/etc/kubernetes/pki/apiserver.crt",
    "/etc/kubernetes/admin.conf",
    "/etc/kubernetes/controller-manager.conf",
    "/etc/kubernetes/scheduler.conf",
    "/var/lib/kubelet/pki/kubelet-client-current.pem",
    "/etc/kubernetes/kubelet.conf",
)
# Examples: "request /etc/kubernetes/admin.conf LS0t LS0t" and "renewed /etc/kubernetes/admin.conf LS0t"
REQUEST_LINE = re.compile(r"^request (\S+) ([A-Za-z0-9+/=]+) ([A-Za-z0-9+/=]+)$", re.MULTILINE)
RENEWED_LINE = re.compile(r"^renewed (\S+) ([A-Za-z0-9+/=]+)$", re.MULTILINE)


@dataclass(frozen=True)
class Renewal:
    """The result on one host."""

    backup: str
    # The new certificate for each old one, both in base64 as a kubeconfig has them.
    replacements: dict[str, str]
    warnings: list[Problem]


def needs_only_renewal(host: SurveyedHost) -> bool:
    """Return whether the host has expired certificates, and no fault that would keep it down after their renewal."""
    codes = {problem.code for problem in find_host_faults(host)}
    return bool(codes) and codes <= {"certificate-expired", "kubelet-certificate-expired"}


def renew_certificates(survey: RecoverySurvey, host: SurveyedHost, renewal_id: str) -> Renewal:
    """Renew them. Raises Refused, and installs nothing, unless all that the facts report as expired can be signed."""
    output = _run_step(host, renewal_id, "request_renewals", *FILES)
    requests = {file: (old, request) for file, old, request in REQUEST_LINE.findall(output) if file in FILES}
    renewed: dict[str, str] = {}
    subject = "any" if host.roles.server else f"CN=system:node:{host.about.node_name},O=system:nodes"
    for signer in sorted(survey.servers, key=lambda server: server is not host):
        if pending := [word for file in requests if file not in renewed for word in (file, *requests[file])]:
            renewed.update(RENEWED_LINE.findall(_run_step(signer, renewal_id, "sign_renewals", subject, *pending)))
    if required := [file for file, _ in host.about.state.expired if file not in renewed]:
        raise Refused(_not_signed(host, required))

    signed = [file for file in requests if file in renewed]
    _run_step(host, renewal_id, "install_renewals", *chain.from_iterable((file, renewed[file]) for file in signed))
    unsigned = [file for file in requests if file not in renewed]
    return Renewal(
        f"{STATE_ROOT}/{renewal_id}/backup",
        {requests[file][0]: renewed[file] for file in signed},
        [_not_signed(host, unsigned)] if unsigned else [],
    )


def _run_step(host: SurveyedHost, renewal_id: str, *words: str) -> str:
    script = library_script(["renewal_step", renewal_id, *words], template("runbook/renewal_step.sh"))
    try:
        return run_at_new_address(host.target, script, TIMEOUT_SECONDS).decode(errors="replace")
    except Refused as refused:
        reason = refused.problems[0].fact.split(": ", 1)[-1]
        fact = f"the renewal of certificates has failed on {host.name}: {reason}"
        hint = "fix the cause, then run this command again"
        raise Refused(Problem(fact, host.place, hint=hint, code="renewal-failed")) from None


def _not_signed(host: SurveyedHost, files: list[str]) -> Problem:
    fact = f"no host can renew these certificates of {host.name}: {format_list(files)}"
    hint = (
        "check the clocks, and that a control plane node or an etcd member has the CA's key in /etc/kubernetes/pki. "
        "On a worker, only kubelet's certificates are renewed"
    )
    return Problem(fact, host.place, hint=hint, code="certificate-not-renewable")
