"""Writes the postmortem of an incident in Markdown, from its ledger events only. It blames nobody."""

import re
from collections.abc import Iterator, Sequence
from datetime import timedelta

from ..actions.catalogue import load_catalogue
from ..analysis.words import amount
from ..domain.base import Digest
from ..domain.event import Event, EventKind
from ..domain.findings import Evidence, Hypothesis
from ..domain.incident import Incident
from ..domain.plan import Action, Check, Receipt
from ..domain.record import IncidentRecord
from ..domain.texts import wording as text
from ..domain.texts.fault_texts import fault_text
from .event_text import ENDED_WORDS, cause_words, event_text
from .updates import impact_now, minutes, one_line

_SHOWN_EVIDENCE = 6
_SHOWN_ROWS = 600
_SHOWN_BALLOTS = 30
_SHOWN: tuple[EventKind, ...] = (
    "incident.opened", "incident.status_changed", "incident.taken", "incident.released",
    "incident.noted", "incident.edited", "hint.given", "order.given",
    "alert.grouped", "alert.acknowledged", "alert.resolved", "alert.expired",
    "diagnosis.made", "plans.proposed", "plan.edited", "round.opened", "quorum.reached", "quorum.failed",
    "authorisation.decided", "approval.requested", "approval.answered",
    "action.requested", "action.received", "action.refused", "action.unknown", "check.judged",
    "rollback.requested", "rollback.received", "rollback.refused", "rollback.unknown",
)  # fmt: skip
"""The events in the timeline."""
_REPEATED: tuple[EventKind, ...] = (
    "diagnosis.made", "plans.proposed", "round.opened", "quorum.reached", "quorum.failed",
)  # fmt: skip


def postmortem(incident: Incident, events: Sequence[Event]) -> str:
    """Write the postmortem: what happened, why, what was done, the action items, and the votes.

    It is built from the ledger's events only; a section without events says so. Markdown and HTML in external text are
    escaped and have no effect.
    """
    record = IncidentRecord(incident, tuple(events))
    parts = [
        f"# {plain(incident.title)}",
        *confidentiality(record),
        "## Summary\n\n" + _summary(record),
        "## Impact\n\n" + _impact(record),
        "## Timeline\n\n" + _timeline(record),
        "## Root cause\n\n" + root_cause(record),
        "## What was done\n\n" + what_was_done(record),
        "## What went well, and what did not\n\n" + _reflection(record),
        "## Action items\n\n" + follow_ups(record),
        "## Votes\n\n" + _votes(record),
        "## Checks\n\n" + how_checks_ended(record),
        "## Predictions\n\n" + _predictions(record),
    ]
    return "\n\n".join(parts) + "\n"


def confidentiality(record: IncidentRecord) -> Iterator[str]:
    """A quoted paragraph on what must not be published, if the cause requires one."""
    cause = record.diagnosis.cause if record.diagnosis else None
    if cause is not None and fault_text(cause.fault).withheld:
        yield f"> {fault_text(cause.fault).withheld}"


def plain(words: str, longest: int = 300) -> str:
    """External text on one line, with all Markdown and HTML characters escaped."""
    escaped = one_line(words, longest).replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;")
    return re.sub(r"([\\`*\[\]|~]|(?<!\w)_|_(?!\w)|^[#+\-=])", r"\\\1", escaped)


def _cause(hypothesis: Hypothesis) -> str:
    return plain(cause_words(hypothesis))


def _summary(record: IncidentRecord) -> str:
    incident, diagnosis = record.incident, record.diagnosis
    cause = diagnosis.cause if diagnosis else None
    lasted = (
        f"It lasted {minutes((incident.ended_at - incident.began_at).total_seconds())}"
        if incident.ended_at is not None
        else "It has not ended"
    )
    if incident.ended_at is not None and any(
        event.payload.get("from") in ("resolved", "closed") and event.payload["to"] == "open"
        for event in record.of_kind("incident.status_changed")
    ):
        lasted += ", including the time until it was reopened,"
    clock = "simulated time of a practice run" if incident.clock == "simulated" else "UTC, wall clock"
    named = f"{diagnosis.verdict} cause: {_cause(cause)}" if diagnosis and cause else "no cause is confirmed or likely"
    return (
        f"It began at {text.date_time(incident.began_at)}. "
        f"{lasted} and is **{text.words(incident.status)}**: {end_reason(record)}. {_from_onset(record)}"
        f"Severity {incident.severity}; {named}.\n\n"
        f"*Incident {plain(incident.id, 100)}. Times are in {clock}. "
        "This postmortem is blameless: it asks what in the system allowed the incident, not who.*"
    )


