"""A fake of kube-apiserver's port and of the other components' health ports.

systemd.py forks one such process per host. A port is open only while the pod's placeholder process runs.

The API supports GET for the objects of this host's kubelet. It has no objects of other hosts, no watch and no
admission. The kubelet of another host can renew its Lease. Anonymous clients and kubelets are refused whatever a real
API server refuses them.
"""

from __future__ import annotations

import json
import select
import ssl
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from urllib.parse import parse_qs

from etcd_renumber.rehearsal.lab.certificates import PKI
from etcd_renumber.rehearsal.lab.host_spec import Flags
from etcd_renumber.rehearsal.simulated.api_objects import LEASES, ApiState, StaticPod, find_object, remote_lease
from etcd_renumber.rehearsal.simulated.etcd_connections import EtcdConnections
from etcd_renumber.rehearsal.simulated.http_server import REASONS, FakeHttpServer, HttpRequest, HttpResponse
from etcd_renumber.rehearsal.simulated.kubelet import STATE

POLL = 0.1
# The seconds from the start of the process until its port opens. A real API server is ready after 5 to 6 s.
READY_AFTER = 1.0
# While etcd is down, a request gets no response for this long.
REQUEST_TIMEOUT = 60.0
# Like the real ones, the controller manager and the scheduler have a self-signed certificate.
HEALTH_CERTIFICATE = "/run/units/health"
PUBLIC_PATHS = ("/readyz", "/livez", "/healthz", "/version")
ADMIN_GROUPS = ("system:masters", "kubeadm:cluster-admins")
VERSION = {"major": "1", "minor": "37", "gitVersion": "v1.37.2", "platform": "linux/amd64"}


def failure_status(code: int, message: str) -> HttpResponse:
    """Return a response with a Status object."""
    status = {"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure"}
    return code, status | {"message": message, "reason": REASONS[code], "code": code}


def is_authorized(subject: dict[str, str], node: str, target: str) -> bool:
    """Return whether a client has access to `target`. A kubelet is limited as by the node authorizer."""
    path, _, query = target.partition("?")
    if subject.get("organizationName") in ADMIN_GROUPS or path in PUBLIC_PATHS:
        return True
    user = subject.get("commonName", "")
    if path == lease_path_of(user):
        return True
    if user != f"system:node:{node}":
        return False
    field_selectors = parse_qs(query).get("fieldSelector", [])
    if path == "/api/v1/pods":
        return f"spec.nodeName={node}" in field_selectors
    if path == "/api/v1/nodes":
        return f"metadata.name={node}" in field_selectors
    return path == f"/api/v1/nodes/{node}" or path.startswith("/api/v1/namespaces/kube-system/pods/")


def lease_path_of(user: str) -> str:
    """Return the path of the Lease that a kubelet may read and renew, or "" if the user is not a kubelet."""
    name = user.removeprefix("system:node:")
    return f"{LEASES}/kube-node-lease/leases/{name}" if name != user else ""


def has_listener(port: str) -> bool:
    """Return whether any process on this host listens on a TCP port."""
    for table in (Path("/proc/self/net/tcp"), Path("/proc/self/net/tcp6")):
        if not table.exists():
            continue
        for row in table.read_text().splitlines()[1:]:
            _, local_address, _, state, *_ = row.split()
            if state == "0A" and local_address.endswith(f":{int(port):04X}"):
                return True
    return False


class FakeApiServer:
    """The responses of a kube-apiserver, according to the flags of its process."""

    def __init__(self, state: ApiState, pod: StaticPod) -> None:
        self.state = state
        self.pod = pod
        self.flags = Flags(pod.argv)
        self.etcd = EtcdConnections(pod, self.flags)

    def __call__(self, request: HttpRequest) -> HttpResponse:
        """Respond to a request. While etcd is down, the health paths report that and requests for objects hang."""
        method = request.method
        target = request.target
        subject = request.subject
        path = target.partition("?")[0]
        user = subject.get("commonName", "system:anonymous")
        if not subject and self.flags.get("anonymous-auth") == "false":
            return failure_status(401, "Unauthorized")
        if not is_authorized(subject, self.state.node, target):
            return failure_status(403, f'forbidden: User "{user}" cannot get path "{path}"')
        if method == "PUT" and path == lease_path_of(user):
            self.state.remote_leases[path] = time.time()
            return 200, remote_lease(self.state, path)
        if method != "GET":
            return failure_status(405, f"the server does not allow this method on the requested resource: {method}")
        if path == "/version":
            return 200, VERSION
        if path in PUBLIC_PATHS:
            down = f"[-]etcd failed: reason withheld\n{path[1:]} check failed\n"
            return (200, "ok") if self.has_etcd() else (500, down)
        deadline = time.monotonic() + REQUEST_TIMEOUT
        while not self.has_etcd() and self.pod.is_running:
            if time.monotonic() > deadline:
                return failure_status(
                    504, "request did not complete within requested timeout - context deadline exceeded"
                )
            time.sleep(0.2)
        api_object = find_object(self.state, self.flags, path)
        return (
            (200, api_object)
            if api_object
            else failure_status(404, f'the server could not find the requested resource "{path}"')
        )

    def has_etcd(self) -> bool:
        """Return whether etcd is available, on this host or on another one."""
        port = self.flags.get("etcd-servers").split(",")[0].rpartition(":")[2].strip("/")
        return self.etcd.is_connected if self.etcd.is_remote else has_listener(port)


