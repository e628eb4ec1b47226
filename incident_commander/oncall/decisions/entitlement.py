"""Keeps a person whose role covers only some services from ending the escalation of another team.

An alert is a person's own if their role covers its service, or if its escalation has paged them.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass

from incident_commander.core.access.rights import Forbidden
from incident_commander.core.alert import Severity, is_worse
from incident_commander.core.base import Fingerprint, IncidentId
from incident_commander.core.store import Database
from incident_commander.core.texts.messages import format_shortened_list

from ..routes.routing import NOBODY, Routing
from .due_pages import compute_paging_plan
from .histories import load_paging_inputs, load_paging_state
from .history import Condition, PagingHistory
from .paging_plan import PagingPlan
from .teams import Responder, Share, compute_responder_share, find_foreign_alerts, find_own_chains

_MAX_NAMES = 3


class OtherTeam(Forbidden):
    """A change would end the escalation of alerts that the person's role does not cover."""


@dataclass(frozen=True, slots=True)
class Entitlement:
    """Checks a responder's changes to incidents. Each method raises Forbidden or UnknownIncident."""

    database: Database
    routing: Routing
    responder: Responder

    async def was_paged(self, incident_id: IncidentId) -> bool:
        """Return whether a route or a request for a responder has paged this person."""
        _, plan, _ = await load_paging_state(self.database, self.routing, incident_id)
        return self._is_paged_by(plan)

    async def to_respond(self, incident_id: IncidentId, *, only_acknowledges: bool) -> None:
        """Check the role of somebody who has not signed in. Whoever was paged may acknowledge without it."""
        incident, plan, _ = await load_paging_state(self.database, self.routing, incident_id)
        was_paged = self._is_paged_by(plan)
        if not (self.responder.may_respond_to(incident.established_services) or (only_acknowledges and was_paged)):
            raise Forbidden("your account needs the responder role for a service of this incident")

    async def to_take(self, incident_id: IncidentId, share: Share) -> None:
        """Check that the responder may acknowledge or hand over this part of an incident."""

        def affected(plan: PagingPlan, _: PagingHistory) -> Iterable[Condition]:
            scope, foreign = share.scope, find_foreign_alerts(plan, self.responder)
            conditions = ((key, episode.condition) for key, episode in foreign)
            return (
                condition
                for key, condition in conditions
                if not scope or scope.includes(key, condition.original_service)
            )

        await self._check(incident_id, "acknowledge for another team", affected)

    async def to_close(self, incident_id: IncidentId) -> None:
        """Check that the responder may close an incident."""
        await self._check(incident_id, "close this incident", self._firing)

    async def to_merge(self, incident_id: IncidentId) -> None:
        """Check that the responder may merge this incident into another one, which closes it."""
        await self._check(incident_id, "merge that incident into another one", self._firing)

    async def to_move(self, incident_id: IncidentId, *alerts: Fingerprint) -> None:
        """Check that the responder may move alerts to another or a new incident, which ends their escalation here."""

        def affected(plan: PagingPlan, _: PagingHistory) -> Iterable[Condition]:
            foreign = find_foreign_alerts(plan, self.responder)
            return (episode.condition for _, episode in foreign if not episode.alerts.isdisjoint(alerts))

        await self._check(incident_id, "move these alerts" if len(alerts) > 1 else "move this alert", affected)

    async def to_snooze(self, incident_id: IncidentId) -> None:
        """Check that the responder may snooze an incident. If nothing is firing, that covers its last alerts."""

        def affected(plan: PagingPlan, history: PagingHistory) -> Iterable[Condition]:
            return self._firing(plan, history) if history.firing else self._foreign(plan, history.last_firing)

        await self._check(incident_id, "snooze this incident", affected)

    async def to_rate(self, incident_id: IncidentId, severity: Severity) -> None:
        """Check that the responder may set an incident's severity, which also applies to alerts that fire again."""

        def affected(plan: PagingPlan, history: PagingHistory) -> Iterable[Condition]:
            foreign = self._foreign(plan, history.all_conditions)
            return (
                condition
                for condition in foreign
                if is_worse(condition.severity, severity) or self._is_muted_at(condition, severity)
            )

        async with self.database.read() as unit:
            is_changed = (await unit.incidents.get(incident_id)).severity != severity
        if is_changed:  # the form for the title also sends the severity
            await self._check(incident_id, f"change the severity to {severity}", affected)

    def _is_paged_by(self, plan: PagingPlan) -> bool:
        return bool(find_own_chains(plan, self.responder) or compute_responder_share(plan, self.responder).answers)

    def _firing(self, plan: PagingPlan, _: PagingHistory) -> Iterable[Condition]:
        return (episode.condition for _, episode in find_foreign_alerts(plan, self.responder))

    def _foreign(self, plan: PagingPlan, conditions: Iterable[Condition]) -> Iterable[Condition]:
        """Select the conditions of other teams, whether or not they are firing."""
        chains, now = find_own_chains(plan, self.responder), self.database.now()
        for condition in conditions:
            routes = self.routing.routes_for(condition.criteria, now)
            pages_others = any(
                route.key not in chains and (route is NOBODY or not route.always_mutes)
                for route in routes
                if route.is_notified_at(condition.severity)
            )
            if pages_others and not self.responder.has_role_for(condition):
                yield condition

    def _is_muted_at(self, condition: Condition, severity: Severity) -> bool:
        """Return whether alerts would be muted at another severity."""
        rated = condition._replace(severity=severity, assumes_severity=False)
        route = self.routing.route_for(rated.criteria, self.database.now())
        return route.mutes and route is not NOBODY

    async def _check(
        self, incident_id: IncidentId, change: str, affected: Callable[[PagingPlan, PagingHistory], Iterable[Condition]]
    ) -> None:
        if self.responder.services is None:
            return
        async with self.database.read(urgent=True) as unit:
            now = self.database.now()
            incident, history, known, silences, _ = await load_paging_inputs(unit, self.routing, incident_id, now)
        if not incident.traits.staffed:
            return
        plan = compute_paging_plan(incident, history, known, self.routing, silences, now)
        if names := sorted({condition.service or condition.name for condition in affected(plan, history)}):
            others = format_shortened_list(names, _MAX_NAMES)
            raise OtherTeam(
                f"you cannot {change}, because that would stop the pages for {others}, which your role does not "
                "cover; acknowledge or silence your own alerts, or move them to a new incident"
            )
