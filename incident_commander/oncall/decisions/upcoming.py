"""Predicts who is paged next about an open incident if nobody acknowledges it."""

from dataclasses import dataclass
from datetime import datetime

from incident_commander.core.base import IncidentId
from incident_commander.core.oncall.notification import Delivery, EscalationStep
from incident_commander.core.store import Database
from incident_commander.core.store.repositories.trial_mode import load_active_trial_mode

from ..delivery.attempts import apply_delivery_result
from ..routes.routing import Routing
from .due_pages import compute_paging_plan
from .histories import load_paging_inputs

MAX_SIMULATED_STEPS = 40
"""The number of deadlines and deliveries that are simulated before the search for the next page ends."""


@dataclass(frozen=True, slots=True)
class UpcomingPage:
    """The people and shared channels that are paged next, and the time of that page."""

    names: tuple[str, ...]
    at: datetime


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
    if known is None:
        return None
    everybody = (*routing.named.values(), *routing.directory.unlisted.values())
    recipients = [each for each in everybody if each.name not in besides]
    for _ in range(MAX_SIMULATED_STEPS):
        plan = compute_paging_plan(incident, history, known, routing, silences, now, in_trial_mode=in_trial_mode)
        due = {each.channel for each in plan.due if each.change != "responder"}
        paged = (each.name for each in recipients if due.intersection(each.channels))
        if names := tuple(paged):
            return UpcomingPage(names, now)
        known = known.updated({"paged": plan.paged})
        sending = [
            Delivery(channel=each.channel, next_at=now, pages=(step,))
            for route, escalation in plan.paged.escalations.items()
            for each in escalation.pages
            if each.delivered_at is None and each.failed_at is None
            for step in [EscalationStep(route=route, started_at=escalation.started_at, step=each.step)]
        ]
        for delivery in sending:
            known = apply_delivery_result(known, delivery, now, delivered=True)
        if not sending:
            if plan.look_again_at is None:
                return None
            now = plan.look_again_at
    return None
