"""Describes ledger events in plain words for pages, messages and documents."""

from collections.abc import Sequence
from datetime import datetime
from typing import Literal, NamedTuple

from pydantic import JsonValue

from ..domain.ballot import VOTERS, Rejection, Round, SignedBallot, Tally
from ..domain.base import Digest, JsonObject
from ..domain.event import PAGER, AgentRun, Event, Update
from ..domain.findings import Diagnosis, FaultKind, Prediction
from ..domain.incident import FIX_PREFIX
from ..domain.labels import CauseLabel
from ..domain.manual import Hint, Order, Silence
from ..domain.memory import Correction, Recalled, Remembered
from ..domain.model_investigation import ModelInvestigation, Step
from ..domain.override import Override
from ..domain.plan import Action, ApprovalAnswer, ApprovalRequest, Authorisation, CheckOutcome, Ended, Plan, Receipt
from ..domain.reason_codes import coded_reason
from ..domain.reasoning import AiAnswers
from ..domain.texts import wording as text
from ..domain.texts.diagnosis_texts import place_text
from ..domain.texts.fault_texts import cause_phrase, cause_words
from ..domain.texts.model_texts import conclusion_text, without_untrusted_name
from ..domain.texts.stored_reasons import current_wording, reason_of
from .ai_answers_text import ai_answers_text

Tone = Literal["quiet", "plain", "good", "warn", "bad", "mark"]

ENDED_WORDS: dict[Ended, str] = {
    "applied": "applied",
    "refused": "not applied",
    "dry_run": "only rehearsed",
    "half_done": "half done",
    "unknown": "outcome unknown",
}
ROUND_WORDS = {
    "first": "plans were proposed",
    "disagreement": "the agents disagreed, so they share their evidence",
    "edited": "a person changed the plan",
    "stale": "the votes had expired",
    "renewed": "the incident continues, so it is investigated again",
}
_STATUSES: dict[str, tuple[str, Tone]] = {
    "open": ("Reopened", "mark"),
    "awaiting_approval": ("Waiting for approval", "warn"),
    "resolved": ("Resolved", "good"),
    "escalated": ("Escalated to a responder", "warn"),
    "closed": ("Closed", "mark"),
}
_DECISIONS: dict[str, tuple[str, Tone]] = {
    "allow": ("Policy allows the plan", "good"),
    "deny": ("Policy denies the plan", "bad"),
    "needs_approval": ("Policy requires approval", "warn"),
}
_STAGES = {
    "detect": "Detection",
    "diagnose": "Diagnosis",
    "predict": "Prediction",
    "propose": "Planning",
    "deliberate": "Voting",
    "authorise": "Policy check",
    "execute": "Execution",
    "verify": "Verification",
    "communicate": "Communication",
    "learn": "Review",
}
_AUDIENCES = {
    "on_call": "the on-call engineer",
    "stakeholders": "stakeholders",
    "status_page": "the status page",
}
_PREDICTION_OUTCOMES = {"hit": "came true", "miss": "did not come true", "unscored": "could not be checked"}


class EventText(NamedTuple):
    """The title and details of an event, as text.

    `tone` selects the colour in which the event is shown. The title must make sense without that colour.
    """

    title: str
    detail: str = ""
    tone: Tone = "plain"

    @property
    def line(self) -> str:
        """The title and the details in one line."""
        return ". ".join(part for part in (self.title, self.detail.removesuffix(".")) if part)


class Closing(NamedTuple):
    """The person who closed an incident, with their comment and the optional reason that they selected."""

    by: str
    closure: str
    comment: str


def closing_of(event: Event) -> Closing | None:
    """Return who closed the incident and why, or None if the event does not record a manual closure."""
    why = coded_reason(event.kind, event.payload, event.actor)
    if why.code != "closed_by_person":
        return None
    return Closing(event.actor, _string(event.payload, "closure"), why.comment)


