"""Summarises the telemetry of incidents in the background, one at a time and in a low-priority process."""

import asyncio
import contextlib
import logging
from collections.abc import Callable
from dataclasses import dataclass

from incident_commander.core.alert import SEVERITIES
from incident_commander.core.base import IncidentId
from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.diagnosis.telemetry_summary import TelemetrySummary
from incident_commander.core.marks import has_kind, mark_text
from incident_commander.core.store import Database, UnknownIncident
from incident_commander.core.telemetry import Gap, Observations
from incident_commander.fixes.agents.case import Case

from ..workers import Workers
from .making import summarise_case
from .storage import load_collected, store_summary

MAX_WAITING_CASES = 16
MAX_WAITING_RECORDS = 1_000_000
"""The number of series, log lines and spans that the waiting cases may hold in memory. One case may always wait."""
MAX_POSTPONED_SECONDS = 15.0
"""How long a summary waits for running investigations, with which it would compete while its case is being copied."""
MAX_SUMMARY_SECONDS = 600.0
_LOOK_SECONDS = 0.25
_IDLE_SECONDS = 90.0
"""How long the process stays alive without work. The first checks of an incident are about a minute apart."""
_FAILED = mark_text("summary_failed", "the telemetry could not be summarised")

_log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class _Request:
    case: Case
    diagnosis: Diagnosis | None

    @property
    def rank(self) -> tuple[bool, int]:
        """Real incidents come before demo incidents, and severe ones before others."""
        incident = self.case.incident
        return incident.traits.simulated, SEVERITIES.index(incident.severity)

    @property
    def records(self) -> int:
        seen = self.case.observations
        return sum(map(len, (seen.metrics, seen.discovered, seen.instances, seen.logs, seen.traces)))


class Summariser:
    """Makes and stores summaries while `run` is running. Otherwise it ignores all requests.

    The requests are held only in memory. If one is lost, the next check of its incident makes another.

    Args:
        is_busy: Returns whether incidents are being investigated.
    """

    def __init__(self, database: Database, is_busy: Callable[[], bool] = lambda: False) -> None:
        self._database, self._is_busy = database, is_busy
        self._workers = Workers(1, idle_seconds=_IDLE_SECONDS, patient=True)
        self._waiting: dict[IncidentId, _Request] = {}
        self._requested: asyncio.Event | None = None

    def request(self, case: Case, diagnosis: Diagnosis | None) -> None:
        """Queue a case instead of any earlier case of its incident. This returns at once."""
        if self._requested is None or not _has_telemetry(case.observations):
            return
        self._waiting[case.incident.id] = _Request(case, diagnosis)
        while len(self._waiting) > 1 and self._is_overfull():
            dropped = max(reversed(self._waiting), key=lambda each: self._waiting[each].rank)
            del self._waiting[dropped]
            _log.info("incident=<%s> | too many summaries are waiting, so this one is left to the next check", dropped)
        self._requested.set()

    async def run(self) -> None:
        """Work through the requests until the task is cancelled."""
        self._requested = requested = asyncio.Event()
        self._workers.open()
        try:
            while True:
                await requested.wait()
                await self._let_investigations_finish()
                while self._waiting:
                    first = min(self._waiting, key=lambda each: self._waiting[each].rank)
                    await self._summarise(self._waiting.pop(first))
                requested.clear()
        finally:
            self._requested = None
            self._waiting.clear()
            self._workers.close()

    def _is_overfull(self) -> bool:
        records = sum(each.records for each in self._waiting.values())
        return len(self._waiting) > MAX_WAITING_CASES or records > MAX_WAITING_RECORDS

    async def _let_investigations_finish(self) -> None:
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(MAX_POSTPONED_SECONDS):
                while self._is_busy():  # noqa: ASYNC110 - the queue of investigations has no event for this
                    await asyncio.sleep(_LOOK_SECONDS)

    async def _summarise(self, request: _Request) -> None:
        incident_id = request.case.incident.id
        async with self._database.read() as unit:
            earlier = await load_collected(unit, incident_id)
        try:
            async with asyncio.timeout(MAX_SUMMARY_SECONDS):
                summary = (await self._workers.run(summarise_case, request.case, request.diagnosis, earlier)).value
        except Exception as error:  # noqa: BLE001 - it is logged, and the page shows it as a gap
            _log.exception("incident=<%s> | its telemetry could not be summarised", incident_id)
            self._workers.close()  # The process may still be computing.
            self._workers.open()
            summary = _with_failure(earlier, request.case.observations, error)
        with contextlib.suppress(UnknownIncident):  # It was archived in the meantime.
            await store_summary(self._database, incident_id, summary)


def _has_telemetry(seen: Observations) -> bool:
    parts = (seen.metrics, seen.logs, seen.traces, seen.changes, seen.clusters, seen.accounts, seen.hosts)
    return any(parts) or any(each.series for each in seen.alerts)


def _with_failure(earlier: TelemetrySummary | None, seen: Observations, error: Exception) -> TelemetrySummary:
    """Return the earlier summary, or an empty one, with a gap that says why there is no newer one."""
    summary = earlier or TelemetrySummary(window=seen.window, onset=seen.onset_hint, is_partial=True)
    reason = f"{_FAILED} at the last check ({type(error).__name__})"
    gap = Gap(signal="details", reason=reason, remedy="see the log of Incident Commander")
    return summary.updated(
        {"gaps": (gap, *(each for each in summary.gaps if not has_kind(each.reason, "summary_failed")))}
    )
