"""A model's conversation goes on after a failed fix, or when a new alert does not fit its conclusion."""

from dataclasses import replace

import pytest

from incident_commander.core.fixes.plan import Receipt
from incident_commander.core.llm.investigation import ModelFix
from incident_commander.core.provenance import Provenance
from incident_commander.incidents.model.follow_up import (
    MAX_AUTOMATIC,
    describe_developments,
    find_investigation_to_resume,
    is_wanted,
    list_conversation_so_far,
    list_explained_services,
)
from tests.conclusions import cause, concluded, events_of
from tests.fixes.agents.shop import CHECKOUT, DATABASE, GATEWAY, Shop
from tests.web.ui import story
from tests.web.views.test_model_investigation import ROLLBACK, diagnosed, record

DIAGNOSED = diagnosed(story.DIAGNOSIS)
RECEIPT = Receipt(
    idempotency_key="k",
    action=ROLLBACK,
    received_at=story.at(75),
    completed_at=story.at(75),
    applied=True,
    repeated=False,
    detail="",
    provenance=Provenance(kind="live", source="loopback"),
)
FIXING = [("action.requested", "response", {}, 75), ("action.received", "response", story.json(RECEIPT), 75)]
FAILED = [
    *FIXING,
    ("incident.status_changed", "response", {"from": "open", "to": "escalated", "reason": "Errors stayed high."}, 80),
    ("stage.finished", "response", {"stage": "verify", "round": 1}, 80),
]


def answered(number=1, **fields):
    done = concluded(cause(), number=number, at=story.at(60)).updated({"explains": ("cart", "web"), **fields})
    return [(kind, "diagnosis", payload, 70) for kind, payload in events_of(done)]


def joined(name, service):
    return ("alert.grouped", "ingest", {"name": name, "service": service, "fingerprint": name, "reason": ""}, 90)


def test_a_failed_fix_continues_the_conversation_once_its_verification_has_ended():
    assert not is_wanted(record(DIAGNOSED, *answered(), *FIXING, joined("Full", "disk")))
    failed = record(DIAGNOSED, *answered(), *FAILED)
    (sentence,) = describe_developments(failed)
    assert is_wanted(failed)
    assert sentence.startswith("This fix did not end the incident: ")
    assert sentence.endswith("Errors stayed high.")
    assert not is_wanted(record(DIAGNOSED, *answered(), *FAILED, *answered(2, continues=1)))


@pytest.mark.parametrize(
    ("alert", "fits"),
    [
        (joined("Slow", "Web"), True),
        (joined("Known", "mail"), True),
        (joined("Full", "disk"), False),
        (joined("Other", "mail"), False),
        (joined("Nameless", None), False),
    ],
)
def test_only_an_alert_that_does_not_fit_the_conclusion_continues_the_conversation(alert, fits):
    assert is_wanted(record(joined("Known", "mail"), DIAGNOSED, *answered(), alert, alert)) is not fits


def test_an_interrupted_follow_up_is_repeated_with_the_same_news():
    interrupted = answered(2, continues=1)[:-1]
    shown = record(DIAGNOSED, *answered(), joined("Full", "disk"), *interrupted)
    assert is_wanted(shown)
    assert "Full of disk" in describe_developments(shown)[0]
    assert [each.number for each in list_conversation_so_far(shown)] == [1]


def test_the_conversation_has_every_earlier_answer_and_ends_after_so_many():
    chain = [event for number in range(2, MAX_AUTOMATIC + 1) for event in answered(number, continues=number - 1)]
    shown = record(DIAGNOSED, *answered(), *chain, joined("Full", "disk"))
    assert [each.number for each in list_conversation_so_far(shown)] == [*range(1, MAX_AUTOMATIC + 1)]
    assert not is_wanted(shown)


def test_only_the_failure_of_a_persons_order_passes_the_limit_of_automatic_investigations():
    spent = [event for number in range(1, MAX_AUTOMATIC + 1) for event in answered(number)]
    assert not is_wanted(record(DIAGNOSED, *spent, *FAILED))
    assert is_wanted(record(DIAGNOSED, *spent, ("order.accepted", "response", {}, 74), *FAILED))


@pytest.mark.parametrize(("actor", "expected"), [("executor", True), ("gate", False)])
def test_a_fix_that_its_target_refused_continues_the_conversation_at_once(actor, expected):
    refused = ("action.refused", actor, {"reason": "No."}, 76)
    stopped = ("stage.finished", "response", {"stage": "execute", "round": 1, "next": "stop"}, 76)
    assert is_wanted(record(DIAGNOSED, *answered(), FIXING[0], refused, stopped)) == expected


def test_a_fault_explains_the_alerts_of_its_callers_but_not_those_of_its_dependencies():
    seen = Shop().case().observations
    explained = list_explained_services(concluded(cause(CHECKOUT)), seen)
    assert {CHECKOUT, GATEWAY} <= set(explained)
    assert DATABASE not in explained
    assert list_explained_services(concluded("nothing_wrong"), seen) == ()


def test_a_fault_of_a_machine_explains_the_alerts_of_its_services_and_their_callers():
    seen = Shop().case().observations
    services = [one.updated({"runs_on": ("app1",)}) if one.name == CHECKOUT else one for one in seen.topology.services]
    seen = replace(seen, topology=seen.topology.updated({"services": tuple(services)}))
    explained = list_explained_services(concluded(cause("app1")), seen)
    assert {CHECKOUT, GATEWAY} <= set(explained)
    assert DATABASE not in explained


def test_a_persons_request_waits_for_the_diagnosis_that_it_causes_so_that_the_model_runs_once():
    requested = ("investigation.requested", "Ada", {"reason": "once more"}, 90)
    assert not is_wanted(record(DIAGNOSED, *answered(), requested))
    assert is_wanted(record(DIAGNOSED, *answered(), requested, DIAGNOSED))


def test_a_reopened_incident_is_investigated_again_after_its_next_diagnosis():
    change = {"from": "closed", "to": "open", "reason": "It fires again.", "began_at": story.at(95).isoformat()}
    reopened = ("incident.status_changed", "ingest", change, 95)
    assert not is_wanted(record(DIAGNOSED, *answered(), reopened))
    assert is_wanted(record(DIAGNOSED, *answered(), reopened, DIAGNOSED))


def test_investigations_that_people_requested_do_not_count_towards_the_limit():
    requested = ("investigation.requested", "Ada", {"reason": "once more"}, 90)
    manual = [event for number in range(2, MAX_AUTOMATIC + 2) for event in (requested, DIAGNOSED, *answered(number))]
    assert is_wanted(record(DIAGNOSED, *answered(), *manual, joined("Full", "disk")))


def test_evidence_is_looked_for_again_after_each_diagnosis_until_a_fix_is_proposed():
    assert find_investigation_to_resume(record(DIAGNOSED, *answered())) is None
    assert find_investigation_to_resume(record(DIAGNOSED, *answered(), DIAGNOSED)).number == 1
    offered = answered(fix=ModelFix(plan=story.RAISE_POOL))
    assert find_investigation_to_resume(record(DIAGNOSED, *offered, DIAGNOSED)) is None
