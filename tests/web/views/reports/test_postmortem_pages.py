"""A postmortem fits on two pages with its figure, and the timeline collapses what repeats."""

from datetime import timedelta
from pathlib import Path

import pytest

from incident_commander.core.base import JsonObject
from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.impact import Assessment, Price, Range, ServiceImpact
from incident_commander.core.provenance import Provenance
from incident_commander.core.record import IncidentRecord
from incident_commander.core.telemetry import Gap, Snapshot, Window
from incident_commander.demo.replay.recording import Recording
from incident_commander.incidents.event_text import describe_ledger_event
from incident_commander.incidents.postmortem import write_postmortem
from incident_commander.web.views.incident.timeline import build_timeline_rows
from incident_commander.web.views.pages.incident.data import IncidentData
from incident_commander.web.views.reports.figure import MAX_LANES, build_postmortem_figure
from incident_commander.web.views.reports.pdf import convert_markdown_to_pdf
from tests.fixes.agents.shop import NOW, SEARCH, causes, incident
from tests.incidents.postmortem.test_postmortem_and_updates import Ledger

from .test_pdf import text_of

BREACH = Path(__file__).parents[4] / "assets" / "scenarios" / "security_breach-1.json"
FIX = "Purged the dead-letter queue"
LONG = "The consumers of the payments queue stopped again after the restart. " * 58
UNKNOWN = causes((SEARCH, "unknown", 0.06)).updated(
    {"verdict": "inconclusive", "gaps": (Gap(signal="metrics", reason="none is configured", remedy="connect one"),)}
)


def outage(alerts: int, rounds: int, notes: int, diagnosis: Diagnosis = UNKNOWN) -> IncidentRecord:
    """A real incident in the words of a released version: the agents abstain again and again, and Ana fixes it."""
    ledger = Ledger()
    ledger.write("incident.opened", {}, "ingest")
    for number in range(alerts):
        alert: JsonObject = {"name": f"KubeStatefulSetReplicasMismatch{number % 30}", "fingerprint": str(number)}
        reason = "same service 'search', began 0 s from 'TargetDown' of this incident"
        ledger.write("alert.grouped", {**alert, "service": "search", "reason": reason}, "ingest")
    why = "no ballot for any plan was counted; 4 of 5 are required"
    voters = ["detection", "diagnosis", "prediction", "resolution", "communication"]
    for number in range(1, rounds + 1):
        if number > 1:
            ledger.write("round.opened", {"round": number, "why": "renewed", "reason": "it goes on"})
        ledger.write("diagnosis.made", diagnosis.model_dump(mode="json"), "diagnosis")
        tally: JsonObject = {"incident_id": "inc-1", "round": number, "votes": {}, "abstained": [*voters]}
        ledger.write("quorum.failed", {**tally, "missing": [], "rejected": [], "certificate": None, "reason": why})
        if number == 1:
            ledger.write("incident.status_changed", {"from": "open", "to": "escalated", "reason": f"no quorum: {why}"})
    ledger.write("incident.taken", {"by": "Ana"}, "Ana")
    for number in range(notes):
        ledger.write("incident.noted", {"text": f"Note {number}. {LONG}"}, "Ana")
    reason = f"closed by Ana: fixed by hand; {FIX}"
    closed: JsonObject = {"from": "escalated", "to": "closed", "closure": "fixed_by_hand", "reason": reason}
    ledger.write("incident.status_changed", closed, "Ana")
    ending = {"status": "closed", "practice_run": None, "ended_at": ledger.events[-1].occurred_at}
    return IncidentRecord(incident().updated(ending), tuple(ledger.events))


def pages(record: IncidentRecord, snapshot: Snapshot) -> list[str]:
    pdf = convert_markdown_to_pdf(
        write_postmortem(record.incident, record.events), build_postmortem_figure(record, snapshot)
    )
    return [" ".join(page.split()) for page in text_of(pdf).split("\f")[:-1]]


