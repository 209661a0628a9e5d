"""The verification of a kube-apiserver.yaml in which an edit has emptied --etcd-servers."""

from etcd_renumber.assets import folder
from etcd_renumber.manifests.apiserver import SERVERS_ARGUMENT, SERVERS_FLAG, verify_etcd_servers


def test_an_empty_list_of_servers_is_an_error() -> None:
    old = (folder("examples") / "three-masters/facts/master1/manifests/kube-apiserver.yaml").read_text()
    problems = verify_etcd_servers(old, SERVERS_ARGUMENT.sub(SERVERS_FLAG, old), "kube-apiserver.yaml")
    assert [problem.code for problem in problems] == ["etcd-servers-rewrite-unsafe"]
