"""A complete Kubernetes cluster on this machine, for trying runbooks by hand. See docs/lab.md."""

from __future__ import annotations

import os
import signal
import sys
import threading
from enum import Enum
from pathlib import Path
from typing import Annotated, cast, get_args

import typer

from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.rehearsal.kubeadm import acceptance, bring_up, holder, manual_steps, releases, requirements
from etcd_renumber.rehearsal.kubeadm import spec as specs
from etcd_renumber.rehearsal.kubeadm.applications import layout, workloads
from etcd_renumber.rehearsal.kubeadm.cluster import ADMIN_CONF, LabCluster
from etcd_renumber.rehearsal.kubeadm.external_addons import addon_problems
from etcd_renumber.rehearsal.kubeadm.load import ApiLoad
from etcd_renumber.rehearsal.kubeadm.machine import Machine
from etcd_renumber.rehearsal.kubeadm.probes import Probes
from etcd_renumber.rehearsal.kubeadm.programs import programs_for
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec
from etcd_renumber.rehearsal.lab.host import ROOT_ENVIRONMENT

PROGRAM = "python -m etcd_renumber.rehearsal.kubeadm"
MOST_WORKERS = 200  # their addresses run from 192.168.100.51 upwards
PASS_THROUGH = {"allow_interspersed_args": False}
Name = Annotated[str, typer.Option(help="The cluster's name, if several run at a time.")]
Applications = Annotated[bool, typer.Option(help="Include MetalLB, a webhook, a name server and their workloads.")]
Command = Annotated[list[str] | None, typer.Argument(help="The command. The default is a shell.")]
Endpoint = Enum("Endpoint", {name: name for name in get_args(specs.Endpoint)})  # type: ignore[misc]
Action = Enum("Action", {name: name for name in ("add", "remove", "replace")})  # type: ignore[misc]

app = typer.Typer(help=__doc__, add_completion=False, pretty_exceptions_enable=False, no_args_is_help=True)


def print_line(line: str) -> None:
    """Print a line at once, in one piece, because several threads report their progress."""
    print(f"{line}\n", end="", flush=True)


@app.command()
def up(
    version: Annotated[str, typer.Option(help="The Kubernetes version.")] = ClusterSpec.version,
    endpoint: Annotated[Endpoint, typer.Option(help="The control plane endpoint.")] = Endpoint["vip"],
    control_planes: Annotated[int | None, typer.Option(min=1, max=9, help="Default: 3, or 1 with no endpoint.")] = None,
    workers: Annotated[int, typer.Option(min=0, max=MOST_WORKERS)] = 2,
    node_ip: Annotated[bool, typer.Option(help="Give kubelet --node-ip.")] = True,
    etcd_service: Annotated[bool, typer.Option(help="Run etcd as a systemd service.")] = False,
    docker: Annotated[bool, typer.Option(help="Use Docker instead of containerd.")] = False,
    applications: Applications = False,
    network_plugin: Annotated[Path | None, typer.Option(help="An add-on's directory that replaces flannel.")] = None,
    kube_proxy: Annotated[bool, typer.Option(help="Install kube-proxy. A network plugin may replace it.")] = True,
    addon: Annotated[list[Path] | None, typer.Option(help="A directory with image archives and manifests.")] = None,
    name: Name = "cluster",
) -> None:
    """Start a cluster. It runs until `down`."""
    spec = ClusterSpec(
        version,
        specs.moving_masters(1, control_planes or (1 if endpoint.value == "none" else 3)),
        endpoint=cast(specs.Endpoint, endpoint.value),
        node_ip=node_ip,
        workers=tuple(specs.worker(number + 1, moves=True) for number in range(workers)),
        etcd_service=etcd_service,
        docker=docker,
        applications=applications,
        network_plugin=str(network_plugin.resolve()) if network_plugin else "",
        kube_proxy=kube_proxy,
        addons=tuple(str(directory.resolve()) for directory in addon or ()),
        new_vip="192.168.110.5" if endpoint.value in specs.VIP_PORTS else "",
    )
    _check(spec)
    requirements.check()
    holder.up(spec, name, print_line)
    for node in spec.machines:
        print_line(f"  {node.name:10} {node.old}")
    print_line(f"API: {spec.control_plane_endpoint or spec.nodes[0].old}")
    print_line(f"Next: {sys.executable} -m {__package__} --help. To remove the cluster: make cluster-down")


def _check(spec: ClusterSpec) -> None:
    problems = addon_problems(spec)
    if spec.version not in releases.versions():
        hint = f"choose one of {', '.join(releases.versions())}"
        problems.append(
            Problem(f"Kubernetes {spec.version} is not available", hint=hint, code="kubernetes-version-unknown")
        )
    elif spec.docker and spec.minor >= (1, 24):
        problems.append(
            Problem(
                f"kubelet {spec.version} does not support Docker",
                hint="add --version 1.20.3",
                code="docker-unsupported",
            )
        )
    else:
        problems += layout.topology_problems(spec)
    if spec.endpoint == "none" and len(spec.nodes) > 1:
        fact = f"kubeadm cannot join {len(spec.nodes)} control plane nodes without an endpoint"
        problems.append(
            Problem(fact, hint="choose another --endpoint, or --control-planes 1", code="endpoint-required")
        )
    if problems:
        raise Refused(*problems)


