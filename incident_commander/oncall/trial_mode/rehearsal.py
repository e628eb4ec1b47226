"""Runs an incident's escalations without sending anything, and records who would have been paged.

These escalations are stored apart from the real ones, which therefore start at their first step when paging resumes.
"""

import secrets
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime

from incident_commander.core.base import IncidentId, UtcDatetime, Value
from incident_commander.core.event import PAGER, NewEvent
from incident_commander.core.fixes.manual import Silence
from incident_commander.core.incident import Incident
from incident_commander.core.oncall.notification import IncidentEscalations, NotifiedState
from incident_commander.core.oncall.trial_mode import TrialMode, WithheldPage
from incident_commander.core.store import Unit
from incident_commander.core.store.keys import KeyFamily

from ..decisions.due_pages import compute_paging_plan
from ..decisions.fallback import FALLBACK, get_route_key
from ..decisions.history import PagingHistory
from ..decisions.paging_plan import DuePage, PagingPlan
from ..routes.routing import Routing
from ..steps.turns import LastTurns

MAX_RECORDED_ROUNDS = 3
"""How many passes through an escalation's steps are recorded. An incident may go unacknowledged for weeks."""


class _Progress(Value):
    """An incident's escalations in the period of trial mode that began at `started_at`."""

    started_at: UtcDatetime
    paged: IncidentEscalations


_PROGRESS = KeyFamily("trial-mode/{}", _Progress)


@dataclass(frozen=True, slots=True)
class Rehearsal:
    """What paging would do about an incident if trial mode were off.

    Attributes:
        plan: The paging state after the pages in `withheld`, assuming that every page is delivered at once.
        progress: The escalations to store, or None if they have not changed.
    """

    plan: PagingPlan
    withheld: Sequence[WithheldPage]
    progress: _Progress | None

    async def store(self, unit: Unit, incident_id: IncidentId, now: datetime) -> None:
        """Store the escalations, and record the withheld pages in the ledger."""
        if self.progress is not None:
            await unit.values.put(_PROGRESS.of(incident_id), self.progress)
        for each in self.withheld:
            unit.ledger.queue(
                NewEvent(
                    key=f"{incident_id}/page.withheld/{secrets.token_hex(8)}",
                    incident_id=incident_id,
                    kind="page.withheld",
                    actor=PAGER,
                    clock="wall",
                    occurred_at=now,
                    payload=each.model_dump(mode="json"),
                )
            )


async def rehearse_escalations(
    unit: Unit,
    trial: TrialMode,
    incident: Incident,
    history: PagingHistory,
    known: NotifiedState | None,
    routing: Routing,
    silences: Sequence[Silence],
    now: datetime,
    last_turns: LastTurns,
) -> Rehearsal:
    """Compute the pages that would be due by `now`, without storing anything."""
    stored = await unit.values.get(_PROGRESS.of(incident.id))
    before = IncidentEscalations(sequence=known.paged.sequence if known and known.paged else 0)
    if stored is not None and stored.started_at == trial.started_at:
        before = stored.paged

    def plan_after(paged: IncidentEscalations) -> PagingPlan:
        state = NotifiedState(phase="investigating", severity=incident.severity, paged=paged)
        return compute_paging_plan(incident, history, state, routing, silences, now, last_turns=last_turns)

    plan, withheld = plan_after(before), list[WithheldPage]()
    if plan.due:
        withheld += _withheld(plan, routing)
        taken, plan = plan.taken_turns, plan_after(_mark_pages_delivered(plan.paged, now))
        plan.taken_turns |= taken
    # A recurrence starts at the first step.
    paged = plan.paged if incident.ended_at is None else IncidentEscalations(sequence=plan.paged.sequence)
    return Rehearsal(plan, withheld, None if paged == before else _Progress(started_at=trial.started_at, paged=paged))


def _withheld(plan: PagingPlan, routing: Routing) -> list[WithheldPage]:
    """Return a record for each recipient of the due pages, except for the pages that are sent despite trial mode."""
    owners = {name: each.name for each in routing.by_name.values() for name in each.channels}
    pages: dict[tuple[str, int, str], list[DuePage]] = {}
    for due in plan.due:
        is_sent = due.condition.is_requested or plan.routes[get_route_key(due.page.route)].handover
        if due.round < MAX_RECORDED_ROUNDS and not is_sent:
            recipient = owners.get(due.channel) or routing.channels[due.channel].person
            pages.setdefault((due.page.route, due.page.step, recipient), []).append(due)
    return [
        WithheldPage(
            recipient=recipient,
            channels=tuple(each.channel for each in own),
            alert=own[0].condition.name,
            severity=own[0].condition.severity,
            step=own[0].step_in_round + 1,
            round=own[0].round + 1,
            is_fallback=route.startswith(FALLBACK),
        )
        for (route, _, recipient), own in pages.items()
    ]


def _mark_pages_delivered(paged: IncidentEscalations, now: datetime) -> IncidentEscalations:
    escalations = {
        key: each.updated(
            {"pages": tuple(one.updated({"delivered_at": one.delivered_at or now}) for one in each.pages)}
        )
        for key, each in paged.escalations.items()
    }
    return paged.updated({"escalations": escalations})
