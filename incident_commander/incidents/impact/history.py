"""Keeps the facts of incidents up to date with the ledger, and stores them so that no event is read twice.

The database has one row of facts for each incident, and a checkpoint with the last event that the rows include. A
process loads only the rows of the periods that it is asked for, and applies the events after the checkpoint in memory.
Only the leader stores facts, so showing a figure never writes to the database.

The database also has the totals of each day. Changing a row of facts marks them as outdated, until the leader has added
them up again. For such a day, a process uses the facts.

To change the meaning of stored facts, add a migration that deletes the rows, the totals and the checkpoint. If only the
totals change, raise TOTALS_VERSION.
"""

import asyncio
import contextlib
import logging
from collections.abc import Callable, Collection, Mapping, Sequence
from datetime import UTC, datetime, timedelta

from pydantic import BaseModel, TypeAdapter, ValidationError

from incident_commander.core.base import IncidentId, find_day_start
from incident_commander.core.impact import Costs
from incident_commander.core.privacy.log_access import limit_logs_to
from incident_commander.core.reason_codes import read_coded_reason
from incident_commander.core.store import Database
from incident_commander.core.store.chain import Archived
from incident_commander.core.store.keys import ValueKey
from incident_commander.core.store.repositories.milestones import DayColumn, Milestone, StoredFacts
from incident_commander.core.utilities.time_slices import PAUSE_SECONDS, iterate_in_time_slices

from .day_documents import write_day
from .facts import ImpactHistory, IncidentFacts
from .model_fixes import read_model_fix_results
from .periods import Period
from .review import REVIEWED_AFTER, read_incident_review
from .selection import select_incidents

EVENTS_AT_ONCE = 500
"""How many events are applied in one step. It limits the time in the event loop, and the parameters of a query."""
MAX_EVENTS_BEHIND = 5000
"""How many events a page may apply before it is shown. With more, it says that the counting is not finished."""
MAX_FOLLOWED_INCIDENTS = 500
"""After this many new incidents, the facts in memory are dropped. They are loaded again when they are needed."""
TOTALS_VERSION = 3
"""The totals of another version are added up again. After a migration, an older leader could still store its own."""
_EVER = datetime.min.replace(tzinfo=UTC)
_DAY = timedelta(days=1)
_FACTS = TypeAdapter(IncidentFacts)
_log = logging.getLogger(__name__)


class _Checkpoint(BaseModel):
    """The last event that the stored facts include, and the installation's own facts at that event."""

    sequence: int = 0
    costs: list[tuple[datetime, Costs]] = []
    archived_at: datetime | None = None
    last_at: datetime | None = None
    totals_version: int = 0


FACTS_CHECKPOINT = ValueKey("incident facts", _Checkpoint)


