"""The methods. Each is a list of phases, which are declared in phases/."""

from __future__ import annotations

from etcd_renumber.methods.bridge import BRIDGE
from etcd_renumber.methods.recover import RECOVER
from etcd_renumber.methods.restore import RESTORE
from etcd_renumber.methods.rolling import ROLLING
from etcd_renumber.methods.whole_cluster import WHOLE_CLUSTER
from etcd_renumber.model.method import Method

METHODS: dict[str, Method] = {method.name: method for method in (ROLLING, BRIDGE, RESTORE, RECOVER)}
# `method: rolling` has another order if the mapping moves the whole cluster.
ALL_ORDERS = (*METHODS.values(), WHOLE_CLUSTER)
