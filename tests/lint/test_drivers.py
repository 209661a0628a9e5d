"""Each product's logic stays in its driver. Comments and the prose of pages may name any product."""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from fnmatch import fnmatch
from functools import cache

import pytest

from etcd_renumber.model.nodes import PluginSetup
from etcd_renumber.plugins.record import NetworkPlugin
from etcd_renumber.plugins.registry import PLUGINS
from harness.paths import ROOT, TEMPLATES
from tests.support.bash_tree import functions

PACKAGE = ROOT / "generator/etcd_renumber"


@dataclass(frozen=True)
class Product:
    """Paths are relative to the package or to templates/."""

    names: str  # a regular expression; case is ignored
    driver: tuple[str, ...]  # patterns of paths
    exceptions: dict[str, str] = field(default_factory=dict)  # further files, each with its reason


def network_plugin(name: str) -> tuple[str, ...]:
    return ("plugins/registry.py", f"*plugins/{name}[._]*")


def endpoint(name: str) -> tuple[str, ...]:
    registries = ("model/endpoint_drivers.py", "lib/endpoint/drivers.sh", "collect/endpoint.sh")
    return (*registries, f"lib/endpoint/{name}*.sh", f"validation/whole_cluster/{name}.py")


NAMES_A_HOST = {"importers/tables/roles.py": "a host in a table can be named after it"}
ON_THE_CONSOLE = {"cli/recover_messages.py": "the commands for a console list the files of installers"}
PUBLISHES_ON_THE_NODE = {
    "collect/cluster.sh": "the one query of all Nodes includes its annotations",
    "validation/hosts.py": "a hint names its setting",
}
PRODUCTS = (
    Product("flannel|canal", network_plugin("flannel"), PUBLISHES_ON_THE_NODE),
    Product(
        "calico|felix|tigera",
        network_plugin("calico"),
        PUBLISHES_ON_THE_NODE | {"plugins/flannel.py": "Canal has its CNI type"},
    ),
    Product("cilium", network_plugin("cilium")),
    Product("antrea", network_plugin("antrea")),
    Product("weave", network_plugin("weave")),
    Product("kube.router", network_plugin("kube_router")),
    Product(
        "kube.ovn",
        network_plugin("kube_ovn"),
        {"validation/whole_cluster/addons.py": "its databases are refused, like those of Rook"},
    ),
    Product(
        "haproxy",
        endpoint("haproxy"),
        NAMES_A_HOST | ON_THE_CONSOLE | {"lib/references/scanner.sh": "it writes IPv6 ports without brackets"},
    ),
    Product(
        "nginx|kube-lb",
        endpoint("nginx"),
        NAMES_A_HOST | ON_THE_CONSOLE | {"manifests/static_pod.py": "it replaces its own command line"},
    ),
    Product("lvscare", endpoint("lvscare"), ON_THE_CONSOLE),
    Product(
        "keepalived",
        endpoint("keepalived"),
        {
            **NAMES_A_HOST,
            "collect/files.sh": "the one filter for secrets knows its syntax",
            "validation/address_ranges.py": "without host facts, only a manifest's text shows a VIP",
            "validation/pods.py": "without host facts, only a manifest's text shows VRRP",
            "validation/whole_cluster/api_address.py": "a hint names it",
        },
    ),
    Product(
        "kube.?vip",
        endpoint("kube_vip"),
        {
            "collect/cluster.sh": "the one query of all DaemonSets recognises its image",
            "model/host_facts.py": "a kind of line in host.txt has its name",
            "validation/whole_cluster/api_address.py": "it calls the driver's check",
        },
    ),
)
# The lab installs the products, and the rules for references are one ordered table.
NOT_CHECKED = ("rehearsal/*", "model/reference_rules.py")


def logic_of(path: str, text: str) -> str:
    """Return the statements of a page, or a program without its comments and docstrings."""
    if path.endswith(".md.j2"):
        return "\n".join(re.findall(r"(?s)\{%.*?%\}", text))
    return re.sub(r'(?ms)^ *""".*?"""|\{# .*?#\}|(?:^| )# [^\n]*', "", text)


@cache
def logic_by_file() -> dict[str, str]:
    files = {
        str(file.relative_to(top)): file
        for top in (PACKAGE, TEMPLATES)
        for file in top.rglob("*")
        if file.suffix in (".py", ".sh", ".j2")
    }
    return {path: logic_of(path, file.read_text(encoding="utf-8")) for path, file in files.items()}


@pytest.mark.parametrize("product", PRODUCTS, ids=lambda product: product.names)
def test_only_its_driver_has_logic_for_a_product(product: Product) -> None:
    outside = {
        path
        for path, logic in logic_by_file().items()
        if re.search(product.names, logic, re.IGNORECASE)
        and not any(fnmatch(path, pattern) for pattern in (*product.driver, *NOT_CHECKED))
    }
    assert outside == set(product.exceptions)


@pytest.mark.parametrize("plugin", [plugin for plugin in PLUGINS if plugin.labels], ids=lambda plugin: plugin.name)
def test_a_network_plugin_is_in_the_table_and_has_its_hooks(plugin: NetworkPlugin) -> None:
    assert any(re.fullmatch(product.names, plugin.name) for product in PRODUCTS)
    assert set(plugin.functions(PluginSetup()).values()) <= functions()
    assert (TEMPLATES / f"pages/runbook/plugins/{plugin.page}.md.j2").exists()
    if "keep_paths" in plugin.hooks:
        assert {"require_paths", "release_paths"} <= plugin.hooks.keys()


@pytest.mark.parametrize(
    ("path", "text", "is_logic"),
    [
        ("a.py", 'if plugin == "calico":  # a comment', True),
        ("a.py", '"""Such as\ncalico."""\nplugin = ""  # calico', False),
        ("a.sh", "((${#names[@]})) && calico_switch", True),
        ("a.md.j2", '{% if plugin == "calico" %}', True),
        ("a.md.j2", "{% if plugin %}calico{% endif %}", False),
    ],
)
def test_logic_is_distinguished_from_prose(path: str, text: str, is_logic: bool) -> None:
    assert ("calico" in logic_of(path, text)) == is_logic
