"""A signature over a change folder, by `ssh-keygen -Y sign`: with the keys that people have, agents and tokens included."""

from __future__ import annotations

import re
import subprocess
from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path

from etcd_renumber.artifacts.review import review
from etcd_renumber.artifacts.write import put
from etcd_renumber.model.problem import Problem, Refused

NAMESPACE = "etcd-renumber"
OTHER_RELEASE = "other-release"  # the code with which `review` reports what it could not compare
SIGNER = re.compile(r"[A-Za-z0-9][A-Za-z0-9._@+-]{0,126}")


def sign(
    folder: Path,
    key: Path,
    signer: str | None,
    on_unchecked: Callable[[Sequence[Problem]], None] = lambda problems: None,
) -> Path:
    """Sign SHA256SUMS, and with it every rendered file. Return the path of signatures/SIGNER.sig.

    `signer` is the person's name in allowed_signers; the default is the comment of the public key. `on_unchecked` receives
    the warnings of `review`, and a warning on what it could not compare, before the key is used. Raises Refused if `review`
    finds an error, if the key cannot be read, or if ssh-keygen is missing or fails.
    """
    problems = review(folder)
    if errors := [p for p in problems if p.severity == "error"]:
        raise Refused(*errors)
    unchecked = [p for p in problems if p.severity == "warning" or p.code == OTHER_RELEASE]
    on_unchecked([replace(p, severity="warning") for p in unchecked])
    name = signer or _comment(key)
    if not SIGNER.fullmatch(name):
        hint = "use --signer with your name in allowed_signers; it may contain letters, digits and the characters ._@+-"
        raise Refused(Problem(f"{name!r} is not a valid signer name", str(key), hint=hint, code="invalid-signer-name"))
    sums = (folder / "SHA256SUMS").read_bytes()
    ran = keygen(["-Y", "sign", "-q", "-f", str(key), "-n", NAMESPACE], sums)
    if ran.returncode or not ran.stdout.startswith(b"-----BEGIN SSH SIGNATURE-----"):
        said = ran.stderr.decode(errors="replace").strip().splitlines()
        hint = "use OpenSSH 8.2 or later with a private key or the public key of a key in ssh-agent"
        reason = said[-1] if said else f"exit status {ran.returncode}"
        raise Refused(Problem(f"ssh-keygen failed: {reason}", str(key), hint=hint, code="signing-failed"))
    return put(folder / "signatures" / f"{name}.sig", ran.stdout)


def _comment(key: Path) -> str:
    """The last word of the public key's line."""
    public = key if key.suffix == ".pub" else key.with_name(key.name + ".pub")
    try:
        words = public.read_text(encoding="utf-8").split()
    except (OSError, UnicodeDecodeError):
        hint = "give your name with --signer NAME"
        raise Refused(
            Problem(f"cannot read the public key {public}", str(key), hint=hint, code="public-key-unreadable")
        ) from None
    return words[2] if len(words) > 2 else ""


def keygen(words: list[str], stdin: bytes) -> subprocess.CompletedProcess[bytes]:
    """ssh-keygen with these words; raises Refused where there is none. It asks for a passphrase on the terminal by itself."""
    try:
        return subprocess.run(["ssh-keygen", *words], input=stdin, capture_output=True, check=False)
    except OSError as error:
        fact = f"cannot run ssh-keygen: {error.strerror}"
        raise Refused(Problem(fact, hint="install OpenSSH 8.2 or later", code="ssh-keygen-missing")) from None
