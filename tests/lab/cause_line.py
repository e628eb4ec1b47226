"""What a notification says about the cause that the built-in checks found."""

from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import build_story
from incident_commander.core.texts.diagnosis_texts import (
    describe_failing_service,
    find_lead_title,
    format_evidence_sentence,
)
from incident_commander.core.texts.wording import join_sentences


def write_cause_line(record: IncidentRecord) -> str:
    """Return the headline and the evidence of the newest diagnosis, whatever a model or a fix has added since."""
    if record.diagnosis is None:
        return ""
    story = build_story(IncidentRecord(record.incident, record.of_kind("diagnosis.made")))
    place = record.diagnosis.place
    failing = f"{describe_failing_service(place)}." if place and find_lead_title(record.diagnosis) else ""
    return join_sentences(story.cause.headline, failing, format_evidence_sentence(record.diagnosis))
