"""Determines which part of an incident a person acknowledges or hands over when several teams are being paged."""

from collections.abc import Collection, Iterable
from dataclasses import dataclass, replace

from incident_commander.core.access.rights import Forbidden
from incident_commander.core.base import IncidentId
from incident_commander.core.store import Database

from ..routes.routing import Routing
from .attention import RouteAlerts, wakes_somebody
from .fallback import get_route_key
from .histories import load_paging_state
from .history import Condition, FiringEpisode
from .paging_plan import PagingPlan
from .responsibility import Scope

_Part = set[tuple[str, FiringEpisode]]
"""Alerts, each with the key of a route that it takes. An alert that takes two routes escalates twice."""


@dataclass(frozen=True, slots=True)
class Share:
    """A responder's part of an incident.

    Attributes:
        scope: The part, or None if it is the whole incident.
        others: The people, channels and schedules at the start of the chains that go on paging for other alerts.
        holder: The person who has acknowledged this part, or an empty string if nobody has.
        answers: The requests for a responder that the person has yet to answer, each as its ID and their name in it.
        only_answers: Whether the person was added as a responder and no route is paging them. Their acknowledgement
            then leaves the incident and its escalations as they are.
    """

    scope: Scope | None = None
    others: tuple[str, ...] = ()
    holder: str = ""
    answers: tuple[tuple[str, str], ...] = ()
    only_answers: bool = False

    def take_over(self) -> Share:
        """Return this part for a person who has chosen to take it, even if they were only added as a responder."""
        return replace(self, only_answers=False)


WHOLE_INCIDENT = Share()


@dataclass(frozen=True, slots=True)
class Responder:
    """A person or a program that acknowledges incidents.

    Attributes:
        channels: The channels on which a person is paged. A program has none.
        services: The services to which their role is limited, in lower case, or None if it covers all services.
        uses_token: Whether they act through the API with a token, and not on a page or in a message.
        approves_for: The services for which they may approve, in lower case. None if they may for all services, or if
            they are signed in, because the access rule of their request has then been checked.
    """

    name: str = ""
    channels: Collection[str] = ()
    services: Collection[str] | None = None
    uses_token: bool = False
    approves_for: Collection[str] | None = None

    @property
    def is_program(self) -> bool:
        """Whether a token is used by somebody who cannot be paged."""
        return self.uses_token and not self.channels

    @classmethod
    def person(cls, routing: Routing, name: str, services: Collection[str] | None = None) -> Responder:
        """Return the responder for a person, who may or may not be in the routes file."""
        return cls(name, routing.channels_of(name), services)

    @classmethod
    def recognise_person(cls, routing: Routing, name: str) -> Responder:
        """Return the responder for a person who answers a message that was sent to them, and has not signed in.

        If they have an account, its role applies. Without any role, they can acknowledge only their own pages.

        Raises:
            Forbidden: Their account was revoked.
        """
        account = routing.directory.account_of(name)
        if account is not None and account.is_revoked:
            raise Forbidden("your account has no access any more")
        return cls.person(routing, name, account.rights.within("respond") if account else None)

    def may_respond_to(self, services: Iterable[str]) -> bool:
        """Return whether the responder's role covers at least one of the services."""
        return self.services is None or any(name.lower() in self.services for name in services)

    def has_role_for(self, condition: Condition) -> bool:
        """Return whether the responder's role covers the service of these alerts."""
        return self.may_respond_to(condition.criteria.established_services)


async def load_responder_share(
    database: Database, routing: Routing, incident_id: IncidentId, responder: Responder
) -> Share:
    """Return a responder's part of an incident. Raises UnknownIncident."""
    incident, plan, _ = await load_paging_state(database, routing, incident_id)
    return compute_responder_share(plan, responder) if incident.traits.staffed else Share(holder=incident.taken_by)


def compute_responder_share(plan: PagingPlan, responder: Responder) -> Share:
    """Return a responder's part of an incident, given its paging state.

    For a person who was paged, these are the chains that paged them. For anybody else, they are the services that
    their role covers.
    """
    share = _share_of_alerts(plan, responder)
    named = ((group.request, group.recipient(responder.name, responder.channels)) for group in plan.responders.values())
    asked = [(request, name) for request, name in named if name]
    if not asked:
        return share
    answers = tuple((request.id, name) for request, name in asked if name not in request.answered_by)
    return replace(share, answers=answers, only_answers=not plan.is_route_paging(responder.channels))


