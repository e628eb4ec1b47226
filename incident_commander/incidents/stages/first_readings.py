"""Lets the first stages of a new incident share one reading of its telemetry, because the first page waits."""

import asyncio
from collections.abc import Iterable

from incident_commander.core.alert import Alert
from incident_commander.core.base import IncidentId
from incident_commander.fixes.agents.case import Case

from ..readings import SharedReading
from ..stage_context import StageContext

KEEP_SECONDS = 2.0
"""How long a reading is reused after it has ended. Hardly any new telemetry arrives in this time."""
_SHARING_STAGES = ("detect", "diagnose", "predict", "propose")
"""The vote always has its own reading."""

_AlertStates = set[tuple[str, str]]


class FirstReadings:
    """The telemetry that has just been read for the first investigations of real incidents."""

    def __init__(self) -> None:
        self._readings: dict[IncidentId, tuple[_AlertStates, SharedReading]] = {}

    def keep(self, context: StageContext, case: Case) -> None:
        """Offer the telemetry that a stage has read to the following stages."""
        if _shares_reading(context) and not context.record.hints:  # A hint can remove changes from a case.
            reading = SharedReading(case.now, case.observations, case.impact)
            self._readings[context.incident.id] = _list_states(case.alerts), reading
            asyncio.get_running_loop().call_later(KEEP_SECONDS, self._readings.pop, context.incident.id, None)

    async def find(self, context: StageContext) -> SharedReading | None:
        """Return an earlier stage's reading, unless the alerts have changed, which determine what is read."""
        if not _shares_reading(context) or context.incident.id not in self._readings:
            return None
        states, reading = self._readings[context.incident.id]
        return reading if states == _list_states(await context.alerts()) else None


def _shares_reading(context: StageContext) -> bool:
    return context.incident.traits.followed_up and context.round == 1 and context.stage in _SHARING_STAGES


def _list_states(alerts: Iterable[Alert]) -> _AlertStates:
    return {(alert.fingerprint, alert.status) for alert in alerts}
