"""Writes a knowledge base article about a finished incident, with its symptoms, cause, actions and follow-ups."""

from collections.abc import Sequence

from incident_commander.core.alert import Alert
from incident_commander.core.diagnosis.memory import Correction
from incident_commander.core.event import Event
from incident_commander.core.incident import Incident
from incident_commander.core.record import IncidentRecord
from incident_commander.core.times import incident_times
from incident_commander.diagnosis.learning.similar_incidents import symptoms_of

from ..event_text import event_text
from ..event_text.words import fault_words
from . import confidentiality, follow_ups, plain, root_cause, what_fixed_it


def article(
    incident: Incident, alerts: Sequence[Alert], events: Sequence[Event], correction: Correction | None = None
) -> str:
    """Return the article as Markdown. The same ledger events always produce the same article.

    Args:
        correction: A person's later correction of the cause, which takes precedence over the diagnosis.
    """
    record = IncidentRecord(incident, tuple(events))
    symptoms = "\n".join(f"- {plain(each)}" for each in symptoms_of(record.anomalies, alerts))
    parts = [
        f"# {plain(incident.title)}",
        *confidentiality(record),
        _overview(record),
        "## Symptoms\n\n" + (symptoms or "None recorded."),
        "## Cause\n\n" + _corrected(correction) + root_cause(record),
        "## What was done\n\n" + what_fixed_it(record),
        "## Proof\n\n" + _checks(record),
        "## Learned\n\n" + follow_ups(record),
    ]
    return "\n\n".join(parts) + "\n"


def _overview(record: IncidentRecord) -> str:
    incident = record.incident
    times = incident_times(record)
    world = "A practice run, simulated." if times.practice else "A real incident."
    lasted = f" and lasted {times.duration.text}" if times.duration else ""
    services = ", ".join(plain(service, 100) for service in incident.services) or "unknown"
    return "\n".join(
        [
            f"- Incident {plain(incident.id, 100)}. {world}",
            f"- It started at {times.started_at:%Y-%m-%d %H:%M} UTC{lasted}. Its severity was {incident.severity}.",
            f"- Services that alerted: {services}",
        ]
    )


def _checks(record: IncidentRecord) -> str:
    judged = (f"- {plain(event_text(each).line)}" for each in record.of_kind("check.judged"))
    return "\n".join(judged) or "No checks were run."


def _corrected(correction: Correction | None) -> str:
    if correction is None:
        return ""
    cause = correction.cause
    corrected = "nothing was wrong" if cause is None else plain(fault_words(cause.fault, cause.service))
    return f"A person corrected the cause below: {corrected}. {plain(correction.reason)}\n\n"
