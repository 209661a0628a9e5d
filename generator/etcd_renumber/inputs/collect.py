"""Collects the facts of hosts over SSH.

collect.sh runs on each host and sends a tar archive. Only the expected files are taken from it.
"""

from __future__ import annotations

import io
import re
import subprocess
import tarfile
from collections.abc import Callable, Collection, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import cache, partial
from pathlib import Path
from statistics import mode

from etcd_renumber.assets import template
from etcd_renumber.inputs import limits
from etcd_renumber.inputs.facts import HOST_FILE, has_private_key
from etcd_renumber.inputs.known_keys import any_known_key, key_alias
from etcd_renumber.inputs.mapping import read_plain_mapping
from etcd_renumber.inputs.root_shell import THIS_MACHINE as THIS_MACHINE
from etcd_renumber.inputs.root_shell import Result, demands_password, run_as_root
from etcd_renumber.manifests.etcd import environment_flags_of, flags_of_variables, is_etcd, parse_flags, program_flags
from etcd_renumber.manifests.pod_schema import is_pod
from etcd_renumber.manifests.secrets import secret_names
from etcd_renumber.manifests.static_pod import container_of, process_of_pod
from etcd_renumber.manifests.systemd_service import unit_of
from etcd_renumber.model.addresses import ssh_targets
from etcd_renumber.model.checksums import fingerprint
from etcd_renumber.model.endpoint_drivers import ENDPOINT_READERS
from etcd_renumber.model.fact_lines import printable
from etcd_renumber.model.host_facts import HostFacts, parse_host_facts
from etcd_renumber.model.mapping_types import SSH_TARGET
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.model.reference_rules import rules_text
from etcd_renumber.plugins.registry import PLUGIN_DEVICES, PLUGIN_RANGE_QUERIES, PLUGIN_VARIABLES, PLUGINS_BY_LABEL

SCRIPT = "collect.sh"
CA = "pki/etcd/ca.crt"
PROBE_OPTIONS = ("-oConnectTimeout=2",)
# Separates the output of login scripts from the archive.
OUTPUT_MARKER = "-- collect.sh --"
# For one host. The timeouts of its queries to the API add up to 120 s.
TIMEOUT_SECONDS = 180
# In addition, for the search for references.
SEARCH_SECONDS = 360
CONNECTIONS = 32
EXPECTED_FILE = re.compile(
    r"manifests/[^./\\\x00-\x1f][^/\\\x00-\x1f]*|pki/etcd/ca\.crt|etcd\.service|etcd\.env|host\.txt"
)
TOKEN = re.compile(r"(?m)^ *token:|eyJhbGciOi|token[= ][a-z0-9]{6}\.[a-z0-9]{16}")
SSH_HINT = (
    "test the connection with `ssh {} sudo -n true`. If the host cannot be reached over SSH, `etcd-renumber collect "
    "--script` prints a script to run on it"
)
PASSWORD_HINT = "run this command in a terminal to type a password, or set ETCD_RENUMBER_PASSWORD_FD"
REPLACED_KEY_HINT = "cloud-init replaces the keys of a new instance, such as after a change of the address in Proxmox"
UNKNOWN_KEY_HINT = (
    "collect never accepts a host key. Connect to each of these hosts once with ssh, and accept the fingerprint only "
    "if it matches the output of `ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub` on the host's console. "
    f"{REPLACED_KEY_HINT}"
)
CHANGED_KEY_HINT = (
    "find out whether another machine has this address. Only then remove the old key with `ssh-keygen -R`. "
    f"{REPLACED_KEY_HINT}"
)

Files = dict[str, bytes]  # by path below facts/NAME
SCRIPT_PARTS = (
    "main",
    "copies",
    "host",
    "files",
    "network",
    "provisioners",
    "endpoint",
    "processes",
    "etcd",
    "cluster",
    "recovery",
    "references",
    "settings",
    "output",
)
# The runbook searches and reads files with the same code.
LIBRARY_PARTS = (
    "lib/core/addresses.sh",
    "lib/core/spans.sh",
    "lib/network/formats.sh",
    "lib/network/profile_queries.sh",
    "lib/references/scanner.sh",
    "lib/references/search.sh",
    *ENDPOINT_READERS,
)
SCRIPT_END = '# This must be the last line: over SSH, bash reads the script from stdin.\nmain "$@"\n'


@dataclass(frozen=True)
class Hosts:
    """The hosts of a mapping whose facts are needed."""

    facts: Path  # the facts folder
    targets: dict[str, list[str]]  # the SSH targets of each host, in the order in which they are tried
    members: frozenset[str]
    workers: frozenset[str]  # with the control plane nodes that have no member


