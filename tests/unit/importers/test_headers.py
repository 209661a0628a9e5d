# ruff: noqa: RUF001  the tests need full-width characters
"""Column headers are recognised in any language and order. Any input gives either members or problems."""

import itertools
import json

import pytest
import yaml
from hypothesis import given, settings
from hypothesis import strategies as st

from etcd_renumber.importers.options import parse_import_options
from etcd_renumber.importers.reader import read_table
from etcd_renumber.importers.tables.titles import meaning_of
from tests.support.import_samples import MOVES, imported_members, table

HEADERS = {
    "name": ("name", "Host", "hostname", "etcd_name", "Node Name", "主机名", "节点", "节点名称", "成员名称", "名称", "服务器"),
    "old": ("old", "old_ip", "oldIP", "Current Address", "existing IP", "旧IP", "原IP地址", "当前IP", "旧地址", "源IP", "变更前IP"),
    "new": ("new", "New-IP", "target", "target_address", "新IP", "目标IP", "目标地址", "新主机地址", "变更后IP", "改为"),
    "address": ("ip", "IP Address", "地址", "IP地址", "node ip", "主机IP"),
    "other": ("role", "site", "#", "No.", "description", "角色", "机房", "备注", "网关", "vip"),
    "": ("private", "public", "old or new", "internalAddress"),
}  # fmt: skip


@pytest.mark.parametrize(("meaning", "header"), [(m, header) for m, headers in HEADERS.items() for header in headers])
def test_a_header_is_recognised(meaning: str, header: str) -> None:
    assert meaning_of(header, meaning not in ("name", "other")) == meaning


LANGUAGES = {
    "Dutch": "naam nieuw oud", "Polish": "nazwa nowy stary", "Czech": "název nový starý",
    "Ukrainian": "Назва Нова Стара",
    "Russian": "Имя Новый Старый", "Turkish": "ad yeni eski", "Turkish in capitals": "ADI YENİ ESKİ",
    "Vietnamese": "tên mới cũ",
    "Arabic": "الاسم الجديد القديم", "Japanese": "ホスト名 変更後 現在", "Korean": "호스트 신규 기존",
    "German": "Rechner künftig aktuell",
}  # fmt: skip


@pytest.mark.parametrize("language", LANGUAGES)
@pytest.mark.parametrize("separator", [" ", ","])
def test_headers_are_read_in_each_language(language: str, separator: str) -> None:
    assert imported_members(table(LANGUAGES[language].replace(" ", separator), "nwo", separator)) == MOVES


@pytest.mark.parametrize("headers", list(itertools.product(*(HEADERS[m][:4] for m in ("name", "old", "new")))))
def test_headers_assign_the_columns_in_any_order(headers: tuple[str, str, str]) -> None:
    for order in itertools.permutations(range(3)):
        lines = [headers, *MOVES]
        assert imported_members("\n".join(",".join(line[n] for n in order) for line in lines)) == MOVES


@settings(deadline=None)
@given(
    *(st.sampled_from(HEADERS[meaning]) for meaning in ("name", "old", "new", "other")),
    st.permutations(range(4)),
    st.sampled_from([",", ";", "\t", " | ", "，", "  "]),
)
def test_old_and_new_are_never_swapped(
    name: str, old: str, new: str, other: str, order: list[int], separator: str
) -> None:
    lines = [(name, old, new, other), *((*row, "fra1") for row in MOVES)]
    parsed = read_table("\n".join(separator.join(line[n] for n in order) for line in lines))
    rows = [(r.name, str(r.old), str(r.new)) for r in parsed.rows]
    assert rows == MOVES or (separator == "  " and parsed.problems)


FRAGMENTS = st.sampled_from(
    ["name", "旧IP", "new", "cp1", "10.2.0.1", "2001:db8::1", "10.2.0.300", "started", "8e9e05c52164694d", "->", ",",
     "|",
     "\t", "\n", "\n", ": ", "=", "[etcd]", "{", "}", '"', "- ", "hosts:", "  ", "https://10.2.0.2:2380", "<none>",
     "\x00",
     "ansible_host=", "Ready", "v1.2", "unstarted", "peerURLs=", ":", "https://[x", "\u2028", "[1:2]", "'", "&a", "*a",
     "!x"]
)  # fmt: skip


@settings(deadline=None)
@given(st.lists(FRAGMENTS, max_size=40), st.sampled_from([None, "name,old,new", "old=旧IP", "-,name,old"]))
def test_any_pasted_text_gives_members_or_problems(fragments: list[str], columns: str | None) -> None:
    parsed = read_table("".join(fragments), "t", parse_import_options(columns, None))
    assert parsed.rows or parsed.problems


KEYS = st.sampled_from(
    ["members", "items", "hosts", "children", "all", "etcd", "_meta", "hostvars", "spec", "kind", "apiVersion",
     "metadata",
     "labels", "status", "addresses", "type", "address", "name", "ID", "peerURLs", "clientURLs", "isLearner",
     "roleGroups",
     "nodes", "old", "new", "ip", "Endpoint", "node-role.kubernetes.io/master"]
)  # fmt: skip
LEAVES = st.sampled_from(
    ["", "cp1", "10.2.0.1", "https://10.2.0.1:2380", "Node", "kubekey.kubesphere.io/v1", "apps.sealos.io/v1",
     "InternalIP", "[", "x[1:2]", None, True, 7, 10501334649042878790, 1.5]
)  # fmt: skip
DOCUMENTS = st.recursive(
    LEAVES, lambda children: st.lists(children, max_size=3) | st.dictionaries(KEYS, children, max_size=4), max_leaves=25
)


@settings(deadline=None)
@given(st.dictionaries(KEYS, DOCUMENTS, min_size=1, max_size=4), st.booleans())
def test_any_document_gives_members_or_problems(document: dict[str, object], is_json: bool) -> None:
    parsed = read_table(json.dumps(document) if is_json else yaml.safe_dump(document))
    assert parsed.rows or parsed.problems
