"""Lists the IAM permissions that a model's lookups need."""

from collections.abc import Collection

from incident_commander.core.aws.lookups.calls import listed_calls
from incident_commander.core.aws.permission import Statement

OPTION = "--model-lookups"
"""The option of `doctor --iam` that prints these permissions."""


def actions_of(service: str) -> tuple[str, ...]:
    """Return the IAM actions of a service's listed calls."""
    listed = listed_calls()
    return tuple(sorted(map(listed.iam_action, listed.calls_of(service))))


def lookup_statement(granted: Collection[str]) -> Statement:
    """Return the optional statement, which has the actions that are not granted already."""
    actions = {action for service in listed_calls().services for action in actions_of(service)}
    return Statement(sid="OptionalModelLookups", actions=tuple(sorted(actions.difference(granted))))
