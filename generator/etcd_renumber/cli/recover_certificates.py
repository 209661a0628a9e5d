"""The offer of `recover` to renew expired certificates, before it repairs the hosts that have them."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from datetime import datetime, timezone
from itertools import count

from etcd_renumber.cli.recover_session import Session
from etcd_renumber.cli.terminal import format_count, format_names, print_paragraph, print_text, show_status
from etcd_renumber.model.fact_lines import printable
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.recovery import kubeconfig
from etcd_renumber.recovery.hosts import RecoverySurvey, SurveyedHost
from etcd_renumber.recovery.renewal import Renewal, needs_only_renewal, renew_certificates

# All workers need the same signing host, and by default sshd refuses more than 10 logins at a time.
CONCURRENT_HOSTS = 8


@dataclass
class CertificateRenewal:
    """Asks once, and tries each host once."""

    session: Session
    # True with --renew-certificates, and None until the user has been asked.
    has_consent: bool | None
    tried_hosts: set[str] = field(default_factory=set)

    def offer(self, survey: RecoverySurvey) -> bool:
        """Renew the expired certificates if the user agrees. Return whether the facts may have changed."""
        hosts = [host for host in survey.hosts if host.identity not in self.tried_hosts and needs_only_renewal(host)]
        if not hosts or self.session.render_only:
            return False
        _, date = hosts[0].about.state.expired[0]
        print_paragraph(
            f"Certificates have expired on {format_names([host.name for host in hosts])} ({printable(date)})."
        )
        if self.has_consent is None:
            self.has_consent = self.session.questions.consents_to_renew_certificates()
        if not self.has_consent:
            print_text("To renew them, run this command again with --renew-certificates.")
            return False
        self.tried_hosts.update(host.identity for host in hosts)
        self._renew(survey, hosts)
        return True

    def _renew(self, survey: RecoverySurvey, hosts: Sequence[SurveyedHost]) -> None:
        name = f"renewal-{datetime.now(timezone.utc):%Y%m%d-%H%M%S}"

        def renew(host: SurveyedHost, number: int) -> Renewal | Refused:
            try:
                return renew_certificates(survey, host, f"{name}-{number}")
            except Refused as refused:
                return refused

        # On Ctrl-C, `map` cancels the hosts that have not begun.
        with show_status("renewing certificates"), ThreadPoolExecutor(CONCURRENT_HOSTS) as pool:
            results = list(pool.map(renew, hosts, count(1)))
        for host, result in zip(hosts, results, strict=True):
            if isinstance(result, Refused):
                self.session.warn(result.problems)
                continue
            renewed = format_count(len(result.replacements), "certificate")
            print_text(f"{printable(host.name)}: {renewed} renewed. The old files are in\n  {result.backup}")
            self.session.warn(result.warnings)
            if host.roles.control_plane:
                self._update_kubeconfig(result.replacements, name)

    def _update_kubeconfig(self, replacements: Mapping[str, str], suffix: str) -> None:
        path = kubeconfig.own_kubeconfig()
        try:
            if text := kubeconfig.replace_certificates(path, replacements):
                backup = kubeconfig.replace_with_backup(path, text, suffix)
                print_paragraph(f"{path} now has the renewed certificate. Its backup is {backup}.")
        except (OSError, ValueError) as error:
            hint = "if it is a copy of admin.conf, copy that file again"
            self.session.warn([Problem(f"{path} cannot be updated: {error}", hint=hint, code="not-checked")])
