"""Checks whether anything has changed since an incident's last investigation, without adding to the ledger."""

import logging
from dataclasses import dataclass

from incident_commander.core.base import Digest, IncidentId
from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.event import INSTALLATION, Event, EventKind
from incident_commander.core.fixes.plan import Authorisation, Plan
from incident_commander.core.marks import has_kind
from incident_commander.core.ports import Environment, Environments
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text
from incident_commander.fixes.agents import diagnosis, panel, prediction, resolution
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.agents.defect_fixes import build_defect_key
from incident_commander.fixes.agents.supported import select_supported_plans
from incident_commander.fixes.completion import complete_plan
from incident_commander.fixes.rehearsal import rehearse_plan

from .collecting.observe import has_telemetry
from .collecting.snapshots import renew_snapshot
from .fixing.authorisation import find_plan_refusal
from .known_cause import RELEASE_REPLACED, keep_known_cause
from .last_check import DecisionInputs, note_check, read_incident_conditions, read_last_check
from .model.blocked_fixes import require_executor
from .readings import SharedReading, obtain_agent_answer
from .stage_context import load_record
from .stages import Stages

LIKELY_PREDICTION = 0.5
"""The minimum probability at which a new prediction counts as a change."""

_INSTALLATION_CHANGES: dict[EventKind, str] = {
    "kill_switch.thrown": "The kill switch was turned on or off.",
    "trust.changed": "The allowed fixes have changed.",
    "fault.injected": "An injected agent fault was added or removed.",
    "agent.released": "A suspended agent may vote again.",
    "memory.corrected": "The memory of an earlier incident was corrected.",
    "memory.forgotten": "An earlier incident was removed from memory.",
}
_MAX_CHANGES = 100

_log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class Recheck:
    """Decides whether a scheduled investigation of a real incident is needed.

    If in doubt, it lets the investigation run.
    """

    stages: Stages
    environments: Environments

    async def change(self, incident_id: IncidentId) -> str:
        """Describe what has changed. If nothing has, refresh the plots, record the check and return an empty string."""
        database, environment = self.stages.database, await self.environments.environment(None)
        record, now = await load_record(database, incident_id), await environment.clock.now()
        last = record.newest_analysis
        if last.diagnosis is None or _has_failed(last):
            return "The last investigation was incomplete."
        async with database.read() as unit:
            before = await read_last_check(unit, incident_id)
            conditions = await read_incident_conditions(unit, record.incident, environment, now)
            events = await unit.ledger.newest_of(INSTALLATION, tuple(_INSTALLATION_CHANGES), _MAX_CHANGES)
        if before is None:
            return "The last investigation was run by an earlier version."
        if change := _in_conditions(before.conditions, conditions) or _in_installation(events, last):
            return change
        try:
            reading = await self.stages.read_elsewhere(incident_id, now, "recheck")
            case = await self.stages.case_at(record, environment, now, reading)
            change = await self._in_findings(
                record, last.diagnosis, case, environment, reading, silenced=conditions.silenced
            )
        except Exception:  # noqa: BLE001 - an investigation goes on without a failing agent, and records its error
            _log.exception("incident=<%s> | could not be compared with its last investigation", incident_id)
            return "The current state could not be compared with the last investigation."
        if not change:
            await renew_snapshot(database, record, case, environment)
            self.stages.summarise(case, last.diagnosis)
            await note_check(database, incident_id, now)
        return change

    async def _in_findings(
        self,
        record: IncidentRecord,
        then: Diagnosis,
        case: Case,
        environment: Environment,
        reading: SharedReading | None,
        *,
        silenced: bool,
    ) -> str:
        stages, last = self.stages, record.newest_analysis
        found = (await obtain_agent_answer(stages.analysts, diagnosis.examine, case, reading)).value.diagnosis
        if kept := keep_known_cause(record, case, found):
            return _in_diagnosis(then, kept) if kept.defect == then.defect else RELEASE_REPLACED
        if change := _in_diagnosis(then, found):
            return change
        if stages.same_cause is not None and await stages.same_cause.other(record.incident, found):
            return "Another incident has the same cause."
        if not has_telemetry(environment):
            return ""
        if change := await self._in_predictions(last, found, case, reading):
            return change
        proposal = (await stages.analysts.examine(resolution.propose_plans, case, found, stages.catalogue)).value
        plans = select_supported_plans(proposal.plans, case.observations, environment)
        justified = {_step(plan) for plan in plans if diagnosis.justifies_plan(found, plan)}
        if justified != {_step(plan) for plan in last.plans if diagnosis.justifies_plan(then, plan)}:
            return "The possible fixes have changed."
        if not justified or silenced:
            return ""
        if last.order is not None:
            return describe_last_order(last)
        if await _has_lost_obstacle(last, case, environment):
            return "The fix may now be possible."
        if (chosen := last.chosen) is None or last.refused_rehearsal or find_plan_refusal(chosen, then, record):
            return await self._in_opinions(record, case, plans)
        decided = await stages.gate.decide(record.incident, chosen, environment)
        return _in_permission(last, chosen, require_executor(decided, chosen, environment))

    async def _in_predictions(
        self, last: IncidentRecord, found: Diagnosis, case: Case, reading: SharedReading | None
    ) -> str:
        known = {(each.service, each.metric) for each in last.predictions}
        involved = {*last.incident.services, *(found.blast_radius if found.cause else ())}
        for each in (
            await obtain_agent_answer(self.stages.analysts, prediction.examine, case, reading)
        ).value.predictions:
            is_new = each.service in involved and (each.service, each.metric) not in known
            if is_new and each.probability >= LIKELY_PREDICTION:
                return f"There is a new prediction for the {text.format_metric_name(each.metric)} of {each.service}."
        return ""

    async def _in_opinions(self, record: IncidentRecord, case: Case, plans: tuple[Plan, ...]) -> str:
        """Describe a change in an agent's vote, or return an empty string if there is none.

        This check matters when a fix for the cause exists but the agents did not choose a plan that can run. Their
        votes can change even if the diagnosed cause stays the same.
        """
        first = record.investigations[-1]
        ballots = (signed.ballot for signed in record.newest_investigation.all_ballots)
        before = {each.voter: each.judgement.choice for each in ballots if each.round == first}
        steps = {plan.digest: _step(plan) for plan in (*record.plans, *plans)}
        for vote in (await self.stages.analysts.examine(panel.collect_votes, case, plans)).value:
            then, now = before.get(vote.voter), vote.judgement.choice if vote.judgement else None
            if (then and steps.get(then)) != (now and steps.get(now)):
                return f"The {vote.voter} agent has changed its vote."
        return ""


