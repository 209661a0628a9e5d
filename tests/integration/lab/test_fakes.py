"""The fake systemctl, kubelet service and API server of a simulated host, as a runbook uses them."""

from __future__ import annotations

import json
import os
import re
import signal
import time
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from etcd_renumber.rehearsal.lab.host import LabHost
from etcd_renumber.rehearsal.simulated.cluster import SimulatedCluster
from etcd_renumber.rehearsal.simulated.kubelet_service import parse_assignments
from etcd_renumber.rehearsal.simulated.node import find_unknown_flag
from tests.support.example_hosts import three_masters

KUBELET_FLAGS = "/var/lib/kubelet/kubeadm-flags.env"
MANIFESTS = "/etc/kubernetes/manifests"
OLD, NEW = "192.168.100.10", "192.168.110.10"
NODE = "/api/v1/nodes/master1"
PODS = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
LEASES = "/apis/coordination.k8s.io/v1/namespaces"
# Queries the API as a runbook does: with openssl, HTTP/1.0, and the certificate and the CA in admin.conf.
API_GET_SCRIPT = r"""
part() { sed -n "s/^ *$2: //p" "$1" | base64 -d; }
printf 'GET %s HTTP/1.0\r\n\r\n' "$3" |
  openssl s_client -quiet -connect "$2:6443" -verify_return_error -verify_ip "$2" \
    -CAfile <(part "$1" certificate-authority-data) \
    -cert <(part "$1" client-certificate-data) -key <(part "$1" client-key-data)
"""
KUBELET_CERTIFICATE = "/var/lib/kubelet/pki/kubelet-client-current.pem"


@pytest.fixture(scope="module")
def host(etcd35: Path) -> Iterator[LabHost]:
    """Provide one control plane node whose certificates contain both addresses and whose endpoint is a DNS name."""
    spec = replace(three_masters()[0], sans=(NEW,), endpoint="api.test:6443")
    with SimulatedCluster([spec], etcd35) as lab:
        lab.wait_healthy()
        lab["master1"].add_address(f"{NEW}/24")
        yield lab["master1"]


@pytest.fixture(autouse=True)
def reset_host(host: LabHost) -> None:
    """Start each test with kubelet and all pods running, and with only the old address in the API."""
    host.write_text(KUBELET_FLAGS, f'KUBELET_KUBEADM_ARGS="--node-ip={OLD}"\n')
    host.start_kubelet()
    # Changed flags need one restart of kubelet. A pod that kept running needs a second one.
    for _ in range(3):
        host.wait_for(lambda: all(host.processes(name) for name in PODS), 30, "every pod runs")
        host.wait_for(lambda: api_get(host, "/readyz")[0] == 200, 20, "the API is ready")
        if {internal_ip(host), *(pod_ip(host, name) for name in PODS)} == {OLD}:
            return
        host.run_or_fail(["systemctl", "restart", "kubelet"])
        host.wait_for(lambda: internal_ip(host) == OLD, 20, "kubelet reports its --node-ip")
    pytest.fail("the Node or a pod still has the new address")


def api_get(host: LabHost, path: str, address: str = OLD) -> tuple[int, Any]:
    """Query the API with the certificate of admin.conf.

    Return the status, which is 0 without a response, and the body. The body is text unless it is a JSON object.
    """
    out = host.run(["bash", "-c", API_GET_SCRIPT, "-", "/etc/kubernetes/admin.conf", address, path]).out
    head, _, body = out.partition("\r\n\r\n")
    status = re.match(r"HTTP/1\.0 (\d+) ", head)
    return (int(status[1]), json.loads(body) if body.startswith("{") else body) if status else (0, "")


def systemctl(host: LabHost, *arguments: str) -> tuple[int, str]:
    result = host.run(["systemctl", *arguments])
    return result.exit, result.text.strip()


def test_systemctl_behaves_like_the_real_one(host: LabHost) -> None:
    main_pid = int(systemctl(host, "show", "-p", "MainPID", "--value", "kubelet")[1])
    assert main_pid > 0
    for arguments, expected in {
        "is-active kubelet": (0, "active"),
        "is-active --quiet kubelet.service": (0, ""),
        "show kubelet -p LoadState,MainPID": (0, f"MainPID={main_pid}\nLoadState=loaded"),
        "show --property=LoadState -p ActiveState kubelet": (0, "LoadState=loaded\nActiveState=active"),
        "show -p LoadState nothing": (0, "LoadState=not-found"),
        "start nothing": (5, "Failed to start nothing.service: Unit nothing.service not found."),
        "start kubelet": (0, ""),
        "daemon-reload": (0, ""),
        "stop kubelet": (0, ""),
    }.items():
        assert systemctl(host, *arguments.split()) == expected, arguments
    assert systemctl(host, "is-active", "kubelet") == (3, "inactive")
    assert systemctl(host, "show", "kubelet", "-p", "MainPID,SubState") == (0, "MainPID=0\nSubState=dead")
    assert systemctl(host, "restart", "kubelet") == (0, "")
    assert systemctl(host, "is-active", "kubelet") == (0, "active")


