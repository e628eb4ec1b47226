"""Plans are within the catalogue, provable and worth a vote; the vote goes by the services' own signs."""

from dataclasses import replace
from datetime import timedelta

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.fixes.plan import Plan
from incident_commander.fixes.agents import resolution
from incident_commander.fixes.agents.resolution import (
    RankedPlans,
    build_escalation_plan,
    propose_plans,
    select_runnable_plans,
)
from incident_commander.fixes.catalogue import load_catalogue

from .shop import BROKE, CALM, CHECKOUT, DATABASE, GATEWAY, LEAKING, OVERLOADED, SEARCH, Shop, causes, deploy, errors

CATALOGUE = load_catalogue()


def acts(proposal: RankedPlans) -> list[tuple[str, ServiceName] | None]:
    return [(plan.action.name, plan.action.target) if plan.action else None for plan in proposal.plans]


def chosen(shop: Shop, plans: tuple[Plan, ...]) -> Plan:
    judgement = resolution.judge(plans, resolution.examine(shop.case()))
    return next(plan for plan in plans if plan.digest == judgement.choice)


def test_plans_for_an_overload_are_ordered_by_risk_with_no_action_last() -> None:
    proposal = propose_plans(OVERLOADED.case(), causes((SEARCH, "overload", 0.9)), CATALOGUE)
    assert acts(proposal) == [("scale_out", SEARCH), ("rate_limit", SEARCH), None]
    assert proposal.confidence == 0.9


def test_high_cpu_without_more_requests_gets_a_scale_out_before_a_restart() -> None:
    heavier = replace(
        OVERLOADED, broken={key: now for key, now in OVERLOADED.broken.items() if key[1] != "request_rate"}
    )
    proposal = propose_plans(heavier.case(), causes((SEARCH, "overload", 0.9)), CATALOGUE)
    assert acts(proposal) == [("scale_out", SEARCH), ("rate_limit", SEARCH), ("restart", SEARCH), None]
    assert chosen(heavier, proposal.plans).action == proposal.plans[0].action


def test_only_available_actions_are_put_to_the_vote() -> None:
    plans = propose_plans(OVERLOADED.case(), causes((SEARCH, "overload", 0.9)), CATALOGUE).plans
    assert select_runnable_plans(plans, lambda action: action.name == "rate_limit") == plans[1:]
    assert select_runnable_plans(plans, lambda _: False) == plans, "a person may know how"


def test_every_plan_has_checks_and_an_undo_where_there_is_one() -> None:
    proposal = propose_plans(OVERLOADED.case(), causes((SEARCH, "overload", 0.9)), CATALOGUE)
    assert len(proposal.plans) > 1
    for plan in proposal.plans[:-1]:
        assert plan.action is not None
        CATALOGUE.check(plan.action, "api")
        assert plan.undo == CATALOGUE.undo(plan.action)
        assert plan.reversible is CATALOGUE[plan.action.name].reversible
        assert [check.guard for check in plan.checks].count(False) >= 1
        assert any(check.guard and check.service == GATEWAY for check in plan.checks)


def test_a_suspected_deploy_is_rolled_back_by_its_reference_before_anything_else_is_tried() -> None:
    proposal = propose_plans(LEAKING.case(), causes((CHECKOUT, "memory_leak", 0.9), change="4f2a9c"), CATALOGUE)
    assert acts(proposal) == [("rollback", CHECKOUT), ("restart", CHECKOUT), None]
    first = proposal.plans[0].action
    assert first is not None
    assert first.arguments == {"reference": "4f2a9c", "direction": "back"}


def test_a_plan_whose_precondition_does_not_hold_is_ruled_out_with_the_reason() -> None:
    proposal = propose_plans(replace(LEAKING, changes=()).case(), causes((CHECKOUT, "memory_leak", 0.9)), CATALOGUE)
    assert acts(proposal) == [("restart", CHECKOUT), None]
    assert proposal.ruled_out == (
        ("A rollback was ruled out. There was no deployment of checkout before the problem began."),
    )


def test_a_deploy_after_the_problem_began_is_not_rolled_back() -> None:
    late = replace(LEAKING, changes=(deploy(CHECKOUT, BROKE + timedelta(minutes=5), "Keep responses in a cache"),))
    assert acts(propose_plans(late.case(), causes((CHECKOUT, "memory_leak", 0.9)), CATALOGUE)) == [
        ("restart", CHECKOUT),
        None,
    ]


