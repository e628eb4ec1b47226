"""Predicts who is paged next about an open incident if nobody acknowledges it."""

from dataclasses import dataclass
from datetime import datetime

from incident_commander.core.base import IncidentId, Value
from incident_commander.core.oncall.notification import Delivery, EscalationStep, IncidentEscalations
from incident_commander.core.store import Database
from incident_commander.core.store.repositories.trial_mode import load_active_trial_mode

from ..decisions.due_pages import compute_paging_plan
from ..decisions.histories import load_paging_inputs
from ..decisions.route_pages import select_route_receipts
from ..delivery.attempts import apply_delivery_result
from ..routes.routing import Routing
from ..steps.receipts import count_alert_repeats
from ..steps.turns import load_last_turns
from ..steps.wording import describe_step_hold

MAX_SIMULATED_STEPS = 40
"""The number of deadlines and deliveries that are simulated with reminders, and then without them, to find a page."""


@dataclass(frozen=True, slots=True)
class UpcomingPage:
    """The people and shared channels that are paged next, and the time of that page."""

    names: tuple[str, ...]
    at: datetime


class HeldStep(Value):
    """A step of a route that does not page yet.

    Attributes:
        step: The step's number. The first step is 1.
        until: When it pages, or null if it waits for more alerts.
        description: A sentence that says who is in the step, and what it waits for.
    """

    step: int
    until: datetime | None
    description: str


async def predict_next_page(
    database: Database, routing: Routing, incident_id: IncidentId, *besides: str
) -> UpcomingPage | None:
    """Return the next page to anybody but `besides`, or None if there will be none. Raises UnknownIncident.

    The prediction assumes that the pages that are still being sent are delivered now. It leaves out the pages to added
    responders, because they are not steps of the escalation.
    """
    async with database.read(urgent=True) as unit:
        now = database.now()
        incident, history, known, silences, _ = await load_paging_inputs(unit, routing, incident_id, now)
        in_trial_mode = await load_active_trial_mode(unit, now) is not None
        turns = await load_last_turns(unit, routing)
    if known is None:
        return None
    everybody = (*routing.by_name.values(), *routing.directory.unlisted.values())
    recipients = [recipient for recipient in everybody if recipient.name not in besides]
    for number in range(2 * MAX_SIMULATED_STEPS):
        plan = compute_paging_plan(
            incident,
            history,
            known,
            routing,
            silences,
            now,
            in_trial_mode=in_trial_mode,
            last_turns=turns,
            sends_reminders=number < MAX_SIMULATED_STEPS,
        )
        turns |= plan.taken_turns
        due = {page.channel for page in plan.due if page.change != "responder"}
        paged = (recipient.name for recipient in recipients if due.intersection(recipient.channels))
        if names := tuple(paged):
            return UpcomingPage(names, now)
        known = known.updated({"paged": plan.paged})
        sending = _list_pending_deliveries(plan.paged, now)
        for delivery in sending:
            known = apply_delivery_result(known, delivery, now, delivered=True)
        if not sending:
            if plan.look_again_at is None:
                return None
            now = plan.look_again_at
    return None


def _list_pending_deliveries(paged: IncidentEscalations, now: datetime) -> list[Delivery]:
    deliveries = []
    for route, escalation in paged.escalations.items():
        for page in escalation.pages:
            if page.delivered_at is None and page.failed_at is None:
                step = EscalationStep(route=route, started_at=escalation.started_at, step=page.step)
                deliveries.append(Delivery(channel=page.channel, next_at=now, pages=(step,)))
    return deliveries


async def describe_held_steps(database: Database, routing: Routing, incident_id: IncidentId) -> tuple[str, ...]:
    """Return a sentence for each step that holds back an incident's alerts. Raises UnknownIncident."""
    return tuple(step.description for step in await list_held_steps(database, routing, incident_id))


async def list_held_steps(database: Database, routing: Routing, incident_id: IncidentId) -> tuple[HeldStep, ...]:
    """Return the steps that hold back a real incident's alerts. Raises UnknownIncident."""
    if routing.file is None or not any(route.can_hold for route in routing.file.routes):
        return ()
    async with database.read() as unit:
        now = database.now()
        incident, history, known, silences, _ = await load_paging_inputs(unit, routing, incident_id, now)
        for key in compute_paging_plan(incident, history, known, routing, silences, now).counting_routes:
            await count_alert_repeats(unit, incident.id, select_route_receipts(history, routing, key, now), now)
    plan = compute_paging_plan(incident, history, known, routing, silences, now)
    return tuple(
        HeldStep(
            step=hold.options.number, until=hold.until, description=describe_step_hold(plan.routes[key].route, hold)
        )
        for key, hold in plan.holds.items()
    )