@pytest.mark.usefixtures("external_programs")
def test_an_outage_of_200_alerts_without_telemetry_fits_on_two_pages() -> None:
    record = outage(alerts=200, rounds=40, notes=60)
    first, second = pages(record, Snapshot())
    assert "When the alerts fired" in first
    told = first + second
    for part in (FIX, "Note 0.", "Note 59.", "55 more notes", "199 more alerts fired", "No agreement on a fix (40"):
        assert part in told
    for part in ("unknown", "unidentified", "6%", "$", "quorum", "ballot"):
        assert part not in told
    figure = build_postmortem_figure(record, Snapshot())
    assert figure is not None
    assert (len(figure.lanes), figure.lanes[-1].name, figure.chart.curves) == (MAX_LANES, "Other alerts (158)", ())


@pytest.mark.usefixtures("external_programs")
def test_a_practice_incident_with_the_longest_of_everything_fits_on_two_pages_with_its_plot() -> None:
    data = IncidentData.of_recording("breach", Recording.model_validate_json(BREACH.read_bytes()))
    ledger = Ledger()
    for number in range(30):
        ledger.write("action.refused", {"reason": f"{number} {LONG}"})
        ledger.write("incident.taken", {"by": f"{number} {LONG}"})
        ledger.write("incident.noted", {"text": LONG}, LONG[:64])
    ledger.write("incident.status_changed", {"to": "closed", "reason": f"closed by Ana: {LONG}"}, "Ana")
    record = IncidentRecord(data.record.incident.updated({"title": LONG[:300]}), (*data.record.events, *ledger.events))
    first, _ = pages(record, data.snapshot)
    assert "(times in UTC)" in first
    assert "When the alerts fired" not in first


@pytest.mark.parametrize(
    ("measured", "prices", "has_cost"),
    [(1, "cost file", True), (0, "cost file", False), (1, "industry default", False)],
)
def test_a_real_incident_has_a_cost_only_with_measured_impact_and_configured_prices(measured, prices, has_cost):
    record, cost = outage(1, 1, 0), Range.of(120, 120)
    price = Price(service="search", item="revenue", amount=cost, source="finance")
    lost = ServiceImpact(
        service="search", lost_minutes=cost, worst_share=0.3, measured_share=measured, cost_usd=cost, prices=(price,)
    )
    assessed = Assessment(
        spans=(Window(start=NOW, end=NOW + timedelta(minutes=1)),),
        services=(lost,),
        cost_usd=cost,
        provenance=Provenance(kind="assumed", source=prices),
    )
    ledger = Ledger()
    ledger.write("impact.assessed", assessed.model_dump(mode="json"))
    assert ("$120" in write_postmortem(record.incident, (*record.events, *ledger.events))) == has_cost


def test_the_timeline_shows_a_run_of_alerts_and_unchanged_rounds_as_one_row_each() -> None:
    record = outage(alerts=50, rounds=8, notes=1)
    rows = build_timeline_rows(record)
    assert [row.title for row in reversed(rows) if row.tone != "quiet"] == [
        "Incident opened",
        "50 alerts added, starting at 10:00:02",
        "No cause was found",
        "No agreement on a fix",
        "Escalated to a responder",
        "Investigated 7 more times since 10:00:55, with the same result",
        "Acknowledged by Ana",
        "Note by Ana",
        "Resolved by Ana",
    ]
    assert [row.sequence for row in reversed(rows) if row.sequence > 0] == [each.sequence for each in record.events]


def test_a_storm_does_not_push_the_first_events_off_the_timeline() -> None:
    rows = build_timeline_rows(outage(alerts=2000, rounds=80, notes=0))
    assert (rows[-1].title, rows[-2].title) == ("Incident opened", "2,000 alerts added, starting at 10:00:02")
    assert len(rows) < 210


def test_a_round_with_another_result_is_not_collapsed() -> None:
    found = outage(1, 2, 0, causes((SEARCH, "overload", 0.9))).of_kind("diagnosis.made")[-1]
    record = outage(1, 2, 0)
    events = tuple(found if each.sequence == found.sequence else each for each in record.events)
    shown = [row.title for row in build_timeline_rows(IncidentRecord(record.incident, events)) if row.tone != "quiet"]
    assert "Likely cause: search is overloaded" in shown


def test_events_of_released_versions_are_read_in_the_words_of_today() -> None:
    lines = [describe_ledger_event(event).line for event in outage(1, 1, 0).events]
    assert lines[1].endswith("Same service 'search'. This alert started at the same time as TargetDown")
    assert "No agreement on a fix. No agent had data to vote" in lines
    assert "Escalated to a responder. No agent voted for a plan" in lines
