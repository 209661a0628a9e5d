"""The URL of an application check, as the mapping's key `checks` has it."""

from __future__ import annotations

import re
from dataclasses import dataclass
from ipaddress import IPv6Address, ip_address
from typing import Annotated

from pydantic import PlainValidator

from etcd_renumber.model.addresses import Address
from etcd_renumber.model.mapping_types import AS_TEXT, TEXT_SCHEMA, InvalidValue

DEFAULT_PORTS = {"http": 80, "https": 443}
# https://shop.example.com:8443/healthz
URL = re.compile(
    r"(?P<scheme>https?|tcp)://(?P<host>\w[\w.-]{0,252}|\[[0-9a-f:]+\])(:(?P<port>\d{1,5}))?"
    r"(?P<path>/[\w.~%/:,=+-]{0,1000})?",
    re.ASCII | re.IGNORECASE,
)
# A host that cannot be a name: 192.0.2.1 or [2001:db8::1]
NUMERIC_HOST = re.compile(r"[0-9.]+|\[.*")


@dataclass(frozen=True)
class Url:
    """The parts of a URL. `path` is empty for tcp."""

    scheme: str
    host: Address | str
    port: int
    path: str

    def __str__(self) -> str:
        host = f"[{self.host}]" if isinstance(self.host, IPv6Address) else self.host
        port = "" if self.port == DEFAULT_PORTS.get(self.scheme) else f":{self.port}"
        return f"{self.scheme}://{host}{port}{self.path}"


def parse_url(value: object) -> Url:
    """Return the parts of a URL. Raises InvalidValue without the value, which could contain a password."""
    if not isinstance(value, str):
        raise _invalid("is not text")
    if any(character in value for character in "@?#;"):
        fact = "the URL has a user name, a query or another part that could contain a secret"
        hint = "use a URL without @, ?, # and ;, or tcp://HOST:PORT. The URL appears in RUNBOOK.md and in logs"
        raise InvalidValue(fact, hint, code="check-url-may-have-secret")
    match = URL.fullmatch(value)
    if not match:
        raise _invalid("has an unsupported form")

    scheme = match["scheme"].lower()
    port = int(match["port"] or DEFAULT_PORTS.get(scheme, 0))
    path = match["path"] or "/"
    if not 1 <= port <= 65535:
        raise _invalid("needs a port from 1 to 65535")
    if scheme == "tcp" and path != "/":
        raise _invalid("has a path, which tcp does not use")
    return Url(scheme, _parse_host(match["host"]), port, "" if scheme == "tcp" else path)


def _parse_host(text: str) -> Address | str:
    if not NUMERIC_HOST.fullmatch(text):
        return text
    try:
        return ip_address(text.strip("[]"))
    except ValueError:
        raise _invalid("has an invalid IP address") from None


def _invalid(reason: str) -> InvalidValue:
    hint = (
        "write http://HOST[:PORT][/PATH], the same with https, or tcp://HOST:PORT. "
        "Put an IPv6 address in brackets, and percent-encode special characters in the path"
    )
    return InvalidValue(f"the URL {reason}", hint, code="invalid-check-url")


CheckUrl = Annotated[str, PlainValidator(lambda value: str(parse_url(value))), AS_TEXT, TEXT_SCHEMA]
