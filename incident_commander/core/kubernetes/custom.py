"""Reads a custom resource of any kind by the conventions that operators share.

Only its conditions and the names of the objects that it refers to are kept, because a spec may contain secrets.
"""

import re
from collections.abc import Iterator
from functools import reduce
from itertools import islice

from pydantic import Field, JsonValue, model_validator

from ..base import JsonObject
from ..privacy.secret_patterns import HIDDEN
from .parts import Object, ObjectReference, StatusConditions

_MAX_DEPTH, _MAX_ITEMS = 8, 100
_NAME = re.compile(r"[a-z0-9][a-z0-9.-]{0,252}")
_REFERS = re.compile(r"Refs?$|^(target|services?|secret)$")
"""Matches the fields that hold an object with a `name`, such as `scaleTargetRef`."""
_NAMES = re.compile(r"(secret|service|cluster|class|issuer|template|claim)Name$|(Service|Ingress)$|^host$", re.I)
"""Matches the fields that hold only a name, such as `secretName` or `stableService`."""
_SPELLINGS = {"configmap": "ConfigMap", "secret": "Secret"}
_HOLDS_SECRET = re.compile(r"(password|token|secret|credentials?|(api|access|private)Key)$", re.IGNORECASE)
_MIN_SECRET_LENGTH = 4
_TIME = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)")
PHASE = "Phase"
"""The type of the condition that represents a status field such as `phase` or `state`. Its reason is the value."""


class Custom(Object):
    """An object of a kind that an operator defines."""

    api_version: str = ""
    declared_kind: str = Field(default="", alias="kind")
    references: tuple[ObjectReference, ...] = ()
    status: StatusConditions = StatusConditions()

    @property
    def kind(self) -> str:  # type: ignore[override]
        """The kind of the object, such as `ExternalSecret`."""
        return self.declared_kind

    @property
    def qualified_kind(self) -> str:
        """The kind with its API group, such as `Rollout.argoproj.io`."""
        return ObjectReference(kind=self.kind, apiVersion=self.api_version).qualified_kind

    @model_validator(mode="before")
    @classmethod
    def _reduced(cls, fields: JsonValue) -> JsonValue:
        if not isinstance(fields, dict):
            return fields
        references = fields.get("references") or [*_references("", fields.get("spec"), 0)][:_MAX_ITEMS]
        secrets = sorted(_secrets("", fields.get("spec"), 0), key=len, reverse=True)
        conditions: list[JsonValue] = []
        for each in islice(_conditions(fields.get("status"), 0), _MAX_ITEMS):
            message = reduce(lambda text, secret: text.replace(secret, HIDDEN), secrets, _text(each, "message"))
            conditions.append(each | {"message": message})
        return fields | {"references": references, "status": {"conditions": conditions}}


def _references(key: str, value: JsonValue, depth: int) -> Iterator[JsonValue]:
    if depth > _MAX_DEPTH:
        return
    if isinstance(value, list):
        for each in value:
            yield from _references(key, each, depth + 1)
    elif isinstance(value, dict):
        if (_REFERS.search(key) or "kind" in value) and _NAME.fullmatch(name := _text(value, "name")):
            kind = _SPELLINGS.get(_text(value, "kind"), _text(value, "kind"))
            yield {"kind": kind or _kind_in(key), "name": name, "namespace": _text(value, "namespace")}
        for inner, each in value.items():
            yield from _references(inner, each, depth + 1)
    elif isinstance(value, str) and _NAMES.search(key) and _NAME.fullmatch(value):
        yield {"kind": _kind_in(key), "name": value.partition(".")[0] if key == "host" else value}


def _secrets(key: str, value: JsonValue, depth: int) -> Iterator[str]:
    """Yield the values of fields such as `password`, which a condition's message might repeat."""
    if isinstance(value, str) and len(value) >= _MIN_SECRET_LENGTH and _HOLDS_SECRET.search(key):
        yield value
    elif isinstance(value, dict | list) and depth < _MAX_DEPTH:
        for inner, each in value.items() if isinstance(value, dict) else ((key, each) for each in value):
            yield from _secrets(inner, each, depth + 1)


def _kind_in(key: str) -> str:
    """Return the kind that the name of a field implies, or an empty string."""
    if re.search(r"secret(Name|Ref|KeyRef)?$", key, re.IGNORECASE):
        return "Secret"
    return "Service" if re.search(r"(service|backend)(s|Name|Refs?)?$|^host$", key, re.IGNORECASE) else ""


def _conditions(status: JsonValue, depth: int) -> Iterator[JsonObject]:
    """Yield the conditions at any depth, because the Gateway API reports them for each parent and listener."""
    if not isinstance(status, dict) or depth > 2:
        return
    phase = _text(status, "phase", "state", "status")
    if phase and depth == 0:
        yield _condition(status | {"type": PHASE, "status": "True", "reason": phase}, "message", "reason", of=status)
    for key, value in status.items():
        for each in value if isinstance(value, list) else [value]:
            if key == "conditions" and isinstance(each, dict) and _text(each, "type"):
                yield _condition(each, "message", of=each)
            else:
                yield from _conditions(each, depth + 1)


def _condition(fields: JsonObject, *said_in: str, of: JsonObject) -> JsonObject:
    at = _text(fields, "lastTransitionTime")
    return {
        "type": _text(fields, "type"),
        "status": str(fields.get("status", "True")).capitalize(),
        "reason": _text(fields, "reason"),
        "message": _text(of, *said_in, "errorMessage", "error", "phaseReason", "failureReason") or _first_error(of),
        "lastTransitionTime": at if _TIME.fullmatch(at) else None,
    }


def _first_error(fields: JsonObject) -> str:
    lists = (each for key, each in fields.items() if key.lower().endswith("errors") and isinstance(each, list))
    return next((error for each in lists for error in each if isinstance(error, str)), "")


def _text(fields: JsonObject, *names: str) -> str:
    return next((value for name in names if isinstance(value := fields.get(name), str) and value), "")
