"""Messages name the first mistake in invalid data, and a few of many names."""

import pytest
from pydantic import BaseModel, ValidationError

from incident_commander.core.texts.messages import first_mistake, some_of


class Rules(BaseModel):
    limits: list[int]


@pytest.mark.parametrize(
    ("data", "begins"), [({"limits": [1, "x"]}, "limits.1: Input should be"), ([], "the file: Input should be")]
)
def test_a_mistake_is_named_by_its_field_or_by_the_whole(data: object, begins: str) -> None:
    with pytest.raises(ValidationError) as caught:
        Rules.model_validate(data)
    assert first_mistake(caught.value, "the file").startswith(begins)


def test_of_many_names_only_the_first_are_listed() -> None:
    assert some_of(["a", "b"], 2) == "a, b"
    assert some_of(["a", "b", "c", "d"], 2) == "a, b and 2 more"
    assert some_of([], 2) == ""
