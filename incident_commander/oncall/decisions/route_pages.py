"""Decides when the escalation of one route starts, continues and ends, and which of its pages are due."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from datetime import datetime, timedelta

from incident_commander.core.alert import SEVERITIES, URGENT, Severity, is_worse
from incident_commander.core.base import Fingerprint
from incident_commander.core.incident import Incident
from incident_commander.core.oncall.notification import Escalation, IncidentEscalations, NotifiedState, QueuedPage

from ..routes.routing import Chain, Routing, list_first_channels
from ..steps.holds import StepHold, find_step_hold, remove_alert_thresholds, remove_step_holds
from ..steps.receipts import AlertReceipts, list_receipt_times
from ..steps.reminders import REMINDER, build_reminder_chain
from ..steps.turns import TurnTaking
from .attention import RouteAlerts, compute_episode_sort_key
from .escalation import (
    CLOCK_TOLERANCE,
    ChainProgress,
    ChannelToPage,
    has_step_left,
    is_last_step_missed,
    walk_escalation_chain,
)
from .fallback import FALLBACK, build_fallback_chain, find_unreachable_time, get_route_key
from .history import PagingHistory
from .paging_plan import PagingPlan
from .updates import ASKS, ENDED, SETTLES, Change, compute_message_due_time, determine_notified_phase

ALERTS_REMEMBERED = 20
"""The number of alerts that an escalation remembers.

