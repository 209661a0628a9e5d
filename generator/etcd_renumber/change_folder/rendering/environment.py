"""The jinja2 environment that all templates share: they assemble text, they decide nothing."""

from __future__ import annotations

from functools import cache

import jinja2

from etcd_renumber.model.assets import folder, template


@cache
def environment(html: bool = False) -> jinja2.Environment:
    """Bash and Markdown are not escaped: values are quoted before they come in. In `html` everything is."""
    return jinja2.Environment(
        loader=jinja2.FileSystemLoader(folder("templates")),
        undefined=jinja2.StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        keep_trailing_newline=True,
        autoescape=html,
        auto_reload=False,
    )


@cache
def inlined(names: tuple[str, ...], asked: frozenset[str] = frozenset()) -> tuple[str, ...]:
    """The texts of these files of templates/. A line below `#: KEY` is for those who have asked for that alone, one below
    `#: !KEY` for all others; with `{` behind KEY every line up to `#: }`."""
    return tuple(_of(template(name), asked).rstrip("\n") for name in names)


def _of(text: str, asked: frozenset[str]) -> str:
    """Without the lines that nobody has asked for."""
    lines, all_wanted, next_wanted = [], True, True
    for line in text.splitlines():
        if line.lstrip().startswith("#: "):
            key = line.split()[1]
            wanted = key == "}" or (key[1:] not in asked if key[0] == "!" else key in asked)
            all_wanted, next_wanted = (wanted, True) if line[-1] in "{}" else (all_wanted, wanted)
        else:
            lines += [line] if all_wanted and next_wanted else []
            next_wanted = True
    return "\n".join(lines) + "\n"
