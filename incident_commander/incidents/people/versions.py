"""Stores the edited versions of a report. Each edit is a ledger event, so every version remains readable."""

from collections.abc import Iterable, Sequence

from incident_commander.core.base import IncidentId, UtcDatetime, Value
from incident_commander.core.event import INSTALLATION, Event
from incident_commander.core.store import Unit
from incident_commander.core.store.manual_changes import NotPossible, record_manual_change

from .requests import PostmortemAsked

POSTMORTEM = "postmortem"
PUBLIC_POSTMORTEM = "public-postmortem"
"""The report names of an incident's internal and public postmortems.

Other reports may use any name, such as `executive/2026-11`.
"""


class Version(Value):
    """One edit of a report.

    Attributes:
        number: The version number, starting at 1. Version 0 is the generated text.
        markdown: The edited text, or empty if the edit restored the generated text.
    """

    number: int
    by: str
    at: UtcDatetime
    markdown: str


def find_report_versions(events: Iterable[Event], report: str) -> tuple[Version, ...]:
    """Return the edits of a report that are among the given events, oldest first."""
    edits = (
        event
        for event in events
        if event.kind in ("postmortem.edited", "report.edited") and event.payload.get("report", POSTMORTEM) == report
    )
    return tuple(
        Version(number=number, by=event.actor, at=event.occurred_at, markdown=str(event.payload["markdown"]))
        for number, event in enumerate(edits, 1)
    )


async def read_report_versions(unit: Unit, report: str, incident_id: IncidentId = INSTALLATION) -> tuple[Version, ...]:
    """Return the edits of a report, oldest first."""
    return find_report_versions(await unit.ledger.of_incident(incident_id), report)


def get_version_text(generated: str, versions: Sequence[Version], number: int | None = None) -> str:
    """Return the text of one version, by default the newest. Raises NotPossible if there is no such version."""
    number = len(versions) if number is None else number
    if not 0 <= number <= len(versions):
        raise NotPossible(f"there is no version {number}; the newest is {len(versions)}, and 0 is the generated text")
    return (versions[number - 1].markdown if number else "") or generated


async def save_version(
    unit: Unit, report: str, by: str, asked: PostmortemAsked, incident_id: IncidentId = INSTALLATION
) -> None:
    """Add a version. Raises NotPossible if `asked.revision` shows that somebody has saved a newer version."""
    earlier = await read_report_versions(unit, report, incident_id)
    if earlier and asked.revision not in (None, len(earlier)):
        raise NotPossible(f"this report was edited by {earlier[-1].by} after you opened it; copy your text and reload")
    if report == POSTMORTEM:
        await record_manual_change(unit, incident_id, "postmortem.edited", by, {"markdown": asked.markdown})
    else:
        await record_manual_change(
            unit, incident_id, "report.edited", by, {"report": report, "markdown": asked.markdown}
        )
