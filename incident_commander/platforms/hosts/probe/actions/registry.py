"""Registers the actions, with the fields of their requests."""

from __future__ import annotations

from collections.abc import Callable

from ..limits import Json
from ..policy import Policy
from ..protocol import ALLOWABLE_ACTIONS, OPERATIONS, are_other_services, is_flag, is_name, is_time, is_token

_ACTION_FIELDS: Json = {
    "token": is_token,
    "service": is_name,
    "expires_at": is_time,
    "dry_run": is_flag,
    "others": are_other_services,
}
Planner = Callable[[Policy, Json, Json], Callable[[], tuple[str, str]]]
PLANNERS: dict[str, Planner] = {}
"""For each action, the function that raises Refused or returns the work. The work returns a state and a sentence."""


def register_action(
    name: str, needs_allow: bool = True, **fields: Callable[[object], bool]
) -> Callable[[Planner], Planner]:
    """Register the planner of an action, with the test of each field that the action adds to a request.

    The planner must refuse what the policy file does not allow, for example by calling `require_allowed_service`.
    """

    def register(planner: Planner) -> Planner:
        OPERATIONS["act"][name] = {**_ACTION_FIELDS, **fields}
        PLANNERS[name] = planner
        if needs_allow:
            ALLOWABLE_ACTIONS.append(name)
        return planner

    return register
