"""The versions of a host's network files for `host_network: auto`, on plain files."""

from __future__ import annotations

import hashlib
import subprocess
from pathlib import Path

import pytest
import yaml

from tests.support.lib_call import call

IPV4 = "192.168.100.10/24 192.168.110.10/23 eth0 eth0 192.168.100.1 192.168.110.1"
IPV6 = "fd00:100::a/64 fd00:110::a/64 eth0 eth0 fd00:100::1 fd00:110::1"
SAME_SUBNET = "192.168.100.10/24 192.168.100.110/24 eth0 eth0 - -"
VERSIONS = {"B": "both", "G": "new-gateway", "N": "new-only"}
KINDS = {"yaml": "netplan", "network": "networkd", "conf": "networkd", "interfaces": "ifupdown"}

# Each line begins with the versions that have it: O for the original, and the letters of VERSIONS.
FILES = {
    "block.yaml": """
        OBGN network:
        OBGN   ethernets:
        OBGN     eth1:
        OBGN       addresses:
        OBGN       - 192.168.100.100/32
        OBGN     eth0:
        OBGN       addresses:
        OBG.       - "192.168.100.10/24"  # was 192.168.100.1
        .BG.       - "192.168.110.10/23"
        ...N       - "192.168.110.10/23"  # was 192.168.100.1
        OBGN       - 10.0.0.5/8
        OBGN       nameservers:
        OBGN         addresses:
        OBGN         - 192.168.100.1
        OBGN       routes:
        OBGN       - to: default
        OB..         via: 192.168.100.1
        ..GN         via: 192.168.110.1
        OB..         from: 192.168.100.10
        ..GN         from: 192.168.110.10
    """,
    "flow.yaml": """
        OBGN network:
        OBGN   ethernets:
        OBGN     eth0:
        O...       addresses: [192.168.100.10/24, 'fd00::5/64']
        .BG.       addresses: [192.168.100.10/24, 192.168.110.10/23, 'fd00::5/64']
        ...N       addresses: [192.168.110.10/23, 'fd00::5/64']
        OB..       gateway4: 192.168.100.1
        ..GN       gateway4: 192.168.110.1
        OBGN       nameservers: {addresses: [192.168.100.1,192.168.100.1]}
        OB..       routes: [{to: 10.0.0.0/8, via: 192.168.100.1}, {via: 192.168.100.11, to: 10.9.0.0/16}]
        ..GN       routes: [{to: 10.0.0.0/8, via: 192.168.110.1}, {via: 192.168.100.11, to: 10.9.0.0/16}]
    """,
    "ipv6-over-several-lines.yaml": """
        OBGN network:
        OBGN   ethernets:
        OBGN     eth0:
        OBGN       addresses: [
        O...         "FD00:100:0::000A/64",
        .BG.         "fd00:100::a/64", "fd00:110::a/64",
        ...N         "fd00:110::a/64",
        OBGN         "fd00:100::a:1/64"]
        OB..       gateway6: fd00:100::1
        ..GN       gateway6: fd00:110::1
    """,
    "same-subnet.yaml": """
        O... network: {ethernets: {eth0: {addresses: [192.168.100.10/24],
        .BG. network: {ethernets: {eth0: {addresses: [192.168.100.10/24, 192.168.100.110/24],
        ...N network: {ethernets: {eth0: {addresses: [192.168.100.110/24],
        OBG.   routes: [{to: default, via: 192.168.100.1, from: 192.168.100.10}]}}}
        ...N   routes: [{to: default, via: 192.168.100.1, from: 192.168.100.110}]}}}
    """,
    "passthrough.yaml": """
        OBGN network:
        OBGN   ethernets:
        OBGN     eth0:
        OBGN       addresses:
        OBG.       - "192.168.100.10/24"
        .BGN       - "192.168.110.10/23"
        OBGN       networkmanager:
        OBGN         passthrough:
        OB..           ipv4.address1: "192.168.100.10/24,192.168.100.1"
        ..G.           ipv4.address1: "192.168.100.10/24,192.168.110.1"
        ...N           ipv4.address1: "192.168.110.10/23,192.168.110.1"
        OB..           ipv4.gateway: "192.168.100.1"
        ..GN           ipv4.gateway: "192.168.110.1"
        OBGN           ipv4.dns: "192.168.100.1;"
        OB..           ipv4.route1: "10.9.0.0/16,192.168.100.1,50"
        ..GN           ipv4.route1: "10.9.0.0/16,192.168.110.1,50"
        OB..           ipv4.route1_options: "lock-mtu=true,src=192.168.100.10"
        ..GN           ipv4.route1_options: "lock-mtu=true,src=192.168.110.10"
    """,
    "plain.network": """
        OBGN [Network]
        OBGN ; Address=192.168.100.10/16
        OBG. Address = 192.168.100.10/24
        .BG. Address=192.168.110.10/23
        ...N Address = 192.168.110.10/23
        OB.. Gateway=192.168.100.1
        ..GN Gateway=192.168.110.1
        OBGN DNS=192.168.100.1
    """,
    "sections.network": """
        OBGN [Address]
        OBG. Broadcast=192.168.100.255
        OBG. Address=192.168.100.10/24
        ...N Address=192.168.110.10/23
        OBGN [Address]
        OBGN Address=10.0.0.5/8
        OBGN Broadcast=10.255.255.255
        OBGN [Route]
        OB.. Gateway=192.168.100.1
        ..GN Gateway=192.168.110.1
        OB.. PreferredSource=192.168.100.10
        ..GN PreferredSource=192.168.110.10
        .BG.
        .BG. [Address]
        .BG. Address=192.168.110.10/23
    """,
    "eth0.nmconnection": """
        OBGN [ipv4]
        OB.. address1=192.168.100.10/24,192.168.100.1
        ..G. address1=192.168.100.10/24,192.168.110.1
        ...N address1=192.168.110.10/23,192.168.110.1
        .BG. address3=192.168.110.10/23
        OBGN address2=10.0.0.5/8
        OBGN dns=192.168.100.1;
        OB.. route1=10.9.0.0/16,192.168.100.1,50
        ..GN route1=10.9.0.0/16,192.168.110.1,50
        OB.. route1_options=mtu=1400,src=192.168.100.10
        ..GN route1_options=mtu=1400,src=192.168.110.10
        OBGN [ipv6]
        OBGN address7=fd00::5/64
    """,
    "ipv6.nmconnection": """
        OBGN [ipv6]
        OBG. address1=fd00:100::a/64
        .BG. address2=fd00:110::a/64
        ...N address1=fd00:110::a/64
        OB.. gateway=fd00:100::1
        ..GN gateway=fd00:110::1
    """,
    "sysconfig/ifcfg-eth0": """
        OBG. NETMASK=255.255.255.0
        OBG. IPADDR="192.168.100.10"
        ...N IPADDR="192.168.110.10"
        ...N PREFIX=23
        OBGN IPADDR1=10.0.0.5
        OBGN PREFIX1=8
        OB.. GATEWAY=192.168.100.1
        ..GN GATEWAY=192.168.110.1
        OBGN DNS1=192.168.100.1
        .BG. IPADDR2=192.168.110.10
        .BG. PREFIX2=23
    """,
    "sysconfig/ifcfg-ipv6": """
        OBG. IPV6ADDR=fd00:100::a/64
        ...N IPV6ADDR=fd00:110::a/64
        O..N IPV6ADDR_SECONDARIES='fd00::5/64'
        .BG. IPV6ADDR_SECONDARIES="fd00::5/64 fd00:110::a/64"
        OB.. IPV6_DEFAULTGW=fd00:100::1%eth0
        ..GN IPV6_DEFAULTGW=fd00:110::1%eth0
    """,
    "sysconfig/route-eth0": """
        OB.. 10.9.0.0/16 via 192.168.100.1 dev eth0 src 192.168.100.10
        ..GN 10.9.0.0/16 via 192.168.110.1 dev eth0 src 192.168.110.10
    """,
    "netmask.interfaces": """
        OBGN auto eth0 eth1
        OBGN iface eth0 inet static
        .B..   up ip address replace 192.168.110.10/23 dev $IFACE
        ..G.   up ip address replace 192.168.100.10/24 dev $IFACE
        OB..   address 192.168.100.10
        ..GN   address 192.168.110.10/23
        OB..   netmask 255.255.255.0
        OB..   broadcast 192.168.100.255
        OB..   gateway 192.168.100.1
        ..GN   gateway 192.168.110.1
        OBGN   dns-nameservers 192.168.100.1
        OB..   post-up route add -net 10.9.0.0/16 gw 192.168.100.1
        ..GN   post-up route add -net 10.9.0.0/16 gw 192.168.110.1
        OBGN iface eth1 inet static
        OBGN   address 10.0.0.5
        OBGN   netmask 255.0.0.0
    """,
    "ipv6.interfaces": """
        OBGN iface eth0 inet6 static
        .B..   up ip address replace fd00:110::a/64 dev $IFACE
        ..G.   up ip address replace fd00:100::a/64 dev $IFACE
        OB..   address fd00:100::a/64
        ..GN   address fd00:110::a/64
        OB..   gateway fd00:100::1
        ..GN   gateway fd00:110::1
    """,
}