async def _has_lost_obstacle(last: IncidentRecord, case: Case, environment: Environment) -> bool:
    """Return whether a fix that was impossible, or whose dry run was refused, could run now."""
    if last.chosen and any(action.obstacle for action in last.chosen.actions):
        completed = await complete_plan(last.chosen, case.observations, environment)
        return not any(action.obstacle for action in completed.actions)
    refused = last.refused_rehearsal and last.plan(Digest(str(last.refused_rehearsal[0].payload["plan"])))
    return refused is not None and not (await rehearse_plan(refused, environment.executor, last.incident.id)).refusal


def describe_last_order(investigation: IncidentRecord) -> str:
    """Say why an investigation that accepted an order has left its incident open."""
    has_run = any(event.payload["applied"] for event in investigation.of_kind("action.received"))
    return "The ordered action did not resolve the incident." if has_run else "The ordered action was not applied."


def _has_failed(investigation: IncidentRecord) -> bool:
    started, finished = investigation.of_kind("stage.started"), investigation.of_kind("stage.finished")
    errors = (event.payload.get("error") for event in (*finished, *investigation.of_kind("agent.ran")))
    return len(started) > len(finished) or any(errors)


def _in_permission(last: IncidentRecord, chosen: Plan, decided: Authorisation) -> str:
    if decided.decision != "deny":
        return "" if _has_wasted_approval(last) else f"The fix may now be allowed: {text.describe_plan(chosen)}."
    before = last.authorisation
    is_same = before is not None and (before.decision, before.rule) == ("deny", decided.rule)
    return "" if is_same else "A different policy rule now applies."


def _has_wasted_approval(investigation: IncidentRecord) -> bool:
    """Return whether an approved fix could not start, so that the same request would only end in the same way.

    A refusal by the gate does not count, because its reason has ended if the gate now permits the fix.
    """
    decided = investigation.authorisation
    has_ended = any(event.payload["stage"] == "execute" for event in investigation.of_kind("stage.finished"))
    if decided is None or decided.decision != "needs_approval" or not has_ended:
        return False
    outcome = investigation.latest("action.received", "action.refused", "action.unknown")
    return outcome is None or (outcome.kind, outcome.actor) == ("action.refused", "executor")


def _in_conditions(before: DecisionInputs, now: DecisionInputs) -> str:
    changes = {
        "The severity has changed.": before.severity != now.severity,
        "The silence has ended.": before.silenced and not now.silenced,
        "A change freeze or maintenance window has started or ended.": before.notices != now.notices,
        "The policy or configuration has changed.": before.configuration != now.configuration,
    }
    return next((change for change, happened in changes.items() if happened), "")


def _in_installation(events: tuple[Event, ...], last: IncidentRecord) -> str:
    since = (event for event in events if event.sequence > last.events[0].sequence)
    return next((_INSTALLATION_CHANGES[each.kind] for each in since if each.payload.get("world") != "practice"), "")


def _in_diagnosis(then: Diagnosis, now: Diagnosis) -> str:
    """Describe a change in the diagnosis.

    Only conclusions are compared, since probabilities and measurements always vary.
    """
    if _missing(then) != _missing(now):
        return "The available telemetry has changed."
    if _lacks_author(then) and now.cause and not _lacks_author(now):
        return "More is known about the change that caused the incident."
    if _conclusion(then) != _conclusion(now):
        return "The diagnosis has changed."
    if now.cause and then.cause and build_defect_key(now.cause.defect) != build_defect_key(then.cause.defect):
        return "The defect in the cluster has changed."
    if has_kind(now.next_question, "later_release") and not has_kind(then.next_question, "later_release"):
        return RELEASE_REPLACED
    if {each.change for each in now.hypotheses if each.change} - {each.change for each in then.hypotheses}:
        return "There is a new change among the suspects."
    return "More services are affected." if now.cause and set(now.blast_radius) - set(then.blast_radius) else ""


def _lacks_author(diagnosis: Diagnosis) -> bool:
    return diagnosis.late_records is not None and diagnosis.late_records.lacks_author


def _missing(found: Diagnosis) -> list[str]:
    """Return the signals that could not be read.

    Missing detailed telemetry is ignored, because which details are read depends on the suspected services.
    """
    return sorted(gap.signal for gap in found.gaps if gap.signal != "details")


def _conclusion(found: Diagnosis) -> tuple[object, ...]:
    cause, place = found.cause, found.location
    located = place.service if place and place.verdict != "inconclusive" else None
    defect = found.defect and (found.defect.check, found.defect.object)
    return found.verdict, cause and (cause.service, cause.fault, cause.change), defect, located


def _step(plan: Plan) -> tuple[str, ...]:
    """Return a plan's action and target.

    Its arguments and checks are omitted, because they vary with the measurements.
    """
    return (plan.action.name, plan.action.target) if plan.action else ("nothing",)
