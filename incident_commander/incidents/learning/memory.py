"""Stores incident outcomes and people's corrections, and finds past incidents that resemble a new incident.

Everything is stored as ledger events. A forgotten incident is no longer used. Because the ledger is append-only, it
keeps a record of who had the incident forgotten and why.
"""

import asyncio
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import UTC, datetime

from pydantic import BaseModel

from incident_commander.core.alert import Alert
from incident_commander.core.base import IncidentId, RunId, Value
from incident_commander.core.diagnosis.findings import Diagnosis, Hypothesis
from incident_commander.core.diagnosis.labels import CauseLabel
from incident_commander.core.diagnosis.memory import (
    NOTHING_RECALLED,
    Cause,
    Correction,
    FixAttempt,
    Forgetting,
    Memory,
    Proof,
    Recalled,
    Remembered,
    RememberedVote,
    Similar,
    Tried,
)
from incident_commander.core.diagnosis.stated_faults import build_stated_faults
from incident_commander.core.event import INSTALLATION, EventKind, NewEvent
from incident_commander.core.fixes.operator import WORLDS
from incident_commander.core.fixes.plan import Plan
from incident_commander.core.fixes.verdict import find_verdict
from incident_commander.core.llm.requests import Outcome
from incident_commander.core.ports import MemoryPort
from incident_commander.core.privacy.concealment import conceal_memory
from incident_commander.core.privacy.log_access import limit_logs_to
from incident_commander.core.privacy.redaction import redact_secrets
from incident_commander.core.record import IncidentRecord
from incident_commander.core.settings import MemoryMode
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.keys import ValueKey
from incident_commander.core.store.manual_changes import record_manual_change
from incident_commander.core.story.fix_run import find_last_run
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.missing_data import describe_missing_data
from incident_commander.core.texts.titles import format_capitalised_title
from incident_commander.core.traits import World, get_environment_traits
from incident_commander.core.utilities.grouping import deduplicate_by_key
from incident_commander.core.utilities.time_slices import iterate_in_time_slices
from incident_commander.diagnosis.learning import similar_incidents as recollection
from incident_commander.diagnosis.learning.track_record import (
    Calibration,
    Pattern,
    Reliability,
    compute_agent_reliabilities,
    compute_calibration_history,
    summarise_fix_patterns,
)

from ..collecting.former_names import apply_present_names, find_successor_services, list_former_symptoms
from .labels import label_cause, read_statements, withdraw_label

MAX_REMEMBERED_INCIDENTS = 1000
"""The maximum number of incidents in memory. The newest ones are used."""
MAX_LISTED_INCIDENTS = 100
"""How many incidents `Learned.latest` lists."""
_SAID: tuple[EventKind, ...] = ("memory.corrected", "memory.forgotten", "cause.labelled", "label.withdrawn")
_KINDS: tuple[EventKind, ...] = ("outcome.remembered", *_SAID)


class NotRemembered(LookupError):
    """The incident is not in memory. The message gives the reason."""


class Learned(Value):
    """A summary of what memory has learned from real or from demo incidents.

    Attributes:
        incidents: The number of incidents in memory.
        known: How many of them have a known cause.
        corrected: How many of them a person corrected.
        agents: How often each voter's votes proved right. This does not affect the quorum.
        latest: The most recent incidents, newest first.
    """

    world: World
    mode: MemoryMode
    incidents: int
    known: int
    corrected: int
    forgotten: int
    patterns: tuple[Pattern, ...]
    agents: tuple[Reliability, ...]
    calibration: tuple[Calibration, ...]
    latest: tuple[Memory, ...]


class _StoredSummary(BaseModel):
    """What was learned up to an event, without the latest incidents."""

    sequence: int
    learned: tuple[Learned, ...]


_SUMMARY = ValueKey("memory summary", _StoredSummary)
_EVENTS_AT_ONCE = 20
"""How many remembered incidents are read before other tasks may run. This takes about ten milliseconds."""


