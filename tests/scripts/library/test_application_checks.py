"""The mapping's application checks, against servers on loopback."""

from __future__ import annotations

import ssl
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest

from tests.support.lib_call import call
from tests.support.tls_server import Pki


class StatusFromPath(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response(int(self.path[1:]), "hunter2")
        self.end_headers()


def failed_checks(tmp_path: Path, code: str) -> set[str]:
    result = call(tmp_path, f"{code}application_faults")
    assert (result.returncode, result.stderr) == (0, "") and "hunter2" not in result.stdout
    return {line.split()[0] for line in result.stdout.splitlines()}


@pytest.mark.parametrize("scheme", ["http", "https"])
def test_a_url_must_answer_without_an_error(tmp_path: Path, pki: Pki, scheme: str) -> None:
    with ThreadingHTTPServer(("127.0.0.1", 0), StatusFromPath) as server:
        if scheme == "https":
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(pki.chain, pki.key)
            server.socket = context.wrap_socket(server.socket, server_side=True)
        target = f"127.0.0.1 127.0.0.1 {server.server_port}"
        code = f"application_check tcp tcp {target} ''\n"
        code += "".join(f"application_check {status} {scheme} {target} /{status}\n" for status in (200, 302, 503))
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        try:
            assert failed_checks(tmp_path, code) == {"503"}
        finally:
            server.shutdown()
    assert failed_checks(tmp_path, code) == {"tcp", "200", "302", "503"}


@pytest.mark.parametrize("phase", ["preflight", "check-references", "verify-cluster"])
def test_a_future_address_is_required_only_at_the_end(tmp_path: Path, phase: str) -> None:
    code = f"PHASE={phase}; connect_to() {{ return 1; }}; application_check check:1 tcp - new 80\n"
    assert bool(failed_checks(tmp_path, code)) == (phase == "verify-cluster")