def _from_onset(record: IncidentRecord) -> str:
    """The duration as the metrics count it, if the trouble began before its first alert."""
    incident, comparison = record.incident, record.comparison
    onset = incident.began_at
    if assessed := record.assessment:
        onset = assessed.began_at
    elif comparison is not None and comparison.mttd_seconds is not None:
        onset = incident.opened_at - timedelta(seconds=comparison.mttd_seconds)
    if incident.ended_at is None or onset >= incident.began_at:
        return ""
    return (
        f"The trouble began before the first alert, at {text.date_time(onset)}, which is "
        f"{text.duration((incident.ended_at - onset).total_seconds())} before the end. "
    )


def end_reason(record: IncidentRecord) -> str:
    """Why the incident has its current status."""
    return plain(record.status_reason) or "its status never changed"


def _impact(record: IncidentRecord) -> str:
    felt, compared = impact_now(record.events), record.comparison
    services = ", ".join(f"`{_code(service)}`" for service in record.incident.services) or "none"
    lines = [f"- Services that alerted: {services}"]
    if assessed := record.assessment:
        if record.incident.ended_at is None:
            lines.append("- These figures are those from before it was reopened.")
        lines.extend(f"- {plain(sentence, 1000)}" for sentence in assessed.sentences())
    elif felt is None:
        lines.append("- What customers felt was not measured.")
    if felt is not None:
        lines.append(
            f"- {felt.failed_share:.1%} of {felt.requests_per_second:.0f} customer requests a second failed or were "
            "too slow when it was diagnosed."
        )
        if felt.usd_per_minute is not None:
            basis = f"{felt.provenance.kind}, {plain(felt.provenance.source)}"
            lines.append(f"- That cost {felt.usd_per_minute:.2f} USD a minute ({basis}).")
    if compared is not None:
        lines.append(
            f"- Cost to customers in the practice run: {compared.ours_usd:.2f} USD with this response, "
            f"{compared.human_usd:.2f} USD with the modelled human, {compared.nobody_usd:.2f} USD without a response "
            "(all simulated)."
        )
    return "\n".join(lines)


def _code(words: str) -> str:
    return one_line(words, 100).replace("`", "'")


