"""A node restarts a pod by stopping its processes. The processes are real, and their cgroups are fakes."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcd_renumber.model.command_pattern import matches
from etcd_renumber.phases.recovery import SWITCH
from tests.support.addon_phases import commands_of
from tests.support.lib_call import call

UID = "0a1b2c3d-0000-4000-8000-00000000abcd"
ID = "ab" * 32
SLICE = f"0::/kubepods.slice/kubepods-pod{UID.replace('-', '_')}.slice"
CGROUP = f"{SLICE}/cri-containerd-{ID}.scope"


@pytest.mark.parametrize(
    ("cgroup", "is_found"),
    [
        (CGROUP, True),
        (f"{SLICE}/docker-{ID}.scope", True),
        (f"{SLICE}/crio-{ID}.scope/container", True),
        (f"{SLICE}:cri-containerd:{ID}", True),
        (f"4:memory:/kubepods/burstable/pod{UID}/{ID}", True),
        (f"{SLICE}/crio-conmon-{ID}.scope", False),
        (CGROUP.replace("abcd", "abce"), False),
    ],
)
def test_a_container_is_found_by_its_cgroup(tmp_path: Path, cgroup: str, is_found: bool) -> None:
    code = f"cgroups_of_processes() {{ echo /proc/7/cgroup:{cgroup}; }}; processes_of_pod {UID}; processes_of_pod '.*'"
    assert call(tmp_path, code).stdout == (f"7 {ID}\n" if is_found else "")


def test_only_the_first_process_is_signalled_and_is_killed_if_it_stays(tmp_path: Path) -> None:
    code = f"""
read -r main child < <(trap '' TERM; sleep 20 & echo $BASHPID $!; wait)
cgroups_of_processes() {{
  for pid in $main $child; do
    if [[ -e /proc/$pid/exe ]]; then echo /proc/$pid/cgroup:{CGROUP}; fi
  done
}}
stop_containers {UID}
kill -KILL $child
echo $main"""
    result = call(tmp_path, code)
    main = result.stdout.split()[-1]
    assert (result.returncode, commands_of(result)) == (0, [f"kill -TERM {main}", f"kill -KILL {main}"])


@pytest.mark.parametrize(
    ("container", "ready", "state", "status"),
    [(ID, True, "ready", 0), (ID, False, "ready", 1), (ID, False, "running", 0), ("exited", True, "running", 1)],
)
def test_only_the_status_of_a_running_container_counts(
    tmp_path: Path, container: str, ready: bool, state: str, status: int
) -> None:
    code = f"""cgroups_of_processes() {{ echo /proc/7/cgroup:{CGROUP}; }}
own_pods() {{ echo DaemonSet true {UID} containerd://{container} {ready}; }}
own_pod_is a=b {state}"""
    assert call(tmp_path, code).returncode == status


ADDONS = """find_daemonset_labels() { daemonset_labels="$1 $2 $3"; }
own_addon_pods() { echo "$1"; }
stop_containers() { run : "$1"; }
repair_tunnel_annotations() { :; }
pids_of() { :; }
api_table() { echo 10.96.0.1; }
ss() { :; }
systemctl() { :; }
wait_for() { :; }
"""


def test_a_recovery_restarts_all_addons_with_one_start_of_kubelet(tmp_path: Path) -> None:
    result = call(tmp_path, ADDONS + "recover_addons app=flannel; recover_speaker")
    pods = [": k8s-app=kube-proxy", ": app=flannel", ": component=speaker"]
    assert commands_of(result) == ["systemctl stop kubelet", *pods, "systemctl start kubelet"]


@pytest.mark.parametrize("address", ["10.96.0.1", "fd00::1"])
def test_a_connection_that_began_before_kube_proxy_is_closed(tmp_path: Path, address: str) -> None:
    fakes = f"api_table() {{ echo {address}; }}; ss() {{ echo waiting; }}"
    command = commands_of(call(tmp_path, f"{ADDONS}{fakes}; recover_addons app=flannel"))[-1]
    assert command.startswith("ss -Kt state syn-sent") and address in command
    assert any(matches(allowed, {}, command) for allowed in SWITCH.commands if "syn-sent" in allowed.pattern)


def test_the_next_run_starts_a_kubelet_that_was_left_stopped(tmp_path: Path) -> None:
    call(tmp_path, ADDONS + "stop_containers() { exit 1; }; recover_addons app=flannel")
    runs = [commands_of(call(tmp_path, ADDONS + "start_kubelet_after_interruption")) for _ in range(2)]
    assert runs == [["systemctl start kubelet"], []]
