"""The Jinja environment that all templates share."""

from __future__ import annotations

from functools import cache

import jinja2

from etcd_renumber.assets import folder


@cache
def environment(html: bool = False) -> jinja2.Environment:
    """Return the environment. It escapes values only for HTML; for bash and Markdown, the caller quotes them."""
    return jinja2.Environment(
        loader=jinja2.FileSystemLoader(folder("templates")),
        undefined=jinja2.StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        keep_trailing_newline=True,
        autoescape=html,
        auto_reload=False,
    )
