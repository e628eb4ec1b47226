"""Agents explain themselves in whole sentences, and the wording changes neither a plan nor a vote."""

from typing import get_args

import pytest

from incident_commander.core.diagnosis.findings import FaultKind
from incident_commander.core.texts.fault_texts import format_fault_phrase, get_fault_text
from incident_commander.core.texts.wording import mentions_metric
from incident_commander.fixes.agents.panel import collect_votes
from incident_commander.fixes.agents.plan_reason import describe_plan_reason
from incident_commander.fixes.agents.resolution import propose_plans
from incident_commander.fixes.agents.sharing import MethodJudgement, reconsider_plans
from incident_commander.fixes.catalogue import load_catalogue

from .shop import CALM, OVERLOADED, SEARCH, Shop, causes

OVERLOAD = causes((SEARCH, "overload", 0.9))
PLANS = propose_plans(OVERLOADED.case(), OVERLOAD, load_catalogue()).plans


def test_plans_have_the_digests_that_released_versions_gave_them() -> None:
    assert [plan.digest[:12] for plan in PLANS] == ["9c3efea2db76", "94455a780986", "0206fa51e240"]


def test_a_plan_is_explained_by_what_it_does_and_its_cause() -> None:
    assert (
        describe_plan_reason(PLANS[0], OVERLOAD) == "Adds instances. The suspected cause is that search is overloaded."
    )
    assert describe_plan_reason(PLANS[0], None) == "Adds instances. The suspected cause is an overload of search."
    assert describe_plan_reason(PLANS[0].updated({"addresses": "unknown"}), OVERLOAD).endswith(
        "but the cause is unknown."
    )
    assert describe_plan_reason(PLANS[-1], OVERLOAD).endswith("no available action would help.")


@pytest.mark.parametrize("shop", [OVERLOADED, CALM], ids=["overloaded", "calm"])
def test_every_vote_begins_with_a_sentence_that_fits_on_a_card(shop: Shop) -> None:
    ballots = collect_votes(shop.case(), PLANS)
    assert len(ballots) == 5
    for vote in ballots:
        assert vote.judgement is not None
        reason = vote.judgement.reason
        assert reason[0].isupper(), reason
        assert reason.endswith("."), reason
        assert len(reason.partition(". ")[0]) <= 90, reason
        assert "_" not in reason
        assert all(each.what.endswith(".") and "<*>" not in each.what for each in vote.cited)


def test_two_lines_of_one_log_template_count_as_the_same_observation() -> None:
    detection, diagnosis, *_ = collect_votes(OVERLOADED.case(), PLANS)
    assert detection.judgement is not None
    assert diagnosis.judgement is not None
    seen, cited, other = (
        diagnosis.cited[0].updated({"what": f'search logged 9 lines like "{line}".'})
        for line in ("queue full request=ab12", "queue full request=f9c", "disk full request=ab12")
    )
    readings = {
        "detection": MethodJudgement(detection.judgement, ()),
        "diagnosis": MethodJudgement(diagnosis.judgement, (seen,)),
    }
    assert reconsider_plans("detection", PLANS, readings, [cited])[1] == (seen,)
    assert reconsider_plans("detection", PLANS, readings, [other])[1] == ()


def test_every_kind_of_fault_has_a_description_and_a_next_step() -> None:
    assert all(format_fault_phrase(fault, "search").endswith(" search") for fault in get_args(FaultKind))
    assert all("SERVICE" in get_fault_text(fault).next_step for fault in get_args(FaultKind))


@pytest.mark.parametrize(
    "observation",
    ["Latency p99 of search began to rise at 10:00:00 UTC", "latency p99 ms of search rose from 20 ms to 900 ms"],
    ids=["current", "stored by a released version"],
)
def test_evidence_is_matched_to_its_metric(observation: str) -> None:
    assert mentions_metric(observation, "latency_p99_ms", "search")
    assert not mentions_metric(observation, "latency_p50_ms", "search")
    assert not mentions_metric(observation, "latency_p99_ms", "sea")
