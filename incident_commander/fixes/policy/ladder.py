"""Stores the trust level of each class of actions, and records every level change in the ledger."""

from collections.abc import Collection, Mapping
from datetime import UTC, datetime
from typing import get_args
from uuid import uuid4

from pydantic import (
    ValidationError,
)

from incident_commander.core.base import Digest, ServiceName
from incident_commander.core.event import INSTALLATION, NewEvent
from incident_commander.core.fixes.operator import WORLDS, Cause, ServiceTrust, TrustChange, TrustRow
from incident_commander.core.fixes.plan import TRUST_LEVELS, ActionName, TrustLevel
from incident_commander.core.incident import Incident
from incident_commander.core.store import Unit
from incident_commander.core.store.keys import KeyFamily
from incident_commander.core.traits import World

from ..catalogue import Catalogue
from .trust import (
    COUNTS_AT,
    DEFAULT_LEVEL,
    Agreement,
    BeyondTrust,
    TrustRules,
    TrustState,
    explain_trust_cap,
    get_highest_trust_level,
)
from .unverified import list_unverified_limits

SHOWN_CHANGES = 1000
"""The number of recent trust changes that are read to build the history of each class of actions."""


_TRUST = KeyFamily("trust/{}/{}", TrustState)
_LOWERED = KeyFamily("service-trust/{}/{}", dict[ServiceName, TrustState])
"""The services on which an action has failed, each with the level that the action has there at most."""


