"""Builds the Investigate tab, and decides whether an incident's page opens with it."""

from incident_commander.core.base import Value
from incident_commander.core.diagnosis.telemetry_summary import TelemetrySummary
from incident_commander.core.story import StoryCause, build_story
from incident_commander.core.texts import wording as text

from ..local_times import Verbatim
from ..pages.address import PageAddress
from ..pages.incident.data import IncidentData
from .alert_labels import find_distinguishing_labels
from .axis import Axis, AxisView
from .excerpts import shorten_long_words
from .lanes import EventLane, Lanes
from .overview import OverviewView, build_telemetry_overview
from .selection import InvestigateSelection
from .service_map import ServiceMap, build_service_map
from .service_states import decide_service_states

_NOT_FOUND = "The linked item is not shown. It is no longer stored, or it belongs to a service that you cannot read."
_ONLY_OWN_SERVICES = "You see only the services that you have access to."
_ONLY_PUBLIC = "You see the metrics and changes of this incident's services. You do not have access to anything else."
_STILL_STORED = "Its diagnosis, pins and postmortem are still available."
_ONLY_QUERIED = "Part of this time range was read only by live queries, so other rows may be missing."


class Filter(Value):
    """A filter that is applied, and the address that removes it."""

    label: Verbatim
    href: str


class InvestigateView(Value):
    """The Investigate tab for one selection.

    Attributes:
        next_step: What a person should do. It is empty once a cause is likely, because Overview then has the fix.
        nothing, nothing_detail: The heading and the explanation that replace the tab if there is nothing to show.
        notices: What a reader must know before trusting the rows, such as that only a part was stored.
        href: The address of the selection that is shown.
        focused: The ID of the item that the page scrolls to.
        coverage: How much of the telemetry that was read is stored.
    """

    cause: StoryCause = StoryCause()
    next_step: str = ""
    nothing: str = ""
    nothing_detail: str = ""
    notices: tuple[str, ...] = ()
    overview: OverviewView = OverviewView()
    services: ServiceMap = ServiceMap()
    filters: tuple[Filter, ...] = ()
    axis: AxisView = AxisView()
    alerts: EventLane = EventLane()
    changes: EventLane = EventLane()
    metrics: EventLane = EventLane()
    logs: EventLane = EventLane()
    facts: EventLane = EventLane()
    href: str = ""
    focused: str = ""
    coverage: str = ""


def build_investigate_view(data: IncidentData, address: PageAddress) -> InvestigateView:
    """Return the tab for the selection in the address. It reads only the stored summary, and never a source."""
    summary, selection = data.summary, InvestigateSelection.of(address)
    story = build_story(data.record)
    states = decide_service_states(summary, story.cause.service) if summary else {}
    step = shorten_long_words(story.next_step.text) if story.cause.certainty in (None, "suspected") else ""
    if summary is None or not summary.items:
        nothing, detail = _why_nothing(data, address)
        overview = (
            build_telemetry_overview(summary, data.access, states) if summary and summary.gaps else OverviewView()
        )
        return InvestigateView(
            cause=story.cause, next_step=step, nothing=nothing, nothing_detail=detail, overview=overview
        )
    axis = Axis.of(summary, selection.period)
    lanes = Lanes(summary, selection, axis, data.access)
    return InvestigateView(
        cause=story.cause,
        next_step=step,
        notices=_notices(data, summary, selection, axis),
        overview=build_telemetry_overview(summary, data.access, states),
        services=build_service_map(summary, selection, states),
        filters=_filters(selection, axis),
        axis=axis.view(summary.onset, data.record.began_at),
        alerts=lanes.alerts(find_distinguishing_labels(summary, data.alerts)),
        changes=lanes.changes(),
        metrics=lanes.metrics(),
        logs=lanes.logs(),
        facts=lanes.facts(),
        href=selection.href(),
        focused=selection.item if summary.item(selection.item) else "",
        coverage=_coverage(summary),
    )


def _why_nothing(data: IncidentData, address: PageAddress) -> tuple[str, str]:
    if data.record.incident.risk is not None:
        return "There is nothing to investigate", "This page tracks a fix for a predicted outage, not an incident."
    if data.has_expired_summary:
        return "The telemetry of this incident has expired", _STILL_STORED
    if data.is_blind:
        return "There is no telemetry for this incident", ""
    if _is_being_summarised(data):
        return "The telemetry is being read", "Metrics, logs and changes appear here when the diagnosis has finished."
    if address.within is not None:
        return "You do not have access to this telemetry", f"{_ONLY_OWN_SERVICES} Sign in, or ask an admin for a role."
    if data.access.logs is not None:
        return "There is no telemetry that you have access to", "This incident may have log lines that are hidden."
    return "No telemetry is stored for this incident", "This does not mean that its services were healthy."


def _is_being_summarised(data: IncidentData) -> bool:
    """Return whether a summary is still to come. It is made after the investigation, if that has read telemetry."""
    incident = data.record.incident
    is_due = incident.status == "open" or (incident.ended_at is None and data.snapshot.window is not None)
    return is_due and (data.summary is None or data.summary.is_partial)


def _notices(
    data: IncidentData, summary: TelemetrySummary, selection: InvestigateSelection, axis: Axis
) -> tuple[str, ...]:
    notices = []
    if _is_being_summarised(data):
        notices.append("The logs and the other metrics appear here when they have been summarised.")
    elif data.has_expired_summary:
        notices.append(f"The logs and most metrics of this incident have expired. {_STILL_STORED}")
    elif summary.is_partial:
        notices.append("Only the plots and changes of the diagnosis are stored for this incident, and not its logs.")
    if data.access.is_limited:
        notices.append(_ONLY_PUBLIC if data.access.is_guest else _ONLY_OWN_SERVICES)
    if axis.is_selected and (
        axis.start < summary.window.start.timestamp() or axis.end > summary.window.end.timestamp()
    ):
        notices.append(_ONLY_QUERIED)
    if selection.period and not axis.is_selected:
        notices.append("No telemetry is stored for the time range in this link, so the full time range is shown.")
    if selection.item and summary.item(selection.item) is None:
        notices.append(_NOT_FOUND)
    return tuple(notices)


def _filters(selection: InvestigateSelection, axis: Axis) -> tuple[Filter, ...]:
    filters = []
    if selection.service:
        filters.append(Filter(label=selection.service, href=selection.href(service="")))
    if axis.is_selected:
        filters.append(Filter(label=axis.text, href=selection.href(**{"from": "", "to": ""})))
    return tuple(filters)


def _coverage(summary: TelemetrySummary) -> str:
    collected = [item for item in summary.items if item.id not in summary.queried or item.weight]
    series = sum(item.kind == "metric" for item in collected)
    lines = sum(len(item.lines) for item in collected if item.kind == "log")
    parts = []
    if series < summary.series_read:
        parts.append(f"{series:,} of the {summary.series_read:,} series")
    if lines < summary.lines_read:
        parts.append(f"{lines:,} of the {summary.lines_read:,} log lines")
    return f"This page shows and searches {text.join_with_and(parts)} that were read." if parts else ""
