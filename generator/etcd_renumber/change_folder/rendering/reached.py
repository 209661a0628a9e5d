"""A method's own functions take the place of shared ones, and a host gets no function that its phases never reach."""

from __future__ import annotations

import re
from functools import cache

# A function with the comment right above it; a line of `====` begins a part of the script, and stays.
FUNCTION = re.compile(r"(?m)^(?:#(?! ====).*\n)*([a-z_]+)\(\) \{(?:.*\}(?: #.*)?\n|[^\n]*\n(?:.*\n)*?\}\n)")
WORDS = re.compile(r"[a-z_]+")
NO_CODE = re.compile(r"(?m)(?:^|\s)#\s.*$|'[^'\n]*'")  # comments, and texts that name phases for people


@cache
def reached(parts: tuple[str, ...], phases: tuple[str, ...]) -> list[str]:
    """The same texts without the functions that neither `main` nor these phases come to."""
    texts = [text.rstrip("\n") + "\n" for text in parts]
    bodies: dict[str, str] = {}
    for match in (m for text in texts for m in FUNCTION.finditer(text)):
        bodies.setdefault(match[1], match[0])
    outside = " ".join(FUNCTION.sub("", text) for text in texts)
    left = {"main", *phases, *(f"undo_{phase}" for phase in phases), *_words(outside)}
    found: set[str] = set()
    while left:
        found |= (now := left & bodies.keys())
        left = {word for name in now for word in _words(bodies[name])} - found
    kept = (FUNCTION.sub(lambda m: m[0] if m[1] in found and bodies[m[1]] == m[0] else "", text) for text in texts)
    return [re.sub("\n{3,}", "\n\n", text).rstrip("\n") for text in kept]


def _words(code: str) -> set[str]:
    return set(WORDS.findall(NO_CODE.sub("", code)))
