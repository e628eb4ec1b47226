"""Loads `calls.toml`, the list of the AWS calls that a model may make. That file explains each key."""

from functools import cache
from pathlib import Path
from typing import Annotated, Literal, Self

from pydantic import Field, StringConstraints, model_validator

from incident_commander.core.base import JsonObject, Value
from incident_commander.core.files.toml import load_toml

LIST_SUFFIX = "[]"

Reader = Literal["choice", "denial", "dns_value", "policy", "request", "setting", "tags"]
"""The ways to show a part of a value."""
_CallName = Annotated[str, StringConstraints(pattern=r"^[a-z0-9-]+:(?:Describe|List|Get|Lookup)[A-Za-z0-9]+$")]
_Parameter = Annotated[str, StringConstraints(pattern=r"^[A-Za-z]+(?:\[\])?$")]
_Path = Annotated[str, StringConstraints(pattern=r"^[A-Za-z0-9]+(?:\.[A-Za-z0-9]+)*$")]


class ListedService(Value):
    """An AWS service that has listed calls."""

    title: str
    iam_prefix: str = ""
    is_global: bool = False
    filters: tuple[str, ...] = ()


class ListedCall(Value):
    """A call with its allowed parameters and output fields."""

    what: str
    required: tuple[_Parameter, ...] = ()
    optional: tuple[_Parameter, ...] = ()
    hint: str = ""
    fixed: JsonObject = {}
    owner_parameter: str = ""
    page_size: int | None = Field(default=None, gt=0)
    max_pages: int = Field(default=1, gt=0)
    action: str = ""
    records: _Path | Literal[""] = ""
    merges_repeats: bool = False
    fields: tuple[_Path, ...] = ()
    documents: dict[_Path, Reader] = {}

    @model_validator(mode="after")
    def _shows_something(self) -> Self:
        if not (self.fields or self.documents):
            raise ValueError("a call needs fields or documents")
        return self


class ListedCalls(Value):
    """The content of `calls.toml`."""

    tags: frozenset[str]
    condition_keys: frozenset[str]
    request_fields: tuple[_Path, ...]
    request_policies: tuple[_Path, ...]
    services: dict[str, ListedService]
    calls: dict[_CallName, ListedCall]

    @model_validator(mode="after")
    def _services_match(self) -> Self:
        if unmatched := {get_call_service(name) for name in self.calls} ^ self.services.keys():
            raise ValueError(f"{', '.join(sorted(unmatched))} needs both a table in `services` and a call")
        return self

    def calls_of(self, service: str) -> dict[str, ListedCall]:
        """Return the calls of a service by their names."""
        return {name: call for name, call in self.calls.items() if get_call_service(name) == service}

    def iam_prefix(self, service: str) -> str:
        """Return the name of a service in IAM."""
        return self.services[service].iam_prefix or service

    def iam_action(self, name: str) -> str:
        """Return the IAM action that allows a call."""
        service, _, operation = name.partition(":")
        return f"{self.iam_prefix(service)}:{self.calls[name].action or operation}"


@cache
def load_allowed_calls() -> ListedCalls:
    """Load and validate `calls.toml`."""
    return load_toml(Path(__file__).with_name("calls.toml"), ListedCalls)


def get_call_service(call_name: str) -> str:
    """Return the service of a call that is written as `service:Operation`."""
    return call_name.partition(":")[0]
