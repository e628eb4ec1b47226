"""Uses a language model to investigate incidents, and records each step in the ledger.

For real incidents this runs in parallel with the stages, so no notification, vote or action waits for it.
"""

import asyncio
import logging
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import count
from typing import TYPE_CHECKING

from incident_commander.core.alert import Alert
from incident_commander.core.base import Digest, IncidentId, JsonObject
from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.event import EventKind, NewEvent
from incident_commander.core.fixes.plan import Plan, is_same_fix
from incident_commander.core.fixes.possible_fixes import ChosenValues, PossibleFixes
from incident_commander.core.incident import Incident
from incident_commander.core.llm.investigation import ConversationStep, ModelInvestigation, SuggestedCause
from incident_commander.core.llm.requests import Asked
from incident_commander.core.llm.usage import Usage
from incident_commander.core.marks import has_kind
from incident_commander.core.ports import Clock, Environment
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Database
from incident_commander.core.store.upkeep.outage import retry_during_outage
from incident_commander.core.store.written_fixes import find_reviewed_fix
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.catalogue import Catalogue
from incident_commander.fixes.rehearsal import rehearse_plan
from incident_commander.fixes.written.signature import build_signature

from ..fixing.authorisation import explain_ruled_out_plan
from ..learning.remembered_fixes import RememberedFix, store_candidate
from ..postmortem.revising import update_postmortem
from ..proposals.examination import add_agent_opinions
from ..stage_context import load_record
from ..workers import Workers
from .aws_lookups import store_aws_lookup
from .blocked_fixes import explain_forbidden_steps
from .follow_up import describe_developments, list_conversation_so_far, list_explained_services
from .fresh_runbooks import reread_runbooks
from .related import describe_related_incidents, note_shared_conclusions
from .written_fixes import IncidentWriting, has_written_text

if TYPE_CHECKING:
    from incident_commander.llm.investigation.investigator import Investigator
    from incident_commander.llm.ports import Guard

_MAX_LEADING_SUSPECTS = 3

