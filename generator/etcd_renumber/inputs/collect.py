"""Collects the facts of hosts over SSH. collect.sh runs there and sends an archive, from which only known files are taken."""

from __future__ import annotations

import io
import os
import re
import shlex
import subprocess
import tarfile
from collections.abc import Collection, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from statistics import mode

from etcd_renumber.inputs.collect_script import script
from etcd_renumber.inputs.facts import ABOUT, has_key
from etcd_renumber.inputs.known_keys import any_known_key, key_alias
from etcd_renumber.inputs.located_yaml import LARGEST
from etcd_renumber.inputs.mapping import raw
from etcd_renumber.manifests.etcd import environment_flags_of, flags_of_variables, is_etcd, parse_flags, program_flags
from etcd_renumber.manifests.secrets import secret_names
from etcd_renumber.manifests.static_pod import container_of
from etcd_renumber.manifests.systemd_service import unit_of
from etcd_renumber.model.about_host import AboutHost, about_host
from etcd_renumber.model.addresses import ssh_targets
from etcd_renumber.model.checksums import fingerprint
from etcd_renumber.model.mapping_types import SSH_TARGET
from etcd_renumber.model.problem import Problem, Refused

SCRIPT, CA = "collect.sh", "pki/etcd/ca.crt"
# With "LogLevel QUIET" in the user's configuration, ssh would not report a rejected host key.
SSH = ("ssh", "-T", "-oBatchMode=yes", "-oStrictHostKeyChecking=yes", "-oConnectTimeout=10", "-oLogLevel=ERROR")
# In place of an SSH target. No target has this form.
THIS_MACHINE = "(this machine)"
AS_ROOT = '[ "$(id -u)" = 0 ] || set -- sudo -n; exec "$@" bash -s "$SSH_CONNECTION"'
MARK = "-- collect.sh --"  # what a login script prints comes before it
SECONDS = 180  # for one host; the timeouts of its queries to the API add up to 120 s
CONNECTIONS = 32
WANTED = re.compile(r"manifests/[^./\\\x00-\x1f][^/\\\x00-\x1f]*|pki/etcd/ca\.crt|etcd\.service|etcd\.env|host\.txt")
TOKEN = re.compile(r"(?m)^ *token:|eyJhbGciOi|token[= ][a-z0-9]{6}\.[a-z0-9]{16}")
HINT = (
    "test the connection with `ssh {} sudo -n true`. If the host cannot be reached over SSH, `etcd-renumber collect "
    "--script` prints a script to run on it"
)
UNKNOWN_KEY_HINT = (
    "collect never accepts a host key. Connect to each of these hosts once with ssh, and accept the fingerprint only if "
    "it matches the output of `ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub` on the host's console"
)
CHANGED_KEY_HINT = (
    "find out whether another machine has this address. Only then remove the old key with `ssh-keygen -R`"
)

Files = dict[str, bytes]  # by path below facts/NAME


@dataclass(frozen=True)
class Hosts:
    """The hosts of a mapping whose facts are needed."""

    facts: Path  # the facts folder
    targets: dict[str, list[str]]  # the SSH targets of each host, in the order in which they are tried
    members: frozenset[str]
    workers: frozenset[str]


def hosts_of(mapping: Path) -> Hosts:
    """Return the hosts of a mapping whose new addresses may still be missing. Raises Refused if it is invalid."""
    path, data, places, problems = raw(mapping)
    if problems:
        raise Refused(*problems)
    # Only a move of the whole cluster needs the facts of workers, and only there they have addresses.
    workers = [entry for entry in data.get("workers", ()) if "old" in entry]
    targets = {}
    for entry in [*data["members"], *data.get("apiservers", ()), *workers]:
        name, old = entry["name"], entry.get("old") or entry.get("address", "")
        if name in targets:  # `plan` reports this
            continue
        targets[name] = [target for target in ssh_targets(entry.get("ssh", ()), old, entry.get("new", old)) if target]
        if not targets[name]:
            hint = "write the address after `old:`, or set `ssh:` to a name or address at which the host can be reached"
            fact = f"{name} has no old address"
            problems.append(Problem(fact, places["members"], "members", hint, code="member-address-missing"))
    if problems:
        raise Refused(*problems)
    members = frozenset(entry["name"] for entry in data["members"])
    worker_names = frozenset(entry["name"] for entry in workers) - members
    return Hosts(path.parent / data.get("facts", "facts"), targets, members, worker_names)


def fetch(
    hosts: Mapping[str, list[str]], members: Collection[str] = (), workers: Collection[str] = ()
) -> tuple[dict[str, Files], list[Problem]]:
    """Return the files of each host by name, and the problems of those that did not send them.

    The hosts are collected concurrently. A member or a worker must have the name that is expected of it.
    """
    with ThreadPoolExecutor(CONNECTIONS) as pool:
        asked = {
            name: pool.submit(_first, name, targets, name in members, name in workers)
            for name, targets in hosts.items()
        }
    answers = {name: answer.result() for name, answer in asked.items()}
    found, strangers = without_other_clusters({name: files for name, (files, its) in answers.items() if not its}, hosts)
    return found, [*(problem for _, its in answers.values() for problem in its), *strangers]