If one of these alerts clears and fires again, the escalation does not start over, even if it has no step left.
"""
MAX_NOTED_ALERTS = 50
"""How many alerts of one condition are noted as paged. One is enough unless it is moved, and a storm has thousands."""


def add_route_pages(
    plan: PagingPlan,
    incident: Incident,
    history: PagingHistory,
    known: NotifiedState | None,
    routing: Routing,
    routed: RouteAlerts,
    escalations: Mapping[str, Escalation],
    now: datetime,
) -> dict[str, Escalation]:
    """Add a route's due pages to `plan`. Return its escalation, fallback and reminders, if they run, by their keys.

    Args:
        escalations: The escalations that were running before, by their keys.
    """
    key = routed.route.key
    running, fallback = escalations.get(key), _resume(escalations.get(FALLBACK + key), routed)
    running = _continue_moved_escalation(plan, history, routed, routing, running, now)
    severity: Severity = "medium" if routed.may_wait else "critical"
    turns = TurnTaking(routing, routed.route, severity, {**plan.last_turns, **plan.taken_turns}, now)
    chain = _chain_of(plan, routed, history, routing, turns.build_chain(running), running, now)
    plan.wait_until(chain.waits_until)
    if known is not None and known.paged is None and known.phase not in ENDED:
        running = _restore_legacy_escalation(known, chain, routing.always, history, now)
    if has_step_left(chain, running, urgent=routed.is_urgent):
        running = _resume(running, routed)
    escalation = _escalate(plan, incident, history, routed, chain, routing.always, running, now)
    reminders, hold = _resume(escalations.get(REMINDER + key), routed), plan.holds.get(key)
    if reminders and hold and is_last_step_missed(build_reminder_chain(chain, hold), reminders.pages):
        del plan.holds[key]
        unheld = replace(chain, options=())
        escalation = _escalate(plan, incident, history, routed, unheld, routing.always, escalation, now)
    if escalation is not None and routed.handover is None:
        escalation, taken = turns.record(escalation, running)
        plan.taken_turns |= taken
    _note_paged_alerts(plan, routed, escalation)
    # An alert that has paged nobody because there are too few of its kind may expire.
    if routed.unseen and routed.is_notified and (escalation is not None or key not in plan.counting_routes):
        plan.is_unanswered |= bool(routed.route.notify or routed.route.then or routing.always)
    if escalation is not None or (
        key not in plan.holds and _later_start(incident, history, routed, chain, now) is None
    ):
        fallback = _fall_back(plan, history, routed, routing, chain, escalation, fallback, now)
    reminders = _remind(plan, routed, chain, escalation, reminders, now)
    started = {key: escalation, FALLBACK + key: fallback, REMINDER + key: reminders}
    return {name: paged for name, paged in started.items() if paged is not None}


def _note_paged_alerts(plan: PagingPlan, routed: RouteAlerts, escalation: Escalation | None) -> None:
    for episode in routed.active:
        if escalation is not None and routed.route.is_urgent_at(episode.condition.severity):
            plan.paged_alerts |= dict.fromkeys(sorted(episode.alerts)[:MAX_NOTED_ALERTS], episode.condition.name)
    for episode in routed.unseen if escalation is not None and routed.handover is None else ():
        plan.escalating_alerts |= dict.fromkeys(sorted(episode.alerts)[:MAX_NOTED_ALERTS], routed.route.key)


def _continue_moved_escalation(
    plan: PagingPlan,
    history: PagingHistory,
    routed: RouteAlerts,
    routing: Routing,
    running: Escalation | None,
    now: datetime,
) -> Escalation | None:
    """Return the escalation that an alert has just brought from another incident if it is ahead, or else `running`."""
    attended = _attended_until(history, routed)
    arrivals = (episode.moved_escalations.get(routed.route.key) for episode in routed.unseen)
    moved = max(
        (arrival for arrival in arrivals if arrival and arrival.sequence > max(plan.paged.sequence, attended)),
        key=_measure_progress,
        default=None,
    )
    if moved is None or moved.severity != routed.lead.condition.severity or routed.handover is not None:
        return running
    chain = routing.chain(routed.route, now, "medium" if routed.may_wait else "critical")
    own = running if _reason_to_start(routed, running, attended) is None else None
    if _measure_progress(moved) <= _measure_progress(own) or not has_step_left(chain, moved, urgent=routed.is_urgent):
        return running
    plan.ends_hold |= running is None and routed.route.can_hold
    started = own or _start_escalation(routed, chain, running, history.sequence, now)
    # The previous incident no longer sends the pages that it has not delivered, so they become due here.
    pages = tuple(page for page in moved.pages if page.delivered_at)
    # Those who were paged in the previous incident can no longer answer there, so they get one page from this one.
    first_channels = {*list_first_channels(chain.recipients), *routing.always}
    again = [ChannelToPage(page.step, 0, page.channel) for page in pages if page.channel in first_channels]
    plan.queue(routed.route.key, started.updated({"pages": ()}), again, routed.lead.condition, len(chain.steps), "new")
    return started.updated(
        {"pages": pages, "turns": moved.turns, "skips_waits": moved.skips_waits, "earlier_channels": started.channels}
    )


def _measure_progress(escalation: Escalation | None) -> tuple[int, float]:
    """Return a key that is greater for an escalation that has reached a later step, or the same step earlier."""
    pages = escalation.pages if escalation else ()
    return max(((page.step, -page.delivered_at.timestamp()) for page in pages if page.delivered_at), default=(-1, 0))


def list_running_escalations(
    before: IncidentEscalations,
    routes: Mapping[str, RouteAlerts],
    quiet: Collection[str],
    replaced: Collection[str],
    now: datetime,
) -> dict[str, Escalation]:
    """Return the escalations that have not ended. Those of the routes in `quiet` have.

    Args:
        replaced: The names that now belong to other channels. An unanswered urgent alert has yet to page these.
    """
    followed = {
        key: _update_escalation(escalation, routes.get(get_route_key(key)), replaced, now)
        for key, escalation in before.escalations.items()
        if get_route_key(key) not in quiet
    }
    return {key: escalation for key, escalation in followed.items() if escalation is not None}


def _update_escalation(
    escalation: Escalation, routed: RouteAlerts | None, replaced: Collection[str], now: datetime
) -> Escalation | None:
    """Update an escalation for the alerts that are still firing, or return None if it has ended.

    An escalation continues for a while after its alerts clear, so that a flapping alert does not restart the chain.
    """
    if routed and routed.unseen and routed.is_urgent:
        pages = tuple(page for page in escalation.pages if not (page.delivered_at and page.channel in replaced))
        escalation = escalation.updated({"pages": pages})
    if escalation.milder_since is not None and abs(now - escalation.milder_since) >= SETTLES:
        if escalation.remaining is None:
            return None
        escalation = escalation.updated({"severity": escalation.remaining, "milder_since": None, "remaining": None})
    severity = min(routed.active, key=compute_episode_sort_key).condition.severity if routed else None
    if routed and severity and not is_worse(escalation.severity, severity):
        is_same = any(episode.identity in escalation.alerts for episode in routed.active)
        # For another alert, `add_route_pages` resumes it if it has a step left. Otherwise, it starts again.
        return escalation.updated({"milder_since": None, "remaining": None}) if is_same else escalation
    return escalation.updated({"milder_since": escalation.milder_since or now, "remaining": severity})


def _resume(escalation: Escalation | None, routed: RouteAlerts) -> Escalation | None:
    """Let an escalation continue for any alert that is as severe as those which have cleared.

    If it started again, alerts that take turns could keep the later steps from ever being paged.
    """
    if escalation is None or escalation.severity != routed.lead.condition.severity:
        return escalation
    return escalation.updated({"milder_since": None, "remaining": None})


def select_route_receipts(
    history: PagingHistory, routing: Routing, key: str, now: datetime
) -> dict[Fingerprint, AlertReceipts]:
    """Return the receipts of the alerts that take the route with this key."""
    return history.select_receipts(
        lambda condition: any(route.key == key for route in routing.routes_for(condition.criteria, now))
    )


def _chain_of(
    plan: PagingPlan,
    routed: RouteAlerts,
    history: PagingHistory,
    routing: Routing,
    chain: Chain,
    running: Escalation | None,
    now: datetime,
) -> Chain:
    """Return the chain for a handover, or else the route's chain with the waits that apply to these alerts."""
    chain = routing.apply_fastest_pace(chain, routed.unanswered_routes)
    if routed.handover:
        return routing.build_handover_chain(chain, routed.handover.to, routed.handover.by)
    can_wait = routed.route.can_hold or _compute_first_delay(routed, chain)
    if not can_wait or _has_worsened(routed, history, running):
        return chain
    receipts = select_route_receipts(history, routing, routed.route.key, now)
    began_at = min([routed.lead.began_at, *(own.first_at for own in receipts.values() if own.first_at)])
    times = list_receipt_times(receipts)
    options = routed.route.step_options
    if any(episode.condition.is_missed_heartbeat for episode in routed.active):
        options = remove_alert_thresholds(options)
    chain = replace(chain, options=options, alert_times=times, began_at=began_at)
    if routed.is_urgent and (running is not None or not plan.paged_alerts.keys().isdisjoint(receipts)):
        # An outage that has paged somebody must not go quiet again, even if its route or its incident has changed.
        chain = remove_step_holds(chain, range(chain.first_index + 1))
    return remove_step_holds(chain, [index + 1 for index in chain.vacant_steps])


