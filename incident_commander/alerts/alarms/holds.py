"""Silences an alarm while CloudWatch holds it back with a mute rule or a suppressor alarm.

CloudWatch sends no event when a hold ends. So every hold has an end time, at which an alarm that is still firing pages
even if nothing else is heard. The events of the suppressor and readings of the alarm only move that time.
"""

import secrets
from datetime import datetime, timedelta

from incident_commander.core.alarm import (
    ALARM_ACCOUNT,
    AlarmIdentity,
    AlarmMute,
    AlarmReport,
    AlarmSuppression,
    MuteRuleIdentity,
    SuppressionPhase,
)
from incident_commander.core.alert import Alert
from incident_commander.core.base import Fingerprint, UtcDatetime, Value
from incident_commander.core.event import INSTALLATION
from incident_commander.core.fixes.manual import Silence
from incident_commander.core.oncall.matchers import LabelMatcher
from incident_commander.core.store import Unit
from incident_commander.core.store.keys import ValueKey
from incident_commander.core.store.manual_changes import record_manual_change

from .identity import compute_alarm_fingerprint, get_report_time

HOLDER = "CloudWatch"
"""The name that is shown as the author of a hold's silence."""

MAX_UNWATCHED_SUPPRESSION = timedelta(hours=1)
"""How long a suppressed alarm is held if the events of its suppressor do not arrive, and the alarm cannot be read."""

MAX_WATCHED_SUPPRESSION = timedelta(hours=24)
"""How long it is held after the suppressor's own event. The event with which the suppressor ends could be lost."""

RENEWED_WITHIN = timedelta(minutes=10)
"""How close to its end a hold is renewed, if a reading shows that the alarm is still suppressed."""

EVENT_DELAY = timedelta(seconds=5)
"""How long the event of a suppressor that fires at the very end of the wait period may take to arrive."""

MAX_HOLDS = 500
"""Any further alarm pages at once."""

_SUPPRESSION_REASONS: dict[SuppressionPhase, str] = {
    "wait": "This alarm is waiting to see whether {} fires.",
    "suppressor": "This alarm is suppressed while {} is firing.",
    "extension": "This alarm stays suppressed for its extension period, because {} was firing.",
}


class AlarmHold(Value):
    """A firing alarm that CloudWatch holds back.

    Attributes:
        id: The ID of its silence.
        watched_account: The account of the resource that the alarm watches.
        reported_at: The time of the alarm's event.
    """

    id: str
    alarm: AlarmIdentity
    watched_account: str
    reported_at: UtcDatetime
    starts_at: UtcDatetime
    mute: AlarmMute | None
    suppression: AlarmSuppression | None
    suppressed_until: UtcDatetime

    @property
    def ends_at(self) -> datetime:
        """When the alarm pages, unless it has cleared."""
        return max(self.mute.ends_at, self.suppressed_until) if self.mute else self.suppressed_until

    @property
    def reason(self) -> str:
        """A sentence that says why the alarm is held."""
        if self.mute and self.mute.ends_at >= self.suppressed_until:
            return f"This alarm is muted by the rule {self.mute.rule}."
        phase = self.suppression.phase if self.suppression else "suppressor"
        suppressor = self.suppression.suppressor if self.suppression else None
        return _SUPPRESSION_REASONS[phase].format(f"the alarm {suppressor.name}" if suppressor else "its suppressor")

    @property
    def silence(self) -> Silence:
        """The silence that covers the alarm and its contributors."""
        alarm = self.alarm
        labels = {"alertname": alarm.name, "account": self.watched_account, "region": alarm.region}
        if self.watched_account != alarm.account:
            labels[ALARM_ACCOUNT] = alarm.account
        return Silence(
            id=self.id,
            matchers=tuple(str(LabelMatcher(name, "=", value)) for name, value in labels.items()),
            patterns=True,
            starts_at=self.starts_at,
            ends_at=self.ends_at,
            by=HOLDER,
            reason=f"{self.reason} It pages if it is still firing when this silence ends.",
        )

    def enter_phase(self, phase: SuppressionPhase, until: datetime) -> AlarmHold:
        """Return the hold in another phase of its suppression."""
        suppression = self.suppression and self.suppression.updated({"phase": phase})
        return self.updated({"suppression": suppression, "suppressed_until": until})

    def follow_suppressor(self, suppressor: Alert, now: datetime) -> AlarmHold:
        """Return the hold after an event of its suppressor."""
        if suppressor.status == "firing":
            return self.enter_phase("suppressor", now + MAX_WATCHED_SUPPRESSION)
        if self.suppression is None or self.suppression.phase != "suppressor":
            return self
        extension = timedelta(seconds=self.suppression.extension_seconds)
        return self.enter_phase("extension", get_report_time(suppressor) + extension)

    def follow_reading(self, phase: SuppressionPhase | None, now: datetime) -> AlarmHold:
        """Return the hold after a reading which shows that the alarm is firing, and in which phase it is suppressed."""
        if self.suppression is None:
            return self
        if phase is None:
            return self.updated({"suppressed_until": min(self.suppressed_until, now)})
        if phase == "suppressor":
            is_ending = self.suppressed_until < now + RENEWED_WITHIN
            return self.enter_phase(phase, now + MAX_UNWATCHED_SUPPRESSION if is_ending else self.suppressed_until)
        if phase == "extension" and self.suppression.phase != phase:
            return self.enter_phase(phase, now + timedelta(seconds=self.suppression.extension_seconds))
        return self


