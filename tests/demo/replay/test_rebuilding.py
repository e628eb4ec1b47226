"""What a practice incident's voters were asked is asked again: the same plans, the same honest judgements."""

from datetime import datetime

import pytest

from incident_commander.core.alert import Alert
from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import FaultKind
from incident_commander.demo.replay.rebuilding import (
    RebuiltIncident,
    VisibleState,
    Withheld,
    observe_run,
    rebuild_incident,
)
from incident_commander.demo.simulator.alarm_signals import DemoAlertRules
from incident_commander.incidents.collecting.alert_signals import list_alerts_firing_at, read_alert_signals
from tests.real_run import SCENARIO, SEED, RealRun

pytestmark = pytest.mark.usefixtures("long_computation")


@pytest.fixture(scope="module")
def sight() -> VisibleState:
    seen = observe_run(SCENARIO, SEED)
    assert seen is not None
    return seen


@pytest.fixture(scope="module")
def rebuilt(sight: VisibleState) -> RebuiltIncident:
    return rebuild_incident(sight)


def test_plans_and_judgements_are_those_of_the_run_itself(rebuilt: RebuiltIncident, real_run: RealRun) -> None:
    record = real_run.recording.record
    assert record is not None
    assert rebuilt.plans == record.plans
    assert rebuilt.diagnosis == record.diagnosis
    cast = {signed.ballot.voter: signed.ballot for signed in record.ballots}
    assert {voter: reading.judgement for voter, reading in rebuilt.readings(1).items()} == {
        voter: ballot.judgement for voter, ballot in cast.items()
    }
    assert {ballot.cast_at for ballot in cast.values()} == {rebuilt.cases[0].now}
    assert rebuilt.cases[0].incident.verdict == record.incident.verdict
    now = rebuilt.cases[0].now
    events = [each for each in record.of_kind("alert.grouped") if each.occurred_at <= now]
    came = [Alert.model_validate(event.payload["alert"]) for event in events]
    assert {condition(alert) for alert in rebuilt.cases[0].alerts} == {condition(alert) for alert in came}


async def test_a_replay_sees_the_alerts_as_the_run_itself_does(rebuilt: RebuiltIncident) -> None:
    case = rebuilt.cases[0]
    seen = case.observations
    live = await read_alert_signals(
        (DemoAlertRules(),), list_alerts_firing_at(case.alerts, case.now), seen.window, seen.metrics
    )
    assert [(each.key, each.fired_at, each.text, each.series) for each in live] == [
        (each.key, each.fired_at, each.text, each.series) for each in seen.alerts
    ]
    assert live[0].series is not None


def test_a_second_round_looks_anew_a_little_later(rebuilt: RebuiltIncident) -> None:
    first, second = rebuilt.cases
    assert second.now > first.now
    assert second.observations.window.end == second.now
    assert rebuilt.firing == (True, True)


def test_a_signal_that_is_kept_back_is_a_gap_in_every_stage(sight: VisibleState, rebuilt: RebuiltIncident) -> None:
    blind = rebuild_incident(sight, Withheld(signals=("logs", "traces")))
    assert all(not case.observations.logs and not case.observations.traces for case in blind.cases)
    assert {gap.signal for gap in blind.diagnosis.gaps} == {"logs", "traces"}
    assert rebuilt.cases[0].observations.logs
    lead = blind.diagnosis.hypotheses[0]
    assert lead.probability <= rebuilt.diagnosis.hypotheses[0].probability


def test_a_single_metric_can_be_kept_back(sight: VisibleState, rebuilt: RebuiltIncident) -> None:
    cause = rebuilt.diagnosis.cause
    assert cause is not None
    assert told(rebuilt) == ("memory_leak", cause.service)
    blind = rebuild_incident(sight, Withheld(metrics=((cause.service, "memory_utilization"),)))
    shown = {(each.service, each.metric) for each in blind.cases[0].observations.metrics}
    assert (cause.service, "memory_utilization") not in shown
    assert (cause.service, "latency_p99_ms") in shown
    assert told(blind) != ("memory_leak", cause.service)


def test_an_unknown_scenario_is_refused_by_name() -> None:
    with pytest.raises(ValueError, match="no scenario is named 'memory'"):
        observe_run("memory", 1)


def told(rebuilt: RebuiltIncident) -> tuple[FaultKind, ServiceName] | None:
    cause = rebuilt.diagnosis.cause
    return None if cause is None else (cause.fault, cause.service)


def condition(alert: Alert) -> tuple[str, ServiceName | None, datetime]:
    """What an alert is about, whatever run it names."""
    return alert.name, alert.service, alert.starts_at