ADDRESS = "network:\n  ethernets:\n    eth0:\n      addresses: [192.168.100.10/24]\n"
GATEWAY = "network:\n  ethernets:\n    eth0:\n      gateway4: 192.168.100.1\n"
STANZA = "iface eth0 inet static\n address 192.168.100.10/24\n gateway 192.168.100.1\n"
PASSTHROUGH = "      networkmanager:\n        passthrough:\n          ipv4.address1: 192.168.100.10/24,192.168.100.1\n"
NOT_EDITABLE = {
    "only-passthrough.yaml": GATEWAY + PASSTHROUGH,
    "later-passthrough.yaml": ADDRESS + PASSTHROUGH + "          ipv4.address2: 10.0.0.5/8,10.0.0.1\n",
    "options.yaml": GATEWAY + "      addresses:\n      - 192.168.100.10/24:\n          label: secret\n",
    "policy.yaml": ADDRESS + "      gateway4: 192.168.100.1\n      routing-policy: [{from: 192.168.100.10}] # secret\n",
    "no-gateway.yaml": ADDRESS + "      nameservers: {addresses: [192.168.100.1]}\n",
    "no-address.yaml": GATEWAY,
    "rule.network": (
        "[Network]\nAddress=192.168.100.10/24\nGateway=192.168.100.1\n[RoutingPolicyRule]\nFrom=192.168.100.10"
    ),
    "no-prefix.network": "[Network]\nAddress=192.168.100.10\nGateway=192.168.100.1\n",
    "legacy.nmconnection": "[ipv4]\naddresses1=192.168.100.10;24;192.168.100.1;\n",
    "sysconfig/ifcfg-suse": "IPADDR='192.168.100.10/24'\nGATEWAY=192.168.100.1\n",
    "command.interfaces": STANZA + " up /usr/bin/register secret 192.168.100.10\n",
    "new-address.interfaces": STANZA + "iface eth0 inet static\n address 192.168.110.10/23\n",
    "point-to-point.interfaces": STANZA + " pointopoint 192.168.100.1\n",
}


