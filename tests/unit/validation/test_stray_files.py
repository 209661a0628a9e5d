"""A file among the manifests that is not a pod gets one warning, whatever addresses it contains."""

import shutil
from pathlib import Path

import pytest

from etcd_renumber.artifacts.manifest_review import check_member_manifests
from etcd_renumber.assets import folder
from etcd_renumber.cli.validated_change import load_validated_change
from etcd_renumber.planning.change_json import read_change

README = "hosts/master1/manifests/README"
TEXTS = {
    "a new address": "This host moves to 192.168.110.10.\n",
    "another member": "The next host is 192.168.100.11.\n",
    "keepalived's peers": "The peers of keepalived are 192.168.100.11 and 192.168.100.12, for 192.168.100.50.\n",
    "a flag that is kept": "Do not edit\n  --service-account-issuer=https://192.168.100.10:6443 for 192.168.100.10\n",
    "both addresses as keys": "192.168.100.10: before\n192.168.110.10: after\n",
    "another distribution": "We moved here from /var/lib/rancher/k3s/ last year.\n",
    "a fragment of a pod": (
        "spec:\n  containers:\n"
        "  - env: [{name: HTTPS_PROXY, value: proxy}, {name: NO_PROXY, value: 192.168.100.0/24}]\n"
    ),
}


@pytest.mark.parametrize("case", TEXTS)
def test_plan_and_review_accept_the_file(case: str, tmp_path: Path) -> None:
    example = shutil.copytree(folder("examples") / "three-masters", tmp_path / "example")
    (example / "facts/master1/manifests/README").write_text(TEXTS[case])
    change, problems = load_validated_change(example, None)
    (warning,) = (problem for problem in problems if problem.severity != "note")
    assert warning.code in ("pod-expected-mapping", "pod-missing-key")

    stored_change, _ = read_change(change.json, "change.json")
    assert stored_change
    files = {
        f"hosts/{host}/manifests/{manifest.file}": manifest.new
        for host, manifests in change.manifests.items()
        for manifest in manifests
    }
    assert not list(check_member_manifests(files, stored_change))
    files[README] += "edited: true\n"
    assert "manifest-checksum-mismatch" in [problem.code for problem in check_member_manifests(files, stored_change)]
