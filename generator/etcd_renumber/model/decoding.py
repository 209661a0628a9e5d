"""Files as people save them, to text. UTF-8 and UTF-16 are certain; of any other encoding there are guesses."""

from __future__ import annotations

import codecs
import re
import unicodedata
from collections.abc import Iterator

from etcd_renumber.model.addresses import QUAD
from etcd_renumber.model.problem import Problem, Refused

MARKS = ((codecs.BOM_UTF8, "utf-8-sig"), (codecs.BOM_UTF16_LE, "utf-16"), (codecs.BOM_UTF16_BE, "utf-16"))
# What Excel and Notepad write where they write no Unicode: Western Europe, China, Taiwan, Japan, Korea, Central Europe,
# Cyrillic, Turkey, Arabic, Vietnam.
LEGACY = ("cp1252", "gb18030", "cp950", "cp932", "cp949", "cp1250", "cp1251", "cp1254", "cp1256", "cp1258")
WORKBOOKS = (b"PK\x03\x04", b"\xd0\xcf\x11\xe0")
CONVERT = (
    "save the file as UTF-8 (in Excel: CSV UTF-8), or convert it with `iconv -f CP1252 -t UTF-8 FILE`. CP1252 is for "
    "Western Europe; use GB18030 for Chinese, CP1250 for Central Europe and CP1251 for Cyrillic"
)
LIKE = r"([^\w\x20-\x7e])"
# Where YAML has a blank or a sign of its own: at the beginning of a line, behind another sign, behind a key, before the next one.
SIGN = re.compile(rf"^ *(?:- *)?{LIKE}|[:,{{\[-] *{LIKE}|(，) *[A-Za-z_]+ *[:：]|(?:^|[{{,-]) *[A-Za-z_]+ *(：)")  # noqa: RUF001
ADDRESS = rf"(?:{QUAD}|[0-9A-Fa-f:]*::[0-9A-Fa-f:]*)"
BESIDE = re.compile(
    rf"(?:^|[:,{{\[-]) *(?:{LIKE}{ADDRESS}|{ADDRESS}{LIKE})[^\w,}}\]]*(?:[,}}\]]|$)"
)  # a value with nothing else
KINDS = {"Pd": "hyphen", "Ps": "quote", "Pi": "quote", "Pf": "quote", "Po": "punctuation mark"}
OTHER = re.compile("[\udc80-\udcff]")  # a byte that is no UTF-8, as `surrogateescape` keeps it


def text_of(content: bytes, place: str) -> str | None:
    """The text without its byte order mark; None where the encoding is open. Raises Refused for what is no text."""
    if content.startswith(WORKBOOKS):
        hint = "save the sheet as CSV (in Excel: File, Save As, CSV UTF-8) and use that file"
        raise Refused(
            Problem(
                "this is an Excel or LibreOffice workbook or an archive, not a text file",
                place,
                hint=hint,
                code="file-is-workbook",
            )
        )
    encoding = next((name for mark, name in MARKS if content.startswith(mark)), None) or _unmarked(content)
    if encoding == "utf-8" and b"\0" in content:
        hint = "check that this is the right file"
        raise Refused(
            Problem("this is not a text file: it contains NUL bytes", place, hint=hint, code="file-is-binary")
        )
    try:
        return content.decode(encoding)
    except UnicodeDecodeError:
        if encoding == "utf-8":
            return None
        raise Refused(
            Problem(
                f"the file starts as {encoding} text but is not valid {encoding}",
                place,
                hint=CONVERT,
                code="encoding-broken",
            )
        ) from None


def guesses(content: bytes) -> Iterator[str]:
    """What the text can be, where it is not Unicode."""
    for encoding in LEGACY:
        try:
            yield content.decode(encoding)
        except UnicodeDecodeError:
            continue


def unknown(content: bytes, place: str) -> Problem:
    """That the encoding is open, with the first place that shows it. Only for what is no UTF-8."""
    text = content.decode("utf-8", "surrogateescape")
    other = next(OTHER.finditer(text))
    line, column = text.count("\n", 0, other.start()) + 1, other.start() - text.rfind("\n", 0, other.start())
    fact = f"the file is not UTF-8 text: the byte 0x{ord(other[0]) - 0xDC00:02X} belongs to another encoding"
    return Problem(fact, f"{place}:{line}:{column}", hint=CONVERT, code="encoding-not-utf8")


def _unmarked(content: bytes) -> str:
    """UTF-16 without its mark has a zero in every other byte: addresses are ASCII."""
    even, odd = content[::2].count(0), content[1::2].count(0)
    if max(even, odd) * 4 < len(content) or len(content) % 2:
        return "utf-8"
    return "utf-16-le" if odd > even else "utf-16-be"


def is_mistyped(sign: str) -> bool:
    """A blank, a quote, a hyphen, a colon or a comma that is not the one of ASCII, which it looks like."""
    is_like = (
        unicodedata.category(sign) in ("Zs", "Cf", "Pi", "Pf", "Ps", "Pd")
        or unicodedata.normalize("NFKC", sign) in ":,"
    )
    return sign == "\t" or (is_like and not sign.isascii())


def mistyped(sign: str, place: str) -> Problem:
    """Such a sign, by its name."""
    kind, name = KINDS.get(unicodedata.category(sign), "space"), unicodedata.name(sign, "TAB")
    fact = f"this {kind} is the character {name} (U+{ord(sign):04X}), which YAML does not accept as a {kind}"
    hint = (
        "delete the character and type it again. An editor or a web page has probably replaced it with one that "
        "looks the same"
    )
    return Problem(
        fact, place, hint="replace the tab with spaces" if sign == "\t" else hint, code="lookalike-character"
    )


def mistyped_in(text: str, place: str, where: re.Pattern[str] = SIGN) -> Iterator[Problem]:
    """Each of them in a text of YAML, outside of comments: where YAML has its signs, or BESIDE an address that is a value."""
    for number, line in enumerate(text.splitlines(), start=1):
        for match in where.finditer(re.sub(r"(^|\s)#.*", "", line)):
            sign = match[match.lastindex or 0]
            if is_mistyped(sign):
                yield mistyped(sign, f"{place}:{number}:{match.start(match.lastindex or 0) + 1}")
