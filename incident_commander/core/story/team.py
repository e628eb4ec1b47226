"""Determines who leads an incident, who else works on it, and where they meet.

Whoever acknowledges first is the lead. A handover, a takeover or the role `Lead` passes that on. An acknowledgement
ends when an alert gets worse or a fix fails, so that somebody is paged again. A lead who has organised the response
stays in charge then, and the person who answers that page joins as a responder.
"""

from dataclasses import dataclass, field

from ..event import PAGER, Event, EventKind
from ..record import IncidentRecord, reopens_incident
from .model import StoryMember, StoryTeam

LEAD = "Lead"
"""The role that makes a person the lead."""
TEAM_EVENTS: tuple[EventKind, ...] = (
    "incident.taken", "incident.released", "incident.handed_over", "responder.answered", "role.set", "call.set",
    "incident.noted", "incident.status_changed",
)  # fmt: skip


def build_team(record: IncidentRecord) -> StoryTeam:
    """Return the people who work on an incident, or who did when it ended, with its earlier leads."""
    roster = _Roster()
    for event in record.of_kind(*TEAM_EVENTS):
        roster.add(event)
    lead = roster.lead or ("" if roster.next_lead else record.incident.taken_by)
    for name in roster.former_leads if record.incident.ended_at else ():
        roster.members.setdefault(name.casefold(), StoryMember(name=name))
    return StoryTeam(
        lead=lead,
        next_lead="" if record.incident.ended_at else roster.next_lead,
        responders=tuple(member for key, member in roster.members.items() if member.role or key != lead.casefold()),
        call=roster.call,
    )


@dataclass
class _Roster:
    """The team after the events so far. `members` is keyed by the name in lower case."""

    lead: str = ""
    next_lead: str = ""
    members: dict[str, StoryMember] = field(default_factory=dict)
    former_leads: list[str] = field(default_factory=list)
    call: str = ""
    is_organised: bool = False

    def add(self, event: Event) -> None:
        payload = event.payload
        match event.kind:
            case "incident.taken" if event.actor != PAGER:
                self._acknowledge(event)
            case "incident.released":
                self._release(event)
            case "incident.handed_over" if not self.lead or self._leads(event.actor, payload.get("before")):
                self.next_lead = str(payload["to"])
            case "incident.status_changed" if reopens_incident(event):
                self.next_lead = ""  # Paging does not resume a handover from before the end.
            case "responder.answered":
                self._join(event.actor)
            case "role.set":
                self._set_role(str(payload["person"]), str(payload["role"]))
            case "call.set":
                self.call = str(payload["link"])
        self.is_organised |= event.kind in ("role.set", "call.set", "incident.handed_over") or "update" in payload

    def _acknowledge(self, event: Event) -> None:
        name, is_whole = str(event.payload["by"]), "scope" not in event.payload
        accepts_handover = bool(self.next_lead) and (is_whole or name.casefold() == self.next_lead.casefold())
        takes_over = is_whole and self._leads(event.payload.get("before"))
        if takes_over and not accepts_handover and not self._leads(name, event.actor):
            self._join(self.lead)  # They did not ask to leave, so they still get the updates.
        if not self.lead or accepts_handover or takes_over:
            self.former_leads += [self.lead] if self.lead else []
            self.lead, self.next_lead = name, ""
        elif not self._leads(name):
            self._join(name)

    def _release(self, event: Event) -> None:
        is_withdrawn = event.actor != PAGER
        if is_withdrawn:
            self.next_lead = ""
        if self._leads(event.payload.get("by")) and (
            is_withdrawn or "expired" in event.payload or not self.is_organised
        ):
            self.lead = ""

    def _set_role(self, name: str, role: str) -> None:
        if role != LEAD:
            self.members[name.casefold()] = StoryMember(name=name, role=role)
            return
        if self.lead and not self._leads(name):
            self._join(self.lead)
        self.lead, self.next_lead = name, ""

    def _join(self, name: str) -> None:
        self.members.setdefault(name.casefold(), StoryMember(name=name))

    def _leads(self, *names: object) -> bool:
        return bool(self.lead) and self.lead.casefold() in (str(name).casefold() for name in names)
