"""Which edits depend on the LoadBalancer Services."""

from __future__ import annotations

from etcd_renumber.model.reference_rules import RULES_BY_NAME
from etcd_renumber.model.references import Edit, References


def test_only_the_range_of_a_pool_waits_for_its_services() -> None:
    service = Edit("switch-objects", "assign", "", "services", "shop/web", "", "10.0.0.200", "10.1.0.200")
    references = References(edits=(service,))
    for rule in RULES_BY_NAME.values():
        edit = Edit("widen-objects", "add", rule.name, "", "", "", "10.0.0.0/24", "10.1.0.0/24")
        assert references.services_in(edit) == (["shop/web=10.1.0.200"] if rule.rewrite == "pool" else [])
