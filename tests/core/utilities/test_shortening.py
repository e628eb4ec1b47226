import pytest

from incident_commander.core.utilities.shortening import flatten_text, shorten_text


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ({}, "connection ref…"),
        ({"mark": "... [cut]"}, "connection ref... [cut]"),
        ({"mark": "...", "counts_mark": True}, "connection ..."),
        ({"keep_end": 4}, "connection…peer"),
        ({"keep_end": 4, "counts_mark": True}, "connectio…peer"),
        ({"mark": "", "at_word": True}, "connection"),
    ],
)
def test_only_a_text_over_the_limit_is_shortened(options, expected):
    assert shorten_text("connection refused by peer", 14, **options) == expected
    assert shorten_text("just 14 of 14.", 14, **options) == "just 14 of 14."


def test_a_flattened_text_has_no_line_breaks_or_control_characters():
    assert flatten_text(" disk\n\tis\x00\x1b full ") == "disk is full"
