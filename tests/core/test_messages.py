"""Messages name the first mistake in invalid data, and a few of many names."""

import pytest
from pydantic import BaseModel, ValidationError

from incident_commander.core.texts.messages import format_shortened_list, format_validation_error


class Rules(BaseModel):
    limits: list[int]


@pytest.mark.parametrize(
    ("data", "begins"), [({"limits": [1, "x"]}, "limits.1: Input should be"), ([], "the file: Input should be")]
)
def test_a_mistake_is_named_by_its_field_or_by_the_whole(data: object, begins: str) -> None:
    with pytest.raises(ValidationError) as caught:
        Rules.model_validate(data)
    assert format_validation_error(caught.value, "the file").startswith(begins)


def test_of_many_names_only_the_first_are_listed() -> None:
    assert format_shortened_list(["a", "b"], 2) == "a, b"
    assert format_shortened_list(["a", "b", "c", "d"], 2) == "a, b and 2 more"
    assert format_shortened_list([], 2) == ""
