"""Stores trial mode as one value, which every worker reads before it pages or runs an action."""

import logging
from datetime import datetime

from pydantic import (
    ValidationError,
)

from incident_commander.core.oncall.trial_mode import TrialMode

from .. import Unit
from ..keys import ValueKey

_TRIAL_MODE = ValueKey("trial-mode", TrialMode)

log = logging.getLogger(__name__)


async def load_active_trial_mode(unit: Unit, now: datetime) -> TrialMode | None:
    """Return trial mode if it is on at this time, and None otherwise."""
    trial = await load_last_trial_mode(unit)
    return trial if trial is not None and trial.is_on(now) else None


async def load_last_trial_mode(unit: Unit) -> TrialMode | None:
    """Return the current or last period of trial mode. A value that cannot be read never turns paging off."""
    try:
        return await unit.values.get(_TRIAL_MODE)
    except ValidationError:
        log.error("the stored trial mode cannot be read, so it is treated as off")
        return None


async def put_trial_mode(unit: Unit, trial: TrialMode) -> None:
    """Store the current period of trial mode."""
    await unit.values.put(_TRIAL_MODE, trial)
