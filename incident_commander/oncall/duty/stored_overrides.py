"""Reads and writes the overrides of on-call schedules in the caller's transaction."""

import secrets
from collections.abc import Iterable
from datetime import datetime, timedelta

from incident_commander.core.base import JsonObject
from incident_commander.core.oncall.override import Override
from incident_commander.core.store import Unit
from incident_commander.core.store.keys import ValueKey

MAX_OVERRIDES = 5000
"""The maximum number of current and future overrides, across all schedules."""
KEPT = timedelta(days=35)
"""How long an override is stored after its end, so that an exported shift that follows it keeps its start."""

_OVERRIDES = ValueKey("on-call overrides", dict[str, Override], exclude_none=True)


def generate_override_id() -> str:
    return f"ovr-{secrets.token_hex(6)}"


async def load_stored_overrides(unit: Unit) -> list[Override]:
    """Return the overrides, oldest first. They include those that ended recently."""
    return parse_stored_overrides(await read_overrides_text(unit))


async def read_overrides_text(unit: Unit) -> str:
    """Return the overrides as they are stored. Comparing two such texts is much cheaper than parsing one."""
    return await unit.values.document(_OVERRIDES) or "{}"


def parse_stored_overrides(text: str) -> list[Override]:
    """Parse the result of `read_overrides_text`."""
    return list(_OVERRIDES.parse(text).values())


def count_free_override_slots(overrides: Iterable[Override], now: datetime) -> int:
    """Return how many overrides can be added to these before the limit is reached."""
    return max(0, MAX_OVERRIDES - sum(each.ends_at > now for each in overrides))


async def store_overrides(unit: Unit, overrides: Iterable[Override], now: datetime) -> None:
    """Replace all overrides. Where they overlap, a later one takes precedence. The caller checks the limit.

    Every worker applies the change within a second of the commit.
    """
    kept = {each.id: each for each in overrides if each.ends_at > now - KEPT}
    await unit.values.put(_OVERRIDES, kept)


def build_override_payload(override: Override) -> JsonObject:
    """Return the payload of the ledger events `override.set` and `override.removed`."""
    return override.model_dump(mode="json", exclude_none=True, exclude={"reason"})  # The reason can be private.
