"""A fake systemd. It serves systemctl.sh, and supervises kubelet.service and etcd's services.

    python -m etcd_renumber.rehearsal.simulated.systemd PID

PID is any process of the host. This module starts outside the host's root folder, where the interpreter is, and enters
that folder after all imports. The fake kubelet and the fake API server are forks of it, so they need no second
interpreter and share its memory.

systemctl.sh writes each request as one line to a pipe: the path of its reply pipe and its arguments, each followed by a
tab.
"""

from __future__ import annotations

import ctypes
import os
import select
import sys
import traceback

from etcd_renumber.rehearsal.simulated import api, etcd_service
from etcd_renumber.rehearsal.simulated.etcd_service import EtcdService
from etcd_renumber.rehearsal.simulated.kubelet_service import FOLDER, KubeletService, fork, set_process_name
from etcd_renumber.rehearsal.simulated.systemctl import Reply, run_systemctl

REQUEST = FOLDER / "request"
POLL = 0.05
CLONE_NEWNS = 0x20000


def enter_mount_namespace(pid: int) -> None:
    """Enter the root folder of the host to which process `pid` belongs."""
    libc = ctypes.CDLL(None, use_errno=True)
    with open(f"/proc/{pid}/ns/mnt") as namespace:
        if libc.setns(namespace.fileno(), CLONE_NEWNS):
            raise OSError(ctypes.get_errno(), "setns")
    os.chdir("/")


def handle_request(kubelet: KubeletService, etcd_services: dict[str, EtcdService], line: bytes) -> None:
    """Run one request and send the reply. The client may already have exited."""
    reply_pipe, *argv = line.decode(errors="replace").strip("\t").split("\t")
    reply: Reply
    try:
        reply = run_systemctl(argv, kubelet, etcd_services)
    except Exception:
        reply = (1, [], traceback.format_exc().splitlines())
    status, out, err = reply
    text = "".join([*(f"out {line}\n" for line in out), *(f"err {line}\n" for line in err), f"exit {status}\n"])
    try:
        pipe = os.open(reply_pipe, os.O_WRONLY | os.O_NONBLOCK)
    except OSError:
        return
    os.write(pipe, text.encode())
    os.close(pipe)


def main(pid: int) -> None:
    """Serve requests and supervise the services, forever."""
    set_process_name("fake-systemd")
    enter_mount_namespace(pid)
    FOLDER.mkdir(parents=True, exist_ok=True)
    fork("fake-api", FOLDER / "api.log", api.main)
    kubelet = KubeletService()
    incomplete_line = b""
    names = sorted(path.name for path in etcd_service.FOLDER.glob("*.service") if path.is_file())
    etcd_services = {name: EtcdService(name) for name in names if name != "kubelet.service"}
    os.mkfifo(REQUEST.with_suffix(".new"), 0o600)
    pipe = os.open(REQUEST.with_suffix(".new"), os.O_RDWR | os.O_NONBLOCK)
    REQUEST.with_suffix(".new").replace(REQUEST)
    while True:
        if select.select([pipe], [], [], POLL)[0]:
            *lines, incomplete_line = (incomplete_line + os.read(pipe, 65536)).split(b"\n")
            for line in lines:
                handle_request(kubelet, etcd_services, line)
        kubelet.supervise()
        for service in etcd_services.values():
            service.supervise()


if __name__ == "__main__":
    main(int(sys.argv[1]))
