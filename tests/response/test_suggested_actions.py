"""Code chooses what a person is offered for a suggested cause."""

from dataclasses import replace
from datetime import timedelta

import pytest

from incident_commander.actions.catalogue import load_catalogue
from incident_commander.domain.model_investigation import Citation, SuggestedCause
from incident_commander.domain.telemetry import AlertSignal
from incident_commander.response.suggested_actions import actions_for
from incident_commander.telemetry.unconfigured import live_environment

from ..agents.shop import BROKE, CHECKOUT, SEARCH, Shop, deploy

OLDER = deploy(CHECKOUT, BROKE - timedelta(hours=1), "Tune the mill", "v11").updated({"detail": "+TORQUE = 8 # less"})
SEEN = Shop(changes=(OLDER, deploy(CHECKOUT, BROKE, "Fix a typo", "v12"))).case().observations
CONNECTED = replace(live_environment(None), executor=object())


def offered(service, fault, line="spindle wedged", environment=CONNECTED, seen=SEEN):
    cited = Citation(quote=line, line=line, source="test")
    cause = SuggestedCause(service=service, role="cause", fault=fault, explanation="Fail over.", citations=(cited,))
    found = actions_for(cause, seen, load_catalogue(), environment)
    assert all(each.target == service for each in found)
    return [f"{each.name} {each.arguments.get('reference', '')}".strip() for each in found]


@pytest.mark.parametrize(
    ("service", "fault", "line", "expected"),
    [
        (CHECKOUT, "unknown", "spindle wedged", ["restart"]),
        (CHECKOUT, "bad_deploy", "spindle wedged", ["rollback v12"]),
        (CHECKOUT, "unknown", "+TORQUE = 8 # less", ["rollback v11", "restart"]),
        (SEARCH, "bad_deploy", "spindle wedged", []),
        (SEARCH, "overload", "spindle wedged", ["scale_out", "rate_limit", "restart"]),
    ],
)
def test_the_actions_fit_the_kind_of_fault_and_the_cited_change(service, fault, line, expected):
    assert offered(service, fault, line) == expected


def test_a_deployment_after_the_first_symptoms_is_not_offered_for_a_rollback():
    attempt = deploy(CHECKOUT, BROKE + timedelta(minutes=5), "Try a fix", "v13")
    alerts = (AlertSignal("HighErrorRate", CHECKOUT, BROKE + timedelta(minutes=1)),)
    seen = replace(SEEN, onset_hint=alerts[0].fired_at, alerts=alerts, changes=(*SEEN.changes, attempt))
    assert offered(CHECKOUT, "bad_deploy", seen=seen) == ["rollback v12"]


def test_nothing_is_offered_that_cannot_run():
    assert offered(CHECKOUT, "unknown", environment=replace(CONNECTED, executor=None)) == []
    assert offered(CHECKOUT, "unknown", environment=replace(CONNECTED, offers=lambda action: False)) == []
