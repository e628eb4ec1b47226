"""Stores risks as named values."""

from ..domain.risk import TrackedRisk
from .values import Values

_OPEN = "risk/open/"


async def open_risks(values: Values) -> list[TrackedRisk]:
    """Return the risks that have not been scored yet, the soonest first. Snoozed and dismissed ones are included."""
    stored = [await values.get(name) for name in await values.names(_OPEN)]
    return sorted((TrackedRisk.model_validate(each) for each in stored), key=lambda each: each.expected_at)


async def open_risk(values: Values, risk_id: str) -> TrackedRisk | None:
    """Return an open risk, or None if there is none with this ID."""
    stored = await values.get(_OPEN + risk_id)
    return None if stored is None else TrackedRisk.model_validate(stored)


async def put_risk(values: Values, risk: TrackedRisk) -> None:
    """Store an open risk."""
    await values.put(_OPEN + risk.id, risk.model_dump(mode="json"))
