import pickle
from dataclasses import replace

import pytest

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Diagnosis, FaultKind, Hypothesis, Location, Verdict
from incident_commander.core.telemetry import Gap, MetricSeries, Signal
from incident_commander.diagnosis.root_cause.confidence import lacks_deciding_telemetry
from incident_commander.fixes.agents import diagnosis
from tests.diagnosis.root_cause.test_ranking import cascade, deploy, observe
from tests.diagnosis.series import level, series, step

from .cases import NOTHING, blinded, case_of, plan

GUILTY = deploy("orders-db", 296, "Take sessions from the shared pool", "+ pool.acquire()")
RAISE = plan("raise_pool", "orders-db", "connection_pool_exhaustion")
WRONG = plan("raise_pool", "orders", "connection_pool_exhaustion")
BACK = plan("rollback", "orders-db", "connection_pool_exhaustion", reference=GUILTY.reference)


def test_the_cause_is_likely_with_evidence_for_and_the_blast_radius() -> None:
    findings = diagnosis.examine(case_of(observe(cascade())))
    cause = findings.diagnosis.cause
    assert cause is not None
    assert (cause.service, cause.fault) == ("orders-db", "connection_pool_exhaustion")
    assert findings.diagnosis.verdict == "likely"
    assert findings.diagnosis.blast_radius == ("orders", "edge")
    assert findings.diagnosis.next_question


def test_it_votes_for_the_plan_that_mends_the_cause() -> None:
    findings = diagnosis.examine(case_of(observe(cascade())))
    assert diagnosis.judge((WRONG, RAISE, NOTHING), findings).choice == RAISE.digest
    assert diagnosis.judge((WRONG, NOTHING), findings).choice == NOTHING.digest


def test_it_prefers_to_take_back_the_change_that_did_it() -> None:
    findings = diagnosis.examine(case_of(observe(cascade(), (GUILTY,))))
    assert diagnosis.judge((RAISE, BACK, NOTHING), findings).choice == BACK.digest
    innocent = diagnosis.examine(case_of(observe(cascade())))
    assert diagnosis.judge((BACK, NOTHING), innocent).choice == NOTHING.digest


def test_symptoms_without_any_visible_cause_are_inconclusive() -> None:
    alone = observe([series("edge", "latency_p99_ms", "ms", step(200, 2000, 330, 400, 1))])
    findings = diagnosis.examine(case_of(alone))
    assert findings.diagnosis.verdict == "inconclusive"
    assert findings.diagnosis.cause is None
    assert diagnosis.judge((RAISE, NOTHING), findings).choice == NOTHING.digest


def test_a_known_place_with_an_unknown_kind_is_said_apart() -> None:
    """Payments is slow and none of its resources says why: who calls it is slow for it."""
    calls = (("edge", "orders"), ("orders", "payments"))
    slow = [series(name, "latency_p50_ms", "ms", step(20, 1700, 330, 400, n)) for n, (name, _) in enumerate(calls)]
    slow.append(series("payments", "latency_p50_ms", "ms", step(20, 1600, 330, 400, 9)))
    slow.append(series("payments", "cpu_utilization", "percent", level(30, 400, 7)))
    found = diagnosis.examine(case_of(observe(slow, calls=calls))).diagnosis
    assert found.verdict == "inconclusive"
    assert found.location is not None
    assert (found.location.service, found.location.fault) == ("payments", "unknown")
    assert found.location.verdict != "inconclusive"
    assert found.location.since is not None
    assert not diagnosis.justifies_plan(found, plan("restart", "payments", "node_failure"))


def failing(service: str = "orders") -> list[MetricSeries]:
    """Requests to a service fail since sample 330, and with them those to the edge."""
    return [
        series(service, "error_ratio", "ratio", step(0.001, 0.5, 330, 400, 1)),
        series("edge", "error_ratio", "ratio", step(0.001, 0.2, 330, 400, 2)),
        series("search", "error_ratio", "ratio", level(0.001, 400, 3)),
    ]


@pytest.mark.parametrize("before", [1, 4, 12])
def test_a_deploy_without_a_diff_is_blamed_for_what_begins_right_after_it(before: int) -> None:
    found = diagnosis.examine(case_of(observe(failing(), (deploy("orders", 330 - before, "orders 2.0 is live"),))))
    cause = found.diagnosis.cause
    assert cause is not None
    assert (cause.service, cause.fault, cause.change) == ("orders", "bad_deploy", f"orders-{330 - before}")


@pytest.mark.parametrize(("service", "at"), [("search", 328), ("edge", 328), ("orders", 345), ("orders", 100)])
def test_a_deploy_without_a_diff_elsewhere_or_at_another_time_is_not_blamed(service: str, at: int) -> None:
    found = diagnosis.examine(case_of(observe(failing(), (deploy(service, at, f"{service} 2.0 is live"),))))
    assert found.diagnosis.hypotheses[0].service == "orders"
    assert found.diagnosis.hypotheses[0].change is None


def test_a_plan_that_mends_every_kind_in_question_may_act_though_none_is_likely() -> None:
    kinds: tuple[tuple[FaultKind, float], ...] = (("bad_deploy", 0.45), ("dependency_failure", 0.4))
    orders = ServiceName("orders")
    torn = Diagnosis(
        verdict="inconclusive",
        hypotheses=tuple(
            Hypothesis(rank=rank, service=orders, fault=fault, probability=sure, change="v2")
            for rank, (fault, sure) in enumerate(kinds, 1)
        ),
        location=Location(
            service=orders, verdict="likely", probability=0.85, fault="bad_deploy", fault_probability=0.53
        ),
    )
    assert diagnosis.justifies_plan(torn, plan("rollback", "orders", "bad_deploy", reference="v2"))
    assert not diagnosis.justifies_plan(torn, plan("rollback", "orders", "bad_deploy", reference="v1"))
    assert not diagnosis.justifies_plan(torn, plan("restart", "orders", "memory_leak"))
    assert not diagnosis.justifies_plan(torn, NOTHING)


