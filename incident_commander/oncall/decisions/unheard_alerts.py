"""Finds the critical and high alerts that no escalation sees, although nobody has chosen to mute them.

These are the alerts that have already resolved, and those that are new since somebody paused the incident, by snoozing
it or by silencing it as a whole. Like an acknowledgement, a pause is consent only to what the person could see.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from datetime import datetime

from incident_commander.core.alert import URGENT, is_worse
from incident_commander.core.fixes.manual import Silence
from incident_commander.core.incident import Incident

from ..routes.route import Route
from ..routes.routing import Routing
from ..silenced import covers_alert
from .attention import RouteAlerts, find_acknowledgement, is_silenced, list_active_episodes
from .history import FiringEpisode, PagingHistory
from .paging_plan import PagingPlan
from .responsibility import Acknowledgement


@dataclass(slots=True)
class AlertsToName(RouteAlerts):
    """The alerts of a route that messages must name.

    The alerts that are new since a pause count as active and held. If nobody has acknowledged them, the person who
    paused the incident is their holder.

    Attributes:
        is_paused: Whether a pause keeps any of these alerts from escalating.
        resolved: The critical and high episodes that have resolved, unless such an alert with their name is active.
        muted: The resolved episodes that need no message, because of a silence, a pause or trial mode.
    """

    is_paused: bool = False
    resolved: list[FiringEpisode] = field(default_factory=list)
    muted: list[FiringEpisode] = field(default_factory=list)


class UnheardAlerts:
    """Adds the unheard alerts to a copy of a plan's routes."""

    def __init__(
        self,
        plan: PagingPlan,
        incident: Incident,
        history: PagingHistory,
        routing: Routing,
        silences: Sequence[Silence],
        now: datetime,
    ) -> None:
        self._plan, self._incident, self._history, self._routing, self._now = plan, incident, history, routing, now
        self._mutes = [silence for silence in silences if silence.incident is None]
        self._pauses = [
            (silence, Acknowledgement(silence.by, _find_last_seen(history, silence.starts_at), silence.starts_at))
            for silence in silences
            if silence.incident and silence.applies_to(incident)
        ]
        self._routes = {
            key: AlertsToName(
                routed.route,
                routed.episodes,
                list(routed.active),
                routed.unseen,
                routed.acknowledgement,
                routed.handover,
            )
            for key, routed in plan.routes.items()
        }

    def collect_routes(self) -> dict[str, AlertsToName]:
        """Return the routes that are not muted and have alerts to name, by key."""
        active = set(self._plan.active)
        for episode in self._history.firing.values() if self._incident.ended_at is None else ():
            if episode.condition.severity in URGENT and episode not in active:
                self._add_paused(episode)
        listed = list_active_episodes(self._routes.values())
        firing = {episode.identity for episode in listed if episode.condition.severity in URGENT}
        for episode in self._history.resolved.values():
            if episode.identity not in firing:
                self._add_resolved(episode)
        return {key: routed for key, routed in self._routes.items() if not (self._routing.file and routed.is_muted)}

    def _add_paused(self, episode: FiringEpisode) -> None:
        pause = self._find_pause(episode)
        if pause is None or self._is_muted(episode, pause):
            return
        for route in self._routing.routes_for(episode.condition.criteria, self._now):
            routed = self._find_route(route)
            routed.active.append(episode)
            routed.is_paused = True
            self._assign_holder(routed, episode, pause)

    def _add_resolved(self, episode: FiringEpisode) -> None:
        pause = self._find_pause(episode)
        is_muted = self._is_muted(episode, pause)
        for route in self._routing.routes_for(episode.condition.criteria, episode.resolved_at or self._now):
            routed = self._find_route(route)
            (routed.muted if is_muted else routed.resolved).append(episode)
            if not is_muted and not routed.unseen and self._incident.ended_at is None:
                self._assign_holder(routed, episode, pause)

    def _find_route(self, route: Route) -> AlertsToName:
        return self._routes.setdefault(route.key, AlertsToName(route))

    def _assign_holder(self, routed: AlertsToName, episode: FiringEpisode, pause: Acknowledgement | None) -> None:
        given = routed.acknowledgement or find_acknowledgement(self._history, routed.route.key, episode, self._routing)
        routed.acknowledgement = given or pause

    def _find_pause(self, episode: FiringEpisode) -> Acknowledgement | None:
        """Return the last snooze or silence of the incident that applies to an episode."""
        pauses = [pause for silence, pause in self._pauses if covers_alert(silence, episode.condition.criteria)]
        if self._history.snooze and (self._incident.snoozed_until or self._now) > self._now:
            pauses.append(self._history.snooze)
        return max(pauses, key=lambda pause: pause.seen, default=None)

    def _is_muted(self, episode: FiringEpisode, pause: Acknowledgement | None) -> bool:
        """Return whether an alert is muted explicitly, or had fired at this severity or a higher one before a pause."""
        condition = episode.condition
        if is_silenced(condition, self._mutes, self._now) or (self._plan.in_trial_mode and not condition.is_requested):
            return True
        severities = (severity for severity in URGENT if not is_worse(condition.severity, severity))
        firsts = (self._history.first_episodes.get((episode.identity, severity)) for severity in severities)
        return pause is not None and any(first and first.began <= pause.seen for first in firsts)


def _find_last_seen(history: PagingHistory, at: datetime) -> int:
    """Return the sequence number of the last event at which a new alert had begun to fire by this time."""
    return max((episode.began for episode in history.first_episodes.values() if episode.began_at <= at), default=0)
