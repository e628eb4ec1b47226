"""Now and Evidence give one answer, and do not present a failure to look as a finding."""

from dataclasses import replace
from datetime import timedelta

import pytest

from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.record import IncidentRecord
from incident_commander.core.telemetry import Gap, MetricTrace, Snapshot
from incident_commander.core.texts.diagnosis_texts import format_quotation_lines
from incident_commander.incidents.postmortem import write_postmortem
from incident_commander.web.views.pages.incident.data import IncidentData
from incident_commander.web.views.pages.incident.page import build_incident_tab
from tests.diagnosis.observations.test_walk import FAILING, POOL_FULL, found
from tests.web.ui import story
from tests.web.views.test_known_place import LOCATED, record_of
from tests.web.views.test_titles import NO_TRACES, TIMEOUT

UNKNOWN = Diagnosis(verdict="inconclusive")
CONFIRMED = LOCATED.updated({"verdict": "confirmed"})
NEVER_REPORTED = Gap(signal="changes", reason="no changes have been reported", remedy="send them", has_no_source=True)


def tab(name, diagnosis, **stored):
    return build_incident_tab(
        IncidentData("inc", record_of(diagnosis), (), Snapshot(**stored), "needs_you"), name, story.RULE
    )


def trace_of(service):
    return MetricTrace(
        service=service, metric="error_ratio", unit="ratio", start=story.at(0), interval_seconds=15, values=(0, 0.5)
    )


def test_a_failure_to_look_comes_before_the_sources_that_are_not_connected():
    diagnosis = CONFIRMED.updated({"gaps": (NEVER_REPORTED, NO_TRACES, TIMEOUT)})
    assert [row.signal for row in tab("why", diagnosis).gaps] == ["metrics", "changes", "traces"]
    assert "Prometheus timed out" in tab("now", UNKNOWN.updated({"gaps": diagnosis.gaps})).overview.cause.missing


@pytest.mark.parametrize(
    ("gaps", "is_complete", "start"),
    [
        ((NEVER_REPORTED,), False, "No source has reported"),
        ((TIMEOUT.updated({"signal": "changes"}),), False, "Not all deployments and other changes could be read"),
        ((), False, "No deployments or other changes are stored"),
        ((), True, "No deployments or other changes were found"),
    ],
)
def test_no_changes_were_found_only_if_all_could_be_read(gaps, is_complete, start):
    assert tab("why", UNKNOWN.updated({"gaps": gaps}), all_changes=is_complete).without_changes.startswith(start)


@pytest.mark.parametrize(("gaps", "note"), [((), "no effect seen"), ((TIMEOUT,), "not fully measured")])
def test_the_map_shows_no_effect_only_for_a_measured_service(gaps, note):
    calls = (("tariffs", "cache"), ("tariffs", "queue"))
    nodes = tab("now", CONFIRMED.updated({"gaps": gaps}), calls=calls, measured=("cache",)).topology.nodes
    assert {each.name: each.note for each in nodes if each.role == "near"} == {"cache": note, "queue": "not measured"}


def test_a_lead_has_the_same_title_on_the_overview_the_evidence_the_map_and_the_timeline():
    lead = found(replace(FAILING, logs=POOL_FULL))
    now = tab("now", lead, calls=FAILING.topology.calls)
    note = next(each.note for each in now.topology.nodes if each.name == "web")
    texts = (
        now.overview.cause.headline,
        tab("why", lead).hypotheses[0].title,
        note,
        tab("timeline", lead).timeline[0].title,
    )
    assert [each for each in texts if "web has exhausted a pool" not in each.lower()] == []


def test_the_first_plot_is_about_the_faulty_service_or_there_is_none():
    traces = (trace_of("bystander"), trace_of("tariffs"))
    assert [plot.title.split()[0] for plot in tab("now", LOCATED, traces=traces).plots] == ["tariffs"]
    assert tab("now", UNKNOWN, traces=traces).plots == ()


def test_the_overview_and_the_postmortem_begin_with_the_first_sign_of_the_problem():
    alerted = record_of(LOCATED).incident.began_at
    since = alerted - timedelta(minutes=6)
    record = record_of(LOCATED.updated({"location": LOCATED.location.updated({"since": since})}))
    record = IncidentRecord(record.incident.updated({"practice_run": None, "clock": "wall"}), record.events)
    assert build_incident_tab(
        IncidentData("inc", record, (), Snapshot(), "needs_you"), "now", story.RULE
    ).overview.began == (
        f"{since:%d %b %H:%M} UTC, when the problem first showed in the telemetry. "
        f"The first alert began to fire at {alerted:%H:%M} UTC."
    )
    assert f"first showed in the telemetry at {since:%H:%M:%S}" in write_postmortem(record.incident, record.events)


@pytest.mark.parametrize(
    ("introduction", "shown"),
    [
        ("AWS answers the requests of web with Throttling", '"Rate exceeded"'),
        ("AWS answers the PutItem requests of web with Throttling", 'PutItem: "Rate exceeded"'),
        ("AWS answers the last requests of web with Throttling", None),
        ("web logged", None),
    ],
)
def test_a_quotation_does_not_repeat_the_title(introduction, shown):
    quotation = f'{introduction}: "Rate exceeded"'
    stated = {"title": "AWS answers the requests of web with Throttling", "quotations": (quotation,)}
    assert format_quotation_lines(CONFIRMED.updated(stated)) == (shown or quotation,)