def stage_words(stage: str) -> str:
    """Return the display name of a stage, for example `Voting` for `deliberate`."""
    return _STAGES.get(stage, text.sentence(stage))


def fault_words(fault: FaultKind, service: str) -> str:
    """Describe a fault in a service in the same format as `cause_words`."""
    return cause_phrase(fault, service).removeprefix("a ").removeprefix("an ")


def label_words(label: CauseLabel) -> str:
    """Describe the cause that a person stated."""
    if label.service is None:
        return "nothing was wrong"
    return " or ".join(fault_words(kind, label.service) for kind in label.kinds) or f"a fault in {label.service}"


def cause_title(fault: FaultKind, service: str) -> str:
    """Format a cause as a heading, for example `Memory leak in orders`."""
    return _capitalised(fault_words(fault, service))


def prediction_words(prediction: Prediction) -> str:
    """Describe what is predicted, for example `checkout error above 5%`."""
    limit = text.quantity(prediction.threshold, prediction.unit)
    return f"{prediction.service} {text.metric_text(prediction.metric)} {prediction.direction} {limit}"


def event_text(event: Event, plans: Sequence[Plan] = ()) -> EventText:
    """Describe a ledger event in plain words.

    Args:
        plans: The candidate plans, which are used to show a plan's name instead of its digest in a vote.
    """
    described = (
        _about_incident(event)
        or _about_alerts(event)
        or _about_investigation(event)
        or _about_vote(event, plans)
        or _about_action(event)
        or _about_reports(event)
        or _about_learning(event)
        or _about_automation(event)
        or _about_configuration(event)
    )
    if described is None:
        raise NotImplementedError(f"events of the kind {event.kind} have no description")
    return described


def disagreement_words(tally: Tally) -> str:
    """Return a sentence that explains why a round of voting reached no decision."""
    return "No agent had data to vote." if len(tally.abstained) == len(VOTERS) else current_wording(tally.reason)


def _about_incident(event: Event) -> EventText | None:
    payload, reason, by = event.payload, reason_of(event), _string(event.payload, "by")
    match event.kind:
        case "incident.opened":
            if "risk" in payload:
                return EventText("Fix started", _string(payload, "reason"), "mark")
            return EventText("Incident opened", _string(payload, "title", "reason"), "mark")
        case "incident.status_changed":
            return _status_changed(event, reason)
        case "incident.handed_over":
            return EventText(
                f"{event.actor} handed the incident over to {_string(payload, 'to')}",
                _string(payload, "reason"),
                "mark",
            )
        case "incident.taken" if "scope" in payload:
            return EventText(f"Acknowledged by {by} for their own team", reason, "mark")
        case "incident.taken":
            return EventText(f"Acknowledged by {by}", reason, "mark")
        case "incident.released" if event.actor == PAGER:
            return EventText(f"The acknowledgement by {by} no longer applies", reason, "warn")
        case "incident.released":
            return EventText(f"Acknowledgement by {by} withdrawn", reason, "mark")
        case "investigation.requested":
            return EventText("New investigation requested", _capitalised(reason), "mark")
        case "incident.noted":
            return EventText(f"Note by {event.actor}", _string(payload, "text"), "mark")
        case "incident.edited" if payload["field"] == "public":
            return EventText(f"{event.actor} made the incident {'public' if payload['to'] else 'private'}", tone="mark")
        case "incident.edited" if payload["field"] == "start":
            start = text.date_time(datetime.fromisoformat(_string(payload, "to")))
            return EventText("Start time corrected", f"The incident counts from {start} UTC")
        case "incident.edited" if event.actor == PAGER:
            return EventText("Title changed to match the firing alerts", _string(payload, "to"), "quiet")
        case "incident.edited":
            change = f"From {payload['from']} to {payload['to']}"
            return EventText(f"{event.actor} changed the {payload['field']}", change, "mark")
        case "incident.snoozed" if until := _string(payload, "until"):
            return EventText(f"Snoozed until {text.date_time(datetime.fromisoformat(until))} UTC", tone="mark")
        case "incident.snoozed":
            return EventText("No longer snoozed", tone="mark")
        case "hint.given" | "hint.withdrawn":
            verb = "gave" if event.kind == "hint.given" else "withdrew"
            return EventText(f"{event.actor} {verb} a hint", Hint.model_validate(payload).text, "mark")
        case "order.given":
            return EventText(f"{by} ordered: {text.plan_text(Order.model_validate(payload).plan)}", reason, "mark")
        case "order.accepted":
            return EventText(f"No vote is needed, because {by} ordered the action")
    return None


