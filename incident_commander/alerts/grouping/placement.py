"""Processes one alert within a transaction.

The alert opens, joins or updates an incident, or is marked as resolved.
"""

import secrets
from collections.abc import AsyncIterator, Sequence
from dataclasses import replace
from datetime import timedelta

from incident_commander.core.alert import FORMER_SERVICE, SEVERITIES, Alert, AlertSource, is_mere_warning, is_worse
from incident_commander.core.base import Fingerprint, IncidentId, JsonObject
from incident_commander.core.fixes.self_test import SELF_TEST_NAME, SELF_TEST_TITLE, SelfTest
from incident_commander.core.incident import ACKNOWLEDGER, SILENCE_AFTER_CLOSE, Incident
from incident_commander.core.oncall.notification import IncidentEscalations
from incident_commander.core.reason_codes import ReasonCode
from incident_commander.core.store import EndpointReport, StoredAlert, Unit
from incident_commander.core.store.drills import LATEST_SELF_TEST

from ..alarms.holds import AlarmHolds
from ..declared import may_reopen
from ..grafana_oncall.unmatched import GROUP_BY_REMEDY, count_resolution
from ..heartbeats import classify_control_alert, is_trial, take_heartbeat
from ..naming.known_names import keep_stored_service_name, remove_replaced_service_label, select_sent_labels
from ..parsing.labels import compute_family_fingerprint, compute_fingerprint, compute_legacy_fingerprint
from ..senders import identify_alert_sender, identify_resolving_sender
from ..words.severity import has_assumed_severity
from .alarm_placement import AlarmPlacement
from .correlation import COMES_AND_GOES, COMES_AND_GOES_WITHIN, IncidentMatch, format_time_gap
from .events import AlertEvents, GroupingContext
from .late_alerts import add_backlog_wait
from .matching import Grouping, RuleMatches, identify_alert_subject
from .merging import explain_outdated_alert, merge_with_stored_alert
from .outcome import AlertOutcome
from .recognition import (
    find_other_resolved_alerts,
    find_resolved_integration_alerts,
    find_route_copies,
    find_stored_fingerprint,
    may_have_route_copies,
)
from .relations import GroupingSubject
from .start import Onset, compute_incident_start, move_incident_start
from .titles import build_unique_title
from .unverified import compute_verified_fields, has_begun_again, limit_repetition

HEARD_BEFORE_END = timedelta(minutes=1)
"""How long before an alert's end time its sender may fall silent without preventing the alert from expiring.

A sender that fell silent earlier may be down, so the status of its alerts is unknown.
"""

TRIAL_LASTS = timedelta(minutes=5)
"""How long a test alert fires."""


_SAME_ALERT = "The same alert fired again."
_NOW_VERIFIED = "A known sender has now reported this alert, so it continues in another incident."
_BEGAN_AGAIN = "This alert is firing again. Its earlier resolution was refused, because the sender was not known."


