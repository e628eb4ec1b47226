"""Says in plain words what a ledger event reports. Every page, message and document about events uses this text."""

from collections.abc import Sequence
from datetime import datetime
from typing import Literal, NamedTuple

from pydantic import JsonValue

from ..domain.ballot import Rejection, Round, SignedBallot, Tally
from ..domain.base import Digest, JsonObject
from ..domain.event import PAGER, AgentRun, Event, Update
from ..domain.findings import Diagnosis, FaultKind, Hypothesis, Prediction
from ..domain.impact import Assessment
from ..domain.manual import Hint, Order, Silence
from ..domain.memory import Correction, Recalled, Remembered
from ..domain.override import Override
from ..domain.plan import Action, ApprovalAnswer, ApprovalRequest, Authorisation, CheckOutcome, Ended, Plan, Receipt
from ..domain.reasoning import AiAnswers, Passage, Suspicion
from ..domain.texts import wording as text
from ..domain.usage import ReasoningTask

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
    "disagreement": "no agreement, so all agents see all evidence",
    "edited": "a person changed the plan",
    "stale": "the votes had expired",
    "renewed": "the incident continues, so it is investigated again",
}
_STATUSES: dict[str, tuple[str, Tone]] = {
    "open": ("Open again", "mark"),
    "awaiting_approval": ("Waiting for a person's approval", "warn"),
    "resolved": ("Resolved", "good"),
    "escalated": ("A person is needed", "warn"),
    "closed": ("Closed", "mark"),
}
_DECISIONS: dict[str, tuple[str, Tone]] = {
    "allow": ("Policy allows the plan", "good"),
    "deny": ("Policy refuses the plan", "bad"),
    "needs_approval": ("Policy asks for a person's approval", "warn"),
}
_CAUSES: dict[FaultKind, str] = {
    "attack_traffic": "attack traffic against",
    "credential_compromise": "stolen credentials of",
    "disk_full": "full volume of",
    "unknown": "unknown fault of",
}


class EventText(NamedTuple):
    """What happened, and details. `title` says in words what `tone` shows as a colour."""

    title: str
    detail: str = ""
    tone: Tone = "plain"

    @property
    def line(self) -> str:
        """The title and the details in one line."""
        return "; ".join(part for part in (self.title, self.detail) if part)


def cause_words(hypothesis: Hypothesis) -> str:
    """Describe a cause, for example `memory leak of orders` or `attack traffic against search`."""
    return f"{_CAUSES.get(hypothesis.fault, f'{text.words(hypothesis.fault)} of')} {hypothesis.service}"


def prediction_words(prediction: Prediction) -> str:
    """Describe what is predicted, for example `checkout error above 5%`."""
    limit = text.quantity(prediction.threshold, prediction.unit)
    return f"{prediction.service} {text.metric_text(prediction.metric)} {prediction.direction} {limit}"


