"""The list of incidents, in groups by who has to act."""

from datetime import datetime, timedelta
from math import ceil
from typing import cast

from ...domain.base import Value
from ...domain.incident import Incident
from ...domain.texts import wording as text
from ...domain.texts.messages import some_of
from ...store import Unit
from ...store.incident_list import GROUPS, Filters, Group, Moment, Sorting
from .address import PATHS, PERIODS, Address

GROUP_NAMES: dict[Group, str] = {
    "needs_you": "Needs you", "taken": "Taken", "working": "Agents at work", "quiet": "Silenced", "over": "Over",
}  # fmt: skip
OF_EACH_GROUP, OF_ONE_GROUP = 10, 25
PRACTICE_ROWS, PRACTICE_LISTED_FOR = 3, timedelta(hours=1)
"""How many practice incidents /ops lists, and for how long after it opened an ended one stays there."""
ENDINGS = {"resolved": "Fixed", "escalated": "Handed to a person"}


class IncidentRow(Value):
    """What, since when, who is affected and who has it.

    Attributes:
        since: ISO 8601, from which the browser counts; empty if it is over or its clock is simulated.
        when: Shown if `since` is empty.
        practice: Whether it is simulated. On /ops its group is `practice`, so that no count of real ones includes it.
    """

    id: str = ""
    title: str = ""
    severity: str = ""
    group: str = ""
    state: str = ""
    asks: bool = False
    services: str = ""
    environment: str = ""
    taken_by: str = ""
    since: str = ""
    when: str = ""
    practice: bool = False


class GroupRow(Value):
    """A group with the number of its incidents that match the filters, of which `shown` are listed."""

    name: str
    label: str
    total: int
    shown: int
    href: str


class ListView(Value):
    """The filters in force, and the links to other pages of the list, which are empty if there is none."""

    filters: dict[str, str] = {}
    href: str = ""
    all_href: str = ""
    filtered: bool = False
    previous: str = ""
    following: str = ""
    position: str = ""


async def incident_list(
    unit: Unit, address: Address, moment: Moment
) -> tuple[ListView, tuple[GroupRow, ...], tuple[IncidentRow, ...]]:
    """The first incidents of each group, or one page of the group that the address names."""
    period, only = PERIODS.get(address.get("since")), address.get("status")
    filters = Filters(
        practice=address.page == "practice",
        text=address.get("q"),
        severity=address.get("severity"),
        service=address.get("service"),
        environment=address.get("environment"),
        since=moment.now - period if period else None,
        within=address.within,
    )
    counts = await unit.incident_list.counts(filters, moment)
    size, sorting = OF_ONE_GROUP if only else OF_EACH_GROUP, cast(Sorting, address.get("sort") or "urgent")
    pages = max(1, ceil(counts.get(cast(Group, only), 0) / size))
    page = min(pages, int(address.get("page") or 1))
    groups, rows = [], list[IncidentRow]()
    for group in GROUPS:
        found = []
        if counts[group] and only in ("", group):
            found = await unit.incident_list.page(filters, moment, group, sorting, size, (page - 1) * size)
        rows += (incident_row(incident, group) for incident in found)
        href = address.changed(status=group).href
        groups.append(GroupRow(name=group, label=GROUP_NAMES[group], total=counts[group], shown=len(found), href=href))
    if address.page == "list" and address.within is None and not only:
        practice = await unit.incident_list.recent_practice(filters, moment.now - PRACTICE_LISTED_FOR, PRACTICE_ROWS)
        rows += (_practice_row(incident, opened_at) for incident, opened_at in practice)
        if shown := len(practice):
            group_row = GroupRow(name="practice", label="Practice", total=shown, shown=shown, href=PATHS["practice"])
            groups.insert(GROUPS.index("quiet"), group_row)
    view = ListView(
        filters={
            name: address.get(name) for name in ("q", "status", "severity", "service", "environment", "since", "sort")
        },
        href=address.href,
        all_href=address.changed(status="").href,
        filtered=bool(address.changed(status="", q="").parameters),
        previous=address.changed(page=str(page - 1)).href if page > 1 else "",
        following=address.changed(page=str(page + 1)).href if page < pages else "",
        position=f"Page {page:,} of {pages:,}" if pages > 1 else "",
    )
    return view, tuple(groups), tuple(rows)


def incident_row(incident: Incident, group: Group) -> IncidentRow:
    """One incident for a list, or for the top of its page."""
    lasted = f", {text.time_between(incident.began_at, incident.ended_at)}" if incident.ended_at else ""
    runs = incident.ended_at is None and incident.clock == "wall"
    # The practice company has its own calendar, whose dates would only confuse.
    began = "Simulated" if incident.clock == "simulated" else f"{incident.began_at:%d %b %H:%M} UTC"
    return IncidentRow(
        id=incident.id,
        title=incident.title,
        severity=incident.severity,
        group=group,
        state=_state(incident, group),
        asks=incident.status == "awaiting_approval",
        services=some_of(incident.services, 4),
        environment=incident.environment or "",
        taken_by=incident.taken_by,
        since=incident.began_at.isoformat(timespec="seconds") if runs else "",
        when="" if runs else f"{began}{lasted}",
        practice=incident.practice_run is not None,
    )


def _practice_row(incident: Incident, opened_at: datetime) -> IncidentRow:
    row = incident_row(incident, "over" if incident.ended_at else "taken" if incident.taken_by else "working")
    return row.updated({"group": "practice", "when": f"Started {opened_at:%d %b %H:%M} UTC"})


def _state(incident: Incident, group: Group) -> str:
    match group:
        case "over" if incident.fixed_by_hand:
            return "Resolved"
        case "over":
            return ENDINGS.get(incident.status, "Over")
        case "taken":
            return f"On it: {incident.taken_by}"
        case "working" if incident.stage == "verify":
            return "Checking"
        case _:
            return GROUP_NAMES[group]