def test_kubelet_has_its_name_and_its_arguments(host: LabHost) -> None:
    [pid] = host.processes("kubelet")
    argv = Path(f"/proc/{pid}/cmdline").read_text().split("\0")
    assert argv[0] == "/usr/bin/kubelet" and f"--node-ip={OLD}" in argv and argv[-1] == ""
    pid_on_host = Path(f"/proc/{pid}/status").read_text().split("NSpid:")[1].splitlines()[0].split()[-1]
    assert systemctl(host, "show", "-p", "MainPID", "--value", "kubelet") == (0, pid_on_host)


def test_a_flag_in_a_drop_in_counts_after_daemon_reload(host: LabHost) -> None:
    drop_in = "/etc/systemd/system/kubelet.service.d/20-own.conf"
    host.write_text(drop_in, f'[Service]\nEnvironment="KUBELET_EXTRA_ARGS=--node-ip={NEW}"\n')
    assert systemctl(host, "show", "-p", "NeedDaemonReload", "kubelet") == (0, "NeedDaemonReload=yes")
    for reload, address in ((False, OLD), (True, NEW)):
        if reload:
            systemctl(host, "daemon-reload")
        systemctl(host, "restart", "kubelet")
        host.wait_for(lambda expected=address: internal_ip(host) == expected, 5, address)  # type: ignore[misc]
    host.run_or_fail(["rm", drop_in])
    host.run_or_fail(["systemctl", "daemon-reload"])
    systemctl(host, "restart", "kubelet")


def test_a_kubelet_that_cannot_start_logs_the_reason_and_is_retried(host: LabHost) -> None:
    etcd = host.etcd_pid()
    host.run_or_fail(["systemctl", "stop", "kubelet"])
    host.write_text(KUBELET_FLAGS, 'KUBELET_KUBEADM_ARGS="--node-ip=192.168.100.10 --no-such-flag"\n')
    assert systemctl(host, "start", "kubelet") == (0, "")
    host.wait_for(lambda: systemctl(host, "is-active", "kubelet") == (3, "activating"), 5, "kubelet has exited")
    assert systemctl(host, "show", "-p", "MainPID,ExecMainStatus", "kubelet") == (0, "MainPID=0\nExecMainStatus=1")
    assert "unknown flag: --no-such-flag" in host.run_or_fail(["journalctl", "-u", "kubelet", "-n", "20", "--no-pager"])
    assert host.processes("kubelet") == host.processes("kubelet-work") == []
    host.write_text(KUBELET_FLAGS, f'KUBELET_KUBEADM_ARGS="--node-ip={OLD}"\n')
    host.wait_for(lambda: systemctl(host, "is-active", "kubelet") == (0, "active"), 12, "kubelet is restarted")
    assert host.etcd_pid() == etcd


def test_a_killed_kubelet_is_restarted_and_a_suspended_one_can_be_stopped(host: LabHost) -> None:
    [first] = host.processes("kubelet")
    os.kill(first, signal.SIGKILL)
    host.wait_for(
        lambda: systemctl(host, "is-active", "kubelet") == (3, "activating"), 5, "systemd has noticed the exit"
    )
    host.wait_for(lambda: host.processes("kubelet") not in ([], [first]), 12, "a new kubelet runs")
    for pid in host.processes("kubelet"):
        os.kill(pid, signal.SIGSTOP)
    began = time.monotonic()
    assert systemctl(host, "restart", "kubelet") == (0, "")
    assert time.monotonic() - began < 5


def internal_ip(host: LabHost) -> str:
    addresses = api_get(host, NODE)[1]["status"]["addresses"]
    return next((entry["address"] for entry in addresses if entry["type"] == "InternalIP"), "")


def renew_time(host: LabHost, lease: str) -> str:
    return str(api_get(host, f"{LEASES}/{lease}")[1]["spec"]["renewTime"])


def pod_ip(host: LabHost, name: str) -> str:
    return str(api_get(host, f"/api/v1/namespaces/kube-system/pods/{name}-master1")[1]["status"]["podIP"])


