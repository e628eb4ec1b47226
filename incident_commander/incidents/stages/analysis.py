"""Analyses an incident: what is abnormal, why, what will break next, and what could fix it."""

from dataclasses import replace

from incident_commander.alerts.grouping.upkeep import store_suspect_keys
from incident_commander.core.diagnosis.findings import Diagnosis, Hypothesis
from incident_commander.core.diagnosis.memory import NOTHING_RECALLED, Recalled
from incident_commander.core.marks import mark_text
from incident_commander.core.ports import Environment
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts.diagnosis_texts import ONLY_A_TEST
from incident_commander.core.texts.titles import NO_CAUSE_FOUND, format_hypothesis_title
from incident_commander.fixes.actions.kind import get_action_kind
from incident_commander.fixes.actions.touched_services import add_resource_sharers
from incident_commander.fixes.agents import detection, diagnosis, prediction, resolution
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.agents.defect_fixes import needs_same_fix
from incident_commander.fixes.agents.plan_warnings import find_new_overwrite
from incident_commander.fixes.agents.supported import select_supported_plans
from incident_commander.fixes.completion import complete_plan
from incident_commander.fixes.policy.former_targets import retarget_plan_to_listing

from ..agent_runs import run_and_record_agent
from ..collecting.observe import NO_TELEMETRY, has_telemetry
from ..collecting.snapshots import extend_snapshot, renew_snapshot, take_snapshot
from ..known_cause import RELEASE_REPLACED, keep_known_cause, was_release_replaced
from ..last_check import note_check, note_investigation, read_incident_conditions
from ..learning.examples import store_candidate_causes
from ..learning.memory import recall_similar_incidents
from ..readings import obtain_agent_answer
from ..stage_context import Next, StageContext
from .base import BaseStages

_KEPT_WITHOUT_ALERT = "No alert is firing, so the cause that was found earlier is kept."
_KEPT_WITHOUT_DATA = "The cause could not be checked again, because the telemetry that showed it cannot be read."


