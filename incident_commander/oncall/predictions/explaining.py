"""Explains who would be paged for an alert, by simulating the paging of an alert that nobody acknowledges."""

from collections.abc import Callable, Hashable, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from functools import partial
from types import MappingProxyType

from incident_commander.alerts.grouping.events import build_alert_payload
from incident_commander.alerts.naming.identity import identify_from_labels
from incident_commander.core.alert import Alert
from incident_commander.core.base import IncidentId
from incident_commander.core.fixes.manual import Silence
from incident_commander.core.incident import Incident
from incident_commander.core.oncall.notification import Delivery, NotifiedState
from incident_commander.core.privacy.masking import ORIGINALS
from incident_commander.core.store.repositories.paging import PagingEvent

from ..decisions.due_pages import compute_paging_plan
from ..decisions.history import Condition, PagingHistory
from ..decisions.paging_plan import DuePage, PagingPlan
from ..delivery.attempts import apply_delivery_result
from ..routes.route import Route
from ..routes.routing import Routing
from ..silenced import covers_alert
from ..steps.holds import StepHold
from ..steps.reminders import REMINDER
from ..steps.turns import LastTurns

HORIZON = timedelta(days=8)
"""How far ahead a muted or silenced alert is simulated. It covers a whole week of the routes' hours."""
_MINUTE = timedelta(minutes=1)
_INCIDENT = IncidentId("explained")


@dataclass(slots=True)
class RoutingPeriod:
    """A period during which the same routes apply to the alert, and the pages sent in that period.

    Attributes:
        silence: The silence that matches the alert, or None if none does.
        waits_until: The start of the next shift, if the alert waits for it when the period begins.
        repeats_at: When the chain starts again, or None if it does not repeat in this period.
        is_reminded: Whether the earlier steps are repeated while a step waits. `pages` leaves those pages out.
        holds: The first hold of each step that waits, by the key of its route and its number.
    """

    began_at: datetime
    routes: tuple[Route, ...]
    silence: Silence | None
    waits_until: datetime | None = None
    pages: list[tuple[datetime, DuePage]] = field(default_factory=list)
    repeats_at: datetime | None = None
    holds: dict[tuple[str, int], tuple[Route, StepHold]] = field(default_factory=dict)
    is_reminded: bool = False

    @property
    def route(self) -> Route:
        """The first of the routes."""
        return self.routes[0]

    def note_holds(self, paging: PagingPlan) -> None:
        """Add the steps that a plan holds back."""
        for key, hold in paging.holds.items():
            self.holds.setdefault((key, hold.options.number), (paging.routes[key].route, hold))


def simulate_alert_paging(
    alert: Alert,
    routing: Routing,
    silences: Sequence[Silence],
    began_at: datetime,
    last_turns: LastTurns = MappingProxyType({}),
) -> tuple[Condition, list[RoutingPeriod]]:
    """Simulate the paging of an alert, and return the alert's condition and the periods with their pages.

    The simulation assumes that every delivery succeeds, and stops once the escalation chain has been completed.
    """
    incident, history = _create_simulated_incident(alert, began_at)
    (condition,) = history.firing
    known = NotifiedState(phase="needs_person", severity=alert.severity)
    periods: list[RoutingPeriod] = []
    now, turns = began_at, dict(last_turns)

    def conditions(at: datetime) -> tuple[tuple[Route, ...], Silence | None, Hashable]:
        own = (
            silence
            for silence in silences
            if silence.holds(at) and not silence.incident and covers_alert(silence, condition.criteria)
        )
        return routing.routes_for(condition.criteria, at), next(own, None), routing.state_at(at)

    while now < began_at + HORIZON:
        routes, silence, _ = conditions(now)
        if not periods or (periods[-1].routes, periods[-1].silence) != (routes, silence):
            periods.append(RoutingPeriod(now, routes, silence, _waits_until(routing, routes[0], condition, now)))
        inputs = incident, history, known, routing, [silence] if silence else [], now
        paging = _plan_without_reminders(periods[-1], partial(compute_paging_plan, *inputs, last_turns=turns))
        turns |= paging.taken_turns
        periods[-1].note_holds(paging)
        if any(due.round for due in paging.due):
            periods[-1].repeats_at = now
            break
        periods[-1].pages += ((now, due) for due in paging.due)
        known = _mark_pages_delivered(known, paging, now)
        if paging.due:
            continue
        if paging.look_again_at is None and any(due.channel not in routing.always for _, due in periods[-1].pages):
            break
        now = _next_change(conditions, now, paging.look_again_at or began_at + HORIZON)
    return condition, periods


def _plan_without_reminders(period: RoutingPeriod, compute: Callable[..., PagingPlan]) -> PagingPlan:
    """Return the next plan, and note whether there are reminders. They are left out, because they can last for days."""
    paging = compute(sends_reminders=not period.is_reminded)
    if any(due.page.route.startswith(REMINDER) for due in paging.due):
        period.is_reminded = True
        return compute(sends_reminders=False)
    return paging


def _waits_until(routing: Routing, route: Route, condition: Condition, now: datetime) -> datetime | None:
    return None if condition.assumes_severity else routing.chain(route, now, condition.severity).waits_until


def _mark_pages_delivered(known: NotifiedState, paging: PagingPlan, now: datetime) -> NotifiedState:
    known = known.updated({"paged": paging.paged})
    for due in paging.due:
        known = apply_delivery_result(
            known, Delivery(channel=due.channel, next_at=now, pages=(due.page,)), now, delivered=True
        )
    return known


def _next_change(conditions: Callable[[datetime], object], now: datetime, until: datetime) -> datetime:
    """Return the first minute in which the conditions differ from those at `now`, but at most `until`."""
    current = conditions(now)
    while now < until and conditions(now) == current:
        now = min(until, now.replace(second=0, microsecond=0) + _MINUTE)
    return now


def _create_simulated_incident(alert: Alert, now: datetime) -> tuple[Incident, PagingHistory]:
    """Create an incident that contains only this alert and has been escalated to a person."""
    about, history = identify_from_labels(alert.labels), PagingHistory()
    whole = alert.updated({"namespace": about.namespace, "environment": about.environment}).model_dump(mode="json")
    payload = build_alert_payload(alert, "") | {"alert": whole, "scope": dict(about.scope)}
    payload[ORIGINALS] = {**alert.originals}
    history.add(PagingEvent(_INCIDENT, 1, "alert.grouped", "ingest", now, payload))
    incident = Incident(
        id=_INCIDENT,
        title=alert.name,
        status="escalated",
        severity=alert.severity,
        services=(),
        sources=(),
        clock="wall",
        began_at=now,
        opened_at=now,
    )
    return incident, history
