"""Defines the keys with which the resources file describes a webhook or an Automation document as a runbook."""

import re
from collections.abc import Mapping
from typing import Annotated, Self

from pydantic import AfterValidator, Field, StringConstraints, model_validator

from incident_commander.core.base import Value
from incident_commander.core.diagnosis.findings import FaultKind
from incident_commander.core.fixes.plan import Action, ActionName
from incident_commander.core.fixes.runbooks import (
    MAX_TEXT_CHARACTERS,
    MAX_VALUES,
    NAME_PATTERN,
    UNDO_STATEMENTS,
    VALUE_PATTERN,
    ParameterValue,
    RunbookDescription,
    RunbookParameter,
    parse_parameter_values,
)
from incident_commander.fixes.actions.kinds import RunbookKind

from .operation import ActionResource


def _safe_url(url: str) -> str:
    if not re.match(r"^(https://[^/@\s]+|http://(127\.0\.0\.1|localhost)(:\d+)?)(/|$)", url):
        raise ValueError(
            "the URL is not an https address without a user; only 127.0.0.1 may be used without encryption"
        )
    return url


SafeUrl = Annotated[str, AfterValidator(_safe_url)]
ParameterName = Annotated[str, StringConstraints(pattern=NAME_PATTERN)]
_Choice = Annotated[str, StringConstraints(pattern=VALUE_PATTERN)]
_VERSION_CHARACTERS = 16


class ParameterEntry(Value):
    """The values that a parameter can have: `choices`, a `range` of whole numbers, or the IDs at the URL `list`."""

    choices: tuple[_Choice, ...] = Field(default=(), max_length=MAX_VALUES)
    range: tuple[int, int] | None = None
    list: SafeUrl | None = None

    @model_validator(mode="after")
    def _has_one_form(self) -> Self:
        if sum(map(bool, (self.choices, self.range, self.list))) != 1:
            raise ValueError("a parameter needs exactly one of 'choices', 'range' and 'list'")
        if self.range and not 0 <= self.range[0] < self.range[1]:
            raise ValueError("a range must be two whole numbers of 0 or more, with the lower one first")
        return self


class RunbookEntry(ActionResource):
    """The base class of the resources that can be runbooks. Only one with a `name` can be described."""

    name: str = Field(default="", pattern=r"^[A-Za-z0-9_.-]{0,100}$")
    purpose: str = Field(default="", max_length=MAX_TEXT_CHARACTERS)
    harm: str = Field(default="", max_length=MAX_TEXT_CHARACTERS)
    undo: str = ""
    fixes: tuple[FaultKind, ...] = ()
    propose: bool = False

    @property
    def id(self) -> str:
        return f"{super().id} ({self.name})" if self.name else super().id

    @property
    def does(self) -> tuple[ActionName, ...]:
        return (RunbookKind.name,) if self.name else super().does

    @property
    def open_parameters(self) -> Mapping[str, ParameterEntry]:
        """The parameters whose values are chosen for each run."""
        return {}

    @property
    def checksum(self) -> str:
        """A checksum of the whole entry."""
        return self.content_digest()[-_VERSION_CHARACTERS:]

    def describe(self, listed: Mapping[str, tuple[ParameterValue, ...]]) -> RunbookDescription:
        """Return the description, given the present values of the parameters that have a `list`."""
        parameters = []
        for name, entry in self.open_parameters.items():
            values = listed.get(name) or tuple(ParameterValue(value=choice) for choice in entry.choices)
            parameters.append(RunbookParameter(name=name, range=entry.range, values=values, is_listed=bool(entry.list)))
        told = self.model_dump(include={"name", "purpose", "harm", "undo", "fixes", "propose"})
        return RunbookDescription(**told, version=self.checksum, parameters=tuple(parameters))

    def read_values(self, action: Action) -> dict[str, str]:
        """Return the values that an action gives to the parameters."""
        return parse_parameter_values(action.arguments.get("parameters"))

    def check_undo(self, others: Mapping[str, RunbookEntry]) -> None:
        """Raise ValueError unless `undo` is a statement, or one of the service's runbooks that can take the values."""
        if self.undo in ("", *UNDO_STATEMENTS):
            return
        if self.undo not in others:
            raise ValueError(
                f"the undo of {self.name} must be impossible, unnecessary, or the name of a runbook of {self.service}"
            )
        if missing := sorted(others[self.undo].open_parameters.keys() - self.open_parameters.keys()):
            raise ValueError(f"{self.name} has no value for the parameter {missing[0]} of its undo {self.undo}")

    @model_validator(mode="after")
    def _is_described_whole(self) -> Self:
        is_described = self.purpose or self.harm or self.undo or self.fixes or self.propose or self.open_parameters
        if is_described and not self.name:
            raise ValueError("a runbook with a description or parameters needs a 'name'")
        if self.name and self.actions not in (None, self.does):
            raise ValueError("a runbook with a 'name' can have only the action 'runbook'")
        if self.propose and not (self.purpose and self.harm and self.undo):
            raise ValueError("'propose' also needs 'purpose', 'harm' and 'undo'")
        return self
