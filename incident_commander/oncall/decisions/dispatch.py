"""Turns the paging decisions about an incident into messages in the outbox and changes to the incident."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime

from incident_commander.alerts.grouping.titles import choose_incident_title, is_about
from incident_commander.core.alert import DECLARED_SOURCE, SEVERITIES, URGENT, is_worse
from incident_commander.core.base import Digest, IncidentId, JsonObject
from incident_commander.core.event import PAGER
from incident_commander.core.fixes.manual import Silence
from incident_commander.core.incident import Incident
from incident_commander.core.llm.opinion import ModelOpinion, select_reportable_opinion
from incident_commander.core.oncall.notification import IncidentEscalations, Notification, NotifiedState
from incident_commander.core.store import Unit
from incident_commander.core.store.manual_changes import record_manual_change
from incident_commander.core.store.responders import record_unanswered

from ..delivery.publishing import record_published_update
from ..incident_text import load_recent_record
from ..routes.directory import list_channels
from ..routes.routing import Routing
from ..steps.turns import LastTurns, store_last_turns
from ..trial_mode.rehearsal import Rehearsal
from .acknowledging import build_acknowledgement_message
from .addressing import (
    Envelope,
    add_approver_envelopes,
    build_envelopes,
    build_model_envelopes,
    build_team_envelopes,
    list_pagers_to_retrigger,
    mark_model_quotations,
    move_updates_to_ordinary_rules,
    remove_needless_calls,
    write_notifications,
)
from .approvers import find_approvers_to_page, name_approvers_to_others
from .due_pages import compute_paging_plan
from .history import PagingHistory
from .later_alerts import LaterAlerts
from .paging_plan import PagingPlan
from .readers import split_by_log_access
from .responsibility import Assignment
from .setbacks import announce_setback
from .updates import ENDED, Change, UpdateDecision, build_notified_state, decide_on_update


@dataclass(slots=True)
class Dispatch:
    """The changes to store in order to bring an incident's notifications up to date.

    Attributes:
        incident: The incident as it was read.
        before: The notification state when the incident was read.
        known: The notification state after the notifications are queued.
        title: The title that matches the incident's firing alerts.
        is_paged: Whether the notifications page somebody although the incident's severity is not urgent.
        rehearsal: In trial mode, what would have been sent about real alerts.
    """

    incident: Incident
    paging: PagingPlan
    before: NotifiedState | None
    known: NotifiedState | None
    title: str
    look_again_at: datetime | None
    notifications: list[Notification] = field(default_factory=list)
    is_paged: bool = False
    rehearsal: Rehearsal | None = None

    @property
    def changes_something(self) -> bool:
        """Whether there is anything to store."""
        changed = (self.known, self.title, self.paging.holder) != (
            self.before,
            self.incident.title,
            self.incident.taken_by,
        )
        changed |= self.rehearsal is not None and self.rehearsal.progress is not None
        has_news = bool(self.notifications or self.paging.unanswered_requests or self.paging.new_expiries)
        return changed or has_news or self.paging.reopens or self.paging.ends_snooze


async def prepare_dispatch(
    unit: Unit,
    incident: Incident,
    history: PagingHistory,
    before: NotifiedState | None,
    routing: Routing,
    silences: Sequence[Silence],
    ops: str,
    now: datetime,
    *,
    may_quote_model: bool = False,
    in_trial_mode: bool = False,
    last_turns: LastTurns | None = None,
) -> Dispatch:
    """Decide whom to notify about an incident and write the messages, without storing anything.

    Args:
        ops: The URL of /ops.
        may_quote_model: Whether messages may contain a model's own title and summary.
        in_trial_mode: Whether to leave out everything that real alerts would cause.
        last_turns: Who had the last turn in each step that takes turns.
    """
    paging = compute_paging_plan(
        incident, history, before, routing, silences, now, in_trial_mode=in_trial_mode, last_turns=last_turns
    )
    later_alerts = LaterAlerts(paging, incident, history, before, routing, silences, now)
    later_alerts.page_holders()
    update = UpdateDecision(None, before)
    if not paging.is_quiet:
        told = (routing.channels.get(name) for name in (before.channels if before else ()))
        in_pager = any(channel is not None and channel.keeps_incidents for channel in told)
        at_once = any(due_page.change != "responder" for due_page in paging.due) or paging.uses_fallback
        known = _aware(before, incident, paging)
        update = decide_on_update(known, incident, history, paging.active, now, at_once=at_once, in_pager=in_pager)
    if (assignment := _find_unannounced_assignment(history, before)) is not None:
        # The new holder is notified even if nobody else is, for example because the severity is low.
        state = update.known or build_notified_state(None, incident, history, paging.active)
        update = replace(update, known=state.updated({"assigned": assignment.sequence}))
    update = announce_setback(update, paging, incident, history, before, routing, now)
    update = _with_page_state(update, incident, history, paging)
    addressed = build_envelopes(paging, update, before, history, routing, now, assignment)
    conclusion = select_reportable_opinion(history.model_opinion(), may_quote=may_quote_model)
    for change, key in _list_model_news(incident, history, conclusion):
        update, about_model = _with_model_news(update, incident, change, key, paging, addressed, routing)
        addressed += about_model
    addressed += later_alerts.update_paged_people(addressed)
    addressed = move_updates_to_ordinary_rules(addressed, routing)
    addressed = remove_needless_calls(addressed, incident, before, routing)
    title = await _title(unit, incident, history)
    notifications: list[Notification] = []
    is_paged = _pages_warning(incident, addressed)
    if addressed:
        changes = {"title": title, "taken_by": paging.holder, "is_paged": is_paged or incident.is_paged}
        record = await load_recent_record(unit, incident.updated(changes))
        if (notified := update.known) and notified.plan not in (None, _find_requested_plan(before, paging)):
            channels = {*paging.audience, *list_channels(addressed)}
            addressed = add_approver_envelopes(
                addressed, find_approvers_to_page(record, paging, routing, channels, now), notified.severity
            )
        addressed += build_team_envelopes(addressed, update, record, routing)
        addressed = name_approvers_to_others(addressed, record, routing, before)
        opinion = history.model_opinion(may_be_firing=not record.has_ended_by_itself, voted_plan=record.voted_plan)
        addressed = mark_model_quotations(addressed, opinion, incident, routing, may_quote=may_quote_model)
        for shown, group in split_by_log_access(addressed, record, routing):
            notifications += await write_notifications(
                unit, shown, group, ops, now, opinion, later_alerts.urgent_alerts
            )
    notifications = [_with_seen(notification, history) for notification in notifications]
    deadline = min((at for at in (paging.look_again_at, update.look_again_at) if at), default=None)
    known = _known(update, paging, incident, history, addressed, routing)
    dispatch = Dispatch(incident, paging, before, known, title, deadline, notifications, is_paged)
    _note_forwarded_withdrawal(dispatch, history, routing)
    _cancel_repeats(dispatch, now)
    return dispatch


async def prepare_self_test_dispatch(
    unit: Unit,
    incident: Incident,
    history: PagingHistory,
    before: NotifiedState | None,
    routing: Routing,
    ops: str,
    now: datetime,
) -> Dispatch:
    """Notify only the person who started a self-test. They asked for it, so silences and trial mode do not apply."""
    dispatch = await prepare_dispatch(unit, incident, history, before, routing.for_incident(incident), (), ops, now)
    dispatch.notifications = [message.updated({"despite_trial_mode": True}) for message in dispatch.notifications]
    return dispatch


def _pages_warning(incident: Incident, addressed: Sequence[Envelope]) -> bool:
    return incident.severity not in URGENT and any(envelope.urgent and envelope.condition for envelope in addressed)


def _find_requested_plan(before: NotifiedState | None, paging: PagingPlan) -> Digest | None:
    """Return the plan for which the approvers have already been paged. They are not paged during a hold."""
    return before.plan if before and not paging.ends_hold else None


def _with_page_state(
    update: UpdateDecision, incident: Incident, history: PagingHistory, paging: PagingPlan
) -> UpdateDecision:
    """Return the update with a state that can hold pages to responders and holders, even if nobody else is told."""
    if not (paging.responders or paging.due) or (update.known is not None and update.known.phase not in ENDED):
        return update
    current = build_notified_state(None, incident, history, paging.active)
    return replace(update, known=update.known.updated({"phase": current.phase}) if update.known else current)


def _aware(known: NotifiedState | None, incident: Incident, paging: PagingPlan) -> NotifiedState | None:
    """Return what counts as known. In trial mode, the services that real alerts add to an incident are no news."""
    return known.updated({"services": incident.services}) if known and paging.in_trial_mode else known


def _with_seen(notification: Notification, history: PagingHistory) -> Notification:
    """Note which events a page or a request knows of. A reply must not acknowledge later ones, which may answer it."""
    is_page = any(delivery.pages for delivery in notification.deliveries)
    # What a person has sent, such as an assignment, is news whatever happens afterwards.
    is_request = notification.audience == "on_call" and not notification.despite_trial_mode
    return notification.updated({"seen": history.sequence}) if is_page or is_request else notification


def _list_model_news(
    incident: Incident, history: PagingHistory, opinion: ModelOpinion | None
) -> Iterator[tuple[Change, str]]:
    """Yield what a model has for the responders, each with the key under which it is reported only once."""
    if incident.status == "escalated" and history.ready_copy:  # Until then, a message has another next step.
        yield "copy", history.ready_copy
    if opinion is not None:
        yield "model", opinion.update_key


def _with_model_news(
    update: UpdateDecision,
    incident: Incident,
    change: Change,
    key: str,
    paging: PagingPlan,
    addressed: Sequence[Envelope],
    routing: Routing,
) -> tuple[UpdateDecision, list[Envelope]]:
    """Return the update and the envelopes that report a model's conclusion or command, if that is still news."""
    notified = update.known
    if notified is None or paging.is_quiet or incident.ended_at is not None:
        return update, []
    if notified.phase in ENDED or key in notified.conclusions:
        return update, []
    reported = notified.updated({"conclusions": (*notified.conclusions, key)})
    return replace(update, known=reported), build_model_envelopes(change, paging, notified, addressed, routing)


