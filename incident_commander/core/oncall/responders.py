"""Defines a request for somebody's help with an incident. Such a request does not hand the incident over."""

from collections.abc import Iterable
from typing import Literal, Self

from ..base import Value
from ..event import Event, EventKind
from ..texts.messages import format_shortened_list

_MAX_NAMES = 5

RequestState = Literal["waiting", "answered", "unanswered"]

EVENT_OF_STATE: dict[RequestState, EventKind] = {
    "waiting": "responder.requested",
    "answered": "responder.answered",
    "unanswered": "responder.unanswered",
}
RESPONDER_EVENTS = tuple(EVENT_OF_STATE.values())
ESCALATION_PREFIX = "responder:"
"""The start of the key under which a request's escalation is stored, next to those of the routes."""


class ResponderRequest(Value):
    """A request for help. Each of the `RESPONDER_EVENTS` has the request's new state as its payload.

    Attributes:
        name: The person, schedule or other name in the routes that was asked.
        people, shared_channels: The recipients that this name stood for when the request was made.
        state: A request is `unanswered` once its last round of pages has ended. It can still be answered then.
        answered_by: The recipients who have answered, in that order. The first answer stops the pages.
    """

    id: str
    name: str
    people: tuple[str, ...] = ()
    shared_channels: tuple[str, ...] = ()
    by: str
    message: str = ""
    state: RequestState = "waiting"
    answered_by: tuple[str, ...] = ()

    @property
    def escalation_key(self) -> str:
        """The key of the request's escalation."""
        return ESCALATION_PREFIX + self.id

    @property
    def recipients(self) -> tuple[str, ...]:
        """The people and the shared channels that are paged."""
        return (*self.people, *self.shared_channels)

    @property
    def subject(self) -> str:
        """Who was asked, such as `ana` or `database (ana, ben)`."""
        return (
            self.name
            if self.recipients == (self.name,)
            else f"{self.name} ({format_shortened_list(self.recipients, _MAX_NAMES)})"
        )

    def with_answer(self, recipient: str) -> Self:
        """Return the request after one of its recipients has answered."""
        return self.updated({"state": "answered", "answered_by": (*self.answered_by, recipient)})


def list_responder_requests(events: Iterable[Event]) -> dict[str, ResponderRequest]:
    """Return the requests since an incident was last opened, by ID and oldest first. `events` are oldest first."""
    requests: dict[str, ResponderRequest] = {}
    for event in events:
        if event.kind in RESPONDER_EVENTS:
            request = ResponderRequest.model_validate(event.payload)
            requests[request.id] = request
        elif event.kind == "incident.status_changed" and _reopens(event):
            requests.clear()
    return requests


def _reopens(change: Event) -> bool:
    ended = ("resolved", "closed")
    return change.payload.get("from") in ended and change.payload.get("to") not in ended
