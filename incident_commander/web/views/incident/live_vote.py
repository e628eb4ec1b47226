"""Shows the votes on an incident: those that concern the fix of its story, or all of them round by round."""

from collections.abc import Sequence
from typing import Literal

from incident_commander.core.base import Value
from incident_commander.core.event import Event
from incident_commander.core.fixes.approval_options import list_shown_options
from incident_commander.core.fixes.ballot import QuorumRule, Tally
from incident_commander.core.fixes.plan import AgentOpinion, ApprovalRequest, Plan, Proposal
from incident_commander.core.fixes.steps import is_same_plan
from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import Story
from incident_commander.core.story.fix_purpose import is_guess
from incident_commander.core.story.fix_run import find_newest_run, find_plan
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.reader_zone import format_local_date_time
from incident_commander.incidents.voting.faults import FaultChange, find_active_voter_faults

from .decision import VOTE_STATES, QuorumView, VoteRow, build_quorum_view
from .rounds import RoundView, build_round_views

_STANCES: dict[str, tuple[Literal["for", "other", "abstained"], str]] = {
    "supports": ("for", "Agrees"),
    "objects": ("other", "Objects"),
    "abstains": ("abstained", "Abstained"),
}
_OPINIONS = "The model chose this fix. The agents do not vote on it: they give their opinions, and a person decides."
_NOT_RUN = "A majority alone does not start a fix, and this one has not run."
_GUESS = "It was not acted on, because the evidence did not link this fix to the incident."
_OTHER_VOTE = "This vote was only on the agents' own fixes. It did not decide the current fix."


class FixVote(Value):
    """What the agents said about a fix: a round of their vote, or their opinions of the model's fix.

    Attributes:
        headline: The count in a few words, without the fix, which is `quorum.leading_plan`.
        note: Says what the count means, unless it is a vote that decided the story's fix.
        is_about_story: Whether it concerns the story's fix, or the story has none.
        is_effective: Whether enough agents back a fix that can be approved or has started. Only then is it green.
        is_guess: Whether the majority was set aside, because its fix is for no known cause.
    """

    kind: Literal["vote", "opinions"] = "vote"
    quorum: QuorumView = QuorumView()
    headline: str = ""
    note: str = ""
    is_about_story: bool = False
    is_effective: bool = False
    is_guess: bool = False


class LiveVote(Value):
    """The vote on a real incident. `incident` is empty if there has been no such vote.

    Attributes:
        quarantined: The live agents whose ballots are currently ignored, each with the reason and the end of the
            quarantine.
    """

    quarantined: tuple[str, ...] = ()
    incident: str = ""
    title: str = ""
    status: str = ""
    status_text: str = ""
    began: str = ""
    rounds: tuple[RoundView, ...] = ()


def list_fix_votes(record: IncidentRecord, story: Story, rule: QuorumRule) -> tuple[FixVote, ...]:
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
    may_run = story.fix.state != "blocked"
    votes = [_build_story_vote(record, event, rule, may_run=may_run) for event in decisions if event]
    newest = build_quorum_view(record, rule)
    is_listed = any(vote.kind == "vote" and vote.quorum.round == newest.round for vote in votes)
    if newest.state != "none" and not is_listed:
        votes.append(_build_other_vote(record, newest, story))
    return tuple(votes)


def _find_decision(record: IncidentRecord, plan: Plan) -> Event | None:
    """Return the newest vote or proposal for a plan. If none has its digest, one with the same steps will do."""
    matches = []
    for event in record.of_kind("quorum.reached", "approval.requested"):
        decided = _read_decided_plan(record, event)
        if decided is not None and is_same_plan(decided, plan):
            matches.append((decided.digest == plan.digest, event))
    return max(matches, key=lambda match: (match[0], match[1].sequence))[1] if matches else None


def _read_decided_plan(record: IncidentRecord, event: Event) -> Plan | None:
    if event.kind == "quorum.reached":
        certificate = Tally.model_validate(event.payload).certificate
        return record.plan(certificate.plan_digest) if certificate else None
    proposal = ApprovalRequest.model_validate(event.payload).proposal
    return proposal.plan if proposal else None


