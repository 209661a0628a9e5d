"""`sign` creates signatures, and run.sh and `verify` check them. Neither trusts a list of signers in the folder."""

from __future__ import annotations

import errno
import os
import re
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest
from typer.testing import CliRunner

from etcd_renumber.artifacts.bundle import write_bundle
from etcd_renumber.artifacts.signatures import count_distinct_signers, sign_folder, verify_folder
from etcd_renumber.cli.main import app
from etcd_renumber.model.problem import Refused
from harness.scenario import Scenario, hosts, make_scenario
from tests.support.checksums import update_checksums
from tests.support.command_line import codes
from tests.support.fake_runbooks import error_code, fake_runbooks
from tests.support.ssh import key_pair


@pytest.fixture
def scenario(tmp_path: Path) -> Scenario:
    return make_scenario(tmp_path, hosts(1))


def verified(scenario: Scenario, keys: Path, *signers: str) -> list[bool]:
    """Return whether ssh-keygen itself accepts each of these signatures."""
    allowed = keys / "allowed"
    allowed.write_text("".join(f"{s} {key_pair(keys, s)[1]}" for s in signers))
    found = []
    for s in signers:
        words = ["-Y", "verify", "-f", str(allowed), "-I", s, "-n", "etcd-renumber"]
        path = scenario.folder / "signatures" / f"{s}.sig"
        sums = (scenario.folder / "SHA256SUMS").read_bytes()
        ran = subprocess.run(["ssh-keygen", *words, "-s", str(path)], input=sums, capture_output=True, check=False)
        found.append(ran.returncode == 0)
    return found


def test_a_signature_covers_the_checksum_list_and_is_named_after_the_keys_comment(
    scenario: Scenario, tmp_path: Path
) -> None:
    key_pair(tmp_path, "ann@example.com")
    assert (
        sign_folder(scenario.folder, tmp_path / "ann@example.com", None)
        == scenario.folder / "signatures" / "ann@example.com.sig"
    )
    assert verified(scenario, tmp_path, "ann@example.com") == [True]
    (scenario.folder / "SHA256SUMS").write_text("other\n")
    assert verified(scenario, tmp_path, "ann@example.com") == [False]


def test_a_signer_can_have_another_name_than_the_key(scenario: Scenario, tmp_path: Path) -> None:
    key_pair(tmp_path, "laptop")
    assert sign_folder(scenario.folder, tmp_path / "laptop", "bob").name == "bob.sig"


REFUSALS = {
    "a name that would leave the folder": ("k", "../x", "invalid-signer-name"),
    "a key that is not there": ("missing", "ann", "signing-failed"),
    "no name to be found": ("missing", None, "public-key-unreadable"),
}


@pytest.mark.parametrize("case", REFUSALS)
def test_sign_refuses_invalid_input(scenario: Scenario, tmp_path: Path, case: str) -> None:
    name, signer, code = REFUSALS[case]
    key_pair(tmp_path, "k")
    with pytest.raises(Refused) as refused:
        sign_folder(scenario.folder, tmp_path / name, signer)
    assert [p.code for p in refused.value.problems] == [code]
    assert not (scenario.folder / "signatures").exists()


def test_a_folder_with_a_fault_is_not_signed(scenario: Scenario, tmp_path: Path) -> None:
    key_pair(tmp_path, "ann")
    (scenario.folder / "RUNBOOK.md").write_text("edited\n")
    with pytest.raises(Refused) as refused:
        sign_folder(scenario.folder, tmp_path / "ann", None)
    assert {p.place for p in refused.value.problems} == {str(scenario.folder / "RUNBOOK.md")}
    assert not (scenario.folder / "signatures").exists()


