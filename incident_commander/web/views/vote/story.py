"""Selects the votes that concern the fix of an incident's story, and says what became of each."""

from incident_commander.core.event import Event
from incident_commander.core.fixes.approval_options import list_shown_options
from incident_commander.core.fixes.ballot import Certificate, QuorumRule, Tally
from incident_commander.core.fixes.plan import ApprovalRequest, Plan, Proposal
from incident_commander.core.fixes.steps import is_same_plan
from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import FixState, Story, StoryFix
from incident_commander.core.story.fix_purpose import is_guess
from incident_commander.core.story.fix_run import find_newest_run, find_plan
from incident_commander.core.texts import wording as text

from .model import BallotRow, Stance, VoteView
from .rounds import build_vote, format_agreement

_STANCES: dict[str, Stance] = {"supports": "for", "objects": "other", "abstains": "abstained"}
_GOING_AHEAD: tuple[FixState, ...] = ("approve", "approved", "running", "recovering", "fixed")
_OPINIONS = "The model chose this fix. The agents do not vote on it: they give their opinions, and a person decides."
_NOT_RUN = "A majority alone does not start a fix, and this one has not run."
_GUESS = "It was not acted on, because the evidence did not link this fix to the incident."
_OTHER_VOTE = "This vote was only on the agents' own fixes. It did not decide the current fix."


def list_fix_votes(record: IncidentRecord, story: Story, rule: QuorumRule) -> tuple[VoteView, ...]:
    """Return what the agents said about the story's fix, and then their newest vote if that is another one.

    If a person has a choice of two fixes, there is an entry for each, beginning with that of whoever found the cause.
    """
    plan = find_plan(record, story.fix.plan)
    by_model = story.cause.found_by == "model"
    options = sorted(list_shown_options(record), key=lambda option: (option.proposal is not None) != by_model)
    plans = [plan] if plan else [option.plan for option in options]
    run = find_newest_run(record)
    has_run = run is not None and (run.plan.digest, run.state) == (story.fix.plan, story.fix.state)
    decisions = (_find_decision(run.before if run and has_run else record, wanted) for wanted in plans)
    votes = [_build_story_vote(record, decision, story.fix, rule) for decision in decisions if decision]
    newest = build_vote(record, rule)
    if newest.state != "none" and all(vote.round != newest.round for vote in votes):
        votes.append(_explain_other_vote(record, newest, story.fix))
    return tuple(votes)


def _find_decision(record: IncidentRecord, plan: Plan) -> Certificate | Proposal | None:
    """Return the newest certificate or proposal for a plan. If none has its digest, one with the same steps will do."""
    matches = []
    for event in record.of_kind("quorum.reached", "approval.requested"):
        decided, decision = _read_decision(record, event)
        if decided is not None and is_same_plan(decided, plan):
            matches.append(((decided.digest == plan.digest, event.sequence), decision))
    return max(matches, key=lambda match: match[0])[1] if matches else None


def _read_decision(record: IncidentRecord, event: Event) -> tuple[Plan | None, Certificate | Proposal | None]:
    """Return the plan that an event puts forward, with its certificate or the model's proposal."""
    if event.kind == "quorum.reached":
        certificate = Tally.model_validate(event.payload).certificate
        return record.plan(certificate.plan_digest) if certificate else None, certificate
    proposal = ApprovalRequest.model_validate(event.payload).proposal
    return proposal.plan if proposal else None, proposal


def _build_story_vote(
    record: IncidentRecord, decision: Certificate | Proposal, fix: StoryFix, rule: QuorumRule
) -> VoteView:
    if isinstance(decision, Proposal):
        vote = _build_opinions(decision, rule)
    else:
        vote = build_vote(record, number=decision.round).updated({"note": _NOT_RUN if fix.state == "blocked" else ""})
    is_effective = vote.state == "reached" and fix.state in _GOING_AHEAD
    return vote.updated({"result": _describe_result(fix), "is_void": not is_effective})


def _explain_other_vote(record: IncidentRecord, vote: VoteView, fix: StoryFix) -> VoteView:
    """Say why a vote has not led to the story's fix."""
    vote = vote.updated({"is_void": vote.state != "voting", "is_superseded": bool(fix.description)})
    if vote.state == "reached" and (count := record.latest("quorum.reached")) and is_guess(record, count):
        guess = f"Only a guess by {sum(ballot.state == 'for' for ballot in vote.ballots)} of {len(vote.ballots)} agents"
        result = "Not acted on, for lack of evidence"
        return vote.updated({"headline": guess, "text": guess, "note": _GUESS, "result": result, "is_guess": True})
    if vote.state != "reached":
        return vote.updated({"note": _OTHER_VOTE if vote.is_superseded else ""})
    if vote.is_superseded:
        return vote.updated({"note": _OTHER_VOTE, "result": "Replaced by another fix"})
    plan, last = record.voted_plan, record.latest("quorum.reached", "action.requested")
    is_unused = plan is not None and plan.action is not None and last is not None and last.kind == "quorum.reached"
    has_stopped = fix.state in ("blocked", "not_needed")
    return vote.updated({"note": _NOT_RUN if is_unused and has_stopped else "", "result": _describe_result(fix)})


def _describe_result(fix: StoryFix) -> str:
    return "" if fix.state == "investigating" else fix.label


def _build_opinions(proposal: Proposal, rule: QuorumRule) -> VoteView:
    ballots = tuple(
        BallotRow(voter=opinion.agent, state=_STANCES[opinion.stance], reason=opinion.reason)
        for opinion in proposal.opinions
    )
    count = f"{format_agreement(ballots, rule)} with the model"
    if all(ballot.state == "abstained" for ballot in ballots):
        count = "The agents have no evidence for or against the model's fix"
    headline = count if ballots else "The agents have not examined the model's fix"
    return VoteView(
        state="reached" if sum(ballot.state == "for" for ballot in ballots) >= rule.required else "failed",
        headline=headline,
        text=headline,
        plan=text.describe_plan(proposal.plan),
        ballots=ballots,
        note=_OPINIONS if ballots else "",
        is_opinions=True,
    )