class AlertPlacement:
    """Processes the alerts of one environment within a transaction."""

    def __init__(self, unit: Unit, context: GroupingContext, matches: RuleMatches | None = None) -> None:
        self._unit = unit
        self._context = context
        self._events = AlertEvents(unit, context)
        self._grouping = Grouping(unit, context.run, context.traits, context.paths, matches)

    def read(self, sent: Alert) -> GroupingSubject:
        """Mask an alert, identify what it is about, and convert its times to the incident's clock."""
        alert = self._unit.masked_values.mask(sent)
        if not self._context.traits.own_monitoring:  # A demo's alarm must not hold back or release a real one.
            alert = alert.updated({"alarm": None})
        return identify_alert_subject(remove_replaced_service_label(self._on_clock(alert)), self._context.paths)

    async def prefetch(self, subjects: Sequence[GroupingSubject]) -> None:
        """Load the data that is needed to process these alerts, using only a few queries."""
        await self._unit.alerts.prefetch(one for new in subjects for one in _possible_fingerprints(new.alert))
        may_open = await self._grouping.prefetch([new for new in subjects if new.alert.status == "firing"])
        titles = [await build_unique_title(new.alert, new.about, _never_taken) for new in may_open]
        await self._unit.incidents.read_titles(titles)

    async def take(self, new: GroupingSubject) -> AlertOutcome:
        alert = new.alert
        if self._context.traits.own_monitoring and not (alert.is_declared or alert.is_unverified):
            await self._unit.senders.heard(identify_alert_sender(alert), self._context.now)
        if not alert.is_unverified and (test := await _find_self_test(self._unit, alert)):
            return await self._take_self_test_alarm(new, test)
        alert, known = await self._recognise(alert)
        if alert is not new.alert:
            new = replace(new, alert=alert)
        if late := explain_outdated_alert(known, alert):
            standing = next((stored.incident_id for stored in known if stored.incident_id), None)
            return AlertOutcome(fingerprint=alert.fingerprint, incident_id=standing, became="recorded", reason=late)
        if alert.is_unverified:
            return await self._take_unverified(new, known)
        if alert.alarm is not None:
            await AlarmHolds(self._unit, self._context.now).follow_suppressor(alert, alert.alarm)
        if (kind := classify_control_alert(alert)) and not any(stored.incident_id for stored in known):
            stopped = await take_heartbeat(self._unit, alert, self._context.now) if kind == "heartbeat" else None
            return await self.place(stored) if (stored := stopped) else await self._record_only(alert, known)
        return await self._apply_status(replace(new, alert=add_backlog_wait(alert, known, self._context.now)), known)

    async def _apply_status(self, new: GroupingSubject, known: Sequence[StoredAlert]) -> AlertOutcome:
        alert = new.alert
        if alert.alarm is not None:
            return await AlarmPlacement(self._unit, self._context.now, self).take(new, alert.alarm, known)
        return await (self.take_firing(new, known) if alert.status == "firing" else self._resolves(alert, known))

    async def _take_unverified(self, new: GroupingSubject, known: Sequence[StoredAlert]) -> AlertOutcome:
        """Process an alert whose sender may only start alerts. A heartbeat would keep another alert from starting."""
        alert = new.alert.updated({"said_at": None})  # It would make the messages of known senders look outdated.
        kind = None if any(stored.incident_id for stored in known) else classify_control_alert(alert)
        if alert.status == "firing" and kind is None:
            return await self.take_firing(replace(new, alert=alert), known)
        if alert.status == "firing" and kind == "silent":
            return await self._record_only(alert, known)
        recognition = alert.as_sent.recognition
        others = await find_other_resolved_alerts(self._unit, recognition, known) if recognition else []
        for stored in (*known, *others):
            if stored.alert.status == "firing" and stored.incident_id is not None:
                claimed = stored.alert.updated({"has_unverified_end": True})
                await self._unit.alerts.save(claimed, stored.incident_id, stored.doors)
        reason = "Only a known sender may end an alert or send a heartbeat."
        return AlertOutcome(fingerprint=alert.fingerprint, incident_id=None, became="refused", reason=reason)

    async def _take_self_test_alarm(self, new: GroupingSubject, test: SelfTest) -> AlertOutcome:
        """Keep the alarm of a self-test in an incident of its own. At any other time, it needs no response."""
        # The fingerprints of all senders are hexadecimal, so no other alert can update or resolve this one.
        alert = new.alert.updated({"fingerprint": Fingerprint(test.id), "severity": "high", "assumes_severity": False})
        known = await self._unit.alerts.list_latest_copies(alert.fingerprint)
        is_current = alert.alarm_arn == test.alarm and test.is_running and alert.starts_at >= test.started_at
        if not is_current or alert.status == "expired" or explain_outdated_alert(known, alert):
            reason = "This message is from the self-test's alarm, but it does not belong to a running self-test."
            return AlertOutcome(fingerprint=alert.fingerprint, incident_id=None, became="recorded", reason=reason)
        if alert.status != "firing":
            return await self.take_end(alert, known)
        new, incident = replace(new, alert=alert), await self._unit.incidents.find(test.id)
        if incident is None:
            return await self._open(new, "This is the alarm of the self-test.", test=test)
        if incident.ended_at is None:
            return await self._again(alert, known[0], incident)
        return await self._join(new, incident, _SAME_ALERT, known[0], after_end=COMES_AND_GOES)

    async def place(self, alert: Alert) -> AlertOutcome:
        """Process an internally created alert, whose times are already on the incident's clock."""
        alert = self._unit.masked_values.mask(alert)
        new, known = (
            identify_alert_subject(alert, self._context.paths),
            await self._unit.alerts.list_latest_copies(alert.fingerprint),
        )
        return await (self.take_firing(new, known) if alert.status == "firing" else self.take_end(new.alert, known))

    async def _recognise(self, alert: Alert) -> tuple[Alert, Sequence[StoredAlert]]:
        """Return an alert with the fingerprint under which it is stored, and its stored copies."""
        if (recognition := alert.as_sent.recognition) is not None:
            alert = alert.updated({"fingerprint": await find_stored_fingerprint(self._unit, recognition)})
        known = await self._known(alert)
        return (alert.updated({"fingerprint": known[0].alert.fingerprint}) if known else alert), known

    async def _known(self, alert: Alert) -> Sequence[StoredAlert]:
        """Return the stored copies of an alert, including copies stored under an earlier version's fingerprint."""
        for before in alert.earlier_fingerprints:
            if await find_firing_alert(self._unit, before):
                return await self._unit.alerts.list_latest_copies(before)
        known = await self._unit.alerts.list_latest_copies(alert.fingerprint)
        if known:
            return known
        sent = select_sent_labels(alert.as_sent)
        earlier = compute_legacy_fingerprint(sent)
        if alert.fingerprint == earlier or alert.fingerprint != compute_fingerprint(sent):
            return ()
        return await self._unit.alerts.list_latest_copies(earlier)

    async def _record_only(self, alert: Alert, known: Sequence[StoredAlert]) -> AlertOutcome:
        """Store an alert that only monitors or controls the alerting system, without opening an incident."""
        stored = next(iter(known), None)
        await self._unit.alerts.save(alert, None, merge_with_stored_alert(stored, alert).reports if stored else ())
        reason = "This alert only monitors or controls alerting, so it needs no response."
        return AlertOutcome(fingerprint=alert.fingerprint, incident_id=None, became="recorded", reason=reason)

    async def acknowledge(self, fingerprint: Fingerprint, source: AlertSource, by: str = "") -> IncidentId | None:
        """Acknowledge a firing alert and its incident. `by` is the person who acknowledged the alert, if known."""
        stored = await find_firing_alert(self._unit, fingerprint)
        if stored is None or stored.incident_id is None:
            return None
        alert = stored.alert
        payload: JsonObject = {
            "name": alert.name,
            "service": alert.service or "",
            "severity": alert.severity,
            "source": source,
            "fingerprint": fingerprint,
            "reason": f"The alert was acknowledged by {by}." if by else f"The alert was acknowledged in {source}.",
            **({"by": by} if by else {}),
        }
        # Once each time it fires, because senders may deliver more than once.
        key = f"{stored.incident_id}/alert.acknowledged/{fingerprint}/{alert.starts_at.isoformat()}"
        if await self._unit.ledger.get(key) is None:
            incident = await self._unit.incidents.get(stored.incident_id)
            await self._unit.incidents.update(incident.updated({"taken_by": by or ACKNOWLEDGER}))
            self._events.append(key, "alert.acknowledged", stored.incident_id, payload)
        return stored.incident_id

    async def expire(self, stored: StoredAlert) -> None:
        """Mark an alert that is no longer being sent as expired.

        If the sender has stopped sending anything at all, the alert keeps firing, because its real status is unknown.
        """
        if self._context.traits.own_monitoring and not is_trial(stored.alert) and await self._is_without_news(stored):
            return
        await self.end(stored, "The alert was not sent again before its end time.")

    async def end(self, stored: StoredAlert, reason: str, code: ReasonCode = "") -> None:
        """Mark an alert as expired, and record the reason on its incident's timeline."""
        alert = stored.alert.model_copy(update={"status": "expired"})
        reports = tuple(report.model_copy(update={"status": "expired"}) for report in stored.doors)
        await self._unit.alerts.save(alert, stored.incident_id, reports)
        if stored.incident_id is not None:
            self._events.record("alert.expired", stored.incident_id, alert, reports, reason, code=code)

    async def _is_without_news(self, stored: StoredAlert) -> bool:
        """Return whether an alert's sender has been silent since shortly before the alert's end time.

        If so, also record the sender's silence on the incident's timeline.
        """
        sender, ends_at = identify_alert_sender(stored.alert), stored.alert.ends_at
        heard_at = await self._unit.senders.heard_at(sender)
        if ends_at is None or (heard_at is not None and heard_at >= ends_at - HEARD_BEFORE_END):
            return False
        incident = await self._unit.incidents.get(stored.incident_id) if stored.incident_id else None
        since = heard_at or max(report.last_received_at for report in stored.doors)
        if incident is not None and incident.no_news_since is None:
            await self._unit.incidents.update(incident.model_copy(update={"no_news_since": since}))
            self._events.record_silent_sender(incident.id, sender, since)
        return True

    def _on_clock(self, sent: Alert) -> Alert:
        """Convert an alert's times to the incident's clock.

        A Prometheus alert is marked as resolved if its end time has passed.
        """
        translate = self._context.clock.translate
        ends_at = translate(sent.ends_at) if sent.ends_at is not None else None
        if ends_at is None and sent.status == "firing" and is_trial(sent):
            ends_at = self._context.now + TRIAL_LASTS
        over = sent.source == "prometheus" and ends_at is not None and ends_at <= self._context.now
        # A firing alert from Alertmanager has a past end only if clocks disagree: its status counts, not the time.
        stale = sent.source != "prometheus" and sent.status == "firing" and ends_at and ends_at <= self._context.now
        return sent.updated(
            {
                "starts_at": translate(sent.starts_at),
                "ends_at": None if stale else ends_at,
                "status": "resolved" if over else sent.status,
            }
        )

    async def take_firing(self, new: GroupingSubject, known: Sequence[StoredAlert]) -> AlertOutcome:
        """Continue a firing alert in its incident, or else let it join or open one. `known` has its stored copies."""
        alert, before = new.alert, ""
        came_back: tuple[StoredAlert, Incident] | None = None
        async for stored, incident in self._list_continued_copies(alert, known):
            if why := self._ends_silence(stored, incident, alert):
                repeated = replace(new, alert=limit_repetition(stored.alert, alert))
                return await self._join(repeated, incident, _SAME_ALERT, stored, after_end=why)
            if await self._goes_on(stored, incident, alert):
                return await self._again(alert, stored, incident)
            if stored.alert.status == "firing" and self._context.traits.followed_up:
                await self.end(
                    stored,
                    ("The alert started again after its incident was closed, so the earlier occurrence had ended."),
                )
            if came_back is None and self._comes_and_goes(incident, alert):
                came_back = stored, incident
            before = before or (
                f"It fired before in {incident.id}, which is {incident.status}, so this is a new occurrence."
            )
        match = await self._grouping.match(new)
        if came_back is not None and not _takes_precedence(match, came_back[1]):
            return await self._join(new, came_back[1], _SAME_ALERT, came_back[0], after_end=COMES_AND_GOES)
        first = match.reason if match else "This alert opened the incident."
        reason = " ".join(part for part in (first, before, self._context.note) if part)
        if match is None:
            return await self._open(new, reason)
        return await self._join(new, match.incident, reason, after_end=match.after_end)

    async def _list_continued_copies(
        self, alert: Alert, known: Sequence[StoredAlert]
    ) -> AsyncIterator[tuple[StoredAlert, Incident]]:
        """Yield the stored copies that a firing alert may continue, with their incidents. End any that it replaces."""
        for stored in (*known, *await self._unit.alerts.list_reopened_copies(alert.fingerprint)):
            if stored.incident_id is None:
                continue
            incident, is_firing = await self._unit.incidents.get(stored.incident_id), stored.alert.status == "firing"
            if incident.ended_at is not None and has_begun_again(stored, alert):
                await self.end(stored, _BEGAN_AGAIN)
            elif alert.is_unverified == incident.is_unverified or (alert.is_unverified and is_firing):
                yield stored, incident
            elif is_firing and (verified := await self._verify(incident, alert)):
                yield stored, verified
            elif is_firing:
                await self.end(stored, _NOW_VERIFIED)

    async def _verify(self, incident: Incident, alert: Alert) -> Incident | None:
        """Mark an open, unverified incident as verified if it says no more than this verified alert, and return it."""
        is_alone = (await self._unit.alerts.counts((incident.id,)))[incident.id].total == 1
        is_same = incident.severity == alert.severity and set(incident.services) <= {alert.service}
        if incident.ended_at is not None or not (is_alone and is_same):
            return None
        verified = incident.updated({"is_unverified": False})
        await self._unit.incidents.update(verified)
        return verified

    async def _goes_on(self, stored: StoredAlert, incident: Incident, alert: Alert) -> bool:
        """Return whether a firing alert still belongs to its incident, rather than being a new occurrence."""
        if incident.ended_at is None:
            return True
        if incident.status == "escalated" and await self._unit.alerts.any_firing(incident.id):
            # Earlier versions ended an incident as soon as it was escalated to a person.
            return True
        return _is_as_closed(stored, incident, alert)

    def _ends_silence(self, stored: StoredAlert, incident: Incident, alert: Alert) -> str:
        """Return why an alert should reopen an incident that a person closed while the alert was firing.

        Return an empty string if the incident should stay closed.
        """
        closed_at = incident.ended_at if incident.status == "closed" and self._context.traits.followed_up else None
        if closed_at is None or not _is_as_closed(stored, incident, alert):
            return ""
        if SEVERITIES.index(alert.severity) < SEVERITIES.index(stored.alert.severity):
            return f"Its severity rose from {stored.alert.severity} to {alert.severity}."
        silenced_until = incident.silenced_until or closed_at + SILENCE_AFTER_CLOSE
        return (
            "The silence that was set when the incident was closed has ended."
            if silenced_until <= self._context.now
            else ""
        )

    def _comes_and_goes(self, incident: Incident, alert: Alert) -> bool:
        """Return whether an alert fired again so soon after its incident ended that the incident should be reopened."""
        ended_at = incident.ended_at
        return (
            self._context.traits.followed_up
            and ended_at is not None
            and alert.is_unverified == incident.is_unverified
            and alert.starts_at <= ended_at + COMES_AND_GOES_WITHIN
            and may_reopen(alert, incident)
        )

    async def _resolves(self, alert: Alert, known: Sequence[StoredAlert]) -> AlertOutcome:
        """Resolve the stored alerts that a resolution message refers to."""
        recognition = alert.as_sent.recognition
        others = await find_other_resolved_alerts(self._unit, recognition, known) if recognition else []
        if may_have_route_copies(alert):
            others = await find_resolved_integration_alerts(self._unit, alert)
        is_known = any(stored.alert.status == "firing" for stored in known)
        outcomes = [await self.take_end(alert, known)] if is_known or not others else []
        for stored in others:
            # Without labels, the resolution leaves the stored details as they are.
            own = {"fingerprint": stored.alert.fingerprint, "severity": stored.alert.severity}
            outcomes.append(await self.take_end(alert.updated({**own, "labels": {}}), [stored]))
        is_matched = outcomes[0].incident_id is not None
        if may_have_route_copies(alert) and await count_resolution(
            self._unit, alert, is_matched=is_matched, is_new=not known
        ):
            # This sender does not count as one that resolves its alerts, so they can still expire.
            return outcomes[0].updated({"reason": f"{outcomes[0].reason} {GROUP_BY_REMEDY}"})
        if alert.source == "generic" and self._context.traits.own_monitoring:
            for each in (alert, *(stored.alert for stored in (*known[:1], *others))):
                await self._unit.senders.note_resolution(identify_resolving_sender(each))
        return outcomes[0]

    async def take_end(self, alert: Alert, known: Sequence[StoredAlert]) -> AlertOutcome:
        """Store the end of an alert, and record it on its incident's timeline if it was firing."""
        firing = next((stored for stored in known if stored.alert.status == "firing"), None)
        stored = firing or next(iter(known), None)
        if stored is None:
            reason = "This alert was never received as firing."
            await self._unit.alerts.save(alert, None)
            return AlertOutcome(fingerprint=alert.fingerprint, incident_id=None, became="recorded", reason=reason)
        if alert.severity != stored.alert.severity and has_assumed_severity(alert):
            # A resolution does not have to repeat the severity.
            alert = alert.updated({"severity": stored.alert.severity, "assumes_severity": False})
        merged = merge_with_stored_alert(stored, keep_stored_service_name(alert, stored.alert))
        if firing is None:
            # Already over: the delivery is counted, and the first end is kept. Any earlier message is now outdated.
            counted = stored.alert.updated({"said_at": alert.said_at or stored.alert.said_at})
            await self._unit.alerts.save(counted, stored.incident_id, merged.reports)
            reason = f"The alert was already {stored.alert.status}."
            return AlertOutcome(
                fingerprint=alert.fingerprint, incident_id=stored.incident_id, became="recorded", reason=reason
            )
        await self._unit.alerts.save(merged.alert, stored.incident_id, merged.reports)
        reason = f"The alert was resolved {'by its sender' if alert.source == 'generic' else f'in {alert.source}'}."
        if stored.incident_id is not None:
            self._events.record(
                "alert.resolved", stored.incident_id, merged.alert, merged.reports, reason, source=alert.source
            )
            await self._widen(await self._unit.incidents.get(stored.incident_id), alert)
        return AlertOutcome(
            fingerprint=alert.fingerprint, incident_id=stored.incident_id, became="resolved", reason=reason
        )

    async def regroup(
        self, stored: StoredAlert, into: Incident | None, reason: str, code: ReasonCode = "", holder: str = ""
    ) -> IncidentId:
        """Add an alert to `into` after its removal from another incident. If `into` is None, open a new incident.

        `holder` is the person whose acknowledgement of the alert also applies in `into`.
        """
        new = identify_alert_subject(stored.alert, self._context.paths)
        if into is None:
            outcome = await self._open(new, reason, stored, code)
        else:
            outcome = await self._join(new, into, reason, stored, code=code, holder=holder)
        return outcome.incident_id or IncidentId("")

    async def _open(
        self,
        new: GroupingSubject,
        reason: str,
        stored: StoredAlert | None = None,
        code: ReasonCode = "",
        test: SelfTest | None = None,
    ) -> AlertOutcome:
        alert, about, run = new.alert, new.about, self._context.run

        incident = Incident(
            id=test.id if test else IncidentId(f"inc-{secrets.token_hex(6)}"),
            title=await build_unique_title(alert, about, lambda title: self._unit.incidents.is_titled(title, run)),
            status="open",
            severity=alert.severity,
            services=(alert.service,) if alert.service else (),
            former_services=alert.established_services if FORMER_SERVICE in alert.labels else None,
            sources=(alert.source,),
            clock=self._context.clock.kind,
            practice_run=run,
            began_at=alert.starts_at,
            opened_at=self._context.now,
            namespace=about.namespace,
            environment=about.environment,
            scope=dict(about.scope),
            is_unverified=alert.is_unverified,
            may_be_production=self._context.traits.own_monitoring and "environment" not in about.scope,
        )
        if test is not None:
            incident = incident.updated({"self_test": test.mark, "title": SELF_TEST_TITLE, "pinned": ("title",)})
        if alert.service and alert.service != alert.original_service:
            incident = incident.updated({"origins": ((alert.service, alert.original_service),)})
        self._unit.incidents.queue(incident)
        self._events.append(
            f"{incident.id}/opened",
            "incident.opened",
            incident.id,
            {
                "title": incident.title,
                "severity": incident.severity,
                "service": alert.service or "",
                "practice_run": run,
                "began_at": incident.began_at.isoformat(),
                "reason": reason,
                **({"declared": True} if alert.is_declared else {}),
                **({"was_already_firing": True} if alert.was_already_firing else {}),
            },
        )
        await self._keep(new, incident, reason, stored, (), opened=True, code=code)
        return AlertOutcome(fingerprint=alert.fingerprint, incident_id=incident.id, became="opened", reason=reason)

    async def _reopen(self, incident: Incident, alert: Alert, meaning: str) -> Incident:
        since = format_time_gap(max(alert.starts_at - (incident.ended_at or alert.starts_at), timedelta()))
        reason = f"{alert.name} fired {since} after the incident ended. {meaning}"
        self._events.record_reopening(incident, alert, reason)
        reopened = incident.reopened()
        await self._unit.incidents.update(reopened)
        # The next alert looks it up by its end in the database.
        await self._unit.flush()
        return reopened

    async def _join(
        self,
        new: GroupingSubject,
        incident: Incident,
        reason: str,
        stored: StoredAlert | None = None,
        *,
        after_end: str | None = None,
        code: ReasonCode = "",
        holder: str = "",
    ) -> AlertOutcome:
        """Add an alert to an incident.

        Args:
            stored: The stored copy of the alert, if it has fired before.
            after_end: The reason for reopening the incident, if it has ended.
        """
        if after_end:
            incident = await self._reopen(incident, new.alert, after_end)
        moved = stored if stored and stored.incident_id != incident.id else None
        changes = await self._widen(incident, new.alert, new, moved)
        await self._keep(new, incident, reason, stored, changes, opened=False, code=code, holder=holder)
        return AlertOutcome(
            fingerprint=new.alert.fingerprint,
            incident_id=incident.id,
            became="grouped",
            reason=reason,
            reopened=after_end is not None,
        )

    async def _keep(
        self,
        new: GroupingSubject,
        incident: Incident,
        reason: str,
        stored: StoredAlert | None,
        changes: Sequence[str],
        *,
        opened: bool,
        code: ReasonCode,
        holder: str = "",
    ) -> None:
        merged = merge_with_stored_alert(stored, new.alert) if stored else None
        alert, reports = (merged.alert, merged.reports) if merged else (new.alert, (EndpointReport.of(new.alert),))
        source = stored.incident_id if stored and stored.incident_id != incident.id else None
        if stored and source:
            reports = stored.doors or reports  # A move is not a delivery.
        await self._unit.alerts.save(alert, incident.id, reports)
        # A limited declaration would extend the time in which other services can join. Nothing may join a self-test.
        if incident.self_test is None and (opened or not alert.is_limited_declaration):
            await self._grouping.remember(new, incident.id, opened=opened)
        if alert.is_declared and source is None:
            self._events.record_declaration(incident.id, alert, reports)
        copies = await find_route_copies(self._unit, new.alert) if may_have_route_copies(new.alert) else ()
        self._events.record(
            "alert.grouped",
            incident.id,
            alert,
            reports,
            reason,
            whole=True,
            changes=changes,
            scope=new.about.scope,
            was_escalating=source is not None and not (await self._unit.incidents.get(source)).taken_by,
            has_worsened=any(is_worse(alert.severity, copy.alert.severity) for copy in copies),
            acknowledged_by=holder,
            earlier_paging=await self._describe_earlier_paging(source, alert, reports) if source else None,
            code=code,
        )

    async def _describe_earlier_paging(
        self, source: IncidentId, alert: Alert, reports: Sequence[EndpointReport]
    ) -> JsonObject:
        """Return since when a moved alert has waited, how far it has been paged, and whether it was snoozed."""
        known = await self._unit.outbox.known(source)
        paged = (known.paged if known else None) or IncidentEscalations()
        route = paged.read_note("named note: escalating alerts").get(alert.fingerprint, "")
        # The readers of the new incident may not be allowed to see the names of the other alerts.
        escalation = paged.escalations[route].updated({"alerts": ()}) if route in paged.escalations else None
        snoozed_until = (await self._unit.incidents.get(source)).snoozed_until
        return {
            "waiting_since": min(report.first_received_at for report in reports).isoformat(),
            "has_paged": alert.fingerprint in paged.read_note("named note: paged alerts"),
            "escalations": {route: escalation.model_dump(mode="json")} if escalation else {},
            "was_snoozed": snoozed_until is not None and snoozed_until > self._context.now,
        }

    async def _again(self, delivery: Alert, stored: StoredAlert, incident: Incident) -> AlertOutcome:
        alert = limit_repetition(stored.alert, delivery)
        if incident.taken_by and has_begun_again(stored, delivery):
            # The acknowledgement was for the earlier failure. Without one, the escalation goes on undisturbed.
            await self.end(stored, _BEGAN_AGAIN)
            stored = replace(stored, alert=stored.alert.updated({"status": "expired"}))
            alert = alert.updated({"starts_at": max(alert.starts_at, min(delivery.starts_at, self._context.now))})
        merged = merge_with_stored_alert(stored, keep_stored_service_name(alert, stored.alert))
        await self._unit.alerts.save(merged.alert, incident.id, merged.reports)
        reason = " ".join(merged.changes) or "The alert was sent again without changes."
        if incident.no_news_since is not None:
            incident = incident.model_copy(update={"no_news_since": None})
            await self._unit.incidents.update(incident)
        if merged.changes:
            self._events.record("alert.resent", incident.id, merged.alert, merged.reports, reason, source=alert.source)
        if merged.changes or incident.verified_severity:
            await self._widen(incident, alert)
        return AlertOutcome(fingerprint=alert.fingerprint, incident_id=incident.id, became="resent", reason=reason)

    async def _widen(
        self, incident: Incident, alert: Alert, new: GroupingSubject | None = None, moved: StoredAlert | None = None
    ) -> tuple[str, ...]:
        """Update an incident's severity, services and start time to take an alert into account.

        Args:
            new: The alert with its subject, if the alert is joining the incident now.
            moved: The stored copy of the alert, if it comes from another incident.

        Returns:
            Readable descriptions of the changes.
        """
        changes: list[str] = []
        before, incident = incident, await self._with_start(incident, alert, new is not None, moved)
        update: dict[str, object] = {"sources": tuple(dict.fromkeys((*incident.sources, alert.source)))}
        update |= compute_verified_fields(incident, alert, joins=new is not None)
        counts = new is not None or "severity" not in incident.pinned
        if counts and SEVERITIES.index(alert.severity) < SEVERITIES.index(incident.severity):
            changes.append(f"The severity rose from {incident.severity} to {alert.severity}.")
            update |= {"severity": alert.severity, "snoozed_until": None}
        if new is not None:
            if alert.service is not None and alert.service not in incident.services:
                changes.append(f"{alert.service} is also affected.")
                update["services"] = (*incident.services, alert.service)
            update |= _earlier_names(incident, alert)
            if incident.namespace != new.about.namespace:
                update["namespace"] = None
            update["scope"] = {**new.about.scope, **incident.scope}
            update["environment"] = incident.environment or new.about.environment
            if "severity" in update and self._context.traits.followed_up and "title" not in incident.pinned:
                update["title"] = await self._title(new, incident)
        changed = incident.updated(update)
        if changed is not before:
            await self._unit.incidents.update(changed)
        return tuple(changes)

    async def _with_start(self, incident: Incident, alert: Alert, joins: bool, moved: StoredAlert | None) -> Incident:
        """Return the incident with its start time adjusted to take an alert into account."""
        if not joins and is_worse(incident.severity, alert.severity):
            return incident  # it was judged when it joined, and a repetition must not move the start step by step
        if alert.starts_at >= incident.began_at and not is_worse(alert.severity, incident.severity):
            return incident
        own = Onset(alert.starts_at, alert.severity)
        start = compute_incident_start((own, Onset(incident.began_at, incident.severity)))
        if start <= incident.began_at or not joins or not self._context.traits.followed_up:
            return incident.updated({"began_at": min(start, incident.began_at)})
        alerts = await self._unit.alerts.stored_of_incident(incident.id)
        start = compute_incident_start((own, *(Onset(each.alert.starts_at, each.alert.severity) for each in alerts)))
        alerts += (moved,) if moved else ()
        return move_incident_start(incident, start, alerts, self._events) if start > incident.began_at else incident

    async def _title(self, new: GroupingSubject, incident: Incident) -> str:
        async def is_taken(title: str) -> bool:
            return title != incident.title and await self._unit.incidents.is_titled(title, incident.practice_run)

        return await build_unique_title(new.alert, new.about, is_taken)