def test_run_sh_copies_nothing_before_enough_different_people_have_signed(tmp_path: Path) -> None:
    """run.sh runs on a simulated host, whose own /etc contains the allowed signers."""
    made = make_scenario(tmp_path, hosts(1))
    with fake_runbooks(made) as s:
        jump = s.lab["master1"]
        keys = tmp_path
        for name in ("ann", "bob", "eve"):
            key_pair(keys, name)
        words = ["apply", "--yes", "--to", "1"]

        def allow(*lines: str, needed: str = "") -> None:
            jump.write_text("/etc/etcd-renumber/allowed_signers", "".join(lines))
            jump.write_text("/etc/etcd-renumber/signatures_needed", needed or "1\n")

        def line(name: str, whose: str = "") -> str:
            return f"{name} {key_pair(keys, whose or name)[1]}"

        def valid_signatures() -> int:
            """Return how many of the two required signatures run.sh has counted when it refuses."""
            ran = s.run_on_the_host(*words, expect=4)
            assert error_code(ran) == "too-few-signatures"
            return int(re.findall(r"(\d) of 2 .*\[too-few-signatures\]", ran.text)[0])

        allow(line("ann"), line("bob"), needed="2\n")
        assert valid_signatures() == 0
        signed(made, keys, "ann", "ann")
        assert valid_signatures() == 1
        signed(made, keys, "ann", "bob")
        assert valid_signatures() == 1
        assert "bob.sig" in s.run_on_the_host(*words, expect=4).text
        allow(line("ann"), line("bob", "ann"), needed="2\n")
        assert valid_signatures() == 1, "one key under two names is one person"
        signed(made, keys, "eve", "eve")
        assert valid_signatures() == 1, "eve is not an allowed signer"
        allow(line("ann"), line("bob"), needed="two\n")
        assert error_code(s.run_on_the_host(*words, expect=4)) == "invalid-signature-count"
        allow(line("ann"), line("bob"), needed="2\n")
        signed(made, keys, "bob", "bob")
        assert not s.state("master1").exists(), "nothing was copied"
        assert "signed by ann" in s.run_on_the_host(*words).text
        (made.folder / "change.json").write_text((made.folder / "change.json").read_text() + "\n")
        update_checksums(made.folder)
        assert error_code(s.run_on_the_host(*words, expect=4)) != "too-few-signatures", "the folder is checked first"


def signed(scenario: Scenario, keys: Path, whose: str, name: str) -> None:
    """Sign with ssh-keygen directly, because `sign` would refuse fake runbooks."""
    words = ["-Y", "sign", "-f", str(keys / whose), "-n", "etcd-renumber"]
    sums = (scenario.folder / "SHA256SUMS").read_bytes()
    ran = subprocess.run(["ssh-keygen", *words], input=sums, capture_output=True, check=True)
    (scenario.folder / "signatures").mkdir(exist_ok=True)
    (scenario.folder / "signatures" / f"{name}.sig").write_bytes(ran.stdout)


# --- etcd-renumber verify: by code that does not come from the folder ---


def allowed(folder: Path, *names: str) -> Path:
    """Write an allowed signers file with these people, each with the key of that name."""
    path = folder / "allowed_signers"
    path.write_text("".join(f"{name} {key_pair(folder, name)[1]}" for name in names))
    return path


def findings(scenario: Scenario, signers: Path | None, needed: int | None = None) -> list[str]:
    """Return the code of each problem with the signatures, and the path of each other file that has a problem."""
    problems = verify_folder(scenario.folder, signers, needed)[1]
    places = [Path(p.place).relative_to(scenario.folder) for p in problems]
    return [p.code if place.parts[0] == "signatures" else str(place) for p, place in zip(problems, places, strict=True)]


def test_verify_names_the_signers_of_the_unchanged_folder(scenario: Scenario, tmp_path: Path) -> None:
    signers = allowed(tmp_path, "ann", "bob")
    for name in ("ann", "bob"):
        sign_folder(scenario.folder, tmp_path / name, name)
    valid, problems = verify_folder(scenario.folder, signers, 2)
    assert [one.signer for one in valid] == ["ann", "bob"] and problems == []
    assert all(one.key.startswith("SHA256:") for one in valid) and count_distinct_signers(valid) == 2
    (problem,) = verify_folder(scenario.folder, signers, 3)[1]
    assert (problem.code, re.findall(r"\d+", problem.fact)) == ("too-few-signatures", ["2", "3"])


def test_verify_detects_an_edited_run_sh(scenario: Scenario, tmp_path: Path) -> None:
    """Someone who removes the check from run.sh can also update the checksums, but not the signature."""
    signers = allowed(tmp_path, "ann")
    sign_folder(scenario.folder, tmp_path / "ann", "ann")
    run_sh = scenario.folder / "run.sh"
    assert "\n  require_signatures\n" in run_sh.read_text()
    run_sh.write_text(run_sh.read_text().replace("\n  require_signatures\n", "\n"))
    assert findings(scenario, signers) == ["run.sh"]
    update_checksums(scenario.folder)
    assert findings(scenario, signers) == ["invalid-signature", "too-few-signatures"]