class LocalMemory:
    """Memory stored in the ledger. Outcomes of real incidents are also indexed for text search.

    See MemoryPort.

    Args:
        mode: Which incidents may be recalled.
    """

    def __init__(self, database: Database, mode: MemoryMode) -> None:
        self.mode = mode
        self._database = database
        self._read: tuple[int, tuple[Memory, ...], tuple[Remembered, ...]] = (0, (), ())
        self._parsed: dict[int, Remembered] = {}

    async def remember(self, outcome: Remembered) -> None:
        if self.mode == "off":
            return
        event = NewEvent(
            key=f"{outcome.id}/outcome.remembered",
            incident_id=outcome.id,
            kind="outcome.remembered",
            actor="memory",
            clock="simulated" if get_environment_traits(outcome.run).simulated else "wall",
            occurred_at=outcome.outcome.ended_at,
            payload=outcome.model_dump(mode="json"),
        )
        async with self._database.write() as unit:
            if outcome.attempts and await unit.has_earlier_worker("0.6"):  # It could not read them.
                event = event.updated({"payload": outcome.model_dump(mode="json", exclude={"attempts"})})
            if stored := await _find_remembered(unit, outcome.id):
                # An incident that was reopened is stored again only if another fix has run since.
                if len(outcome.attempts) <= len(stored.attempts):
                    return
                event = event.updated({"key": f"{event.key}/{len(outcome.attempts)}"})
            await unit.ledger.append_once(event)
            await reindex_incident(unit, outcome.id)

    async def similar(self, symptoms: Sequence[str], limit: int, run: RunId | None) -> tuple[Similar, ...]:
        if self.mode == "off":
            return ()
        held, _ = await self._load()
        reached = [each for each in held if self._may_recall(each.remembered, run)]
        return await asyncio.to_thread(recollection.find_similar_incidents, symptoms, reached, limit)

    async def summarise_memories(self) -> tuple[Learned, ...]:
        """Return what was learned from real incidents and from demo incidents."""
        held, forgotten = await self._load()
        summaries = (_summarise_memories(world, self.mode, held, forgotten) for world in WORLDS)
        return tuple(learned.updated({"latest": tuple(map(conceal_memory, learned.latest))}) for learned in summaries)

    async def load_totals(self) -> tuple[Learned, ...]:
        """Return the result of `summarise_memories` without `latest`. It is fast if the leader has stored it."""
        summary, _ = await self._load_summary()
        return tuple(learned.updated({"mode": self.mode}) for learned in summary.learned)

    async def store_totals(self) -> None:
        """Store the result of `load_totals` if it has changed."""
        summary, is_stored = await self._load_summary()
        if not is_stored:
            async with self._database.write() as unit:
                await unit.values.put(_SUMMARY, summary)

    async def _load_summary(self) -> tuple[_StoredSummary, bool]:
        """Return the current summary, and whether it needs no storing."""
        async with self._database.read() as unit:
            sequence, stored = await unit.ledger.last_of_kinds(_KINDS), await unit.values.get(_SUMMARY)
        if stored and stored.sequence == sequence:
            return stored, True
        totals = tuple(learned.updated({"latest": ()}) for learned in await self.summarise_memories())
        return _StoredSummary(sequence=sequence, learned=totals), sequence == 0

    async def correct(self, incident_id: IncidentId, cause: Cause | None, by: str, reason: str) -> Memory:
        """Correct the cause of an incident. The correction takes precedence over the diagnosis.

        For a real incident, the correction is also used as a label for training the weights.

        Args:
            cause: The true cause, or None if nothing was wrong.

        Raises:
            NotRemembered: Memory does not hold the incident.
            ValueError: The name or the reason is empty.
        """
        _require_name_and_reason(by, reason)
        correction = Correction(incident_id=incident_id, cause=cause, by=by, reason=reason, at=datetime.now(UTC))
        async with self._database.write() as unit:
            remembered = await _require(unit, incident_id, self._parsed)
            if get_environment_traits(remembered.run).learns:
                await _label(unit, correction)
            await record_manual_change(unit, INSTALLATION, "memory.corrected", by, correction.model_dump(mode="json"))
            await _index_outcome(unit, remembered, correction)
        held, _ = await self._load()
        return next(each for each in held if each.remembered.id == incident_id)

    async def forget(self, incident_id: IncidentId, by: str, reason: str) -> None:
        """Stop using an incident for recall, and withdraw its label.

        Raises:
            NotRemembered: Memory does not hold the incident.
            ValueError: The name or the reason is empty.
        """
        _require_name_and_reason(by, reason)
        forgetting = Forgetting(incident_id=incident_id, by=by, reason=reason, at=datetime.now(UTC))
        async with self._database.write() as unit:
            await _require(unit, incident_id, self._parsed)
            await withdraw_label(unit, incident_id, by, reason)
            await record_manual_change(unit, INSTALLATION, "memory.forgotten", by, forgetting.model_dump(mode="json"))
            await unit.outcomes.forget(incident_id)

    def _may_recall(self, remembered: Remembered, run: RunId | None) -> bool:
        if run is None or remembered.run is None:
            return run is None and remembered.run is None
        return self.mode == "shared" or remembered.run == run

    async def _load(self) -> tuple[tuple[Memory, ...], tuple[Remembered, ...]]:
        """Return the remembered incidents, oldest first, and the forgotten ones.

        Cached until a new event changes them.
        """
        async with self._database.read() as unit:
            version = await unit.ledger.last_of_kinds(_KINDS)
            if version != self._read[0]:
                with limit_logs_to(None):  # all readers and the investigations share the cache
                    self._read = (version, *await _read_memories(unit, self._parsed))
        return self._read[1], self._read[2]