def _note_forwarded_withdrawal(dispatch: Dispatch, history: PagingHistory, routing: Routing) -> None:
    """Make sure that one withdrawn acknowledgement triggers a paging service only once."""
    if dispatch.known is not None and list_pagers_to_retrigger(dispatch.paging, dispatch.before, history, routing):
        dispatch.known = dispatch.known.updated({"acknowledged": history.withdrawn})


def _cancel_repeats(dispatch: Dispatch, now: datetime) -> None:
    """Ask the channels that repeat a page to stop, once it has been answered."""
    known = dispatch.known
    if known and (answered := [name for name in known.repeating if name not in dispatch.paging.unanswered_channels]):
        line = "Pushover is asked to stop repeating its page."
        dispatch.notifications.insert(
            0, build_acknowledgement_message(dispatch.incident, "Cancellation for Pushover", line, answered, now)
        )
        dispatch.known = known.updated({"repeating": tuple(name for name in known.repeating if name not in answered)})


async def store_dispatches(unit: Unit, dispatches: Sequence[Dispatch], now: datetime) -> list[IncidentId]:
    """Store the dispatches. Skip the incidents that have changed since they were read, and return their ids."""
    states = await unit.paging.states([dispatch.incident.id for dispatch in dispatches])
    current = {incident.id: (incident, known) for incident, known in states}
    outdated: list[IncidentId] = []
    for dispatch in dispatches:
        incident, known = current.get(dispatch.incident.id, (None, None))
        if incident is None or known != dispatch.before or _editable(incident) != _editable(dispatch.incident):
            outdated.append(dispatch.incident.id)
            continue
        await _adapt_to_earlier_workers(unit, dispatch)
        if not unit.outbox.held:  # Otherwise, the watcher evaluates the incident again once it can be changed.
            await _change_incident(unit, incident, dispatch, now)
            await store_last_turns(unit, dispatch.paging.taken_turns)
        elif dispatch.paging.reopens:  # A closed incident pages nobody, so this change cannot wait.
            unit.outbox.held.incidents[incident.id] = await _reopen(unit, incident)
            outdated.append(incident.id)
        if dispatch.known is not None and dispatch.known != known:
            await unit.outbox.remember(incident.id, dispatch.known)
        await _queue_messages(unit, dispatch.notifications, now)
    return outdated


