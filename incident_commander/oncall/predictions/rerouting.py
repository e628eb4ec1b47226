"""Predicts whom a change to the routes would page at once about the incidents that are open."""

import asyncio
from datetime import datetime

from incident_commander.core.base import IncidentId
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.repositories.trial_mode import load_active_trial_mode
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.texts.wording import format_count, join_with_and

from ..decisions.due_pages import compute_paging_plan
from ..decisions.histories import load_paging_inputs
from ..routes.routing import Routing

MAX_INCIDENTS = 500
"""How many of the newest open incidents are checked, so that a preview stays quick during an alert storm."""
MAX_NAMED = 10


async def list_rerouting_warnings(database: Database, before: Routing, after: Routing) -> tuple[str, ...]:
    """Return sentences that say who would be paged because of a change, and about how many open incidents."""
    async with database.read() as unit:
        now, incidents = database.now(), await unit.incidents.unfinished(practice=False)
        in_trial_mode = await load_active_trial_mode(unit, now) is not None
    paged: list[set[str]] = []
    for incident in incidents[-MAX_INCIDENTS:]:
        await asyncio.sleep(0)  # SQLite is read in the event loop
        async with database.read() as unit:
            names = await _due(unit, after, incident.id, now, in_trial_mode)
            if names and (new := names - await _due(unit, before, incident.id, now, in_trial_mode)):
                paged.append(new)
    warnings = []
    if paged:
        everybody = sorted(set[str]().union(*paged), key=str.casefold)
        people = (
            join_with_and(everybody) if len(everybody) <= MAX_NAMED else format_shortened_list(everybody, MAX_NAMED)
        )
        warnings.append(
            f"This change would immediately page {people} about {format_count(len(paged), 'open incident')}."
        )
    if len(incidents) > MAX_INCIDENTS and not in_trial_mode:
        warnings.append(
            f"Only the newest {MAX_INCIDENTS} of the {len(incidents):,} open incidents were checked. "
            "This change may also page people about the others."
        )
    return tuple(warnings)


async def _due(unit: Unit, routing: Routing, incident_id: IncidentId, now: datetime, in_trial_mode: bool) -> set[str]:
    """Return the people and shared channels that these routes would page now, and have not paged yet."""
    incident, history, known, silences, _ = await load_paging_inputs(unit, routing, incident_id, now)
    plan = compute_paging_plan(incident, history, known, routing, silences, now, in_trial_mode=in_trial_mode)
    if not (channels := {page.channel for page in plan.due}):
        return set()
    everybody = (*routing.by_name.values(), *routing.directory.unlisted.values())
    return {recipient.name for recipient in everybody if not channels.isdisjoint(recipient.channels)}
