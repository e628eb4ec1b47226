"""Provides the gate's database reads and writes.

They share one transaction, so that two workers cannot both use the same round of voting or both pass a rate limit.
"""

from collections.abc import AsyncIterator, Collection
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from datetime import datetime
from typing import Protocol

from pydantic import BaseModel

from incident_commander.core.base import Digest, IncidentId, ServiceName
from incident_commander.core.fixes.ballot import FIRST_ROUND, Certificate, Round
from incident_commander.core.fixes.manual import Order
from incident_commander.core.fixes.operator import KillSwitch
from incident_commander.core.fixes.plan import ActionName
from incident_commander.core.fixes.policy import PastAction
from incident_commander.core.incident import Incident
from incident_commander.core.llm.opinion import ModelOpinion
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.keys import KeyFamily
from incident_commander.core.store.repositories.model_opinions import load_model_opinions
from incident_commander.core.store.repositories.trial_mode import load_active_trial_mode
from incident_commander.core.traits import World

from .kill_switch import read_kill_switch
from .ladder import Ladder
from .trust import TrustState


class GateTransaction(Protocol):
    """One transaction of the gate."""

    async def kill_switch(self) -> KillSwitch:
        """Return the state of the kill switch."""

    async def in_trial_mode(self, now: datetime) -> bool:
        """Return whether trial mode is on."""

    async def claim(self, incident_id: IncidentId, round: int, plan: Digest) -> Digest:
        """Reserve a round of voting for this plan, unless the round is already reserved.

        Return the digest of the plan that holds the reservation.
        """

    async def has_issued(self, certificate: Certificate) -> bool:
        """Return whether this installation issued exactly this certificate.

        The result is False for a certificate that someone else assembled from the ballots.
        """

    async def has_accepted(self, order: Order) -> bool:
        """Return whether this installation signed the order and accepted it for the round that the order specifies."""

    async def newest_round(self, incident_id: IncidentId) -> int:
        """Return the newest round of voting on an incident."""

    async def history(self, incident: Incident, since: datetime, without: str) -> tuple[PastAction, ...]:
        """Return all recent actions, plus this incident's older actions. Exclude the action with key `without`.

        Demo actions and live actions have separate histories.
        """

    async def read_trust(self, action: ActionName, world: World, services: Collection[ServiceName] = ()) -> TrustState:
        """Return the trust level of a class of actions on some services."""

    async def model_opinion(self, incident: Incident) -> ModelOpinion | None:
        """Return a language model's current opinion about an incident, or None if it has none."""

    async def let_through(self, key: str, incident: Incident, past: PastAction) -> None:
        """Record that the action with this idempotency key is about to run."""


class Register(Protocol):
    """Opens the gate's transactions. Each is committed when its block ends, or rolled back if the block raises."""

    def reading(self) -> AbstractAsyncContextManager[GateTransaction]:
        """Open a transaction whose writes are discarded."""

    def writing(self) -> AbstractAsyncContextManager[GateTransaction]:
        """Open an exclusive transaction."""

    async def forget(self, key: str) -> None:
        """Remove the record of an action that changed nothing."""


class StoredRegister:
    """The register in the database. Implements Register."""

    def __init__(self, database: Database, ladder: Ladder) -> None:
        self._database = database
        self._ladder = ladder

    @asynccontextmanager
    async def reading(self) -> AsyncIterator[GateTransaction]:
        async with self._database.read() as unit:
            yield _StoredEntry(unit, self._ladder)

    @asynccontextmanager
    async def writing(self) -> AsyncIterator[GateTransaction]:
        """Write transactions are serialised across all processes that use the database."""
        async with self._database.write() as unit:
            yield _StoredEntry(unit, self._ladder)

    async def forget(self, key: str) -> None:
        async with self._database.write() as unit:
            await unit.passages.forget(key)


class _RoundClaim(BaseModel):
    plan: Digest


_CLAIMS = KeyFamily("round/{}/{}", _RoundClaim)


class _StoredEntry:
    def __init__(self, unit: Unit, ladder: Ladder) -> None:
        self._unit = unit
        self._ladder = ladder

    async def kill_switch(self) -> KillSwitch:
        return await read_kill_switch(self._unit)

    async def in_trial_mode(self, now: datetime) -> bool:
        return await load_active_trial_mode(self._unit, now) is not None

    async def claim(self, incident_id: IncidentId, round: int, plan: Digest) -> Digest:
        key = _CLAIMS.of(incident_id, round)
        if stored := await self._unit.values.get(key):
            return stored.plan
        await self._unit.values.put(key, _RoundClaim(plan=plan))
        return plan

    async def has_issued(self, certificate: Certificate) -> bool:
        stored = await self._unit.certificates.of_incident(certificate.incident_id)
        return any(one == certificate for one, _ in stored)

    async def has_accepted(self, order: Order) -> bool:
        events = await self._unit.ledger.of_incident(order.incident_id)
        orders = (Order.model_validate(event.payload) for event in events if event.kind == "order.accepted")
        uses = [each for each in orders if each.signature == order.signature]
        return uses == [order] and self._unit.ledger.has_signed(order)

    async def newest_round(self, incident_id: IncidentId) -> int:
        events = await self._unit.ledger.of_incident(incident_id)
        opened = (Round.model_validate(event.payload).round for event in events if event.kind == "round.opened")
        return max(opened, default=FIRST_ROUND.round)

    async def history(self, incident: Incident, since: datetime, without: str) -> tuple[PastAction, ...]:
        return await self._unit.passages.history(incident.practice_run, incident.id, since, without=without)

    async def read_trust(self, action: ActionName, world: World, services: Collection[ServiceName] = ()) -> TrustState:
        return await self._ladder.read_trust(self._unit, action, world, services)

    async def model_opinion(self, incident: Incident) -> ModelOpinion | None:
        return (await load_model_opinions(self._unit, [incident])).get(incident.id)

    async def let_through(self, key: str, incident: Incident, past: PastAction) -> None:
        await self._unit.passages.add(key, incident.practice_run, past)