def respond_to_health_check(path: str, request: HttpRequest) -> HttpResponse:
    """Respond to a request on a health port."""
    return (200, "ok") if request.target == path else (404, "404 page not found\n")


def apiserver_tls(flags: Flags) -> ssl.SSLContext:
    """Return TLS settings with the current certificate. A real API server also reloads it without a restart."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    certificate = flags.get("tls-cert-file", f"{PKI}/apiserver.crt")
    key = flags.get("tls-private-key-file", f"{PKI}/apiserver.key")
    context.load_cert_chain(certificate, key)
    context.load_verify_locations(flags.get("client-ca-file", f"{PKI}/ca.crt"))
    context.verify_mode = ssl.CERT_OPTIONAL
    return context


def self_signed_tls() -> ssl.SSLContext:
    """Return the TLS settings of a health port."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(f"{HEALTH_CERTIFICATE}.crt", f"{HEALTH_CERTIFICATE}.key")
    return context


def open_port(state: ApiState, pod: StaticPod) -> FakeHttpServer | None:
    """Open the port of a pod. Return None if the pod has no port, or if the port is in use."""
    container = pod.manifest["spec"]["containers"][0]
    probe = container.get("livenessProbe", {}).get("httpGet", {})
    respond: Callable[[HttpRequest], HttpResponse]
    tls: Callable[[], ssl.SSLContext] | None
    if pod.argv and pod.argv[0].endswith("kube-apiserver"):
        flags = Flags(pod.argv)
        address = ("", int(flags.get("secure-port", "6443")))
        respond = FakeApiServer(state, pod)
        tls = partial(apiserver_tls, flags)
    elif probe.get("host") in ("127.0.0.1", "localhost", "::1") and container["name"] != "etcd":
        # From kubeadm 1.34 on, a probe refers to its port by name.
        named_ports = {port.get("name"): port["containerPort"] for port in container.get("ports") or ()}
        address = (str(probe["host"]), int(named_ports.get(probe["port"], probe["port"])))
        respond = partial(respond_to_health_check, str(probe.get("path", "/healthz")))
        tls = self_signed_tls if probe.get("scheme") == "HTTPS" else None
    else:
        return None
    try:
        return FakeHttpServer(address, respond, tls)
    except OSError:
        return None


def main() -> None:
    """Renew the Leases, open and close the pods' ports, and accept connections, forever."""
    state = ApiState()
    servers: dict[str, tuple[StaticPod, FakeHttpServer]] = {}
    first_seen: dict[tuple[str, str], float] = {}
    loaded_version = (0, 0)
    while True:
        if STATE.exists():
            stat = STATE.stat()
            if (stat.st_ino, stat.st_mtime_ns) != loaded_version:
                state.read(json.loads(STATE.read_text()))
                loaded_version = (stat.st_ino, stat.st_mtime_ns)
        state.renew()
        for name, (pod, server) in list(servers.items()):
            if not pod.is_running:
                server.server_close()
                del servers[name]
        for name, pod in state.pods.items():
            began = first_seen.setdefault((name, pod.ticks), time.monotonic())
            is_ready = time.monotonic() >= began + (READY_AFTER if "apiserver" in name else 0)
            if name not in servers and is_ready and pod.is_running and (opened := open_port(state, pod)):
                servers[name] = (pod, opened)
        readable, _, _ = select.select([server for _, server in servers.values()], [], [], POLL)
        for server in readable:
            server.handle_request()
