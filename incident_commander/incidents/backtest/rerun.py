"""Replays past alerts through the regular intake, follow-up and investigation stages, on a clock set to the past.

A replay cannot run actions or send notifications. Its environment has no executor, its gate rejects every certificate,
every action has the trust level `observe`, and its notifier has no channels.
"""

import contextlib
from bisect import bisect_left, bisect_right
from collections.abc import Awaitable, Callable, Mapping, Sequence
from datetime import datetime, timedelta
from functools import cache, partial
from typing import NoReturn, get_args

from dbos import StepOptions
from dbos import error as dbos_error

from incident_commander.alerts import Intake, merge_into_incident
from incident_commander.core.alert import Alert
from incident_commander.core.base import IncidentId, ServiceName, Value
from incident_commander.core.fixes.plan import ActionName
from incident_commander.core.incident import Incident
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.settings import MemoryMode
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.keys import KeyFamily, StoredMoment, ValueKey
from incident_commander.core.telemetry import Snapshot
from incident_commander.fixes.catalogue import load_catalogue
from incident_commander.fixes.consensus.keys import Keyring, create_key_source
from incident_commander.fixes.consensus.quarantine import load_rules
from incident_commander.fixes.consensus.rule import load_quorum_rule
from incident_commander.fixes.policy.gate import Gate
from incident_commander.fixes.policy.ladder import Ladder
from incident_commander.fixes.policy.register import StoredRegister
from incident_commander.oncall.channels import AppriseNotifier

from ..collecting.snapshots import load_snapshot
from ..fixing.trust import TrustStore
from ..follow_up import FollowUp
from ..learning.examples import store_round_causes
from ..learning.memory import LocalMemory
from ..lifecycle import Lifecycle
from ..same_cause import SameCause
from ..stage_context import Next, StageContext
from ..stages import Stages
from ..voting.ballots import VotersHere
from ..voting.faults import InjectedFaults
from ..voting.quarantine import Quarantine
from ..workers import Workers
from .folder import Folder
from .past import BacktestStopped, Past

FOLLOWED_FOR = timedelta(hours=2)
"""An incident's follow-up period. Afterwards, it is investigated only when an alert is added or its last alert ends."""

_REACHED = ValueKey("backtest/reached", StoredMoment, empty_is_missing=True)


class Seen(Value):
    """A copy of the incident's state during one investigation, saved because a later investigation overwrites it."""

    incident: Incident
    alerts: tuple[Alert, ...]
    snapshot: Snapshot


_SEEN = KeyFamily("seen/{}/{}", Seen, is_masked=True, empty_is_missing=True)


async def read_round_state(unit: Unit, incident_id: IncidentId, round: int) -> Seen:
    """Return the incident's state during the investigation that began with this round.

    If that investigation made no diagnosis, return the current state.
    """
    seen = await unit.values.get(_SEEN.of(incident_id, round))
    if seen is None:
        return await _seen_now(unit, incident_id)
    return seen.updated({"alerts": tuple(map(unit.masked_values.mask, seen.alerts))})


