"""Keeps the facts of incidents up to date with the ledger, and stores them so that no event is read twice.

The database has one row of facts for each incident, and a checkpoint with the last event that the rows include. A
process loads only the rows of the periods that it is asked for, and applies the events after the checkpoint in memory.
Only the leader stores facts, so showing a figure never writes to the database.

To change the meaning of stored facts, add a migration that deletes the rows and the checkpoint.
"""

import asyncio
import logging
from collections.abc import Collection, Sequence
from datetime import UTC, datetime

from pydantic import BaseModel, TypeAdapter, ValidationError

from incident_commander.core.base import IncidentId
from incident_commander.core.impact import Costs
from incident_commander.core.privacy.log_access import limit_logs_to
from incident_commander.core.store import Database
from incident_commander.core.store.chain import Archived
from incident_commander.core.store.keys import ValueKey
from incident_commander.core.store.repositories.milestones import Milestone, StoredFacts
from incident_commander.core.utilities.time_slices import PAUSE_SECONDS, iterate_in_time_slices

from .facts import ImpactHistory, IncidentFacts
from .model_fixes import read_model_fix_results
from .review import REVIEWED_AFTER, read_incident_review

EVENTS_AT_ONCE = 500
"""How many events are applied in one step. It limits the time in the event loop, and the parameters of a query."""
MAX_EVENTS_BEHIND = 5000
"""How many events a page may apply before it is shown. With more, it says that the counting is not finished."""
_EVER = datetime.min.replace(tzinfo=UTC)
_FACTS = TypeAdapter(IncidentFacts)
_FOLLOW_UPS = 'follow_ups":['
"""The text that stored facts contain if they have open or done follow-ups. Empty lists are not stored."""
_log = logging.getLogger(__name__)


class _Checkpoint(BaseModel):
    """The last event that the stored facts include, and the installation's own facts at that event."""

    sequence: int = 0
    costs: list[tuple[datetime, Costs]] = []
    archived_at: datetime | None = None
    last_at: datetime | None = None


_CHECKPOINT = ValueKey("incident facts", _Checkpoint)


class StoredHistory:
    """The part of the history that this process has loaded. Only one of its methods may run at a time.

    Attributes:
        revision: A number that changes whenever an event has changed any facts.
        edits: A number that changes whenever a person has edited a postmortem.
        share_read: The share of the ledger that the facts include, as of the last call of `catch_up`.
    """

    def __init__(self, database: Database) -> None:
        self._database = database
        self.revision = self.edits = 0
        self.share_read = 0.0
        self._start_at(_Checkpoint())

    def _start_at(self, checkpoint: _Checkpoint) -> None:
        self.history = ImpactHistory({}, checkpoint.costs, checkpoint.archived_at, checkpoint.last_at)
        self._read = self._stored = checkpoint.sequence
        self._loaded_since: datetime | None = None
        self._has_follow_ups = False
        self._changed: set[IncidentId] = set()
        self._archived: set[IncidentId] = set()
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

    async def load(self, since: datetime | None) -> None:
        """Load the stored facts of the incidents that are counted from this time on, or of all incidents."""
        since = since or _EVER
        if self._loaded_since is None or since < self._loaded_since:
            async with self._database.read() as unit:
                documents = await unit.milestones.read_facts_between(since, self._loaded_since)
            self._adopt(await asyncio.to_thread(_parse, documents))
            self._loaded_since = since

    async def load_follow_ups(self) -> None:
        """Load the stored facts of the incidents that have follow-ups, however old they are."""
        if not self._has_follow_ups:
            async with self._database.read() as unit:
                documents = await unit.milestones.read_facts_between(_EVER, self._loaded_since, _FOLLOW_UPS)
            self._adopt(await asyncio.to_thread(_parse, documents))
            self._has_follow_ups = True

    async def store(self) -> None:
        """Store the facts that have changed, unless another process has stored newer ones."""
        if self._read == self._stored:
            return
        history, rows = self.history, []
        async for incident_id in iterate_in_time_slices(self._changed & history.incidents.keys()):
            facts = history.incidents[incident_id]
            document = _FACTS.dump_json(facts, exclude_defaults=True).decode()
            rows.append(StoredFacts(incident_id, facts.counted_at, document))
        checkpoint = _Checkpoint(
            sequence=self._read, costs=history.costs, archived_at=history.archived_at, last_at=history.last_at
        )
        async with self._database.write() as unit:
            if (await unit.values.get(_CHECKPOINT) or _Checkpoint()).sequence < self._read:
                await unit.milestones.replace_facts(self._changed, rows)
                await unit.values.put(_CHECKPOINT, checkpoint)
        self._stored, self._changed = self._read, set()

    async def _find_newest(self) -> int:
        """Return the ledger's last sequence number. If the stored facts are far ahead, continue from those."""
        async with self._database.read() as unit:
            newest = await unit.milestones.newest()
            if self._read == 0 < newest or newest - self._read > EVENTS_AT_ONCE:
                checkpoint = await unit.values.get(_CHECKPOINT)
                if checkpoint and checkpoint.sequence > self._read:
                    self._start_at(checkpoint)
        return newest

    async def _apply(self, last: int) -> None:
        """Apply the events up to this sequence number. After an error, the same events can be applied again."""
        incidents = self.history.incidents
        async with self._database.read() as unit:
            events = await unit.milestones.between(self._read, last)
            scopes = await unit.milestones.scopes(self._read, last)
            touched = {event.incident_id for event in events} | {scope.incident_id for scope in scopes}
            if missing := touched - incidents.keys():
                self._adopt(_parse(await unit.milestones.read_facts_of(missing)))
        for event in events:
            self._add(event)
        rescoped = sum(map(self.history.rescope, scopes))
        self._changed |= touched & incidents.keys()
        self.revision += bool(events or rescoped)
        self.edits += any(event.kind == "postmortem.edited" for event in events)
        with limit_logs_to(None):  # all readers share the facts
            await self._read_model_fixes([incidents[key] for key in touched if key in incidents])
            await self._review({event.incident_id for event in events if event.kind in REVIEWED_AFTER})
        self._read = last
        await asyncio.sleep(PAUSE_SECONDS)  # SQLite is read in the event loop

    def _add(self, event: Milestone) -> None:
        known = self.history.incidents.get(event.incident_id)
        if (known and event.sequence <= known.last_sequence) or event.incident_id in self._archived:
            return
        try:
            self.history.add(event)
            if event.kind == "incidents.archived":
                archived = Archived.model_validate(event.payload).incidents
                self._archived.update(archived)
                self._changed.update(archived)
        except (ValueError, KeyError, AttributeError) as error:  # one damaged event must not stop /metrics for good
            _log.error(f"sequence=<{event.sequence}> | left out of the results; run `ledger verify`: {error!r}")
        if facts := self.history.incidents.get(event.incident_id):
            facts.last_sequence = event.sequence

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

    async def _review(self, incident_ids: Collection[IncidentId]) -> None:
        """Update the cause, the fix and the follow-ups of those real incidents that have ended."""
        known = (self.history.incidents.get(key) for key in incident_ids)
        ended = {facts.id: facts for facts in known if facts and facts.ended_at and not facts.is_demo}
        if not ended:
            return
        async with self._database.read() as unit:
            async for incident, _ in iterate_in_time_slices(await unit.paging.states(ended)):
                ended[incident.id].review = await read_incident_review(unit, incident)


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