def event_text(event: Event, plans: Sequence[Plan] = ()) -> EventText:
    """What an event reports.

    Args:
        plans: The candidate plans, so that a vote shows its plan's name instead of the digest.
    """
    payload = event.payload
    reason, by = _string(payload, "reason"), _string(payload, "by")
    match event.kind:
        case "incident.opened":
            return EventText("Incident opened", _string(payload, "title", "reason"), "mark")
        case "incident.status_changed":
            title, tone = _STATUSES[_string(payload, "to")]
            if until := _string(payload, "silenced_until"):
                reason += f"; its firing alerts are silenced until {text.date_time(datetime.fromisoformat(until))} UTC"
            return EventText(title, reason, tone)
        case "incident.taken":
            return EventText(f"{by} has it", reason, "mark")
        case "incident.released" if event.actor == PAGER:
            return EventText(f"The acknowledgement by {by} no longer applies", reason, "warn")
        case "incident.released":
            return EventText(f"{by} released it", reason, "mark")
        case "investigation.requested":
            return EventText("Another investigation was asked for", reason, "mark")
        case "incident.noted":
            return EventText(f"Note by {event.actor}", _string(payload, "text"), "mark")
        case "incident.edited" if payload["field"] == "public":
            return EventText(f"{event.actor} made it {'public' if payload['to'] else 'private'}", tone="mark")
        case "incident.edited" if event.actor == PAGER:
            return EventText("The title was changed to match the firing alerts", _string(payload, "to"), "quiet")
        case "incident.edited":
            change = f"from {payload['from']} to {payload['to']}"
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
            return EventText(f"The order of {by} takes the place of a vote")
        case "silence.set" | "silence.ended":
            return EventText(text.sentence(event.kind.replace(".", " ")), Silence.model_validate(payload).subject)
        case "override.set" | "override.removed":
            did = "added" if event.kind == "override.set" else "removed"
            return EventText(f"{event.actor} {did} an override", Override.model_validate(payload).summary)
        case "settings.changed":
            return EventText(f"{event.actor} {_string(payload, 'change')}")
        case "routes.loaded":
            return EventText("The routes file was loaded", _string(payload, "changes"))
        case "routes.refused":
            return EventText("The changed routes file is invalid, so the previous routes still apply", reason, "bad")
        case "access.changed":
            return EventText(f"{payload['name']}: {payload['change']}", str(payload["detail"]))
        case "incidents.archived":
            return EventText("Old incidents were archived", _string(payload, "file"))
        case "postmortem.edited":
            return EventText(f"{event.actor} edited the postmortem")
        case "report.edited":
            return EventText(f"{event.actor} edited a report", _string(payload, "report"))

        case "alert.grouped":
            return _alert(payload, "grouped here", "plain")
        case "alert.resent":
            return _alert(payload, "sent again", "quiet")
        case "alert.acknowledged":
            return _alert(payload, "acknowledged", "plain")
        case "alert.resolved":
            return _alert(payload, "resolved", "good")
        case "alert.expired":
            return _alert(payload, "expired", "quiet")
        case "alert.moved":
            return _alert(payload, "moved to another incident", "plain")
        case "sender.silent":
            return EventText("No news from a sender", reason, "warn")
        case "alerts.truncated":
            return EventText("Alerts are missing here", reason, "bad")

        case "stage.started":
            return EventText(f"Stage {_string(payload, 'stage')} started", tone="quiet")
        case "stage.finished":
            return _stage_finished(payload)
        case "agent.ran":
            return _agent_ran(AgentRun.model_validate(payload))
        case "counsel.given":
            return _ai_answers(AiAnswers.model_validate(payload))
        case "memory.recalled":
            recalled = Recalled.model_validate(payload)
            evidence = [
                *(each.evidence for each in recalled.testimony),
                *(each.evidence for each in recalled.experience),
            ]
            said = ". ".join(each.what for each in evidence) or "nothing is known of their causes"
            return EventText(f"{text.counted(len(recalled.similar), 'similar incident')} found in memory", said)

        case "anomalies.detected":
            anomalies = _items(payload, "anomalies")
            services = sorted({_string(anomaly, "service") for anomaly in anomalies})
            if not services:
                return EventText("No abnormal signal")
            return EventText(text.counted(len(anomalies), "abnormal signal"), f"In {', '.join(services)}")
        case "diagnosis.made":
            diagnosis = Diagnosis.model_validate(payload)
            cause = diagnosis.cause
            if cause is None:
                advice = f"To check: {diagnosis.next_question}" if diagnosis.next_question else ""
                return EventText("No cause is certain enough", advice, "warn")
            return EventText(
                f"Root cause {diagnosis.verdict}: {cause_words(cause)} ({text.share(cause.probability)})",
                f"{text.counted(len(cause.evidence), 'observation')} for it, {len(cause.against)} against",
                "mark",
            )
        case "predictions.made":
            return _predictions(event, [Prediction.model_validate(each) for each in _items(payload, "predictions")])
        case "predictions.scored":
            outcomes = [_string(outcome, "outcome") for outcome in _items(payload, "outcomes")]
            counts = [f"{outcomes.count(name)} {name}" for name in ("hit", "miss", "unscored") if name in outcomes]
            return EventText("Predictions scored", ", ".join(counts) or "none had been made")

        case "plans.proposed":
            proposed = _items(payload, "plans")
            return EventText(f"{len(proposed)} candidate plans proposed", "; ".join(map(_action, proposed)))
        case "plan.edited":
            edited = text.plan_text(Plan.model_validate(payload["plan"]))
            return EventText(f"Changed by {by}: {edited}", reason, "mark")
        case "round.opened":
            opened = Round.model_validate(payload)
            if opened.why == "renewed":
                return EventText("Investigated again", reason, "mark")
            return EventText(f"Round {opened.round} of voting opened: {ROUND_WORDS[opened.why]}", reason, "mark")
        case "evidence.cited":
            cited = text.counted(len(_items(payload, "evidence")), "observation")
            return EventText(f"The votes cite {cited}", tone="quiet")
        case "ballot.cast":
            ballot = SignedBallot.model_validate(payload).ballot
            choice, sure = ballot.judgement.choice, text.share(ballot.judgement.confidence)
            chosen = "abstains" if choice is None else text.plan_text(_plan(choice, plans))
            return EventText(f"{text.sentence(ballot.voter)}: {chosen} ({sure})", ballot.judgement.reason)
        case "ballot.rejected":
            rejected = Rejection.model_validate(payload)
            why = text.words(rejected.reason)
            return EventText(f"Ballot from {rejected.sender} rejected: {why}", rejected.detail, "bad")
        case "quorum.reached" | "quorum.failed":
            tally = Tally.model_validate(payload)
            if tally.certificate is None:
                return EventText("No decision: too few agents agree", tally.reason, "warn")
            digest, rule = tally.certificate.plan_digest, tally.certificate.rule
            agreed = _plan(digest, plans)
            return EventText(
                f"{len(tally.votes[digest])} of {rule.n} agents agree, {rule.required} needed",
                text.plan_text(agreed) if agreed else tally.reason,
                "good",
            )

        case "authorisation.decided":
            decided = Authorisation.model_validate(payload["authorisation"])
            title, tone = _DECISIONS[decided.decision]
            return EventText(title, f"{decided.rule}: {decided.reason}", tone)
        case "approval.requested":
            expires_at = ApprovalRequest.model_validate(payload).expires_at
            return EventText("Approval requested", f"Expires {text.date_time(expires_at)} UTC", "warn")
        case "approval.answered":
            answer = ApprovalAnswer.model_validate(payload).answer
            title = "Approval expired" if answer == "expired" else f"{text.sentence(answer)} by {by}"
            return EventText(title, reason, "good" if answer == "approved" else "warn")

        case "checks.registered":
            return EventText(f"{text.counted(len(_items(payload, 'checks')), 'check')} registered before acting")
        case "action.requested" | "rollback.requested":
            return EventText(f"{_noun(event)} requested: {_action(payload)}", reason, "mark")
        case "action.received" | "rollback.received":
            receipt = Receipt.model_validate(payload)
            return EventText(
                f"{_noun(event)} {ENDED_WORDS[receipt.ended]}: {text.action_text(receipt.action)}",
                receipt.detail,
                "good" if receipt.applied else "warn" if receipt.ended == "dry_run" else "bad",
            )
        case "action.refused" | "rollback.refused":
            return EventText(f"{_noun(event)} refused", reason, "bad")
        case "action.unknown" | "rollback.unknown":
            return EventText(f"{_noun(event)} outcome unknown", reason, "bad")
        case "check.judged":
            return _check_judged(CheckOutcome.model_validate(payload))

        case "update.published":
            update = Update.model_validate(payload)
            return EventText(f"Update for {text.words(update.audience)}: {update.subject}")
        case "impact.compared":
            ours, human = payload.get("ours_usd"), payload.get("human_usd")
            if not isinstance(ours, int | float) or not isinstance(human, int | float):
                return EventText("Customer cost compared")
            costs = f"Customer cost {text.usd(ours)}; modelled human on the same seed {text.usd(human)}"
            return EventText(costs, "Simulated")
        case "impact.assessed":
            return EventText("Cost assessed", Assessment.model_validate(payload).sentences()[0])
        case "costs.set":
            return EventText("Cost file read")
        case "postmortem.written":
            return EventText("Postmortem written")
        case "action_item.requested":
            return EventText(f"{event.actor} asked for a {payload['tracker']} issue", _string(payload, "text"))
        case "action_item.created":
            return EventText(f"{payload['tracker']} issue created", _string(payload, "url"), "good")
        case "action_item.refused":
            return EventText(f"No {payload['tracker']} issue was created", reason, "warn")
        case "outcome.remembered":
            remembered = Remembered.model_validate(payload)
            resolution = remembered.outcome.resolution or "nothing was done"
            return EventText(f"Outcome stored in memory: {remembered.proof}", resolution, "quiet")

        case "memory.corrected":
            correction = Correction.model_validate(payload)
            said = "nothing was wrong"
            if correction.cause is not None:
                said = f"{text.words(correction.cause.fault)} of {correction.cause.service}"
            return EventText(f"{by} corrected memory of {correction.incident_id}: {said}", reason, "mark")
        case "memory.forgotten":
            return EventText(f"{by} removed {_string(payload, 'incident_id')} from memory", reason, "mark")
        case "agents.reset":
            return EventText(f"{by} reset the agents", tone="mark")
        case "backtest.confirmed":
            return EventText(f"{by} confirmed the backtest {_string(payload, 'backtest')}", reason, "mark")
        case "kill_switch.thrown" | "trust.changed" | "fault.injected" | "agent.quarantined" | "agent.released":
            fields = ", ".join(f"{key} {value}" for key, value in payload.items() if key != "reason")
            title = text.sentence(event.kind.replace(".", " "))
            return EventText(title, ". ".join(part for part in (fields, reason) if part), "warn")


