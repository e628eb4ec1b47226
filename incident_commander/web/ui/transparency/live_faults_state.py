"""The state of the live fault injection view: the current faults, their history and the latest vote."""

import asyncio
import logging
from collections.abc import AsyncGenerator, Sequence

import reflex as rx

from incident_commander.core.access import validate_reason
from incident_commander.core.base import Value
from incident_commander.core.fixes.ballot import Quarantined
from incident_commander.core.fixes.voter_faults import FaultInjection
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.reader_zone import format_local_date_time
from incident_commander.fixes.consensus.rule import load_quorum_rule
from incident_commander.incidents.voting.faults import FaultChange, find_active_voter_faults
from incident_commander.web.views.dashboard.cards import IncidentLink
from incident_commander.web.views.operations import Operations
from incident_commander.web.views.vote.faults import FAULT_WORDS, describe_quarantine
from incident_commander.web.views.vote.model import VoteView
from incident_commander.web.views.vote.rounds import list_live_votes

from ..following import TELL_SECONDS, Presence
from ..operator import OperatorState, run_control
from ..services import get_running_services
from ..viewers import stream_while_wanted
from .address import PATH
from .agents import (
    AgentFaultRow,
    build_agent_fault_rows,
    describe_faulty_agents_effect,
    parse_voter_fault,
    parse_voter_name,
)

log = logging.getLogger(__name__)

CONTROL = "live-faults"
_SHOWN = 8


class FaultChangeRow(Value):
    """A ledger entry that records the injection or removal of a fault."""

    at: str
    what: str
    by: str
    reason: str


class LiveFaultsState(OperatorState):
    """The faults in the live agents, as shown to one viewer. The faults themselves are stored only in the ledger.

    Attributes:
        off: Why the live agents are not available. It is empty if they are available.
        faulty: The number of agents that have a fault.
        beyond: Whether more agents have a fault than the quorum rule tolerates.
        quarantined: The agents whose ballots are ignored, each with the reason and the end of the quarantine.
        incident, status, began, rounds: The newest real incident that reached a vote, and that vote.
    """

    off: str = ""
    agents: list[AgentFaultRow] = []
    faulty: int = 0
    bears: str = ""
    beyond: bool = False
    changes: list[FaultChangeRow] = []
    quarantined: list[str] = []
    incident: IncidentLink = IncidentLink()
    status: str = ""
    began: str = ""
    rounds: list[VoteView] = []
    _turn: int = 0

    @rx.event(background=True)
    async def look(self) -> None:
        """Show the faults and the vote, and update them while the viewer stays on this view."""
        async with self:
            self._turn += 1
            turn, presence = self._turn, Presence(self.router.session.client_token)
            if not self._is_here():
                return

            socket = self.router.session.session_id

        async def wanted() -> bool:
            async with self:
                # After a reconnect the viewer may be somebody else, and the page asks again.
                return (
                    (self._turn, self.router.session.session_id) == (turn, socket)
                    and self._is_here()
                    and presence.lasts()
                )

        try:
            async for seen in stream_while_wanted(_looks(get_running_services().operations), wanted):
                async with self:
                    if self._turn == turn:
                        self._show(*seen)
        except Exception as error:  # show any error of the database here; the other views keep working
            log.exception("the live agents' faults could not be read")
            async with self:
                self.off = str(error) or type(error).__name__

    @rx.event(background=True)
    async def inject(self, form: dict[str, str]) -> None:
        """Inject or remove an agent's fault on behalf of the signed-in operator."""
        written = form if isinstance(form, dict) else {}

        async def work(operations: Operations, by: str) -> str:
            voter, fault = parse_voter_name(written.get("voter")), parse_voter_fault(written.get("fault"))
            await operations.faults.inject(voter, fault, by, validate_reason(str(written.get("reason", ""))))
            return (
                f"{_what(FaultInjection(voter=voter, fault=fault, by=by, reason=''))}. This is recorded in the ledger."
            )

        await run_control(self, CONTROL, work)

    def _is_here(self) -> bool:
        url = self.router.url
        return url.path.rstrip("/") == PATH and url.query_parameters.get("fail", "") == "live"

    def _show(
        self, changes: Sequence[FaultChange], quarantines: Sequence[Quarantined], voted: IncidentRecord | None
    ) -> None:
        faults = find_active_voter_faults(changes)
        self.off = ""
        self.quarantined = [
            describe_quarantine(held.voter, held.reason, ends_with_incident=held.until == "incident")
            for held in quarantines
        ]
        self.rounds = list(list_live_votes(voted, changes)) if voted else []
        if voted:
            self.incident = IncidentLink(id=voted.incident.id, title=voted.incident.title)
            self.status, self.began = voted.incident.status, format_local_date_time(voted.incident.began_at)
        self.agents, self.faulty, self.bears = (
            build_agent_fault_rows(faults),
            len(faults),
            describe_faulty_agents_effect(len(faults)),
        )
        self.beyond = len(faults) > load_quorum_rule().f
        self.changes = [
            FaultChangeRow(
                at=format_local_date_time(each.at),
                what=_what(each.injection),
                by=each.injection.by,
                reason=each.injection.reason,
            )
            for each in reversed(changes[-_SHOWN:])
        ]


async def _looks(
    operations: Operations,
) -> AsyncGenerator[tuple[Sequence[FaultChange], Sequence[Quarantined], IncidentRecord | None]]:
    """Yield the faults, the quarantines and the newest vote now and after each commit, at most every TELL_SECONDS."""
    changed = asyncio.Event()
    unsubscribe = operations.database.subscribe(lambda _: changed.set())
    try:
        while True:
            changed.clear()
            yield (
                await operations.faults.changes(),
                await operations.quarantine.list_active(),
                await operations.find_voted_incident(),
            )
            await asyncio.sleep(TELL_SECONDS)
            await changed.wait()
    finally:
        unsubscribe()


def _what(injection: FaultInjection) -> str:
    name = text.format_as_label(injection.voter)
    return f"{name} is {FAULT_WORDS[injection.fault]}" if injection.fault else f"{name} is honest again"