def _about_alerts(event: Event) -> EventText | None:
    payload, reason = event.payload, reason_of(event)
    match event.kind:
        case "alert.grouped":
            return _alert(payload, "added", "plain")
        case "alert.resent":
            return _alert(payload, "updated", "quiet")
        case "alert.acknowledged":
            return _alert(payload, "acknowledged", "plain")
        case "alert.resolved":
            return _alert(payload, "resolved", "good")
        case "alert.expired":
            return _alert(payload, "expired", "quiet")
        case "alert.moved":
            return _alert(payload, "moved to another incident", "plain")
        case "sender.silent":
            return EventText("An alert source stopped reporting", _capitalised(reason), "warn")
        case "alerts.truncated":
            return EventText("Some alerts were not delivered", _capitalised(reason), "bad")
    return None


def _about_investigation(event: Event) -> EventText | None:
    payload = event.payload
    match event.kind:
        case "stage.started":
            return EventText(f"{stage_words(_string(payload, 'stage'))} started", tone="quiet")
        case "stage.finished":
            return _stage_finished(payload)
        case "agent.ran":
            return _agent_ran(AgentRun.model_validate(payload))
        case "counsel.given":
            answers = AiAnswers.model_validate(payload)
            if answers.trouble:
                title = "Some AI services could not be asked; the response continues without them"
                return EventText(title, ai_answers_text(answers), "warn")
            return EventText("AI services were asked in addition to local analysis", ai_answers_text(answers), "quiet")
        case "model.started":
            return EventText("A language model started to investigate", tone="quiet")
        case "model.step":
            return EventText(Step.model_validate(payload["step"]).title, tone="quiet")
        case "model.finished":
            done = ModelInvestigation.model_validate(payload)
            if done.conclusion is not None:
                said = conclusion_text(done.conclusion, [*map(without_untrusted_name, done.suggestions)])
                return EventText(said.removesuffix("."), done.ended, "mark" if done.is_decided else "plain")
            causes = text.listed([cause_phrase(each.fault, each.service) for each in done.suggestions])
            title = f"Suggested by the model: {causes}" if causes else "The model finished without a suggestion"
            return EventText(title, done.ended)
        case "memory.recalled":
            recalled = Recalled.model_validate(payload)
            evidence = [
                *(each.evidence for each in recalled.testimony),
                *(each.evidence for each in recalled.experience),
            ]
            said = ". ".join(each.what for each in evidence) or "Their causes are unknown"
            return EventText(f"{text.counted(len(recalled.similar), 'similar incident')} found in memory", said)
        case "anomalies.detected":
            anomalies = _items(payload, "anomalies")
            services = sorted({_string(anomaly, "service") for anomaly in anomalies})
            if not services:
                return EventText("No abnormal metrics found")
            return EventText(
                f"{text.counted(len(anomalies), 'abnormal metric')} found", f"Services: {', '.join(services)}"
            )
        case "diagnosis.made":
            diagnosis = Diagnosis.model_validate(payload)
            cause = diagnosis.cause
            if cause is None:
                advice = f"Next step: {current_wording(diagnosis.next_question)}" if diagnosis.next_question else ""
                return EventText(
                    place_text(diagnosis.place) if diagnosis.place else "Root cause unknown", advice, "warn"
                )
            return EventText(
                f"Root cause {diagnosis.verdict}: {cause_words(cause)} ({text.share(cause.probability)})",
                cause.defect.what
                if cause.defect
                else text.full_stop(diagnosis.headline)
                if diagnosis.headline
                else f"Evidence: {len(cause.evidence)} for, {len(cause.against)} against",
                "mark",
            )
        case "predictions.made":
            return _predictions(event, [Prediction.model_validate(each) for each in _items(payload, "predictions")])
        case "predictions.scored":
            outcomes = [_string(outcome, "outcome") for outcome in _items(payload, "outcomes")]
            counts = [f"{outcomes.count(key)} {said}" for key, said in _PREDICTION_OUTCOMES.items() if key in outcomes]
            return EventText("Predictions checked", ", ".join(counts)) if counts else _quiet("No predictions to check")
    return None