def hosts_of(mapping: Path) -> Hosts:
    """Return the hosts of a mapping whose new addresses may still be missing. Raises Refused if it is invalid."""
    path, data, places, problems = read_plain_mapping(mapping)
    if problems:
        raise Refused(*problems)
    # Only a move of the whole cluster needs the facts of workers, and only there they have addresses.
    workers = [entry for key in ("control_plane", "workers") for entry in data.get(key, ()) if "old" in entry]
    targets = {}
    for entry in [*data["members"], *data.get("apiservers", ()), *workers]:
        name = entry["name"]
        old = entry.get("old") or entry.get("address", "")
        # `plan` reports a repeated name.
        if name in targets:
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
        futures = {
            name: pool.submit(_collect_host, name, targets, name in members, name in workers)
            for name, targets in hosts.items()
        }
    results = {name: future.result() for name, future in futures.items()}
    collected, ca_problems = without_other_clusters(
        {name: files for name, (files, host_problems) in results.items() if not host_problems}, hosts
    )
    return collected, [*(problem for _, host_problems in results.values() for problem in host_problems), *ca_problems]


def without_other_clusters(
    collected: Mapping[str, Files], hosts: Mapping[str, list[str]]
) -> tuple[dict[str, Files], list[Problem]]:
    """Leave out each host whose etcd has another CA than most others. In a tie, the first host counts."""
    cas = {name: fingerprint(files[CA].decode(errors="replace")) for name, files in collected.items() if CA in files}
    foreign_hosts = [name for name, ca in cas.items() if ca != mode(cas.values())]
    problems = [
        Problem(
            f"the etcd on {name} belongs to another cluster: its CA differs from the CA of the other hosts",
            hosts[name][0],
            name,
            "correct its address or `ssh:` in the mapping",
            code="etcd-ca-differs",
        )
        for name in foreign_hosts
    ]
    return {name: files for name, files in collected.items() if name not in foreign_hosts}, problems


def _collect_host(name: str, targets: list[str], is_member: bool, is_worker: bool) -> tuple[Files, list[Problem]]:
    """Collect from the first target that is this host. Its old address may be gone, or belong to another host."""
    problems: list[Problem] = []
    for target in targets:
        try:
            files = _collect_known_host(name, target, targets[0])
        except Refused as refused:
            problems += refused.problems
            continue
        if is_worker and about_of(files).role != "control-plane":
            files = {HOST_FILE: files.get(HOST_FILE, b"")}
        mismatch = None
        if is_member:
            mismatch = _member_mismatch(name, files)
        elif is_worker:
            mismatch = _node_mismatch(name, files)
        if mismatch is None:
            return files, []
        code, fact = mismatch
        problems.append(Problem(fact, target, name, "correct its name, address or `ssh:` in the mapping", code=code))
    return {}, problems


def _member_mismatch(name: str, files: Files) -> tuple[str, str] | None:
    """Return a code and a fact if the host is not this member."""
    actual_name = flags_of_etcd(files).get("name")
    # `plan` reports what is wrong with manifests in which etcd has no name.
    if actual_name == name or (actual_name is None and files.keys() - {HOST_FILE, CA}):
        return None
    if actual_name:
        return "wrong-member-on-host", f"the etcd member on this host is named {actual_name}, but {name} was expected"
    return "no-etcd-on-host", f"no etcd was found on the host of {name}"


def _node_mismatch(name: str, files: Files) -> tuple[str, str] | None:
    """Return a code and a fact if the host is not this Node."""
    actual_name = about_of(files).node_name
    if actual_name in ("", name):
        return None
    return "worker-name-mismatch", f"the Node on this host is named {actual_name}, but {name} was expected"


def about_of(files: Files) -> HostFacts:
    """Return the host.txt among these files."""
    return parse_host_facts(files.get(HOST_FILE, b"").decode(errors="replace"))


def _collect_known_host(name: str, target: str, known_as: str) -> Files:
    """Return the files of a host. Its key must be known for `where` or for the target `known_as`. Raises Refused."""
    seconds = TIMEOUT_SECONDS + SEARCH_SECONDS
    result = _run_with_key_options(name, target, [], collect_script_text(), seconds)
    if target != known_as and _has_rejected_key(result) and SSH_TARGET.fullmatch(known_as):
        result = _run_with_key_options(name, target, key_alias(known_as), collect_script_text(), seconds)
    return unpack_archive(_archive(result, name, target), name, target)


