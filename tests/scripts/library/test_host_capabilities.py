"""The library on hosts with noexec mounts, a bash without /dev/tcp, an old ss, or a wildcard listener."""

from __future__ import annotations

import socket
import subprocess
from pathlib import Path

import pytest

from tests.support import lib_call
from tests.support.fake_host import FakeHost

OLD, NEW = "192.168.100.10", "192.168.110.10"
TOOL = "#!/bin/sh\necho --data-dir\n"


def write_program(path: Path, text: str = TOOL) -> Path:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(0o755)
    return path


# --------------------------------------------------------------------------------------------------------- etcd's tools

PREPARE = "require_etcdctl; require_restore_tool; save_etcdutl; save_etcdctl"


@pytest.fixture
def container(tmp_path: Path) -> Path:
    """The directory with the tools of a running etcd."""
    write_program(tmp_path / "container/etcdutl")
    return write_program(tmp_path / "container/etcdctl").parent


def run_with_tools(tmp: Path, code: str, noexec: str, extra_code: str = "") -> subprocess.CompletedProcess[str]:
    """Run code on a host on which the directories that match the pattern `noexec` are mounted with that option."""
    setup = f"""DIGEST=digest INSTALLED_TOOLS={tmp}/libexec
        findmnt() {{ case ${{*: -1}} in {noexec}) echo rw,noexec,relatime ;; *) echo rw ;; esac; }}
        pids_of() {{ [[ ! -e {tmp}/container ]] || echo $$; }}
        readlink() {{ echo {tmp}/container/etcd; }}
        {extra_code}
        find_etcdctl
    """
    return lib_call.call(tmp, setup + code)


@pytest.mark.parametrize(("noexec", "directory"), [("none", "state"), ("*/state", "libexec/digest")])
def test_the_tools_are_copied_to_a_directory_that_allows_programs(
    tmp_path: Path, container: Path, noexec: str, directory: str
) -> None:
    result = run_with_tools(tmp_path, PREPARE, noexec)
    assert result.returncode == 0, result.stderr
    container.rename(tmp_path / "stopped")
    result = run_with_tools(tmp_path, f"{PREPARE}; require_lasting_restore_tools; echo $ETCDCTL; restore_tool", noexec)
    assert result.stdout.split() == [f"{tmp_path}/{directory}/{tool}" for tool in ("etcdctl", "etcdutl")], result.stderr


def test_without_such_a_directory_preflight_refuses_unless_the_mapping_has_tools(
    tmp_path: Path, container: Path
) -> None:
    result = run_with_tools(tmp_path, "require_etcdctl", "*")
    assert result.returncode == 3 and "[tools-not-executable]" in result.stderr
    result = run_with_tools(tmp_path, f"{PREPARE}; require_lasting_restore_tools", "*", f"etcd_tools {container}")
    assert (result.returncode, result.stdout) == (0, "")


def test_etcdctl_is_found_if_etcd_has_started_since_the_run_began(tmp_path: Path, container: Path) -> None:
    stopped = tmp_path / "stopped"
    container.rename(stopped)
    result = run_with_tools(tmp_path, f"mv {stopped} {container}; require_etcdctl", "none")
    assert result.returncode == 0, result.stderr


def test_a_copy_that_cannot_run_is_refused_before_etcd_stops(tmp_path: Path, container: Path) -> None:
    write_program(
        container / "etcdutl", '#!/bin/sh\ncase $0 in /proc/*) ;; *) echo "not permitted"; exit 126 ;; esac\n'
    )
    for code in ("save_etcdctl; save_etcdutl", "require_lasting_restore_tools"):
        result = run_with_tools(tmp_path, code, "none")
        assert result.returncode == 3 and "[tools-not-executable]" in result.stderr and "not permitted" in result.stderr


def test_quiesce_does_not_report_missing_data_if_only_the_tool_is_missing(tmp_path: Path) -> None:
    write_program(tmp_path / "data/member/snap/db", "data")
    write_program(tmp_path / "state/etcdutl").chmod(0o600)
    result = run_with_tools(tmp_path, f"etcd_data {tmp_path}/data; print_database_line", "none")
    assert result.returncode == 3 and "Permission denied" in result.stderr
    assert "snapshot master1" not in result.stdout


@pytest.mark.parametrize(("broken", "exit_status"), [("true", 0), ("ss", 3), ("ip", 3), ("pgrep", 3)])
def test_preflight_tries_the_options_of_programs(tmp_path: Path, broken: str, exit_status: int) -> None:
    programs = f"ss() {{ :; }}; ip() {{ :; }}; pgrep() {{ return 1; }}; {broken}() {{ return 2; }}"
    result = lib_call.call(tmp_path, f"{programs}; require_program_options")
    assert result.returncode == exit_status
    assert ("[program-unusable]" in result.stderr) == bool(exit_status)


