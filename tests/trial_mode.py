"""Turns trial mode on in a database, for tests of the parts that only read it."""

from datetime import timedelta

from incident_commander.core.oncall.trial_mode import TrialMode
from incident_commander.core.store.repositories.trial_mode import put_trial_mode


async def set_trial_mode(database, now, *, on=True):
    ends_at = now + timedelta(days=1)
    async with database.write() as unit:
        await put_trial_mode(
            unit, TrialMode(started_at=now, ends_at=ends_at, latest_end=ends_at, by="Ada", is_over=not on)
        )
