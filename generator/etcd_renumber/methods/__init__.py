"""The methods. Each is a list of phases, which are declared in phases/."""

from __future__ import annotations

from etcd_renumber.methods.bridge import BRIDGE
from etcd_renumber.methods.cutover import CUTOVER
from etcd_renumber.methods.recover import RECOVER, RECOVER_OBJECTS
from etcd_renumber.methods.restore import RESTORE
from etcd_renumber.methods.rolling import ROLLING
from etcd_renumber.methods.whole_cluster import WHOLE_CLUSTER
from etcd_renumber.model.mapping import Mapping
from etcd_renumber.model.method import Method

METHODS: dict[str, Method] = {method.name: method for method in (ROLLING, BRIDGE, RESTORE, RECOVER)}
ALL_ORDERS = (*METHODS.values(), WHOLE_CLUSTER, CUTOVER, RECOVER_OBJECTS)


def method_of(mapping: Mapping) -> Method:
    """Return the method of a mapping. `rolling` and `recover` each have several orders."""
    if mapping.recovers:
        return RECOVER_OBJECTS if mapping.recovers_objects else RECOVER
    if mapping.cuts_over:
        return CUTOVER
    return WHOLE_CLUSTER if mapping.moves_cluster else METHODS[mapping.method]