def collect_at_new_address(
    target: str, with_references: bool = False, is_probe: bool = False, guessed_for: Sequence[str] | None = None
) -> Files:
    """Return the files of a host whose key is known under any name, or of THIS_MACHINE. Raises Refused.

    A probe gives up sooner, because no host is expected at that address.
    """
    arguments = "" if with_references else 'set -- "${1-}" --no-references\n'
    seconds = TIMEOUT_SECONDS + (SEARCH_SECONDS if with_references else 0)
    options = PROBE_OPTIONS if is_probe else ()
    archive = run_at_new_address(target, arguments + collect_script_text(), seconds, options, guessed_for)
    return unpack_archive(archive, _name_of(target), target)


def run_at_new_address(
    target: str, script: str, seconds: int, options: Sequence[str] = (), guessed_for: Sequence[str] | None = None
) -> bytes:
    """Run a script as root on such a host, and return its output. Raises Refused.

    Any machine can be at a guessed address. It gets the password only if its key is known for one of `guessed_for`.
    """
    name = _name_of(target)
    try_login = partial(run_at_new_address, target, "", seconds, options) if guessed_for is None else None
    result = _run_script(name, target, options, script, seconds, try_login)
    if _has_rejected_key(result):
        with any_known_key(target) as key_options:
            retry = _run_script(name, target, [*options, *key_options], script, seconds, try_login)
        # The first error shows whether the key is unknown or has changed.
        result = result if _has_rejected_key(retry) else retry
    if guessed_for and demands_password(result):
        for known_as in guessed_for:
            # An existing connection would be used without a check of the key.
            key_options = ["-oControlPath=none", *key_alias(known_as)]
            result = _run_with_key_options(name, target, [*options, *key_options], script, seconds)
            if not _has_rejected_key(result):
                break
    return _archive(result, name, target)


def _name_of(target: str) -> str:
    return "this machine" if target == THIS_MACHINE else target


def _run_with_key_options(name: str, target: str, options: Sequence[str], script: str, seconds: int) -> Result:
    """Run a script on a host that may get the password if these options of ssh accept its key."""
    try_login = partial(_run_with_key_options, name, target, options, "", seconds)
    return _run_script(name, target, options, script, seconds, try_login)


def _run_script(
    name: str, target: str, options: Sequence[str], script: str, seconds: int, try_login: Callable[[], object] | None
) -> Result:
    if target != THIS_MACHINE and not SSH_TARGET.fullmatch(target):
        fact = f"{target!r} is not a valid SSH target"
        raise Refused(Problem(fact, key=name, hint="write [USER@]HOST", code="invalid-ssh-target"))
    try:
        return run_as_root(target, options, f"echo '{OUTPUT_MARKER}'\n{script}".encode(), seconds, try_login)
    except subprocess.TimeoutExpired:
        fact = f"timed out after {seconds} s waiting for {name}"
        raise Refused(Problem(fact, target, name, SSH_HINT.format(target), code="ssh-timeout")) from None
    except OSError as error:
        fact = f"cannot run {error.filename}: {error.strerror}"
        raise Refused(Problem(fact, target, name, code="ssh-not-runnable")) from None


def _has_rejected_key(result: Result) -> bool:
    return result.returncode != 0 and b"Host key verification failed" in result.stderr


def _archive(result: Result, name: str, target: str) -> bytes:
    """Return the archive in the script's output. Raises Refused if ssh or the script has failed."""
    if _has_rejected_key(result):
        raise Refused(_host_key_problem(name, target, has_changed=b"IDENTIFICATION HAS CHANGED" in result.stderr))
    if result.returncode:
        error_lines = result.stderr.decode("utf-8", "replace").strip().splitlines() or [
            f"exit status {result.returncode}"
        ]
        reason = printable(error_lines[-1])
        fact = f"could not collect the facts of {name}: {reason}"
        # collect.sh puts its name before its own errors. In that case SSH and sudo have worked.
        if reason.startswith(SCRIPT) or target == THIS_MACHINE:
            raise Refused(Problem(fact, target, name, code="collect-script-failed"))
        hint = PASSWORD_HINT if demands_password(result) else SSH_HINT.format(target)
        raise Refused(Problem(fact, target, name, hint, code="ssh-failed"))
    return result.stdout.split(f"{OUTPUT_MARKER}\n".encode(), 1)[-1]


def _host_key_problem(name: str, target: str, has_changed: bool) -> Problem:
    if has_changed:
        fact = f"the SSH host key of {name} differs from the one in known_hosts"
        return Problem(fact, target, name, CHANGED_KEY_HINT, code="host-key-changed")
    return Problem(f"the SSH host key of {name} is not known", target, name, UNKNOWN_KEY_HINT, code="host-key-unknown")


