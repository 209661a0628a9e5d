"""The HTTP server behind the ports of fake pods. It serves one request per connection."""

from __future__ import annotations

import json
import socket
import socketserver
import ssl
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler
from typing import Any
from urllib.parse import parse_qs, urlsplit

REASONS = {200: "OK", 401: "Unauthorized", 403: "Forbidden", 404: "NotFound", 405: "MethodNotAllowed", 504: "Timeout"}
# Like a real API server, the fake indents JSON for these clients and sends longer bodies in chunks.
INTERACTIVE_CLIENTS = ("curl", "Wget", "Mozilla/5.0")
LONGEST_UNCHUNKED_BODY = 2048
# A kubelet may keep a connection open without sending anything.
IDLE_TIMEOUT = 600

# The status, and a text or a JSON object.
HttpResponse = tuple[int, Any]


@dataclass(frozen=True)
class HttpRequest:
    """`target` is the path with its query. `subject` is that of the client's certificate, and is empty without one."""

    method: str
    target: str
    subject: dict[str, str]


class FakeHttpServer(socketserver.ThreadingTCPServer):
    """A port. An empty host means every address. `create_tls` is called for each connection. Raises OSError."""

    daemon_threads = True
    block_on_close = False

    def __init__(
        self,
        address: tuple[str, int],
        respond: Callable[[HttpRequest], HttpResponse],
        create_tls: Callable[[], ssl.SSLContext] | None,
    ) -> None:
        self.respond = respond
        self.create_tls = create_tls
        self.connections: set[socket.socket] = set()
        super().__init__(address, _RequestHandler, bind_and_activate=False)
        # socketserver cannot create a dual-stack socket, so its own socket is replaced.
        self.socket.close()
        host = address[0]
        is_dual_stack = not host and socket.has_dualstack_ipv6()
        family = socket.AF_INET6 if ":" in host or is_dual_stack else socket.AF_INET
        self.socket = socket.create_server(address, family=family, dualstack_ipv6=is_dual_stack)
        self.socket.setblocking(False)

    def finish_request(self, request: Any, client_address: Any) -> None:
        """Serve a connection in its own thread, so that a slow TLS handshake delays no other client."""
        connection = request
        try:
            # The client may have disconnected, or may not use TLS.
            with suppress(OSError, ValueError):
                connection.settimeout(IDLE_TIMEOUT)
                if self.create_tls:
                    connection = self.create_tls().wrap_socket(request, server_side=True, do_handshake_on_connect=False)
                self.connections.add(connection)
                if self.create_tls:
                    connection.do_handshake()
                super().finish_request(connection, client_address)
                if self.create_tls:
                    connection.unwrap()
        finally:
            self.connections.discard(connection)
            _drop(connection)

    def server_close(self) -> None:
        """Close the port and drop every connection, as when a process exits."""
        super().server_close()
        for connection in list(self.connections):
            _drop(connection)


class _RequestHandler(BaseHTTPRequestHandler):
    server: FakeHttpServer

    def _respond(self) -> None:
        status, content = self.server.respond(HttpRequest(self.command, self.path, _subject_of(self.connection)))
        content_type = "application/json"
        if isinstance(content, str):
            content_type = "text/plain; charset=utf-8"
            body = content.encode()
        elif self._wants_indented_json():
            body = json.dumps(content, indent=2).encode()
        else:
            body = json.dumps(content, separators=(",", ":")).encode() + b"\n"

        if self.request_version == "HTTP/1.1":
            self.protocol_version = "HTTP/1.1"
        self.send_response_only(status, REASONS.get(status, "Error"))
        self.send_header("Cache-Control", "no-cache, private")
        self.send_header("Content-Type", content_type)
        self.send_header("Connection", "close")
        if self.protocol_version == "HTTP/1.1" and len(body) > LONGEST_UNCHUNKED_BODY:
            self.send_header("Transfer-Encoding", "chunked")
            body = b"%x\r\n%s\r\n0\r\n\r\n" % (len(body), body)
        else:
            self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def _wants_indented_json(self) -> bool:
        is_interactive = self.headers.get("User-Agent", "").startswith(INTERACTIVE_CLIENTS)
        return is_interactive or parse_qs(urlsplit(self.path).query).get("pretty") == ["true"]

    do_GET = do_HEAD = do_PUT = do_POST = do_PATCH = do_DELETE = do_OPTIONS = _respond  # noqa: N815


def _subject_of(connection: socket.socket) -> dict[str, str]:
    certificate: Any = connection.getpeercert() if isinstance(connection, ssl.SSLSocket) else None
    return {name: value for part in (certificate or {}).get("subject", ()) for name, value in part}


def _drop(connection: socket.socket) -> None:
    with suppress(OSError):
        connection.shutdown(socket.SHUT_RDWR)
    connection.close()
