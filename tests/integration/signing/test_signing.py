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


def verify_with_ssh_keygen(scenario: Scenario, keys: Path, *signers: str) -> list[bool]:
    """Return whether ssh-keygen itself accepts each of these signatures."""
    allowed_signers = keys / "allowed"
    allowed_signers.write_text("".join(f"{signer} {key_pair(keys, signer)[1]}" for signer in signers))
    accepted = []
    for signer in signers:
        arguments = ["-Y", "verify", "-f", str(allowed_signers), "-I", signer, "-n", "etcd-renumber"]
        path = scenario.folder / "signatures" / f"{signer}.sig"
        checksums = (scenario.folder / "SHA256SUMS").read_bytes()
        result = subprocess.run(
            ["ssh-keygen", *arguments, "-s", str(path)], input=checksums, capture_output=True, check=False
        )
        accepted.append(result.returncode == 0)
    return accepted


def test_a_signature_covers_the_checksum_list_and_is_named_after_the_keys_comment(
    scenario: Scenario, tmp_path: Path
) -> None:
    key_pair(tmp_path, "ann@example.com")
    assert (
        sign_folder(scenario.folder, tmp_path / "ann@example.com", None)
        == scenario.folder / "signatures" / "ann@example.com.sig"
    )
    assert verify_with_ssh_keygen(scenario, tmp_path, "ann@example.com") == [True]
    (scenario.folder / "SHA256SUMS").write_text("other\n")
    assert verify_with_ssh_keygen(scenario, tmp_path, "ann@example.com") == [False]


def test_a_signer_can_have_another_name_than_the_key(scenario: Scenario, tmp_path: Path) -> None:
    key_pair(tmp_path, "laptop")
    assert sign_folder(scenario.folder, tmp_path / "laptop", "bob").name == "bob.sig"