WRONG: dict[str, tuple[Callable[[Scenario, Path], object], str]] = {
    "one key under two names": (
        lambda made, keys: (keys / "allowed_signers").write_text(
            f"ann {key_pair(keys, 'ann')[1]}bob {key_pair(keys, 'ann')[1]}"
        ),
        "too-few-signatures",
    ),
    "a signer whom the list does not name": (lambda made, keys: allowed(keys, "ann"), "too-few-signatures"),
    "a signature of other bytes": (
        lambda made, keys: (made.folder / "signatures" / "bob.sig").write_text("no signature\n"),
        "invalid-signature",
    ),
    "a link": (
        lambda made, keys: (made.folder / "signatures" / "x.sig").symlink_to(made.folder / "signatures" / "bob.sig"),
        "not-a-signature-file",
    ),
    "a name that would be an option": (
        lambda made, keys: (made.folder / "signatures" / "-x.sig").write_text("x"),
        "not-a-signature-file",
    ),
    "a file that nobody signed": (
        lambda made, keys: (made.folder / "more.sh").write_text("x"),
        "more.sh",
    ),
    "a host's file that is another one": (
        lambda made, keys: (made.host_folder("master1") / "runbook.sh").write_text("x"),
        "hosts/master1/runbook.sh",
    ),
}


@pytest.mark.parametrize("case", WRONG)
def test_verify_reports_each_fault(scenario: Scenario, tmp_path: Path, case: str) -> None:
    signers = allowed(tmp_path, "ann", "bob")
    sign_folder(scenario.folder, tmp_path / "ann", "ann")
    sign_folder(scenario.folder, tmp_path / ("ann" if "two names" in case else "bob"), "bob")
    change, expected = WRONG[case]
    change(scenario, tmp_path)
    assert expected in findings(scenario, signers, 2)


def test_verify_refuses_a_list_of_signers_from_the_folder_or_none_at_all(scenario: Scenario, tmp_path: Path) -> None:
    inside = scenario.folder / "allowed_signers"
    inside.write_text("x")
    for signers, code in ((inside, "allowed-signers-in-folder"), (tmp_path / "missing", "allowed-signers-unreadable")):
        with pytest.raises(Refused) as refused:
            verify_folder(scenario.folder, signers, None)
        assert [p.code for p in refused.value.problems] == [code]
    assert os.strerror(errno.ENOENT) in str(refused.value)
    with pytest.raises(Refused) as refused:
        verify_folder(tmp_path / "missing", None, None)
    assert [p.place for p in refused.value.problems] == [str(tmp_path / "missing")]


def test_the_verify_command_exits_with_status_1_on_a_problem(scenario: Scenario, tmp_path: Path) -> None:
    signers = allowed(tmp_path, "ann")
    words = ["verify", str(scenario.folder), "--allowed-signers", str(signers)]
    ran = CliRunner().invoke(app, words)
    assert ran.exit_code == 1 and codes(ran.stderr) == ["too-few-signatures"]
    sign_folder(scenario.folder, tmp_path / "ann", "ann")
    ran = CliRunner().invoke(app, words)
    assert ran.exit_code == 0 and "signed by ann: SHA256:" in ran.stdout
    assert CliRunner().invoke(app, [*words, "--needed", "2"]).exit_code == 1


def test_verify_checks_the_signatures_in_a_bundle(scenario: Scenario, tmp_path: Path) -> None:
    archive = tmp_path / "ticket.tar.gz"
    words = ["verify", str(archive), "--allowed-signers", str(allowed(tmp_path, "ann"))]
    write_bundle(scenario.folder, archive)
    ran = CliRunner().invoke(app, words)
    assert (ran.exit_code, codes(ran.stderr)) == (1, ["too-few-signatures"])
    sign_folder(scenario.folder, tmp_path / "ann", "ann")
    write_bundle(scenario.folder, archive)
    ran = CliRunner().invoke(app, words)
    assert ran.exit_code == 0 and "ann: SHA256:" in ran.stdout
