"""Decides who should have been paged so far, as a pure function of an incident's events, the routes and the time."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta

from ...domain.alert import URGENT, is_worse
from ...domain.incident import Incident
from ...domain.manual import Silence
from ...domain.notification import Escalation, EscalationStep, IncidentEscalations, NotifiedState, QueuedPage
from ..routes.routing import Chain, Routing, first_channels
from .attention import (
    RouteAlerts,
    apply_responsibility,
    apply_snooze,
    apply_trial_mode,
    holder_of,
    is_silenced,
    rank,
    wakes_somebody,
)
from .escalation import ChainProgress, ChannelToPage, walk
from .fallback import FALLBACK, fallback_chain, unreachable_at
from .history import Condition, Episode, History
from .responders import AskedResponders, progress_of
from .updates import ASKS, ENDED, SETTLES, Change, due_at, phase_in

ALERTS_REMEMBERED = 20
"""The number of alerts that an escalation remembers.

If one of these alerts clears and fires again, the escalation continues instead of starting over.
"""


@dataclass(frozen=True, slots=True)
class DuePage:
    """A page that is due and has not been queued yet.

    Attributes:
        condition: The most severe alert of its route.
        round: The number of times that the escalation chain has already been completed.
        step_in_round: The index of the page's step in the chain.
    """

    page: EscalationStep
    channel: str
    change: Change
    condition: Condition
    round: int
    step_in_round: int


@dataclass(slots=True)
class PagingPlan:
    """The paging state that an incident should have at a given time.

    Attributes:
        paged: The state that the escalations will have after the pages in `due` have been queued.
        holder: The person whose acknowledgement applies, or empty if there is none.
        routes: The routes that have active alerts, by key.
        all_routes: Those routes, and the routes whose alerts are silenced or snoozed, or have ended recently.
        muted: The alerts that a route mutes at all hours.
        active: The firing alerts that are neither silenced nor snoozed, most severe first.
        is_quiet: Whether all the incident's alerts are silenced or snoozed. In that case, updates are suppressed too.
        audience: The channels that get updates about the incident.
        ends_snooze: Whether an alert that the snooze does not cover is paging someone.
        reopens: Whether the incident was closed while its alerts fired, and their silence has ended.
        is_unanswered: Whether someone is or will be notified of an alert that no acknowledgement covers.
        unanswered_channels: The channels that have been paged for such alerts.
        uses_fallback: Whether the fallback is being paged, because a route has reached nobody.
        starts_fallback: Whether that begins now.
        responders: The requests for responders, by the key of their escalation.
        unanswered_requests: The IDs of the requests whose last round of pages has just ended.
        in_trial_mode: Whether real alerts are held back as if they were silenced.
        look_again_at: The next time at which this incident's paging state may change. It does not take routes' hours,
            shifts or silences into account, because these change for all incidents at once.
    """

    paged: IncidentEscalations
    holder: str
    due: list[DuePage] = field(default_factory=list)
    routes: dict[str, RouteAlerts] = field(default_factory=dict)
    all_routes: dict[str, RouteAlerts] = field(default_factory=dict)
    muted: set[Episode] = field(default_factory=set)
    active: list[Episode] = field(default_factory=list)
    is_quiet: bool = False
    audience: list[str] = field(default_factory=list)
    ends_snooze: bool = False
    reopens: bool = False
    is_unanswered: bool = False
    unanswered_channels: set[str] = field(default_factory=set)
    uses_fallback: bool = False
    starts_fallback: bool = False
    responders: dict[str, AskedResponders] = field(default_factory=dict)
    unanswered_requests: list[str] = field(default_factory=list)
    in_trial_mode: bool = False
    look_again_at: datetime | None = None

    @property
    def waiting_responder_channels(self) -> set[str]:
        """The channels of the responders who have not answered yet."""
        return {name for each in self.responders.values() for name in each.waiting_channels}

    @property
    def may_ask_approvers(self) -> bool:
        """Whether approvers may be paged. In trial mode, they are paged only for an alert that a person raised."""
        return not self.in_trial_mode or any(each.condition.is_requested for each in self.active)

    def wait_until(self, deadline: datetime | None) -> None:
        """Record a time at which the paging state may change."""
        if deadline is not None:
            self.look_again_at = min(deadline, self.look_again_at or deadline)


def page(
    incident: Incident,
    history: History,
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
    before = stored.without_responders()
    found = PagingPlan(before, incident.taken_by, in_trial_mode=in_trial_mode)
    routes, quiet = _routed(incident, history, routing, silences, now, found) if incident.ended_at is None else ({}, ())
    escalations = _followed_escalations(before, routes, quiet, now)
    for key, routed in sorted(routes.items(), key=lambda item: rank(item[1].lead)):
        chain = _chain_of(routed, routing, now)
        found.wait_until(chain.waits_until)
        if routed.unseen and routed.lead.condition.severity != "low":
            found.is_unanswered |= bool(routed.route.notify or routed.route.then or routing.always)
        running, fallback = escalations.pop(key, None), escalations.pop(FALLBACK + key, None)
        if known is not None and known.paged is None and known.phase not in ENDED:
            running = _inherited(known, chain, routing.always, history, now)
        escalation = _escalate(found, incident, history, routed, chain, routing.always, running, now)
        if escalation is not None or _later_start(incident, history, routed, chain, now) is None:
            fallback = _fall_back(found, history, routed, routing, chain, escalation, fallback, now)
        started = {key: escalation, FALLBACK + key: fallback}
        escalations |= {name: each for name, each in started.items() if each is not None}
    found.unanswered_channels = _unanswered_channels(escalations, routes)
    if _has_changed(before, escalations, routes) or (known is not None and known.paged is None):
        found.paged = IncidentEscalations(sequence=history.sequence, escalations=escalations)
    if routes:
        found.routes, found.holder = routes, holder_of(history.responsibility.acknowledgements, routes.values())
        found.audience += _channels_of_holders(routes.values(), routing)
    elif not history.firing:
        _without_alerts(found, incident, history, routing, silences, now)
    if incident.silenced_until is not None and history.firing:
        found.reopens = incident.silenced_until <= now
        found.wait_until(incident.silenced_until)
    found.is_quiet |= _is_only_real(found, history)
    _page_responders(found, incident, history, stored, routing, now)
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


def _is_only_real(found: PagingPlan, history: History) -> bool:
    """Return whether trial mode holds back everything about an incident, including the news that it has ended."""
    return found.in_trial_mode and not found.routes and not any(each.is_requested for each in history.all_conditions)


def _page_responders(
    found: PagingPlan,
    incident: Incident,
    history: History,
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
        if request.state == "waiting" and (progress := progress_of(asked, running, now)) is not None:
            found.wait_until(progress.next_at)
            escalations[key] = _queue(found, key, running, progress.owed, condition, 1, "responder")
            continue
        escalations[key] = running.updated({"pages": (), "earlier_channels": running.channels})
        if request.state == "waiting":
            found.unanswered_requests.append(request.id)
    found.unanswered_channels |= found.waiting_responder_channels
    found.paged = found.paged.updated({"escalations": escalations})


def _chain_of(routed: RouteAlerts, routing: Routing, now: datetime) -> Chain:
    chain = routing.chain(routed.route, now, "medium" if routed.may_wait else "critical")
    return routing.handed_over(chain, routed.handover.to, routed.handover.by) if routed.handover else chain


def _channels_of_holders(routes: Collection[RouteAlerts], routing: Routing) -> tuple[str, ...]:
    """Return the channels of the people who acknowledged these routes, even if the routes file does not list them."""
    names = dict.fromkeys(each.holder for each in routes if not each.unseen)
    holders = (routing.named.get(name) or routing.directory.unlisted.get(name) for name in names)
    return first_channels(each for each in holders if each is not None)


def _unanswered_channels(escalations: Mapping[str, Escalation], routes: Mapping[str, RouteAlerts]) -> set[str]:
    unanswered = {key for key, each in routes.items() if each.unseen}
    return {
        name for key, each in escalations.items() if key.removeprefix(FALLBACK) in unanswered for name in each.channels
    }


def _routed(
    incident: Incident,
    history: History,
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
    found.active = sorted(dict.fromkeys(each for routed in routes.values() for each in routed.active), key=rank)
    found.is_quiet = bool(history.firing) and not found.active
    quiet = {key for key, each in routes.items() if not each.active and any(e.ended is None for e in each.episodes)}
    return {key: each for key, each in routes.items() if each.active}, quiet


def _sort_by_route(
    found: PagingPlan, history: History, routing: Routing, silences: Sequence[Silence], now: datetime
) -> None:
    for episode in sorted((*history.firing.values(), *history.ended), key=rank):
        is_active = episode.ended is None and not is_silenced(episode.condition, silences, now)
        for route in routing.routes_for(episode.condition.criteria, now):
            routed = found.all_routes.setdefault(route.key, RouteAlerts(route))
            routed.episodes.append(episode)
            if is_active:
                routed.active.append(episode)
            if routing.file is not None and route.always_mutes:
                found.muted.add(episode)


def _followed_escalations(
    before: IncidentEscalations, routes: Mapping[str, RouteAlerts], quiet: Collection[str], now: datetime
) -> dict[str, Escalation]:
    """Return the escalations that have not ended. Those of the routes in `quiet` have."""
    followed = {
        key: _followed(each, routes.get(key.removeprefix(FALLBACK)), now)
        for key, each in before.escalations.items()
        if key.removeprefix(FALLBACK) not in quiet
    }
    return {key: each for key, each in followed.items() if each is not None}


def _followed(escalation: Escalation, routed: RouteAlerts | None, now: datetime) -> Escalation | None:
    """Update an escalation for the alerts that are still firing, or return None if it has ended.

    An escalation continues for a while after its alerts clear, so that a flapping alert does not restart the chain.
    """
    if escalation.milder_since is not None and abs(now - escalation.milder_since) >= SETTLES:
        if escalation.remaining is None:
            return None
        escalation = escalation.updated({"severity": escalation.remaining, "milder_since": None, "remaining": None})
    severity = min(routed.active, key=rank).condition.severity if routed else None
    if routed and severity and not is_worse(escalation.severity, severity):
        is_same = any(_identity(each) in escalation.alerts for each in routed.active)
        # `_escalate` starts again for another alert, of which the first step has not heard.
        return escalation.updated({"milder_since": None, "remaining": None}) if is_same else escalation
    return escalation.updated({"milder_since": escalation.milder_since or now, "remaining": severity})


def _escalate(
    found: PagingPlan,
    incident: Incident,
    history: History,
    routed: RouteAlerts,
    chain: Chain,
    always: Sequence[str],
    running: Escalation | None,
    now: datetime,
) -> Escalation | None:
    """Add a route's due pages to `found`. Return the route's escalation, or None if it has not started."""
    severity = routed.lead.condition.severity
    if severity == "low":
        return running
    attended = _attended_until(history, routed)
    change = _reason_to_start(routed, running, attended)
    if running is not None and change is None:
        escalation = running
    elif not routed.unseen and min(each.began for each in routed.active) <= found.paged.sequence:
        # Somebody has these alerts, and only their route has changed.
        found.audience += first_channels(chain.steps[0])
        return None
    elif (starts_at := _later_start(incident, history, routed, chain, now)) is not None:
        found.wait_until(starts_at)
        return running
    else:
        escalation = Escalation(
            started_at=now,
            sequence=max(history.sequence, attended + 1),
            severity=severity,
            alerts=(*(running.alerts if running else ()), _identity(routed.lead))[-ALERTS_REMEMBERED:],
            earlier_channels=running.channels if running else (),
        )
    owed, next_at = _channels_to_page(incident, history, routed, chain, always, escalation, now)
    found.wait_until(next_at)
    escalation = _queue(
        found, routed.route.key, escalation, owed, routed.lead.condition, len(chain.steps), _why(change, routed, chain)
    )
    paged = {each.channel for each in escalation.pages}
    found.audience += first_channels(chain.steps[0])
    found.audience += (name for step in chain.steps[1:] for name in first_channels(step) if name in paged)
    return escalation if escalation.pages else None


def _why(change: Change | None, routed: RouteAlerts, chain: Chain) -> Change:
    """Return the reason that a route's pages give. People who stand in for an unreachable team are told so."""
    has_stand_ins = chain.is_unstaffed and any(each.is_person for each in chain.steps[0])
    return "unreachable" if has_stand_ins and routed.unseen else change or "new"