class Rerun:
    """Replays the alerts of one backtest. All state is in the backtest's database, so it can resume after a crash.

    Args:
        names: A mapping from the names that alert senders use to service names.
    """

    def __init__(
        self,
        folder: Folder,
        database: Database,
        past: Past,
        analysts: Workers,
        names: Mapping[str, ServiceName],
        memory: MemoryMode,
        ladder: Ladder,
    ) -> None:
        self._database, self._past = database, past
        self._waiting: list[tuple[IncidentId, int]] = []
        self._intake = Intake(database, past, _nothing, names)
        self._follow_up = FollowUp(database, self._queue, FOLLOWED_FOR)
        catalogue = load_catalogue()
        self._trust = TrustStore(database, ladder)
        keyring = cache(partial(Keyring.load, create_key_source("files", folder.keys), folder.keys))
        stages = _Stages(
            database=database,
            analysts=analysts,
            catalogue=catalogue,
            voters=VotersHere(analysts, keyring),
            faults=InjectedFaults(database),
            quarantine=Quarantine(database, load_rules()),
            rule=load_quorum_rule(),
            gate=Gate(catalogue, _refuse, StoredRegister(database, ladder)),
            trust=self._trust,
            memory=LocalMemory(database, memory),
            notifier=AppriseNotifier(()),
            expire=_nothing,
            approval_wait=timedelta(),
            same_cause=SameCause(database, self._merge),
        )
        self._lifecycle = _Directly(database, past, stages, _nothing)

    async def run(self, deliveries: Sequence[Alert], until: datetime, progress: Callable[[float], None]) -> None:
        """Deliver the alerts at their original times, and investigate at the same points as a live server would.

        Raises:
            Stopped: A source is unavailable. Calling this method again resumes the replay.
        """
        clock, times = self._past.clock, [alert.received_at for alert in deliveries]
        async with self._database.read() as unit:
            reached = await unit.values.get(_REACHED)
        if reached is None:
            for action in get_args(ActionName):
                await self._trust.put(action, "live", "observe", "backtest", "a backtest never acts")
        with contextlib.suppress(SourceUnavailable):
            await self._past.topology()  # an alert does not wait for it
        now = reached.at if reached else min(times, default=None)
        self._follow_up.open()
        while now is not None and now <= until:
            await clock.advance_to(now)
            async with self._database.write() as unit:
                await unit.values.put(_REACHED, StoredMoment(at=now))
            first, following = bisect_left(times, now), bisect_right(times, now)
            progress(first / len(times))
            await self._deliver(deliveries[first:following])
            await self._investigate()
            now = min(filter(None, (*times[following : following + 1], self._follow_up.due_at)), default=None)

    async def _deliver(self, alerts: Sequence[Alert]) -> None:
        if alerts and (failed := (await self._intake.accept(alerts)).failed):
            raise BacktestStopped(f"an alert could not be stored: {failed[0].reason}")

    async def _investigate(self) -> None:
        await self._follow_up.look()
        while self._waiting:
            while self._waiting:
                await self._lifecycle.investigate(*self._waiting.pop(0))
            await self._follow_up.look()

    async def _queue(self, incident_id: IncidentId, round: int) -> None:
        self._waiting.append((incident_id, round))

    async def _merge(self, into: IncidentId, merged: IncidentId, reason: str) -> None:
        await merge_into_incident(self._database, await self._intake.live_context(), into, merged, "response", reason)


class _Directly(Lifecycle):
    """Runs the stages directly, because the workflow engine waits in real time. Progress is tracked in the ledger."""

    async def _durably[T](self, options: StepOptions, work: Callable[[], Awaitable[T]]) -> T:
        try:
            return await work()
        except BacktestStopped:
            raise
        except Exception as error:  # as live: the incident is left to a person, and the others go on
            raise dbos_error.DBOSMaxStepRetriesExceeded(options.get("name") or "", 1, [error]) from error


class _Stages(Stages):
    async def diagnose(self, context: StageContext) -> Next:
        following = await super().diagnose(context)
        await context.flush()
        async with self.database.write() as unit:
            seen = await _seen_now(unit, context.incident.id)
            await unit.values.put(_SEEN.of(context.incident.id, context.round), seen)
            await store_round_causes(unit, context.incident.id, context.round)
        return following


async def _seen_now(unit: Unit, incident_id: IncidentId) -> Seen:
    return Seen(
        incident=await unit.incidents.get(incident_id),
        alerts=await unit.alerts.of_incident(incident_id),
        snapshot=await load_snapshot(unit, incident_id),
    )


def _refuse(*_: object) -> NoReturn:
    raise PermissionError("a backtest never acts")


async def _nothing(*_: object) -> None:
    return None
