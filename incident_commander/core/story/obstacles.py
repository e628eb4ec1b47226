"""Gives the true reason why no fix is running in an incident that needs a person."""

from collections.abc import Iterator, Sequence
from typing import Literal, NamedTuple

from ..base import Digest
from ..diagnosis.findings import Defect
from ..earlier_wording.reasons import lacks_source, read_event_reason
from ..event import Event, EventKind
from ..fixes.plan import TRUST_RULE, ApprovalAnswer, Authorisation, Plan
from ..fixes.setbacks import was_decided_again
from ..fixes.steps import has_all_steps_of
from ..llm.proposals import find_proposal
from ..marks import has_kind
from ..reason_codes import read_coded_reason
from ..record import IncidentRecord
from ..texts import wording as text
from ..texts.model_texts import WITHHELD
from .approval import find_stop, find_unused_approval
from .fix_purpose import describe_other_cause, was_vote_for_cause
from .fix_run import FixRun, find_plan
from .model import RemedyPlace, StoryCause, StoryFix

MAX_REASON_CHARACTERS = 1200
"""A limit for absurd input only. A list of settings that is cut short cannot be followed."""


class _Obstacle(NamedTuple):
    """Why a certain fix did not run, and the event that says so.

    Only its reason names the fix if `plan` is None. `answer` is what a person decided about the fix.
    """

    event: Event
    plan: Plan | None
    reason: str
    place: RemedyPlace = "why"
    answer: Literal["approved", "denied"] | None = None


def find_blocked_fix(record: IncidentRecord, run: FixRun | None) -> StoryFix | None:
    """Return the newest fix that is known but did not run. The fix of `run`, which was tried, is not one."""
    start = run.request if run else record.reopened
    obstacles = [
        obstacle
        for obstacle in (*_list_agents_obstacles(record), *_list_model_obstacles(record), *_list_answers(record))
        if (start is None or obstacle.event.sequence > start.sequence) and not _was_tried(obstacle.plan, run)
    ]
    if not obstacles:
        return None
    newest = max(obstacles, key=lambda obstacle: obstacle.event.sequence)
    if newest.plan is None:
        return _build_without_fix(newest.reason, newest.place)
    if newest.answer != "approved" and (rejected := _find_rejection(record, newest.plan, obstacles)):
        return rejected
    if has_kind(newest.reason, "fix_outdated") or _is_rollback_outdated(record, newest.event):
        summary = f"This fix was withdrawn: {text.describe_plan(newest.plan)}."  # Without a plan, nobody is offered it.
        return StoryFix(state="blocked", summary=summary, reason=_format_reason(newest.reason))
    return StoryFix(
        state="blocked",
        description=text.describe_plan(newest.plan),
        plan=newest.plan.digest,
        reason=_format_reason(newest.reason),
        remedy_place=newest.place,
    )


def was_overtaken(record: IncidentRecord, kind: EventKind) -> bool:
    """Return whether a fix was stopped after the newest event of a kind, because its system changed or recovered."""
    newest = record.latest(kind)
    later = (event for event in _list_escalations(record) if newest is None or event.sequence > newest.sequence)
    return any(has_kind(read_event_reason(event), "fix_outdated") for event in later)


def explain_missing_fix(record: IncidentRecord, cause: StoryCause) -> StoryFix:
    """Say why no fix was found for the cause that the story tells."""
    change = record.latest("incident.status_changed")
    code = record.coded_status_reason.code
    if change is not None and code == "response_failed":
        return _build_without_fix(read_status_reason(change), None)
    if cause.certainty in ("likely", "confirmed") and cause.found_by in ("model", "both"):
        return _explain_without_model_fix(record)
    if (diagnosis := record.accepted_diagnosis) and diagnosis.cause is not None:
        return _explain_without_agents_fix(record, diagnosis.defect)
    if code == "no_telemetry" and cause.certainty != "confirmed":
        return _build_without_fix("No metrics were connected, so the cause could not be investigated.", "metrics")
    return _explain_without_cause(record, cause)