# ---------------------------------------------------------------------------------------------------------- connections


@pytest.mark.parametrize("has_dev_tcp", [True, False])
def test_port_state_uses_openssl_only_without_dev_tcp(tmp_path: Path, has_dev_tcp: bool) -> None:
    if has_dev_tcp:
        write_program(tmp_path / "bin/openssl", f"#!/bin/sh\ntouch {tmp_path}/openssl-has-run\n")
    else:
        write_program(
            tmp_path / "bin/bash", '#!/bin/sh\necho "$3: /dev/tcp/$4/$5: No such file or directory" >&2; exit 1\n'
        )
    # The open port never answers, like a server that does not use TLS.
    with socket.create_server(("127.0.0.1", 0)) as listener, socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        probes = "; ".join(f"port_state 127.0.0.1 {sock.getsockname()[1]}" for sock in (listener, closed))
        result = lib_call.call(tmp_path, f"PATH={tmp_path}/bin:$PATH; {probes}")
    assert result.stdout.split() == ["open", "refused"]
    assert not (tmp_path / "openssl-has-run").exists()


@pytest.mark.parametrize(
    ("printed", "expected"),
    [
        ("fd00::1:2380 fd00::2:40000", "[fd00::1]:2380 [fd00::2]:40000"),
        ("::ffff:192.0.2.1:2380 ::ffff:192.0.2.2:40000", "192.0.2.1:2380 192.0.2.2:40000"),
        ("[::ffff:192.0.2.1]:2380 [fd00::2]:40000", "192.0.2.1:2380 [fd00::2]:40000"),
    ],
)
def test_connections_have_one_form_with_every_version_of_ss(tmp_path: Path, printed: str, expected: str) -> None:
    process = 'users:(("etcd",pid=7,fd=9))'
    result = lib_call.call(tmp_path, f"ss() {{ echo '0 0 {printed} {process}'; }}; connections_with_processes")
    assert result.stdout == f"0 0 {expected} {process}\n"


def listening_on(address: str) -> str:
    """Return a fake ss with one listener and no connection. As in the real one, "src" does not match a wildcard."""
    return f"""PEER_PORT=2380
        ss() {{ if [[ $1 == -Hltn && ($2 != *src* || $2 == *' {address}') ]]; then
          echo 'LISTEN 0 4096 {address}:2380 *:*'
        fi; }}
        has_address() {{ [[ $1 == {OLD} ]]; }}
    """


@pytest.mark.parametrize(
    ("listener", "registered", "exit_status"),
    [*((address, OLD, 3) for address in (OLD, "*", "0.0.0.0", "[::]", "::")), (OLD, NEW, 0), ("*", NEW, 0)],
)
def test_a_member_must_be_connected_if_etcd_can_accept_its_connection(
    tmp_path: Path, listener: str, registered: str, exit_status: int
) -> None:
    code = f"member_list='1 https://{registered}:2380 master1'; members_are_connected master2 || fail 3"
    result = lib_call.call(tmp_path, listening_on(listener) + code)
    assert result.returncode == exit_status
    assert ("[member-not-connected]" in result.stderr) == bool(exit_status)


@pytest.mark.parametrize("setting", ["--initial-advertise-peer-urls", "ETCD_INITIAL_ADVERTISE_PEER_URLS"])
@pytest.mark.parametrize("address", [OLD, NEW])
def test_an_answer_from_a_wildcard_listener_does_not_prove_a_move(tmp_path: Path, setting: str, address: str) -> None:
    code = f"""members_at() {{ echo member; }}
        etcd_process_settings() {{ echo 'etcd {setting}=https://{address}:2380 --name=master1'; }}
        for address in $OLD $NEW; do if etcd_answers_on $address; then echo $address; fi; done"""
    assert lib_call.call(tmp_path, listening_on("*") + code).stdout.split() == [address]


def test_kubectl_ignores_the_preferences_of_root(tmp_path: Path) -> None:
    """A kuberc file can add options to every command."""
    assert lib_call.call(tmp_path, "printenv KUBERC").stdout == "off\n"

    host = FakeHost(tmp_path / "host")
    host.write("/etc/kubernetes/manifests/kube-apiserver.yaml", "- --etcd-servers=https://192.0.2.1:2379\n")
    host.write("/etc/kubernetes/admin.conf", "")
    host.program("kubectl", "echo $KUBERC >/run/kuberc")
    host.collect()
    assert host.path("/run/kuberc").read_text() == "off\n"
