"""Recognises a host by an SSH key that the user has accepted under another name or address."""

from __future__ import annotations

import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

ALIAS = "etcd-renumber-known-host"


def key_alias(target: str) -> list[str]:
    """Return the options of ssh that look for the host key under the name that known_hosts has for this target."""
    settings = _settings(target)
    host, port = settings.get("hostname", target.rpartition("@")[2]), settings.get("port", "22")
    # ssh adds a port to the name of a host, but not to an alias.
    name = host if port == "22" else f"[{host}]:{port}"
    return [f"-oHostKeyAlias={settings.get('hostkeyalias', name)}"]


@contextmanager
def any_known_key(target: str) -> Iterator[list[str]]:
    """Provide the options of ssh that accept each key in the user's known_hosts, and no other key."""
    with tempfile.NamedTemporaryFile("w", encoding="utf-8", prefix="known_hosts-") as file:
        file.writelines(_under_alias(_known_lines(target)))
        file.flush()
        yield [f"-oHostKeyAlias={ALIAS}", f'-oUserKnownHostsFile="{file.name}"', "-oUpdateHostKeys=no"]


def _known_lines(target: str) -> Iterator[str]:
    settings = _settings(target)
    for path in f"{settings.get('userknownhostsfile', '')} {settings.get('globalknownhostsfile', '')}".split():
        with suppress(OSError, RuntimeError):
            yield from Path(path).expanduser().read_text(encoding="utf-8", errors="replace").splitlines()


def _under_alias(lines: Iterator[str]) -> Iterator[str]:
    for line in lines:
        match line.split():
            case ["@revoked", _, kind, key, *_]:
                yield f"@revoked * {kind} {key}\n"
            case [names, kind, key, *_] if not names.startswith(("#", "@")):
                yield f"{ALIAS} {kind} {key}\n"


def _settings(target: str) -> dict[str, str]:
    """Return ssh's configuration for this target. Nothing connects to it."""
    try:
        result = subprocess.run(["ssh", "-G", "--", target], capture_output=True, timeout=10, check=False)
    except (OSError, subprocess.TimeoutExpired):
        return {}
    return dict(line.partition(" ")[::2] for line in result.stdout.decode(errors="replace").splitlines())