def is_model_working(record: IncidentRecord) -> bool:
    """Return whether a model is investigating, or its fix is being checked before approval is requested."""
    newest = record.model_investigations[-1] if record.model_investigations else None
    if newest is None or record.incident.ended_at is not None:
        return False
    if not newest.ended:
        return True
    proposal = find_proposal(record.standing_investigation)
    decisions = record.of_kind("approval.requested", "proposal.refused", "action.requested")
    finished = record.of_kind("model.finished")
    is_decided = bool(decisions and finished) and decisions[-1].sequence > finished[-1].sequence
    return proposal is not None and not is_decided and record.incident.traits.followed_up


def read_status_reason(event: Event) -> str:
    """Return the reason of an event as sentences on one line."""
    return _format_reason(read_event_reason(event))


def _find_rejection(record: IncidentRecord, plan: Plan, obstacles: Sequence[_Obstacle]) -> StoryFix | None:
    """Return what is shown in place of a fix that a person denied, or whose cause a person ruled out."""
    rejected = StoryFix(state="blocked", summary="The proposed fix will not run.", is_rejected=True)
    for denial in reversed(obstacles):
        if denial.answer == "denied" and denial.plan and has_all_steps_of(plan, denial.plan):
            return rejected.updated({"label": "Fix denied", "reason": _format_reason(denial.reason)})
    if describe_other_cause(record, plan):
        return rejected.updated({"reason": "It is for a cause that a person has ruled out."})
    return None


def _format_reason(reason: str) -> str:
    return text.add_full_stop(text.format_as_one_line(reason, MAX_REASON_CHARACTERS))


def _was_tried(plan: Plan | None, run: FixRun | None) -> bool:
    if plan is None or run is None or (run.was_refused and was_decided_again(run.since, run.request)):
        return False
    return has_all_steps_of(run.plan, plan)


def _build_without_fix(reason: str, place: RemedyPlace | None) -> StoryFix:
    return StoryFix(state="blocked", summary="No fix has run.", reason=_format_reason(reason), remedy_place=place)


def _list_agents_obstacles(record: IncidentRecord) -> Iterator[_Obstacle]:
    """Yield what stopped the fix of the agents' newest vote, or a fix that they were not allowed to propose."""
    if refusal := record.newest_investigation.refused_rehearsal:  # The agents may have voted for no action since.
        event, denial = refusal
        yield _Obstacle(event, record.plan(Digest(str(event.payload["plan"]))), denial.reason)
    escalations = _list_escalations(record)
    if escalations and has_kind(read_event_reason(escalations[-1]), "fix_not_allowed"):
        yield _Obstacle(escalations[-1], None, read_event_reason(escalations[-1]), "fixes")
        return
    vote, plan = record.latest("quorum.reached", "quorum.failed"), record.voted_plan
    if vote is None or plan is None or plan.action is None or record.has_changed_since(vote):
        return
    if _is_rollback_outdated(record, vote):
        return
    if plan.action.obstacle and was_vote_for_cause(record, vote, plan):  # A repeated escalation leaves no event.
        yield _Obstacle(vote, plan, plan.action.obstacle)
    if obstacle := _find_obstacle_after_vote(record, vote, plan):
        yield obstacle


def _is_rollback_outdated(record: IncidentRecord, event: Event) -> bool:
    """Return whether the defect called for a rollback at the time of an event, and no longer calls for the same one."""
    earlier = tuple(made for made in record.of_kind("diagnosis.made") if made.sequence < event.sequence)
    diagnoses = IncidentRecord(record.incident, earlier).diagnosis, record.diagnosis
    then, now = (diagnosis.defect if diagnosis else None for diagnosis in diagnoses)
    return then is not None and now is not None and then.rollout not in ("", now.rollout)