_HOLDS = ValueKey("alarm holds", dict[str, AlarmHold])


async def list_alarm_holds(unit: Unit, now: datetime) -> list[AlarmHold]:
    """Return the holds that have not ended."""
    return [hold for hold in (await unit.values.get(_HOLDS) or {}).values() if hold.ends_at > now]


class AlarmHolds:
    """Starts, moves and ends holds within one transaction."""

    def __init__(self, unit: Unit, now: datetime) -> None:
        self._unit, self._now = unit, now
        self._holds: dict[str, AlarmHold] | None = None

    async def find(self, hold_id: str) -> AlarmHold | None:
        """Return the hold with this ID, or None if it has ended."""
        return (await self._load()).get(hold_id)

    async def list_of_alarm(self, alarm: AlarmIdentity) -> list[AlarmHold]:
        """Return the holds of an alarm, one for each account in which it is firing."""
        return [hold for hold in (await self._load()).values() if hold.alarm == alarm]

    async def find_of_alert(self, alert: Alert, report: AlarmReport) -> AlarmHold | None:
        """Return the hold that covers an alarm or one of its contributors, or None if there is none."""
        holds, account = await self.list_of_alarm(report.identity), _get_watched_account(alert, report)
        return next((hold for hold in holds if hold.watched_account == account), None)

    async def take_firing(self, alert: Alert, report: AlarmReport, *, is_repeated: bool) -> None:
        """Hold back or release a firing alarm, as its message says. A repeated message never starts a hold."""
        if report.mute is None and report.suppression is None:
            holds = await self.list_of_alarm(report.identity)
            await self.end(*(hold for hold in holds if hold.reported_at <= get_report_time(alert)))
            return
        earlier = await self.find_of_alert(alert, report)
        if earlier is None and (is_repeated or len(await self._load()) >= MAX_HOLDS):
            return
        if earlier is None or earlier.reported_at < get_report_time(alert):
            hold = await self._create(alert, report)
            await self.save(hold.updated({"id": earlier.id, "starts_at": earlier.starts_at}) if earlier else hold)

    async def follow_suppressor(self, alert: Alert, report: AlarmReport) -> None:
        """Move the end of the holds whose suppressor has changed its state."""
        for hold in tuple((await self._load()).values()):
            is_its_suppressor = hold.suppression is not None and hold.suppression.suppressor == report.identity
            if is_its_suppressor and not alert.contributor_of and _is_news(hold, alert):
                await self.save(hold.follow_suppressor(alert, self._now))

    async def unmute(self, rule: MuteRuleIdentity) -> None:
        """Remove a deleted mute rule from the holds. An alarm that is also suppressed stays held."""
        for hold in tuple((await self._load()).values()):
            is_in_place = (hold.alarm.account, hold.alarm.region) == (rule.account, rule.region)
            if is_in_place and hold.mute and hold.mute.rule == rule.name:
                await self.save(hold.updated({"mute": None}))

    async def save(self, hold: AlarmHold) -> None:
        """Store a new or changed hold. If its end has passed, end it."""
        holds = await self._load()
        if hold.ends_at <= self._now:
            await self.end(hold)
        elif holds.get(hold.id) != hold:
            holds[hold.id] = hold
            await self._unit.values.put(_HOLDS, holds)
            payload = hold.silence.model_dump(mode="json")
            await record_manual_change(self._unit, INSTALLATION, "silence.set", HOLDER, payload)

    async def end(self, *ending: AlarmHold, by: str = HOLDER) -> None:
        """End holds, so that their alarms page if they are firing."""
        holds = await self._load()
        for hold in ending:
            if (stored := holds.pop(hold.id, None)) is not None:
                await self._unit.values.put(_HOLDS, holds)
                payload = stored.silence.model_dump(mode="json")
                await record_manual_change(self._unit, INSTALLATION, "silence.ended", by, payload)

    async def _create(self, alert: Alert, report: AlarmReport) -> AlarmHold:
        reported_at, suppression = get_report_time(alert), report.suppression
        # The suppression of an alarm that was found firing has been read just now, however old its state is.
        starts_at = self._now if alert.was_already_firing else min(reported_at, self._now)
        hold = AlarmHold(
            id=f"sil-{secrets.token_hex(6)}",
            alarm=report.identity,
            watched_account=_get_watched_account(alert, report),
            reported_at=reported_at,
            starts_at=starts_at,
            mute=report.mute,
            suppression=suppression,
            suppressed_until=starts_at + _estimate_duration(suppression) if suppression else starts_at,
        )
        if suppression is None or suppression.suppressor is None:
            return hold
        # The events of the two alarms can arrive in either order.
        suppressor = await self._find_latest(compute_alarm_fingerprint(suppression.suppressor))
        return hold.follow_suppressor(suppressor, self._now) if suppressor and _is_news(hold, suppressor) else hold

    async def _find_latest(self, fingerprint: Fingerprint) -> Alert | None:
        copies = await self._unit.alerts.list_latest_copies(fingerprint)
        verified = (stored.alert for stored in copies if not stored.alert.is_unverified)
        return max(verified, key=get_report_time, default=None)

    async def _load(self) -> dict[str, AlarmHold]:
        if self._holds is None:
            self._holds = {hold.id: hold for hold in await list_alarm_holds(self._unit, self._now)}
        return self._holds


def _get_watched_account(alert: Alert, report: AlarmReport) -> str:
    return alert.as_sent.labels.get("account", report.identity.account)


def _estimate_duration(suppression: AlarmSuppression) -> timedelta:
    """Return how long a suppression is assumed to last if nothing else is heard."""
    if suppression.phase == "wait":
        return timedelta(seconds=suppression.wait_seconds) + EVENT_DELAY
    if suppression.phase == "extension":
        return timedelta(seconds=suppression.extension_seconds)
    return MAX_UNWATCHED_SUPPRESSION


def _is_news(hold: AlarmHold, suppressor: Alert) -> bool:
    """Return whether an event of the suppressor is later than the alarm's, or else agrees that it is firing."""
    is_suppressing = hold.suppression is not None and hold.suppression.phase == "suppressor"
    return get_report_time(suppressor) >= hold.reported_at or (is_suppressing and suppressor.status == "firing")
