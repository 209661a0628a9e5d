"""api_table reads a long list in pages."""

from __future__ import annotations

import json
from pathlib import Path

from tests.support.lib_call import call

CODE = """api() {
  local token='&continue=([^&]+)' page=first
  if [[ $2 =~ $token ]]; then page=${BASH_REMATCH[1]}; fi
  cat "$STATE/../$page"
}
api_table api /api/v1/pods metadata.name || echo failed"""


def test_a_list_has_all_its_pages_or_none(tmp_path: Path) -> None:
    for page, token, names in (("first", "empty", "ab"), ("empty", "last", ""), ("last", "", "c")):
        items = [{"metadata": {"name": name}, "continue": "not-a-token"} for name in names]
        (tmp_path / page).write_text(json.dumps({"metadata": {"continue": token}, "items": items}, indent=2))
    assert call(tmp_path, CODE).stdout == "a\nb\nc\n"
    (tmp_path / "last").unlink()
    assert call(tmp_path, CODE).stdout == "failed\n"