def _attended_until(history: History, routed: RouteAlerts) -> int:
    """Return the sequence number of the last event at which somebody acknowledged, closed or handed over a route."""
    handed_over = routed.handover.sequence if routed.handover else 0
    return max(history.responsibility.attended_until(routed.route.key), handed_over)


def _fall_back(
    found: PagingPlan,
    history: History,
    routed: RouteAlerts,
    routing: Routing,
    chain: Chain,
    escalation: Escalation | None,
    running: Escalation | None,
    now: datetime,
) -> Escalation | None:
    """Add the due pages of a route's fallback to `found`. Return its escalation, or None if it is not needed.

    Once the fallback has started, it goes on until somebody acknowledges, even if the route's own channels recover.
    """
    severity, attended = routed.lead.condition.severity, _attended_until(history, routed)
    if not routed.unseen or severity not in URGENT or (routed.route.mutes and routed.handover is None):
        return None
    if running is None or running.sequence <= attended:
        starts_at = unreachable_at(routing, routed.route, chain, escalation.pages if escalation else (), now)
        if starts_at is None or starts_at > now:
            found.wait_until(starts_at)
            return None
        sequence = max(history.sequence, attended + 1)
        running = Escalation(started_at=now, sequence=sequence, severity=severity, alerts=(_identity(routed.lead),))
        found.starts_fallback = True
    found.uses_fallback = True
    fallback = fallback_chain(routing, chain, routed.lead.condition.criteria, now)
    walked = walk(fallback, running.pages, now, urgent=True)
    found.wait_until(walked.next_at)
    key, steps = FALLBACK + routed.route.key, len(fallback.steps)
    running = _queue(found, key, running, walked.owed, routed.lead.condition, steps, "unreachable")
    found.audience += (name for step in fallback.steps for name in first_channels(step) if name in running.channels)
    return running