class Ladder:
    """The trust levels for live and demo incidents. Every method works within the caller's transaction.

    Args:
        rules: The rules for live and for demo incidents.
    """

    def __init__(self, rules: Mapping[World, TrustRules], catalogue: Catalogue) -> None:
        self._rules = rules
        self._catalogue = catalogue

    async def read_trust(
        self, unit: Unit, action: ActionName, world: World, services: Collection[ServiceName] = ()
    ) -> TrustState:
        """Return the trust level of a class of actions, or the lowest level if the stored value cannot be read.

        Args:
            services: The services that a fix would change. The lowest level among them applies.
        """
        try:
            stored = await unit.values.get(_TRUST.of(world, action))
            limits = await self._list_limits(unit, action, world) if services else {}
        except ValidationError:
            return TrustState(level="observe", reason="The stored trust level cannot be read. Set it again.")
        standing = stored or TrustState(level=self.get_default_level(action, world), reason=DEFAULT_LEVEL)
        return min((standing, *(limits[service] for service in services if service in limits)), key=_rank)

    async def _list_limits(self, unit: Unit, action: ActionName, world: World) -> dict[ServiceName, TrustState]:
        """Return the highest level on each service where the action has failed, or where any fix is unverified."""
        unverified = await list_unverified_limits(unit) if world == "live" else {}
        lowered = await unit.values.get(_LOWERED.of(world, action)) or {}
        return unverified | {service: limit for service, limit in lowered.items() if limit.level != "auto"}

    def get_default_level(self, action: ActionName, world: World) -> TrustLevel:
        """Return the level at which a class of actions starts."""
        return self._rules[world].start[action]

    def require_possible_level(self, action: ActionName, level: TrustLevel) -> None:
        """Raise BeyondTrust if a level is above the highest one that a class of actions can have."""
        highest = get_highest_trust_level(action, self._catalogue)
        if TRUST_LEVELS.index(level) > TRUST_LEVELS.index(highest):
            raise BeyondTrust(
                f"{action} {explain_trust_cap(action, self._catalogue)}, so its level can be at most {highest!r}"
            )

    async def record_success(
        self,
        unit: Unit,
        incident: Incident,
        plan: Digest,
        action: ActionName,
        how: Agreement,
        by: str,
        reason: str,
        services: Collection[ServiceName] = (),
    ) -> TrustChange | None:
        """Count a plan's confirmed success towards a higher trust level, and return the resulting change.

        Return None if this kind of success does not count at the current level, or if the plan was already counted.
        If the level was lowered on the plan's `services`, the success counts towards raising it there.
        """
        world = incident.traits.world
        rules, standing = self._rules[world], await self.read_trust(unit, action, world)
        lowered = await unit.values.get(_LOWERED.of(world, action)) or {}
        own = {service: lowered[service] for service in services if service in lowered}
        before = min((standing, *own.values()), key=_rank)
        if how not in rules.counted or before.level not in COUNTS_AT[how]:
            return None
        after = before.apply_success(rules, get_highest_trust_level(action, self._catalogue))
        if before is standing:
            cause: Cause = "agreed" if after.level == before.level else "promoted"
            return await self._record_once(unit, incident, plan, action, cause, before, after, by, reason)
        if change := await self._record_once(unit, incident, plan, action, "agreed", standing, standing, by, reason):
            await unit.values.put(_LOWERED.of(world, action), lowered | dict.fromkeys(own, after))
        return change

    async def record_rejection(
        self, unit: Unit, incident: Incident, plan: Digest, action: ActionName, by: str, reason: str
    ) -> TrustChange | None:
        """Reset the count of successes because a person reported that a suggested plan was wrong.

        Each plan counts once.
        """
        before = await self.read_trust(unit, action, incident.traits.world)
        return await self._record_once(
            unit, incident, plan, action, "disagreed", before, before.reset_successes(), by, reason
        )

    async def record_failure(
        self,
        unit: Unit,
        incident: Incident,
        plan: Digest,
        action: ActionName,
        reason: str,
        services: Collection[ServiceName] = (),
        *,
        did_harm: bool = False,
    ) -> TrustChange:
        """Lower an action's level on the services where it has failed. Harm also takes `auto` from it everywhere.

        Each plan counts once. The result has the levels of the action as a whole.
        """
        key = f"trust/{incident.id}/{plan}/{action}/failed"
        recorded = await unit.ledger.get(key)
        if recorded is not None:
            return TrustChange.model_validate(recorded.payload)
        world = incident.traits.world
        limit = TrustState(level=self._rules[world].demoted_to, reason=reason)
        lowered = await unit.values.get(_LOWERED.of(world, action)) or {}
        await unit.values.put(_LOWERED.of(world, action), lowered | dict.fromkeys(services, limit))
        before = await self.read_trust(unit, action, world)
        after = before.lower_to("approve" if did_harm else before.level, reason)
        cause: Cause = "disagreed" if after.level == before.level else "demoted"
        change = _change(action, world, cause, before, after, "verification", reason, incident)
        await self._store(unit, key, after, change)
        return change

    async def put(
        self, unit: Unit, action: ActionName, world: World, level: TrustLevel, by: str, reason: str
    ) -> TrustChange:
        """Set the trust level of a class of actions manually. Unless that lowers it, it applies to every service.

        Raises:
            BeyondTrust: The level is `auto`, but actions of this class cannot be undone.
            ValueError: the name or the reason is missing.
        """
        if not by.strip() or not reason.strip():
            raise ValueError("give a name and a reason for the level: both are recorded")
        self.require_possible_level(action, level)
        before = await self.read_trust(unit, action, world)
        after = TrustState(level=level, reason=f"The level was set by {by.strip()}: {reason.strip()}")
        if _rank(after) >= _rank(before):
            await unit.values.delete(_LOWERED.of(world, action))
        change = _change(action, world, "set", before, after, by.strip(), reason.strip(), None)
        await self._store(unit, f"trust/set/{world}/{action}/{uuid4().hex}", after, change)
        return change

    async def record_backtest(
        self, unit: Unit, action: ActionName, world: World, agreements: int, harmed: bool, by: str, evidence: str
    ) -> TrustChange | None:
        """Update the trust level of a class of actions from the results of a confirmed backtest.

        The level is lowered if the action would have caused damage. Otherwise the backtest's successes count towards a
        higher level. Return None if nothing changes.
        """
        rules, before = self._rules[world], await self.read_trust(unit, action, world)
        if harmed:
            after = before.apply_failure(rules, evidence)
            cause: Cause = "disagreed" if after.level == before.level else "demoted"
        else:
            after = before.apply_backtest(agreements, rules, get_highest_trust_level(action, self._catalogue), evidence)
            cause = "agreed" if after.level == before.level else "promoted"
        if after == before:
            return None
        change = _change(action, world, cause, before, after, by, evidence, None)
        await self._store(unit, f"trust/backtest/{world}/{action}/{uuid4().hex}", after, change)
        return change

    async def rows(self, unit: Unit) -> tuple[TrustRow, ...]:
        """Return the trust level and recent changes of every class of actions, for live and demo incidents."""
        recent = await unit.ledger.recent("trust.changed", SHOWN_CHANGES)
        changes = [TrustChange.model_validate(event.payload) for event in recent]
        rows: list[TrustRow] = []
        for world in WORLDS:
            for action in get_args(ActionName):
                standing = await self.read_trust(unit, action, world)
                limits = await self._list_limits(unit, action, world)
                lower = {service: limit for service, limit in limits.items() if _rank(limit) < _rank(standing)}
                rows.append(
                    TrustRow(
                        action=action,
                        world=world,
                        level=standing.level,
                        highest=get_highest_trust_level(action, self._catalogue),
                        agreements=standing.agreements,
                        needed=self._rules[world].agreements,
                        reason=standing.reason,
                        history=tuple(c for c in changes if (c.action, c.world) == (action, world)),
                        services={service: ServiceTrust(**dict(limit)) for service, limit in lower.items()},
                    )
                )
        return tuple(rows)

    async def _record_once(
        self,
        unit: Unit,
        incident: Incident,
        plan: Digest,
        action: ActionName,
        cause: Cause,
        before: TrustState,
        after: TrustState,
        by: str,
        reason: str,
    ) -> TrustChange | None:
        """Record the trust change that results from a plan. It is recorded only once, even if the step is repeated."""
        key = f"trust/{incident.id}/{plan}"
        if await unit.ledger.get(key) is not None:
            return None
        change = _change(action, incident.traits.world, cause, before, after, by, reason, incident)
        await self._store(unit, key, after, change)
        return change

    async def _store(self, unit: Unit, key: str, standing: TrustState, change: TrustChange) -> None:
        await unit.values.put(_TRUST.of(change.world, change.action), standing)
        await unit.ledger.append(
            NewEvent(
                key=key,
                incident_id=INSTALLATION,
                kind="trust.changed",
                actor=change.by,
                clock="wall",
                occurred_at=change.at,
                payload=change.model_dump(mode="json"),
            )
        )


def _rank(state: TrustState) -> int:
    return TRUST_LEVELS.index(state.level)


def _change(
    action: ActionName,
    world: World,
    cause: Cause,
    before: TrustState,
    after: TrustState,
    by: str,
    reason: str,
    incident: Incident | None,
) -> TrustChange:
    return TrustChange(
        action=action,
        world=world,
        cause=cause,
        before=before.level,
        after=after.level,
        agreements=after.agreements,
        by=by,
        reason=reason,
        incident=None if incident is None else incident.id,
        at=datetime.now(UTC),
    )