REFUSALS = {
    "a name that would leave the folder": ("k", "../x", "invalid-signer-name"),
    "a missing key": ("missing", "ann", "signing-failed"),
    "no signer and no public key": ("missing", None, "public-key-unreadable"),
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
    scenario = make_scenario(tmp_path, hosts(1))
    with fake_runbooks(scenario) as runbooks:
        jump = runbooks.lab["master1"]
        keys = tmp_path
        for name in ("ann", "bob", "eve"):
            key_pair(keys, name)
        arguments = ["apply", "--yes", "--to", "1"]

        def allow(*lines: str, needed: str = "") -> None:
            jump.write_text("/etc/etcd-renumber/allowed_signers", "".join(lines))
            jump.write_text("/etc/etcd-renumber/signatures_needed", needed or "1\n")

        def signer_line(name: str, key_name: str = "") -> str:
            return f"{name} {key_pair(keys, key_name or name)[1]}"

        def valid_signatures() -> int:
            """Return how many of the two required signatures run.sh has counted when it refuses."""
            result = runbooks.run_on_the_host(*arguments, expect=4)
            assert error_code(result) == "too-few-signatures"
            return int(re.findall(r"(\d) of 2 .*\[too-few-signatures\]", result.text)[0])

        allow(signer_line("ann"), signer_line("bob"), needed="2\n")
        assert valid_signatures() == 0
        sign_with_ssh_keygen(scenario, keys, "ann", "ann")
        assert valid_signatures() == 1
        sign_with_ssh_keygen(scenario, keys, "ann", "bob")
        assert valid_signatures() == 1
        assert "bob.sig" in runbooks.run_on_the_host(*arguments, expect=4).text
        allow(signer_line("ann"), signer_line("bob", "ann"), needed="2\n")
        assert valid_signatures() == 1, "one key under two names is one person"
        sign_with_ssh_keygen(scenario, keys, "eve", "eve")
        assert valid_signatures() == 1, "eve is not an allowed signer"
        allow(signer_line("ann"), signer_line("bob"), needed="two\n")
        assert error_code(runbooks.run_on_the_host(*arguments, expect=4)) == "invalid-signature-count"
        allow(signer_line("ann"), signer_line("bob"), needed="2\n")
        sign_with_ssh_keygen(scenario, keys, "bob", "bob")
        assert not runbooks.state("master1").exists(), "nothing was copied"
        assert "signed by ann" in runbooks.run_on_the_host(*arguments).text
        (scenario.folder / "change.json").write_text((scenario.folder / "change.json").read_text() + "\n")
        update_checksums(scenario.folder)
        assert error_code(runbooks.run_on_the_host(*arguments, expect=4)) != "too-few-signatures", (
            "the folder is checked first"
        )


def sign_with_ssh_keygen(scenario: Scenario, keys: Path, key_name: str, name: str) -> None:
    """Sign with ssh-keygen directly, because `sign` would refuse fake runbooks."""
    arguments = ["-Y", "sign", "-f", str(keys / key_name), "-n", "etcd-renumber"]
    checksums = (scenario.folder / "SHA256SUMS").read_bytes()
    result = subprocess.run(["ssh-keygen", *arguments], input=checksums, capture_output=True, check=True)
    (scenario.folder / "signatures").mkdir(exist_ok=True)
    (scenario.folder / "signatures" / f"{name}.sig").write_bytes(result.stdout)


# --- `etcd-renumber verify`, which uses no code from the folder ---


def write_allowed_signers(folder: Path, *names: str) -> Path:
    """Write an allowed signers file with these signers, each with the key of that name."""
    path = folder / "allowed_signers"
    path.write_text("".join(f"{name} {key_pair(folder, name)[1]}" for name in names))
    return path


def findings(scenario: Scenario, signers: Path | None, needed: int | None = None) -> list[str]:
    """Return the code of each problem with the signatures, and the path of each other file that has a problem."""
    problems = verify_folder(scenario.folder, signers, needed)[1]
    places = [Path(p.place).relative_to(scenario.folder) for p in problems]
    return [p.code if place.parts[0] == "signatures" else str(place) for p, place in zip(problems, places, strict=True)]


def test_verify_names_the_signers_of_the_unchanged_folder(scenario: Scenario, tmp_path: Path) -> None:
    signers = write_allowed_signers(tmp_path, "ann", "bob")
    for name in ("ann", "bob"):
        sign_folder(scenario.folder, tmp_path / name, name)
    valid, problems = verify_folder(scenario.folder, signers, 2)
    assert [signature.signer for signature in valid] == ["ann", "bob"] and problems == []
    assert all(signature.key.startswith("SHA256:") for signature in valid) and count_distinct_signers(valid) == 2
    (problem,) = verify_folder(scenario.folder, signers, 3)[1]
    assert (problem.code, re.findall(r"\d+", problem.fact)) == ("too-few-signatures", ["2", "3"])


def test_verify_detects_an_edited_run_sh(scenario: Scenario, tmp_path: Path) -> None:
    """Someone who removes the check from run.sh can also update the checksums, but not the signature."""
    signers = write_allowed_signers(tmp_path, "ann")
    sign_folder(scenario.folder, tmp_path / "ann", "ann")
    run_sh = scenario.folder / "run.sh"
    assert "\n  require_signatures\n" in run_sh.read_text()
    run_sh.write_text(run_sh.read_text().replace("\n  require_signatures\n", "\n"))
    assert findings(scenario, signers) == ["run.sh"]
    update_checksums(scenario.folder)
    assert findings(scenario, signers) == ["invalid-signature", "too-few-signatures"]


FAULTS: dict[str, tuple[Callable[[Scenario, Path], object], str]] = {
    "one key under two names": (
        lambda scenario, keys: (keys / "allowed_signers").write_text(
            f"ann {key_pair(keys, 'ann')[1]}bob {key_pair(keys, 'ann')[1]}"
        ),
        "too-few-signatures",
    ),
    "a signer who is not allowed": (lambda scenario, keys: write_allowed_signers(keys, "ann"), "too-few-signatures"),
    "an invalid signature": (
        lambda scenario, keys: (scenario.folder / "signatures" / "bob.sig").write_text("no signature\n"),
        "invalid-signature",
    ),
    "a link": (
        lambda scenario, keys: (scenario.folder / "signatures" / "x.sig").symlink_to(
            scenario.folder / "signatures" / "bob.sig"
        ),
        "not-a-signature-file",
    ),
    "a name that looks like an option": (
        lambda scenario, keys: (scenario.folder / "signatures" / "-x.sig").write_text("x"),
        "not-a-signature-file",
    ),
    "an unsigned file": (
        lambda scenario, keys: (scenario.folder / "more.sh").write_text("x"),
        "more.sh",
    ),
    "an edited runbook": (
        lambda scenario, keys: (scenario.host_folder("master1") / "runbook.sh").write_text("x"),
        "hosts/master1/runbook.sh",
    ),
}


@pytest.mark.parametrize("case", FAULTS)
def test_verify_reports_each_fault(scenario: Scenario, tmp_path: Path, case: str) -> None:
    signers = write_allowed_signers(tmp_path, "ann", "bob")
    sign_folder(scenario.folder, tmp_path / "ann", "ann")
    sign_folder(scenario.folder, tmp_path / ("ann" if "two names" in case else "bob"), "bob")
    add_fault, expected = FAULTS[case]
    add_fault(scenario, tmp_path)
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
    signers = write_allowed_signers(tmp_path, "ann")
    arguments = ["verify", str(scenario.folder), "--allowed-signers", str(signers)]
    result = CliRunner().invoke(app, arguments)
    assert result.exit_code == 1 and codes(result.stderr) == ["too-few-signatures"]
    sign_folder(scenario.folder, tmp_path / "ann", "ann")
    result = CliRunner().invoke(app, arguments)
    assert result.exit_code == 0 and "signed by ann: SHA256:" in result.stdout
    assert CliRunner().invoke(app, [*arguments, "--needed", "2"]).exit_code == 1


def test_verify_checks_the_signatures_in_a_bundle(scenario: Scenario, tmp_path: Path) -> None:
    archive = tmp_path / "ticket.tar.gz"
    arguments = ["verify", str(archive), "--allowed-signers", str(write_allowed_signers(tmp_path, "ann"))]
    write_bundle(scenario.folder, archive)
    result = CliRunner().invoke(app, arguments)
    assert (result.exit_code, codes(result.stderr)) == (1, ["too-few-signatures"])
    sign_folder(scenario.folder, tmp_path / "ann", "ann")
    write_bundle(scenario.folder, archive)
    result = CliRunner().invoke(app, arguments)
    assert result.exit_code == 0 and "ann: SHA256:" in result.stdout
