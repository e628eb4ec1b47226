"""Keeps the log lines of other services out of the messages to people whose role is limited."""

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace

from incident_commander.core.fixes.setbacks import find_last_setback
from incident_commander.core.privacy.concealment import conceal_events
from incident_commander.core.privacy.log_access import LogAccess, limit_logs_to
from incident_commander.core.record import IncidentRecord
from incident_commander.core.story.cited_evidence import describe_cited_evidence

from ..incident_text import build_page_story
from ..routes.directory import list_channels
from ..routes.routing import Routing
from .addressing import Envelope


def split_by_log_access(
    addressed: Sequence[Envelope], record: IncidentRecord, routing: Routing
) -> list[tuple[IncidentRecord, list[Envelope]]]:
    """Return each version of the record with the envelopes whose recipients may see it, in their original order."""
    names = set(list_channels(addressed))
    access_of = {name: routing.directory.find_log_access(routing.channels[name].person) for name in names}
    records = {access: _conceal_record(record, access) for access in {None, *access_of.values()}}
    # People from whom nothing is hidden share the message of everybody else.
    access_of = {name: None if records[access] is record else access for name, access in access_of.items()}
    groups: defaultdict[LogAccess, list[Envelope]] = defaultdict(list)
    for envelope in addressed:
        for access in dict.fromkeys(access_of[name] for name in envelope.channels) or [None]:
            channels = {name: steps for name, steps in envelope.channels.items() if access_of[name] == access}
            groups[access].append(replace(envelope, channels=channels))
    return [(records[access], group) for access, group in groups.items()]


def _conceal_record(record: IncidentRecord, access: LogAccess) -> IncidentRecord:
    """Return the record itself, unless a diagnosis, a setback, a model or the story quotes something that is hidden."""
    if access is None:
        return record
    with limit_logs_to(access):
        shown = IncidentRecord(record.incident, conceal_events(record.events))
    # After a fix, a message quotes the diagnosis that led to it, which need not be the newest.
    diagnoses = zip(shown.of_kind("diagnosis.made"), record.of_kind("diagnosis.made"), strict=True)
    is_same = all(concealed.payload == whole.payload for concealed, whole in diagnoses)
    is_same &= find_last_setback(shown) == find_last_setback(record)
    story = build_page_story(record)
    is_same &= describe_cited_evidence(shown, story) == describe_cited_evidence(record, story)
    return record if is_same and build_page_story(shown) == story else shown
