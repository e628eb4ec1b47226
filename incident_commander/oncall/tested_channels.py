"""Remembers whether each channel accepted its last test page, so that Setup can say who has been reached."""

from collections.abc import Mapping

from incident_commander.core.store import Unit
from incident_commander.core.store.keys import ValueKey

_ACCEPTED = ValueKey("channel tests", dict[str, bool])


async def read_channel_tests(unit: Unit) -> dict[str, bool]:
    """Return whether each channel accepted its last test page, by the channel's name."""
    return await unit.values.get(_ACCEPTED) or {}


async def record_channel_tests(unit: Unit, accepted: Mapping[str, bool]) -> None:
    """Store whether some channels accepted a test page."""
    await unit.values.put(_ACCEPTED, {**await read_channel_tests(unit), **accepted})