def without_other_clusters(
    found: Mapping[str, Files], hosts: Mapping[str, list[str]]
) -> tuple[dict[str, Files], list[Problem]]:
    """Leave out each host whose etcd has another CA than most others. In a tie, the first host counts."""
    cas = {name: fingerprint(files[CA].decode(errors="replace")) for name, files in found.items() if CA in files}
    strangers = [name for name, ca in cas.items() if ca != mode(cas.values())]
    problems = [
        Problem(
            f"the etcd on {name} belongs to another cluster: its CA differs from the CA of the other hosts",
            hosts[name][0],
            name,
            "correct its address or `ssh:` in the mapping",
            code="etcd-ca-differs",
        )
        for name in strangers
    ]
    return {name: files for name, files in found.items() if name not in strangers}, problems


def _first(name: str, targets: list[str], is_member: bool, is_worker: bool) -> tuple[Files, list[Problem]]:
    """Collect from the first target that is this host. Its old address may be gone, or belong to another host."""
    problems: list[Problem] = []
    for where in targets:
        try:
            files = _collect_known_host(name, where, targets[0])
        except Refused as refused:
            problems += refused.problems
            continue
        if is_worker:
            files = {ABOUT: files.get(ABOUT, b"")}
        mismatch = _other_member(name, files) if is_member else _other_node(name, files) if is_worker else None
        if mismatch is None:
            return files, []
        code, fact = mismatch
        problems.append(Problem(fact, where, name, "correct its name, address or `ssh:` in the mapping", code=code))
    return {}, problems


def _other_member(name: str, files: Files) -> tuple[str, str] | None:
    """Return a code and a fact if the host is not this member."""
    found = flags_of_etcd(files).get("name")
    # `plan` reports what is wrong with manifests in which etcd has no name.
    if found == name or (found is None and files.keys() - {ABOUT, CA}):
        return None
    if found:
        return "wrong-member-on-host", f"the etcd member on this host is named {found}, but {name} was expected"
    return "no-etcd-on-host", f"no etcd was found on the host of {name}"


def _other_node(name: str, files: Files) -> tuple[str, str] | None:
    """Return a code and a fact if the host is not this Node."""
    found = about_of(files).node_name
    if found in ("", name):
        return None
    return "worker-name-mismatch", f"the Node on this host is named {found}, but {name} was expected"


def about_of(files: Files) -> AboutHost:
    """Return the host.txt among these files."""
    return about_host(files.get(ABOUT, b"").decode(errors="replace"))


def _collect_known_host(name: str, where: str, known_as: str) -> Files:
    """Return the files of a host. Its key must be known for `where` or for the target `known_as`. Raises Refused."""
    ran = _run_script(name, where, [])
    if where != known_as and _has_rejected_key(ran) and SSH_TARGET.fullmatch(known_as):
        ran = _run_script(name, where, key_alias(known_as))
    return unpacked(_archive(ran, name, where), name, where)


def collect_at_new_address(where: str) -> Files:
    """Return the files of a host whose key is known under any name, or of THIS_MACHINE. Raises Refused."""
    name = "this machine" if where == THIS_MACHINE else where
    ran = _run_script(name, where, [])
    if _has_rejected_key(ran):
        with any_known_key(where) as options:
            again = _run_script(name, where, options)
        # The first error shows whether the key is unknown or has changed.
        ran = ran if _has_rejected_key(again) else again
    return unpacked(_archive(ran, name, where), name, where)


def _run_script(name: str, where: str, options: Sequence[str]) -> subprocess.CompletedProcess[bytes]:
    if where == THIS_MACHINE:
        words = ["sh", "-c", AS_ROOT]
    elif SSH_TARGET.fullmatch(where):
        own = shlex.split(os.environ.get("ETCD_RENUMBER_SSH", ""))
        words = [*(own or [*SSH, *options]), where, f"sh -c {shlex.quote(AS_ROOT)}"]
    else:
        fact = f"{where!r} is not a valid SSH target"
        raise Refused(Problem(fact, key=name, hint="write [USER@]HOST", code="invalid-ssh-target"))
    sent = f"echo '{MARK}'\n{script()}".encode()
    try:
        return subprocess.run(words, input=sent, capture_output=True, timeout=SECONDS, check=False)
    except subprocess.TimeoutExpired:
        fact = f"timed out after {SECONDS} s waiting for {name}"
        raise Refused(Problem(fact, where, name, HINT.format(where), code="ssh-timeout")) from None
    except OSError as error:
        fact = f"cannot run {words[0]}: {error.strerror}"
        raise Refused(Problem(fact, where, name, code="ssh-not-runnable")) from None


