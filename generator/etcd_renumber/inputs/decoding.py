"""Decodes the files that users save. UTF-8 and UTF-16 are recognised; any other encoding can only be guessed."""

from __future__ import annotations

import codecs
import re
from collections.abc import Iterator

from etcd_renumber.model.problem import Problem, Refused

BYTE_ORDER_MARKS = ((codecs.BOM_UTF8, "utf-8-sig"), (codecs.BOM_UTF16_LE, "utf-16"), (codecs.BOM_UTF16_BE, "utf-16"))
# The encodings other than Unicode that Excel and Notepad write. In order: Western Europe, China, Taiwan, Japan, Korea,
# Central Europe, Cyrillic, Turkey, Arabic, Vietnam.
LEGACY_ENCODINGS = ("cp1252", "gb18030", "cp950", "cp932", "cp949", "cp1250", "cp1251", "cp1254", "cp1256", "cp1258")
WORKBOOK_SIGNATURES = (b"PK\x03\x04", b"\xd0\xcf\x11\xe0")
CONVERSION_HINT = (
    "save the file as UTF-8 (in Excel: CSV UTF-8), or convert it with `iconv -f CP1252 -t UTF-8 FILE`. CP1252 is for "
    "Western Europe; use GB18030 for Chinese, CP1250 for Central Europe and CP1251 for Cyrillic"
)
# A byte that is not UTF-8, as the error handler `surrogateescape` keeps it.
INVALID_BYTE = re.compile("[\udc80-\udcff]")


def decode_text(content: bytes, place: str) -> str | None:
    """Return the text without its byte order mark, or None if the encoding is unknown.

    Raises Refused if the file is not a text file.
    """
    if content.startswith(WORKBOOK_SIGNATURES):
        hint = "save the sheet as CSV (in Excel: File, Save As, CSV UTF-8) and use that file"
        raise Refused(
            Problem(
                "this is an Excel or LibreOffice workbook or an archive, not a text file",
                place,
                hint=hint,
                code="file-is-workbook",
            )
        )
    encoding = next((name for mark, name in BYTE_ORDER_MARKS if content.startswith(mark)), None) or _detect_encoding(
        content
    )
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
                hint=CONVERSION_HINT,
                code="encoding-broken",
            )
        ) from None


def decode_legacy(content: bytes) -> Iterator[str]:
    """Yield the text in each legacy encoding that can decode it."""
    for encoding in LEGACY_ENCODINGS:
        try:
            yield content.decode(encoding)
        except UnicodeDecodeError:
            continue


def unknown_encoding_problem(content: bytes, place: str) -> Problem:
    """Return the problem for content that is not UTF-8, with the position of the first invalid byte."""
    text = content.decode("utf-8", "surrogateescape")
    invalid = next(INVALID_BYTE.finditer(text))
    line = text.count("\n", 0, invalid.start()) + 1
    column = invalid.start() - text.rfind("\n", 0, invalid.start())
    fact = f"the file is not UTF-8 text: the byte 0x{ord(invalid[0]) - 0xDC00:02X} belongs to another encoding"
    return Problem(fact, f"{place}:{line}:{column}", hint=CONVERSION_HINT, code="encoding-not-utf8")


def _detect_encoding(content: bytes) -> str:
    """Return the encoding of content without a byte order mark.

    Addresses are ASCII, so UTF-16 has a zero in every other byte.
    """
    even_zeros = content[::2].count(0)
    odd_zeros = content[1::2].count(0)
    if max(even_zeros, odd_zeros) * 4 < len(content) or len(content) % 2:
        return "utf-8"
    return "utf-16-le" if odd_zeros > even_zeros else "utf-16-be"