def _find_obstacle_after_vote(record: IncidentRecord, vote: Event, plan: Plan) -> _Obstacle | None:
    """Return the policy's denial of a plan that won a vote, or the escalation that came instead of an answer."""
    since_vote = IncidentRecord(record.incident, tuple(e for e in record.events if e.sequence > vote.sequence))
    decision = next(iter(since_vote.of_kind("authorisation.decided")), None)
    if decision is not None and decision.payload.get("plan") == plan.digest:
        authorisation = Authorisation.model_validate(decision.payload["authorisation"])
        if authorisation.decision == "deny":
            return _explain_denial(decision, plan, authorisation)
    stop = next(iter(_list_escalations(since_vote)), None) or _find_repeated_escalation(record, since_vote)
    if stop is None or not _is_about_voted_plan(stop, since_vote, plan):
        return None
    newest = max(stop, vote, key=lambda event: event.sequence)
    if read_coded_reason(stop.kind, stop.payload).code == "silenced":
        return _Obstacle(newest, plan, read_event_reason(stop), "silences")
    if decision is None and not was_vote_for_cause(record, vote, plan):
        return None  # The majority was only a guess, so its plan is not the incident's fix.
    return _Obstacle(newest, plan, read_event_reason(stop))


def _is_about_voted_plan(escalation: Event, since_vote: IncidentRecord, plan: Plan) -> bool:
    """Return whether an escalation stopped the voted plan, instead of a fix that a person has answered or ordered.

    A request can end without an answer, because the policy decides again when a backup has been restored.
    """
    requests = since_vote.of_kind("approval.requested")
    if since_vote.latest("order.given", "order.accepted") or (requests and since_vote.latest("approval.answered")):
        return False
    return all(event.payload["plan"] == plan.digest and event.sequence < escalation.sequence for event in requests)


def _find_repeated_escalation(record: IncidentRecord, since_vote: IncidentRecord) -> Event | None:
    """Return the earlier escalation whose reason has also stopped the newest vote's fix. A repeat leaves no event."""
    has_acted = since_vote.latest("incident.status_changed", "action.requested") is not None
    if has_acted or record.incident.status != "escalated" or not _has_stopped(since_vote):
        return None
    return record.latest("incident.status_changed")


def _list_escalations(record: IncidentRecord) -> list[Event]:
    return [event for event in record.of_kind("incident.status_changed") if event.payload["to"] == "escalated"]


def _explain_denial(event: Event, plan: Plan, authorisation: Authorisation) -> _Obstacle:
    if authorisation.rule == "kill-switch":
        reason = (
            "The kill switch has stopped all fixes. When an approver turns the switch off, this one is tried again "
            "only if it is allowed."
        )
        return _Obstacle(event, plan, reason)
    reason = text.format_clause_as_sentence(authorisation.reason)
    return _Obstacle(event, plan, reason, "trust" if authorisation.rule == TRUST_RULE else "fixes")


def _list_model_obstacles(record: IncidentRecord) -> Iterator[_Obstacle]:
    """Yield what stopped the fix that the model has chosen."""
    investigation = record.standing_investigation
    if investigation is None or investigation.fix is None:
        return
    fix, proposal = investigation.fix, find_proposal(investigation)
    if proposal is None:
        finished = {event.payload["number"]: event for event in record.of_kind("model.finished")}
        place: RemedyPlace = "fixes" if has_kind(fix.withheld, "fix_blocked") else "why"
        plan = None if has_kind(fix.withheld, "fix_withdrawn") else fix.plan  # Nobody recommends a withdrawn fix.
        yield _Obstacle(finished[investigation.number], plan, fix.withheld, place)
        return
    for event in record.of_kind("proposal.refused"):
        if event.payload["plan"] == proposal.plan.digest:
            yield _Obstacle(event, proposal.plan, read_event_reason(event))