def _has_worsened(routed: RouteAlerts, history: PagingHistory, running: Escalation | None) -> bool:
    """Return whether a milder alert came before one that needs attention: on this route, or with the same name."""
    if running is not None and (running.skips_waits or is_worse(routed.lead.condition.severity, running.severity)):
        return True
    for episode in routed.unseen:
        milder = SEVERITIES[SEVERITIES.index(episode.condition.severity) + 1 :]
        firsts = (history.first_episodes.get((episode.identity, severity)) for severity in milder)
        if episode.has_worsened or any(first and first.began < episode.began for first in firsts):
            return True
    lead = routed.lead
    return any(
        episode.began < lead.began and is_worse(lead.condition.severity, episode.condition.severity)
        for episode in routed.episodes
    )


def _find_first_hold(routed: RouteAlerts, chain: Chain, now: datetime) -> StepHold | None:
    """Return what holds back the first step that has recipients. A clock that was set back holds nothing."""
    if chain.began_at is None or chain.began_at > now + CLOCK_TOLERANCE:
        return None
    ready_at = chain.began_at + _compute_first_delay(routed, chain)
    return find_step_hold(chain.options[: chain.first_index + 1], ready_at, chain.alert_times, now)


def _compute_first_delay(routed: RouteAlerts, chain: Chain) -> timedelta:
    """Return how long a route waits because its first step names nobody."""
    return chain.wait if routed.route.then and not routed.route.notify else timedelta()