async def _queue_messages(unit: Unit, notifications: Sequence[Notification], now: datetime) -> None:
    for notification in notifications:
        if notification.deliveries:
            await unit.outbox.add(notification)
        else:
            record_published_update(unit, notification, now)


async def _adapt_to_earlier_workers(unit: Unit, dispatch: Dispatch) -> None:
    """Drop the fields that a running worker of version 0.6 could not read. They only affect counts."""
    has_new_fields = dispatch.is_paged or any(message.can_wait for message in dispatch.notifications)
    if has_new_fields and await unit.has_earlier_worker("0.6"):
        dispatch.is_paged = False
        dispatch.notifications = [message.updated({"can_wait": False}) for message in dispatch.notifications]


def _find_unannounced_assignment(history: PagingHistory, known: NotifiedState | None) -> Assignment | None:
    assignment = history.responsibility.assignment
    return assignment if assignment and assignment.sequence > (known.assigned if known else 0) else None


def _known(
    update: UpdateDecision,
    paging: PagingPlan,
    incident: Incident,
    history: PagingHistory,
    addressed: Sequence[Envelope],
    routing: Routing,
) -> NotifiedState | None:
    if update.known is None:
        return None
    told = (name for name in list_channels(addressed) if not routing.channels[name].is_later_contact)
    paged = _end_escalations(paging, incident, history) if update.known.phase in ENDED else paging.paged
    return update.known.updated({"channels": tuple(dict.fromkeys((*update.known.channels, *told))), "paged": paged})


