"""A model is offered only the actions that can run, and that were not tried or denied before."""

from dataclasses import replace

import pytest

from incident_commander.core.fixes.plan import ApprovalAnswer, Receipt
from incident_commander.core.record import IncidentRecord
from incident_commander.incidents.model.possible_fixes import filter_runnable_fixes
from incident_commander.telemetry.unconfigured import build_live_environment
from tests.fixes.agents.shop import NOW, SIMULATED
from tests.llm.investigation.test_fix_choice import POSSIBLE, RESTART
from tests.web.ui import story

CONNECTED = replace(build_live_environment(None), executor=object())
PROPOSED = ("plans.proposed", "resolution", {"plans": [story.json(RESTART.plan)]}, 1.0)
RECEIPT = Receipt(
    idempotency_key="k",
    action=RESTART.action,
    received_at=NOW,
    completed_at=NOW,
    applied=True,
    repeated=False,
    detail="",
    provenance=SIMULATED,
)


def answered(answer):
    given = ApprovalAnswer(answer=answer, by="Ada", reason="", answered_at=NOW, plan=RESTART.plan.digest)
    return "approval.answered", "Ada", story.json(given), 2.0


def offered(*events, environment=CONNECTED):
    record = IncidentRecord(story.incident("escalated", None), story.events(PROPOSED, *events))
    return [each.name for each in filter_runnable_fixes(POSSIBLE, record, environment).actions]


def test_only_what_the_executor_offers_is_listed():
    assert offered(environment=replace(CONNECTED, executor=None)) == []
    assert offered(environment=replace(CONNECTED, offers=lambda action: action.name == "restart")) == ["restart"]


@pytest.mark.parametrize(
    ("event", "expected"),
    [
        (("action.received", "response", story.json(RECEIPT), 2.0), ["failover"]),
        (answered("denied"), ["failover"]),
        (answered("expired"), ["failover", "restart"]),
    ],
)
def test_what_was_tried_or_denied_is_not_listed(event, expected):
    assert offered(event) == expected
