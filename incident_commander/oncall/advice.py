"""Says what a person can do about an incident that the agents have left to them."""

from incident_commander.core.alert import DECLARED_SOURCE
from incident_commander.core.base import Digest
from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.fixes.approval_options import is_about
from incident_commander.core.fixes.attempts import list_attempts
from incident_commander.core.fixes.plan import TRUST_RULE, Action, Authorisation, Plan, is_same_step
from incident_commander.core.llm.opinion import ModelOpinion
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.diagnosis_texts import CHECK_THE_ALERT
from incident_commander.core.texts.stored_reasons import read_next_question
from incident_commander.core.texts.wording import format_as_one_line

MAX_SENTENCE_LENGTH = 500
_MAX_STEP_CHARACTERS = 1200
"""A limit for absurd input only. A next step that is cut short cannot be followed."""
_CHECK_THE_MODEL = "Check the model's evidence, and fix the cause if you agree with it."
_CHECK_THE_DECLARATION = "Check recent deployments, and ask the person who declared the incident what they saw."
_FIND_ANOTHER_FIX = "Check the evidence, and look for another fix."
_NOT_SET_UP = (TRUST_RULE, "no-policy")
"""The rules that keep the agents from acting without saying anything against the action itself."""


def suggest_next_step(record: IncidentRecord) -> str:
    """Return the next step. An action that failed, was denied or is not allowed is reported as such."""
    if (cure := find_failed_cure(record)) and _find_suggested_plan(record) is None:
        return f"This fix was tried and failed: {text.describe_action(cure)}. Find out why before you try it again."
    failed = _list_failed_steps(record)
    failure = f"This fix did not pass its checks: {text.describe_actions(failed)}." if failed else ""
    if (plan := _find_suggested_plan(record)) is not None:
        return text.join_sentences(failure, _recommendation(record, plan))
    diagnosis = record.diagnosis
    cause = diagnosis.cause if diagnosis else None
    # The usual advice for a cause is often the very action that has failed.
    was_cause_treated = cause and cause.defect is None and cause.service in (action.target for action in failed)
    step = _FIND_ANOTHER_FIX if was_cause_treated else _next_look(diagnosis, record.model_opinion)
    is_only_declared = record.incident.sources == (DECLARED_SOURCE,)
    return text.join_sentences(
        failure, _CHECK_THE_DECLARATION if is_only_declared and step == CHECK_THE_ALERT else step
    )


def find_failed_cure(record: IncidentRecord) -> Action | None:
    """Return the newest action if it failed on its host, and is what the diagnosis would advise a person to do."""
    receipt, defect = record.receipt, record.diagnosis.defect if record.diagnosis else None
    if receipt is None or defect is None or receipt.ended != "refused":
        return None
    action = receipt.action
    is_advised = any(cure.action == action.name and cure.resource in action.host_names for cure in defect.cures)
    is_current = not record.has_changed_since(record.of_kind("action.received")[-1])
    return action if is_advised and is_current and action.target == defect.service else None


def has_just_failed(record: IncidentRecord) -> bool:
    """Return whether the newest action failed its checks, and the incident has not been diagnosed again since."""
    last = record.latest("check.judged", "diagnosis.made")
    return last is not None and last.kind == "check.judged" and bool(_list_failed_steps(record))


def _list_failed_steps(record: IncidentRecord) -> tuple[Action, ...]:
    """Return the steps of the newest fix that was applied, if it failed its checks."""
    tried = list_attempts(record)
    return tried[-1].steps if tried and tried[-1].unmet else ()


def _find_suggested_plan(record: IncidentRecord) -> Plan | None:
    """Return the plan that the agents agreed on, if it was not run and is about the current cause."""
    agreed, receipt, cause = record.chosen, record.receipt, record.diagnosis.cause if record.diagnosis else None
    if agreed is None or agreed.action is None or cause is None:
        return None
    last = record.latest("diagnosis.made", "quorum.reached", "order.accepted")
    is_for_earlier_cause = last is not None and last.kind == "diagnosis.made" and agreed.action.target != cause.service
    was_run = receipt is not None and receipt.action in agreed.actions
    has_failed = any(each.unmet and is_same_step(each.action, agreed.action) for each in list_attempts(record))
    return None if is_for_earlier_cause or was_run or has_failed else agreed


def _recommendation(record: IncidentRecord, plan: Plan) -> str:
    """Recommend a plan, or else say who or what has refused it."""
    fix = text.describe_plan(plan)
    answers = [each for each in record.approvals if each.answer == "denied" and is_about(record, each, plan)]
    if answers:
        return f"{format_as_one_line(answers[-1].by, 60)} denied this fix: {fix}. {_FIND_ANOTHER_FIX}"
    decided = _authorisation(record, plan)
    if decided is None or decided.decision != "deny" or decided.rule in _NOT_SET_UP:
        return f"Recommended action: {fix}"
    return (
        f"This fix was not allowed to run: {fix}. "
        f"{text.format_clause_as_sentence(format_as_one_line(decided.reason, MAX_SENTENCE_LENGTH))}"
    )


def _authorisation(record: IncidentRecord, plan: Plan) -> Authorisation | None:
    """Return the policy's newest decision, if it was about the same step as a plan."""
    event = record.latest("authorisation.decided")
    judged = record.plan(Digest(str(event.payload.get("plan")))) if event else None
    return record.authorisation if judged and is_same_step(judged.action, plan.action) else None


def _next_look(diagnosis: Diagnosis | None, opinion: ModelOpinion | None) -> str:
    """Return what the recipient can check next."""
    if diagnosis and diagnosis.defect:
        return format_as_one_line(diagnosis.defect.fix, MAX_SENTENCE_LENGTH)
    only_model_has_cause = opinion and opinion.leads and opinion.faults and opinion.found is None
    if only_model_has_cause:
        return _CHECK_THE_MODEL
    question = read_next_question(diagnosis) if diagnosis else ""
    return format_as_one_line(question, _MAX_STEP_CHARACTERS) if question else CHECK_THE_ALERT