async def find_firing_alert(unit: Unit, fingerprint: Fingerprint) -> StoredAlert | None:
    """Return the stored alert with this fingerprint if it is firing in an incident. Otherwise, return None."""
    known = await unit.alerts.list_latest_copies(fingerprint)
    return next((stored for stored in known if stored.alert.status == "firing" and stored.incident_id), None)


async def _find_self_test(unit: Unit, alert: Alert) -> SelfTest | None:
    """Return the latest self-test if an alert has the ARN of its alarm, or of the alarm of an earlier one."""
    test = await unit.values.get(LATEST_SELF_TEST) if alert.alarm_arn.endswith(SELF_TEST_NAME) else None
    return test if test and alert.alarm_arn in (test.alarm, *test.earlier_alarms) else None


def _possible_fingerprints(alert: Alert) -> tuple[Fingerprint, ...]:
    alert = alert.as_sent
    own = (alert.fingerprint, compute_legacy_fingerprint(select_sent_labels(alert)))
    return (
        (*own, sent.family, compute_family_fingerprint(sent.family, sent.place)) if (sent := alert.recognition) else own
    )


def _earlier_names(incident: Incident, alert: Alert) -> dict[str, object]:
    """Return the incident's fields that record the earlier names of its services, with those of a joining alert."""
    fields: dict[str, object] = {}
    if FORMER_SERVICE in alert.labels or incident.former_services is not None:
        fields["former_services"] = tuple(dict.fromkeys((*incident.established_services, *alert.established_services)))
    if alert.service:
        fields["origins"] = incident.with_origin(alert.service, alert.original_service).origins
    return fields


def _takes_precedence(match: IncidentMatch | None, earlier: Incident) -> bool:
    """Return whether a returning alert joins a more recent incident, instead of reopening its earlier one."""
    if match is None or is_mere_warning(match.incident.severity, earlier.severity):
        return False  # An outage that returns is often preceded by a warning, which has opened an incident of its own.
    return match.ended_at > (earlier.ended_at or match.ended_at)


async def _never_taken(_title: str) -> bool:
    return False


def _is_as_closed(stored: StoredAlert, closed: Incident, alert: Alert) -> bool:
    """Return whether an alert has been firing continuously since a person closed its incident.

    An alert with a later start time is a new occurrence.
    """
    states_no_start = closed.silenced_until is not None and alert.starts_at == alert.received_at
    began_before = closed.ended_at is not None and alert.starts_at <= closed.ended_at
    return stored.alert.status == "firing" and (began_before or states_no_start)