def unpack_archive(archive: bytes, name: str, target: str) -> Files:
    """Return the expected files in an archive. Raises Refused if it is invalid, too large or contains a secret."""
    files: Files = {}
    try:
        with tarfile.open(fileobj=io.BytesIO(archive), mode="r:") as tar:
            for member in tar:
                path = member.name.removeprefix("./")
                if member.isreg() and EXPECTED_FILE.fullmatch(path) and (content := tar.extractfile(member)):
                    if member.size > limits.FILE_BYTES or len(files) >= 100:
                        hint = (
                            "move everything that is not a manifest out of the manifests directory: kubelet reads "
                            "every file in it"
                        )
                        raise Refused(
                            Problem(
                                f"{name} sent too many files or a file that is too large; stopped at {path}",
                                target,
                                name,
                                hint,
                                code="facts-too-large",
                            )
                        )
                    files[path] = content.read()
    except tarfile.TarError as error:
        hint = SSH_HINT.format(target)
        raise Refused(
            Problem(
                f"the output from {name} is not a tar archive: {error}", target, name, hint, code="facts-not-archive"
            )
        ) from None
    for path, text in _texts(files).items():
        is_key = has_private_key(files[path])
        if is_key or TOKEN.search(text):
            code, secret = ("private-key-in-facts", "private key") if is_key else ("token-in-facts", "token")
            hint = (
                "remove the secret from that file on the host, because every reviewer of the change can read the facts"
            )
            raise Refused(
                Problem(f"{path} on {name} contains a {secret}; nothing was written", target, name, hint, code=code)
            )
    return files


def passwords_in(collected: Mapping[str, Files], facts: Path) -> list[Problem]:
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
        for name, files in collected.items()
        for path, text in _texts(files).items()
        if path not in (HOST_FILE, CA) and (names := secret_names(text))
    ]


def _texts(files: Files) -> dict[str, str]:
    return {path: content.decode("utf-8", "replace") for path, content in files.items()}


def flags_of_etcd(files: Files) -> Mapping[str, str]:
    """Return the flags with which the host's etcd is started, or no flags if it has no etcd."""
    texts = _texts(files)
    of_unit = {path: text for path, text in texts.items() if path.startswith("etcd.")}
    if of_unit and (unit := unit_of(of_unit, "")[0]):
        return flags_of_variables(unit.variables) | parse_flags(unit.arguments)
    pods = [text for path, text in sorted(texts.items()) if path.startswith("manifests/") and is_etcd(text)]
    return environment_flags_of(container_of(pods[0])) | dict(program_flags(pods[0])) if pods else {}


def flags_of_api_server(files: Files) -> Mapping[str, str]:
    """Return the flags of the host's kube-apiserver, or no flags if it has none."""
    manifests = (text for path, text in sorted(_texts(files).items()) if path.startswith("manifests/"))
    pods = [text for text in manifests if is_pod(text) and process_of_pod(text).name == "kube-apiserver"]
    return program_flags(pods[0]) if pods else {}


def write(folder: Path, files: Files) -> int:
    """Update a host's folder, and remove facts that the host no longer has. Return the number of changed files."""
    existing = {str(p.relative_to(folder)): p for p in folder.rglob("*") if p.is_file()}
    obsolete = [p for path, p in existing.items() if EXPECTED_FILE.fullmatch(path) and path not in files]
    changed = {
        path: text for path, text in files.items() if path not in existing or existing[path].read_bytes() != text
    }
    for path in obsolete:
        path.unlink()
    for name, content in changed.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(content)
    return len(obsolete) + len(changed)


@cache
def collect_script_text() -> str:
    """Return the text of collect.sh, which is joined from the files in templates/collect/."""
    parts = [*(f"collect/{part}.sh" for part in SCRIPT_PARTS), *LIBRARY_PARTS]
    rules = f"reference_rules() {{\n  cat <<'END'\n{rules_text()}END\n}}\n"
    plugins = (
        f"readonly PLUGIN_LABELS='{' '.join(PLUGINS_BY_LABEL)}'\n"
        f"readonly PLUGIN_DEVICES='{PLUGIN_DEVICES}'\n"
        f"readonly PLUGIN_VARIABLES='{PLUGIN_VARIABLES}'\n"
        f"readonly PLUGIN_RANGE_QUERIES='{PLUGIN_RANGE_QUERIES}'\n"
    )
    return "\n".join([*map(template, parts), rules, plugins, SCRIPT_END])
