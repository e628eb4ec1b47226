"""Decides who should have been paged so far, as a pure function of an incident's events, the routes and the time."""

from collections.abc import Collection, Mapping, Sequence
from datetime import datetime

from incident_commander.core.alert import URGENT
from incident_commander.core.fixes.manual import Silence
from incident_commander.core.incident import Incident
from incident_commander.core.oncall.notification import Escalation, IncidentEscalations, NotifiedState

from ..routes.routing import Routing, list_first_channels
from .attention import (
    RouteAlerts,
    apply_responsibility,
    apply_snooze,
    apply_trial_mode,
    compute_episode_sort_key,
    find_incident_holder,
    is_silenced,
    wakes_somebody,
)
from .fallback import FALLBACK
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
) -> PagingPlan:
    """Compute who should have been paged about a real incident by `now`.

    Each alert is routed separately, and each route escalates separately. As a result, grouping alerts into one incident
    never prevents a page from being sent.

    Args:
        history: The incident's events.
        known: What was sent so far, with the time at which each page was delivered or failed.
        silences: The active silences.
    """
    silences = [each for each in silences if each.applies_to(incident)]
    stored = (known.paged if known else None) or IncidentEscalations()
    before = stored.only_routes()
    found = PagingPlan(before, incident.taken_by, in_trial_mode=in_trial_mode)
    routes, quiet = (
        _group_alerts_by_route(incident, history, routing, silences, now, found)
        if incident.ended_at is None
        else ({}, ())
    )
    escalations = list_running_escalations(before, routes, quiet, now)
    for key, routed in sorted(routes.items(), key=lambda item: compute_episode_sort_key(item[1].lead)):
        running = {name: escalations.pop(name) for name in (key, FALLBACK + key) if name in escalations}
        escalations |= add_route_pages(found, incident, history, known, routing, routed, running, now)
    found.unanswered_channels = _unanswered_channels(escalations, routes)
    if _has_changed(before, escalations, routes) or (known is not None and known.paged is None):
        found.paged = IncidentEscalations(sequence=history.sequence, escalations=escalations)
    if routes:
        found.routes, found.holder = (
            routes,
            find_incident_holder(history.responsibility.acknowledgements, routes.values()),
        )
        found.audience += _channels_of_holders(routes.values(), routing)
    elif not history.firing:
        _without_alerts(found, incident, history, routing, silences, now)
    if incident.silenced_until is not None and history.firing:
        found.reopens = incident.silenced_until <= now
        found.wait_until(incident.silenced_until)
    found.is_quiet |= _is_only_real(found, history)
    _page_responders(found, incident, history, stored, routing, now)
    found.paged = found.paged.updated({"escalations": found.paged.escalations | stored.of_named_alerts})
    return found


def _has_changed(
    before: IncidentEscalations, escalations: Mapping[str, Escalation], routes: Mapping[str, RouteAlerts]
) -> bool:
    """Return whether the escalations have changed, or a new alert is muted while no route waits to send its first page.

    A muted alert thus counts as routed. If it is acknowledged, a later change of its route pages nobody.
    """
    if escalations != before.escalations:
        return True
    idle = [routed for key, routed in routes.items() if key not in escalations]
    is_new = any(each.began > before.sequence for routed in idle for each in routed.active)
    return is_new and all(routed.route.always_mutes for routed in idle)


def _is_only_real(found: PagingPlan, history: PagingHistory) -> bool:
    """Return whether trial mode holds back everything about an incident, including the news that it has ended."""
    return found.in_trial_mode and not found.routes and not any(each.is_requested for each in history.all_conditions)


def _page_responders(
    found: PagingPlan,
    incident: Incident,
    history: PagingHistory,
    stored: IncidentEscalations,
    routing: Routing,
    now: datetime,
) -> None:
    """Add the requests for responders to `found`. Each has its own escalation, which is always urgent."""
    condition = Condition(
        incident.title, "", incident.severity if incident.severity in URGENT else "high", is_requested=True
    )
    new = Escalation(started_at=now, sequence=history.sequence, severity=condition.severity)
    escalations = dict(found.paged.escalations)
    for request in history.requests.values() if incident.ended_at is None else ():
        key = request.escalation_key
        asked = found.responders[key] = AskedResponders.of(request, routing)
        found.audience += asked.audience
        running = stored.escalations.get(key, new)
        if request.state == "waiting" and (progress := compute_responder_progress(asked, running, now)) is not None:
            found.wait_until(progress.next_at)
            escalations[key] = found.queue(key, running, progress.owed, condition, 1, "responder")
            continue
        escalations[key] = running.updated({"pages": (), "earlier_channels": running.channels})
        if request.state == "waiting":
            found.unanswered_requests.append(request.id)
    found.unanswered_channels |= found.waiting_responder_channels
    found.paged = found.paged.updated({"escalations": escalations})


