"""The traces of former addresses that collect.sh finds on a host."""

import subprocess

from etcd_renumber.inputs.collect import SCRIPT_END, collect_script_text
from etcd_renumber.model.host_facts import parse_host_facts
from etcd_renumber.render.runbooks import member_files
from tests.support.moved_cluster import PLANS


def state_from(command):
    script = collect_script_text().removesuffix(SCRIPT_END) + command
    output = subprocess.run(["bash"], input=script, capture_output=True, text=True, check=True).stdout
    return parse_host_facts(output).state


def test_every_address_in_the_folders_of_earlier_changes_is_found(tmp_path):
    assert state_from(f"print_earlier_changes {tmp_path}/state").earlier_changes == ()
    expected = {("192.168.100.243", "192.168.110.243")}
    for name in ("objects", "three members and a VIP", "edited manifests and an earlier address"):
        change = PLANS[f"recovery of {name}"](tmp_path)
        mapping = change.cluster.mapping
        expected |= {(str(old), str(new)) for old, new in mapping.all_moves().items()}
        folder = tmp_path / "state/cluster" / name / "folder"
        folder.mkdir(parents=True)
        (folder / "runbook.sh").write_text(member_files(change, mapping.members[0])["runbook.sh"])
    moves = state_from(f"print_earlier_changes {tmp_path}/state").earlier_changes
    assert {(str(move.old), str(move.new)) for move in moves} == expected


def test_advertised_addresses_are_found_in_copies(tmp_path):
    copy = tmp_path / "kubernetes.bak"
    copy.mkdir()
    (copy / "kube-apiserver.yaml.old").write_text("    - --advertise-address=192.0.2.1\n")
    (copy / "kubeadm.yml").write_text('  advertiseAddress: "2001:db8::1"\n')
    state = state_from(f"print_advertised_addresses {tmp_path}/kubernetes")
    assert list(map(str, state.advertised)) == ["192.0.2.1", "2001:db8::1"]
