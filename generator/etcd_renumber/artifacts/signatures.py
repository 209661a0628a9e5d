"""Signs change folders and verifies their signatures.

Signing uses `ssh-keygen -Y`, so people can use the SSH keys that they have, including agents and hardware tokens.

run.sh verifies signatures too. But anyone who can edit the folder can also edit its run.sh, so `verify_folder` does
the same with code that does not come from the folder.
"""

from __future__ import annotations

import re
import subprocess
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from etcd_renumber.artifacts.files import SHA256SUMS, write_file
from etcd_renumber.artifacts.integrity import require_change_folder, verify_checksums
from etcd_renumber.artifacts.review import OTHER_RELEASE, review
from etcd_renumber.model.problem import Problem, Refused

NAMESPACE = "etcd-renumber"
# run.sh reads the same two files. They are on the machine that verifies, never in the change folder.
ALLOWED_SIGNERS = Path("/etc/etcd-renumber/allowed_signers")
SIGNATURES_NEEDED = Path("/etc/etcd-renumber/signatures_needed")
# A signer's name, which is also a file name: alice@example.org
SIGNER_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._@+-]{0,126}")
# The end of ssh-keygen's output for a valid signature: ... with ED25519 key SHA256:mVPwvezndPv
KEY_FINGERPRINT = re.compile(r" key (SHA256:[A-Za-z0-9+/=]{1,64})$")


@dataclass(frozen=True)
class Signature:
    """A valid signature. `signer` is the name in allowed_signers, and `key` is the fingerprint of the key."""

    signer: str
    key: str


def sign_folder(
    folder: Path,
    key: Path,
    signer: str | None,
    on_unchecked: Callable[[Sequence[Problem]], None] = lambda problems: None,
) -> Path:
    """Sign SHA256SUMS, and with it every rendered file. Return the path of signatures/SIGNER.sig.

    `signer` is the person's name in allowed_signers. The default is the comment of the public key. Before the key is
    used, `on_unchecked` receives the warnings of `review`, and a warning about what it could not compare.

    Raises Refused if `review` finds an error, if the key cannot be read, or if ssh-keygen is missing or fails.
    """
    problems = review(folder)
    errors = [problem for problem in problems if problem.severity == "error"]
    if errors:
        raise Refused(*errors)
    unchecked = [problem for problem in problems if problem.severity == "warning" or problem.code == OTHER_RELEASE]
    on_unchecked([replace(problem, severity="warning") for problem in unchecked])
    name = signer or _read_key_comment(key)
    if not SIGNER_NAME.fullmatch(name):
        hint = "use --signer with your name in allowed_signers; it may contain letters, digits and the characters ._@+-"
        raise Refused(Problem(f"{name!r} is not a valid signer name", str(key), hint=hint, code="invalid-signer-name"))
    checksums = (folder / SHA256SUMS).read_bytes()
    result = _run_ssh_keygen(["-Y", "sign", "-q", "-f", str(key), "-n", NAMESPACE], checksums)
    if result.returncode or not result.stdout.startswith(b"-----BEGIN SSH SIGNATURE-----"):
        reason = _last_line(result.stderr) or f"exit status {result.returncode}"
        hint = "use OpenSSH 8.2 or later with a private key or the public key of a key in ssh-agent"
        raise Refused(Problem(f"ssh-keygen failed: {reason}", str(key), hint=hint, code="signing-failed"))
    return write_file(folder / "signatures" / f"{name}.sig", result.stdout)


def verify_folder(folder: Path, allowed: Path | None, needed: int | None) -> tuple[list[Signature], list[Problem]]:
    """Return the valid signatures of SHA256SUMS, and the problems: altered files, and invalid or too few signatures.

    `allowed` is a list of allowed signers in ssh-keygen's format. `needed` is the number of different people who must
    have signed, each with their own key. Both have the same defaults as in run.sh.

    Raises Refused if this is not a change folder, if the list of signers is unreadable or inside the folder, or if
    ssh-keygen is missing.
    """
    require_change_folder(folder)
    allowed = allowed or ALLOWED_SIGNERS
    _check_allowed_signers(allowed, folder)
    needed = needed or _read_signatures_needed()
    problems = verify_checksums(folder)
    signatures, signature_problems = _verify_signatures(folder, allowed)
    problems += signature_problems
    signer_count = count_distinct_signers(signatures)
    if signer_count < needed:
        fact = f"too few valid signatures: found {signer_count}, need {needed}"
        hint = f"run etcd-renumber sign {folder} --key KEY; each signer must be listed in {allowed} with their own key"
        problems.append(Problem(fact, str(folder / "signatures"), hint=hint, code="too-few-signatures"))
    return signatures, problems


