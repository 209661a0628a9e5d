"""Files saved by editors, Excel and Windows are read correctly, or the message gives the cause and the fix."""

from __future__ import annotations

import io
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest

from etcd_renumber.importers.reader import read_bytes, read_source
from etcd_renumber.inputs.located_yaml import read_text
from etcd_renumber.inputs.mapping import load_mapping
from etcd_renumber.model.problem import Refused
from tests.support.import_samples import MOVES, table
from tests.support.problem_matcher import Expected

MAPPING = "cluster: prod\nchange: CHG-1\nmembers:\n  - {name: a, old: 192.0.2.1, new: 192.0.2.2}\n"


# The headers, the order of their columns, and the encoding that Excel uses in that country.
ENCODED_HEADERS = [
    ("name,old,new", "now", "utf-8-sig"),
    ("主机名,旧IP,新IP", "now", "utf-16"),
    ("主机名,新IP,旧IP", "nwo", "utf-16-le"),
    ("主机名,旧IP,新IP", "now", "utf-16-be"),
    ("主机名,旧IP,新IP", "now", "gbk"),
    ("节点,目标地址,原地址", "nwo", "gbk"),
    ("主機,新IP,舊IP", "nwo", "cp950"),
    ("ホスト名,変更後,現在", "nwo", "cp932"),
    ("호스트,신규,기존", "nwo", "cp949"),
    ("Hôte,Prévu,Actuel", "nwo", "cp1252"),
    ("název,nový,starý", "nwo", "cp1250"),
    ("węzeł,nowy,stary", "nwo", "cp1250"),
    ("Имя,Новый,Старый", "nwo", "cp1251"),
    ("الاسم,الجديد,القديم", "nwo", "cp1256"),
]


@pytest.mark.parametrize(
    ("headers", "order", "encoding"), ENCODED_HEADERS, ids=[f"{t} {e}" for t, _, e in ENCODED_HEADERS]
)
def test_a_table_is_read_in_the_encoding_in_which_it_was_saved(headers: str, order: str, encoding: str) -> None:
    parsed = read_bytes(table(headers, order).replace("\n", "\r\n").encode(encoding), "t")
    assert parsed.problems == ()
    assert [(r.name, str(r.old), str(r.new)) for r in parsed.rows] == MOVES


def test_no_encoding_is_required_if_it_makes_no_difference() -> None:
    text = "Name;Standort;Alt;Neu\r\ncp1;München;10.2.0.1;10.3.0.1\r\ncp2;Köln;10.2.0.2;10.3.0.2\r\n"
    assert [(r.name, str(r.old), str(r.new)) for r in read_bytes(text.encode("cp1252")).rows] == MOVES


@pytest.mark.parametrize(
    ("text", "encoding", "expected"),
    [
        # in Chinese encodings, 0xE9 and the next byte are one character
        (
            "clé|name|old|new\ncafé|cp1|10.2.0.1|10.3.0.1\n",
            "cp1252",
            Expected("encoding-not-utf8", "0xE9", place="t:1:3", hint="iconv -f CP1252"),
        ),
        (
            "νέα,παλιά,x\n10.3.0.1,10.2.0.1,cp1\n",
            "cp1253",
            Expected("encoding-not-utf8", place="t:1:1", hint="CSV UTF-8"),
        ),
    ],
)
def test_an_ambiguous_encoding_must_be_specified(text: str, encoding: str, expected: Expected) -> None:
    parsed = read_bytes(text.encode(encoding), "t")
    assert parsed.rows == () and parsed.problems == (expected,)
    assert "GB18030" in parsed.problems[0].hint


def workbook() -> bytes:
    with zipfile.ZipFile(file := io.BytesIO(), "w") as book:
        book.writestr("xl/workbook.xml", "<x/>")
    return file.getvalue()