def version_of(name: str, letter: str) -> str:
    lines = [line.removeprefix(" " * 8) for line in FILES[name].strip("\n ").splitlines()]
    return "".join(f"{line[5:]}\n" for line in lines if letter in line[:4])


def kind_of(name: str) -> str:
    return KINDS.get(name.rpartition(".")[2], "networkmanager")


def write_reviewed_files(root: Path, files: dict[str, str]) -> None:
    """Write the files, and list them as the reviewed ones."""
    with (root / "config-files.txt").open("w") as listing:
        for name, text in files.items():
            (root / name).parent.mkdir(exist_ok=True)
            (root / name).write_text(text)
            listing.write(f"master1 {kind_of(name)} {hashlib.sha256(text.encode()).hexdigest()} {root / name}\n")


def run(root: Path, code: str, network: str = IPV4, verb: str = "apply") -> subprocess.CompletedProcess[str]:
    """Run the code with the reviewed files of `root`, on a host on which no network manager runs."""
    setup = f"""
        member_network {network}
        OLD=${{OLD_CIDR%/*}} NEW=${{NEW_CIDR%/*}}
        source <(declare -f config_files reviewed_checksum_of require_known_configs | sed 's#$HERE#{root}#')
        systemctl() {{ return 3; }}
    """
    return call(root, setup + code, verb=verb)


