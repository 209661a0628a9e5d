"""The scripts with versions of programs that the simulated cluster does not have. Fakes imitate those versions."""

from __future__ import annotations

import os
import re
import subprocess
from pathlib import Path

import pytest

from etcd_renumber.methods import METHODS
from etcd_renumber.rehearsal.binaries.etcd_download import _run
from harness.scenario import hosts, make_scenario, manifests, render_scenario
from tests.support.external_etcd import external_etcd_scenario
from tests.support.library_source import SETTINGS, library_source

LIBRARY = library_source()


def run_bash(script: str, tmp: Path, **programs: str) -> str:
    """Run a script and return its output. The fakes in `programs` come first in PATH."""
    for name, text in programs.items():
        (tmp / name).write_text(f"#!/bin/bash\n{text}\n")
        (tmp / name).chmod(0o755)
    env = {**os.environ, "PATH": f"{tmp}:{os.environ['PATH']}"}
    (tmp / "script.sh").write_text(SETTINGS + script)
    result = subprocess.run(["bash", tmp / "script.sh"], env=env, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stderr
    return result.stdout


SCRIPTS = ("run.sh", "reconnect.sh", "hosts/master1/runbook.sh", "hosts/master1/check.sh", "workers/runbook.sh")


@pytest.mark.parametrize("method", ["rolling", "bridge", "restore"])
def test_every_script_prints_its_usage(method: str, tmp_path: Path) -> None:
    scenario = make_scenario(tmp_path, hosts(3), version="3.5", method=method, workers=[{"name": "worker1"}])
    for name in SCRIPTS:
        if not (scenario.folder / name).exists():
            assert (method, name) == ("restore", "reconnect.sh")
            continue
        outputs = {run_bash(f"bash {scenario.folder / name} {option}", tmp_path) for option in ("help", "-h", "--help")}
        assert len(outputs) == 1 and f"Usage:  bash {Path(name).name}" in outputs.pop()


def test_the_api_server_runbook_prints_its_usage(tmp_path: Path) -> None:
    script = external_etcd_scenario(tmp_path).folder / "apiservers/runbook.sh"
    for option in ("help", "-h", "--help"):
        assert "Usage:  bash runbook.sh" in run_bash(f"bash {script} {option}", tmp_path)


UUTILS = """[[ "$*" == "-u +%FT%T %N" ]] && echo '2030-01-02T03:04:05 97839160' # 0.097 s, as uutils 0.8.0 prints it"""


def test_date_output_without_leading_zeros_is_parsed(tmp_path: Path) -> None:
    assert run_bash(LIBRARY + "unset EPOCHREALTIME; timestamp", tmp_path, date=UUTILS) == "2030-01-02T03:04:05.097Z"
    journal = f"""{LIBRARY}VERB=apply PHASE=move STATE={tmp_path}/state
        unset EPOCHREALTIME; begin_journal; cat $STATE/journal.jsonl"""
    assert run_bash(journal, tmp_path, date=UUTILS).startswith('{"at":"2030-01-02T03:04:05.097Z","event":"begin",')


def test_the_clock_of_bash_gives_utc_in_any_time_zone(tmp_path: Path) -> None:
    script = """export TZ=JST-9; unset EPOCHREALTIME; EPOCHREALTIME=1893553445.097839
        timestamp; printf ' %(%H)T' 0"""
    assert run_bash(LIBRARY + script, tmp_path, date="exit 1") == "2030-01-02T03:04:05.097Z 09"


def test_run_sh_parses_date_output_without_leading_zeros(tmp_path: Path) -> None:
    run_sh = (make_scenario(tmp_path, hosts(1)).folder / "run.sh").read_text()
    (function,) = re.findall(r"(?ms)^timestamp\(\) \{.*?^\}", run_sh)
    assert run_bash(f"{function}\nunset EPOCHREALTIME; timestamp", tmp_path, date=UUTILS) == "2030-01-02T03:04:05.097Z"


@pytest.mark.parametrize("date", ["exec /bin/date +%s%N", "echo 1893553445%3N"], ids=["uutils", "busybox"])
def test_a_time_limit_does_not_depend_on_date(date: str, tmp_path: Path) -> None:
    script = f"{LIBRARY}VERB=apply n=0\nis_late() {{ ((++n > 1)); }}\nwait_for 60 'it came' is_late"
    assert run_bash(script, tmp_path, date=date) == "    ok: it came\n"


@pytest.mark.parametrize("level", ["", "4.2"], ids=["this bash", "with the quoting of 4.2"])
def test_a_printed_command_with_a_quote_can_be_pasted(level: str, tmp_path: Path) -> None:
    output = run_bash(f'BASH_COMPAT={level}\n{LIBRARY}VERB=plan\nrun echo "it\'s so"', tmp_path)
    assert run_bash(output.partition("would run: ")[2], tmp_path) == "it's so\n"


@pytest.mark.parametrize(
    ("flag", "chooses"),
    [("--v=2", True), ("--node-ip=::", True), ("--node-ip=0.0.0.0", True), ("--node-ip=192.0.2.1", False)],
)
def test_check_reports_that_kubelet_chooses_its_own_address(flag: str, chooses: bool, tmp_path: Path) -> None:
    (tmp_path / "cmdline").write_text(f"kubelet\0{flag}\0")
    values = f"""OLD=192.0.2.1 NEW=192.0.2.2 API_PORT=6443 STEPS=(1:preflight)
        pids_of() {{ echo ..{tmp_path}; }}
        is_reconnected() {{ false; }}
    """
    output = run_bash(LIBRARY + values + "show_address_warnings", tmp_path, grep="exit 0")
    assert ("[node-ip-missing]" in output) == chooses


def test_a_failed_download_is_reported_in_one_line(tmp_path: Path) -> None:
    with pytest.raises(RuntimeError, match=r"^bash: E: second$"):
        _run(["bash", "-c", "printf 'E: %s\\n' first second >&2; exit 100"], tmp_path)


FAKE_GO_SERVER = r"""read -r _ _ version # more than 2,048 bytes go out in chunks, unless the client uses HTTP/1.0
members='[{"id":1,"peerURLs":["https://192.0.2.1:2380"],"name":"a","clientURLs":[]}]'
if [[ $version == HTTP/1.0* ]]; then printf 'HTTP/1.0 200 OK\r\n\r\n%s\n' "$members"
else printf 'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n%x\r\n%s\n\r\n0\r\n\r\n' 80 "$members"; fi"""


def test_a_long_member_list_is_read_without_chunked_encoding(tmp_path: Path) -> None:
    script = f"{LIBRARY}PEER_PORT=2380 PEER_TLS=(/dev/null b c)\nmembers_at 192.0.2.1"
    assert run_bash(script, tmp_path, openssl=FAKE_GO_SERVER) == "1 https://192.0.2.1:2380 a\n"


def test_no_pipeline_reads_a_process_substitution_of_its_caller() -> None:
    """Bash 4.2 closes `<(...)` in a pipeline, so the certificate of admin.conf never reached openssl."""
    assert "openssl s_client" in LIBRARY
    assert not re.search(r"\|\s+timeout [^\n]* openssl s_client", LIBRARY)


def test_the_kubelet_files_of_kubespray_are_found(tmp_path: Path) -> None:
    """The unit names the file with --node-ip, and that file names the one with `address`."""
    unit, flags, config = (tmp_path / name for name in ("kubelet.service", "kubelet.env", "kubelet-config.yaml"))
    unit.write_text(f"[Service]\nEnvironmentFile=-{flags}\nExecStart=/usr/local/bin/kubelet \\\n\t\t$KUBELET_ARGS\n")
    flags.write_text(f'KUBELET_ADDRESS="--node-ip=192.0.2.1"\nKUBELET_ARGS="--config={config} \\\n--v=2"\n')
    config.write_text('address: "192.0.2.1"\n')
    systemctl = f"printf 'FragmentPath=%s\\nDropInPaths=\\n' {unit}"
    output = run_bash(LIBRARY + "kubelet_files", tmp_path, systemctl=systemctl)
    assert sorted(output.split()) == sorted(map(str, (unit, flags, config)))


OLD_TOOL = "[[ $* != 'snapshot restore --help' ]] || echo '  --data-dir'"


@pytest.mark.parametrize(
    ("etcdctl", "etcdutl", "can_restore"),
    [(OLD_TOOL, "", True), ("echo help of snapshot", "", False), ("echo help of snapshot", OLD_TOOL, True)],
    ids=["etcdctl 3.5", "the image of 3.6.4", "3.6.5"],
)
def test_restore_requires_a_capable_tool_before_anything_stops(
    etcdctl: str, etcdutl: str, can_restore: bool, tmp_path: Path
) -> None:
    tools = {"etcdctl": etcdctl} | ({"etcdutl": etcdutl} if etcdutl else {})
    script = f"{LIBRARY}VERB=plan STATE={tmp_path}\nfind_etcdctl; require_restore_tool"
    output = run_bash(script, tmp_path, **tools)
    assert output == "" if can_restore else "[etcdutl-missing]" in output


VERSION_WARNING = "3.5.26 or later"


@pytest.mark.parametrize(
    ("tag", "warns"),
    [("3.4.13-0", False), ("3.5.0-0", False), ("3.5.1-0", True), ("v3.5.19", True), ("3.5.20-0", False), ("", True)],
)
def test_the_page_warns_of_etcd_versions_that_lose_new_addresses(tag: str, warns: bool, tmp_path: Path) -> None:
    members = hosts(1)
    facts = {m.name: manifests(m, members) for m in members}
    facts["master1"]["etcd.yaml"] = facts["master1"]["etcd.yaml"].replace("/etcd:mirrored", f"/etcd:{tag or 'own'}")
    page = (render_scenario(tmp_path, members, facts).folder / "RUNBOOK.md").read_text()
    assert (VERSION_WARNING in page) == warns


@pytest.mark.parametrize(
    ("version", "warns"), [("3.4.23", False), ("3.5.0", False), ("3.5.6", True), ("3.5.19", True), ("3.5.20", False)]
)
def test_the_ticket_warns_of_etcd_versions_that_lose_new_addresses(version: str, warns: bool, tmp_path: Path) -> None:
    assert (VERSION_WARNING in ticket_output(tmp_path, version)) == warns


def ticket_output(tmp: Path, version: str, declarations: str = "") -> str:
    values = f"HERE={tmp} STATE={tmp}\nprint_member_list() {{ :; }}\n{declarations}\n"
    etcdctl = f"printf 'etcdctl version: %s\\nAPI version: 3.5\\n' {version}"
    return run_bash(f"{LIBRARY}{values}show_ticket", tmp, etcdctl=etcdctl)


def test_plan_and_ticket_of_a_restore_always_have_the_version_warning(tmp_path: Path) -> None:
    assert VERSION_WARNING in METHODS["restore"].describe_availability(3)
    assert VERSION_WARNING in ticket_output(tmp_path, "3.5.20", "stopped_manifests /etc/kubernetes/manifests.stopped")


def test_programs_in_opt_bin_are_found(tmp_path: Path) -> None:
    """If /usr is read-only, as on Flatcar, kubectl and crictl are in /opt/bin."""
    folder = make_scenario(tmp_path, hosts(1), workers=[{"name": "worker1"}]).folder
    for name in ("hosts/master1/lib/all.sh", "workers/lib/all.sh"):
        assert ":/bin:/opt/bin\n" in (folder / name).read_text()


def test_iptables_rules_are_found_although_nft_is_installed(tmp_path: Path) -> None:
    script = LIBRARY + "FAMILY=4; is_reconnected && echo on || echo off"
    assert (
        run_bash(script, tmp_path, ip="", nft="", iptables="echo '-A OUTPUT --comment etcd_renumber -j DNAT'") == "on\n"
    )
    assert run_bash(script, tmp_path, ip="", nft="", iptables="exit 1") == "off\n"