def _build_story_vote(record: IncidentRecord, decision: Event, rule: QuorumRule, *, may_run: bool) -> FixVote:
    if decision.kind == "approval.requested" and (
        proposal := ApprovalRequest.model_validate(decision.payload).proposal
    ):
        return _build_opinions(proposal, rule, may_run=may_run)
    until_count = tuple(event for event in record.events if event.sequence <= decision.sequence)
    quorum = build_quorum_view(IncidentRecord(record.incident, until_count), rule)
    note = "" if may_run else _NOT_RUN
    return FixVote(quorum=quorum, headline=_format_count(quorum), note=note, is_about_story=True, is_effective=may_run)


def _build_other_vote(record: IncidentRecord, quorum: QuorumView, story: Story) -> FixVote:
    plan, last = record.voted_plan, record.latest("quorum.reached", "action.requested")
    is_for_nothing = quorum.state == "reached" and plan is not None and plan.action is None
    headline = f"{quorum.leading} of {quorum.n} agents chose no fix" if is_for_nothing else _format_count(quorum)
    vote = FixVote(quorum=quorum, headline=headline, is_about_story=not story.fix.description)
    if quorum.state == "reached" and (count := record.latest("quorum.reached")) and is_guess(record, count):
        guess = f"Only a guess by {quorum.leading} of {quorum.n} agents"
        told = {"quorum": quorum.updated({"text": guess}), "headline": guess, "note": _GUESS, "is_guess": True}
        return vote.updated(told)
    if not vote.is_about_story:
        return vote.updated({"note": _OTHER_VOTE})
    is_unused = not is_for_nothing and last is not None and last.kind == "quorum.reached"
    has_stopped = quorum.state == "reached" and story.fix.state in ("blocked", "not_needed")
    return vote.updated({"note": _NOT_RUN}) if is_unused and has_stopped else vote


def _build_opinions(proposal: Proposal, rule: QuorumRule, *, may_run: bool) -> FixVote:
    rows = tuple(map(_build_opinion_row, proposal.opinions))
    supporters = sum(row.state == "for" for row in rows)
    count = f"{supporters} of {rule.n} agents {'agrees' if supporters == 1 else 'agree'} with the model"
    headline = count if rows else "The agents have not examined the model's fix"
    quorum = QuorumView(
        state="reached" if supporters >= rule.required else "failed",
        text=headline,
        n=rule.n,
        required=rule.required,
        leading=supporters,
        leading_plan=text.describe_plan(proposal.plan),
        slots=tuple(sorted((row.state for row in rows), key=VOTE_STATES.index)),
        votes=rows,
    )
    return FixVote(
        kind="opinions",
        quorum=quorum,
        headline=headline,
        note=_OPINIONS if rows else "",
        is_about_story=True,
        is_effective=may_run and quorum.state == "reached",
    )


def _build_opinion_row(opinion: AgentOpinion) -> VoteRow:
    state, state_text = _STANCES[opinion.stance]
    label = text.format_as_label(opinion.agent)
    return VoteRow(
        voter=opinion.agent, label=label, state=state, state_text=state_text, choice="", reason=opinion.reason
    )


def _format_count(quorum: QuorumView) -> str:
    if quorum.state == "voting":
        return "The agents are voting"
    return f"{quorum.leading} of {quorum.n} agents agree" if quorum.state == "reached" else "The agents did not agree"


def build_live_vote(record: IncidentRecord, rule: QuorumRule, changes: Sequence[FaultChange]) -> LiveVote:
    """Return the vote on a real incident. Each round includes the faults that were active when that round began.

    Args:
        changes: Every fault that was injected or removed, oldest first.
    """
    incident = record.incident
    return LiveVote(
        incident=incident.id,
        title=incident.title,
        status=incident.status,
        status_text=text.format_as_label(incident.status.replace("_", " ")),
        began=format_local_date_time(incident.began_at),
        rounds=_rounds(record, rule, changes),
    )


def _rounds(record: IncidentRecord, rule: QuorumRule, changes: Sequence[FaultChange]) -> tuple[RoundView, ...]:
    views: list[RoundView] = []
    for place, view in enumerate(build_round_views(record, rule, {})):
        began = record.stage_event("stage.started", "deliberate", view.round)
        stood = find_active_voter_faults(each for each in changes if began is None or each.at <= began.recorded_at)
        views.append(build_round_views(record, rule, stood)[place] if stood else view)
    return tuple(views)
