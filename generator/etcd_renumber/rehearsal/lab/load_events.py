"""What the processes of a load share: the lines that they print, and their TLS settings."""

from __future__ import annotations

import os
import ssl
import threading
import time

_LOCK = threading.Lock()


def report_event(kind: str, text: str) -> None:
    """Print "KIND SECONDS TEXT" as one whole line, with the time of the machine's monotonic clock.

    If the pipe is closed, the parent process is gone, so this process exits too.
    """
    line = f"{kind} {time.monotonic():.6f} {text}\n".encode()
    with _LOCK:
        try:
            os.write(1, line)
        except BrokenPipeError:
            os._exit(0)


def client_tls_context(client: str) -> ssl.SSLContext:
    """Return TLS settings with the certificate and key in the file `client`. The server is not verified."""
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    tls.check_hostname = False
    tls.verify_mode = ssl.CERT_NONE
    tls.load_cert_chain(client)
    return tls