def _channels_to_page(
    incident: Incident,
    history: History,
    routed: RouteAlerts,
    chain: Chain,
    always: Sequence[str],
    escalation: Escalation,
    now: datetime,
) -> tuple[list[ChannelToPage], datetime | None]:
    """Return the channels that an escalation should have paged by `now`, and the time of its next step."""
    if not routed.unseen:
        first = () if escalation.pages else (*first_channels(chain.steps[0]), *always)
        return [ChannelToPage(0, 0, name) for name in first], None
    asks = phase_in(incident, is_acting=history.is_acting) in ASKS or routed.handover is not None
    asked_at = (history.asked_at or incident.opened_at) if asks else None
    walked = walk(chain, escalation.pages, now, urgent=routed.lead.condition.severity in URGENT, asked_at=asked_at)
    is_first_round = all(each.step < len(chain.steps) for each in escalation.pages)
    return [*walked.owed, *(ChannelToPage(0, 0, name) for name in always if is_first_round)], walked.next_at


def _reason_to_start(routed: RouteAlerts, running: Escalation | None, attended: int) -> Change | None:
    """Return why a route's escalation starts at its first step, or None if the running escalation continues."""
    severity = routed.lead.condition.severity
    if routed.handover is not None and (running is None or running.sequence <= routed.handover.sequence):
        return "handed_over"
    if running is None:
        return "new"
    if not routed.unseen:
        return None
    if is_worse(severity, running.severity):
        return "worse"
    if running.sequence <= attended:
        return "back"
    return "new" if running.milder_since is not None and running.severity == severity else None


