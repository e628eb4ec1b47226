"""Hides the secrets in all the text of an exported incident (a case) before the case leaves the installation."""

from dataclasses import fields, is_dataclass, replace
from typing import cast

from pydantic import BaseModel

from incident_commander.core.privacy.redaction import redact_fields, redact_secrets

_PAIRS = ("labels", "attributes", "other")
"""The fields that hold (name, value) pairs, in which a secret can be recognised by its name."""


def hide_case_secrets[T](case: T) -> T:
    """Return a copy with each secret replaced by `HIDDEN`. Every field is visited, so new fields are covered too."""

    def visit(value: object, name: str = "") -> object:
        if isinstance(value, str):
            return redact_secrets(value)
        if isinstance(value, tuple) and name in _PAIRS:
            return redact_fields(value)
        if isinstance(value, tuple | list):
            build = getattr(value, "_make", type(value))  # A named tuple is built with `_make`.
            return build(map(visit, value))
        if isinstance(value, dict):
            return {key: visit(each) for key, each in value.items()}
        if isinstance(value, BaseModel):
            return value.model_copy(update={key: visit(each, key) for key, each in value})
        if is_dataclass(value) and not isinstance(value, type):
            return replace(value, **{each.name: visit(getattr(value, each.name), each.name) for each in fields(value)})
        return value

    return cast(T, visit(case))