@pytest.mark.parametrize("name", FILES)
def test_each_version_is_derived_from_the_original(tmp_path: Path, name: str) -> None:
    write_reviewed_files(tmp_path, {name: version_of(name, "O")})
    network = IPV6 if "ipv6" in name else SAME_SUBNET if "same-subnet" in name else IPV4
    code = "".join(
        f"network_version {version} {kind_of(name)} {tmp_path / name}; echo ---\n" for version in VERSIONS.values()
    )
    result = run(tmp_path, code, network)
    assert result.stdout.split("---\n")[:-1] == [version_of(name, letter) for letter in VERSIONS], result.stderr
    if kind_of(name) == "netplan":
        assert all("eth0" in yaml.safe_load(version_of(name, letter))["network"]["ethernets"] for letter in VERSIONS)


@pytest.mark.parametrize(
    "name",
    [
        "block.yaml",
        "flow.yaml",
        "passthrough.yaml",
        "plain.network",
        "eth0.nmconnection",
        "sysconfig/ifcfg-eth0",
        "netmask.interfaces",
    ],
)
def test_a_name_server_changes_independently_of_the_gateway_at_its_address(tmp_path: Path, name: str) -> None:
    write_reviewed_files(tmp_path, {name: version_of(name, "O")})
    pair = "192.168.100.1 192.168.110.53"
    steps = (f"write_name_server_files '{pair}'", "save_network_files new-gateway", "write_name_server_files ''")
    code = "".join(f"; {step}; cp {tmp_path / name} {tmp_path}/{number}" for number, step in enumerate(steps))
    result = run(tmp_path, f"sync() {{ :; }}; unit_is_active() {{ false; }}; name_server {pair}{code}")
    assert result.returncode == 0, result.stderr
    switched, with_gateway, restored = ((tmp_path / str(number)).read_text() for number in range(3))
    assert switched.count("110.53") == with_gateway.count("110.53") == (2 if name == "flow.yaml" else 1)
    assert switched.replace("110.53", "100.1") == version_of(name, "O")
    assert with_gateway.replace("110.53", "100.1") == restored == version_of(name, "G")


@pytest.mark.parametrize("name", NOT_EDITABLE)
def test_a_form_that_is_not_understood_is_refused_without_its_text(tmp_path: Path, name: str) -> None:
    write_reviewed_files(tmp_path, {name: NOT_EDITABLE[name]})
    result = run(tmp_path, "require_network_versions")
    assert result.returncode == 4 and "[network-not-editable]" in result.stderr
    assert "secret" not in result.stdout + result.stderr


# The second setting of the gateway is for the interface NAME.
SECOND_GATEWAY = {
    "netplan": {"a.yaml": ADDRESS + "    'NAME':\n      routes:\n      - {to: 10.70.0.0/16, via: 192.168.100.1}\n"},
    "netplan in flow style": {
        "a.yaml": ADDRESS,
        "b.yaml": "network: {ethernets: {eth0: {match: {name: a}},\n NAME: {routes: [{via: 192.168.100.1}]}}}\n",
    },
    "networkd": {
        "eth0.network": "[Network]\nAddress=192.168.100.10/24\n",
        "NAME.network.d/route.conf": "[Route]\nGateway=192.168.100.1\n",
    },
    "keyfile": {
        "NAME a.nmconnection": "[ipv4]\ngateway=192.168.100.1\n",
        "eth0 a.nmconnection": "[ipv4]\naddress1=192.168.100.10/24,192.168.100.1\n",
    },
    "ifcfg": {
        "sysconfig/ifcfg-eth0": "IPADDR=192.168.100.10\n",
        "sysconfig/network": "GATEWAY=192.168.100.1\n",
        "sysconfig/route-NAME": "10.70.0.0/16 via 192.168.100.1\n",
    },
    "ifupdown": {"interfaces": STANZA + "iface NAME:1 inet static\n gateway 192.168.100.1\n"},
    "a command": {"interfaces": STANZA + " up ip route add 10.70.0.0/16 via 192.168.100.1 dev NAME\n"},
}


@pytest.mark.parametrize(("interface", "status"), [("eth0", 0), ("eth1", 4)])
@pytest.mark.parametrize("case", SECOND_GATEWAY)
def test_the_gateway_of_another_interface_is_refused(tmp_path: Path, case: str, interface: str, status: int) -> None:
    files = SECOND_GATEWAY[case].items()
    write_reviewed_files(
        tmp_path, {name.replace("NAME", interface): text.replace("NAME", interface) for name, text in files}
    )
    result = run(tmp_path, "require_network_versions")
    assert result.returncode == status, result.stderr


