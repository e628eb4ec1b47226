"""Names the alerts of an incident that the subject of a notification does not mention."""

from collections.abc import Iterator, Mapping, Sequence

from incident_commander.alerts.grouping.titles import is_about
from incident_commander.core.incident import Incident
from incident_commander.core.privacy.resource_names import shorten_generated_name
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.texts.wording import format_as_one_line

from ..channels.message import MAX_NOTE_CHARACTERS
from ..decisions.history import Condition, FiringEpisode

MAX_LISTED_ALERTS = 100
MAX_ALERT_NAME_CHARACTERS = 120
_ALERTS_PER_LINE = 5
_HEADINGS = ("Also firing", "Also declared", "Already resolved")
OtherAlerts = Mapping[str, Sequence[str]]
"""The names of the alerts that a message lists besides its subject, by the heading of their list."""


def name_other_alerts(
    incident: Incident, episodes: Sequence[FiringEpisode], paged_for: Condition | None
) -> OtherAlerts:
    """Return the names of the alerts, except for the one in the subject of the message."""
    firing: dict[str, None] = {}
    declared: dict[str, None] = {}
    resolved: dict[str, None] = {}
    for episode in episodes:
        name, service = episode.identity
        is_subject = is_about(incident.title, name, service)
        if paged_for is not None:
            is_subject = (name, service) == (paged_for.name, paged_for.service)
        if not is_subject:
            ongoing = declared if episode.condition.is_declared else firing
            names = resolved if episode.resolved_at else ongoing
            shown = shorten_generated_name(name)
            names[format_as_one_line(f"{shown} on {service}" if service else shown, MAX_ALERT_NAME_CHARACTERS)] = None
    groups = zip(_HEADINGS, (firing, declared, resolved), strict=True)
    return {heading: list(names) for heading, names in groups if names}


def summarise_other_alerts(others: OtherAlerts) -> str:
    """Return sentences with as many of the names as a text or a call has room for. Firing alerts come first."""
    summary = ""
    for heading, names in others.items():
        counts = range(min(len(names), MAX_LISTED_ALERTS), 0, -1)
        longer = (f"{summary} {heading}: {format_shortened_list(names, count)}.".lstrip() for count in counts)
        summary = next((option for option in longer if len(option) <= MAX_NOTE_CHARACTERS), summary)
    return summary


def is_alert_summary(note: str) -> bool:
    """Return whether a notification's note was written by `summarise_other_alerts`."""
    return note.partition(": ")[0] in _HEADINGS


def list_other_alert_lines(heading: str, names: Sequence[str]) -> Iterator[str]:
    """Yield the names on several lines, because a message that is too long loses whole lines."""
    last = (min(len(names), MAX_LISTED_ALERTS) - 1) // _ALERTS_PER_LINE * _ALERTS_PER_LINE
    for start in range(0, last + 1, _ALERTS_PER_LINE):
        own = names[start:] if start == last else names[start : start + _ALERTS_PER_LINE]
        yield f"{heading}: {format_shortened_list(own, _ALERTS_PER_LINE)}"