def _timeline(record: IncidentRecord) -> str:
    """The events in the order of time. What a later investigation finds again is left out."""
    rows: list[str] = []
    newest: dict[str, str] = {}
    for event in sorted(record.of_kind(*_SHOWN), key=lambda each: each.occurred_at):
        line = event_text(event, record.all_plans).line
        if event.kind not in _REPEATED or newest.get(event.kind) != line:
            said = plain(line, 4100 if event.kind == "incident.noted" else 220)
            rows.append(f"| {text.date_time(event.occurred_at)} | {plain(event.actor, 60)} | {said} |")
        newest[event.kind] = line
    if not rows:
        return "There are no events."
    if (left_out := len(rows) - _SHOWN_ROWS) > 0:
        rows[_SHOWN_ROWS // 2 : -_SHOWN_ROWS // 2] = [f"| | | {left_out:,} more events are in the ledger. |"]
    return "\n".join(["| time | who | what |", "|---|---|---|", *rows])


def root_cause(record: IncidentRecord) -> str:
    """The verdict, the leading hypotheses with evidence for and against, and the missing telemetry."""
    diagnosis = record.diagnosis
    if diagnosis is None:
        return "No diagnosis was made."
    lines = [f"Verdict: **{diagnosis.verdict}**."]
    if not diagnosis.hypotheses:
        lines.append("No data points to a cause.")
    for hypothesis in diagnosis.hypotheses[:2]:
        change = f", by the change `{_code(hypothesis.change)}`" if hypothesis.change else ""
        lines.append(f"\n{hypothesis.rank}. {_cause(hypothesis)}{change}, probability {hypothesis.probability:.0%}\n")
        lines.extend(_evidence("for", hypothesis.evidence))
        lines.extend(_evidence("against", hypothesis.against))
    lines.extend(f"- Missing data: {plain(gap.reason)} ({plain(gap.remedy)})" for gap in diagnosis.gaps)
    return "\n".join(lines)


def _evidence(side: str, evidence: Sequence[Evidence]) -> list[str]:
    return [
        f"   - {side}: {plain(each.what)} ({each.signal}, weight {each.weight:+.1f})"
        for each in evidence[:_SHOWN_EVIDENCE]
    ]


def what_was_done(record: IncidentRecord) -> str:
    """The actions of earlier investigations, then the newest certified plan and its outcome."""
    earlier = record.events[: len(record.events) - len(record.newest_investigation.events)]
    lines = [
        f"- {text.date_time(event.occurred_at)}: {plain(event_text(event).line)}"
        for event in earlier
        if event.kind in ("action.received", "action.unknown", "rollback.received", "rollback.unknown")
    ]
    if not lines:
        return _newest_plan(record)
    return "\n".join([*lines, "", "In the last investigation:", "", _newest_plan(record.newest_investigation)])


def _newest_plan(record: IncidentRecord) -> str:
    plan, receipt = record.chosen, record.receipt
    if plan is None:
        return "No plan was certified, so nothing was done."
    if plan.action is None:
        return "The voters decided to do nothing and to notify a person."
    lines = [f"- Plan: {plain(_action(plan.action))}. {plain(plan.rationale, 500)}"]
    if receipt is None:
        lines.append(_without_receipt(record))
    elif receipt.applied:
        lines.append(f"- Carried out once, completed at {receipt.completed_at:%H:%M:%S}: {plain(receipt.detail)}")
    else:
        lines.append(f"- {ENDED_WORDS[receipt.ended].capitalize()}: {plain(receipt.detail)}")
    received = record.latest("rollback.received")
    if received is not None:
        undone = Receipt.model_validate(received.payload)
        lines.append(
            f"- Rolled back at {undone.completed_at:%H:%M:%S}: {plain(_action(undone.action))}"
            if undone.applied
            else f"- Not rolled back, {ENDED_WORDS[undone.ended]}: {plain(undone.detail)}"
        )
    for event in record.of_kind("rollback.refused", "rollback.unknown"):
        what = "Not rolled back" if event.kind == "rollback.refused" else "Not known whether it was rolled back"
        lines.append(f"- {what}: {plain(str(event.payload['reason']))}")
    return "\n".join(lines)


def _without_receipt(record: IncidentRecord) -> str:
    event = record.latest("action.refused", "action.unknown")
    if event is None:
        return "- It was not carried out."
    why = plain(str(event.payload["reason"]))
    if event.kind == "action.unknown":
        return f"- It is not known whether it was carried out: {why}"
    return f"- It was not carried out: {why}."


def _votes(record: IncidentRecord) -> str:
    if not record.all_ballots:
        return "No ballot was cast."
    ballots, rows = record.all_ballots, ["| round | voter | chose | confidence | because |", "|---|---|---|---|---|"]
    if len(ballots) > _SHOWN_BALLOTS:
        rows.insert(0, f"The last {_SHOWN_BALLOTS} of {len(ballots):,} votes:\n")
    for signed in ballots[-_SHOWN_BALLOTS:]:
        judgement = signed.ballot.judgement
        chose = "abstained" if judgement.choice is None else _plan(record, judgement.choice)
        influence = text.heard_text(judgement, lambda digest: _plan(record, digest))
        rows.append(
            f"| {signed.ballot.round} | {signed.ballot.voter} | {plain(chose)} | {judgement.confidence:.0%} | "
            f"{plain(judgement.reason, 160)}{influence and f'; {plain(influence)}'} |"
        )
    return "\n".join(rows) + (f"\n\n{_capitalised(plain(record.tally.reason))}." if record.tally else "")


def _plan(record: IncidentRecord, digest: Digest) -> str:
    return text.plan_text(record.plan(digest))


def how_checks_ended(record: IncidentRecord) -> str:
    """Each check that was registered before the action, with its result."""
    if not record.checks:
        return "None were registered, as nothing was done."
    outcomes = {outcome.check: outcome for outcome in record.check_outcomes}
    lines = []
    for check in record.checks:
        outcome = outcomes.get(check)
        result = (
            "not judged" if outcome is None else f"{'met' if outcome.met else '**unmet**'}: {plain(outcome.reason)}"
        )
        lines.append(f"- {plain(_check(check))}: {result}")
    return "\n".join(lines)


def _action(action: Action) -> str:
    """Describe an action, for example `scale out search (factor 2)`."""
    arguments = ", ".join(
        f"{key} {value:g}" if isinstance(value, float) else f"{key} {one_line(str(value), 60)}"
        for key, value in sorted(action.arguments.items())
    )
    return f"{load_catalogue()[action.name].word} {plain(action.target)}" + (f" ({arguments})" if arguments else "")


def _check(check: Check) -> str:
    """Describe a check, for example `latency_p99_ms of search below 120 within 9 min, for 60 s`."""
    what = f"{plain(check.metric)} of {plain(check.service)} {check.direction} {amount(check.threshold, '')}"
    if check.guard:
        return f"{what} throughout {minutes(check.deadline_seconds)} (must not get worse)"
    return f"{what} within {minutes(check.deadline_seconds)}, for {minutes(check.hold_seconds)}"


def _predictions(record: IncidentRecord) -> str:
    outcomes = {each.prediction: each for each in record.prediction_outcomes}
    lines = []
    for prediction in record.predictions:
        outcome = outcomes.get(prediction.reference())
        came = "not scored" if outcome is None else f"{outcome.outcome} ({plain(outcome.reason)})"
        lines.append(
            f"- {plain(prediction.metric)} of {plain(prediction.service)} {prediction.direction} "
            f"{prediction.threshold:.4g} {plain(prediction.unit)} by {prediction.by:%H:%M:%S}, "
            f"probability {prediction.probability:.0%}: {came}"
        )
    return "\n".join(lines) or "None were made."


def _reflection(record: IncidentRecord) -> str:
    well, badly = [], []
    diagnosis, outcomes = record.diagnosis, record.check_outcomes
    if diagnosis is not None and diagnosis.cause is not None:
        well.append(f"a {diagnosis.verdict} cause was found")
    else:
        badly.append("the cause stayed inconclusive")
    if taken := record.of_kind("incident.taken"):
        well.append(
            f"a person took it {text.time_between(record.incident.opened_at, taken[0].occurred_at)} after it opened"
        )
    if record.latest("quorum.reached"):
        well.append("the voters agreed on a plan")
    if record.latest("quorum.failed"):
        badly.append("the voters did not agree")
    if outcomes and all(outcome.met for outcome in outcomes):
        well.append(f"all {len(outcomes)} checks were met")
    badly.extend(f"unmet: {plain(outcome.reason)}" for outcome in outcomes if not outcome.met)
    badly.extend(
        f"agent {plain(str(event.payload['agent']), 40)} failed: {plain(str(event.payload['error']))}"
        for event in record.of_kind("agent.ran")
        if event.payload.get("error")
    )
    misses = sum(outcome.outcome == "miss" for outcome in record.prediction_outcomes)
    if misses:
        badly.append(f"{text.counted(misses, 'prediction')} did not come true")
    if diagnosis is not None:
        badly.extend(f"missing data: {plain(gap.reason)}" for gap in diagnosis.gaps)
    return f"### Went well\n\n{_listed(well)}\n\n### Did not go well\n\n{_listed(badly)}"


def _listed(points: Sequence[str]) -> str:
    return "\n".join(f"- {_capitalised(each)}" for each in dict.fromkeys(points)) or "The ledger shows nothing."


def _capitalised(words: str) -> str:
    return words[:1].upper() + words[1:]


def follow_ups(record: IncidentRecord) -> str:
    """The open tasks after an incident, as a Markdown list."""
    diagnosis, status = record.diagnosis, record.incident.status
    lines: list[str] = []
    if diagnosis is not None:
        lines.extend(
            f"- [ ] Missing {gap.signal}: {plain(gap.remedy)}" for gap in diagnosis.gaps if gap.signal != "impact"
        )
        if diagnosis.next_question:
            lines.append(f"- [ ] Answer: {plain(diagnosis.next_question)}")
        cause = diagnosis.cause
        if cause is not None and status == "resolved":
            lines.append(f"- [ ] Fix the {_cause(cause)} permanently: the action relieved only its symptoms.")
        if cause is not None:
            lines.extend(f"- [ ] {each}" for each in fault_text(cause.fault).follow_ups)
    if status == "escalated":
        lines.append(f"- [ ] A person takes over: {plain(record.status_reason)}")
    return "\n".join(lines) or "- None."
