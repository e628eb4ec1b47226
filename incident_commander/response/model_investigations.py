"""Uses a language model to investigate incidents, and records each step in the ledger.

For real incidents this runs in parallel with the stages, so no notification, vote or action waits for it.
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, replace
from datetime import datetime
from functools import partial
from itertools import count
from typing import TYPE_CHECKING

from ..actions.catalogue import Catalogue
from ..agents.case import Case
from ..agents.model_fixes import possible_fixes
from ..domain.alert import SEVERITIES
from ..domain.base import IncidentId, JsonObject
from ..domain.event import EventKind, NewEvent
from ..domain.findings import Diagnosis
from ..domain.incident import Incident
from ..domain.model_investigation import ModelInvestigation, Step, SuggestedCause
from ..domain.ports import Environment, Environments
from ..domain.possible_fixes import PossibleFixes
from ..domain.reasoning import Asked
from ..domain.record import IncidentRecord
from ..domain.usage import Usage
from ..store import Database
from ..store.upkeep.outage import despite_outages
from .model_follow_up import conversation_so_far, developments, explained_services, is_wanted
from .possible_fixes import runnable
from .proposals.examination import examined
from .stage_context import load_record
from .workers import Workers

if TYPE_CHECKING:
    from ..reasoning.investigation.investigator import Investigator
    from ..reasoning.ports import Guard

LOOK_SECONDS = 0.5
_MOST_LEADING = 3

log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class ModelInvestigations:
    """Runs and records an investigation.

    Attributes:
        practice: Whether practice incidents are investigated too.
        even_if_confirmed: Whether a practice incident is investigated even if its cause is confirmed.
    """

    database: Database
    investigator: "Investigator"
    guard: "Guard"
    analysts: Workers
    catalogue: Catalogue
    practice: bool = False
    even_if_confirmed: bool = False

    def covers(self, incident: Incident) -> bool:
        """Return whether the model may be asked about this incident."""
        return self.practice or incident.traits.may_use_models

    async def run(self, record: IncidentRecord, case: Case, found: Diagnosis, environment: Environment) -> None:
        """Investigate a case that local analysis has diagnosed."""
        from ..reasoning.investigation.investigator import compared
        from ..reasoning.investigation.transcript import answered_question
        from .incident_tools import case_overview, tools_for

        incident, number, places = record.incident, len(record.model_investigations) + 1, count()
        asked = Asked("diagnosis", incident.id, practice=incident.traits.simulated)

        async def write(kind: EventKind, payload: JsonObject) -> None:
            event = NewEvent(
                key=f"{incident.id}/model/{number}/{next(places)}",
                incident_id=incident.id,
                kind=kind,
                actor="diagnosis",
                clock=environment.clock.kind,
                occurred_at=await environment.clock.now(),
                payload=payload,
            )

            async def append() -> None:
                async with self.database.write() as unit:
                    await unit.ledger.append_once(event)

            await despite_outages(append)

        async def note(step: Step) -> str | None:
            if step.kind in ("question", "tool"):
                async with self.database.read() as unit:
                    if (await unit.incidents.get(incident.id)).ended_at is not None:
                        return "The incident ended before the model had finished."
            await write("model.step", {"number": number, "step": step.model_dump(mode="json")})
            return None

        checks: list[Usage] = []
        case = await screened(self.guard, asked, case, checks)
        overview = (await self.analysts.examine(case_overview, case)).value
        leading = tuple(dict.fromkeys(each.service for each in found.hypotheses))[:_MOST_LEADING]
        happened = developments(record)
        earlier = conversation_so_far(record) if happened else ()
        continues = earlier[-1].number if earlier else None
        begun = ModelInvestigation(number=number, started_at=case.now, leading=leading, continues=continues)
        await write("model.started", begun.model_dump(mode="json"))
        if any(each.service is not None for each in checks):
            await note(Step(kind="call", title="A guardrail checked the alerts and changes", usage=tuple(checks)))
        tools = tools_for(case, environment, overview.onset, screen=partial(screened, self.guard, asked))
        investigator = self.investigator.continuing([*map(answered_question, earlier)], happened)
        list_fixes = partial(self._possible_fixes, case, environment)
        done = compared(await investigator.investigate(asked, overview, tools, case.alerts, note, list_fixes), found)
        begun = begun.updated({"explains": await asyncio.to_thread(explained_services, done, case.observations)})
        answers = {"suggestions", "conclusion", "possible_fixes", "fix", "ended"}
        result = begun.model_copy(update={name: value for name, value in done if name in answers})
        result = result.updated({"fix": await examined(result.fix, case, self.analysts)})
        await write("model.finished", result.model_dump(mode="json"))

    async def _possible_fixes(
        self, case: Case, environment: Environment, faults: Mapping[int, SuggestedCause]
    ) -> PossibleFixes:
        if environment.executor is None:
            return PossibleFixes()
        listed = await self.analysts.examine(possible_fixes, case, faults, self.catalogue, has_executor=True)
        # An action may have been tried or denied while the model was investigating.
        return runnable(listed.value, await load_record(self.database, case.incident.id), environment)


async def screened(guard: "Guard", asked: Asked, case: Case, used: list[Usage] | None = None) -> Case:
    """Return the case, with its alert texts and changes removed if a guardrail blocks them.

    Guardrail usage is added to `used`.
    """
    seen = case.observations
    outside = "\n".join((*(each.text for each in seen.alerts), *(each.summary for each in seen.changes)))
    if not outside.strip():
        return case
    checked = await guard.check(asked, outside, "input")
    if used is not None:
        used.extend(checked.used)
    if not checked.value.blocked:
        return case
    alerts = tuple(replace(each, text="") for each in seen.alerts)
    return replace(case, observations=replace(seen, alerts=alerts, changes=()))


class ModelQueue:
    """Investigates real incidents one at a time, most severe first. The ledger determines which incidents are due."""

    def __init__(
        self,
        investigations: ModelInvestigations,
        case_at: Callable[[IncidentRecord, Environment, datetime], Awaitable[Case]],
        environments: Environments,
    ) -> None:
        self._investigations, self._case_at, self._environments = investigations, case_at, environments
        self._database = investigations.database

    async def run(self, is_connected: Callable[[], bool]) -> None:
        """Investigate the incidents that are due, until cancelled or until the model is no longer connected."""
        changed: set[IncidentId] = set()
        seen: dict[IncidentId, int] = {}
        unsubscribe = self._database.subscribe(changed.update)
        try:
            async with self._database.read() as unit:
                changed.update(await unit.backlog.unfinished())
            while is_connected():
                if changed:
                    await self._take_next(changed, seen)
                await asyncio.sleep(LOOK_SECONDS)
        finally:
            unsubscribe()

    async def _take_next(self, changed: set[IncidentId], seen: dict[IncidentId, int]) -> None:
        """Investigate the most urgent incident. `seen` maps each incident to the last change that was considered."""
        incidents = changed.copy()
        changed.clear()
        async with self._database.read() as unit:
            diagnosed = await unit.backlog.changed_since_model(incidents)
        for gone in incidents.difference(each.id for each in diagnosed):
            seen.pop(gone, None)
        due = [each for each in diagnosed if seen.get(each.id) != each.sequence]
        changed.update(each.id for each in due)
        for each in sorted(due, key=lambda each: (SEVERITIES.index(each.severity), -each.sequence)):
            seen[each.id] = each.sequence
            try:
                if await self._investigate(each.id):
                    return
            except Exception:  # one incident must not hold up the others; it is tried again when it changes
                log.exception("incident=<%s> | could not be investigated by a model", each.id)

    async def _investigate(self, incident_id: IncidentId) -> bool:
        record = await load_record(self._database, incident_id)
        if (found := record.diagnosis) is None or not is_wanted(record):
            return False
        environment = await self._environments.environment(None)
        case = await self._case_at(record, environment, await environment.clock.now())
        await self._investigations.run(record, case, found, environment)
        return True