def _about_vote(event: Event, plans: Sequence[Plan]) -> EventText | None:
    payload, reason, by = event.payload, reason_of(event), _string(event.payload, "by")
    match event.kind:
        case "plans.proposed":
            proposed = _items(payload, "plans")
            return EventText(f"{text.counted(len(proposed), 'plan')} proposed", "; ".join(map(_action, proposed)))
        case "plan.edited":
            edited = text.plan_text(Plan.model_validate(payload["plan"]))
            return EventText(f"{by} changed the plan: {edited}", reason, "mark")
        case "round.opened":
            opened = Round.model_validate(payload)
            if opened.why == "renewed" and coded_reason(event.kind, payload).code == "after_closing":
                return _quiet("Review of the closed incident started")
            if opened.why == "renewed":
                return EventText("Investigated again", _capitalised(reason), "mark")
            return EventText(f"Voting round {opened.round}: {ROUND_WORDS[opened.why]}", _capitalised(reason), "mark")
        case "evidence.cited":
            cited = text.counted(len(_items(payload, "evidence")), "observation")
            return EventText(f"The votes cite {cited}", tone="quiet")
        case "ballot.cast":
            ballot = SignedBallot.model_validate(payload).ballot
            choice, sure = ballot.judgement.choice, text.share(ballot.judgement.confidence)
            chosen = "abstained" if choice is None else f"voted: {text.plan_text(_plan(choice, plans))} ({sure})"
            return EventText(f"{text.sentence(ballot.voter)} {chosen}", text.vote_reason(ballot.judgement))
        case "ballot.rejected":
            rejected = Rejection.model_validate(payload)
            why = text.words(rejected.reason)
            return EventText(f"Vote from {rejected.sender} rejected: {why}", rejected.detail, "bad")
        case "quorum.reached" | "quorum.failed":
            tally = Tally.model_validate(payload)
            if tally.certificate is None:
                return EventText("No agreement on a plan", disagreement_words(tally), "warn")
            digest, rule = tally.certificate.plan_digest, tally.certificate.rule
            agreed = _plan(digest, plans)
            return EventText(
                f"{len(tally.votes[digest])} of {rule.n} agents agree, {rule.required} needed",
                text.plan_text(agreed) if agreed else "",
                "good",
            )
    return None