def _alert(payload: JsonObject, verb: str, tone: Tone) -> EventText:
    name, source = _string(payload, "name", "alert"), _string(payload, "source")
    title = " ".join(part for part in ("Alert", name, verb, f"({source})" if source else "") if part)
    details = (_string(payload, "service"), _string(payload, "reason", "summary"))
    return EventText(title, ": ".join(part for part in details if part), tone)


def _stage_finished(payload: JsonObject) -> EventText:
    stage = _string(payload, "stage")
    if error := _string(payload, "error"):
        return EventText(f"Stage {stage} failed and was skipped", error, "bad")
    wall, charged = payload.get("wall_ms"), payload.get("clock_seconds")
    parts = []
    if isinstance(wall, int | float):
        parts.append(f"computed in {text.milliseconds(wall)}")
    if isinstance(charged, int | float) and charged:
        parts.append(f"{text.duration(charged)} on the incident's clock")
    return EventText(f"Stage {stage} finished", ", ".join(parts), "quiet")


def _agent_ran(run: AgentRun) -> EventText:
    if run.error:
        return EventText(f"{text.sentence(run.agent)} failed", run.error, "bad")
    read = ", ".join(f"{count:,} {what}" for what, count in run.inputs.items() if count)
    sure = f", confidence {text.share(run.confidence)}" if run.confidence is not None else ""
    title = f"{text.sentence(run.agent)} ran in {text.milliseconds(run.duration_ms)}{sure}"
    return EventText(title, f"Read {read}" if read else "", "quiet")


