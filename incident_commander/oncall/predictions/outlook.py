"""Says in a sentence who is paged first for an alert, or why nobody is."""

from collections.abc import Sequence
from datetime import datetime, timedelta
from typing import NamedTuple

from incident_commander.alerts.grouping.events import build_alert_payload
from incident_commander.core.alert import URGENT, Alert, Severity
from incident_commander.core.base import Fingerprint, IncidentId
from incident_commander.core.fixes.manual import Silence
from incident_commander.core.oncall.slack_names import find_aliases
from incident_commander.core.store import Database
from incident_commander.core.store.repositories.trial_mode import load_active_trial_mode
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.messages import format_shortened_list

from ..decisions.conditions import Condition, ConditionFactory
from ..decisions.due_pages import compute_paging_plan
from ..decisions.histories import load_paging_inputs
from ..routes.routing import Chain, Routing
from ..silenced import covers_alert
from ..steps.holds import find_step_hold
from ..steps.wording import describe_step_hold

_MAX_NAMES = 5
_WEEK = timedelta(weeks=1)
"""The time after which the hours of all routes repeat."""


class PagingOutlook(NamedTuple):
    """Whether anybody is paged for an alert, and a sentence that says who, or why not."""

    pages: bool
    sentence: str


def predict_new_alert_paging(
    alert: Alert, routing: Routing, silences: Sequence[Silence], now: datetime
) -> PagingOutlook:
    """Return who would be paged if an alert opened a new incident now."""
    condition = ConditionFactory().of(build_alert_payload(alert, "") | {"alert": alert.model_dump(mode="json")})
    return _outlook(condition, routing, [silence for silence in silences if not silence.incident], now)


async def load_alert_outlook(
    database: Database, routing: Routing, incident_id: IncidentId, alert: Fingerprint
) -> PagingOutlook:
    """Return who is paged for one alert of an incident. Raises UnknownIncident."""
    async with database.read(urgent=True) as unit:
        now = database.now()
        incident, history, known, silences, _ = await load_paging_inputs(unit, routing, incident_id, now)
        in_trial_mode = await load_active_trial_mode(unit, now) is not None
    episode = next((firing for firing in history.firing.values() if alert in firing.alerts), None)
    if episode is None or incident.ended_at is not None:
        return _nobody("the incident has already ended")
    usual = _outlook(episode.condition, routing, [silence for silence in silences if silence.applies_to(incident)], now)
    plan = compute_paging_plan(incident, history, known, routing, silences, now, in_trial_mode=in_trial_mode)
    started = (routed for key, routed in plan.routes.items() if key in plan.paged.escalations)
    if not usual.pages and any(routed.route.can_hold and episode in routed.active for routed in started):
        usual = PagingOutlook(True, "Its route no longer holds the incident back, so its people are notified.")
    if not usual.pages:
        return usual
    routes = [routed for routed in plan.routes.values() if episode in routed.active]
    if not routes:
        return _nobody("the incident is snoozed")
    if not any(episode in routed.unseen for routed in routes):
        return _describe_held(routes[0].holder, episode.condition.severity, routing)
    if handover := next((routed.handover for routed in routes if routed.handover), None):
        return PagingOutlook(True, f"The incident is being handed over to {handover.to}.")
    if all(routed.lead.began < episode.began for routed in routes):
        return PagingOutlook(
            True, "The people on its route have already been notified, and nobody has acknowledged it yet."
        )
    return usual


def _describe_held(holder: str, severity: Severity, routing: Routing) -> PagingOutlook:
    """Return who is paged for an alert that joins an incident and is covered by the holder's acknowledgement."""
    if severity not in URGENT:
        return _nobody(f"{holder} has already acknowledged the incident")
    paged = holder if routing.channels_of(*find_aliases(holder)) else "the first step of the route"
    return PagingOutlook(True, f"This pages {paged} once, because {holder} has already acknowledged the incident.")


def _outlook(condition: Condition, routing: Routing, silences: Sequence[Silence], now: datetime) -> PagingOutlook:
    routes = [
        route for route in routing.routes_for(condition.criteria, now) if route.is_notified_at(condition.severity)
    ]
    if not routes:
        return _nobody("the severity is low")
    if silence := next((silence for silence in silences if covers_alert(silence, condition.criteria)), None):
        return _nobody(f"{silence.by} has set a silence until {silence.ends_at:%d %b %H:%M} UTC")
    holds = {route.key: find_step_hold(route.step_options[:1], now, (now,), now) for route in routes}
    if hold := all(holds.values()) and holds[routes[0].key]:
        return PagingOutlook(False, f"Nobody is paged now. {describe_step_hold(routes[0], hold)}")
    routes = [route for route in routes if holds[route.key] is None]
    chains = [routing.chain(route, now, condition.severity) for route in routes]
    verb = "pages" if any(route.is_urgent_at(condition.severity) for route in routes) else "notifies"
    if all(route.step_options[0].take_turns for route in routes):
        verb += " one of"
    first_names: list[str] = []
    for chain in chains:
        first_names += (recipient.name for recipient in chain.steps[0])
    if names := list(dict.fromkeys(first_names)):
        return PagingOutlook(True, f"This {verb} {format_shortened_list(names, _MAX_NAMES)}.")
    if routing.file is None and routing.always:
        return PagingOutlook(True, "This notifies the channels that get every incident.")
    if routing.file is None:
        return _nobody("no routes or channels are set up")
    return _describe_muted_alert(condition, routing, now) if all(route.mutes for route in routes) else _later(chains[0])


def _describe_muted_alert(condition: Condition, routing: Routing, now: datetime) -> PagingOutlook:
    """Describe a muted alert. If its routes mute only during certain hours, say when it stops waiting."""
    at = now
    while at < now + _WEEK:
        routes = routing.routes_for(condition.criteria, at)
        if not all(route.mutes for route in routes):
            return PagingOutlook(
                False, f"Nobody is paged now, because the route holds this incident until {at:%d %b %H:%M} UTC."
            )
        ends: list[datetime] = []
        for route in routes:
            ends += filter(None, (hours.until(at) for hours in route.hours or ()))
        if not ends:
            break
        at = min(ends)
    return _nobody("a route mutes this incident")


def _later(chain: Chain) -> PagingOutlook:
    """Describe a chain whose first step has nobody."""
    if chain.waits_until is not None:
        return PagingOutlook(
            False, f"Nobody is paged until the next shift begins ({chain.waits_until:%d %b %H:%M} UTC)."
        )
    if names := [recipient.name for recipient in next(filter(None, chain.steps), ())]:
        wait = text.format_duration(chain.wait.total_seconds())
        return PagingOutlook(
            False, f"Nobody is paged now. After {wait}, this pages {format_shortened_list(names, _MAX_NAMES)}."
        )
    return _nobody("nobody on the route can be reached")


def _nobody(reason: str) -> PagingOutlook:
    return PagingOutlook(False, f"Nobody is paged, because {reason}.")
