"""Processes the report of a CloudWatch alarm, which can be held back, have contributors, or end without `OK`."""

from collections.abc import Sequence
from dataclasses import replace
from datetime import datetime
from typing import Protocol

from incident_commander.core.alarm import AlarmReport
from incident_commander.core.alert import Alert
from incident_commander.core.reason_codes import ReasonCode
from incident_commander.core.store import StoredAlert, Unit

from ..alarms.contributors import list_firing_contributors, note_alarm_end, wait_for_contributors
from ..alarms.holds import AlarmHolds
from ..alarms.identity import get_report_time, is_new_firing
from .outcome import AlertOutcome
from .relations import GroupingSubject

_WAITS_FOR_CONTRIBUTORS = "This alarm watches several time series. It becomes an alert only if none of them reports."
_END_WAS_MISSED = "The alarm started firing again, so it had ended in between, although that was not reported."
_ALARM_WAS_DELETED = "The alarm was deleted, which does not show that the problem is over."
_ALARM_LACKS_DATA = "The alarm has insufficient data, which does not show that the problem is over."


class OrdinaryPlacement(Protocol):
    """What is done with any alert, once it is clear that it fires or has ended."""

    async def take_firing(self, new: GroupingSubject, known: Sequence[StoredAlert]) -> AlertOutcome: ...

    async def take_end(self, alert: Alert, known: Sequence[StoredAlert]) -> AlertOutcome: ...

    async def end(self, stored: StoredAlert, reason: str, code: ReasonCode = "") -> None: ...


class AlarmPlacement:
    """Decides which alerts an alarm's report starts or ends, within a transaction."""

    def __init__(self, unit: Unit, now: datetime, placement: OrdinaryPlacement) -> None:
        self._unit = unit
        self._now = now
        self._placement = placement
        self._holds = AlarmHolds(unit, now)

    async def take(self, new: GroupingSubject, report: AlarmReport, known: Sequence[StoredAlert]) -> AlertOutcome:
        """Process a report. `known` has the stored copies of its alert."""
        if new.alert.status == "firing":
            return await self._take_firing(new, report, known)
        return await self._take_end(new.alert, report, known)

    async def _take_firing(
        self, new: GroupingSubject, report: AlarmReport, known: Sequence[StoredAlert]
    ) -> AlertOutcome:
        """Process a firing CloudWatch alarm, which may be held back or may wait for its contributors."""
        alert = new.alert
        firing = next((stored for stored in known if stored.alert.status == "firing" and stored.incident_id), None)
        if firing is not None and is_new_firing(firing.alert, alert):
            # An acknowledgement of the earlier failure must not cover this one.
            await self._expire(firing, alert, _END_WAS_MISSED, await self._find_hold_end(firing.alert, report))
            firing, known = None, await self._unit.alerts.list_latest_copies(alert.fingerprint)
        await self._holds.take_firing(alert, report, is_repeated=firing is not None)
        may_wait = firing is None and report.has_contributors and not alert.contributor_of
        if may_wait and await wait_for_contributors(self._unit, alert, self._now):
            reason = _WAITS_FOR_CONTRIBUTORS
            return AlertOutcome(fingerprint=alert.fingerprint, incident_id=None, became="recorded", reason=reason)
        return await self._placement.take_firing(new, known)

    async def _take_end(self, ending: Alert, report: AlarmReport, known: Sequence[StoredAlert]) -> AlertOutcome:
        """End a CloudWatch alarm with its contributors and its holds, or end one contributor."""
        outcomes = [await self._end_copy(ending, report, known)]
        await note_alarm_end(self._unit, ending, self._now)
        if ending.contributor_of:
            return outcomes[0]
        holds, ended_at = await self._holds.list_of_alarm(report.identity), get_report_time(ending)
        # The event of an alarm that has no data does not always show that the alarm has contributors.
        may_have_contributors = report.has_contributors or ending.status == "expired"
        for stored in await list_firing_contributors(self._unit, report.fingerprint) if may_have_contributors else ():
            if get_report_time(stored.alert) <= ended_at:
                own = ending.updated({"fingerprint": stored.alert.fingerprint, "labels": {}})
                outcomes.append(await self._end_copy(own, report, [stored]))
        await self._holds.end(*(hold for hold in holds if hold.reported_at <= ended_at))
        outcome = next((outcome for outcome in outcomes if outcome.became == "resolved"), outcomes[0])
        return outcome.updated({"fingerprint": ending.fingerprint})

    async def _end_copy(self, ending: Alert, report: AlarmReport, known: Sequence[StoredAlert]) -> AlertOutcome:
        firing = next((stored for stored in known if stored.alert.status == "firing"), None)
        if firing is None:
            return await self._placement.take_end(ending, known)
        held_until = await self._find_hold_end(firing.alert, report)
        if ending.status == "expired":
            reason = _ALARM_WAS_DELETED if report.is_deleted else _ALARM_LACKS_DATA
            await self._expire(firing, ending, reason, held_until, "never_resolved")
            return AlertOutcome(
                fingerprint=ending.fingerprint, incident_id=firing.incident_id, became="resolved", reason=reason
            )
        if not ending.labels:
            told = {"status", "ends_at", "source", "received_at", "said_at"}
            ending = firing.alert.updated(ending.model_dump(include=told))
        return await self._placement.take_end(ending.updated({"waits_until": held_until}), known)

    async def _expire(
        self, firing: StoredAlert, news: Alert, reason: str, held_until: datetime | None, code: ReasonCode = ""
    ) -> None:
        at, waits_until = get_report_time(news), held_until or firing.alert.waits_until
        ended = firing.alert.updated({"ends_at": at, "said_at": at, "waits_until": waits_until})
        await self._placement.end(replace(firing, alert=ended), reason, code)

    async def _find_hold_end(self, alert: Alert, report: AlarmReport) -> datetime | None:
        hold = await self._holds.find_of_alert(alert, report)
        return hold.ends_at if hold else None
