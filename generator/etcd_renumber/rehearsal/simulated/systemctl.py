"""The output and exit statuses of systemctl 252, for the commands that runbooks use on kubelet and etcd."""

from __future__ import annotations

from dataclasses import dataclass, field

from etcd_renumber.rehearsal.simulated.etcd_service import EtcdService
from etcd_renumber.rehearsal.simulated.kubelet_service import FOLDER, KubeletService, read_drop_ins

VERBS = ("start", "stop", "restart", "is-active", "is-enabled", "show", "daemon-reload", "reset-failed")
# This file exists on a host that runs only etcd.
NO_KUBELET = FOLDER / "no-kubelet"
NOT_FOUND = {"Restart": "no", "MainPID": "0", "LoadState": "not-found", "ActiveState": "inactive", "SubState": "dead"}

Service = KubeletService | EtcdService
# The exit status, the lines of standard output and the lines of standard error.
Reply = tuple[int, list[str], list[str]]


@dataclass
class SystemctlArguments:
    """A parsed command line. `flags` are the options without a value."""

    verb: str = ""
    name: str = ""
    properties: list[str] = field(default_factory=list)
    flags: set[str] = field(default_factory=set)


def run_systemctl(argv: list[str], kubelet: KubeletService, etcd_services: dict[str, EtcdService]) -> Reply:
    """Run a systemctl command."""
    arguments = _parse(argv)
    verb = arguments.verb
    if verb not in VERBS:
        return 1, [], [f"Unknown command verb '{verb}'."]
    if verb == "daemon-reload":
        kubelet.environment = read_drop_ins()
        for etcd in etcd_services.values():
            etcd.reload()
        return 0, [], []

    unit = f"{arguments.name.removesuffix('.service')}.service"
    service: Service | None = etcd_services.get(unit)
    if unit == "kubelet.service" and not NO_KUBELET.exists():
        service = kubelet
    if verb == "show":
        return _show(service, arguments)
    if verb in ("is-active", "is-enabled"):
        return _query(service, arguments)
    if service is None:
        return 5, [], [f"Failed to {verb} {unit}: Unit {unit} not {'loaded' if verb == 'stop' else 'found'}."]
    return _control(service, arguments)


def _parse(argv: list[str]) -> SystemctlArguments:
    arguments = SystemctlArguments()
    positional = []
    remaining = iter(argv)
    for argument in remaining:
        if argument in ("-p", "--property", "-P"):
            arguments.properties += next(remaining, "").split(",")
            if argument == "-P":
                arguments.flags.add("--value")
        elif argument.startswith(("--property=", "-p")):
            arguments.properties += argument.removeprefix("--property=").removeprefix("-p").split(",")
        elif argument.startswith("-"):
            arguments.flags.add(argument)
        else:
            positional.append(argument)
    arguments.verb, arguments.name = (*positional, "", "")[:2]
    return arguments


def _show(service: Service | None, arguments: SystemctlArguments) -> Reply:
    """Return the properties in systemd's order, which does not depend on the order of the options."""
    properties = service.properties() if service else NOT_FOUND | {"Id": arguments.name}
    lines = []
    for name, value in properties.items():
        if not arguments.properties or name in arguments.properties:
            lines.append(value if "--value" in arguments.flags else f"{name}={value}")
    return 0, lines, []


def _query(service: Service | None, arguments: SystemctlArguments) -> Reply:
    if service is None:
        state = "inactive" if arguments.verb == "is-active" else "not-found"
        status = 4
    else:
        state = service.active if arguments.verb == "is-active" else "enabled"
        status = 0 if state in ("active", "enabled") else 3
    is_quiet = bool(arguments.flags & {"-q", "--quiet"})
    return status, [] if is_quiet else [state], []


def _control(service: Service, arguments: SystemctlArguments) -> Reply:
    if arguments.verb == "reset-failed" and isinstance(service, EtcdService):
        service.failed = False
    if arguments.verb in ("stop", "restart"):
        service.stop()
    if arguments.verb not in ("start", "restart"):
        return 0, [], []
    if isinstance(service, KubeletService):
        # The real systemctl has no such option. The cluster's bootstrap uses it.
        service.start(at_once="--at-once" in arguments.flags)
        return 0, [], []
    wait = "--no-block" not in arguments.flags
    service.start(wait)
    if wait and not service.ready:
        return 1, [], [f"Job for {service.name} failed."]
    return 0, [], []
