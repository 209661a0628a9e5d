"""tests/prerequisites.sh on fake machines, whose tools are empty scripts and whose apt-get adds more of them."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from etcd_renumber.rehearsal.kubeadm import requirements
from etcd_renumber.rehearsal.lab import namespaces
from harness.paths import ROOT
from tests.conftest import fail_if_skipped_in_ci

SCRIPT = ROOT / "tests" / "prerequisites.sh"
TABLES = {name: dict(re.findall(r"(\S+) (\S+)\n", text)) for name, text in
          re.findall(r'(?s)\n(SIMULATED_TOOLS|TOOLS|ROOT_TOOLS|SERVICES)="\n(.*?)"', SCRIPT.read_text())}  # fmt: skip
TOOLS = TABLES["SIMULATED_TOOLS"] | TABLES["TOOLS"] | TABLES["ROOT_TOOLS"]
POLICY = "/usr/sbin/policy-rc.d"
MOUNT = shutil.which("mount") or "/usr/bin/mount"
# This runs in a new mount namespace. It hides the programs of this machine, and protects its policy file.
HIDE_SBIN = (
    "for folder in /usr/sbin /usr/local/sbin; do "
    f"[[ ! -d $folder ]] || {MOUNT} -t tmpfs tmpfs $folder || exit 99; done; "
    "[[ $(echo /usr/sbin/*) == '/usr/sbin/*' ]] || exit 99; "
)
WRITE_FOREIGN_POLICY = f"echo theirs >{POLICY}; "
WRITE_STALE_POLICY = f"printf '#!/bin/sh\\n# etcd-renumber, while it installs packages\\nexit 101\\n' >{POLICY}; "
FAKE_PYTHON = """#!/bin/sh
case $2 in
*version*) echo {0}.0; case {0} in 3.9) exit 1 ;; esac ;;
*ensurepip*) [ -e "{1}/venv" ] ;;
esac
"""
# Logs whether services may start during the installation. Each package is a folder with its tools.
FAKE_APT_GET = """#!/bin/sh
case " $* " in *" install "*) policy=$(sh {policy} 2>/dev/null; echo $?) ;; esac
echo "apt-get $* ${{policy-}}" >>{log}
case " $* " in
*" update "*) exit {update} ;;
*" install "*) [ {install} = 0 ] || exit {install}; for name; do
  [ ! -d "{directory}/packages/$name" ] || cp -p "{directory}/packages/$name"/* "{directory}/bin"
done ;;
esac
"""


@dataclass
class FakeMachine:
    """A fake machine.

    `python` is the version of its Python, or "" if it has none. `missing` are the tools that it lacks. Its apt-get, if
    it has one, can install them. `setup` is bash code that runs before the script.
    """

    directory: Path
    missing: tuple[str, ...] = ()
    python: str = "3.11"
    has_apt: bool = True
    update_status: int = 0
    install_status: int = 0
    setup: str = ""
    env: Mapping[str, str] = field(default_factory=dict)

    def write_tool(self, name: str, text: str = "#!/bin/sh\n", folder: str = "bin") -> None:
        path = self.directory / folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.unlink(missing_ok=True)
        path.write_text(text)
        path.chmod(0o755)

    def __post_init__(self) -> None:
        python = FAKE_PYTHON.format(self.python or "3.11", self.directory / "bin")
        for name, package in {**TOOLS, "venv": "python3-venv"}.items():
            self.write_tool(name, folder=f"packages/{package}" if name in self.missing else "bin")
        self.write_tool("python3", python, "bin" if self.python else "packages/python3")
        self.write_tool("systemctl", f'#!/bin/sh\necho "systemctl $*" >>{self.directory}/log\n')
        if self.has_apt:
            statuses = {"update": self.update_status, "install": self.install_status}
            self.write_tool(
                "apt-get",
                FAKE_APT_GET.format(policy=POLICY, log=self.directory / "log", directory=self.directory, **statuses),
            )
        # The links to real programs have a separate folder, so that writing a fake can never overwrite one of them.
        (self.directory / "real").mkdir(exist_ok=True)
        for name in ("bash", "sh", "cp", "rm", "chmod", "cat"):
            if not (self.directory / "real" / name).exists():
                (self.directory / "real" / name).symlink_to(shutil.which(name) or f"/bin/{name}")
        (self.directory / "certificates").write_text("some")

    def run(self, *arguments: str, root: bool = True) -> subprocess.CompletedProcess[str]:
        """Run the script as an ordinary user, or as root. For root, also print the final state of the policy file."""
        unshare = shutil.which("unshare") or "unshare"
        user_namespace = [] if os.geteuid() == 0 else ["--user", "--map-root-user"]
        run_script = f'"$@"; exit=$?; cat {POLICY} 2>/dev/null; exit $exit' if root else 'exec "$@"'
        become_user = [] if root else [unshare, "--user", "--map-user=1000", "--map-group=1000"]
        unshare_arguments = [
            *user_namespace,
            "--mount",
            "bash",
            "-c",
            f"{HIDE_SBIN}{self.setup}{run_script}",
            "bash",
            *become_user,
        ]
        env = {
            "PATH": f"{self.directory}/bin:{self.directory}/real",
            "SSL_CERT_FILE": f"{self.directory}/certificates",
            **self.env,
        }
        command = [unshare, *unshare_arguments, *(arguments or ("bash", str(SCRIPT), "all"))]
        return subprocess.run(command, cwd=ROOT, env=env, capture_output=True, text=True, check=False)

    @property
    def log(self) -> list[str]:
        """Return the recorded calls of apt-get and systemctl."""
        return (self.directory / "log").read_text().splitlines() if (self.directory / "log").exists() else []


INSTALL = "apt-get --quiet --yes --no-install-recommends install"


def test_a_complete_machine_causes_no_output_and_no_change(tmp_path: Path) -> None:
    machine = FakeMachine(tmp_path)
    for root in (True, False):
        result = machine.run(root=root)
        assert (result.returncode, result.stdout, result.stderr, machine.log) == (0, "", "", [])


def test_as_root_all_that_is_missing_is_installed_at_once_and_no_service_starts(tmp_path: Path) -> None:
    machine = FakeMachine(tmp_path, ("sshd", "debootstrap", "ip", "ss", "venv"))
    result = machine.run()
    assert result.returncode == 0, result.stderr
    assert machine.log == [
        "apt-get --quiet update ",
        f"{INSTALL} python3-venv iproute2 openssh-server debootstrap 101",
        "systemctl disable ssh",
    ]
    assert result.stdout == "not on this machine, apt-get installs: python3-venv iproute2 openssh-server debootstrap\n"
    assert machine.run().returncode == 0 and len(machine.log) == 3


@pytest.mark.parametrize(
    ("setup", "policy_after"), [(WRITE_FOREIGN_POLICY, "theirs\n"), (WRITE_STALE_POLICY, "")], ids=["foreign", "stale"]
)
def test_a_foreign_policy_is_kept_and_one_from_a_killed_run_is_removed(
    tmp_path: Path, setup: str, policy_after: str
) -> None:
    result = FakeMachine(tmp_path, ("debootstrap",), setup=setup).run()
    assert (result.returncode, result.stdout.partition("debootstrap\n")[2]) == (0, policy_after)


def test_an_unreachable_package_archive_does_not_stop_the_script(tmp_path: Path) -> None:
    machine = FakeMachine(tmp_path, ("debootstrap",), update_status=100)
    assert machine.run().returncode == 0
    assert machine.log[1:] == [f"{INSTALL} debootstrap 101"]


CANNOT_INSTALL = {
    "an ordinary user": (False, {}),
    "no apt-get": (True, {"has_apt": False}),
    "apt-get fails": (True, {"install_status": 100}),
}


@pytest.mark.parametrize("case", CANNOT_INSTALL)
def test_if_it_cannot_install_one_message_names_all_missing_tools(tmp_path: Path, case: str) -> None:
    root, fields = CANNOT_INSTALL[case]
    machine = FakeMachine(tmp_path, ("chromium", "ip", "ss"), **fields)  # type: ignore[arg-type]
    result = machine.run(root=root)
    assert result.returncode == 2
    assert result.stderr.removeprefix("apt-get could not install them\n").splitlines() == [
        "not on this machine: ip (iproute2), ss (iproute2), chromium (chromium)",
        "hint: on Debian, as root: apt-get install --no-install-recommends iproute2 chromium "
        "(as root, make test-all does it)",
    ]
    assert bool(machine.log) == (case == "apt-get fails")
    assert "101" not in result.stdout


def test_tools_for_root_tests_are_required_for_root_and_in_ci(tmp_path: Path) -> None:
    missing = tuple(TABLES["ROOT_TOOLS"])
    assert FakeMachine(tmp_path, missing).run(root=False).returncode == 0
    result = FakeMachine(tmp_path, missing, env={"CI": "true"}).run(root=False)
    assert result.returncode == 2
    assert re.findall(r"(\S+) \((\S+)\)", result.stderr.splitlines()[0]) == [*TABLES["ROOT_TOOLS"].items()]


def test_an_old_python_is_reported_with_the_other_problems_and_nothing_is_installed(tmp_path: Path) -> None:
    machine = FakeMachine(tmp_path, ("debootstrap",), python="3.9")
    result = machine.run()
    assert (result.returncode, machine.log) == (2, [])
    expected = (
        "not on this machine: python3 3.10 or newer (this one is 3.9.0; another: make PYTHON=...), "
        "debootstrap (debootstrap)\n"
    )
    assert result.stderr.startswith(expected)


def test_a_machine_without_python_gets_one(tmp_path: Path) -> None:
    machine = FakeMachine(tmp_path, ("venv",), python="")
    assert machine.run(root=False).returncode == 2
    assert machine.run().returncode == 0
    assert machine.log[1:] == [f"{INSTALL} python3 python3-venv 101"]


def test_make_demo_needs_only_a_virtual_environment(tmp_path: Path) -> None:
    command = ("bash", str(SCRIPT), "environment", "python3")
    assert FakeMachine(tmp_path, tuple(TOOLS)).run(*command).returncode == 0
    machine = FakeMachine(tmp_path, ("venv", *TOOLS))
    (tmp_path / "bin" / "venv").unlink()
    assert machine.run(*command).returncode == 0
    assert machine.log[1:] == [f"{INSTALL} python3-venv 101"]


@pytest.mark.parametrize("root", [True, False])
def test_tools_for_a_simulated_cluster_are_named_but_never_installed(tmp_path: Path, root: bool) -> None:
    machine = FakeMachine(tmp_path, ("ip", "ss", *TABLES["TOOLS"], *TABLES["ROOT_TOOLS"]))
    result = machine.run("bash", str(SCRIPT), "simulated", root=root)
    assert (result.returncode, machine.log) == (2, [])
    assert result.stderr.startswith(
        "not on this machine: ip (iproute2), ss (iproute2)\nhint: on Debian, as root: apt-get install"
    )


def test_make_test_all_exits_with_status_2_before_it_builds_anything(tmp_path: Path) -> None:
    make = shutil.which("make")
    assert make
    machine = FakeMachine(tmp_path, ("chromium",))
    result = machine.run(make, "test-all", f"VENV={tmp_path}/environment", root=False)
    assert (result.returncode, result.stdout) == (2, "")
    assert result.stderr.startswith("not on this machine: chromium (chromium)\n")
    assert not (tmp_path / "environment").exists()


def test_every_tool_of_the_simulated_and_the_kubeadm_cluster_is_checked() -> None:
    assert {*namespaces.REQUIRED_PROGRAMS} - {*TOOLS} == {"pivot_root"}  # It is in util-linux, like unshare.
    assert {*requirements.PROGRAMS.items()} - {*TOOLS.items()} == {("pivot_root", "util-linux")}


@pytest.mark.parametrize(("ci", "outcome"), [("true", "failed"), ("", "skipped")])
def test_a_skipped_test_fails_in_ci(monkeypatch: pytest.MonkeyPatch, ci: str, outcome: str) -> None:
    monkeypatch.setenv("CI", ci)
    reason = ("test_a.py", 1, "Skipped: no sshd")
    report = fail_if_skipped_in_ci(pytest.TestReport("a", ("test_a.py", 1, "a"), {}, "skipped", reason, "setup"))
    assert (report.outcome, "no sshd" in str(report.longrepr)) == (outcome, True)