def _end_escalations(paging: PagingPlan, incident: Incident, history: PagingHistory) -> IncidentEscalations:
    """Return the state after an announced end, from which a recurrence starts at the first step.

    An alert that is still firing is the same outage. It stays noted as having paged, so that the step does not wait.
    """
    firing = {fingerprint for episode in history.firing.values() for fingerprint in episode.alerts}
    still_firing = {fingerprint: name for fingerprint, name in paging.paged_alerts.items() if fingerprint in firing}
    ended = IncidentEscalations(sequence=paging.paged.sequence)
    return ended.with_note("named note: paged alerts", still_firing, incident.opened_at)


async def _title(unit: Unit, incident: Incident, history: PagingHistory) -> str:
    """Return the title that an incident should have.

    The current title is kept if it describes one of the most severe firing alerts, or if these are milder than the
    incident. Otherwise a new title is created from the oldest of these alerts.
    """
    is_declared_again = incident.held_open and DECLARED_SOURCE in incident.sources
    if incident.ended_at is not None or "title" in incident.pinned or is_declared_again or not history.firing:
        return incident.title
    severity = min((condition.severity for condition in history.firing), key=SEVERITIES.index)
    if is_worse(incident.severity, severity):
        return incident.title
    worst = [episode for condition, episode in history.firing.items() if condition.severity == severity]
    if any(is_about(incident.title, episode.condition.name, episode.condition.service) for episode in worst):
        return incident.title
    stored = await unit.alerts.find_copy(min(worst[0].alerts), incident.id)
    return incident.title if stored is None else await choose_incident_title(unit, incident, stored.alert)


def _editable(incident: Incident) -> tuple[object, ...]:
    return incident.title, incident.taken_by, incident.snoozed_until, incident.ended_at, incident.silenced_until


async def _change_incident(unit: Unit, incident: Incident, dispatch: Dispatch, now: datetime) -> None:
    if dispatch.rehearsal is not None:
        await dispatch.rehearsal.store(unit, incident.id, now)
    paging, changed = dispatch.paging, incident.updated({"title": dispatch.title, "taken_by": dispatch.paging.holder})
    if changed.title != incident.title:
        await record_manual_change(
            unit, incident.id, "incident.edited", PAGER, {"field": "title", "from": incident.title, "to": changed.title}
        )
    for expiry in paging.new_expiries:
        await record_manual_change(unit, incident.id, "incident.released", PAGER, expiry)
    if changed.taken_by != incident.taken_by:
        handed: JsonObject = {"by": changed.taken_by or incident.taken_by, "before": incident.taken_by}
        if changed.taken_by:
            reason = "the only alerts still firing are those that were already acknowledged"
            await record_manual_change(unit, incident.id, "incident.taken", PAGER, {**handed, "reason": reason})
        elif not paging.new_expiries:
            reason = "an alert came back, became more severe or concerns another team"
            await record_manual_change(unit, incident.id, "incident.released", PAGER, {**handed, "reason": reason})
    for request_id in paging.unanswered_requests:
        await record_unanswered(unit, incident.id, request_id, PAGER)
    if dispatch.is_paged:
        changed = changed.updated({"is_paged": True})
    if paging.ends_snooze:
        changed = changed.updated({"snoozed_until": None})
        await record_manual_change(unit, incident.id, "incident.snoozed", PAGER, {"until": None})
    if paging.reopens:
        changed = await _reopen(unit, changed)
    if changed is not incident:
        await unit.incidents.update(changed)


async def _reopen(unit: Unit, incident: Incident) -> Incident:
    """Reopen a closed incident whose silence has ended, unless its alerts were moved to another incident."""
    if not await unit.alerts.any_firing(incident.id):
        return incident.updated({"silenced_until": None})
    reason = "The silence that began when the incident was closed has ended, and its alerts are still firing."
    change: JsonObject = {"from": incident.status, "to": "open", "reason": reason, "reason_code": ""}
    await record_manual_change(unit, incident.id, "incident.status_changed", PAGER, change)
    await record_manual_change(
        unit, incident.id, "investigation.requested", "response", {"reason": "The incident was reopened."}
    )
    return incident.reopened()