@app.command()
def down(name: Name = "cluster") -> None:
    """Remove the cluster."""
    print_line("The cluster has been removed." if holder.down(name) else "No cluster was running.")


@app.command()
def prepare(
    version: Annotated[str, typer.Option(help="The Kubernetes version.")] = ClusterSpec.version,
    applications: Applications = False,
) -> None:
    """Download and build everything that a cluster needs, without starting one."""
    _check(ClusterSpec(version))
    requirements.check()
    programs_for(ClusterSpec(version, applications=applications), print_line)


@app.command(context_settings=PASS_THROUGH)
def enter(host: str, command: Command = None, name: Name = "cluster") -> None:
    """Run a command as root on a node."""
    machine = _machine(holder.attach(name), host)
    environment = ROOT_ENVIRONMENT | {"TERM": os.environ.get("TERM", "dumb"), "KUBECONFIG": ADMIN_CONF}
    argv = [*machine.enter(), *(command or ["bash"])]
    os.execvpe(argv[0], argv, environment)


@app.command(context_settings=PASS_THROUGH)
def workstation(command: Command = None, name: Name = "cluster") -> None:
    """Run a command of this machine with ssh access to the nodes, such as `etcd-renumber collect`."""
    argv = [*holder.attach(name).workstation.enter(), *(command or ["bash"])]
    os.execvp(argv[0], argv)


@app.command()
def address(
    host: str,
    action: Action,
    old: str,
    new: str,
    name: Name = "cluster",
    lab: Annotated[int | None, typer.Option(hidden=True)] = None,
) -> None:
    """Change a node's address, now and for its next boot. On the workstation, this is `lab-address`."""
    cluster = bring_up.attach_cluster(lab) if lab else holder.attach(name)
    manual_steps.change_address(cluster, _machine(cluster, host).name, action.value, old, new)


@app.command()
def power(host: str, on: Annotated[bool, typer.Option("--on/--off")], name: Name = "cluster") -> None:
    """Cut a node's power, or boot it."""
    machine = _machine(holder.attach(name), host)
    if on:
        machine.up()
    else:
        machine.down()


@app.command()
def retire(name: Name = "cluster") -> None:
    """Remove the gateway, and with it the name server, from the old subnet."""
    cluster = holder.attach(name)
    cluster.retire_subnet(cluster.spec.subnets[0])


@app.command()
def renumber(
    keep_name_server: Annotated[bool, typer.Option(help="Leave the old name server configured.")] = False,
    name: Name = "cluster",
) -> None:
    """Retire the old subnet and reboot every node with its new address alone, for trying `recover`."""
    retire(name)
    manual_steps.boot_with_addresses(holder.attach(name), keep_name_server=keep_name_server)


@app.command()
def hide_reference(name: Name = "cluster") -> None:
    """Add a Deployment that needs a node's old address, which it reads from a Secret."""
    cluster = holder.attach(name)
    if not cluster.spec.applications:
        hint = "start it with: make cluster APPLICATIONS=yes"
        raise Refused(Problem(f"the cluster '{name}' has no applications", hint=hint, code="lab-applications-missing"))
    workloads.add_hidden_reference(cluster)


@app.command()
def status(name: Name = "cluster") -> None:
    """List every DaemonSet, path and application that does not work now."""
    found = acceptance.current_problems(holder.attach(name))
    for check, problems in found.items():
        for problem in problems:
            print_line(f"{check}: {problem}")
    if found:
        raise typer.Exit(1)
    print_line("No problem was found.")


@app.command()
def probe(name: Name = "cluster") -> None:
    """Run the probes and the API writers until Ctrl-C, then print the result."""
    cluster = holder.attach(name)
    interrupted = threading.Event()
    with Probes(cluster) as probes, ApiLoad(cluster, pause=0.1) as load:
        for number in (signal.SIGINT, signal.SIGTERM):
            signal.signal(number, lambda *_: interrupted.set())
        print_line("Probing. Press Ctrl-C to stop.")
        interrupted.wait()
    print_line(f"{probes.summary()}\nAPI writes: {len(load.lost())} lost, {load.summary()}")


@app.command()
def accept(name: Name = "cluster") -> None:
    """Run the acceptance check. It reboots every node."""
    cluster = holder.attach(name)
    cluster.report = print_line
    acceptance.accept(cluster)


@app.command(hidden=True)
def hold(spec: str, name: Name = "cluster") -> None:
    """Own a cluster. `up` runs this in the background."""
    holder.hold(specs.from_json(spec), name, print_line)


def _machine(cluster: LabCluster, host: str) -> Machine:
    machines = {**cluster.hosts, "gateway": cluster.gateway}
    if host not in machines:
        raise Refused(
            Problem(
                f"there is no node called {host}", hint=f"choose one of {', '.join(machines)}", code="unknown-lab-node"
            )
        )
    return machines[host]


def main() -> None:
    """Run a command. Exit with status 2 for bad input or a missing requirement, and 1 if the cluster fails."""
    try:
        app(prog_name=PROGRAM)
    except Refused as refused:
        for problem in refused.problems:
            place = f"{problem.place}: " if problem.place else ""
            print(f"{place}{problem.fact} [{problem.code}]\nhint: {problem.hint}", file=sys.stderr)
        sys.exit(2)
    except (RuntimeError, TimeoutError, ValueError) as error:
        sys.exit(str(error))


if __name__ == "__main__":
    main()
