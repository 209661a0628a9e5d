"""The search for old addresses in API objects, when kubectl fails."""

from pathlib import Path

import pytest

from tests.support import lib_call

WARNING = "Warning: v1 ComponentStatus is deprecated in v1.19+"
ERROR = "Error from server (Forbidden): widgets is forbidden"


@pytest.mark.parametrize("messages", [[ERROR, WARNING], [WARNING, ERROR], [WARNING], []])
def test_a_deprecation_warning_is_not_reported_as_the_cause(messages: list[str], tmp_path: Path) -> None:
    (tmp_path / "messages").write_text("".join(f"{message}\n" for message in messages))
    code = f"""list_objects() {{ cat {tmp_path}/messages >&2; return 1; }}
        search_objects 192.168.100.10
    """
    result = lib_call.call(tmp_path, code)

    (finding,) = result.stdout.splitlines()
    kind, _, text = finding.split("\t")
    assert kind == "unchecked"
    assert WARNING not in text and not text.endswith(": ")
    assert (ERROR in text) == (ERROR in messages)
