"""The code of the scripts without comments, for tests of names that appear only on a running host."""

from __future__ import annotations

import re
import subprocess
import sys
from functools import cache
from pathlib import Path

from etcd_renumber.inputs.collect import collect_script_text
from harness.paths import TEMPLATES
from tests.support.topologies import files_of


@cache
def code_of(script: str) -> str:
    """Return the code of runbook.sh with its library, of run.sh, reconnect.sh or collect.sh, or of "ansible"."""
    if script == "ansible":
        return without_comment_lines(_read_templates("ansible/**/*.yml"))
    if script == "collect.sh":
        return bash_without_comments(collect_script_text())
    if script == "runbook.sh":
        phases = re.sub(r"(?s)(?<!\$)\{#.*?#\}", "", _read_templates("runbook/**/*.j2"))
        return without_comment_lines(phases) + bash_without_comments(_read_templates("lib/**/*.sh"))
    return bash_without_comments(files_of("whole cluster")[script])


def _read_templates(pattern: str) -> str:
    return "".join(path.read_text(encoding="utf-8") for path in sorted(TEMPLATES.glob(pattern)))


def bash_without_comments(text: str) -> str:
    """Remove the comments of bash, and the comment lines of the awk programs in it."""
    command = [str(Path(sys.executable).parent / "shfmt"), "--minify"]
    minified = subprocess.run(command, input=text, stdout=subprocess.PIPE, encoding="utf-8", check=True).stdout
    return without_comment_lines(minified)


def without_comment_lines(text: str) -> str:
    return re.sub(r"(?m)^ *#.*\n", "", text)


def missing_words(words: str, text: str) -> list[str]:
    """Return the words that are not in the text, or only as a part of a longer name."""
    return [word for word in words.split() if not _contains_word(text, word)]


def _contains_word(text: str, word: str) -> bool:
    # A suffix such as ".rollback" or a value such as "=147" may follow any name.
    start = "" if word[0] in ".=" else rf"(?<![\w-]{re.escape(word)})"
    return re.search(rf"{re.escape(word)}{start}(?![\w-])", text) is not None