def _about_action(event: Event) -> EventText | None:
    payload, reason, by = event.payload, reason_of(event), _string(event.payload, "by")
    match event.kind:
        case "authorisation.decided":
            decided = Authorisation.model_validate(payload["authorisation"])
            title, tone = _DECISIONS[decided.decision]
            return EventText(title, _capitalised(current_wording(decided.reason)), tone)
        case "approval.requested" if event.clock == "simulated":
            # Its deadline is on the wall clock if a person answers, and else on the simulated one.
            return EventText("Approval requested", tone="warn")
        case "approval.requested":
            expires_at = ApprovalRequest.model_validate(payload).expires_at
            return EventText("Approval requested", f"Expires {text.date_time(expires_at)} UTC", "warn")
        case "approval.answered":
            answer = ApprovalAnswer.model_validate(payload).answer
            title = "Approval expired" if answer == "expired" else f"{text.sentence(answer)} by {by}"
            return EventText(title, reason, "good" if answer == "approved" else "warn")
        case "checks.registered":
            return EventText(f"{text.counted(len(_items(payload, 'checks')), 'check')} defined to verify the fix")
        case "action.requested" | "rollback.requested":
            return EventText(f"{_noun(event)} requested: {_action(payload)}", reason, "mark")
        case "action.received" | "rollback.received":
            receipt = Receipt.model_validate(payload)
            undone = event.kind == "rollback.received" and receipt.applied
            what = "Rolled back" if undone else f"{_noun(event)} {ENDED_WORDS[receipt.ended]}"
            return EventText(
                f"{what}: {text.action_text(receipt.action)}",
                _capitalised(current_wording(receipt.detail)),
                "good" if receipt.applied else "warn" if receipt.ended == "dry_run" else "bad",
            )
        case "action.refused" | "rollback.refused":
            return EventText(f"{_noun(event)} refused", reason, "bad")
        case "action.unknown" | "rollback.unknown":
            return EventText(f"{_noun(event)} outcome unknown", reason, "bad")
        case "check.judged":
            return _check_judged(CheckOutcome.model_validate(payload))
    return None


def _about_reports(event: Event) -> EventText | None:
    payload, reason = event.payload, reason_of(event)
    match event.kind:
        case "postmortem.edited":
            return EventText(f"{event.actor} edited the postmortem")
        case "report.edited":
            return EventText(f"{event.actor} edited a report", _string(payload, "report"))
        case "update.published":
            return _update(Update.model_validate(payload))
        case "impact.compared":
            ours, human = payload.get("ours_usd"), payload.get("human_usd")
            if not isinstance(ours, int | float) or not isinstance(human, int | float):
                return EventText("Customer cost compared")
            costs = f"{text.whole_usd(ours)} with the agents, {text.whole_usd(human)} with a simulated engineer"
            return EventText("Simulated costs calculated", costs)
        case "impact.assessed":
            return _quiet("Impact assessed")
        case "postmortem.written":
            return EventText("Postmortem written")
        case "action_item.requested":
            return EventText(f"{event.actor} requested a {payload['tracker']} issue", _string(payload, "text"))
        case "action_item.created":
            return EventText(f"{payload['tracker']} issue created", _string(payload, "url"), "good")
        case "action_item.refused":
            return EventText(f"No {payload['tracker']} issue was created", reason, "warn")
    return None


def _about_learning(event: Event) -> EventText | None:
    payload, reason, by = event.payload, reason_of(event), _string(event.payload, "by")
    match event.kind:
        case "outcome.remembered":
            remembered = Remembered.model_validate(payload)
            resolution = remembered.outcome.resolution or "no action was taken"
            return EventText(f"Outcome stored in memory: {remembered.proof}", _capitalised(resolution), "quiet")
        case "memory.corrected":
            correction = Correction.model_validate(payload)
            said = "nothing was wrong"
            if correction.cause is not None:
                said = fault_words(correction.cause.fault, correction.cause.service)
            return EventText(f"{by} corrected the cause of {correction.incident_id}: {said}", reason, "mark")
        case "memory.forgotten":
            return EventText(f"{by} removed {_string(payload, 'incident_id')} from memory", reason, "mark")
        case "cause.labelled":
            label = CauseLabel.model_validate(payload)
            verb = "confirmed" if label.confirms else "corrected"
            return EventText(f"{by} {verb} the cause: {label_words(label)}", reason, "mark")
        case "label.withdrawn":
            return EventText(f"{by} withdrew the confirmation or correction of the cause", reason, "mark")
        case "weights.reset":
            return EventText(f"{by} reset the learned weights", reason, "mark")
    return None