@pytest.mark.parametrize(
    ("line_end", "interface", "status"),
    [("\r\n", "eth0", 0), ("\r\n", "eth1", 4), ("\r", "eth0", 4), ("\r", "eth1", 4)],
)
def test_line_ends_do_not_hide_another_interface(tmp_path: Path, line_end: str, interface: str, status: int) -> None:
    text = SECOND_GATEWAY["netplan"]["a.yaml"].replace("NAME", interface)
    write_reviewed_files(tmp_path, {"a.yaml": text.replace("\n", line_end)})
    assert run(tmp_path, "require_network_versions").returncode == status


def test_a_new_address_for_another_interface_is_refused(tmp_path: Path) -> None:
    write_reviewed_files(tmp_path, {"a.yaml": ADDRESS, "b.yaml": GATEWAY})
    assert run(tmp_path, "require_network_versions").returncode == 0
    result = run(tmp_path, "require_network_versions", IPV4.replace("eth0 eth0", "eth0 eth1"))
    assert result.returncode == 4 and "[network-not-editable]" in result.stderr


def test_a_new_address_that_another_file_has_is_not_added_again(tmp_path: Path) -> None:
    write_reviewed_files(tmp_path, {"a.yaml": ADDRESS, "b.yaml": GATEWAY + "      addresses: [192.168.110.10/23]\n"})
    assert run(tmp_path, "save_network_files both", verb="verify").stdout == ""


def test_several_files_go_forward_and_back_and_an_earlier_phase_does_not_revert_them(tmp_path: Path) -> None:
    # The original has no final line break, which only an exact copy restores.
    write_reviewed_files(tmp_path, {"a.yaml": ADDRESS.rstrip(), "b.yaml": GATEWAY})
    (tmp_path / "a.yaml").chmod(0o640)

    def files_after(code: str) -> list[str]:
        result = run(tmp_path, f"require_known_configs; {code}")
        assert result.returncode == 0, result.stderr
        return [(tmp_path / name).read_text() for name in ("a.yaml", "b.yaml")]

    final = [ADDRESS.replace("100.10/24", "110.10/23"), GATEWAY.replace("100.1", "110.1")]
    assert files_after("save_network_files new-only") == final
    assert files_after("save_network_files both") == final
    assert files_after("restore_network_files original") == [ADDRESS.rstrip(), GATEWAY]
    assert files_after("restore_network_files new-gateway") == [ADDRESS.rstrip(), GATEWAY]
    assert (tmp_path / "a.yaml").stat().st_mode & 0o777 == 0o640


def test_a_version_that_the_checker_rejects_is_refused(tmp_path: Path) -> None:
    write_reviewed_files(tmp_path, {"a.yaml": ADDRESS, "b.yaml": GATEWAY})
    rejects_new_gateway = f'netplan() {{ ! grep -q 192.168.110.1$ "$3{tmp_path}/b.yaml"; }}\n'
    assert run(tmp_path, rejects_new_gateway + "require_network_versions both").returncode == 0
    result = run(tmp_path, rejects_new_gateway + "require_network_versions both new-gateway")
    assert result.returncode == 4 and "[network-file-rejected]" in result.stderr
    assert not (tmp_path / "state/network-check").exists()


@pytest.mark.parametrize(("changing", "confirming"), [("gateway", "confirm-gateway"), ("remove-address", "release")])
def test_a_change_that_was_rolled_back_is_open_again(tmp_path: Path, changing: str, confirming: str) -> None:
    def phase(name: str, code: str = "") -> subprocess.CompletedProcess[str]:
        return call(tmp_path, f"end_journal 3; PHASE={name}; append_to_journal begin '' '' 0\n{code}")

    phase("add-address")
    phase(changing)
    result = phase(confirming, f"require_not_rolled_back {changing} false")
    assert result.returncode == 5 and "[rolled-back]" in result.stderr
    assert call(tmp_path, 'completed_phases "$STATE/journal.jsonl"', verb="plan").stdout.split() == ["add-address"]
