"""Without a model, the usual questions get correct answers from the stored diagnosis."""

import re
from dataclasses import replace
from datetime import timedelta
from functools import cache

import numpy as np
import pytest

from incident_commander.core.fixes.plan import Action
from incident_commander.core.llm.investigation import ModelInvestigation, SuggestedCause
from incident_commander.core.record import IncidentRecord
from incident_commander.core.settings import RECORDINGS
from incident_commander.core.telemetry import MetricSeries, Observations, Topology, Window
from incident_commander.demo.replay.recording import load_recording
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.incidents.collecting.observe import NO_TELEMETRY
from incident_commander.incidents.collecting.snapshots import _snapshot
from incident_commander.telemetry.unconfigured import build_live_environment
from incident_commander.web.views.pages.incident.data import IncidentData
from incident_commander.web.views.pages.incident.questions import search_incident_facts

from .test_fix_card import escalated

DISK_FULL = "a disk volume of core-db is full or filling up. Evidence: disk utilization of core-db"
WHAT_TO_DO = (
    "What should I do?", "what now", "What\u2019s next?", "help", "What would you recommend?",
    "Do I need to do anything?", "Should I roll back?", "How can this be fixed?", "what needs to be done",
    "how to mitigate",
)  # fmt: skip
DATABASE = (
    "Is the database ok?", "db ok?", "how's the DB", "Any problems with the database?", "Is it the database?",
    "is postgres slow", "Are the databases healthy?", "Is the database the cause?", "what about the db?",
)  # fmt: skip


@cache
def recorded(name):
    return IncidentData.of_recording(name, load_recording(next(RECORDINGS.glob(f"{name}*"))))


def awaiting_approval():
    data = escalated(recorded("storage_failure"), "approval.requested")
    incident = data.record.incident.updated({"status": "awaiting_approval"})
    return replace(data, record=IncidentRecord(incident, data.record.events[:-1]))


def inconclusive(**more):
    return escalated(recorded("memory_leak-6"), "diagnosis.made", **more)


def test_rewordings_get_the_same_answer():
    data = awaiting_approval()
    (what_to_do,) = {search_incident_facts(each, data).text for each in WHAT_TO_DO}
    (database,) = {search_incident_facts(each, data).text for each in DATABASE}
    assert what_to_do.startswith(
        "Approve or deny the fix. This fix is waiting for approval: Grow the storage of core-db"
    )
    assert database.startswith(f"The root cause is in core-db: {DISK_FULL}")
    assert search_incident_facts("Does it have to do with a deploy?", data).text != what_to_do


def test_after_the_end_the_answers_say_what_was_done():
    data = recorded("storage_failure")
    assert search_incident_facts("What should I do?", data).text.startswith(
        "Nothing is needed from you. This fix worked: Grow the storage of core-db"
    )
    assert search_incident_facts("Is core-db ok?", data).text.startswith(f"The root cause was in core-db: {DISK_FULL}")
    assert search_incident_facts("Is it fixed?", data).text.startswith("Status: Resolved.")


def test_a_database_that_only_suffers_is_not_blamed():
    answer = search_incident_facts("Is it the database?", recorded("database_cascade-3")).text
    assert answer.startswith("These metrics of core-db were abnormal")
    assert re.search(r"Confirmed: .*[Aa]ccounts.*\. Found by the model, and the built-in checks agree\.", answer)


def test_a_persons_correction_replaces_the_diagnosed_cause():
    data = recorded("storage_failure")
    last = data.record.events[-1]
    label = {
        "incident": "inc",
        "title": "Errors",
        "service": "gateway",
        "by": "Ada",
        "at": last.occurred_at.isoformat(),
    }
    events = (*data.record.events, last.updated({"kind": "cause.labelled", "payload": label}))
    answer = search_incident_facts(
        "Is the database ok?", replace(data, record=IncidentRecord(data.record.incident, events))
    ).text
    assert answer.startswith("According to Ada, the root cause is in gateway.")
    assert "root cause was in core-db" not in answer


def test_a_likely_cause_is_not_stated_as_certain():
    data = escalated(
        recorded("storage_failure"), "diagnosis.made", diagnosis_made=lambda was: was | {"verdict": "likely"}
    )
    assert search_incident_facts("Is core-db ok?", data).text.startswith(
        f"The root cause is probably in core-db: {DISK_FULL}"
    )


def test_a_database_whose_metrics_were_not_read_is_not_called_unaffected():
    data = inconclusive()
    partly = replace(data, snapshot=data.snapshot.updated({"measured": ("core-db",)}))
    assert search_incident_facts("Is the database ok?", partly).text.startswith(
        "No effect was seen on core-db. The investigation found no abnormal metric there. "
        "The state of catalog-db is not known."
    )
    blind = inconclusive(reason=NO_TELEMETRY, live=build_live_environment(DenyAll()))
    blind = replace(blind, snapshot=blind.snapshot.updated({"traces": ()}))
    assert search_incident_facts("Is the database ok?", blind).text.startswith(
        "The state of catalog-db and core-db is not known."
    )


def test_a_service_counts_as_measured_only_with_samples_since_the_alert():
    record = inconclusive().record
    began, (service, *_) = record.incident.began_at, record.incident.services

    def series(name, seconds):
        times = np.array([began.timestamp() + seconds])
        return MetricSeries(service=name, metric="cpu_utilization", unit="ratio", timestamps=times, values=np.ones(1))

    seen = Observations(
        Window(start=began - timedelta(hours=1), end=began + timedelta(minutes=5)),
        began,
        metrics=(series("read-db", 60), series("silent-db", -600)),
        topology=Topology(calls=tuple((service, each) for each in ("read-db", "silent-db", "unread-db"))),
    )
    assert _snapshot(record, record.diagnosis, seen).measured == ("read-db",)


@pytest.mark.parametrize("question", ["What should I do?", "Is the database ok?"])
def test_a_models_suggestion_is_labelled_and_does_not_become_the_cause(question):
    data = inconclusive()
    last = data.record.events[-1]
    restart = Action(name="restart", target="core-db")
    cause = SuggestedCause(
        service="core-db", role="cause", fault="unknown", explanation="A checksum differs.", actions=(restart,)
    )
    done = ModelInvestigation(started_at=last.occurred_at, suggestions=(cause,), ended="It is finished.")
    finished = last.updated({"kind": "model.finished", "payload": done.model_dump(mode="json")})
    answer = search_incident_facts(
        question,
        replace(
            data,
            record=IncidentRecord(
                data.record.incident.updated({"practice_run": None}), (*data.record.events, finished)
            ),
        ),
    )
    assert "Suggested by the model, and not confirmed: a problem in core-db. A checksum differs." in answer.text
    assert "root cause is in" not in answer.text
    assert ("You can order this action" in answer.text) is ("do" in question)


def test_a_question_about_the_lead_gets_their_name():
    data = inconclusive()
    record = IncidentRecord(data.record.incident.updated({"taken_by": "Ana"}), data.record.events)
    assert search_incident_facts("Who is the lead?", replace(data, record=record)).facts[0].text == "Lead: Ana."