def _predictions(event: Event, predictions: Sequence[Prediction]) -> EventText:
    """How many, and the most likely one with the time until then."""
    if not predictions:
        return EventText("No prediction made")
    first = max(predictions, key=lambda prediction: prediction.probability)
    within = f"within {text.time_between(event.occurred_at, first.by)} ({text.share(first.probability)})"
    return EventText(
        f"{text.counted(len(predictions), 'prediction')} made", f"If nobody acts: {prediction_words(first)} {within}"
    )


def _check_judged(outcome: CheckOutcome) -> EventText:
    noun, met, unmet = ("Guard", "held", "violated") if outcome.check.guard else ("Check", "met", "unmet")
    ended = met if outcome.met else unmet if outcome.seen else "not seen"
    return EventText(
        f"{noun} {ended}: {text.check_text(outcome.check)}", outcome.reason, "good" if outcome.met else "bad"
    )


def _ai_answers(answers: AiAnswers) -> EventText:
    told: list[str] = []
    if answers.severity is not None:
        told.append(f"severity {answers.severity.severity} ({_answered_by(answers, 'classify')})")
    if answers.pattern is not None:
        told.append(f"{answers.pattern.category or 'no known pattern'} ({_answered_by(answers, 'match')})")
    if answers.analysis is not None:
        told.append(f"suspected {_suspects(answers.analysis.suspicions)} ({_answered_by(answers, 'analyse')})")
    if answers.investigation is not None:
        suspects = _suspects(answers.investigation.suspicions)
        told.append(f"investigated {suspects} ({_answered_by(answers, 'investigate')})")
    for known, what, agent in (
        (answers.knowledge, "about such incidents", "diagnosis"),
        (answers.guidance, "on how to fix it", "resolution"),
    ):
        if known is not None:
            told.append(f"{_passages(known.passages)} {what} ({_answered_by(answers, 'ask', agent)})")
    if answers.similar:
        told.append(f"{_passages(answers.similar)} on similar incidents")
    if answers.draft is not None:
        told.append(f"a summary of how it ended ({_answered_by(answers, 'draft')})")
    if answers.remembered:
        told.append(f"stored in {answers.remembered} ({_answered_by(answers, 'remember')})")
    told += answers.guarded
    if answers.trouble:
        told.append(f"some could not be asked: {answers.trouble}")
        title = "Some AI services could not be asked; the response continues without them"
        return EventText(title, "; ".join(told), "warn")
    return EventText("AI services were asked in addition to local analysis", "; ".join(told), "quiet")


