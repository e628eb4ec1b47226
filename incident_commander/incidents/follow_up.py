"""Decides when and why a real incident is investigated again, until the incident ends."""

import asyncio
import logging
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import NamedTuple

from incident_commander.core.base import IncidentId
from incident_commander.core.event import Event, NewEvent
from incident_commander.core.fixes.ballot import Round
from incident_commander.core.fixes.manual import ORDER_RUNNER, Order
from incident_commander.core.fixes.plan import BROKEN_POLICY_RULE, NOT_SET_UP_RULE
from incident_commander.core.incident import Incident, Stage
from incident_commander.core.reason_codes import ReasonCode, read_coded_reason
from incident_commander.core.record import IncidentRecord, reopens_incident
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.repositories.backlog import Waiting
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.wording import add_full_stop
from incident_commander.core.utilities.activity import wait_for_event
from incident_commander.telemetry.source import SourceGroup

from .fixing.authorisation import MAX_WAIT_FOR_METRICS
from .fixing.other_fixes import explain_wait_for_other_fix
from .last_check import read_last_check, read_late_check_time
from .stage_context import read_incident_record
from .workflows.queue import InvestigationQueue, Rank

AFTER = tuple(timedelta(minutes=minutes) for minutes in (1, 2, 5, 10))
"""The times at which an open incident is investigated again, because more metrics are available by then.

The times count from when the incident was opened, or last reopened.
"""
THEN_EVERY = timedelta(minutes=30)
SETTLING = timedelta(seconds=10)
"""How long to wait after an alert joins an incident, because more alerts usually follow."""
APART = timedelta(seconds=30)
"""The minimum time between the starts of two investigations, regardless of how many alerts join the incident."""
LOOK_AT_ALL_EVERY = timedelta(minutes=1)
"""How often to check open incidents that have no investigation scheduled, in case a workflow has failed."""

LOOK_EVERY_SECONDS = 1.0
"""How often to queue the incidents that have changed or become due. A new incident is queued immediately."""
LOOK_IN_STORM_SECONDS = 5.0
"""The same interval during an alert storm, in which most incidents change with every transaction."""
LOOKS_APART_SECONDS = 0.05
"""The minimum pause between two checks, so that many new incidents share one query."""

RETRY_AFTER = timedelta(seconds=5)
"""The delay before retrying an incident that could not be checked."""

CHECK_OTHER_FIX_EVERY = timedelta(seconds=15)
"""How often to check whether a fix must still wait for that of another incident. Fixes are judged at this interval."""

ASK_SOURCES_EVERY = timedelta(seconds=30)
"""How often to retry an unresponsive telemetry source while an incident is waiting for its next investigation."""

NOTE_POSTMORTEMS_SECONDS = 3600.0
"""How often to store which postmortems are missing. A start checks the incidents that have ended since then."""

_LAST_ROUNDS = 20
"""The number of recent voting events to read. One investigation produces fewer events than this."""
_LAST_RESULTS = 20
"""The number of recent results of checks to read. A check that passes can be recorded after one that has failed."""
_LAST_STAGES = 80
"""The number of recent stage events to read. One investigation produces fewer events than this."""

_log = logging.getLogger(__name__)

Respond = Callable[[IncidentId, int], Awaitable[None]]
Changed = Callable[[IncidentId], Awaitable[str]]
UpdateProposals = Callable[[IncidentId], Awaitable[datetime | None]]


class Due(NamedTuple):
    """The reason and the time for an incident's next investigation.

    `scheduled` means that only a timer triggered it.
    """

    reason: str
    at: datetime
    scheduled: bool = False
    code: ReasonCode = ""


@dataclass(frozen=True, slots=True)
class LatestInvestigation:
    """The newest investigation of an incident.

    Attributes:
        round: The investigation's first round of voting.
        newest_round: The newest round of the incident.
        began_at: The wall-clock time at which the investigation began, or None if it has not started.
        finished: Whether its stages have all run.
        learned: Whether the `learn` stage ran, which happens only if the incident had ended.
    """

    round: int
    newest_round: int
    began_at: datetime | None
    finished: bool
    learned: bool