class StoredHistory:
    """The part of the history that this process has loaded. Only one of its methods may run at a time.

    Attributes:
        revision: A number that changes whenever an event has changed any facts.
        edits: A number that changes whenever a person has changed a postmortem or a follow-up.
        share_read: The share of the ledger that the facts include, as of the last call of `catch_up`.
    """

    def __init__(self, database: Database) -> None:
        self._database = database
        self.revision = self.edits = 0
        self.share_read = 0.0
        self._has_stored = False
        self._start_at(_Checkpoint())

    def _start_at(self, checkpoint: _Checkpoint) -> None:
        self.history = ImpactHistory({}, checkpoint.costs, checkpoint.archived_at, checkpoint.last_at)
        self._read = self._stored = checkpoint.sequence
        self._loaded_days: set[datetime] = set()
        self._changed: set[IncidentId] = set()
        self._changed_days: set[datetime] = set()
        self._archived: set[IncidentId] = set()
        self._followed = 0
        self.revision += 1

    async def catch_up(self) -> None:
        """Apply all new events, unless there are more than MAX_EVENTS_BEHIND."""
        newest = await self._find_newest()
        if newest - self._read <= MAX_EVENTS_BEHIND:
            while self._read < newest:
                await self._apply(min(newest, self._read + EVENTS_AT_ONCE))
        self.share_read = self._read / newest if self._read < newest else 1.0

    async def advance(self) -> bool:
        """Apply the next few events, and return whether there are more."""
        newest = await self._find_newest()
        if self._read < newest:
            await self._apply(min(newest, self._read + EVENTS_AT_ONCE))
        return self._read < newest

    async def load_days[T](
        self, period: Period, column: DayColumn, parse: Callable[[str], T], totals_until: datetime
    ) -> dict[datetime, T]:
        """Return the valid totals of a period's whole days before `totals_until`, and load the other days' facts."""
        first = find_day_start(period.start) if period.start else _EVER
        until = min(totals_until, find_day_start(period.end))
        async with self._database.read() as unit:
            checkpoint = await unit.values.get(FACTS_CHECKPOINT)
            documents = await unit.milestones.read_day_totals(column, first, period.end, until)
        if checkpoint and checkpoint.sequence >= self._read:
            self._forget_changes()  # The leader has stored them.
        is_same_version = checkpoint is not None and checkpoint.totals_version == TOTALS_VERSION
        usable = {
            day: document
            for day, document in documents.items()
            if is_same_version and document is not None and period.holds(day) and day not in self._changed_days
        }
        totals = await asyncio.to_thread(_parse_days, usable, parse)
        await self.load_facts(documents.keys() - totals.keys())
        return totals

    async def load_incidents(self, incidents: Collection[IncidentId]) -> None:
        """Load the stored facts of up to a few hundred incidents."""
        if missing := set(incidents) - self.history.incidents.keys():
            async with self._database.read() as unit:
                self._adopt(_parse(await unit.milestones.read_facts_of(missing)))

    async def load_facts(self, days: Collection[datetime]) -> None:
        """Load the stored facts of some days."""
        if not (days := sorted(set(days) - self._loaded_days)):
            return
        documents: list[str] = []
        async with self._database.read() as unit:
            async for day in iterate_in_time_slices(days):
                documents += await unit.milestones.read_facts_between(day, day + _DAY)
        self._adopt(await asyncio.to_thread(_parse, documents))
        self._loaded_days.update(days)

    async def store(self) -> None:
        """Store the facts that have changed, unless another process has stored newer ones."""
        if self._read == self._stored and self._has_stored:
            return
        history, rows = self.history, []
        async for incident_id in iterate_in_time_slices(self._changed & history.incidents.keys()):
            facts = history.incidents[incident_id]
            document = _FACTS.dump_json(facts, exclude_defaults=True).decode()
            rows.append(StoredFacts(incident_id, facts.counted_at, document))
        checkpoint = _Checkpoint(
            sequence=self._read,
            costs=history.costs,
            archived_at=history.archived_at,
            last_at=history.last_at,
            totals_version=TOTALS_VERSION,
        )
        async with self._database.write() as unit:
            stored = await unit.values.get(FACTS_CHECKPOINT) or _Checkpoint()
            if (stored.sequence, stored.totals_version) < (self._read, TOTALS_VERSION):
                await unit.milestones.replace_facts(self._changed, rows)
                await unit.values.put(FACTS_CHECKPOINT, checkpoint)
                if stored.totals_version != TOTALS_VERSION:
                    await unit.milestones.outdate_all_days()
        self._has_stored = True
        self._forget_changes()

    async def store_next_day(self, before: datetime) -> bool:
        """Store the totals of one outdated day that began before a time. Return whether there may be more."""
        async with self._database.read() as unit:
            if (day := await unit.milestones.find_outdated_day(before)) is None:
                return False
            checkpoint = await unit.values.document(FACTS_CHECKPOINT)
            documents = await unit.milestones.read_facts_between(day, day + _DAY)
        totals = await asyncio.to_thread(_sum_day, day, documents)
        async with self._database.write() as unit:
            if await unit.values.document(FACTS_CHECKPOINT) != checkpoint:
                return False  # Another process is storing facts.
            return await unit.milestones.put_day_totals(day, totals, len(documents))

    def _forget_changes(self) -> None:
        self._stored, self._changed, self._changed_days = self._read, set(), set()

    async def _find_newest(self) -> int:
        """Return the ledger's last sequence number. Continue from the stored facts if that saves time or memory."""
        is_full = self._followed >= MAX_FOLLOWED_INCIDENTS
        async with self._database.read() as unit:
            newest = await unit.ledger.find_last_sequence()
            if is_full or self._read == 0 < newest or newest - self._read > EVENTS_AT_ONCE:
                checkpoint = await unit.values.get(FACTS_CHECKPOINT)
                if checkpoint and (checkpoint.sequence > self._read or (is_full and checkpoint.sequence == self._read)):
                    self._start_at(checkpoint)
        return newest

    async def _apply(self, last: int) -> None:
        """Apply the events up to this sequence number. After an error, the same events can be applied again."""
        incidents = self.history.incidents
        async with self._database.read() as unit:
            events = await unit.milestones.between(self._read, last)
            scopes = await unit.milestones.scopes(self._read, last)
            touched = {event.incident_id for event in events} | {scope.incident_id for scope in scopes}
            touched.update(*map(_list_archived, events), filter(None, map(_find_successor, events)))
            if missing := touched - incidents.keys():
                self._adopt(_parse(await unit.milestones.read_facts_of(missing)))
        self._note_days(touched)  # before archived incidents are dropped
        for event in events:
            self._add(event)
        self._note_days(touched)
        rescoped = sum(map(self.history.rescope, scopes))
        self._changed |= touched & incidents.keys()
        self.revision += bool(events or rescoped)
        self._followed += sum(event.kind == "incident.opened" for event in events)
        self.edits += any(
            event.kind in ("postmortem.edited", "action_item.set", "action_item.followed") for event in events
        )
        with limit_logs_to(None):  # all readers share the facts
            await self._read_model_fixes([incidents[key] for key in touched if key in incidents])
            await self._review([event for event in events if event.kind in REVIEWED_AFTER])
        self._read = last
        await asyncio.sleep(PAUSE_SECONDS)  # SQLite is read in the event loop

    def _add(self, event: Milestone) -> None:
        known = self.history.incidents.get(event.incident_id)
        successor = self.history.incidents.get(_find_successor(event))
        if known and successor and successor.last_sequence < event.sequence:
            successor.response.adopt_pages(known.response)
            successor.last_sequence = event.sequence
        if (known and event.sequence <= known.last_sequence) or event.incident_id in self._archived:
            return
        try:
            self.history.add(event)
            self._archived.update(archived := _list_archived(event))
            self._changed.update(archived)
        except (ValueError, KeyError, AttributeError) as error:  # one damaged event must not stop /metrics for good
            _log.error(f"sequence=<{event.sequence}> | left out of the results; run `ledger verify`: {error!r}")
        if facts := self.history.incidents.get(event.incident_id):
            facts.last_sequence = event.sequence

    def _note_days(self, changed: Collection[IncidentId]) -> None:
        known = filter(None, map(self.history.incidents.get, changed))
        self._changed_days.update(find_day_start(facts.counted_at) for facts in known)

    def _adopt(self, stored: Sequence[IncidentFacts]) -> None:
        for facts in stored:
            if facts.id not in self._archived:
                self.history.incidents.setdefault(facts.id, facts)

    async def _read_model_fixes(self, incidents: Sequence[IncidentFacts]) -> None:
        """Update the results of the fixes that models proposed in these incidents."""
        with_fixes = {facts.id: facts.of_models for facts in incidents if facts.of_models and facts.may_have_model_fix}
        if not with_fixes:
            return
        async with self._database.read() as unit:
            results = await read_model_fix_results(unit, with_fixes)
        for incident_id, fixes in results.items():
            self.revision += with_fixes[incident_id].fixes != fixes
            with_fixes[incident_id].fixes = fixes

    async def _review(self, events: Sequence[Milestone]) -> None:
        """Update the cause, the fix and the follow-ups of the real incidents that have ended or have a follow-up."""
        reviewed = {}
        for event in events:
            facts = self.history.incidents.get(event.incident_id)
            if facts and not facts.is_demo and (facts.ended_at or event.kind.startswith("action_item.")):
                reviewed[facts.id] = facts
        if not reviewed:
            return
        async with self._database.read() as unit:
            async for incident, _ in iterate_in_time_slices(await unit.paging.states(reviewed)):
                reviewed[incident.id].review = await read_incident_review(unit, incident)


