"""Reads an incident's ledger events as domain values. Every stage of the response gets its input from this module.

Payloads, by event kind (`reason_codes.py` describes the fields that accompany a `reason`):

- `incident.status_changed`: `{from, to, reason}`, plus `began_at` if an alert reopened the incident, or
  `silenced_until` if a person closed it while alerts were firing, or `fix_of` if it is escalated because a fix of
  that merged incident went wrong, or `cleared_at` if the end of its last alert was reported late;
  `stage.started`: `{stage, round}`;
  `stage.finished`: `{stage, round, next, wall_ms, clock_seconds, gaps: [Gap], error}`, plus `verdict: FixVerdict` after
  a verification and `setback` if people were paged about the fix; `agent.ran`: AgentRun
- `incident.taken` and `incident.released`: `{by, before, reason}`. `by` is the new assignee, or the previous assignee
  if the incident was released. If present, `seen` is the last event that the person was shown, and `silences` lists the
  active silences. `scope` is the part of the incident that was acknowledged, if it is not the whole, and `assigned`
  says that somebody else acknowledged in the assignee's name. `expired` has the route on which it expired.
- `incident.handed_over`: `{to, before, reason}`, plus `scope`.
- `incident.declared`: `{name, service, severity, text}`, with the person as actor; `responder.*`: ResponderRequest.
- `role.set`: `{person, role}`; `call.set`: `{link}`. An empty text removes the role or the link.
- `incident.noted`: `{text}`. A note that is an update also has `{update, channel, public, next_minutes}`, where
  `update` is its ID. A correction has the same ID, and `{corrected_by, revision}`.
  `note.withdrawn`: `{update}`.
- `incident.edited`: `{field, from, to}`; `incident.snoozed`: `{until | null}`;
  `postmortem.edited`: `{markdown}`, where an empty string restores the generated text; hints and orders: see
  `manual.py`; `incident.edited` also has `detected_at` if the edited field is `start`;
  `report.edited`: `{report, markdown}`, which does the same for other reports, including installation-wide reports
- `anomalies.detected`: `{anomalies: [Anomaly], evidence: [Evidence]}`; `diagnosis.made`: Diagnosis;
  `predictions.made`: `{predictions: [Prediction], impact: Impact | null}`; `plans.proposed`: `{plans: [Plan]}`;
  `counsel.given`: AiAnswers, the AI answers of that stage; `model.*`: see `model_investigation.py`
- `evidence.cited`: `{evidence: [Evidence]}`, all evidence that the round's ballots refer to, without duplicates;
  `ballot.cast`: SignedBallot, with the sender as actor; `ballot.rejected`: Rejection;
  `quorum.reached` and `quorum.failed`: Tally; `agent.quarantined`: Quarantined; `agent.released`: Released. For real
  incidents, the last two are events of the installation. A demo incident holds its own `agent.quarantined` events.
- `round.opened`: Round; `plan.edited`: `{plan: Plan, edited: Digest, by, reason}`
- `authorisation.decided`: `{plan: Digest, authorisation: Authorisation}`, plus `approved_by` if a person has already
  given the approval that it requires;
  `approval.requested`: ApprovalRequest; `approval.answered`: ApprovalAnswer;
  `proposal.refused`: `{plan: Digest, fix, reason}`, where `fix` describes the action
- `checks.registered`: `{plan: Digest, checks: [Check], before: [float | null]}`, where `before` holds each metric's
  value just before the action; `check.judged`: CheckOutcome
- `action.requested`: `{plan: Digest, action: Action, idempotency_key}`, `rollback.requested`: the same with `reason`;
  from a plan's second step on, these and the refusals have `step`, which is the number of the step;
  `action.received`, `rollback.received`: Receipt;
  `action.refused`, `action.unknown`, `rollback.refused`, `rollback.unknown`: `{plan: Digest, reason}`
- `memory.recalled`: Recalled; `outcome.remembered`: Remembered;
  `update.published`: Update; `predictions.scored`: Scores;
  `impact.compared`: Comparison; `impact.assessed`: Assessment; `postmortem.written`: `{markdown}`
- `cause.labelled`: CauseLabel; `label.withdrawn`: `{incident, by, reason}`. For an incident that is archived or from a
  backtest, these are events of the installation.
- `action_item.requested`, `action_item.created`: `{id, text, url, tracker}`; `action_item.refused`: the same with
  `reason`; `action_item.set`: `{text, owner, due | null, state}`; `action_item.followed`: see `fixes/followed.py`

Events of the installation: `kill_switch.thrown`: KillSwitch; `trust.changed`: TrustChange;
`backtest.confirmed`: Confirmation; `agents.reset`: `{by}`;
`memory.corrected`: Correction; `costs.set`: Costs;
`memory.forgotten`: Forgetting; `weights.reset`: `{by, reason}`.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import datetime
from functools import cached_property, reduce

from pydantic import Field, TypeAdapter

from .base import Digest, Fingerprint, UtcDatetime, Value
from .diagnosis.findings import Anomaly, Diagnosis, Evidence, Impact, Prediction, PredictionOutcome
from .diagnosis.labels import CauseLabel, StatedFault
from .diagnosis.memory import NOTHING_RECALLED, Recalled
from .event import Event, EventKind
from .fixes.ballot import FIRST_ROUND, Judgement, Round, SignedBallot, Tally, Voter
from .fixes.manual import Hint, Order
from .fixes.plan import (
    NOT_SET_UP_RULE,
    REHEARSAL_RULE,
    Action,
    ApprovalAnswer,
    ApprovalRequest,
    Authorisation,
    Check,
    CheckOutcome,
    Plan,
    Receipt,
    Registered,
)
from .impact import Assessment
from .incident import Incident, Stage
from .llm.investigation import ModelInvestigation, extract_model_investigations
from .llm.opinion import ModelOpinion, build_model_opinion
from .llm.requests import NO_AI_ANSWERS, AiAnswers
from .llm.usage import Usage
from .provenance import Provenance
from .reason_codes import CodedReason, read_coded_reason


class Comparison(Value):
    """The customer cost of a demo incident with and without Incident Commander, in USD.

    This is the payload of `impact.compared`.

    Attributes:
        recovered_at: When customer impact ended. None if it did not end or the time was not recorded.
    """

    ours_usd: float
    human_usd: float
    nobody_usd: float
    mttd_seconds: float | None
    mttr_seconds: float | None
    baseline_mttr_seconds: float | None
    provenance: Provenance
    recovered_at: UtcDatetime | None = Field(default=None, exclude_if=lambda moment: moment is None)


@dataclass(frozen=True)
class IncidentRecord:
    """One incident with its events, oldest first."""

    incident: Incident
    events: tuple[Event, ...]

    @cached_property
    def keys(self) -> frozenset[str]:
        """The keys of all of the incident's events. An event with one of these keys is not written again."""
        return frozenset(event.key for event in self.events)

    @cached_property
    def groupings(self) -> dict[Fingerprint, str]:
        """An explanation of why each alert was grouped into this incident, keyed by fingerprint."""
        return collect_grouping_reasons(self.events)

    def of_kind(self, *kinds: EventKind) -> tuple[Event, ...]:
        """Return the events of the given kinds, oldest first."""
        return tuple(event for event in self.events if event.kind in kinds)

    def latest(self, *kinds: EventKind) -> Event | None:
        """Return the newest event of the given kinds, or None if there is none."""
        found = self.of_kind(*kinds)
        return found[-1] if found else None

    def stage_event(self, kind: EventKind, stage: Stage, round: int | None = None) -> Event | None:
        """Return the `stage.started` or `stage.finished` event of a stage in the given round.

        If `round` is None, return the newest such event from any round.
        """
        found = [
            event
            for event in self.of_kind(kind)
            if event.payload["stage"] == stage and round in (None, event.payload.get("round", 1))
        ]
        return found[-1] if found else None

    @property
    def rounds(self) -> tuple[Round, ...]:
        """The rounds of voting opened so far, including the first."""
        return (FIRST_ROUND, *(Round.model_validate(event.payload) for event in self.of_kind("round.opened")))

    @cached_property
    def investigations(self) -> tuple[int, ...]:
        """The number of the first round of each investigation, oldest first."""
        return tuple(opened.round for opened in self.rounds if opened.why in ("first", "renewed"))

    @cached_property
    def newest_investigation(self) -> IncidentRecord:
        """A copy of the record that contains only the events since the newest investigation began."""
        if len(self.investigations) == 1:
            return self
        began = next(
            place
            for place, event in reversed(tuple(enumerate(self.events)))
            if event.kind == "round.opened" and event.payload["why"] == "renewed"
        )
        return IncidentRecord(self.incident, self.events[began:])

    @cached_property
    def newest_analysis(self) -> IncidentRecord:
        """Like `newest_investigation`, but it reaches back past those that ran an order without making a diagnosis."""
        renewals = (event.sequence for event in self.of_kind("round.opened") if event.payload["why"] == "renewed")
        kinds: set[EventKind] = set()
        starts = set(renewals)
        for place, event in reversed(tuple(enumerate(self.events))):
            kinds.add(event.kind)
            if event.sequence in starts:
                if "diagnosis.made" in kinds or "order.accepted" not in kinds:
                    return IncidentRecord(self.incident, self.events[place:])
                kinds.clear()
        return self

    @cached_property
    def newest_fix(self) -> IncidentRecord:
        """A copy of the record without the events before the newest fix began, such as an earlier fix's results."""
        starts = [event.sequence for event in self.of_kind("action.requested") if "step" not in event.payload]
        since = max(starts, default=0)
        return IncidentRecord(self.incident, tuple(event for event in self.events if event.sequence >= since))

    def _value[V: Value](self, model: type[V], *kinds: EventKind) -> V | None:
        event = self.latest(*kinds)
        return model.model_validate(event.payload) if event else None

    def _values[V: Value](self, model: type[V], kind: EventKind, field: str) -> tuple[V, ...]:
        event = self.latest(kind)
        return _tuple_of(model, event.payload[field]) if event else ()

    @property
    def anomalies(self) -> tuple[Anomaly, ...]:
        """The anomalies that the detection agent found. Empty until that agent has run."""
        return self._values(Anomaly, "anomalies.detected", "anomalies")

    @property
    def detection_evidence(self) -> tuple[Evidence, ...]:
        """The evidence behind the detected anomalies."""
        return self._values(Evidence, "anomalies.detected", "evidence")

    @property
    def diagnosis(self) -> Diagnosis | None:
        """The incident's diagnosis, or None if it has not been made yet."""
        return self._value(Diagnosis, "diagnosis.made")

    @property
    def accepted_diagnosis(self) -> Diagnosis | None:
        """Like `diagnosis`, but None if a person has stated another cause or has ruled this one out.

        It is also None while an incident that came back waits for its new diagnosis, because the cause may differ.
        """
        if self.incident.ended_at is None and self.is_diagnosis_outdated:
            return None
        diagnosis = self.diagnosis
        return None if self.rejects(diagnosis) else diagnosis

    @property
    def is_diagnosis_outdated(self) -> bool:
        """Whether the incident was reopened after its newest diagnosis, which is then about an earlier occurrence."""
        made, reopened = self.latest("diagnosis.made"), self.reopened
        return made is not None and reopened is not None and made.sequence < reopened.sequence

    def rejects(self, diagnosis: Diagnosis | None) -> bool:
        """Return whether a person has ruled out the cause or the lead of a diagnosis, or has stated another."""
        label = self.standing_label
        if diagnosis is None or not (diagnosis.place or diagnosis.hypotheses):
            return False
        suspect = diagnosis.place or diagnosis.hypotheses[0]
        if label is None:
            return self.rules_out(suspect.service)
        kind = diagnosis.cause.fault if diagnosis.cause else "unknown"
        return not label.includes(StatedFault(service=suspect.service, fault=kind))

    @property
    def exclusions(self) -> tuple[Hint, ...]:
        """The hints that rule out a service. There are none once a person has stated the cause, which counts more."""
        return () if self.standing_label else tuple(hint for hint in self.hints if hint.kind == "rule_out")

    def rules_out(self, *services: str) -> bool:
        """Return whether a person has ruled out one of these services as the cause."""
        return not {hint.subject.lower() for hint in self.exclusions}.isdisjoint(map(str.lower, services))

    @property
    def recalled(self) -> Recalled:
        """The information that was recalled from past incidents before the diagnosis."""
        return self._value(Recalled, "memory.recalled") or NOTHING_RECALLED

    @property
    def ai_answers(self) -> AiAnswers:
        """The combined answers of the AI services from all stages so far."""
        given = (AiAnswers.model_validate(event.payload) for event in self.of_kind("counsel.given"))
        return reduce(AiAnswers.with_, given, NO_AI_ANSWERS)

    @cached_property
    def model_investigations(self) -> tuple[ModelInvestigation, ...]:
        """The investigations by a language model, oldest first.

        A model investigation can span several investigations by the agents. Read this property from the complete
        record, not from `newest_investigation`.
        """
        return extract_model_investigations(self.events)

    @property
    def standing_investigation(self) -> ModelInvestigation | None:
        """The newest model investigation that finished with an answer. Its suggestions are the current ones.

        An investigation that started before the incident was reopened does not count.
        """
        finished = {event.payload["number"] for event in self.of_kind("model.finished")}
        reopened = self.reopened
        for each in reversed(self.model_investigations):
            if reopened is not None and each.started_at < reopened.occurred_at:
                break
            if each.number in finished and (each.has_answer or any(step.kind == "answer" for step in each.steps)):
                return each
        return None

    @property
    def model_opinion(self) -> ModelOpinion | None:
        """The model's current conclusion, which says whether it is the incident's answer."""
        if (standing := self.standing_investigation) is None:
            return None
        found, label = self.diagnosis, self.standing_label
        starts = (event for event in self.of_kind("model.started") if event.payload["number"] == standing.number)
        return build_model_opinion(
            standing,
            found.cause if found else None,
            is_labelled=label is not None or self.rules_out(*(fault.service for fault in standing.faults)),
            confirmed_number=label.model_investigation if label else None,
            may_be_firing=not self.has_ended_by_itself,
            voted_plan=self.voted_plan,
            is_outdated=bool(standing.declined_fixes) and any(map(self.has_changed_since, starts)),
        )

    @property
    def has_ended_by_itself(self) -> bool:
        """Whether the incident is over and no alert is firing, although the agents did not fix anything.

        The alerts of an incident that was merged may still be firing in another one.
        """
        is_closed = self.incident.status == "closed" and self.incident.silenced_until is None
        return is_closed and not self.coded_status_reason.successor

    @property
    def disagreement(self) -> ModelOpinion | None:
        """The model's current conclusion, if it disagrees with the diagnosis or with the agents' fix."""
        opinion = self.model_opinion
        return opinion if opinion and opinion.disagrees else None

    @property
    def ai_usage(self) -> tuple[Usage, ...]:
        """The usage records of all calls to AI services.

        Calls made by the response stages come first, followed by calls made during model investigations.
        """
        steps = (step for each in self.model_investigations for step in each.steps)
        return (*self.ai_answers.usage, *(each for step in steps for each in step.usage))

    @property
    def predictions(self) -> tuple[Prediction, ...]:
        """The predictions of what will fail next."""
        return self._values(Prediction, "predictions.made", "predictions")

    @property
    def prediction_outcomes(self) -> tuple[PredictionOutcome, ...]:
        """The outcome of each prediction. Empty until the predictions have been scored."""
        return self._values(PredictionOutcome, "predictions.scored", "outcomes")

    @property
    def counted_outcomes(self) -> list[str]:
        """The outcomes of the predictions of something that had not happened yet."""
        uncounted = {each.reference() for each in self.predictions if each.was_already_true}
        return [each.outcome for each in self.prediction_outcomes if each.prediction not in uncounted]

    @property
    def plans(self) -> tuple[Plan, ...]:
        """The most recently proposed plans, followed by any plans that a person has edited since."""
        proposed = self.latest("plans.proposed")
        return _plans_of(event for event in self.events if proposed and event.sequence >= proposed.sequence)

    @cached_property
    def all_plans(self) -> tuple[Plan, ...]:
        """Every candidate plan of every investigation, oldest first."""
        return _plans_of(self.events)

    def candidates(self, round: Round) -> tuple[Plan, ...]:
        """Return the plans that the given round votes on."""
        plans = self.plans if round.candidates is None else (self.plan(digest) for digest in round.candidates)
        return tuple(plan for plan in plans if plan is not None)

    @property
    def cited_evidence(self) -> tuple[Evidence, ...]:
        """The evidence that the ballots of the last round cite. Empty before the first round."""
        return self._values(Evidence, "evidence.cited", "evidence")

    @property
    def all_ballots(self) -> tuple[SignedBallot, ...]:
        """All ballots of all rounds, including forged and replayed ones, in the order of their events."""
        return tuple(SignedBallot.model_validate(event.payload) for event in self.of_kind("ballot.cast"))

    @cached_property
    def _own_ballots(self) -> tuple[SignedBallot, ...]:
        """The ballots of all rounds, except those sent in another voter's name or for another incident."""
        last_round = self.rounds[-1].round
        return tuple(
            signed
            for event, signed in zip(self.of_kind("ballot.cast"), self.all_ballots, strict=True)
            if event.actor == signed.ballot.voter
            and signed.ballot.incident_id == self.incident.id
            and signed.ballot.round <= last_round
        )

    @property
    def ballots(self) -> tuple[SignedBallot, ...]:
        """The ballots of the latest round in which ballots were cast, excluding those sent in another voter's name."""
        newest = max((signed.ballot.round for signed in self._own_ballots), default=0)
        return tuple(signed for signed in self._own_ballots if signed.ballot.round == newest)

    def judgements_of(self, round: int) -> dict[Voter, Judgement]:
        """Return what each voter sent in its own name in a round. Of several ballots, the last one is used."""
        ballots = (signed.ballot for signed in self._own_ballots)
        return {ballot.voter: ballot.judgement for ballot in ballots if ballot.round == round}

    @cached_property
    def tallies(self) -> dict[int, Tally]:
        """The result of each round that has been counted, by the round's number."""
        counted = (Tally.model_validate(event.payload) for event in self.of_kind("quorum.reached", "quorum.failed"))
        return {tally.round: tally for tally in counted}

    @property
    def voted_rounds(self) -> list[int]:
        """The numbers of the rounds in which a ballot was cast or counted, oldest first."""
        return sorted({*self.tallies, *(signed.ballot.round for signed in self._own_ballots)})

    @property
    def tally(self) -> Tally | None:
        """The result of the most recent vote count."""
        return self._value(Tally, "quorum.reached", "quorum.failed")

    @property
    def order(self) -> Order | None:
        """The manual order that determined the most recent plan, or None if that plan did not come from an order."""
        decided = self.latest("order.accepted", "quorum.reached", "quorum.failed")
        return Order.model_validate(decided.payload) if decided and decided.kind == "order.accepted" else None

    def waiting_order(self, now: datetime) -> Order | None:
        """Return the manual order that is waiting to be accepted.

        An order lapses when it expires or when another action runs first.
        """
        last = self.latest("order.given", "order.accepted", "action.requested")
        order = Order.model_validate(last.payload) if last and last.kind == "order.given" else None
        return order if order and now < order.expires_at else None

    def has_waiting_report(self, now: datetime) -> bool:
        """Return whether a person has reported running a command, and its verification has not been taken up yet."""
        order = self.waiting_order(now)
        return order is not None and order.plan.is_by_hand

    @property
    def waiting_undo(self) -> Event | None:
        """The event in which a person asked to undo the newest fix, until the undo's result has been reported.

        Closing the incident withdraws a request that is not being carried out yet.
        """
        request, has_begun = None, False
        for event in self.newest_fix.of_kind("incident.status_changed", "rollback.requested", "stage.finished"):
            code = event.payload.get("reason_code")
            is_reported = event.kind == "stage.finished" and "setback" in event.payload
            if code == "undo_requested":
                request, has_begun = event, False
            elif event.kind == "rollback.requested":
                has_begun = True
            elif is_reported or (code == "closed_by_person" and not has_begun):
                request = None
        return request

    def is_following_order(self, now: datetime) -> bool:
        """Return whether the newest investigation has an order to run, so that it has nothing left to analyse."""
        return self.waiting_order(now) is not None or self.newest_investigation.latest("order.accepted") is not None

    @property
    def is_between_investigations(self) -> bool:
        """Whether the newest investigation has sent its closing update, so that it neither asks nor acts any more."""
        return self.newest_investigation.stage_event("stage.finished", "communicate") is not None

    def is_acting(self, now: datetime) -> bool:
        """Return whether an action or its undo has been ordered, is running, or is being verified."""
        newest = self.newest_investigation
        has_begun = newest.latest("order.accepted", "action.requested") is not None
        is_unfinished = has_begun and newest.stage_event("stage.started", "communicate") is None
        return is_unfinished or self.waiting_order(now) is not None or self.waiting_undo is not None

    @property
    def hints(self) -> tuple[Hint, ...]:
        """The active hints. For each subject, the newest hint is active unless it has been withdrawn."""
        newest = {str(event.payload["subject"]): event for event in self.of_kind("hint.given", "hint.withdrawn")}
        return tuple(Hint.model_validate(event.payload) for event in newest.values() if event.kind == "hint.given")

    @property
    def label(self) -> CauseLabel | None:
        """The cause that a person assigned to the incident, or None if there is no label or it was withdrawn."""
        last = self.latest("cause.labelled", "label.withdrawn")
        return CauseLabel.model_validate(last.payload) if last and last.kind == "cause.labelled" else None

    @property
    def standing_label(self) -> CauseLabel | None:
        """Like `label`, but None if the incident was reopened since. That label is about the earlier occurrence."""
        stated, reopened = self.latest("cause.labelled"), self.reopened
        return None if stated and reopened and stated.sequence < reopened.sequence else self.label

    @property
    def postmortem(self) -> str:
        """The postmortem in Markdown.

        A version that a person edited takes precedence over the generated one. Empty if there is no postmortem yet.
        """
        versions = (self.latest("postmortem.edited"), self.latest("postmortem.written"))
        return next((str(event.payload["markdown"]) for event in versions if event and event.payload["markdown"]), "")

    @property
    def chosen(self) -> Plan | None:
        """The plan that the agents voted for or a person ordered, or None if there is no such plan."""
        if order := self.order:
            return order.plan
        return self.voted_plan

    @property
    def voted_plan(self) -> Plan | None:
        """The plan that won the most recent vote, or None if none did."""
        tally = self.tally
        if tally is None or tally.certificate is None:
            return None
        return self.plan(tally.certificate.plan_digest)

    def plan(self, digest: Digest) -> Plan | None:
        """Return the plan with the given digest: a candidate of any investigation, or a model's requested proposal."""
        return self._plans_by_digest.get(digest)

    @cached_property
    def _plans_by_digest(self) -> dict[Digest, Plan]:
        proposed = (each.proposal.plan for each in self._requests if each.proposal)
        return {plan.digest: plan for plan in (*self.all_plans, *proposed)}

    @property
    def authorisation(self) -> Authorisation | None:
        """The policy's decision on the plan that the agents agreed on."""
        event = self.latest("authorisation.decided")
        return Authorisation.model_validate(event.payload["authorisation"]) if event else None

    @property
    def lacks_setup(self) -> bool:
        """Whether the newest decision refused its plan because nothing is set up to run it."""
        decided = self.authorisation
        return decided is not None and decided.rule == NOT_SET_UP_RULE

    @property
    def refused_rehearsal(self) -> tuple[Event, Authorisation] | None:
        """The newest denial of a plan whose dry run was refused, with its event."""
        events = reversed(self.of_kind("authorisation.decided"))
        decisions = ((event, Authorisation.model_validate(event.payload["authorisation"])) for event in events)
        return next(((event, decided) for event, decided in decisions if decided.rule == REHEARSAL_RULE), None)

    def undo_of(self, plan: Plan) -> Action | None:
        """Return the action that rolls back a plan.

        Return None if the plan has no rollback action, or if the change to the target resource is known to be
        irreversible.
        """
        event = self.latest("authorisation.decided")
        decided = self.authorisation if event and event.payload.get("plan") == plan.digest else None
        return None if decided and decided.irreversible else plan.undo

    @property
    def approval(self) -> ApprovalAnswer | None:
        """The newest answer to an approval request."""
        return self._value(ApprovalAnswer, "approval.answered")

    @property
    def approvals(self) -> tuple[ApprovalAnswer, ...]:
        """All answers to approval requests, oldest first."""
        return tuple(ApprovalAnswer.model_validate(event.payload) for event in self.of_kind("approval.answered"))

    @property
    def request(self) -> ApprovalRequest | None:
        """The newest request to approve a plan of the agents, answered or not. See also `approval_options.py`."""
        return next((each for each in reversed(self._requests) if each.proposal is None), None)

    @cached_property
    def _requests(self) -> tuple[ApprovalRequest, ...]:
        return tuple(ApprovalRequest.model_validate(event.payload) for event in self.of_kind("approval.requested"))

    @property
    def checks(self) -> tuple[Check, ...]:
        """The checks registered before the action."""
        return self._values(Check, "checks.registered", "checks")

    @property
    def registered(self) -> tuple[Registered, ...]:
        """The checks registered before the action, each with the value that its metric had at registration."""
        event = self.latest("checks.registered")
        before = event.payload.get("before") if event else None
        values = TypeAdapter(list[float | None]).validate_python(before or [None] * len(self.checks))
        return tuple(Registered(check=check, before=value) for check, value in zip(self.checks, values, strict=True))

    def registered_for(self, plan: Digest) -> bool:
        """Return whether the checks of the given plan have been registered."""
        return any(event.payload["plan"] == plan for event in self.of_kind("checks.registered"))

    @property
    def check_outcomes(self) -> tuple[CheckOutcome, ...]:
        """The outcomes of the checks, in order. If a check was judged again, only its last outcome is listed."""
        outcomes = (CheckOutcome.model_validate(event.payload) for event in self.of_kind("check.judged"))
        return tuple({outcome.check: outcome for outcome in outcomes}.values())

    @property
    def receipt(self) -> Receipt | None:
        """The executor's receipt for the action, or None if there is no receipt."""
        return self._value(Receipt, "action.received")

    @property
    def actions_taken(self) -> tuple[Action, ...]:
        """All actions that the executor received for this incident, including rollbacks, oldest first."""
        received = self.of_kind("action.received", "rollback.received")
        return tuple(Receipt.model_validate(event.payload).action for event in received)

    @property
    def reopened(self) -> Event | None:
        """The event that last reopened the incident, or None if it was never reopened."""
        changes = self.of_kind("incident.status_changed")
        return next((event for event in reversed(changes) if "began_at" in event.payload), None)

    def has_changed_since(self, event: Event) -> bool:
        """Return whether a fix may fare differently now than it would have at an event.

        That is so if the incident was reopened, a fix was applied and not rolled back, or another cause was found.
        """
        if self.reopened is not None and self.reopened.sequence > event.sequence:
            return True
        receipts = self.of_kind("action.received", "rollback.received")
        applied = [later.kind for later in receipts if later.sequence > event.sequence and later.payload["applied"]]
        if applied.count("action.received") > applied.count("rollback.received"):
            return True
        earlier = tuple(made for made in self.of_kind("diagnosis.made") if made.sequence < event.sequence)
        diagnoses = IncidentRecord(self.incident, earlier).diagnosis, self.diagnosis
        causes = (diagnosis.cause for diagnosis in diagnoses if diagnosis)
        return len({(cause.service, cause.fault) for cause in causes if cause}) > 1

    @property
    def began_at(self) -> datetime:
        """The time at which the incident began. For a reopened incident, this is the start of its latest occurrence."""
        if self.reopened is None:
            return self.incident.began_at
        return max(self.incident.began_at, datetime.fromisoformat(str(self.reopened.payload["began_at"])))

    @property
    def status_reason(self) -> str:
        """The reason for the incident's current status, or an empty string if the status has never changed."""
        event = self.latest("incident.status_changed")
        return str(event.payload["reason"]) if event else ""

    @property
    def coded_status_reason(self) -> CodedReason:
        """The reason for the incident's current status, in the form that decisions use."""
        event = self.latest("incident.status_changed")
        return read_coded_reason(event.kind, event.payload, event.actor) if event else CodedReason()

    @property
    def comparison(self) -> Comparison | None:
        """The cost of an ended demo incident, compared with the simulated baselines."""
        return self._value(Comparison, "impact.compared")

    @property
    def assessment(self) -> Assessment | None:
        """The cost of a real incident, as assessed the last time that the incident ended."""
        return self._value(Assessment, "impact.assessed")