log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class ModelInvestigations:
    """Runs and records an investigation.

    Attributes:
        practice: Whether demo incidents are investigated too.
        even_if_confirmed: Whether a demo incident is investigated even if its cause is confirmed.
    """

    database: Database
    investigator: Investigator
    guard: Guard
    analysts: Workers
    catalogue: Catalogue
    practice: bool = False
    even_if_confirmed: bool = False
    is_sender_authenticated: Callable[[Alert], bool] = lambda _: False

    def covers(self, incident: Incident) -> bool:
        """Return whether the model may be asked about this incident."""
        return incident.traits.may_use_models or (self.practice and incident.self_test is None)

    async def has_evidence(self, done: ModelInvestigation, case: Case, environment: Environment) -> bool:
        """Return whether a fix has become possible that a model could not choose before. The model is not called."""
        writing = IncidentWriting(self.database, self.analysts, self.catalogue, case, environment)
        possible = await writing.list_actions(done.confident_faults, self.is_sender_authenticated)
        if any(not any(is_same_fix(action, seen) for seen in done.possible_fixes) for action in possible.actions):
            return True
        questions = (step.title for step in done.steps if step.kind == "question")
        if not writing.has_consent or any(has_kind(title, "writing_question") for title in questions):
            return False
        return any(blank.plan.action for blank in await writing.list_blanks(done.confident_faults))

    async def run(
        self, record: IncidentRecord, case: Case, found: Diagnosis, environment: Environment, news: Sequence[str] = ()
    ) -> None:
        """Investigate a case that the built-in checks have diagnosed.

        If something has happened since the model's last conclusion, or `news` says so, its conversation is continued.
        """
        from incident_commander.core.aws.lookups.ports import LookupLog
        from incident_commander.llm.investigation.investigator import mark_shared_causes
        from incident_commander.llm.investigation.transcript import build_answered_question

        from .tools import build_case_overview, build_incident_tools

        asked = Asked.about("diagnosis", record.incident)
        guard_usage: list[Usage] = []
        case = await screen_case(self.guard, asked, case, guard_usage)
        overview = (await self.analysts.examine(build_case_overview, case)).value
        happened = (*describe_developments(record), *news)
        earlier = list_conversation_so_far(record) if happened else ()
        begun = ModelInvestigation(
            number=len(record.model_investigations) + 1,
            started_at=case.now,
            leading=tuple(dict.fromkeys(each.service for each in found.hypotheses))[:_MAX_LEADING_SUSPECTS],
            continues=earlier[-1].number if earlier else None,
            was_urgent=asked.is_urgent,
        )
        has_read_diffs = any(step.may_quote_diffs for each in earlier for step in each.steps)
        may_quote_diffs = has_read_diffs or any(host.has_diffs for host in case.observations.hosts)
        journal = _Journal(self.database, record.incident.id, begun.number, environment.clock, may_quote_diffs)
        await journal.write("model.started", begun.model_dump(mode="json"))
        if any(each.service is not None for each in guard_usage):
            title = "A guardrail checked the alerts and changes"
            await journal.note(ConversationStep(kind="call", title=title, usage=tuple(guard_usage)))

        writing = IncidentWriting(self.database, self.analysts, self.catalogue, case, environment)
        investigator = replace(
            self.investigator,
            earlier=[*map(build_answered_question, earlier)],
            happened=happened,
            read_related=partial(describe_related_incidents, self.database, record.incident.id),
            writing=writing,
            number=begun.number,
        )
        lookups = LookupLog(partial(store_aws_lookup, self.database, record.incident.id))
        screen = partial(screen_case, self.guard, asked)
        tools = build_incident_tools(case, environment, overview.onset, screen=screen, lookups=lookups)
        offered = case

        async def list_fixes(faults: Mapping[int, SuggestedCause], chosen: ChosenValues | None = None) -> PossibleFixes:
            nonlocal offered
            if not chosen:  # The chosen values belong to the list that the model has seen.
                offered = await reread_runbooks(case, environment)
            seen = replace(offered.observations, aws_lookups=tuple(lookups.made))
            return await replace(writing, case=replace(case, observations=seen)).list_actions(
                faults, self.is_sender_authenticated, chosen
            )

        check_fix = partial(self._explain_refusal, case, environment)
        done = await investigator.investigate(asked, overview, tools, case.alerts, journal.note, list_fixes, check_fix)
        if done.conclusion is not None:
            record = await load_record(self.database, record.incident.id)
            is_confidential = journal.may_quote_diffs or has_written_text(done.conclusion, record)
            done = done.updated({"conclusion": done.conclusion.updated({"may_quote_diffs": is_confidential})})
        result = await self._result(begun, mark_shared_causes(done, found), case)
        try:  # This comes first, because the next event lets the fix be approved.
            await self._store_candidate(result, case)
        except Exception:  # The model's conclusion must not be lost with it.
            log.exception("incident=<%s> | the model's fix will not be remembered", record.incident.id)
        await journal.write("model.finished", result.model_dump(mode="json"))
        await note_shared_conclusions(self.database, record.incident.id)
        async with self.database.write() as unit:
            await update_postmortem(unit, record.incident.id)

    async def _explain_refusal(self, case: Case, environment: Environment, plan: Plan) -> str:
        """Return why a plan is ruled out, or would be refused by the policy or its executor, or an empty string."""
        return (
            explain_ruled_out_plan(plan, await load_record(self.database, case.incident.id))
            or await explain_forbidden_steps(plan, case, environment, self.catalogue, self.database)
            or (await rehearse_plan(plan, environment.executor, case.incident.id)).refusal
        )

    async def _result(self, begun: ModelInvestigation, done: ModelInvestigation, case: Case) -> ModelInvestigation:
        """Return what is stored at the end of an investigation. Its steps are in the ledger already."""
        return begun.updated(
            {
                "suggestions": done.suggestions,
                "conclusion": done.conclusion,
                "explains": await asyncio.to_thread(list_explained_services, done, case.observations),
                "possible_fixes": done.possible_fixes,
                "fix": await add_agent_opinions(done.fix, case, self.analysts),
                "ended": done.ended,
            }
        )

    async def _store_candidate(self, done: ModelInvestigation, case: Case) -> None:
        record = await load_record(self.database, case.incident.id)
        reviews = [event.payload for event in record.of_kind("fix.reviewed") if event.payload["number"] == done.number]
        written = find_reviewed_fix(record, Digest(str(reviews[-1]["fix"]))) if reviews else None
        chosen = written[1] if written else done.fix
        if chosen is None or not all(action.hosts for action in chosen.plan.actions):
            return
        targets = [written[0].target] if written else [action.target for action in chosen.plan.actions]
        await store_candidate(
            self.database,
            RememberedFix(
                incident_id=case.incident.id,
                plan=chosen.plan,
                written=written,
                faults=done.confident_faults,
                signature=(await self.analysts.examine(build_signature, case, done.faults, targets)).value,
                recovered_at=case.now,
            ),
        )


@dataclass(slots=True)
class _Journal:
    """Writes the events of one investigation to the ledger, and waits for the database if it is down."""

    database: Database
    incident_id: IncidentId
    number: int
    clock: Clock
    may_quote_diffs: bool
    positions: Iterator[int] = field(default_factory=count)

    async def note(self, step: ConversationStep) -> str | None:
        """Record a step. If the incident has ended, return the reason to stop instead."""
        # Once the model has read a file, any later step may quote it.
        self.may_quote_diffs |= step.may_quote_diffs and step.kind == "tool"
        if step.kind in ("question", "tool") and await self._has_ended():
            return "The incident ended before the model had finished."
        step = step.updated({"may_quote_diffs": self.may_quote_diffs or step.may_quote_diffs})
        await self.write("model.step", {"number": self.number, "step": step.model_dump(mode="json")})
        return None

    async def write(self, kind: EventKind, payload: JsonObject) -> None:
        event = NewEvent(
            key=f"{self.incident_id}/model/{self.number}/{next(self.positions)}",
            incident_id=self.incident_id,
            kind=kind,
            actor="diagnosis",
            clock=self.clock.kind,
            occurred_at=await self.clock.now(),
            payload=payload,
        )
        await retry_during_outage(partial(self._append, event))

    async def _append(self, event: NewEvent) -> None:
        async with self.database.write() as unit:
            await unit.ledger.append_once(event)

    async def _has_ended(self) -> bool:
        async with self.database.read() as unit:
            return (await unit.incidents.get(self.incident_id)).ended_at is not None


async def screen_case(guard: Guard, asked: Asked, case: Case, used: list[Usage] | None = None) -> Case:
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
