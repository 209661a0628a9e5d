"""A change folder against SHA256SUMS and its signatures, by code that does not come from the folder itself.

run.sh asks the same of a folder, but whoever could change the folder could change run.sh, too.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from pathlib import Path

from etcd_renumber.artifacts.review import listed, must_be_a_change_folder
from etcd_renumber.artifacts.sign import NAMESPACE, SIGNER, keygen
from etcd_renumber.artifacts.write import SUMS
from etcd_renumber.model.problem import Problem, Refused

# As in run.sh: on the machine that verifies, never in the folder.
ALLOWED_SIGNERS = Path("/etc/etcd-renumber/allowed_signers")
SIGNATURES_NEEDED = Path("/etc/etcd-renumber/signatures_needed")
KEY = re.compile(r" key (SHA256:[A-Za-z0-9+/=]{1,64})$")


@dataclass(frozen=True)
class Signature:
    """A valid one: the signer's name in allowed_signers, and the fingerprint of the key."""

    signer: str
    key: str


def verify(folder: Path, allowed: Path | None, needed: int | None) -> tuple[list[Signature], list[Problem]]:
    """The valid signatures of SHA256SUMS, and everything that is wrong: files that differ, signatures too few or not valid.

    `allowed` is a file in ssh-keygen's format of allowed signers, `needed` how many different people must have signed, each
    with a key of their own; by default those of run.sh. Raises Refused for no change folder, for a list of signers that
    cannot be read or lies in the folder, and where ssh-keygen is missing.
    """
    must_be_a_change_folder(folder)
    signers = _allowed(allowed or ALLOWED_SIGNERS, folder)
    wanted = needed or _needed()
    problems = listed(folder)
    valid, found = _signatures(folder, signers)
    people = different(valid)
    if people < wanted:
        fact = f"too few valid signatures: found {people}, need {wanted}"
        hint = f"run etcd-renumber sign {folder} --key KEY; each signer must be listed in {signers} with their own key"
        found.append(Problem(fact, str(folder / "signatures"), hint=hint, code="too-few-signatures"))
    return valid, [*problems, *found]


def verify_checksums(folder: Path) -> list[Problem]:
    """Return every file that does not match SHA256SUMS. Raises Refused if this is not a change folder."""
    must_be_a_change_folder(folder)
    return listed(folder)


def different(valid: list[Signature]) -> int:
    """How many different people these are: neither a name nor a key counts twice."""
    names, keys, count = set[str](), set[str](), 0
    for one in valid:
        count += one.signer not in names and one.key not in keys
        names.add(one.signer)
        keys.add(one.key)
    return count


def _signatures(folder: Path, signers: Path) -> tuple[list[Signature], list[Problem]]:
    sums, valid, problems = (folder / SUMS).read_bytes(), [], []
    for path in sorted((folder / "signatures").glob("*.sig")):
        if path.is_symlink() or not path.is_file() or not SIGNER.fullmatch(path.stem):
            hint = "remove it; signatures/ must contain one regular file NAME.sig for each signer"
            problems.append(Problem("this is not a signature file", str(path), hint=hint, code="not-a-signature-file"))
            continue
        words = ["-Y", "verify", "-f", str(signers), "-I", path.stem, "-n", NAMESPACE, "-s", str(path)]
        ran = keygen(words, sums)
        said = (ran.stdout + ran.stderr).decode(errors="replace").strip().splitlines()
        key = KEY.search(said[-1]) if said else None
        if ran.returncode or key is None:
            hint = f"if the folder has changed, sign it again; check that {signers} lists this signer with this key"
            fact = f"the signature is not valid: {said[-1] if said else f'exit status {ran.returncode}'}"
            problems.append(Problem(fact, str(path), hint=hint, code="invalid-signature"))
        else:
            valid.append(Signature(path.stem, key[1]))
    return valid, problems


def _allowed(path: Path, folder: Path) -> Path:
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
    return path


def _needed() -> int:
    """1 without that file, as in run.sh."""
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