def _list_answers(record: IncidentRecord) -> Iterator[_Obstacle]:
    """Yield the fixes that were denied, were not answered in time, or were approved but could not start."""
    for event in record.of_kind("approval.answered"):
        answer = ApprovalAnswer.model_validate(event.payload)
        plan = find_plan(record, answer.plan or _find_requested_plan(record, event))
        comment = text.format_clause_as_sentence(answer.reason)
        if plan is not None and answer.answer == "denied":
            denial = f"{text.format_as_one_line(answer.by, 60)} denied it: {text.describe_plan(plan)}."
            reason = text.join_sentences(denial, comment and f"Their reason: {comment}")
            yield _Obstacle(event, plan, reason, answer="denied")
        elif plan is not None and answer.answer == "expired":
            yield _Obstacle(event, plan, text.join_sentences("The approval request is no longer open.", comment))
    approval = find_unused_approval(record)
    if approval is not None and (stop := find_stop(record, approval)):
        approved = f"{text.format_as_one_line(approval.by, 60)} approved it, but it could not start."
        place: RemedyPlace = "fixes" if record.lacks_setup else "why"
        yield _Obstacle(stop, approval.plan, text.join_sentences(approved, read_event_reason(stop)), place, "approved")


def _find_requested_plan(record: IncidentRecord, answer: Event) -> Digest | None:
    """Return the plan of the last request before an answer. Early versions did not store it with the answer."""
    requests = [event for event in record.of_kind("approval.requested") if event.sequence < answer.sequence]
    return Digest(str(requests[-1].payload["plan"])) if requests else None


def _explain_without_model_fix(record: IncidentRecord) -> StoryFix:
    investigation = record.standing_investigation
    if investigation is None or investigation.conclusion is None or investigation.conclusion.explanation == WITHHELD:
        return _build_without_fix("No fix is ready to be approved.", "why")  # This reader may not see the model's fix.
    if investigation.declined_fixes:
        return _build_without_fix("The model advises against all the fixes that are available.", "why")
    if investigation.possible_fixes:
        return _build_without_fix("The model did not choose one of the available fixes.", "why")
    return _build_without_fix("No configured fix fits this cause and its evidence.", "fixes")


def _explain_without_agents_fix(record: IncidentRecord, defect: Defect | None) -> StoryFix:
    if _awaits_vote(record.newest_investigation):
        return _build_without_fix("The agents have not voted on a fix for this diagnosis yet.", "why")
    if any(plan.action for plan in record.plans):
        if record.voted_plan is None:
            return _build_without_fix("The agents did not agree on a fix.", "why")
        if record.voted_plan.action:
            return _build_without_fix("The fix that the agents voted for has not started.", "why")
        return _build_without_fix("So far, the agents have too little evidence that a fix would help.", "why")
    if defect is not None and not _may_have_fix(defect):
        return _build_without_fix("There is no automatic fix for this kind of cause.", None)
    return _build_without_fix("No configured fix fits this cause.", "fixes")


def _awaits_vote(investigation: IncidentRecord) -> bool:
    """Return whether an investigation has a diagnosis, but no result yet. The incident keeps its status meanwhile."""
    last = investigation.latest("diagnosis.made", "quorum.reached", "quorum.failed", "incident.status_changed")
    return last is not None and last.kind == "diagnosis.made" and not _has_stopped(investigation)


def _has_stopped(investigation: IncidentRecord) -> bool:
    return any(event.payload.get("next") == "stop" for event in investigation.of_kind("stage.finished"))


def _may_have_fix(defect: Defect) -> bool:
    """Return whether an action could fix a defect, if more actions were set up."""
    if defect.host:
        return bool(defect.cures) or defect.fault in ("service_down", "bad_config")
    return defect.is_in_cluster and bool(defect.rollout or defect.fault in ("out_of_memory", "node_failure"))


def _explain_without_cause(record: IncidentRecord, cause: StoryCause) -> StoryFix:
    if cause.certainty == "confirmed":
        return _build_without_fix("No fix was proposed for the cause that a person stated.", "why")
    gaps = record.diagnosis.gaps if record.diagnosis else ()
    unread = next((gap for gap in gaps if gap.signal == "metrics" and not lacks_source(gap)), None)
    if unread is not None and cause.certainty is None:
        reason = text.format_clause_as_sentence(text.format_as_one_line(unread.reason, 300))
        return _build_without_fix(f"Some metrics could not be read. {reason}", "metrics")
    if cause.certainty is None:
        return _build_without_fix("A fix is only proposed for a known cause.", "why")
    return _build_without_fix("The evidence for this cause is too weak to propose a fix.", "why")