def _about_automation(event: Event) -> EventText | None:
    payload, reason, by = event.payload, reason_of(event), _string(event.payload, "by")
    match event.kind:
        case "risk.found" | "risk.handled" | "risk.scored":
            change = text.words(_string(payload, "change") or _string(payload, "status") or "found")
            return EventText(f"Risk for {_string(payload, 'service')}: {change}", _string(payload, "what"), "mark")
        case "scan.switched":
            return EventText(f"{by} switched {'on' if payload.get('on') else 'off'} the scan of {payload['source']}")
        case "agents.reset":
            return EventText(f"{by} reset the agents", tone="mark")
        case "backtest.confirmed":
            return EventText(f"{by} confirmed the backtest {_string(payload, 'backtest')}", reason, "mark")
        case "kill_switch.thrown":
            return EventText(f"{by} {'stopped' if payload.get('on') else 'resumed'} all actions", reason, "warn")
        case "trust.changed":
            action, before, after = (text.words(_string(payload, key)) for key in ("action", "before", "after"))
            if before == after:
                return EventText(f'Track record of "{action}" updated', _capitalised(reason), "quiet")
            return EventText(f'Trust in "{action}" changed from {before} to {after}', _capitalised(reason), "warn")
        case "fault.injected" if fault := _string(payload, "fault"):
            return EventText(f'{by} injected the fault "{fault}" into the {payload["voter"]} agent', reason, "warn")
        case "fault.injected":
            return EventText(f"{by} removed the injected fault from the {payload['voter']} agent", reason, "mark")
        case "agent.quarantined":
            title = f"The {payload['voter']} agent was quarantined: {text.words(reason)}"
            return EventText(title, _string(payload, "detail"), "warn")
        case "agent.released":
            return EventText(f"{by} released the {payload['voter']} agent from quarantine", reason, "mark")
    return None


def _about_configuration(event: Event) -> EventText | None:
    payload, reason = event.payload, reason_of(event)
    match event.kind:
        case "silence.set" | "silence.ended":
            return EventText(text.sentence(event.kind.replace(".", " ")), Silence.model_validate(payload).subject)
        case "override.set" | "override.removed":
            did = "added" if event.kind == "override.set" else "removed"
            return EventText(f"{event.actor} {did} an override", Override.model_validate(payload).summary)
        case "settings.changed":
            return EventText(f"{event.actor} {_string(payload, 'change')}")
        case "routes.loaded":
            return EventText("The routes file was loaded", _string(payload, "changes"))
        case "routes.changed":
            verb = "undid a change to" if payload.get("is_undo") else "changed"
            return EventText(f"{event.actor} {verb} the on-call setup", _string(payload, "changes"))
        case "routes.refused":
            return EventText("The changed routes file is invalid, so the previous routes still apply", reason, "bad")
        case "access.changed":
            return EventText(f"{payload['name']}: {payload['change']}", str(payload["detail"]))
        case "incidents.archived":
            return EventText("Old incidents were archived", _string(payload, "file"))
        case "costs.set":
            return EventText("Cost file loaded")
    return None


def _status_changed(event: Event, reason: str) -> EventText:
    payload = event.payload
    title, tone = _STATUSES[_string(payload, "to")]
    detail = _capitalised(reason)
    if closing := closing_of(event):
        detail = closing.comment
        if closing.closure == "fixed_by_hand":
            title, tone = f"Resolved by {closing.by}", "good"
        else:
            title = f"Closed by {closing.by}" + (f": {text.words(closing.closure)}" if closing.closure else "")
    elif payload["to"] == "escalated" and event.incident_id.startswith(FIX_PREFIX):
        title = "The risk was not fixed"
    elif payload["to"] == "open" and payload.get("from") not in ("resolved", "closed"):
        title, tone = "Response resumed", "plain"
    if until := _string(payload, "silenced_until"):
        silenced = f"Its firing alerts are silenced until {text.date_time(datetime.fromisoformat(until))} UTC."
        detail = f"{text.full_stop(detail)} {silenced}".lstrip()
    return EventText(title, detail, tone)


