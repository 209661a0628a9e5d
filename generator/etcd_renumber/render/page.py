"""RUNBOOK.md: the page that a change board signs and an operator follows."""

from __future__ import annotations

import re
from ipaddress import ip_network

from etcd_renumber import __version__
from etcd_renumber.methods.rolling import RESTART_DURATION
from etcd_renumber.model.addresses import Address, is_loopback, url_of
from etcd_renumber.model.change import Change, UnchangedValue
from etcd_renumber.model.checksums import sha256
from etcd_renumber.model.mapping import Mapping
from etcd_renumber.model.quorum import describe_write_pause, quorum_and_tolerance_of
from etcd_renumber.render.environment import environment
from etcd_renumber.render.library import release_checksum
from etcd_renumber.render.markdown import code, escape_cell, escape_cells, escape_text, join_names, shell_word
from etcd_renumber.render.page_actions import sensitive_actions
from etcd_renumber.render.page_cluster import cluster_move
from etcd_renumber.render.page_stages import shown_stages
from etcd_renumber.render.page_steps import takes_snapshot
from etcd_renumber.render.references import references_page
from etcd_renumber.render.runbooks import path_of

# Estimates in seconds for a slow machine. `python -m bench change` measures the steps of a member.
DURATIONS = {"member": 70, "worker": 15, "api_server": 40, "undo": 30, "etcd_down": 3, "api_down": 17, "write_gap": 0.3}

# The shortest prefix that an address must share with an old address to count as being in its network.
NEIGHBOUR_PREFIX = {4: 24, 6: 64}

HTTPS_PORT = 443

FIRST_POD_DELAY_SECONDS = 11
# Matches: kube-apiserver:v1.20.2
UP_TO_1_20 = re.compile(r"kube-apiserver.*:v1\.(1[0-9]|20)\..*")
# A kubelet is at most three minor versions older than the API server. Matches: kube-apiserver:v1.34.3
EXCLUDES_KUBELET_1_30 = re.compile(r"kube-apiserver.*:v1\.(3[4-9]|[4-9][0-9])\..*")
# Matches: image: k8s.gcr.io/etcd:3.4.13-0
IMAGE = re.compile(r"""(?m)^[ -]*image: *["']?(?:\S*/)?((?:etcd|kube-apiserver)[\w-]*:[\w.+-]+)""")


def render_page(change: Change, files: dict[str, str]) -> str:
    """Return the Markdown. `files` are the other rendered files, for their checksums and their differences."""
    mapping = change.cluster.mapping
    moving = [server for server in mapping.servers if not server.stays]
    example = (moving or mapping.members)[0]
    layout = change.server_plans[example.name].layout
    manifests = [manifest for files_of_member in change.manifests.values() for manifest in files_of_member]
    masked = [manifest for server_plan in change.server_plans.values() for manifest in server_plan.masked_manifests]
    certificates = [
        paths for host in moving or [example] for paths in change.server_plans[host.name].layout.certificates
    ]
    actions = sensitive_actions(change)
    durations = _durations(change)
    steps: dict[str, list[int]] = {}
    for line in change.order:
        steps.setdefault(line.phase or line.action, []).append(line.line)
    return (
        environment()
        .get_template(f"pages/runbook/{change.method.page}.md.j2")
        .render(
            change=change,
            mapping=mapping,
            topology=change.topology,
            moving=moving,
            example=example,
            example_host=f"[{example.old}]" if example.old.version == 6 else example.old,
            example_new_host=f"[{example.new}]" if example.new.version == 6 else example.new,
            size=len(mapping.members),
            failures=quorum_and_tolerance_of(len(mapping.members))[1],
            layout=layout,
            manifests=sorted({escape_text(path_of(manifest)) for manifest in manifests if manifest.changes}),
            masked=sorted({escape_text(path_of(manifest)) for manifest in masked}),
            placeholder=change.secret_placeholder,
            certificates=sorted({escape_text(paths.certificate) for paths in certificates}),
            images=[escape_text(image) for image in _images(change)],
            servers=[escape_text(server) for server in _servers(change)],
            manifest_diff=_changed_lines(files[f"hosts/{example.name}/manifests.diff"]),
            request=_request(mapping),
            actions=actions,
            certificate_count=_certificate_count(change, actions.get("sign", [])),
            takes_snapshot=any(takes_snapshot(change, member.name) for member in mapping.members),
            durations=durations,
            minutes=_minutes(mapping, len(moving), durations),
            write_pause=describe_write_pause(RESTART_DURATION, change.cluster.election_timeouts),
            stages=shown_stages(change),
            whole=cluster_move(change, durations) if mapping.moves_cluster else None,
            references=references_page(change, steps),
            stranded_endpoints=_stranded_endpoints(change),
            endpoint_names=_endpoint_names(change),
            endpoint_ports=_endpoint_ports(change),
            steps=steps,
            manual_count=sum(line.manual or line.kind == "address" for line in change.order),
            knows_links=all(change.cluster.network(member.name).old_link for member in moving),
            have_new_address=join_names(
                [member.name for member in moving if change.cluster.network(member.name).has_new_address]
            ),
            has_reconnect="reconnect.sh" in files,
            needs_etcd_upgrade_note=_needs_etcd_upgrade_note(change),
            may_have_kubelet_1_30=not any(map(EXCLUDES_KUBELET_1_30.fullmatch, _images(change))),
            version=__version__,
            bootstrap_members=_bootstrap_members(change),
            kept=escape_cells(map(_unchanged_value_row, change.unchanged_values)),
            library_sha256=release_checksum(),
            checksums=_checksums(files),
            escape_cell=escape_cell,
            code=code,
            shell_word=shell_word,
        )
    )


