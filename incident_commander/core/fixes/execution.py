"""Defines the record of an action on real resources. The record is stored both before and after the action runs."""

from typing import Literal

from ..base import JsonObject, UtcDatetime, Value
from .plan import Action, Ended, Receipt

Outcome = Literal["under_way"] | Ended
"""The outcome of an action, or `under_way` if it is still running."""


class Execution(Value):
    """The execution of one action, identified by its idempotency key.

    Attributes:
        resource: The target resource, as the resources file identifies it.
        undoes: The key of the action that is being rolled back, or None if this action is not a rollback.
        start: The state of the resource before the action. The format depends on the operation.
        goal: The intended state of the resource, in the same format.
        receipt: The result of the action, or None while it is running.
    """

    key: str
    action: Action
    resource: str
    undoes: str | None
    begun_at: UtcDatetime
    start: JsonObject
    goal: JsonObject
    outcome: Outcome
    receipt: Receipt | None
