"""The start, detection, recovery and resolution of an incident."""

from datetime import timedelta
from pathlib import Path

import pytest

from incident_commander.core.event import Event, NewEvent
from incident_commander.core.incident import Incident
from incident_commander.core.record import IncidentRecord
from incident_commander.core.times import TO_DETECT, TO_RECOVER, TO_RESOLVE, IncidentTimes, compute_incident_times
from incident_commander.demo.replay.recording import load_recording
from incident_commander.incidents.postmortem import write_postmortem
from tests.core.story.ledgers import BEGAN, RELEASE, ROLLBACK, Ledger
from tests.incidents.impact.ledgers import at, event, priced

RECORDINGS = sorted((Path(__file__).parents[2] / "assets" / "scenarios").glob("*.json"))


def times(*events: NewEvent, began: float = 0, ended: float | None = 20) -> IncidentTimes:
    incident = Incident(
        id="a", title="a", status="closed" if ended else "open", severity="high", services=(), sources=(),
        clock="wall", began_at=at(began), opened_at=at(1), ended_at=at(ended) if ended else None,
    )  # fmt: skip
    return compute_incident_times(
        IncidentRecord(incident, tuple(Event.model_construct(**dict(each)) for each in events))
    )


def alert(kind, name: str, minutes: float, actor: str = "ingest") -> NewEvent:
    return event("a", kind, minutes, {"fingerprint": name, "ends_at": None}).updated({"actor": actor})


def test_a_real_incident_runs_from_its_first_failures_and_recovers_with_its_last_alert():
    found = times(
        alert("alert.grouped", "x", 1),
        alert("alert.grouped", "y", 2),
        event("a", "approval.answered", 3, {"answer": "expired"}),
        event("a", "incident.taken", 4),
        alert("alert.resolved", "y", 9),
        alert("alert.resolved", "x", 12),
        priced("a", -2, 1, 2),
    )

    assert [(each.label, each.text) for each in found.durations()] == [
        ("Time to detect", "3 min"),
        ("Time to acknowledge", "3 min"),
        ("Time to recover", "14 min"),
        ("Time to resolve", "22 min"),
    ]
    assert found.moments()[0] == ("Started", at(-2), "requests began to fail")


@pytest.mark.parametrize("last", [alert("alert.resent", "x", 9), alert("alert.expired", "x", 20, actor="ada")])
def test_closing_an_incident_whose_alert_fires_is_no_recovery(last):
    found = times(alert("alert.grouped", "x", 1), alert("alert.resolved", "x", 5), last)

    assert (found.recovered_at, found.resolved_at) == (None, at(20))


def test_an_open_incident_has_no_duration_and_never_starts_after_its_detection():
    found = times(began=5, ended=None)

    assert (found.duration, found.started_at) == (None, at(1))


@pytest.mark.parametrize("path", RECORDINGS, ids=lambda path: path.stem)
def test_a_practice_incident_has_the_durations_of_its_run_report(path):
    recording = load_recording(path)
    found, clock = recording.times, recording.report.clock
    if found is None or recording.answer.onset is None:
        assert clock.mttd_seconds is None
        return

    assert (found.started_at, found.seconds(TO_DETECT)) == (recording.answer.onset, clock.mttd_seconds)
    assert clock.mttr_seconds == (found.seconds(TO_RESOLVE) if recording.report.status == "resolved" else None)
    assert (found.seconds(TO_RECOVER) is None) == (recording.courses.ours.well_at is None)


def test_the_postmortem_puts_the_start_between_the_last_healthy_measurement_and_the_onset_of_the_evidence():
    start, onset = BEGAN - timedelta(seconds=40), BEGAN - timedelta(seconds=20)
    diagnosis = RELEASE.updated({"hypotheses": (RELEASE.hypotheses[0].updated({"onset": onset}),)})
    ledger = Ledger().diagnose(diagnosis).vote(ROLLBACK, "allow").verify(works=True)
    spans = [{"start": start.isoformat(), "end": ledger.now.isoformat()}]
    ledger.write("impact.assessed", {**priced("a", 0, 1, 2).payload, "spans": spans})

    postmortem = write_postmortem(ledger.incident, ledger.events)

    assert "Requests began to fail between the measurements at 03:10:20 and 03:10:40 UTC." in postmortem
    assert "**Started**: Requests began to fail between this measurement and that at 03:10:40" in postmortem
