"""Freezing the nodes of a lab, with plain files in place of the kernel's."""

from types import SimpleNamespace

from etcd_renumber.rehearsal.kubeadm import lab


def test_a_freeze_that_is_stuck_is_thawed_and_tried_again(tmp_path, monkeypatch):
    control, events = tmp_path / "cgroup.freeze", tmp_path / "cgroup.events"
    (tmp_path / "cgroups").write_text(f"{tmp_path}\n")
    control.write_text("0")
    events.write_text("frozen 0")

    def let_the_stuck_process_continue(seconds):
        if control.read_text() == "0":
            events.write_text("frozen 1")

    monkeypatch.setattr(lab.time, "sleep", let_the_stuck_process_continue)
    with lab.Lab.frozen(SimpleNamespace(directory=tmp_path)):
        assert (control.read_text(), events.read_text()) == ("1", "frozen 1")
    assert control.read_text() == "0"
