"""Recognizes addresses that a typo or a spreadsheet has damaged, and placeholders for addresses."""

from __future__ import annotations

import re
from collections.abc import Iterable

from etcd_renumber.importers.tables.cells import EMPTY, addresses_of, is_address
from etcd_renumber.model.addresses import IPV4_PATTERN, Address

# An intact address. It may have a label (`ip=`), a scheme, quotes, brackets, a prefix length, a netmask or a port.
INTACT_ADDRESS = re.compile(
    r"""(?:[^\W\d][\w+.-]*(?:://|[=:@]))?["'`*(<\[]*"""
    rf"""(?:{IPV4_PATTERN}|[0-9A-Fa-f]*:[0-9A-Fa-f]*:[0-9A-Fa-f:.]*)(?:%\w+)?["'`*)>\]]*"""
    rf"""(?:/[89]|/\d\d+|/{IPV4_PATTERN}|:\d\d+)?(?:/[^\d\s]*)?["'`*)>\],;]*"""
)
# What a spreadsheet makes of 192.168.100.110 if its language has dots between thousands: 192168100110 or 1,92168E+11.
SPREADSHEET_NUMBER = re.compile(r"\d{10,12}([.,]0+)?|(\d[.,])?\d+E\+(09|1[01])", re.IGNORECASE)
SPREADSHEET_ERROR = re.compile(r"#(REF!|VALUE!|NUM!|NULL!|DIV/0!|NAME\?|N/A|NV\b|BEZUG!|WERT!)")
# What else appears in place of an address: `dhcp`, `x.x.x.x`, `########`, `10.2.0` or `10.2.0.300`.
PLACEHOLDER = re.compile(r"dhcp|pending|tba|tbc|missing|x+(\.x+)*|##+|\d+(\.[\dx]*){2,}(/\d+)?", re.IGNORECASE)
# 192.168.110.010
LEADING_ZERO = re.compile(rf"(?=(\d+\.)*0\d){IPV4_PATTERN}(/\d+)?")


def is_spreadsheet_number(word: str) -> bool:
    """Return whether a spreadsheet may have made this number of an address."""
    return bool(SPREADSHEET_NUMBER.fullmatch(word))


def is_placeholder(word: str) -> bool:
    """Return whether a person or a spreadsheet may have put this word in place of an address."""
    patterns = (EMPTY, PLACEHOLDER, SPREADSHEET_NUMBER, SPREADSHEET_ERROR)
    return any(pattern.fullmatch(word) for pattern in patterns) and not is_address(word)


def repair_hint(word: str) -> str:
    """Return how to repair a damaged address whose cause is known, or ""."""
    if is_spreadsheet_number(word):
        return "a spreadsheet has probably read the address as a number. Format the column as text, and type it again"
    if LEADING_ZERO.fullmatch(word):
        return "remove the leading zeros. Some programs read a number such as 010 as octal, and others as decimal"
    return ""


def is_damaged(text: str) -> bool:
    """Return whether a word in the text is a mistyped address.

    Examples are `1=92.168.100.11`, `192.168.100.1:0` and `192.168..1.10`.
    """
    return any(
        _resembles_address(word) or (addresses_of(word) and not INTACT_ADDRESS.fullmatch(word)) for word in text.split()
    )


def find_merged_cell(cells: Iterable[str], known: Iterable[Address | None]) -> str:
    """Return the cell that ends with an unknown address, such as `master192.168.100.11`, or "".

    In a row with too few cells, this shows that a separator is missing.
    """
    known_texts = {str(address) for address in known}
    for cell in cells:
        match = re.search(rf"{IPV4_PATTERN}$", cell)
        if match and match[0] not in known_texts and len(cell.split()) < 3:
            return cell
    return ""


def _resembles_address(word: str) -> bool:
    """Return whether a word looks like an IPv4 address, but contains none."""
    numbers = re.findall(r"\d+", word)
    is_long = len(numbers) > 3 or len("".join(numbers)) > 8
    letters = sum(map(str.isalpha, word))
    return (
        len(numbers) > 2
        and is_long
        and word.count(".") > 1
        and letters < 2
        and not (addresses_of(word) or is_address(word))
    )
