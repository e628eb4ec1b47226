"""Makes sure that each setback of a fix causes one urgent message, even where it restarts no escalation."""

from dataclasses import replace
from datetime import datetime, timedelta

from incident_commander.core.incident import Incident
from incident_commander.core.oncall.notification import NotifiedState

from ..routes.directory import select_step_rules
from ..routes.routing import Routing, list_first_channels
from .history import PagingHistory
from .paging_plan import PagingPlan
from .updates import UpdateDecision, build_notified_state

MAX_UNANNOUNCED_AGE = timedelta(minutes=10)
"""How long a setback is news if its incident has ended and was never announced."""


def announce_setback(
    update: UpdateDecision,
    plan: PagingPlan,
    incident: Incident,
    history: PagingHistory,
    before: NotifiedState | None,
    routing: Routing,
    now: datetime,
) -> UpdateDecision:
    """Return the update that reports a new setback, and add its recipients to `plan`. Without one, return `update`.

    The message goes to whoever had acknowledged the incident, and to the first step of its routes. Neither a silence
    nor trial mode holds it back, because those are about alerts, not about what a fix does.
    """
    setback, told_until = history.setback, before.paged.sequence if before and before.paged else 0
    if setback is None or setback.sequence <= told_until:
        return update
    if before is None and incident.ended_at is not None and now - setback.at > MAX_UNANNOUNCED_AGE:
        return update
    holder = routing.directory.anybody(str(setback.payload["by"]))
    recipients = list(select_step_rules([holder])) if holder else []
    for condition in () if plan.due else history.firing or history.last_firing:
        for route in routing.routes_for(condition.criteria, now):
            recipients += next(filter(None, routing.chain(route, now).steps), ())
    plan.audience += list_first_channels(recipients)
    plan.due = [due if due.change == "responder" else replace(due, change="setback") for due in plan.due]
    plan.paged = plan.paged.updated({"sequence": history.sequence})
    current = build_notified_state(before, incident, history, plan.active)
    return UpdateDecision("setback", (update.known or current).updated({"phase": current.phase}))