async def recall_similar_incidents(memory: MemoryPort, record: IncidentRecord, alerts: Sequence[Alert]) -> Recalled:
    """Recall past incidents that are similar to this one. The incident's anomalies must already be recorded."""
    symptoms = recollection.list_incident_symptoms(record.anomalies, alerts)
    run = record.incident.practice_run
    found = await memory.similar(symptoms, recollection.MAX_SIMILAR_INCIDENTS, run)
    if successors := find_successor_services(alerts):
        earlier = await memory.similar(
            list_former_symptoms(symptoms, successors), recollection.MAX_SIMILAR_INCIDENTS, run
        )
        found = _most_similar(apply_present_names(each, successors) for each in (*found, *earlier))
    if not found:
        return NOTHING_RECALLED
    return recollection.recall_past_evidence(found, "simulated" if record.incident.traits.simulated else "live")


def _most_similar(found: Iterable[Similar]) -> tuple[Similar, ...]:
    ranked = sorted(found, key=lambda similar: -similar.likeness)
    best = deduplicate_by_key(ranked, lambda similar: similar.memory.remembered.id)
    return tuple(best)[: recollection.MAX_SIMILAR_INCIDENTS]


def summarise_for_memory(record: IncidentRecord, alerts: Sequence[Alert]) -> Remembered:
    """Summarise an ended incident for memory."""
    incident, diagnosis, plan = record.incident, record.diagnosis, record.chosen
    receipt = record.receipt
    done = plan is not None and plan.action is not None and receipt is not None and receipt.applied
    proof = _proof(record) if done else "open"
    lead = _lead_with_known_fault(diagnosis)
    leading = Cause(service=lead.service, fault=lead.fault) if lead else None
    symptoms = recollection.list_incident_symptoms(record.anomalies, alerts)
    ended_at = incident.ended_at or record.events[-1].occurred_at
    resolved = incident.status == "resolved"
    return Remembered(
        outcome=Outcome(
            incident_id=incident.id,
            services=incident.services,
            fault=leading.fault if leading else None,
            pattern="; ".join(symptoms),
            resolution=redact_secrets(text.describe_plan(plan)) if done else "",
            mttr_seconds=max(0.0, (ended_at - incident.began_at).total_seconds()) if resolved else None,
            success=resolved,
            verified=proof == "proven",
            learnings=diagnosis.next_question if diagnosis else "",
            ended_at=ended_at,
        ),
        run=incident.practice_run,
        symptoms=symptoms,
        status=incident.status,
        verdict=incident.verdict,
        leading=leading,
        stated=lead.probability if lead else None,
        failing=diagnosis.place.service if diagnosis and diagnosis.place else None,
        title=format_capitalised_title(diagnosis) if diagnosis else "",
        missing_data=describe_missing_data(diagnosis),
        addressed=_find_addressed_cause(record, plan) if done and plan else None,
        tried=Tried(action=plan.action.name, target=plan.action.target) if done and plan and plan.action else None,
        proof=proof,
        votes=_votes(record, plan) if done and plan else (),
        attempts=tuple(_list_attempts_newest_first(record))[::-1],
    )


