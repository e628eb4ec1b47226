"""A reason is what the ledger can keep and a person can read."""

import pytest

from incident_commander.core.access.reason import MAX_REASON_LENGTH, BadReason, validate_reason


@pytest.mark.parametrize(
    "written",
    ["we deploy by hand today", "  two\nlines ", "\u043f\u043e\u0442\u043e\u043c\u0443", "x" * MAX_REASON_LENGTH],
)
def test_a_reason_is_kept_without_the_blanks_around_it(written: str) -> None:
    assert validate_reason(written) == written.strip()


@pytest.mark.parametrize(
    "written", ["", " \n ", "x" * (MAX_REASON_LENGTH + 1), "\x1b[2J", "\x00", "\ud800", "a\u202eb"]
)
def test_anything_else_is_refused_with_what_to_do(written: str) -> None:
    with pytest.raises(BadReason, match=r"say why|shorten it|plain text"):
        validate_reason(written)


def test_where_none_is_required_it_may_be_empty() -> None:
    assert validate_reason(" ", required=False) == ""
