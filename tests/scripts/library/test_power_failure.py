"""What a runbook writes is on the disk before it has its name: a power failure leaves no empty file where one was saved."""

from tests.support.bash_tree import BASH, calls


def test_whoever_copies_a_file_syncs_it() -> None:
    found = [call for file in BASH for call in calls(file)]
    by_function: dict[str, set[str]] = {}
    for call in found:
        if call.name == "run":
            by_function.setdefault(call.function, set()).add(call.words[1])
    copying = {name for name, programs in by_function.items() if "cp" in programs}
    assert {"back_up_manifests_and_certificates", "stage_output"} <= copying
    # The timer's file is in /run, and must not outlive a reboot.
    assert {name for name in copying if "sync" not in by_function[name]} == {"arm_rollback_timer"}