def _later_start(
    incident: Incident, history: History, routed: RouteAlerts, chain: Chain, now: datetime
) -> datetime | None:
    """Return when a new escalation starts, or None if it starts now."""
    if routed.handover is not None:
        return None
    lead, waiting = routed.lead, ChainProgress(now)
    began_at = max(lead.began_at, history.returned_at or lead.began_at)
    due = due_at(began_at, lead.condition.severity, phase_in(incident, is_acting=history.is_acting), history)
    delay = chain.wait if routed.route.then and not routed.route.notify else timedelta()
    return None if waiting.has_come(due + delay, delay + SETTLES) else waiting.next_at


def _queue(
    found: PagingPlan,
    key: str,
    escalation: Escalation,
    owed: Sequence[ChannelToPage],
    condition: Condition,
    steps: int,
    change: Change,
) -> Escalation:
    """Add to `found` the pages that are due but not yet queued, and return the escalation that includes them."""
    queued = {(each.step, each.channel) for each in escalation.pages}
    new = [each for each in owed if (each.step, each.channel) not in queued]
    # Whoever has gone off call is forgotten, so that they are paged again if they come back.
    wanted, walked = {(each.step, each.channel) for each in owed}, {each.step for each in owed}
    kept = [each for each in escalation.pages if each.step not in walked or (each.step, each.channel) in wanted]
    for each in new:
        of = EscalationStep(route=key, started_at=escalation.started_at, step=each.step)
        why = "untaken" if (each.step or each.contact) and change not in ("unreachable", "responder") else change
        found.due.append(DuePage(of, each.channel, why, condition, *divmod(each.step, steps)))
    pages = (*kept, *(QueuedPage(step=each.step, channel=each.channel) for each in new))
    current = max((each.step for each in pages), default=0) // steps
    pages = tuple(each for each in pages if each.step // steps == current)
    paging = {each.channel for each in pages}
    return escalation.updated(
        {"pages": pages, "earlier_channels": tuple(n for n in escalation.channels if n not in paging)}
    )


def _without_alerts(
    found: PagingPlan,
    incident: Incident,
    history: History,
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
    found.audience += dict.fromkeys(name for chain in chains for name in first_channels(chain.steps[0]))


def _inherited(
    known: NotifiedState, chain: Chain, always: Sequence[str], history: History, now: datetime
) -> Escalation | None:
    """Reconstruct an escalation from an earlier version's state, so that an upgrade does not page anyone twice."""
    reached = [number for number, step in enumerate(chain.steps) if step][: known.reminders + 1]
    channels = [(0, name) for name in always]
    channels += ((number, name) for number in reached for name in first_channels(chain.steps[number]))
    pages = tuple(
        QueuedPage(step=step, channel=name, delivered_at=now) for step, name in channels if name in known.channels
    )
    return (
        Escalation(started_at=now, sequence=history.sequence, severity=known.severity, pages=pages) if pages else None
    )


def _identity(episode: Episode) -> tuple[str, str]:
    return episode.condition.name, episode.condition.service