def test_the_api_has_the_objects_of_this_host(host: LabHost) -> None:
    assert api_get(host, "/readyz") == (200, "ok")
    assert api_get(host, "/version")[1]["gitVersion"].startswith("v1.")
    assert internal_ip(host) == pod_ip(host, "etcd") == OLD
    slices = api_get(host, "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes")[1]
    assert slices["endpoints"][0]["addresses"] == [OLD]
    endpoints = api_get(host, "/api/v1/namespaces/default/endpoints/kubernetes")[1]
    assert endpoints["subsets"][0]["addresses"] == [{"ip": OLD}]
    names = [item["metadata"]["name"] for item in api_get(host, "/api/v1/pods")[1]["items"]]
    assert names == [f"{n}-master1" for n in ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")]
    assert api_get(host, "/api/v1/nodes/another")[0] == 404
    assert api_get(host, "/readyz", NEW) == (200, "ok")
    for port in (10257, 10259):
        request = f"printf 'GET /healthz HTTP/1.0\\r\\n\\r\\n' | openssl s_client -quiet -connect 127.0.0.1:{port}"
        assert host.run(["bash", "-c", request]).out.startswith("HTTP/1.0 200 OK")


def test_the_api_authorizes_each_client(host: LabHost) -> None:
    def status(path: str, *certificate: str) -> str:
        script = 'printf "GET %s HTTP/1.0\\r\\n\\r\\n" "$1" | openssl s_client -quiet -connect "${@:2}"'
        return host.run(["bash", "-c", script, "-", path, f"{OLD}:6443", *certificate]).out[9:12]

    as_kubelet = ("-cert", KUBELET_CERTIFICATE)
    assert [status(path) for path in ("/readyz", "/version", NODE)] == ["200", "200", "403"]
    assert [status(path, *as_kubelet) for path in (NODE, f"{LEASES}/kube-node-lease/leases/master1")] == ["200"] * 2
    forbidden = ("/api/v1/pods", "/api/v1/nodes", f"{LEASES}/kube-system/leases/kube-scheduler")
    assert [status(path, *as_kubelet) for path in forbidden] == ["403"] * 3
    assert status("/api/v1/nodes?fieldSelector=metadata.name%3Dmaster1", *as_kubelet) == "200"
    assert status("/api/v1/pods?fieldSelector=spec.nodeName%3Dmaster1", *as_kubelet) == "200"


def test_leases_are_renewed_while_their_holders_run(host: LabHost) -> None:
    leases = ("kube-system/leases/kube-scheduler", "kube-system/leases/kube-controller-manager")
    before = [renew_time(host, lease) for lease in leases]
    host.wait_for(
        lambda: all(renew_time(host, lease) > earlier for lease, earlier in zip(leases, before, strict=True)),
        20,
        "both are renewed",
    )
    host.run_or_fail(["systemctl", "stop", "kubelet"])
    host.run_or_fail(["bash", "-c", "kill $(pidof kube-scheduler)"])
    time.sleep(0.5)
    scheduler, manager, node = (renew_time(host, lease) for lease in (*leases, "kube-node-lease/leases/master1"))
    time.sleep(2.5)
    host.wait_for(lambda: renew_time(host, leases[1]) > manager, 20, "the controller manager renews its Lease")
    assert renew_time(host, leases[0]) == scheduler
    assert renew_time(host, "kube-node-lease/leases/master1") == node
    host.run_or_fail(["systemctl", "start", "kubelet"])
    host.wait_for(lambda: renew_time(host, "kube-node-lease/leases/master1") > node, 20, "renewed at kubelet's start")


def test_the_api_stops_with_its_process_and_is_not_ready_without_etcd(host: LabHost) -> None:
    host.run_or_fail(["systemctl", "stop", "kubelet"])
    host.kill_etcd()
    assert api_get(host, "/readyz")[0] == 500
    host.run_or_fail(["bash", "-c", "kill $(pidof kube-apiserver)"])
    host.wait_for(lambda: ":6443 " not in host.run_or_fail(["ss", "-Hltn"]), 20, "the port is closed")
    host.start_kubelet()
    host.wait_for(lambda: api_get(host, "/readyz")[0] == 200, 20, "the API is back")


def test_addresses_follow_the_rewrite_and_a_surviving_pod_needs_another_restart(host: LabHost) -> None:
    host.run_or_fail(["systemctl", "stop", "kubelet"])
    for file in ("etcd.yaml", "kube-apiserver.yaml"):
        host.run_or_fail(["bash", "-c", f"kill $(pidof {file.removesuffix('.yaml')})"])
        text = host.read_text(f"{MANIFESTS}/{file}").replace(f"--advertise-address={OLD}", f"--advertise-address={NEW}")
        host.write_text(f"{MANIFESTS}/{file}", f"{text}# changed\n", 0o600)
    host.write_text(KUBELET_FLAGS, f'KUBELET_KUBEADM_ARGS="--node-ip={NEW}"\n')
    host.run_or_fail(["systemctl", "start", "kubelet"])
    host.wait_for(lambda: api_get(host, "/readyz", NEW)[0] == 200, 20, "the API is back")
    assert internal_ip(host) == pod_ip(host, "etcd") == pod_ip(host, "kube-apiserver") == NEW
    assert pod_ip(host, "kube-scheduler") == OLD
    slices = api_get(host, "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes")[1]
    assert slices["endpoints"][0]["addresses"] == [NEW]
    host.run_or_fail(["systemctl", "restart", "kubelet"])
    host.wait_for(lambda: pod_ip(host, "kube-scheduler") == NEW, 20, "the pod has the node's address")


def test_a_first_status_that_fails_leaves_new_pods_on_the_old_address(host: LabHost) -> None:
    before = internal_ip(host)
    other = NEW if before == OLD else OLD
    host.run_or_fail(["systemctl", "stop", "kubelet"])
    host.run_or_fail(["bash", "-c", "kill $(pidof kube-scheduler)"])
    host.write_text("/run/kubelet/first-status-fails", "")
    host.write_text(KUBELET_FLAGS, f'KUBELET_KUBEADM_ARGS="--node-ip={other}"\n')
    host.run_or_fail(["systemctl", "start", "kubelet"])
    host.wait_for(lambda: host.processes("kube-scheduler") != [], 20, "a scheduler")
    host.wait_for(lambda: pod_ip(host, "kube-scheduler") == before, 20, "the pod has the previous address")
    assert internal_ip(host) == other
    host.run_or_fail(["systemctl", "restart", "kubelet"])
    host.wait_for(lambda: pod_ip(host, "kube-scheduler") == other, 20, "the pod has the node's address")


def test_without_node_ip_the_address_is_kept_until_it_is_removed(host: LabHost) -> None:
    lease = "kube-node-lease/leases/master1"
    host.run_or_fail(["systemctl", "restart", "kubelet"])
    host.wait_for(lambda: internal_ip(host) == OLD, 10, "kubelet reports its --node-ip")
    host.run_or_fail(["systemctl", "stop", "kubelet"])
    host.write_text(KUBELET_FLAGS, 'KUBELET_KUBEADM_ARGS=""\n')
    before = renew_time(host, lease)
    host.run_or_fail(["systemctl", "start", "kubelet"])
    host.wait_for(lambda: renew_time(host, lease) > before, 10, "the new kubelet has renewed its Lease")
    assert internal_ip(host) == OLD
    host.remove_address(f"{OLD}/24")
    host.wait_for(
        lambda: api_get(host, NODE, NEW)[1]["status"]["addresses"][0]["address"] == NEW,
        30,
        "the Node has the new address",
    )
    host.add_address(f"{OLD}/24")
    assert pod_ip(host, "kube-scheduler") == OLD
    host.run_or_fail(["systemctl", "restart", "kubelet"])
    host.wait_for(lambda: pod_ip(host, "kube-scheduler") == NEW, 20, "the pod has the node's address")


def test_kubeconfigs_match_those_of_kubeadm(host: LabHost) -> None:
    servers = {name: re.findall(r"server: (\S+)", host.read_text(f"/etc/kubernetes/{name}.conf")) for name in
               ("admin", "super-admin", "controller-manager", "scheduler", "kubelet")}  # fmt: skip
    by_name, by_address = ["https://api.test:6443"], [f"https://{OLD}:6443"]
    assert list(servers.values()) == [by_name, by_name, by_address, by_address, by_address]
    modes = host.run_or_fail(["bash", "-c", "stat -c %a /etc/kubernetes/*.conf /var/lib/kubelet/pki/*"])
    assert modes.split() == ["600"] * 6


@pytest.mark.parametrize(
    ("argv", "flag"),
    [
        (("kubelet", "--node-ip=1.2.3.4", "--v=2"), ""),
        (("kubelet", "--node-ip", "1.2.3.4", "--no-such-flag=1"), "--no-such-flag"),
    ],
)
def test_unknown_kubelet_flags_are_detected(argv: tuple[str, ...], flag: str) -> None:
    assert find_unknown_flag(argv) == flag


def test_environment_files_are_read_as_systemd_reads_them() -> None:
    assert parse_assignments("# no\nA_B=\"--x=1 --y\"\n\nC='d'\nE=f\n") == {"A_B": "--x=1 --y", "C": "d", "E": "f"}