def _suspects(suspicions: Sequence[Suspicion]) -> str:
    return ", ".join(f"{each.service}: {text.words(each.fault)}" for each in suspicions) or "nothing"


def _passages(found: Sequence[Passage]) -> str:
    return text.counted(len(found), "passage")


def _answered_by(answers: AiAnswers, task: ReasoningTask, agent: str = "") -> str:
    """Which service answered. An answer computed locally is never attributed to AWS."""
    usage = answers.by(task, agent)
    if usage is None:
        return "not asked"
    if usage.service is None:
        return f"local, since {usage.fell_back}" if usage.fell_back else "local"
    cost = "unpriced" if usage.cost.usd is None else f"{usage.cost.usd:f} USD"
    return f"{usage.service} {usage.model} by {usage.provenance.source}, {usage.latency_ms:.0f} ms, {cost}"


def _noun(event: Event) -> str:
    """`Action` or `Rollback`."""
    return event.kind.partition(".")[0].capitalize()


def _action(payload: JsonValue) -> str:
    """The action of a plan or a request in words."""
    action = payload.get("action") if isinstance(payload, dict) else None
    return text.action_text(Action.model_validate(action) if action is not None else None)


def _plan(digest: Digest, plans: Sequence[Plan]) -> Plan | None:
    return next((plan for plan in plans if plan.digest == digest), None)


def _string(payload: JsonValue, *keys: str) -> str:
    """The first of these fields that holds text; empty if none does."""
    found = (payload.get(key) for key in keys) if isinstance(payload, dict) else ()
    return next((value for value in found if isinstance(value, str) and value), "")


def _items(payload: JsonObject, key: str) -> list[JsonValue]:
    value = payload.get(key)
    return value if isinstance(value, list) else []