def _share_of_alerts(plan: PagingPlan, responder: Responder) -> Share:
    teams = {key: routed for key, routed in plan.routes.items() if _notifies(routed)}
    alerts = _active(teams.values()) or _firing(plan)
    chains = find_own_chains(plan, responder) & teams.keys()
    own = {
        (key, episode)
        for key, episode in alerts
        if (key in chains if chains else responder.has_role_for(episode.condition))
    }
    if own == alerts and not find_foreign_alerts(plan, responder):
        return Share(holder=plan.holder)
    still_paged: list[str] = []
    for key, routed in teams.items():
        if wakes_somebody(routed) and not own >= _on(key, routed.unseen):
            still_paged += _first_names(routed)
    holders = {
        "" if own & _on(key, routed.unseen) else routed.holder
        for key, routed in teams.items()
        if own & _active([routed])
    }
    return Share(
        _scope(plan, own, alerts),
        tuple(dict.fromkeys(still_paged)),
        holders.pop() if len(holders) == 1 else "",
    )


def compute_incident_scope(plan: PagingPlan) -> Scope:
    """Return the routes and services that the whole incident has now.

    Silenced, muted and low-severity alerts are included only if the incident has no others.
    """
    alerts = _active(filter(_notifies, plan.routes.values())) or _active(plan.routes.values()) or _firing(plan)
    return _scope(plan, alerts, alerts)


def find_own_chains(plan: PagingPlan, responder: Responder) -> set[str]:
    """Return the keys of the routes that have paged a person, or that the person has acknowledged."""
    channels = set(responder.channels)
    escalations = plan.paged.only_routes().escalations
    paged = (key for key, escalation in escalations.items() if not channels.isdisjoint(escalation.channels))
    held = (
        key for key, routed in plan.routes.items() if channels and routed.holder == responder.name and not routed.unseen
    )
    return {*(get_route_key(key) for key in paged), *held}


def find_foreign_alerts(plan: PagingPlan, responder: Responder) -> _Part:
    """Return the firing alerts that are neither in the responder's role nor on a chain that has paged them.

    Silenced and snoozed alerts are included, because they will page again. Low-severity alerts usually do not,
    and neither do those that are muted at all hours.
    """
    chains = find_own_chains(plan, responder)
    return {
        (key, episode)
        for key, episode in _firing(plan)
        if key not in chains and not responder.has_role_for(episode.condition)
        if episode not in plan.muted and plan.all_routes[key].route.is_notified_at(episode.condition.severity)
    }


def _scope(plan: PagingPlan, own: _Part, alerts: _Part) -> Scope:
    """Return the routes and the services that have none of the `alerts` except for those in `own`.

    A service that has a silenced alert on another route is left out too.
    """
    own_routes, others = {key for key, _ in own}, alerts - own
    elsewhere = {(key, episode) for key, episode in _firing(plan) if key not in own_routes}
    shared = {"", *(episode.condition.original_service for _, episode in others | elsewhere)}
    routes = own_routes - {key for key, _ in others}
    services = {episode.condition.original_service for _, episode in own} - shared
    return Scope(routes=tuple(sorted(routes)), services=tuple(sorted(services)))


def _on(key: str, episodes: Iterable[FiringEpisode]) -> _Part:
    return {(key, episode) for episode in episodes}


def _active(routes: Iterable[RouteAlerts]) -> _Part:
    part: _Part = set()
    for routed in routes:
        part |= _on(routed.route.key, routed.active)
    return part


def _firing(plan: PagingPlan) -> _Part:
    part: _Part = set()
    for key, routed in plan.all_routes.items():
        part |= _on(key, routed.firing)
    return part


def _first_names(routed: RouteAlerts) -> tuple[str, ...]:
    return (routed.handover.to,) if routed.handover else next(filter(None, routed.route.step_names), ())


def _notifies(routed: RouteAlerts) -> bool:
    return not routed.is_muted and routed.is_notified