def test_the_second_cause_gets_a_plan_but_a_very_unlikely_one_does_not() -> None:
    both = Shop(broken={**OVERLOADED.broken, **LEAKING.broken}, impact=0.1)
    found = causes((CHECKOUT, "memory_leak", 0.6), (SEARCH, "overload", 0.3), (GATEWAY, "overload", 0.01))
    assert acts(propose_plans(both.case(), found, CATALOGUE)) == [
        ("restart", CHECKOUT), ("scale_out", SEARCH), ("rate_limit", SEARCH), None
    ]  # fmt: skip


def test_without_a_cause_plans_are_still_proposed_with_zero_confidence() -> None:
    proposal = propose_plans(OVERLOADED.case(), Diagnosis(verdict="inconclusive"), CATALOGUE)
    assert len(proposal.plans) >= 2
    assert proposal.plans[-1] == build_escalation_plan()
    assert proposal.confidence == 0.0


def test_when_nothing_is_abnormal_the_only_plan_is_to_notify_a_person() -> None:
    assert propose_plans(CALM.case(), Diagnosis(verdict="inconclusive"), CATALOGUE).plans == (build_escalation_plan(),)


def test_the_vote_goes_to_the_action_that_the_targets_metrics_support() -> None:
    plans = propose_plans(OVERLOADED.case(), causes((SEARCH, "overload", 0.9)), CATALOGUE).plans
    assert chosen(OVERLOADED, plans) == plans[0]


def test_the_vote_goes_to_the_rollback_when_the_deploy_may_be_the_cause() -> None:
    plans = propose_plans(LEAKING.case(), causes((CHECKOUT, "memory_leak", 0.9), change="4f2a9c"), CATALOGUE).plans
    assert chosen(LEAKING, plans) == plans[0]
    assert chosen(LEAKING, (plans[1], plans[0], plans[2])) == plans[0]


def test_the_vote_is_to_notify_a_person_when_the_services_are_healthy() -> None:
    plans = propose_plans(OVERLOADED.case(), causes((SEARCH, "overload", 0.9)), CATALOGUE).plans
    assert chosen(CALM, plans).action is None


def test_a_single_gauge_without_other_evidence_leads_to_no_action() -> None:
    plans = propose_plans(LEAKING.case(), causes((CHECKOUT, "memory_leak", 0.9)), CATALOGUE).plans
    assert chosen(Shop(broken={(CHECKOUT, "memory_utilization"): 95.0}), plans).action is None


def test_a_pool_is_not_enlarged_while_it_waits_for_a_failing_database() -> None:
    waiting = Shop(
        broken={
            (DATABASE, "cpu_utilization"): 99.0, (DATABASE, "latency_p99_ms"): 900.0,
            (CHECKOUT, "connection_pool_utilization"): 98.0, (CHECKOUT, "latency_p99_ms"): 1000.0,
        },
        impact=0.1,
    )  # fmt: skip
    plans = propose_plans(waiting.case(), causes((CHECKOUT, "connection_pool_exhaustion", 0.5)), CATALOGUE).plans
    assert plans[0].action is not None
    judgement = resolution.judge(plans, resolution.examine(waiting.case()))
    assert judgement.scores[plans[0].digest] < 0.5
    assert judgement.choice == plans[-1].digest


def test_a_database_that_stalls_without_more_requests_is_failed_over_rather_than_given_connections() -> None:
    stalling = Shop(
        broken={
            (DATABASE, "cpu_utilization"): 99.0, (DATABASE, "latency_p99_ms"): 2000.0,
            (DATABASE, "connection_pool_utilization"): 97.0, (CHECKOUT, "latency_p99_ms"): 2500.0,
        },
        logs=errors(DATABASE, "write took 2100 ms, volume is slow"),
        impact=0.2,
    )  # fmt: skip
    found = causes((DATABASE, "connection_pool_exhaustion", 0.5), (DATABASE, "node_failure", 0.45))
    plans = propose_plans(stalling.case(), found, CATALOGUE).plans
    action = chosen(stalling, plans).action
    assert action is not None
    assert action.name == "failover"


def test_the_voter_abstains_without_metrics() -> None:
    case = OVERLOADED.case()
    plans = propose_plans(case, causes((SEARCH, "overload", 0.9)), CATALOGUE).plans
    blind = replace(case, observations=replace(case.observations, metrics=()))
    assert resolution.judge(plans, resolution.examine(blind)).choice is None
