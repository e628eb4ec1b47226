"""Enters, covers and cancels absences. Each change is stored in the transaction that queues its messages."""

import asyncio
from collections.abc import Callable, Collection, Sequence
from datetime import datetime, timedelta

from incident_commander.core.event import INSTALLATION, EventKind
from incident_commander.core.oncall.absence import COVER_REMOVED
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.manual_changes import record_manual_change
from incident_commander.oncall.service import Notifications

from ..changes import require_confirmation
from ..outlook import copy_routing
from ..overrides import Overrides
from ..threads import compute_in_thread
from . import decisions
from .decisions import AbsenceDecision, AbsenceSituation
from .messages import Letter, format_absence_start
from .requests import AbsenceAsked, Actor, CoverAsked
from .stored import StoredAbsence, parse_stored_absences, read_absences_text, store_absences

REVIEW_EVERY = timedelta(minutes=1)
"""How often reminders are looked for while no shift changes."""


class Absences:
    """Manages absences, by the clock of the database.

    As with overrides, `confirmed` holds the warnings that a person has accepted, and Unconfirmed is raised if there are
    others. If it is None, the change is made. The functions of `decisions` list the other errors.
    """

    def __init__(self, database: Database, notifications: Notifications, overrides: Overrides) -> None:
        self._database, self._notifications, self._overrides = database, notifications, overrides
        self._changing = asyncio.Lock()
        self._reviewed: tuple[int, datetime] | None = None

    async def read[T](self, view: Callable[[AbsenceSituation], T]) -> T:
        """Return a view of the absences, which is computed in a thread."""
        _, result = await self._computed(view, for_viewer=True)
        return result

    async def preview(self, actor: Actor, asked: AbsenceAsked) -> AbsenceDecision:
        """Return what `add` would do, without changing anything."""
        return await self.read(lambda situation: decisions.decide_new_absence(situation, actor, asked))

    async def add(self, actor: Actor, asked: AbsenceAsked, confirmed: Collection[str] | None = None) -> AbsenceDecision:
        """Enter an absence, and notify the colleague who covers, or ask colleagues to cover."""
        return await self._change(
            "absence.added", actor, confirmed, lambda situation: decisions.decide_new_absence(situation, actor, asked)
        )

    async def accept(
        self, actor: Actor, absence_id: str, asked: CoverAsked, confirmed: Collection[str] | None = None
    ) -> AbsenceDecision:
        """Give uncovered shifts to a colleague. Of several who accept the same shifts, only the first gets them."""
        return await self._change(
            "absence.covered",
            actor,
            confirmed,
            lambda situation: decisions.decide_cover_acceptance(situation, actor, absence_id, asked),
        )

    async def withdraw(
        self, actor: Actor, absence_id: str, person: str | None, confirmed: Collection[str] | None = None
    ) -> AbsenceDecision:
        """Decline a request for cover, or give the shifts back. The default `person` is the actor's own."""
        return await self._change(
            None,
            actor,
            confirmed,
            lambda situation: decisions.decide_cover_withdrawal(situation, actor, absence_id, person),
        )

    async def cancel(self, actor: Actor, absence_id: str, confirmed: Collection[str] | None = None) -> AbsenceDecision:
        """Give the person their shifts back, and notify those who covered."""
        return await self._change(
            "absence.cancelled",
            actor,
            confirmed,
            lambda situation: decisions.decide_absence_cancellation(situation, actor, absence_id),
        )

    async def look(self) -> None:
        """Ask for cover of shifts that absent people have gained, and send reminders. The leader runs this."""
        await self._overrides.load()
        on_call, now = self._notifications.routing.on_call, self._database.now()
        if on_call is None or not on_call.away:
            return
        revision = on_call.revision
        if self._reviewed and self._reviewed[0] == revision and now < self._reviewed[1] + REVIEW_EVERY:
            return
        text, due = await self._computed(decisions.review_absences)
        if due:
            async with self._database.write() as unit:
                if not await self._store(unit, text, due):
                    return  # the next look starts from the change that came first
        self._reviewed = revision, now

    async def _change(
        self,
        kind: EventKind | None,
        actor: Actor,
        confirmed: Collection[str] | None,
        decide: Callable[[AbsenceSituation], AbsenceDecision],
    ) -> AbsenceDecision:
        """Make a decision and store it. If another worker has changed an absence in the meantime, decide again.

        Args:
            kind: The kind of the ledger's event. Without it, the ledger records only the removal of a cover.
        """
        async with self._changing:
            is_stored = False
            while not is_stored:
                await self._overrides.load()
                text, decision = await self._computed(decide)
                require_confirmation(decision.warnings, confirmed)
                async with self._database.write(urgent=True) as unit:
                    if is_stored := await self._store(unit, text, [decision]):
                        await _record_change(unit, kind, actor, decision)
        await self._overrides.load()
        self._notifications.courier.wake()
        return decision

    async def _computed[T](self, work: Callable[[AbsenceSituation], T], *, for_viewer: bool = False) -> tuple[str, T]:
        """Return the text of the stored absences, and the result of `work` for them."""
        async with self._database.read() as unit:
            text = await read_absences_text(unit)
        routing, now = copy_routing(self._notifications.routing), self._database.now()
        return text, await compute_in_thread(
            lambda: work(AbsenceSituation(routing, parse_stored_absences(text), now)), for_viewer=for_viewer
        )

    async def _store(self, unit: Unit, text: str, decided: Sequence[AbsenceDecision]) -> bool:
        """Store decisions and queue their messages. Return False instead if the absences are no longer `text`."""
        if await read_absences_text(unit) != text:
            return False
        absences = {each.id: each for each in (*parse_stored_absences(text), *(each.absence for each in decided))}
        await store_absences(unit, absences.values(), self._database.now())
        for decision in decided:
            for letter in decision.letters:
                await self._send(unit, decision.absence, letter)
        return True

    async def _send(self, unit: Unit, absence: StoredAbsence, letter: Letter) -> None:
        notifications = self._notifications
        link = f"{notifications.page}/on-call"
        is_covering = any(cover.person == letter.person for cover in absence.covers)
        if letter.offers_cover or (is_covering and absence.ends_at > max(absence.starts_at, self._database.now())):
            link = notifications.links.cover_link(absence.id, letter.person, absence.ends_at)
        # Of several waiting messages with one subject, only the newest is sent.
        subject = f"{letter.subject} ({format_absence_start(absence)})"
        await notifications.tell(unit, [letter.person], subject, letter.body, link=link)


async def _record_change(unit: Unit, kind: EventKind | None, actor: Actor, decision: AbsenceDecision) -> None:
    payload = decision.absence.payload()
    if decision.removes_cover:
        # Workers of version 0.5 cannot read an event of a new kind, or a payload with a new field.
        await record_manual_change(unit, INSTALLATION, "absence.covered", actor.name, payload, key_suffix=COVER_REMOVED)
    elif kind is not None:
        await record_manual_change(unit, INSTALLATION, kind, actor.name, payload)
