"""Decides who should have been paged so far, as a pure function of an incident's events, the routes and the time."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from datetime import datetime

from incident_commander.core.alert import URGENT
from incident_commander.core.fixes.manual import Silence
from incident_commander.core.incident import Incident
from incident_commander.core.oncall.notification import Escalation, IncidentEscalations, NotifiedState

from ..routes.directory import list_channels
from ..routes.routing import Routing, list_first_channels
from ..steps.reminders import REMINDER
from ..steps.turns import LastTurns
from .attention import (
    RouteAlerts,
    apply_responsibility,
    apply_snooze,
    apply_trial_mode,
    compute_episode_sort_key,
    find_incident_holder,
    is_silenced,
    list_active_episodes,
    list_new_expiries,
    wakes_somebody,
)
from .fallback import FALLBACK, get_route_key
from .history import Condition, PagingHistory
from .paging_plan import PagingPlan
from .responders import AskedResponders, compute_responder_progress
from .route_pages import add_route_pages, list_running_escalations


def compute_paging_plan(
    incident: Incident,
    history: PagingHistory,
    known: NotifiedState | None,
    routing: Routing,
    silences: Sequence[Silence],
    now: datetime,
    *,
    in_trial_mode: bool = False,
    last_turns: LastTurns | None = None,
    sends_reminders: bool = True,
) -> PagingPlan:
    """Compute who should have been paged about a real incident by `now`.

    Each alert is routed separately, and each route escalates separately. As a result, grouping alerts into one incident
    never prevents a page from being sent.

    Args:
        history: The incident's events.
        known: What was sent so far, with the time at which each page was delivered or failed.
        silences: The active silences.
        last_turns: Who had the last turn in each step. It affects only the pages that have not been queued yet.
        sends_reminders: Whether the earlier steps repeat while a step waits. A prediction can skip that.
    """
    routing = routing.for_incident(incident)
    silences = [silence for silence in silences if silence.applies_to(incident)]
    stored = (known.paged if known else None) or IncidentEscalations()
    before = stored.only_routes()
    plan = PagingPlan(
        before,
        incident.taken_by,
        in_trial_mode=in_trial_mode,
        paged_alerts=stored.read_note("named note: paged alerts") | history.paged_elsewhere,
        last_turns=last_turns or {},
        sends_reminders=sends_reminders,
    )
    routes, quiet = (
        _group_alerts_by_route(incident, history, routing, silences, now, plan)
        if incident.ended_at is None
        else ({}, ())
    )
    escalations = list_running_escalations(before, routes, quiet, _find_replaced_channels(stored, routing), now)
    for key, routed in sorted(routes.items(), key=lambda item: compute_episode_sort_key(item[1].lead)):
        running = {name: escalations.pop(name) for name in (key, FALLBACK + key, REMINDER + key) if name in escalations}
        escalations |= add_route_pages(plan, incident, history, known, routing, routed, running, now)
    plan.unanswered_channels = _unanswered_channels(escalations, routes)
    if _has_changed(before, escalations, routes) or (known is not None and known.paged is None):
        plan.paged = IncidentEscalations(sequence=history.sequence, escalations=escalations)
    if routes:
        plan.routes, plan.holder = (
            routes,
            find_incident_holder(history.responsibility.acknowledgements, routes.values()),
        )
        plan.new_expiries = list_new_expiries(routes, history)
        plan.audience += _channels_of_holders(
            (routed.holder for routed in routes.values() if not routed.unseen), routing
        )
    elif not history.firing:
        _without_alerts(plan, incident, history, known.channels if known else (), routing, silences, now)
    if incident.silenced_until is not None and history.firing:
        plan.reopens = incident.silenced_until <= now
        plan.wait_until(incident.silenced_until)
    plan.is_quiet |= _is_only_real(plan, history)
    _page_responders(plan, incident, history, stored, routing, now)
    plan.paged = plan.paged.updated({"escalations": plan.paged.escalations | stored.of_named_alerts})
    checksums = _find_checksums(list_channels(escalations.values()), routing)
    plan.paged = plan.paged.with_note("named note: paged alerts", plan.paged_alerts, incident.opened_at)
    plan.paged = plan.paged.with_note("named note: paged channels", checksums, incident.opened_at)
    plan.paged = plan.paged.with_note("named note: escalating alerts", plan.escalating_alerts, incident.opened_at)
    return plan


def _find_replaced_channels(stored: IncidentEscalations, routing: Routing) -> set[str]:
    """Return the names that belong to another channel than when they were paged.

    A name can consist of a position in a person's list, which changes when an earlier entry is removed.
    """
    checksums = stored.read_note("named note: paged channels")
    return {name for name, checksum in _find_checksums(checksums, routing).items() if checksum != checksums[name]}


def _find_checksums(names: Iterable[str], routing: Routing) -> dict[str, str]:
    """Return the checksums of those of the named channels that belong to people."""
    channels = (routing.channels.get(name) for name in names)
    return {channel.name: channel.checksum for channel in channels if channel and channel.person}


def _has_changed(
    before: IncidentEscalations, escalations: Mapping[str, Escalation], routes: Mapping[str, RouteAlerts]
) -> bool:
    """Return whether the escalations have changed, or a new alert is muted while no route waits to send its first page.

    A muted alert thus counts as routed. If it is acknowledged, a later change of its route pages nobody.
    """
    if escalations != before.escalations:
        return True
    idle = [routed for key, routed in routes.items() if key not in escalations]
    is_new = any(episode.began > before.sequence for episode in list_active_episodes(idle))
    return is_new and all(routed.route.always_mutes for routed in idle)


def _is_only_real(plan: PagingPlan, history: PagingHistory) -> bool:
    """Return whether trial mode holds back everything about an incident, including the news that it has ended."""
    return (
        plan.in_trial_mode
        and not plan.routes
        and not any(condition.is_requested for condition in history.all_conditions)
    )


def _page_responders(
    plan: PagingPlan,
    incident: Incident,
    history: PagingHistory,
    stored: IncidentEscalations,
    routing: Routing,
    now: datetime,
) -> None:
    """Add the requests for responders to `plan`. Each has its own escalation, which is always urgent."""
    condition = Condition(
        incident.title, "", incident.severity if incident.severity in URGENT else "high", is_requested=True
    )
    new = Escalation(started_at=now, sequence=history.sequence, severity=condition.severity)
    escalations = dict(plan.paged.escalations)
    for request in history.requests.values() if incident.ended_at is None else ():
        key = request.escalation_key
        asked = plan.responders[key] = AskedResponders.of(request, routing)
        plan.audience += asked.audience
        running = stored.escalations.get(key, new)
        if request.state == "waiting" and (progress := compute_responder_progress(asked, running, now)) is not None:
            plan.wait_until(progress.next_at)
            escalations[key] = plan.queue(key, running, progress.owed, condition, 1, "responder")
            continue
        if request.state == "waiting":  # Its pages stay until its end is recorded, or it would start again.
            escalations[key] = running
            plan.unanswered_requests.append(request.id)
        else:
            escalations[key] = running.updated({"pages": (), "earlier_channels": running.channels})
    plan.unanswered_channels |= plan.waiting_responder_channels
    plan.paged = plan.paged.updated({"escalations": escalations})


def _channels_of_holders(names: Iterable[str], routing: Routing) -> tuple[str, ...]:
    """Return the channels of the people who have acknowledged, even if the routes file does not list them."""
    holders = (routing.by_name.get(name) or routing.directory.unlisted.get(name) for name in dict.fromkeys(names))
    return list_first_channels(holder for holder in holders if holder is not None)


def _unanswered_channels(escalations: Mapping[str, Escalation], routes: Mapping[str, RouteAlerts]) -> set[str]:
    unanswered = {key for key, routed in routes.items() if routed.unseen}
    waiting = (escalation for key, escalation in escalations.items() if get_route_key(key) in unanswered)
    return set(list_channels(waiting))


def _group_alerts_by_route(
    incident: Incident,
    history: PagingHistory,
    routing: Routing,
    silences: Sequence[Silence],
    now: datetime,
    plan: PagingPlan,
) -> tuple[dict[str, RouteAlerts], set[str]]:
    """Return the routes with active alerts, by key, and the keys of the fully silenced or snoozed routes."""
    _sort_by_route(plan, incident, history, routing, silences, now)
    routes = plan.all_routes
    for episode in (*history.firing.values(), *history.ended):
        if (until := episode.condition.silenced_until) and until > now:
            plan.wait_until(until)
    if incident.snoozed_until is not None and incident.snoozed_until > now:
        plan.wait_until(incident.snoozed_until)
        apply_snooze(routes, history, routing, now)
        plan.ends_snooze = any(routed.active and wakes_somebody(routed) for routed in routes.values())
    apply_responsibility(routes, history, routing, now)
    _wait_for_expiries(plan, history, now)
    if plan.in_trial_mode:
        apply_trial_mode(routes)
    plan.active = sorted(dict.fromkeys(list_active_episodes(routes.values())), key=compute_episode_sort_key)
    plan.is_quiet = bool(history.firing) and not plan.active
    quiet = {key for key, routed in routes.items() if routed.firing and not routed.active}
    return {key: routed for key, routed in routes.items() if routed.active}, quiet


def _wait_for_expiries(plan: PagingPlan, history: PagingHistory, now: datetime) -> None:
    for routed in plan.all_routes.values():
        for acknowledgement in history.responsibility.acknowledgements:
            if (expiry := routed.find_expiry(acknowledgement)) and expiry > now:
                plan.wait_until(expiry)


def _sort_by_route(
    plan: PagingPlan,
    incident: Incident,
    history: PagingHistory,
    routing: Routing,
    silences: Sequence[Silence],
    now: datetime,
) -> None:
    revived = history.revived if incident.held_open else ()  # Any other incident is about to end with its alerts.
    for episode in sorted((*history.firing.values(), *history.ended, *revived), key=compute_episode_sort_key):
        is_active = episode.ended is None and not is_silenced(episode.condition, silences, now)
        for route in routing.routes_for(episode.condition.criteria, now):
            routed = plan.all_routes.setdefault(route.key, RouteAlerts(route))
            routed.episodes.append(episode)
            if is_active:
                routed.add_active(episode, route)
            if routing.file is not None and route.always_mutes:
                plan.muted.add(episode)


def _without_alerts(
    plan: PagingPlan,
    incident: Incident,
    history: PagingHistory,
    told: Collection[str],
    routing: Routing,
    silences: Sequence[Silence],
    now: datetime,
) -> None:
    """Choose the recipients of updates for an incident without firing alerts, using the alerts that fired last.

    If a first step waits or takes turns, only those of its channels that were `told` of the incident are included.
    """
    heard = [condition for condition in history.last_firing if not is_silenced(condition, silences, now)]
    heard = [condition for condition in heard if condition.is_requested or not plan.in_trial_mode]
    is_snoozed = incident.snoozed_until is not None and incident.snoozed_until > now
    plan.is_quiet = incident.ended_at is None and (is_snoozed or (bool(history.last_firing) and not heard))
    plan.wait_until(incident.snoozed_until if is_snoozed else None)
    channels: list[str] = []
    for condition in heard:
        for route in routing.routes_for(condition.criteria, now):
            first, options = routing.chain(route, now, condition.severity).steps[0], route.step_options[0]
            is_selective = options.can_hold or options.take_turns
            channels += (name for name in list_first_channels(first) if name in told or not is_selective)
    if incident.ended_at is None:
        channels += _channels_of_holders([incident.taken_by], routing)
    plan.audience += dict.fromkeys(channels)
