"""Recognizes the meaning of a column's title in many languages. English and Chinese are covered best."""

from __future__ import annotations

import re
from functools import lru_cache
from typing import Literal

Meaning = Literal["old", "new", "address", "name", "other", ""]


def _words(text: str) -> frozenset[str]:
    return frozenset(text.split())


OLD_WORDS = _words("""
    old current cur existing present before source src previous prev original orig
    alt alte alter bisherige ancien ancienne actuel actuelle antiguo antigua viejo vieja actual vecchio attuale antigo
    старый старая старое старые текущий текущая 古い 現在 変更前 기존 legacy former today aktuell aktuelle
    oud oude huidig huidige stary stara stare obecny obecna obecne starý stará staré původní současný současná
    старий стара старе старі поточний поточна eski mevcut cũ hiện القديم القديمة قديم الحالي الحالية
    旧 旧的 舊 原 原来 原來 原有 原始 老 现 现有 现在 现用 現有 現在 当前 當前 源 改前
    变更前 更改前 修改前 迁移前 调整前 更换前
""")
NEW_WORDS = _words("""
    new target future proposed replacement planned next desired wanted after destination dest dst
    neu neue neuer ziel nouveau nouvelle cible nuevo nueva nuovo nuova novo nova
    новый новая новое новые 新しい 変更後 신규 tomorrow prévu prévue futur künftig künftige
    nieuw nieuwe toekomstig nowy nowa nowe docelowy docelowa nový nová nové cílový cílová
    новий нова нове нові yeni mới الجديد الجديدة جديد
    新 新的 目标 目標 目的 规划 计划 改后
    变更后 更改后 修改后 迁移后 调整后 更换后
""")
NAME_WORDS = _words("""
    name names host hosts hostname hostnames node nodes nodename member members membername
    server servers servername machine machines rechner rechnername knoten nom hôte nombre nome
    naam nazwa węzeł serwer název jméno uzel назва вузол сервер adı sunucu tên máy chủ الاسم اسم المضيف الخادم العقدة
    имя хост узел ホスト ホスト名 名前 이름 호스트
    主机 主机名 主机名称 主機 主機名 主機名稱 节点 节点名 节点名称 節點 節點名 節點名稱 名称 名稱 名字 名
    成员 成员名 成员名称 成員 成員名稱 机器 机器名 机器名称 服务器 服务器名 服务器名称
""")  # noqa: RUF001
OTHER_WORDS = _words("""
    role roles site sites zone region rack dc datacenter datacentre location type kind status state id no nr num
    number index seq serial asset inventory tag tags os version env environment cluster group
    comment comments note notes remark remarks description user port gateway gw netmask mask vip
    角色 机房 机柜 位置 地点 站点 区域 可用区 编号 编码 序号 资产 资产编号 资产号 类型 状态 备注 说明 用途 环境 集群
    系统 版本 用户 网关 掩码 端口
""")
# These words count only if they are the whole title, because they are too short to be reliable inside one.
WHOLE_TITLES: dict[str, Meaning] = {
    "o": "old",
    "n": "new",
    "from": "old",
    "to": "new",
    "was": "old",
    "is": "new",
    "从": "old",
    "到": "new",
}
LONGEST_TITLE = 100
NEUTRAL_WORDS = {"etcd", "kubernetes", "kube", "k8s", "inventory"}
# The start of a title without spaces, such as 旧主机地址.
OLD_PREFIX = re.compile(r"旧|舊|原|老|现|現|当前|當前|(变更|更改|修改|迁移|调整|更换)前")
NEW_PREFIX = re.compile(r"新|目标|目標|(变更|更改|修改|迁移|调整|更换|改)[后後为至到成]")
ADDRESS = re.compile(
    r"ip(v[46])?[-_ ]*(address|adresse|addr|地址|アドレス)|ipv[46]|ip"
    r"|addresse?s?|adresse?|addr|地址|アドレス|адрес|주소|direcci[oó]n"
)