def _unchanged_value_row(unchanged: UnchangedValue) -> tuple[str, str, str]:
    reason = unchanged.reason[0].upper() + unchanged.reason[1:]
    return escape_text(f"{unchanged.name} {unchanged.value}"), escape_text(unchanged.locations), escape_text(reason)


def _request(mapping: Mapping) -> dict[str, str]:
    """Return the cell for each of the requester's keys. It is empty if the page leaves that row out."""
    given = {key: escape_cell(escape_text(text)) for key, text in mapping.request_texts().items()}
    return given | {key: f"*Not given:* `{key}`" for key in mapping.missing_request_keys()}


def _certificate_count(change: Change, signing_phases: list[str]) -> int:
    """Return the most certificates that these phases can reissue."""
    hosts = {line.host for line in change.order if line.phase in signing_phases}
    return sum(len(plan.layout.certificates) for host, plan in change.server_plans.items() if host in hosts)


def _images(change: Change) -> list[str]:
    """Return the images of etcd and kube-apiserver on all members."""
    texts = (manifest.old for manifests in change.manifests.values() for manifest in manifests)
    return sorted({image for text in texts for image in IMAGE.findall(text)})


def _servers(change: Change) -> list[str]:
    """Return the URLs in the members' kubeconfigs, as far as `collect` has recorded them."""
    return sorted({url for network in change.cluster.networks.values() for url in network.servers})


def _endpoint_names(change: Change) -> list[str]:
    """Return the host names under which the members' kubeconfigs reach the API."""
    urls = (url_of(server) for server in _servers(change))
    return sorted({escape_text(url.host) for url in urls if url.host and not url.address and url.host != "localhost"})


def _endpoint_ports(change: Change) -> list[int]:
    """Return the ports under which the kubeconfigs reach the API through a VIP, a load balancer or a name."""
    own = {address for server in change.cluster.mapping.servers for address in (server.old, server.new)}
    urls = (url_of(server) for server in _servers(change))
    return sorted({url.port or HTTPS_PORT for url in urls if url.address not in own and not is_loopback(url.host)})


def _stranded_endpoints(change: Change) -> list[Address]:
    """Return the kubeconfigs' servers that do not move, although they are in a network that all members leave."""
    mapping = change.cluster.mapping
    planned = {*mapping.all_moves(), *(server.new for server in mapping.servers)}
    others = [address for url in _servers(change) if (address := url_of(url).address) and address not in planned]
    if not others or mapping.recovers or any(member.stays or member.old_stays for member in mapping.members):
        return []
    moves = mapping.moves().items()
    around = ((ip_network((old, NEIGHBOUR_PREFIX[old.version]), strict=False), new) for old, new in moves)
    near = [network for network, new in around if new not in network]
    return list(dict.fromkeys(address for address in others if any(address in network for network in near)))


def _changed_lines(diff: str) -> list[str]:
    return [line for line in diff.splitlines() if line.startswith(("+", "-"))]


def _durations(change: Change) -> dict[str, float]:
    """Return the expected seconds. Up to Kubernetes 1.20, kubelet waits before it starts its first pod."""
    if not any(UP_TO_1_20.fullmatch(image) for image in _images(change)):
        return DURATIONS
    delayed = ("member", "undo", "etcd_down", "api_down")
    return DURATIONS | {name: DURATIONS[name] + FIRST_POD_DELAY_SECONDS for name in delayed}


def _minutes(mapping: Mapping, moving: int, durations: dict[str, float]) -> int:
    hosts = {"member": moving, "worker": len(mapping.workers), "api_server": len(mapping.apiservers or ())}
    return max(1, round(sum(durations[kind] * count for kind, count in hosts.items()) / 60 + 0.49))


def _needs_etcd_upgrade_note(change: Change) -> bool:
    """Return whether a member may run etcd 3.5.1 to 3.5.19, whose `member update` does not reach the store of 3.6."""
    unaffected = re.compile(r":v?3\.(?!5\.([1-9]|1[0-9])\b)[0-9]+\.")
    images = [facts.etcd.image.partition("@")[0] for facts in change.cluster.facts.values() if facts.etcd]
    return not change.method.same_cluster or not all(unaffected.search(image) for image in images)


def _bootstrap_members(change: Change) -> list[str]:
    """Return the members whose etcd would bootstrap a new cluster if its data directory were empty."""
    etcds = ((member.name, change.cluster.facts[member.name].etcd) for member in change.cluster.mapping.members)
    return [name for name, etcd in etcds if etcd and etcd.flags.get("initial-cluster-state", "new") == "new"]


def _checksums(files: dict[str, str]) -> list[tuple[str, str]]:
    """Return the checksums of change.json, the scripts and each SHA256SUMS."""
    names: list[str] = [name for name in ("change.json", "run.sh", "reconnect.sh") if name in files]
    names += [name for name in files if name.endswith(("/runbook.sh", "/SHA256SUMS"))]
    return [(name, sha256(files[name])) for name in names]
