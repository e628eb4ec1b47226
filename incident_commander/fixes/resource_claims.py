"""Reserves a resource for one action at a time, among all workers.

A claim is stored, so it outlasts its worker, as the change that the worker has started does. It ends with its action.
If nobody finishes that action, it ends at a stated time.
"""

import hashlib
from collections.abc import Sequence
from datetime import datetime, timedelta

from incident_commander.core.base import UtcDatetime, Value
from incident_commander.core.store import Unit
from incident_commander.core.store.keys import KeyFamily, ValueKey

CLAIM_MARGIN = timedelta(minutes=2)
"""How long a claim outlasts its action's deadline. This covers a slow call, and a difference between clocks."""


class ResourceBusy(Exception):
    """Another action is changing the resource, or has changed it since it was read. Wait, and read it again."""


class _Claim(Value):
    execution_key: str
    until: UtcDatetime


_CLAIMS = KeyFamily("resource claim/{}", _Claim)


async def take_resources(
    unit: Unit, resources: Sequence[str], execution_key: str, read_at: datetime, deadline: datetime
) -> None:
    """Reserve resources for an action that is in the journal, or is added to it in this transaction.

    Args:
        read_at: When the action began to read the state that it relies on.

    Raises:
        ResourceBusy: Another action has had one of them at any time since `read_at`.
    """
    for resource in resources:
        claim = await unit.values.get(_build_key(resource))
        if claim and claim.execution_key != execution_key and await _lasts_beyond(unit, claim, read_at):
            raise ResourceBusy(f"the resource is reserved for the action {claim.execution_key!r}")
        await unit.values.put(_build_key(resource), _Claim(execution_key=execution_key, until=deadline + CLAIM_MARGIN))


async def has_claims(unit: Unit, resources: Sequence[str], execution_key: str, deadline: datetime) -> bool:
    """Return whether all resources are reserved for an action until well after its deadline."""
    for resource in resources:
        claim = await unit.values.get(_build_key(resource))
        if claim is None or claim.execution_key != execution_key or claim.until < deadline + CLAIM_MARGIN / 2:
            return False
    return True


async def _lasts_beyond(unit: Unit, claim: _Claim, moment: datetime) -> bool:
    execution = await unit.executions.find(claim.execution_key)
    if execution is None:  # Its call was refused, so it has changed nothing.
        return False
    return moment < (execution.receipt.completed_at if execution.receipt else claim.until)


def _build_key(resource: str) -> ValueKey[_Claim]:
    # Earlier versions named a webhook by its URL, which may contain a secret.
    return _CLAIMS.of(hashlib.sha256(resource.encode()).hexdigest())