def _channels_of_holders(routes: Collection[RouteAlerts], routing: Routing) -> tuple[str, ...]:
    """Return the channels of the people who acknowledged these routes, even if the routes file does not list them."""
    names = dict.fromkeys(each.holder for each in routes if not each.unseen)
    holders = (routing.named.get(name) or routing.directory.unlisted.get(name) for name in names)
    return list_first_channels(each for each in holders if each is not None)


def _unanswered_channels(escalations: Mapping[str, Escalation], routes: Mapping[str, RouteAlerts]) -> set[str]:
    unanswered = {key for key, each in routes.items() if each.unseen}
    return {
        name for key, each in escalations.items() if key.removeprefix(FALLBACK) in unanswered for name in each.channels
    }


def _group_alerts_by_route(
    incident: Incident,
    history: PagingHistory,
    routing: Routing,
    silences: Sequence[Silence],
    now: datetime,
    found: PagingPlan,
) -> tuple[dict[str, RouteAlerts], set[str]]:
    """Return the routes with active alerts, by key, and the keys of the fully silenced or snoozed routes."""
    _sort_by_route(found, history, routing, silences, now)
    routes = found.all_routes
    for episode in (*history.firing.values(), *history.ended):
        if (until := episode.condition.silenced_until) and until > now:
            found.wait_until(until)
    if incident.snoozed_until is not None and incident.snoozed_until > now:
        found.wait_until(incident.snoozed_until)
        apply_snooze(routes, history, routing, now)
        found.ends_snooze = any(each.active and wakes_somebody(each) for each in routes.values())
    apply_responsibility(routes, history, routing)
    if found.in_trial_mode:
        apply_trial_mode(routes)
    found.active = sorted(
        dict.fromkeys(each for routed in routes.values() for each in routed.active), key=compute_episode_sort_key
    )
    found.is_quiet = bool(history.firing) and not found.active
    quiet = {key for key, each in routes.items() if not each.active and any(e.ended is None for e in each.episodes)}
    return {key: each for key, each in routes.items() if each.active}, quiet


def _sort_by_route(
    found: PagingPlan, history: PagingHistory, routing: Routing, silences: Sequence[Silence], now: datetime
) -> None:
    for episode in sorted((*history.firing.values(), *history.ended), key=compute_episode_sort_key):
        is_active = episode.ended is None and not is_silenced(episode.condition, silences, now)
        for route in routing.routes_for(episode.condition.criteria, now):
            routed = found.all_routes.setdefault(route.key, RouteAlerts(route))
            routed.episodes.append(episode)
            if is_active:
                routed.active.append(episode)
            if routing.file is not None and route.always_mutes:
                found.muted.add(episode)


def _without_alerts(
    found: PagingPlan,
    incident: Incident,
    history: PagingHistory,
    routing: Routing,
    silences: Sequence[Silence],
    now: datetime,
) -> None:
    """Choose the recipients of updates for an incident without firing alerts, using the alerts that fired last."""
    heard = [each for each in history.last_firing if not is_silenced(each, silences, now)]
    heard = [each for each in heard if each.is_requested or not found.in_trial_mode]
    is_snoozed = incident.snoozed_until is not None and incident.snoozed_until > now
    found.is_quiet = incident.ended_at is None and (is_snoozed or (bool(history.last_firing) and not heard))
    found.wait_until(incident.snoozed_until if is_snoozed else None)
    chains = (
        routing.chain(route, now, each.severity) for each in heard for route in routing.routes_for(each.criteria, now)
    )
    found.audience += dict.fromkeys(name for chain in chains for name in list_first_channels(chain.steps[0]))
