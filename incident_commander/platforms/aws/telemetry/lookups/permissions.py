"""Lists the IAM permissions that a model's lookups need."""

from collections.abc import Collection

from incident_commander.core.aws.lookups.calls import load_allowed_calls
from incident_commander.core.aws.permission import IamStatement

OPTION = "--model-lookups"
"""The option of `doctor --iam` that prints these permissions."""


def list_lookup_iam_actions(service: str) -> tuple[str, ...]:
    """Return the IAM actions of a service's listed calls."""
    listed = load_allowed_calls()
    return tuple(sorted(map(listed.iam_action, listed.calls_of(service))))


def build_lookup_statement(granted: Collection[str]) -> IamStatement:
    """Return the optional statement, which has the actions that are not granted already."""
    actions = {action for service in load_allowed_calls().services for action in list_lookup_iam_actions(service)}
    return IamStatement(sid="OptionalModelLookups", actions=tuple(sorted(actions.difference(granted))))
