"""What is known about an action before it is planned."""

import pytest

from incident_commander.core.fixes.plan import Action
from incident_commander.fixes.catalogue import load_catalogue
from incident_commander.fixes.policy.irreversible import PersonForIrreversible
from incident_commander.fixes.policy.known_limits import is_irreversible, is_ruled_out
from incident_commander.fixes.policy.policy import DenyAll, FilePolicy
from tests.web.ui import story

REAL = story.incident().updated({"practice_run": None, "clock": "wall"})
ALLOW = {"id": "allow", "decision": "allow", "actions": ["restart"], "kinds": ["database"]}
DENY = {"id": "deny", "decision": "deny", "actions": ["restart"]}


@pytest.mark.parametrize(
    ("rules", "expected"),
    [
        ([ALLOW], False),
        ([ALLOW, DENY | {"services": ["orders"]}], False),
        ([ALLOW, DENY], True),
        ([ALLOW | {"incidents": "practice"}], True),
        ([ALLOW | {"actions": ["scale_out"]}], True),
    ],
)
def test_an_action_is_ruled_out_only_if_no_service_could_get_it(rules, expected):
    policy = PersonForIrreversible(FilePolicy.model_validate({"name": "ours", "rules": rules}), load_catalogue())
    assert is_ruled_out(policy, REAL, "restart") is expected


def test_without_a_policy_every_action_is_ruled_out():
    assert is_ruled_out(DenyAll(), REAL, "restart")


@pytest.mark.parametrize("through_webhook", [False, True])
def test_an_action_with_an_undo_is_irreversible_only_if_its_executor_cannot_undo_it(through_webhook):
    policy = PersonForIrreversible(DenyAll(), load_catalogue(), lambda _: through_webhook)
    assert is_irreversible(policy, Action(name="scale_out", target="orders")) is through_webhook