def _has_rejected_key(ran: subprocess.CompletedProcess[bytes]) -> bool:
    return ran.returncode != 0 and b"Host key verification failed" in ran.stderr


def _archive(ran: subprocess.CompletedProcess[bytes], name: str, where: str) -> bytes:
    """Return the archive in the script's output. Raises Refused if ssh or the script has failed."""
    if _has_rejected_key(ran):
        raise Refused(_host_key_problem(name, where, has_changed=b"IDENTIFICATION HAS CHANGED" in ran.stderr))
    if ran.returncode:
        said = ran.stderr.decode("utf-8", "replace").strip().splitlines() or [f"exit status {ran.returncode}"]
        why = re.sub(r"[^ -~]", "?", said[-1])[:300]
        fact = f"could not collect the facts of {name}: {why}"
        # collect.sh puts its name before its own errors. In that case SSH and sudo have worked.
        if why.startswith(SCRIPT) or where == THIS_MACHINE:
            raise Refused(Problem(fact, where, name, code="collect-script-failed"))
        raise Refused(Problem(fact, where, name, HINT.format(where), code="ssh-failed"))
    return ran.stdout.split(f"{MARK}\n".encode(), 1)[-1]


def _host_key_problem(name: str, where: str, has_changed: bool) -> Problem:
    if has_changed:
        fact = f"the SSH host key of {name} differs from the one in known_hosts"
        return Problem(fact, where, name, CHANGED_KEY_HINT, code="host-key-changed")
    return Problem(f"the SSH host key of {name} is not known", where, name, UNKNOWN_KEY_HINT, code="host-key-unknown")


def unpacked(archive: bytes, name: str, where: str) -> Files:
    """The files that facts have, and no other. Raises Refused for what is no such archive, and where a key is in it."""
    files: Files = {}
    try:
        with tarfile.open(fileobj=io.BytesIO(archive), mode="r:") as tar:
            for member in tar:
                path = member.name.removeprefix("./")
                if member.isreg() and WANTED.fullmatch(path) and (content := tar.extractfile(member)):
                    if member.size > LARGEST or len(files) >= 100:
                        hint = (
                            "move everything that is not a manifest out of the manifests directory: kubelet reads "
                            "every file in it"
                        )
                        raise Refused(
                            Problem(
                                f"{name} sent too many files or a file that is too large; stopped at {path}",
                                where,
                                name,
                                hint,
                                code="facts-too-large",
                            )
                        )
                    files[path] = content.read()
    except tarfile.TarError as error:
        hint = HINT.format(where)
        raise Refused(
            Problem(
                f"the output from {name} is not a tar archive: {error}", where, name, hint, code="facts-not-archive"
            )
        ) from None
    for path, text in _texts(files).items():
        is_key = has_key(files[path])
        if is_key or TOKEN.search(text):
            code, secret = ("private-key-in-facts", "private key") if is_key else ("token-in-facts", "token")
            hint = (
                "remove the secret from that file on the host, because every reviewer of the change can read the facts"
            )
            raise Refused(
                Problem(f"{path} on {name} contains a {secret}; nothing was written", where, name, hint, code=code)
            )
    return files


def passwords_in(found: Mapping[str, Files], facts: Path) -> list[Problem]:
    """Return a warning for each manifest or service file with a password. The facts contain these files unchanged."""
    return [
        Problem(
            f"this file seems to contain a password in {names}",
            str(facts / name / path),
            name,
            "share the facts only with people who may know it. `plan` reports whether it reaches the change folder",
            "warning",
            code="password-in-manifest",
        )
        for name, files in found.items()
        for path, text in _texts(files).items()
        if path not in (ABOUT, CA) and (names := secret_names(text))
    ]


def _texts(files: Files) -> dict[str, str]:
    return {path: content.decode("utf-8", "replace") for path, content in files.items()}


def flags_of_etcd(files: Files) -> Mapping[str, str]:
    """Those that a host's etcd is started with; none where it has none."""
    texts = _texts(files)
    of_unit = {path: text for path, text in texts.items() if path.startswith("etcd.")}
    if of_unit and (unit := unit_of(of_unit, "")[0]):
        return flags_of_variables(unit.variables) | parse_flags(unit.arguments)
    pods = [text for path, text in sorted(texts.items()) if path.startswith("manifests/") and is_etcd(text)]
    return environment_flags_of(container_of(pods[0])) | dict(program_flags(pods[0])) if pods else {}


def write(folder: Path, files: Files) -> int:
    """Put a host's files into its folder, take away those that it has no more; how many are other than before."""
    there = {str(p.relative_to(folder)): p for p in folder.rglob("*") if p.is_file()}
    gone = [p for path, p in there.items() if WANTED.fullmatch(path) and path not in files]
    new = {path: text for path, text in files.items() if path not in there or there[path].read_bytes() != text}
    for path in gone:
        path.unlink()
    for name, content in new.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(content)
    return len(gone) + len(new)
