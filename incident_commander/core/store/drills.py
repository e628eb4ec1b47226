"""Stores the latest drill."""

from datetime import datetime

from ..fixes.drill import Drill
from .keys import ValueKey
from .values import Values

LATEST_DRILL = ValueKey("drill", Drill)


async def read_latest_drill(values: Values, now: datetime) -> Drill | None:
    """Return the drill that is running or ran last, or None if there has been none."""
    drill = await values.get(LATEST_DRILL)
    return drill and drill.as_of(now)