def _update(update: Update) -> EventText:
    audience = _AUDIENCES[update.audience]
    if update.delivered_to:
        return EventText(f"Notified {audience}", update.subject)
    if update.failures:
        return EventText(f"Could not notify {audience}", update.subject, "bad")
    return EventText(f"Update written for {audience}", update.subject)


def _quiet(title: str) -> EventText:
    return EventText(title, tone="quiet")


def _capitalised(words: str) -> str:
    """Capitalise the text, unless it begins with an identifier such as `core-db` or `error_ratio`."""
    return words[:1].upper() + words[1:] if words.partition(" ")[0].rstrip(",;:").isalpha() else words


def _alert(payload: JsonObject, verb: str, tone: Tone) -> EventText:
    name, service = _string(payload, "name", "alert"), _string(payload, "service")
    title = f"Alert {verb}: {name}" + (f" on {service}" if service else "")
    return EventText(
        title, _capitalised(current_wording(_string(payload, "reason")) or _string(payload, "summary")), tone
    )


def _stage_finished(payload: JsonObject) -> EventText:
    stage = stage_words(_string(payload, "stage"))
    if error := _string(payload, "error"):
        return EventText(f"{stage} failed and was skipped", error, "bad")
    wall, charged = payload.get("wall_ms"), payload.get("clock_seconds")
    parts = []
    if isinstance(wall, int | float):
        parts.append(f"computed in {text.milliseconds(wall)}")
    if isinstance(charged, int | float) and charged:
        parts.append(f"{text.duration(charged)} on the incident's clock")
    return EventText(f"{stage} finished", _capitalised(", ".join(parts)), "quiet")


def _agent_ran(run: AgentRun) -> EventText:
    if run.error:
        return EventText(f"{text.sentence(run.agent)} agent failed", run.error, "bad")
    read = ", ".join(f"{count:,} {what}" for what, count in run.inputs.items() if count)
    sure = f", confidence {text.share(run.confidence)}" if run.confidence is not None else ""
    title = f"{text.sentence(run.agent)} agent ran in {text.milliseconds(run.duration_ms)}{sure}"
    return EventText(title, f"Read {read}" if read else "", "quiet")


def _predictions(event: Event, predictions: Sequence[Prediction]) -> EventText:
    """Describe the predictions by giving their count, the most likely prediction and its expected time."""
    if not predictions:
        return _quiet("No predictions made")
    first = max(predictions, key=lambda prediction: prediction.probability)
    within = f"within {text.time_between(event.occurred_at, first.by)} ({text.share(first.probability)})"
    return EventText(
        f"{text.counted(len(predictions), 'prediction')} made", f"If nobody acts: {prediction_words(first)} {within}"
    )


def _check_judged(outcome: CheckOutcome) -> EventText:
    noun = "Safety check" if outcome.check.guard else "Check"
    ended = "passed" if outcome.met else "failed" if outcome.seen else "had no data"
    title = f"{noun} {ended}: {text.check_text(outcome.check)}"
    return EventText(title, tone="good") if outcome.met else EventText(title, outcome.reason, "bad")


def _noun(event: Event) -> str:
    """Return `Action` or `Rollback`, depending on the kind of event."""
    return event.kind.partition(".")[0].capitalize()


def _action(payload: JsonValue) -> str:
    """Describe the action in the payload of a plan or a request."""
    action = payload.get("action") if isinstance(payload, dict) else None
    return text.action_text(Action.model_validate(action) if action is not None else None)


def _plan(digest: Digest, plans: Sequence[Plan]) -> Plan | None:
    return next((plan for plan in plans if plan.digest == digest), None)


def _string(payload: JsonValue, *keys: str) -> str:
    """Return the first of the given fields that contains text, or an empty string."""
    found = (payload.get(key) for key in keys) if isinstance(payload, dict) else ()
    return next((value for value in found if isinstance(value, str) and value), "")


def _items(payload: JsonObject, key: str) -> list[JsonValue]:
    value = payload.get(key)
    return value if isinstance(value, list) else []