def _escalate(
    plan: PagingPlan,
    incident: Incident,
    history: PagingHistory,
    routed: RouteAlerts,
    chain: Chain,
    always: Sequence[str],
    running: Escalation | None,
    now: datetime,
) -> Escalation | None:
    """Add a route's due pages to `plan`. Return the route's escalation, or None if it has not started."""
    if not routed.is_notified:
        return running
    attended = _attended_until(history, routed)
    change = _reason_to_start(routed, running, attended)
    if running is not None and change is None:
        escalation = running
    elif not routed.unseen and chain.options and chain.options[0].can_hold:
        return None  # somebody has acknowledged the alerts while they were held back
    elif not routed.unseen and _were_paged_before(routed, plan.paged.sequence):
        # Somebody has these alerts, and only their route or their incident has changed.
        plan.audience += list_first_channels(chain.steps[0])
        return None
    elif (hold := _find_first_hold(routed, chain, now)) is not None:
        plan.holds[routed.route.key] = hold
        plan.wait_until(hold.until)
        return running
    elif (starts_at := _later_start(incident, history, routed, chain, now)) is not None:
        plan.wait_until(starts_at)
        return running
    else:
        escalation = _start_escalation(routed, chain, running, max(history.sequence, attended + 1), now)
        plan.ends_hold |= running is None and routed.route.can_hold
    progress = _channels_to_page(incident, history, routed, chain, always, escalation, now)
    plan.wait_until(progress.next_at)
    if progress.hold is not None:
        plan.holds[routed.route.key] = progress.hold
    escalation = plan.queue(
        routed.route.key,
        escalation,
        progress.owed,
        routed.lead.condition,
        len(chain.steps),
        _why(change, routed, chain),
        has_exact_times=chain.has_exact_times,
    )
    paged = {page.channel for page in escalation.pages}
    plan.audience += list_first_channels(chain.steps[0])
    for step in chain.steps[1:]:
        plan.audience += (name for name in list_first_channels(step) if name in paged)
    return escalation if escalation.pages else None


def _were_paged_before(routed: RouteAlerts, paged_until: int) -> bool:
    return any(episode.began <= paged_until or episode.carried_by for episode in routed.active)


def _start_escalation(
    routed: RouteAlerts, chain: Chain, running: Escalation | None, sequence: int, now: datetime
) -> Escalation:
    return Escalation(
        started_at=now,
        sequence=sequence,
        severity=routed.lead.condition.severity,
        alerts=(*(running.alerts if running else ()), *_identify_causes(routed))[-ALERTS_REMEMBERED:],
        earlier_channels=running.channels if running else (),
        skips_waits=routed.route.can_hold and not chain.options and routed.handover is None,
    )


def _why(change: Change | None, routed: RouteAlerts, chain: Chain) -> Change:
    """Return the reason that a route's pages give. People who stand in for an unreachable team are told so."""
    has_stand_ins = chain.is_unstaffed and any(recipient.is_person for recipient in chain.steps[0])
    return "unreachable" if has_stand_ins and routed.unseen else change or "new"


def _attended_until(history: PagingHistory, routed: RouteAlerts) -> int:
    """Return the sequence number of the last event at which somebody acknowledged, closed or handed over a route."""
    handed_over = routed.handover.sequence if routed.handover else 0
    return max(history.responsibility.find_last_attended(routed.route.key), handed_over)


def _remind(
    plan: PagingPlan,
    routed: RouteAlerts,
    chain: Chain,
    escalation: Escalation | None,
    running: Escalation | None,
    now: datetime,
) -> Escalation | None:
    """Add the reminders that are due while a step waits to `plan`. Return their escalation, if it has started."""
    hold = plan.holds.get(routed.route.key)
    if hold is None or escalation is None or not (routed.is_urgent and plan.sends_reminders):
        return None
    before = running or escalation
    walked = walk_escalation_chain(build_reminder_chain(chain, hold), before.pages, now, urgent=True)
    plan.wait_until(walked.next_at)
    reached = max((page.step for page in escalation.pages), default=0)
    if all(page.step <= reached for page in walked.owed):
        return None
    key = REMINDER + routed.route.key
    return plan.queue(key, before, walked.owed, routed.lead.condition, len(chain.steps), "untaken")


def _fall_back(
    plan: PagingPlan,
    history: PagingHistory,
    routed: RouteAlerts,
    routing: Routing,
    chain: Chain,
    escalation: Escalation | None,
    running: Escalation | None,
    now: datetime,
) -> Escalation | None:
    """Add the due pages of a route's fallback to `plan`. Return its escalation, or None if it is not needed.

    Once the fallback has started, it goes on until somebody acknowledges, even if the route's own channels recover.
    """
    severity, attended = routed.lead.condition.severity, _attended_until(history, routed)
    if not routed.unseen or not routed.is_urgent or routed.is_muted:
        return None
    if running is None or running.sequence <= attended:
        starts_at = find_unreachable_time(routing, routed.route, chain, escalation.pages if escalation else (), now)
        if starts_at is None or starts_at > now:
            plan.wait_until(starts_at)
            return None
        sequence = max(history.sequence, attended + 1)
        running = Escalation(started_at=now, sequence=sequence, severity=severity, alerts=(routed.lead.identity,))
        plan.starts_fallback = True
    plan.uses_fallback = True
    fallback = build_fallback_chain(routing, chain, routed.lead.condition.criteria, now)
    walked = walk_escalation_chain(fallback, running.pages, now, urgent=True)
    plan.wait_until(walked.next_at)
    key, steps = FALLBACK + routed.route.key, len(fallback.steps)
    running = plan.queue(key, running, walked.owed, routed.lead.condition, steps, "unreachable")
    plan.audience += (name for name in list_first_channels(fallback.recipients) if name in running.channels)
    return running