def next_at(opened_at: datetime, after: datetime) -> datetime:
    """Return the first scheduled investigation time later than `after`, for an incident opened at `opened_at`."""
    for wait in AFTER:
        if opened_at + wait > after:
            return opened_at + wait
    last = opened_at + AFTER[-1]
    return last + THEN_EVERY * ((after - last) // THEN_EVERY + 1)


def is_due(opened_at: datetime, last: datetime, now: datetime) -> bool:
    """Return whether an investigation has become due since `last`."""
    return next_at(opened_at, last) <= now


class FollowUp:
    """Starts the first investigation of each real incident, and follow-up investigations until the incident ends.

    Due investigations are always read from the ledger, so that no investigation is lost or repeated after a crash.

    Args:
        respond: A function that starts an investigation, given its first round of voting, and returns when the next
            investigation may start. Starting the same investigation again has no effect.
        longest: The age at which an incident's scheduled investigations stop. After that, only an event such as a new
            alert starts an investigation.
        changed: A function that describes what has changed in an incident. If nothing has changed, the function records
            the check, and the scheduled investigation is skipped. If None, no investigation is skipped.
        update_proposals: A function that requests or ends the approval of a model's proposal, and returns when it must
            be called again. It is called here so that it never overlaps with the start of an investigation.
    """

    def __init__(
        self,
        database: Database,
        respond: Respond,
        longest: timedelta = timedelta.max,
        changed: Changed | None = None,
        update_proposals: UpdateProposals | None = None,
    ) -> None:
        self._update_proposals = update_proposals
        self._what_changed = changed
        self._longest = longest
        self._database = database
        self._respond = respond
        self._changed: set[IncidentId] = set()
        self._known: set[IncidentId] = set()
        self._queued: set[IncidentId] = set()
        self._due: dict[IncidentId, datetime] = {}
        self._started: dict[IncidentId, int] = {}
        self._all_due: datetime | None = None
        self._configuration: tuple[str, bool] | None = None
        self._configured = Due("The server has restarted.", database.now(), scheduled=True)
        self._hurry = asyncio.Event()
        self._unsubscribe: Callable[[], None] = lambda: None

    def open(self) -> None:
        """Subscribe to changes of incidents. The next check covers all incidents."""
        self._all_due, self._hurry = None, asyncio.Event()
        self._unsubscribe = self._database.subscribe(self._note)

    def close(self) -> None:
        """Unsubscribe from changes of incidents."""
        self._unsubscribe()

    def use_configuration(self, digest: str, *, can_act: bool) -> None:
        """Note the configuration in use. If it has changed, the incidents that wait for a person are checked again."""
        if self._configuration not in (None, (digest, can_act)):
            self._configured = Due("The configuration was reloaded.", self._database.now(), scheduled=True)
            self._changed.update(self._known)
        self._configuration = digest, can_act

    @property
    def due_at(self) -> datetime | None:
        """The time at which the next investigation is due, assuming that nothing changes before then."""
        return min(self._due.values(), default=None)

    async def queue_new_incident(self, incident_id: IncidentId) -> None:
        """Queue a new or reopened incident without waiting for the next check."""
        self._hurry.set()

    async def fill(self, queue: InvestigationQueue) -> None:
        """Queue the real incidents that changed or became due, and start new demo incidents.

        Runs until cancelled.
        """
        while True:
            self._hurry.clear()
            new_demo = []
            for incident in await self._to_follow():
                if not incident.practice:
                    queue.add(incident.id, Rank.of(incident))
                elif incident.id not in self._known and not incident.diagnosed:
                    new_demo.append(incident.id)
                self._known.add(incident.id)
            for incident_id in new_demo:
                await self._respond(incident_id, 1)
            await asyncio.sleep(LOOKS_APART_SECONDS)
            await wait_for_event(self._hurry, LOOK_IN_STORM_SECONDS if queue.in_storm() else LOOK_EVERY_SECONDS)
            await self._database.activity.wait_while_idle()

    async def look(self) -> None:
        """Follow up the incidents that changed or became due, one at a time and without a queue."""
        for incident in await self._to_follow():
            await self.follow(incident.id)

    async def follow(self, incident_id: IncidentId) -> None:
        """Investigate an incident if an investigation is due. Otherwise, record the next due time."""
        now = self._database.now()
        self._due.pop(incident_id, None)
        self._queued.discard(incident_id)
        proposals_due = await self._follow_proposals(incident_id, now)
        try:
            await self._follow(incident_id, now)
        except Exception:  # noqa: BLE001 - one unreadable incident must not hold up the others
            self._due[incident_id] = now + RETRY_AFTER
            _log.exception("incident=<%s> | could not be checked, trying again", incident_id)
        if proposals_due is not None:
            self._due[incident_id] = min(proposals_due, self._due.get(incident_id, now + LOOK_AT_ALL_EVERY))

    async def _follow_proposals(self, incident_id: IncidentId, now: datetime) -> datetime | None:
        try:
            return await self._update_proposals(incident_id) if self._update_proposals else None
        except Exception:  # noqa: BLE001 - a model's proposal must not hold up the agents
            _log.exception("incident=<%s> | the model's proposal could not be checked, trying again", incident_id)
            return now + RETRY_AFTER

    async def watch(self, sources: SourceGroup) -> None:
        """Request new investigations of the waiting incidents when a telemetry source recovers from an outage.

        Each source does so once for an incident. This runs until it is cancelled.
        """
        silent: dict[str, str] = {}
        asked: set[tuple[str, IncidentId]] = set()  # An investigation itself can degrade a source whose check passes.
        while True:
            if silent and self._due:
                await sources.check()
            states = sources.list_states()
            for name in sorted(state.name for state in states if state.state == "ok" and state.name in silent):
                news = "is reachable again" if silent[name] == "down" else "can be read completely now"
                _log.info("source=<%s> | answers again", name)
                for incident_id in [waiting for waiting in self._due if (name, waiting) not in asked]:
                    await self._request(incident_id, f"The source {name} {news}.")
                    asked.add((name, incident_id))
            silent = {state.name: state.state for state in states if state.state in ("degraded", "down")}
            await asyncio.sleep(ASK_SOURCES_EVERY.total_seconds())

    def _note(self, touched: frozenset[IncidentId]) -> None:
        self._changed.update(touched)
        if not touched <= self._known:
            self._hurry.set()

    async def _to_follow(self) -> list[Waiting]:
        """Return the incidents that changed or became due since the last call."""
        now = self._database.now()
        if self._all_due is None or not now < self._all_due <= now + LOOK_AT_ALL_EVERY:
            await self._look_at_all(now)
        due = (each for each, at in self._due.items() if at <= now and each not in self._queued)
        changed, self._changed = self._changed.union(due), set()
        if not changed:
            return []
        try:
            async with self._database.read() as unit:
                found = await unit.backlog.of(changed)
        except BaseException:
            self._changed |= changed
            raise
        for gone in changed.difference(incident.id for incident in found):
            self._due.pop(gone, None)
        self._queued.update(incident.id for incident in found if not incident.practice)
        return found

    async def _look_at_all(self, now: datetime) -> None:
        from_scratch = self._all_due is None or now < self._all_due  # just opened, or the clock was set back
        async with self._database.read() as unit:
            unfinished = set(await unit.backlog.list_unfinished())
            if from_scratch:
                self._changed.update(unfinished, await unit.backlog.without_postmortem())
                self._queued.clear()
        self._changed |= unfinished - self._due.keys() - self._queued
        self._known &= unfinished
        self._all_due = now + LOOK_AT_ALL_EVERY
        self._started.clear()

    async def _request(self, incident_id: IncidentId, reason: str) -> None:
        now = self._database.now()
        async with self._database.write() as unit:
            await unit.ledger.append(
                NewEvent(
                    key=f"{incident_id}/investigation.requested/{now.isoformat()}",
                    incident_id=incident_id,
                    kind="investigation.requested",
                    actor="response",
                    clock="wall",
                    occurred_at=now,
                    payload={"reason": reason},
                )
            )

    async def _follow(self, incident_id: IncidentId, now: datetime) -> None:
        async with self._database.read() as unit:
            incident = await unit.incidents.find(incident_id)
            if incident is None or not (incident.traits.followed_up or incident.risk):
                return
            newest = await _newest(unit, incident_id)
            may_repeat = newest.finished and incident.traits.followed_up
            due = await self._find_due(unit, incident, newest, now) if may_repeat else None
        if not newest.finished:
            await self._ensure(incident_id, newest.round)
        elif due is None:
            self._started.pop(incident_id, None)
        elif due.at > now:
            self._due[incident_id] = due.at
        elif not due.scheduled or self._what_changed is None:
            await self._begin(incident_id, newest, due.reason, due.code)
        elif change := await self._what_changed(incident_id):
            await self._begin(incident_id, newest, f"{add_full_stop(due.reason)} {change}")
        else:
            self._changed.add(incident_id)  # the next look finds when it is due again

    async def _find_due(self, unit: Unit, incident: Incident, last: LatestInvestigation, now: datetime) -> Due | None:
        due = await _why_again(unit, incident, last, now, self._longest)
        is_waiting = incident.status == "escalated" and (due is None or due.at > now)
        if is_waiting and (sooner := await self._find_check_after_change(unit, incident, last, now)):
            return sooner if due is None or sooner.at < due.at else due
        return due

    async def _find_check_after_change(
        self, unit: Unit, incident: Incident, last: LatestInvestigation, now: datetime
    ) -> Due | None:
        """Return another look at an incident whose fix may be possible since the configuration was loaded."""
        loaded_at = self._configured.at
        if last.began_at is None or not last.began_at < loaded_at <= now:
            return None
        if (checked := await read_last_check(unit, incident.id)) is None:
            return None
        if self._configuration and checked.conditions.configuration != self._configuration[0]:
            return Due("The policy or configuration has changed.", max(now, last.began_at + APART))
        decisions = await unit.ledger.newest_of(incident.id, ("authorisation.decided",), 1)
        decided = IncidentRecord(incident, decisions).authorisation
        was_blocked = decided is not None and decided.rule in (NOT_SET_UP_RULE, BROKEN_POLICY_RULE)
        return self._configured._replace(at=now) if was_blocked and checked.at < loaded_at else None

    async def _begin(
        self, incident_id: IncidentId, newest: LatestInvestigation, reason: str, code: ReasonCode = ""
    ) -> None:
        opened = Round(round=newest.newest_round + 1, why="renewed", reason=reason, reason_code=code)
        await _open_investigation(self._database, incident_id, opened)
        await self._ensure(incident_id, opened.round)

    async def _ensure(self, incident_id: IncidentId, round: int) -> None:
        """Start an investigation, unless this process already started it within the last minute."""
        if self._started.get(incident_id) != round:
            await self._respond(incident_id, round)
            self._started[incident_id] = round


async def note_missing_postmortems(database: Database) -> None:
    """Store which incidents still need a postmortem, so that a start checks only those and the ones that end later."""
    async with database.read(slow=True) as unit:
        sequence = await unit.ledger.last_of_kinds(("incident.status_changed",))
        if not await unit.backlog.has_unnoted_changes(sequence):
            return
        missing = await unit.backlog.without_postmortem()
    async with database.write() as unit:
        await unit.backlog.note_missing_postmortems(sequence, missing)


async def open_round_for_order(database: Database, incident_id: IncidentId) -> int | None:
    """Return the first round of the investigation that will run a waiting order, or None if no order is waiting.

    That is the unfinished investigation if there is one. Otherwise, a new one is opened.
    """
    async with database.read() as unit:
        incident, newest = await unit.incidents.get(incident_id), await _newest(unit, incident_id)
        # An investigation that has ended without accepting the order has failed, and must not be repeated in a loop.
        order = await _read_waiting_order(unit, incident, database.now(), newest.began_at if newest.finished else None)
    if order is None:
        return None
    if not newest.finished:
        return newest.round
    opened = Round(round=newest.newest_round + 1, why="renewed", reason=order.announcement)
    await _open_investigation(database, incident_id, opened)
    return opened.round


async def _open_investigation(database: Database, incident_id: IncidentId, opened: Round) -> None:
    """Record the start of another investigation, unless its round has already been opened."""
    async with database.write() as unit:
        incident, now = await unit.incidents.get(incident_id), database.now()
        runs_order = incident.ended_at is None and await _read_waiting_order(unit, incident, now) is not None
        await unit.ledger.append_once(
            NewEvent(
                key=f"{incident_id}/investigation/{opened.round}",
                incident_id=incident_id,
                kind="round.opened",
                actor=ORDER_RUNNER if runs_order else "response",
                clock="wall",
                occurred_at=now,
                payload=opened.model_dump(mode="json"),
            )
        )


async def _read_waiting_order(
    unit: Unit, incident: Incident, now: datetime, given_after: datetime | None = None
) -> Order | None:
    events = await unit.ledger.newest_of(incident.id, ("order.given", "order.accepted", "action.requested"), 1)
    order = IncidentRecord(incident, events).waiting_order(now)
    return order if order and (given_after is None or events[0].recorded_at > given_after) else None


async def _newest(unit: Unit, incident_id: IncidentId) -> LatestInvestigation:
    opened = [
        Round.model_validate(event.payload)
        for event in await unit.ledger.newest_of(incident_id, ("round.opened",), _LAST_ROUNDS)
    ]
    first = next((each.round for each in opened if each.why == "renewed"), 1)
    stages = await unit.ledger.newest_of(incident_id, ("stage.started", "stage.finished"), _LAST_STAGES)

    def event(kind: str, stage: Stage) -> Event | None:
        wanted = (kind, stage, first)
        return next((e for e in stages if (e.kind, e.payload["stage"], e.payload.get("round", 1)) == wanted), None)

    began, told, learned = event("stage.started", "detect"), event("stage.finished", "communicate"), None
    if told is not None and told.payload["next"] == "go_on":
        learned = event("stage.finished", "learn")
    return LatestInvestigation(
        round=first,
        newest_round=max((each.round for each in opened), default=1),
        began_at=began.recorded_at if began else None,
        finished=told is not None and (told.payload["next"] == "stop" or learned is not None),
        learned=learned is not None,
    )


async def _why_again(
    unit: Unit, incident: Incident, last: LatestInvestigation, now: datetime, longest: timedelta
) -> Due | None:
    """Return the reason and time for an incident's next investigation, or None if no investigation is needed."""
    since = last.began_at or now
    if incident.ended_at is not None:
        return None if last.learned else Due("The incident was closed.", now, code="after_closing")
    if not incident.held_open and not await unit.alerts.any_firing(incident.id):
        return Due("All alerts have cleared.", now)
    if since > now + LOOK_AT_ALL_EVERY:
        return Due("The system clock was set back.", now)
    if order := await _read_waiting_order(unit, incident, now, given_after=since):
        return Due(order.announcement, now)
    analysed_at = await _read_analysis_time(unit, incident, since)
    recent = await unit.ledger.newest_of(
        incident.id, ("alert.grouped", "investigation.requested", "incident.status_changed"), _LAST_ROUNDS
    )
    found = [_reason_in(event, since) for event in recent if event.recorded_at > analysed_at]
    reasons = [each for each in found if each] + await _scheduled_checks(unit, incident, since, now, longest)
    reasons += await _list_checks_after_fix(unit, incident, since)
    reasons += await _list_checks_after_wait(unit, incident, since, now)
    # Of those that are due, one that always causes an investigation comes first.
    return min(reasons, key=lambda each: (max(each.at, now), each.scheduled, each.at), default=None)


async def _read_analysis_time(unit: Unit, incident: Incident, since: datetime) -> datetime:
    """Return the time after which alerts and requests still need an investigation. The last one began at `since`.

    If it ran an order instead of making a diagnosis, then what was due before it is still due.
    """
    accepted = await unit.ledger.newest_of(incident.id, ("order.accepted",), 1)
    if not accepted or accepted[0].recorded_at < since:
        return since
    diagnoses = await unit.ledger.newest_of(incident.id, ("diagnosis.made",), 1)
    return min(since, diagnoses[0].recorded_at) if diagnoses else since


async def _scheduled_checks(
    unit: Unit, incident: Incident, since: datetime, now: datetime, longest: timedelta
) -> list[Due]:
    """Return the next regular check of an incident that was last investigated at `since`, and any for late records."""
    opened_at = await _opened_last(unit, incident)
    checked = await read_last_check(unit, incident.id)
    scheduled = next_at(opened_at, checked.at if checked and since < checked.at <= now else since)
    checks = []
    if scheduled - opened_at <= longest:
        state = "The incident is still open" if incident.held_open else "Alerts are still firing"
        lasted = text.format_duration((scheduled - opened_at).total_seconds())
        checks.append(Due(f"{state} after {lasted}.", scheduled, scheduled=True))
    late_at = await read_late_check_time(unit, incident.id)
    # An investigation that failed before it noted its check must not be repeated in a loop.
    if late_at is not None and late_at > since:
        checks.append(Due("AWS has had time to deliver its late records.", late_at, scheduled=True))
    return checks


async def _list_checks_after_fix(unit: Unit, incident: Incident, since: datetime) -> list[Due]:
    """Return another look at an incident whose fix has failed, if a model could propose the next one.

    The model is asked at once. At that time, a service that the rollback has restarted may still seem healthy.
    """
    results = await unit.ledger.newest_of(incident.id, ("check.judged", "rollback.received"), _LAST_RESULTS)
    failures = [event.recorded_at for event in results if event.recorded_at > since and not event.payload.get("met")]
    if not failures or not await unit.ledger.newest_of(incident.id, ("model.finished",), 1):
        return []
    return [Due("The last fix did not end the incident.", max(failures) + AFTER[0])]


async def _list_checks_after_wait(unit: Unit, incident: Incident, since: datetime, now: datetime) -> list[Due]:
    """Return another look at an incident whose fix had to wait for metrics, or for that of another incident.

    While the other fix is still running, the time moves ahead at each call, so that no investigation starts.
    """
    changes = await unit.ledger.newest_of(incident.id, ("incident.status_changed",), 1)
    code = read_coded_reason(changes[0].kind, changes[0].payload).code if changes else ""
    if code == "waiting_for_metrics" and since < changes[0].recorded_at + MAX_WAIT_FOR_METRICS:
        return [Due("More metrics have arrived.", since + AFTER[0])]
    if code != "other_fix":
        return []
    record = await read_incident_record(unit, incident.id)
    newest = record.newest_investigation
    plan, decided = newest.voted_plan, newest.authorisation
    if plan is None or decided is None or newest.latest("action.requested"):
        return []
    needs_approval = decided.decision != "allow"
    must_wait = await explain_wait_for_other_fix(unit, record, plan, now, needs_approval=needs_approval)
    at = max(now + CHECK_OTHER_FIX_EVERY if must_wait else now, since + APART)
    return [Due("The fix no longer needs to wait for that of another incident.", at)]


async def _opened_last(unit: Unit, incident: Incident) -> datetime:
    """Return when an incident was opened or last reopened."""
    turns = await unit.ledger.newest_of(incident.id, ("incident.status_changed",), _LAST_ROUNDS)
    return next((turn.recorded_at for turn in turns if reopens_incident(turn)), incident.opened_at)


def _reason_in(event: Event, since: datetime) -> Due | None:
    if event.kind == "investigation.requested":
        who = "" if event.actor == "response" else f"{event.actor} requested a new investigation: "
        return Due(f"{who}{event.payload['reason']}", event.recorded_at)
    if event.kind == "incident.status_changed":
        return Due(str(event.payload["reason"]), event.recorded_at) if event.actor == "ingest" else None
    about = f"{event.payload['name']} on {event.payload['service'] or 'an unknown service'}"
    return Due(f"A new alert joined the incident: {about}.", max(event.recorded_at + SETTLING, since + APART))
