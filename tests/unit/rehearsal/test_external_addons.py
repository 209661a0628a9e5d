"""Directories with the manifests and images of an add-on."""

from pathlib import Path

from etcd_renumber.rehearsal.kubeadm import addons, files
from etcd_renumber.rehearsal.kubeadm.external_addons import addon_files, addon_problems
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec, from_json, to_json


def test_files_are_used_in_the_order_of_their_names(tmp_path: Path) -> None:
    for name in ("2-pool.yml", "1-definitions.yaml", "node.tar", "README.md"):
        (tmp_path / name).touch()
    found = addon_files(ClusterSpec(network_plugin=str(tmp_path)))
    assert [file.name for file in found.manifests] == ["1-definitions.yaml", "2-pool.yml"]
    assert [file.name for file in found.archives] == ["node.tar"]


def test_missing_files_are_reported_together(tmp_path: Path) -> None:
    (tmp_path / "image.tar").touch()
    spec = ClusterSpec(network_plugin=str(tmp_path / "absent"), addons=(str(tmp_path),))
    codes = [problem.code for problem in addon_problems(spec)]
    assert codes == ["lab-addon-images-missing", "lab-addon-manifest-missing"]


def test_a_network_plugin_replaces_flannel() -> None:
    spec = ClusterSpec(network_plugin="/plugin", addons=("/other",))
    assert from_json(to_json(spec)) == spec
    assert "flannel" not in addons.manifests(spec, with_dns=True) + str(files.runtime("pause", spec))