class AnalysisStages(BaseStages):
    """The stages `detect`, `diagnose`, `predict` and `propose`."""

    async def detect(self, context: StageContext) -> Next:
        """Find the abnormal metrics, when they became abnormal, and whether they still are.

        If the incident has ended before a repeated investigation starts, the response stops here. If a person has
        chosen a fix, nothing else is examined.
        """
        if context.round > 1 and (context.incident.ended_at is not None or await self._is_over(context)):
            return "stop"
        await self._publish(context, "opened")
        if context.record.is_following_order(context.began_at):
            return "go_on"
        if await context.is_test() or (self.advisor is None and await self._skips_vote(context)):
            return "go_on"
        if has_telemetry(context.environment):
            self.analysts.wake()
        case = await self._case(context)
        done = await run_and_record_agent(
            context, "detection", case, obtain_agent_answer(self.analysts, detection.examine, case, context.reading)
        )
        if done is not None:
            await context.note(
                "anomalies.detected",
                "detection",
                {"anomalies": list(done.anomalies), "evidence": list(done.evidence)},
            )
        seen = done.evidence if done else ()
        await self._ask_ai(context, lambda advisor: advisor.on_severity(case, seen))
        return "go_on"

    async def diagnose(self, context: StageContext) -> Next:
        """Rank the possible root causes, with evidence for and against each, and give a verdict."""
        if await context.is_test():
            context.set_verdict("inconclusive")
            await context.note(
                "diagnosis.made",
                "diagnosis",
                Diagnosis(verdict="inconclusive", title=NO_CAUSE_FOUND, next_question=ONLY_A_TEST),
            )
            return await self._without_vote(context, ONLY_A_TEST)
        case = await self._case(context)
        case = replace(case, recalled=await self._recalled(context, case))
        found = context.findings.diagnosis  # set already if the stage was interrupted later
        if found is None:
            found = await self._diagnosis(context, case) or Diagnosis(
                verdict="inconclusive", title=NO_CAUSE_FOUND, gaps=context.gaps
            )
            if kept := keep_known_cause(context.record, case, found):
                return await self._stop_with_known_cause(context, case, kept)
            diagnosed, seen = found, context.findings.detection_evidence
            await self._ask_ai(context, lambda advisor: advisor.on_causes(case, diagnosed, seen))
        await take_snapshot(self.database, context.findings, found, case.observations)
        self.summarise(case, found)
        context.set_verdict(found.verdict)
        await context.note("diagnosis.made", "diagnosis", found)
        if not context.environment.traits.followed_up:
            await self._wait_for_model(context, case, found)
            return "go_on"
        await self._note_investigation(context, case, found)
        if self.same_cause is not None and found.cause is not None:
            await context.flush()
            if await self.same_cause.merge(context.incident, found):
                return "stop"
        if context.record.waiting_order(case.now):
            return "go_on"
        # AI services can still find a runbook or a similar incident, so with them only the vote is left out.
        if self.advisor is None and await self._skips_vote(context):
            return await self._without_vote(context, NO_TELEMETRY, "no_telemetry")
        return "go_on"

    async def predict(self, context: StageContext) -> Next:
        """Send the "diagnosed" update, then predict what will break next if nobody acts, when, and at what cost."""
        await self._publish(context, "diagnosed")
        case = await self._case(context)
        done = await run_and_record_agent(context, "prediction", case, self.analysts.examine(prediction.examine, case))
        await context.note(
            "predictions.made",
            "prediction",
            {"predictions": list(done.predictions) if done else [], "impact": case.impact},
        )
        found, seen = context.findings.diagnosis, context.findings.detection_evidence
        await self._ask_ai(context, lambda advisor: advisor.on_kind(case, found, seen))
        return "go_on"

    async def propose(self, context: StageContext) -> Next:
        """Propose plans, each with its rollback and the checks that would verify it."""
        case = await self._case(context)
        found = context.findings.diagnosis or Diagnosis(verdict="inconclusive")
        done = await run_and_record_agent(
            context, "resolution", case, self.analysts.examine(resolution.propose_plans, case, found, self.catalogue)
        )
        proposed = done.plans if done else (resolution.build_escalation_plan(),)
        seen, environment = case.observations, context.environment
        listed = tuple(retarget_plan_to_listing(each, case.incident, seen.topology, environment) for each in proposed)
        listed = tuple(add_resource_sharers(plan, environment.listing, seen) for plan in listed)
        supported = select_supported_plans(listed, seen, environment)
        plans = [await complete_plan(plan, seen, environment) for plan in supported]
        await context.note("plans.proposed", "resolution", {"plans": plans})
        evidence = context.findings.detection_evidence
        await self._ask_ai(context, lambda advisor: advisor.on_remedies(case, found, evidence))
        return "go_on"

    async def other_cause(self, record: IncidentRecord, environment: Environment) -> str:
        """Describe how the cause, or what the fix would undo, has changed. Return an empty string if neither has.

        This also refreshes the plots, which would otherwise not change while an approval is pending.
        """
        case = await self.case_at(record, environment, await environment.clock.now())
        cause = (await self.analysts.examine(diagnosis.examine, case)).value.diagnosis.cause
        await renew_snapshot(self.database, record, case, environment)
        self.summarise(case, record.diagnosis)
        actions = record.chosen.actions if record.chosen else ()
        reasons = (get_action_kind(action).explain_outdated(action, case.observations) for action in actions)
        outdated = next(filter(None, reasons), "")
        if record.chosen and not outdated:
            outdated = find_new_overwrite(record.chosen, case.observations, record.diagnosis)
        change = outdated or _change_of_cause(record.diagnosis.cause if record.diagnosis else None, cause)
        if not change:  # otherwise the check stays due, and starts the next investigation
            await note_check(self.database, record.incident.id, case.now)
        return change and mark_text("fix_outdated", change)

    async def _stop_with_known_cause(self, context: StageContext, case: Case, kept: Diagnosis) -> Next:
        """Record the known cause again, and leave the incident to a person without proposing a fix."""
        await extend_snapshot(self.database, context)
        await context.note("diagnosis.made", "diagnosis", kept)
        await self._note_investigation(context, case, kept)
        if context.record.waiting_order(case.now):
            return "go_on"
        if was_release_replaced(context.record, case):
            return await self._without_vote(context, RELEASE_REPLACED)
        return await self._without_vote(context, _KEPT_WITHOUT_ALERT if case.has_cleared else _KEPT_WITHOUT_DATA)

    async def _note_investigation(self, context: StageContext, case: Case, found: Diagnosis) -> None:
        async with self.database.write() as unit:
            conditions = await read_incident_conditions(unit, context.incident, context.environment, case.now)
            await note_investigation(unit, context.incident.id, case.now, conditions)
            await store_suspect_keys(unit, context.incident.id, case.alerts, found)

    async def _wait_for_model(self, context: StageContext, case: Case, found: Diagnosis) -> None:
        """Run the language model's investigation, and wait for it before the stage continues.

        This is for incidents that are investigated only once, which would otherwise end before the model had finished.
        """
        models = self.models.investigations
        if models is None or not models.covers(context.incident):
            return
        if (found.verdict != "confirmed" or models.even_if_confirmed) and not context.record.latest("model.finished"):
            await context.flush()
            await models.run(context.record, case, found, context.environment)

    async def _diagnosis(self, context: StageContext, case: Case) -> Diagnosis | None:
        done = await run_and_record_agent(
            context, "diagnosis", case, obtain_agent_answer(self.analysts, diagnosis.examine, case, context.reading)
        )
        if done is not None and context.environment.traits.learns:
            async with self.database.write() as unit:
                await store_candidate_causes(unit, context.incident.id, done.diagnosis, done.rows)
        return done.diagnosis if done else None

    async def _recalled(self, context: StageContext, case: Case) -> Recalled:
        """Return the similar incidents from memory. They are read once, and later stages reuse the result."""
        recalled = context.findings.recalled
        if recalled == NOTHING_RECALLED:
            recalled = await recall_similar_incidents(self.memory, context.record, case.alerts)
            if recalled != NOTHING_RECALLED:
                await context.note("memory.recalled", "memory", recalled)
        return recalled


def _change_of_cause(then: Hypothesis | None, now: Hypothesis | None) -> str:
    if now is None or then is None:
        return ""
    if (now.service, now.fault) != (then.service, then.fault):
        return f"The suspected cause has changed: {format_hypothesis_title(now)}."
    if now.defect is not None and not needs_same_fix(now.defect, then.defect):
        return f"The defect has changed: {now.defect.what}"
    return ""