def _list_attempts_newest_first(record: IncidentRecord) -> Iterator[FixAttempt]:
    """Yield each fix that was applied or has failed. A dry run or a fix that never started is not an attempt."""
    while run := find_last_run(record):
        record = run.before
        if run.plan.action is None or run.was_refused or not (run.applied_steps or run.has_failed):
            continue
        proof: Proof = "open"
        if run.has_failed:
            proof = "refuted"
        elif any(change.payload["to"] == "resolved" for change in run.since.of_kind("incident.status_changed")):
            proof = "proven"
        yield FixAttempt(tried=Tried(action=run.plan.action.name, target=run.plan.action.target), proof=proof)


def _lead_with_known_fault(diagnosis: Diagnosis | None) -> Hypothesis | None:
    if diagnosis is None or not diagnosis.hypotheses or diagnosis.hypotheses[0].fault == "unknown":
        return None
    return diagnosis.hypotheses[0]


def _proof(record: IncidentRecord) -> Proof:
    """Return `proven`, `refuted` or `open`, depending on whether the fix is known to have worked.

    Only a measured failure refutes it.
    """
    if (verdict := find_verdict(record.newest_fix)) and verdict.result == "failed":
        return "refuted"
    return "proven" if record.incident.status == "resolved" else "open"


def _find_addressed_cause(record: IncidentRecord, plan: Plan) -> Cause | None:
    """Return the diagnosed cause that the plan is meant to fix, or None if there is none.

    If several hypotheses name the fault that the plan addresses, the hypothesis about the plan's target service is
    preferred.
    """
    hypotheses = record.diagnosis.hypotheses if record.diagnosis else ()
    fitting = [each for each in hypotheses if each.fault == plan.addresses]
    there = [each for each in fitting if plan.action is not None and each.service == plan.action.target]
    found = next(iter(there or fitting), None)
    return Cause(service=found.service, fault=found.fault) if found is not None else None


def _votes(record: IncidentRecord, plan: Plan) -> tuple[RememberedVote, ...]:
    cast = [signed.ballot for signed in record.ballots if signed.ballot.judgement.choice is not None]
    by_voter = {ballot.voter: ballot.judgement for ballot in cast}
    return tuple(
        RememberedVote(voter=voter, was_for=judgement.choice == plan.digest, confidence=judgement.confidence)
        for voter, judgement in by_voter.items()
    )


def _summarise_memories(
    world: World, mode: MemoryMode, held: Sequence[Memory], forgotten: Sequence[Remembered]
) -> Learned:
    own = [each for each in held if each.remembered.world == world]
    return Learned(
        world=world,
        mode=mode,
        incidents=len(own),
        known=sum(each.known for each in own),
        corrected=sum(each.correction is not None for each in own),
        forgotten=sum(each.world == world for each in forgotten),
        patterns=summarise_fix_patterns(own),
        agents=compute_agent_reliabilities(own),
        calibration=compute_calibration_history(own),
        latest=tuple(reversed(own[-MAX_LISTED_INCIDENTS:])),
    )


async def read_memory_corrections(
    unit: Unit, incidents: Sequence[IncidentId]
) -> tuple[Mapping[IncidentId, Correction], frozenset[IncidentId]]:
    """Return the current corrections of these incidents, and the ids of all forgotten incidents."""
    corrections: dict[IncidentId, Correction] = {}
    gone: set[IncidentId] = set()
    for event in await read_statements(unit, incidents, _SAID):
        if event.kind == "memory.forgotten":
            gone.add(Forgetting.model_validate(event.payload).incident_id)
        elif event.kind == "memory.corrected":
            correction = Correction.model_validate(event.payload)
            corrections[correction.incident_id] = correction
        elif event.kind == "label.withdrawn" or event.payload["confirms"]:
            corrections.pop(IncidentId(str(event.payload["incident"])), None)
        else:
            correction = _correction_of(CauseLabel.model_validate(event.payload))
            corrections[correction.incident_id] = correction
    return {key: corrections[key] for key in incidents if key in corrections}, frozenset(gone)


async def reindex_incident(unit: Unit, incident_id: IncidentId) -> None:
    """Index a remembered incident for text search, including its current correction."""
    if remembered := await _find_remembered(unit, incident_id):
        corrected, gone = await read_memory_corrections(unit, [incident_id])
        if incident_id not in gone:
            await _index_outcome(unit, remembered, corrected.get(incident_id))


