"""The methods that produced each actor's statements in a recording."""

from incident_commander.core.base import Value
from incident_commander.core.event import Actor
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text
from incident_commander.demo.replay.recording import Producer, Recording


class ProducerRow(Value):
    """The method behind an actor's statements, and whether it used a language model."""

    actor: str = ""
    label: str = ""
    what: str = ""
    models: str = ""
    kind: str = ""
    source: str = ""


def build_producer_rows(recording: Recording) -> tuple[ProducerRow, ...]:
    """Return every actor whose method the recording describes."""
    record = recording.shown_record
    return tuple(_row(producer, record) for producer in recording.producers)


def build_producer_row(recording: Recording, actor: Actor) -> ProducerRow:
    """Return the method behind this actor's statements, or a note if the recording does not describe the method."""
    found = next((producer for producer in recording.producers if producer.actor == actor), None)
    if found is None:
        return ProducerRow(
            actor=actor, label=text.format_as_label(actor), what="The recording does not say what produced this."
        )
    return _row(found, recording.shown_record)


def list_consulted_services(record: IncidentRecord, actor: Actor) -> tuple[str, ...]:
    """Return the models and services that answered an actor, each with its location."""
    answered = (each for each in record.ai_usage if each.agent == actor and each.service and not each.error)
    return tuple(dict.fromkeys(f"{each.model or each.service} ({each.provenance.source})" for each in answered))


def _row(producer: Producer, record: IncidentRecord | None) -> ProducerRow:
    models = (list_consulted_services(record, producer.actor) if record else ()) or producer.models
    return ProducerRow(
        actor=producer.actor,
        label=text.format_as_label(producer.actor),
        what=producer.what,
        models=f"Asked {', '.join(models)}" if models else "No language model used",
        kind=producer.provenance.kind,
        source=producer.provenance.source,
    )