@pytest.mark.parametrize(
    ("content", "expected"),
    [
        (workbook(), Expected("file-is-workbook", hint="CSV")),
        (b"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1", Expected("file-is-workbook", hint="CSV")),
        (b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR", Expected("file-is-binary")),
        (b"\xff\xfen\0a\0m", Expected("encoding-broken", "utf-16")),
    ],
)
def test_a_binary_file_is_reported(tmp_path: Path, content: bytes, expected: Expected) -> None:
    (tmp_path / "mapping.yaml").write_bytes(content)
    for read in (lambda: read_bytes(content, "t"), lambda: load_mapping(tmp_path / "mapping.yaml")):
        with pytest.raises(Refused) as refused:
            read()
        assert refused.value.problems == (expected,)


def test_a_missing_file_is_reported(tmp_path: Path) -> None:
    (tmp_path / "t.csv").write_bytes(b"x")
    assert read_source(str(tmp_path / "t.csv")) == b"x"
    with pytest.raises(Refused) as refused:
        read_source(str(tmp_path / "other.csv"))
    assert refused.value.problems == (Expected("file-unreadable", "No such file", "other.csv"),)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le"])
@pytest.mark.parametrize("line_ending", ["\n", "\r\n", "\r"])
def test_a_mapping_is_read_as_windows_saves_it(tmp_path: Path, encoding: str, line_ending: str) -> None:
    text = MAPPING + "window: “Samstag”, 22:00 to 23:00\n"
    (tmp_path / "mapping.yaml").write_bytes(text.replace("\n", line_ending).encode(encoding))
    mapping = load_mapping(tmp_path / "mapping.yaml")
    assert (str(mapping.members[0].new), mapping.window) == ("192.0.2.2", "“Samstag”, 22:00 to 23:00")


# The original text, the text after an editor changed it, and the character and location in the message.
LOOKALIKES = {
    "a no-break space after a colon": ("change: ", "change:\u00a0", "NO-BREAK SPACE (U+00A0)", "2:8"),
    "a no-break space as indentation": ("  - {", "\u00a0 - {", "NO-BREAK SPACE", "4:1"),
    "a no-break space in braces": ("name: a", "name:\u00a0a", "NO-BREAK SPACE", "4:6"),
    "a no-break space after an address": ("192.0.2.1,", "192.0.2.1\u00a0,", "NO-BREAK SPACE", "4:29"),
    "a zero-width space": ("192.0.2.1,", "192.0.2.1\u200b,", "ZERO WIDTH SPACE", "4:29"),
    "a tab as indentation": ("  - {", "\t- {", "TAB (U+0009)", "4:1"),
    "quotes around an address": (
        "192.0.2.1,", "\u201c192.0.2.1\u201d,", "LEFT DOUBLE QUOTATION MARK", "4:20",
    ),
    "a dash as hyphen": ("- {", "\u2013 {", "EN DASH", "4:3"),
    "a full-width colon": ("cluster: ", "cluster\uff1a", "FULLWIDTH COLON", "1:8"),
    "a full-width comma": ("a, old", "a\uff0cold", "FULLWIDTH COMMA", "4:13"),
}  # fmt: skip


@pytest.mark.parametrize("case", LOOKALIKES)
def test_a_lookalike_character_is_reported_with_its_location(tmp_path: Path, case: str) -> None:
    original, replacement, character, place = LOOKALIKES[case]
    assert original in MAPPING
    path = tmp_path / "mapping.yaml"
    path.write_text(MAPPING.replace(original, replacement, 1), encoding="utf-8")
    with pytest.raises(Refused) as refused:
        load_mapping(path)
    first = refused.value.problems[0]
    assert first == Expected("lookalike-character", character) and first.place == f"{path}:{place}"


@pytest.mark.parametrize("text", ["周六：10.2.0.9（跳板机）", "“Samstag”, 22–23 Uhr", "10.2.0.9 — gateway"])  # noqa: RUF001
def test_lookalike_characters_are_allowed_in_free_text(tmp_path: Path, text: str) -> None:
    (tmp_path / "mapping.yaml").write_text(f"{MAPPING}window: {text}\n", encoding="utf-8")
    assert load_mapping(tmp_path / "mapping.yaml").window == text


def test_all_lookalike_characters_are_reported_together(tmp_path: Path) -> None:
    path = tmp_path / "mapping.yaml"
    path.write_text(MAPPING.replace(": prod", ":\u00a0prod").replace(": CHG", ":\u00a0CHG"), encoding="utf-8")
    with pytest.raises(Refused) as refused:
        load_mapping(path)
    assert [p.place for p in refused.value.problems] == [f"{path}:1:9", f"{path}:2:8"]


def test_a_mapping_in_another_encoding_is_reported_with_a_location_and_a_hint(tmp_path: Path) -> None:
    path = tmp_path / "mapping.yaml"
    path.write_bytes((MAPPING + "contacts: {decides: Jörg}\n").encode("cp1252"))
    with pytest.raises(Refused) as refused:
        load_mapping(path)
    assert refused.value.problems == (Expected("encoding-not-utf8", "0xF6", place=f"{path}:5:22", hint="iconv"),)


def test_a_host_file_is_read_unchanged_or_must_be_collected_again(tmp_path: Path) -> None:
    path = tmp_path / "etcd.yaml"
    path.write_bytes(b"\xef\xbb\xbfkind: Pod\r\n")
    assert read_text(path) == "\ufeffkind: Pod\r\n"
    path.write_bytes("kind: Pod\r\n".encode("utf-16"))  # ssh HOST cat etcd.yaml > etcd.yaml, in PowerShell
    with pytest.raises(Refused) as refused:
        read_text(path)
    assert refused.value.problems == (Expected("encoding-not-utf8", "0xFF", hint="scp"),)


@pytest.mark.parametrize("encoding", ["gbk", "utf-16"])
def test_init_reads_files_and_standard_input_alike(tmp_path: Path, encoding: str) -> None:
    content = table("主机名,旧IP,新IP", "now").encode(encoding)
    (tmp_path / "t.csv").write_bytes(content)
    for folder, source in (("a", "t.csv"), ("b", "-")):
        argv = [sys.executable, "-m", "etcd_renumber", "init", folder, "--from", source]
        result = subprocess.run(argv, cwd=tmp_path, input=content, capture_output=True, check=False)
        assert result.returncode == 0 and b"cp1  10.2.0.1 -> 10.3.0.1" in result.stdout, result.stderr