async def _find_remembered(unit: Unit, incident_id: IncidentId) -> Remembered | None:
    """Return the newest stored outcome of an incident."""
    events = await unit.ledger.newest_of(incident_id, ("outcome.remembered",), 1)
    return Remembered.model_validate(events[0].payload) if events else None


def _correction_of(label: CauseLabel) -> Correction:
    cause = Cause(service=label.service, fault=next(iter(label.kinds), "unknown")) if label.service else None
    reason = label.reason or "no reason was given"
    return Correction(incident_id=IncidentId(label.incident), cause=cause, by=label.by, reason=reason, at=label.at)


async def _label(unit: Unit, said: Correction) -> None:
    incident = await unit.incidents.find(said.incident_id)
    if incident is None:  # it is archived, so its rows are gone, and an earlier label would contradict this
        await withdraw_label(unit, said.incident_id, said.by, said.reason)
        return
    record = IncidentRecord(incident, await unit.ledger.of_incidents([incident.id], ("diagnosis.made",)))
    await label_cause(unit, record, build_stated_faults(said.cause), said.by, said.reason)


async def _read_remembered(unit: Unit, parsed: dict[int, Remembered]) -> list[Remembered]:
    """Return the newest remembered incidents, oldest first. `parsed` keeps them for the next call, by sequence."""
    sequences = await unit.ledger.list_newest_sequences("outcome.remembered", MAX_REMEMBERED_INCIDENTS)
    remembered = {sequence: parsed[sequence] for sequence in sequences if sequence in parsed}
    missing = [sequence for sequence in sequences if sequence not in remembered]
    async for start in iterate_in_time_slices(range(0, len(missing), _EVENTS_AT_ONCE)):
        for event in await unit.ledger.with_sequences(missing[start : start + _EVENTS_AT_ONCE]):
            remembered[event.sequence] = Remembered.model_validate(event.payload)
    parsed.clear()
    parsed.update(remembered)
    newest_first = (remembered[sequence] for sequence in sorted(remembered, reverse=True))
    return list(deduplicate_by_key(newest_first, lambda outcome: outcome.id))[::-1]


async def _read_memories(
    unit: Unit, parsed: dict[int, Remembered]
) -> tuple[tuple[Memory, ...], tuple[Remembered, ...]]:
    all_of_them = await _read_remembered(unit, parsed)
    corrected, gone = await read_memory_corrections(unit, [remembered.id for remembered in all_of_them])
    held = tuple(
        Memory(remembered=each, correction=corrected.get(each.id)) for each in all_of_them if each.id not in gone
    )
    return held, tuple(each for each in all_of_them if each.id in gone)


async def _require(unit: Unit, incident_id: IncidentId, parsed: dict[int, Remembered]) -> Remembered:
    held, forgotten = await _read_memories(unit, parsed)
    if any(each.id == incident_id for each in forgotten):
        raise NotRemembered(f"incident {incident_id!r} was forgotten, so it cannot be corrected or forgotten again")
    found = next((each.remembered for each in held if each.remembered.id == incident_id), None)
    if found is None:
        raise NotRemembered(
            f"incident {incident_id!r} is not in memory: it has not ended yet, is not among the newest "
            f"{MAX_REMEMBERED_INCIDENTS}, or ended while memory was off; `incident-commander memory list` lists those "
            "that are"
        )
    return found


async def _index_outcome(unit: Unit, remembered: Remembered, said: Correction | None) -> None:
    """Index a real incident's outcome for text search, with a person's correction if there is one."""
    if not get_environment_traits(remembered.run).learns:
        return
    outcome = remembered.outcome
    if said is not None:
        learned = (
            f"{said.by} says: "
            f"{text.format_identifier(said.cause.fault) if said.cause else 'nothing was wrong'}; "
            f"{said.reason}"
        )
        outcome = outcome.model_copy(update={"fault": said.cause.fault if said.cause else None, "learnings": learned})
    await unit.outcomes.put(outcome)


def _require_name_and_reason(by: str, reason: str) -> None:
    if not by.strip() or not reason.strip():
        raise ValueError("give a name and a reason: both are recorded")