def _list_archived(event: Milestone) -> Sequence[IncidentId]:
    """Return the incidents that an event has archived. `ImpactHistory.add` reports a damaged event."""
    with contextlib.suppress(ValidationError):
        if event.kind == "incidents.archived":
            return Archived.model_validate(event.payload).incidents
    return ()


def _find_successor(event: Milestone) -> IncidentId:
    """Return the incident into which an event has merged its own, or an empty ID."""
    is_change = event.kind == "incident.status_changed" and isinstance(event.payload, dict)
    return IncidentId(read_coded_reason(event.kind, event.payload).successor if is_change else "")


def _sum_day(day: datetime, documents: Sequence[str]) -> dict[DayColumn, str]:
    history = ImpactHistory({facts.id: facts for facts in _parse(documents)})
    return write_day(day, select_incidents(history, Period(name="", start=day, end=day + _DAY)))


def _parse_days[T](documents: Mapping[datetime, str], parse: Callable[[str], T]) -> dict[datetime, T]:
    parsed = {}
    for day, document in documents.items():
        try:
            parsed[day] = parse(document)
        except ValueError as error:
            reason = error.errors()[0]["msg"] if isinstance(error, ValidationError) else type(error).__name__
            _log.error(f"day=<{day:%Y-%m-%d}> error=<{reason}> | the day's totals are damaged, so its facts are used")
    return parsed


def _parse(documents: Sequence[str]) -> list[IncidentFacts]:
    parsed = []
    for document in documents:
        try:
            parsed.append(_FACTS.validate_json(document))
        except ValidationError as error:
            _log.error(
                f"error=<{error.errors()[0]['msg']}> | an incident with damaged facts is left out of the results"
            )
    return parsed
