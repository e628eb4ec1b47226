"""Describes who declared an incident, who was added as a responder, and whether they have answered."""

from collections.abc import Iterator, Sequence

from incident_commander.core.alert import DECLARED_BY, Alert
from incident_commander.core.base import Value
from incident_commander.core.oncall.responders import ResponderRequest, list_responder_requests
from incident_commander.core.record import IncidentRecord
from incident_commander.oncall.routes.routing import Routing
from incident_commander.web.views.local_times import Verbatim


class ResponderRow(Value):
    """A request for a responder. `tone` is `met` if it was answered, `unmet` if it was not, and otherwise empty."""

    who: Verbatim
    state: Verbatim
    tone: str
    asked: Verbatim


class RespondersView(Value):
    """An incident's responders.

    Attributes:
        waiting, joined: The names, in lower case, under which the responders who have not answered yet and those who
            have may be signed in. The page uses them to choose the viewer's button.
    """

    rows: tuple[ResponderRow, ...] = ()
    waiting: tuple[str, ...] = ()
    joined: tuple[str, ...] = ()


def build_responders_view(record: IncidentRecord, routing: Routing, *, is_signed_in: bool) -> RespondersView:
    """Return an incident's responders. Visitors are not sent the names of accounts."""
    requests, has_ended = list_responder_requests(record.events).values(), record.incident.ended_at is not None
    rows = tuple(_row(each, has_ended=has_ended) for each in requests)
    if has_ended or not is_signed_in:
        return RespondersView(rows=rows)
    waiting = [name for each in requests for name in each.people if name not in each.answered_by]
    joined = [name for each in requests for name in each.answered_by]
    return RespondersView(
        rows=rows, waiting=tuple(_sign_in_names(routing, waiting)), joined=tuple(_sign_in_names(routing, joined))
    )


def list_briefings(record: IncidentRecord, alerts: Sequence[Alert]) -> tuple[str, ...]:
    """Return what people wrote when they declared an incident, and when it was last handed over."""
    declarations = (
        f"Declared by {alert.annotations[DECLARED_BY]}: {alert.annotations.get('description') or alert.name}"
        for alert in alerts
        if alert.is_declared
    )
    handovers = [event for event in record.of_kind("incident.handed_over")[-1:] if event.payload.get("reason")]
    return (*declarations, *(f"Handover from {event.actor}: {event.payload['reason']}" for event in handovers))


def _row(request: ResponderRequest, *, has_ended: bool) -> ResponderRow:
    asked = f"Added by {request.by}: {request.message}" if request.message else f"Added by {request.by}"
    state, tone = _state(request, has_ended=has_ended)
    return ResponderRow(who=request.subject, state=state, tone=tone, asked=asked)


def _state(request: ResponderRequest, *, has_ended: bool) -> tuple[str, str]:
    if request.state == "answered":
        is_alone = len(request.recipients) == 1
        return "Answered" if is_alone else f"Answered by {', '.join(request.answered_by)}", "met"
    if not request.people:
        return "Shared channel", ""
    if request.state == "unanswered" or has_ended:
        return "No answer", "unmet"
    return "Waiting for an answer", ""


def _sign_in_names(routing: Routing, people: Sequence[str]) -> Iterator[str]:
    listed = routing.file.people if routing.file else {}
    for name in dict.fromkeys(people):
        others = (listed[name].account, *listed[name].names) if name in listed else ()
        yield from (each.lower() for each in (name, *others) if each)