@pytest.mark.parametrize("probability", [0.55, 0.72, 0.87, 1.0])
def test_it_votes_against_acting_on_an_unproven_cause_however_probable_it_is(probability: float) -> None:
    lead = Hypothesis(rank=1, service=ServiceName("orders"), fault="bad_deploy", probability=probability, change="v2")
    unproven = Diagnosis(verdict="inconclusive", hypotheses=(lead,))
    findings = diagnosis.DiagnosisFindings(diagnosis=unproven, nothing=0.0, evidence=(), confidence=probability)
    judgement = diagnosis.judge((plan("rollback", "orders", "bad_deploy", reference="v2"), NOTHING), findings)
    assert (judgement.choice, judgement.reason) == (NOTHING.digest, "The root cause is too uncertain to act on.")


def test_a_gap_is_listed_and_lowers_the_confidence() -> None:
    whole = case_of(observe(cascade()))
    gap = Gap(signal="traces", reason="no trace source is configured", remedy="configure one")
    partial = replace(whole, observations=replace(whole.observations, gaps=(gap,)))
    findings = diagnosis.examine(partial)
    assert gap in findings.diagnosis.gaps
    assert findings.confidence < diagnosis.examine(whole).confidence


def test_without_metrics_it_is_inconclusive_says_so_and_abstains() -> None:
    findings = diagnosis.examine(blinded(case_of(observe(cascade()))))
    assert findings.diagnosis.verdict == "inconclusive"
    assert findings.diagnosis.gaps
    assert diagnosis.judge((RAISE, NOTHING), findings).choice is None


def test_findings_pickle_and_are_the_same_twice() -> None:
    case = case_of(observe(cascade()))
    assert pickle.loads(pickle.dumps(diagnosis.examine(case))) == diagnosis.examine(case)


def test_without_metrics_a_deployment_minutes_before_the_alert_is_suspected_but_not_convicted() -> None:
    shipped = deploy("edge", 335, "version 4.2.0")
    findings = diagnosis.examine(blinded(case_of(observe([], (shipped,)))))
    assert findings.diagnosis.verdict == "inconclusive"
    (hypothesis,) = findings.diagnosis.hypotheses
    assert (hypothesis.service, hypothesis.fault, hypothesis.change) == ("edge", "bad_deploy", shipped.reference)
    assert {evidence.signal for evidence in hypothesis.evidence} == {"alerts", "changes"}
    assert shipped.reference in findings.diagnosis.next_question
    assert diagnosis.judge((BACK, NOTHING), findings).choice is None


def test_without_metrics_a_change_that_cannot_have_done_it_is_told_as_evidence_against() -> None:
    findings = diagnosis.examine(blinded(case_of(observe([], (deploy("edge", 335, "fix a typo in the readme"),)))))
    (hypothesis,) = findings.diagnosis.hypotheses
    assert (hypothesis.fault, hypothesis.change) == ("unknown", None)
    assert ["unlikely to be the cause" in evidence.what for evidence in hypothesis.against] == [True]


def test_without_metrics_the_alerting_service_is_named_as_a_guess_and_no_other_for_its_change() -> None:
    findings = diagnosis.examine(blinded(case_of(observe([], (deploy("search", 335, "version 4.2.0"),)))))
    (hypothesis,) = findings.diagnosis.hypotheses
    assert (hypothesis.service, hypothesis.change) == ("edge", None)
    assert hypothesis.probability < 0.3
    assert findings.diagnosis.verdict == "inconclusive"


@pytest.mark.parametrize(
    ("fault", "unread", "verdict"),
    [
        ("node_failure", (), "confirmed"),
        ("node_failure", ("changes",), "likely"),
        ("node_failure", ("traces",), "confirmed"),
        ("overload", ("logs",), "likely"),
        ("memory_leak", ("changes",), "confirmed"),
        ("memory_leak", ("metrics",), "likely"),
    ],
)
def test_a_cause_is_not_confirmed_where_what_would_have_refuted_it_could_not_be_read(
    fault: FaultKind, unread: tuple[Signal, ...], verdict: Verdict
) -> None:
    cause = Hypothesis(rank=1, service=ServiceName("orders-db"), fault=fault, probability=0.99)
    gaps = tuple(Gap(signal=signal, reason="not read", remedy="read it") for signal in unread)
    assert lacks_deciding_telemetry(cause, gaps) == (verdict != "confirmed")


@pytest.mark.parametrize("is_measured", [True, False])
def test_resources_are_ruled_out_only_if_they_were_measured(is_measured: bool) -> None:
    metrics = [series("edge", "latency_p99_ms", "ms", step(200, 2000, 330, 400, 1))]
    if is_measured:
        metrics.append(series("edge", "cpu_utilization", "percent", step(30, 30, 330, 400, 2)))
    metrics += [series(name, "latency_p99_ms", "ms", step(20, 20, 330, 400, 3)) for name in ("orders", "search")]
    found = diagnosis.examine(case_of(observe(metrics))).diagnosis
    (against,) = (each.what for each in found.hypotheses[0].against if each.rule == "no_exhausted_resource")
    assert (against == "No measured resource of edge is near its limit.") == is_measured
    assert ("Its measured resources" in found.next_question) == is_measured
    for sentence in (against, found.next_question):
        assert ("There are no metrics of" in sentence) != is_measured