def _channels_to_page(
    incident: Incident,
    history: PagingHistory,
    routed: RouteAlerts,
    chain: Chain,
    always: Sequence[str],
    escalation: Escalation,
    now: datetime,
) -> ChainProgress:
    """Return the channels that an escalation should have paged by `now`, and the time of its next step."""
    if not routed.unseen:
        first = () if escalation.pages else (*list_first_channels(chain.steps[0]), *always)
        return ChainProgress(now, [ChannelToPage(0, 0, name) for name in first])
    asks = determine_notified_phase(incident, is_acting=history.is_acting) in ASKS or routed.handover is not None
    asked_at = (history.asked_at or incident.opened_at) if asks else None
    walked = walk_escalation_chain(chain, escalation.pages, now, urgent=routed.is_urgent, asked_at=asked_at)
    is_first_round = all(page.step < len(chain.steps) for page in escalation.pages)
    walked.owed += (ChannelToPage(0, 0, name) for name in always if is_first_round)
    return walked


def _reason_to_start(routed: RouteAlerts, running: Escalation | None, attended: int) -> Change | None:
    """Return why a route's escalation starts at its first step, or None if the running escalation continues."""
    severity = routed.lead.condition.severity
    if routed.handover is not None and (running is None or running.sequence <= routed.handover.sequence):
        return "handed_over"
    if (expiry := routed.find_expiry(routed.forgotten)) and (running is None or running.started_at < expiry):
        return "forgotten"
    if running is None:
        return "new"
    if not routed.unseen:
        return None
    if is_worse(severity, running.severity):
        return "worse"
    if _is_first_real_alert(routed, running):
        return "new"
    if running.sequence <= attended:
        return "back"
    return "new" if running.milder_since is not None and running.severity == severity else None


def _later_start(
    incident: Incident, history: PagingHistory, routed: RouteAlerts, chain: Chain, now: datetime
) -> datetime | None:
    """Return when a new escalation starts, or None if it starts now."""
    if routed.handover is not None:
        return None
    lead, waiting = routed.lead, ChainProgress(now)
    began_at = max(lead.began_at, history.returned_at or lead.began_at)
    due = compute_message_due_time(
        began_at, lead.condition.severity, determine_notified_phase(incident, is_acting=history.is_acting), history
    )
    waited_before = lead.began_at - (chain.began_at or lead.began_at)  # by an alert that flaps
    delay = max(_compute_first_delay(routed, chain) - waited_before, timedelta())
    return None if waiting.has_come(due + delay, delay + SETTLES) else waiting.next_at


def _restore_legacy_escalation(
    known: NotifiedState, chain: Chain, always: Sequence[str], history: PagingHistory, now: datetime
) -> Escalation | None:
    """Reconstruct an escalation from an earlier version's state, so that an upgrade does not page anyone twice."""
    reached = [number for number, step in enumerate(chain.steps) if step][: known.reminders + 1]
    channels = [(0, name) for name in always]
    for number in reached:
        channels += ((number, name) for name in list_first_channels(chain.steps[number]))
    pages = tuple(
        QueuedPage(step=step, channel=name, delivered_at=now) for step, name in channels if name in known.channels
    )
    return (
        Escalation(started_at=now, sequence=history.sequence, severity=known.severity, pages=pages) if pages else None
    )


def _is_first_real_alert(routed: RouteAlerts, running: Escalation) -> bool:
    """Return whether a real alert needs attention, while the escalation has only ever been about declarations."""
    declared = {episode.identity for episode in routed.episodes if episode.condition.is_requested}
    if not running.alerts or not declared.issuperset(running.alerts):
        return False
    return not declared.issuperset(_identify_causes(routed))


def _identify_causes(routed: RouteAlerts) -> list[tuple[str, str]]:
    """Return the alert for which an escalation starts and, if that is a declaration, the first urgent real alert."""
    lead = routed.lead
    if not lead.condition.is_requested:
        return [lead.identity]
    urgent = (episode for episode in routed.unseen if episode.condition.severity in URGENT)
    real = [episode.identity for episode in urgent if not episode.condition.is_requested]
    return [lead.identity, *real[:1]]