def count_distinct_signers(signatures: list[Signature]) -> int:
    """Return how many different people have signed. Neither a name nor a key counts twice."""
    names: set[str] = set()
    keys: set[str] = set()
    count = 0
    for signature in signatures:
        if signature.signer not in names and signature.key not in keys:
            count += 1
        names.add(signature.signer)
        keys.add(signature.key)
    return count


def _read_key_comment(key: Path) -> str:
    """Return the first word of the public key's comment, or "" if it has none."""
    public_key = key if key.suffix == ".pub" else key.with_name(key.name + ".pub")
    try:
        fields = public_key.read_text(encoding="utf-8").split()
    except (OSError, UnicodeDecodeError):
        fact = f"cannot read the public key {public_key}"
        hint = "give your name with --signer NAME"
        raise Refused(Problem(fact, str(key), hint=hint, code="public-key-unreadable")) from None
    return fields[2] if len(fields) > 2 else ""


def _verify_signatures(folder: Path, allowed: Path) -> tuple[list[Signature], list[Problem]]:
    """Return the valid signatures in signatures/, and a problem for every other *.sig there."""
    checksums = (folder / SHA256SUMS).read_bytes()
    signatures = []
    problems = []
    for path in sorted((folder / "signatures").glob("*.sig")):
        if path.is_symlink() or not path.is_file() or not SIGNER_NAME.fullmatch(path.stem):
            hint = "remove it; signatures/ must contain one regular file NAME.sig for each signer"
            problems.append(Problem("this is not a signature file", str(path), hint=hint, code="not-a-signature-file"))
            continue
        arguments = ["-Y", "verify", "-f", str(allowed), "-I", path.stem, "-n", NAMESPACE, "-s", str(path)]
        result = _run_ssh_keygen(arguments, checksums)
        message = _last_line(result.stdout + result.stderr)
        fingerprint = KEY_FINGERPRINT.search(message)
        if result.returncode or fingerprint is None:
            reason = message or f"exit status {result.returncode}"
            fact = f"the signature is not valid: {reason}"
            hint = f"if the folder has changed, sign it again; check that {allowed} lists this signer with this key"
            problems.append(Problem(fact, str(path), hint=hint, code="invalid-signature"))
        else:
            signatures.append(Signature(path.stem, fingerprint[1]))
    return signatures, problems


def _check_allowed_signers(path: Path, folder: Path) -> None:
    """Raise Refused if the list of allowed signers is inside the change folder, or cannot be read."""
    if path.resolve().is_relative_to(folder.resolve()):
        fact = "the list of allowed signers is inside the change folder"
        hint = "use a list outside the folder, because anyone who can edit the folder can also edit this list"
        raise Refused(Problem(fact, str(path), hint=hint, code="allowed-signers-in-folder"))
    try:
        path.read_bytes()
    except OSError as error:
        fact = f"cannot read the list of allowed signers: {error.strerror}"
        hint = (
            "use --allowed-signers FILE with one line `NAME KEY` per person (see ALLOWED SIGNERS in ssh-keygen(1)), "
            "or use --checksums-only to skip the signatures"
        )
        raise Refused(Problem(fact, str(path), hint=hint, code="allowed-signers-unreadable")) from None


def _read_signatures_needed() -> int:
    """Return the number in SIGNATURES_NEEDED. As in run.sh, it is 1 if the file does not exist."""
    if not SIGNATURES_NEEDED.exists():
        return 1
    try:
        text = SIGNATURES_NEEDED.read_text(encoding="utf-8").strip()
    except (OSError, UnicodeDecodeError):
        text = ""
    if not re.fullmatch(r"[1-9][0-9]?", text):
        fact = f"the required number of signatures is {text!r}, not a number from 1 to 99"
        hint = "write the number into this file, or use --needed N"
        raise Refused(Problem(fact, str(SIGNATURES_NEEDED), hint=hint, code="invalid-signatures-needed"))
    return int(text)


def _run_ssh_keygen(arguments: list[str], stdin: bytes) -> subprocess.CompletedProcess[bytes]:
    """Run ssh-keygen, which itself prompts for a passphrase on the terminal. Raises Refused if it cannot be run."""
    try:
        return subprocess.run(["ssh-keygen", *arguments], input=stdin, capture_output=True, check=False)
    except OSError as error:
        fact = f"cannot run ssh-keygen: {error.strerror}"
        raise Refused(Problem(fact, hint="install OpenSSH 8.2 or later", code="ssh-keygen-missing")) from None


def _last_line(output: bytes) -> str:
    lines = output.decode(errors="replace").strip().splitlines()
    return lines[-1] if lines else ""
