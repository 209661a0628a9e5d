"""The static pods of the fake kubelet: their manifests and their processes."""

from __future__ import annotations

import hashlib
import os
import subprocess
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml

from etcd_renumber.manifests.static_pod import command_line_of, container_of, document_of, process_of_pod
from etcd_renumber.rehearsal.simulated.placeholder import program

FOLDER = Path("/etc/kubernetes/manifests")
LOGS = Path("/var/log/pods")
BIN = Path("/usr/local/bin")
# Every other program is replaced by a placeholder.
REAL_PROGRAMS = ("etcd", "sh", "bash")


@dataclass
class PodProcess:
    """A pod's process. `ticks` is its start time, which is needed because process IDs are reused."""

    pid: int
    ticks: str
    child: subprocess.Popen[bytes] | None = None
    kill_at: float = 0.0

    def is_running(self) -> bool:
        """Return whether the process exists and is not a zombie."""
        if self.child:
            self.child.poll()
        return ticks_of(self.pid) == self.ticks != ""


@dataclass(frozen=True)
class PodManifest:
    """A manifest. `uid` changes with the content and the file name. `arrival` is higher for a newer file."""

    uid: str
    file: str
    text: str
    arrival: int


def stat_of(pid: int) -> list[str]:
    """Return the fields of /proc/PID/stat from the state on, or only the state X if the process does not exist."""
    try:
        return Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
    except OSError:
        return ["X"]


def ticks_of(pid: int) -> str:
    """Return the start time of a process in ticks, or "" if it does not exist or is a zombie."""
    fields = stat_of(pid)
    return "" if fields[0] in "ZX" else fields[19]


class ManifestFolder:
    """The folder as kubelet reads it. Hidden files are ignored. Of two files for one pod, the newer one counts."""

    def __init__(self) -> None:
        self.known: dict[str, tuple[str, str, PodManifest]] = {}
        self.count = 0

    def read(self) -> dict[str, PodManifest]:
        """Return the manifests by the name of their pod."""
        paths = {p.name: p for p in sorted(FOLDER.glob("*")) if not p.name.startswith(".") and p.is_file()}
        for removed in self.known.keys() - paths.keys():
            del self.known[removed]
        for file, path in paths.items():
            try:
                text = path.read_text(encoding="utf-8")
                if file in self.known and self.known[file][0] == text:
                    continue
                name = str(document_of(text)["metadata"]["name"])
                process_of_pod(text)
            except (OSError, ValueError, KeyError, TypeError, yaml.YAMLError):
                # The file is incomplete or is not a pod. Its previous content stays in effect.
                continue
            arrival = self.known[file][2].arrival if file in self.known else self.count
            self.count += 1
            uid = hashlib.sha256(f"{file}\n{text}".encode()).hexdigest()[:16]
            self.known[file] = (text, name, PodManifest(uid, file, text, arrival))
        newest = sorted(self.known.values(), key=lambda entry: entry[2].arrival)
        return {name: manifest for _, name, manifest in newest}


def start_pod(manifest: PodManifest) -> PodProcess:
    """Start the pod's main container as a process, with exactly the arguments and environment of the manifest."""
    main_process = process_of_pod(manifest.text)
    spec = document_of(manifest.text)["spec"]
    container = container_of(manifest.text)
    argv = list(main_process.argv) or command_line_of(container) or [container["name"]]
    for volume in spec.get("volumes") or ():
        create_host_path(volume.get("hostPath") or {})
    executable = program_of(Path(argv[0]).name)
    env = {e["name"]: str(e.get("value", "")) for e in container.get("env") or ()}
    LOGS.mkdir(parents=True, exist_ok=True)
    with open(LOGS / f"{container['name']}.log", "ab") as log:
        child = subprocess.Popen(
            argv,
            executable=executable,
            env={"PATH": os.environ["PATH"]} | env,
            cwd="/",
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            start_new_session=True,
        )
    return PodProcess(child.pid, ticks_of(child.pid), child)


def program_of(name: str) -> Path:
    """Return the executable for a program name: the real etcd or shell, or else a placeholder."""
    if name in REAL_PROGRAMS:
        return BIN / name if name == "etcd" else Path("/bin") / name
    if not (BIN / name).exists():
        (BIN / name).write_bytes(program())
        (BIN / name).chmod(0o755)
    return BIN / name


def create_host_path(volume: dict[str, Any]) -> None:
    """Create a volume of type DirectoryOrCreate or FileOrCreate, except below the read-only /usr."""
    path = Path(volume.get("path", "/"))
    kind = volume.get("type", "")
    if path.is_relative_to("/usr") or not kind.endswith("OrCreate"):
        return
    folder = path if kind == "DirectoryOrCreate" else path.parent
    folder.mkdir(parents=True, exist_ok=True)
    if kind == "FileOrCreate":
        path.touch()
