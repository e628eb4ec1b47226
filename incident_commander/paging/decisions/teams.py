"""Determines which part of an incident a person acknowledges or hands over when several teams are being paged."""

from collections.abc import Collection
from dataclasses import dataclass

from ...domain.base import IncidentId
from ...store import Database
from ..routes.routing import Routing
from .attention import RouteAlerts, wakes_somebody
from .due_pages import PagingPlan
from .histories import standing
from .history import Episode
from .responsibility import Scope


@dataclass(frozen=True, slots=True)
class Share:
    """A responder's part of an incident.

    Attributes:
        scope: The part, or None if it is the whole incident.
        others: The people, channels and schedules at the start of the chains that go on paging for other alerts.
        holder: The person who has acknowledged this part, or an empty string if nobody has.
    """

    scope: Scope | None = None
    others: tuple[str, ...] = ()
    holder: str = ""


WHOLE_INCIDENT = Share()


@dataclass(frozen=True, slots=True)
class Responder:
    """A person or a program that acknowledges incidents.

    Attributes:
        channels: The channels on which a person is paged. A program has none.
        services: The services to which their role is limited, in lower case, or None if it covers all services.
    """

    name: str = ""
    channels: Collection[str] = ()
    services: Collection[str] | None = None

    @classmethod
    def person(cls, routing: Routing, name: str, services: Collection[str] | None = None) -> "Responder":
        """Return the responder for a person, who may or may not be in the routes file."""
        return cls(name, routing.channels_of(name), services)


async def share_of(database: Database, routing: Routing, incident_id: IncidentId, responder: Responder) -> Share:
    """Return a responder's part of an incident. Raises UnknownIncident."""
    incident, plan, _ = await standing(database, routing, incident_id)
    return share_in(plan, responder) if incident.traits.staffed else Share(holder=incident.taken_by)


def share_in(plan: PagingPlan, responder: Responder) -> Share:
    """Return a responder's part of an incident, given its paging state.

    For a person who was paged, these are the chains that paged them. For anybody else, they are the services that
    their role covers.
    """
    teams = {key: each for key, each in plan.routes.items() if _notifies(each)}
    alerts = {episode for each in teams.values() for episode in each.active}
    if chains := _own_chains(plan, teams, responder):
        own = {episode for each in chains for episode in each.active}
    else:
        own = {episode for episode in alerts if _is_in_role(episode, responder.services)}
    if own == alerts:
        return Share(holder=plan.holder)
    routes = [key for key, each in teams.items() if own.issuperset(each.active)]
    services = {each.condition.service for each in own} - {"", *(each.condition.service for each in alerts - own)}
    paging = [each for each in teams.values() if wakes_somebody(each) and not own.issuperset(each.unseen)]
    holders = {
        "" if own.intersection(each.unseen) else each.holder for each in teams.values() if own.intersection(each.active)
    }
    return Share(
        Scope(routes=tuple(sorted(routes)), services=tuple(sorted(services))),
        tuple(dict.fromkeys(name for each in paging for name in _first_names(each))),
        holders.pop() if len(holders) == 1 else "",
    )


def _first_names(routed: RouteAlerts) -> tuple[str, ...]:
    return (routed.handover.to,) if routed.handover else routed.route.notify or routed.route.then[:1]


def _notifies(routed: RouteAlerts) -> bool:
    return (not routed.route.mutes or routed.handover is not None) and routed.lead.condition.severity != "low"


def _own_chains(plan: PagingPlan, teams: dict[str, RouteAlerts], responder: Responder) -> list[RouteAlerts]:
    """Return the routes that have paged a person, or that the person has acknowledged."""
    channels, escalations = set(responder.channels), plan.paged.escalations
    return [
        each
        for key, each in teams.items()
        if (key in escalations and not channels.isdisjoint(escalations[key].channels))
        or (channels and each.holder == responder.name and not each.unseen)
    ]


def _is_in_role(episode: Episode, services: Collection[str] | None) -> bool:
    return services is None or any(name.lower() in services for name in episode.condition.criteria.established_services)
