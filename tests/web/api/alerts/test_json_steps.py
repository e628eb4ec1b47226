"""JSON that is parsed in steps gives what `json.loads` gives, errors included."""

import json

import pytest
from hypothesis import given
from hypothesis import strategies as st
from pydantic import JsonValue

from incident_commander.web.api.alerts.json_steps import parse_json_in_steps
from tests.alerts.test_parsers import json_values

pytestmark = pytest.mark.usefixtures("long_computation")


@given(json_values, st.sampled_from([None, 1]), st.booleans())
def test_any_document_is_read_alike(value: JsonValue, indent: int | None, ascii_only: bool) -> None:
    text = f" {json.dumps({'alerts': [value, value], 'other': value}, indent=indent, ensure_ascii=ascii_only)}\n"
    assert repr(parse_json_in_steps(text)) == repr(json.loads(text))


@given(json_values, st.integers(0, 200), st.text(max_size=3))
def test_a_damaged_document_is_refused_alike(value: JsonValue, at: int, put: str) -> None:
    text = json.dumps([{"a": value}, value])
    text = text[:at] + put + text[at + 1 :]
    try:
        expected = repr(json.loads(text))
    except json.JSONDecodeError:
        with pytest.raises(json.JSONDecodeError):
            parse_json_in_steps(text)
    else:
        assert repr(parse_json_in_steps(text)) == expected