@lru_cache(maxsize=4096)
def meaning_of(title: str, has_addresses: bool) -> Meaning:
    """Return what a column with this title contains, or "" if the title is not known.

    A title such as `host` means a name, unless the column has addresses, as in `name, host, new`.
    """
    spaced = re.sub(r"(?<=[a-z])(?=[A-Z])", " ", title).casefold()
    words = [word for word in re.split(r"[\W_]+", spaced) if word]
    if not words:
        return "other" if title.strip() else ""
    rest = [base for word in words if (base := _without_address(word))]
    if not rest:
        return "address"
    if rest == ["n"] and not has_addresses:
        return "name"
    if len(rest) == 1 and rest[0] in WHOLE_TITLES:
        return WHOLE_TITLES[rest[0]]
    is_old = any(word in OLD_WORDS or OLD_PREFIX.match(word) for word in rest)
    is_new = any(word in NEW_WORDS or NEW_PREFIX.match(word) for word in rest)
    if is_old and is_new:
        return ""
    if is_old or is_new:
        return "old" if is_old else "new"
    core = [word for word in rest if word not in NEUTRAL_WORDS] or rest
    if all(word in NAME_WORDS for word in core):
        return "address" if has_addresses else "name"
    return "other" if any(word in OTHER_WORDS for word in rest) else ""


def is_address_title(word: str) -> bool:
    """Return whether a word labels an address, such as `old_ip`. A name such as `new-master1` does not."""
    words = [base for part in re.split(r"[\W_]+", word.casefold()) if (base := _without_address(part))]
    return len(words) < 2 and meaning_of(word, False) in ("old", "new", "address")


def is_title_with_network(text: str) -> bool:
    """Return whether this is a title that includes a subnet: `old (10.2.0.0/24)` or `new 10.3.0.x`."""
    if len(text) > LONGEST_TITLE:
        return False
    match = re.fullmatch(r"([^\d(\[]+?)\s*[(\[]?[0-9a-fA-F][0-9a-fA-F.:]*[0-9xX*.:]*(?:/\d+)?[)\]]?", text)
    return match is not None and is_address_title(match[1])


def count_non_ascii_titles(text: str) -> int:
    """Return the number of known titles with non-ASCII letters. The right encoding gives the highest number."""
    words = {word for word in re.split(r"[\W\d_]+", text[:100_000]) if not word.isascii()}
    return sum(bool(meaning_of(word, True)) for word in words)


def is_gateway(title: str) -> bool:
    """Return whether a column has gateways: `New Gateway`, `gw`."""
    return bool(re.search(r"gateway|(?<![a-z])gw(?![a-z])|网关", title, re.IGNORECASE))


def is_external(title: str) -> bool:
    """Return whether a title such as `EXTERNAL-IP` marks an external address, which etcd does not use."""
    return bool(re.search(r"(?<![a-z])external", title, re.IGNORECASE))


def is_header(text: str) -> bool:
    """Return whether a line consists only of known titles, and one of them means an old or a new address."""
    words = [word for word in re.split(r"[,;|\s]+", text) if word]
    meanings = {meaning_of(word, True) for word in words}
    return len(words) > 1 and "" not in meanings and bool(meanings & {"old", "new"})


def normalize_title(title: str) -> str:
    """Return a title in lower case and without spaces and punctuation, for comparisons."""
    return re.sub(r"[\W_]+", "", title).casefold() or title.strip()


def is_title_suffix(word: str) -> bool:
    """Return whether a word can be the second word of a title, as in `old IP` or `node name`."""
    return not _without_address(word.casefold()) or word.casefold() in {"name", "名称", "名"}


def _without_address(word: str) -> str:
    return word if word in OTHER_WORDS else re.sub(rf"^(?:{ADDRESS.pattern})(?![a-z])|(?:{ADDRESS.pattern})$", "", word)