def collect_grouping_reasons(events: Sequence[Event]) -> dict[Fingerprint, str]:
    """Return the reason why each alert was grouped into an incident, based on the incident's events."""
    return {
        Fingerprint(str(event.payload["fingerprint"])): str(event.payload["reason"])
        for event in events
        if event.kind == "alert.grouped"
    }


def _plans_of(events: Iterable[Event]) -> tuple[Plan, ...]:
    """Return the proposed plans followed by the plans that a person edited, without duplicates."""
    proposed: list[Plan] = []
    edited: list[Plan] = []
    for event in events:
        if event.kind == "plans.proposed":
            proposed += _tuple_of(Plan, event.payload["plans"])
        elif event.kind == "plan.edited":
            edited.append(Plan.model_validate(event.payload["plan"]))
    return tuple({plan.digest: plan for plan in (*proposed, *edited)}.values())


def _tuple_of[V: Value](model: type[V], values: object) -> tuple[V, ...]:
    return TypeAdapter(tuple[model, ...]).validate_python(values)  # type: ignore[valid-type]


def find_latest_impact(events: Sequence[Event]) -> Impact | None:
    """Return the customer impact recorded with the latest predictions, or None if it was not measured."""
    found = [event for event in events if event.kind == "predictions.made"]
    raw = found[-1].payload.get("impact") if found else None
    return Impact.model_validate(raw) if raw is not None else None


def reopens_incident(event: Event) -> bool:
    """Return whether an event reopened an incident that had ended."""
    return event.kind == "incident.status_changed" and event.payload.get("from") in ("resolved", "closed")
