"""Collects the evidence for and against one claim of a recording when a viewer opens the claim."""

import math
from collections.abc import Iterable
from datetime import timedelta

from incident_commander.core.alert import Alert
from incident_commander.core.base import Value
from incident_commander.core.diagnosis.findings import Anomaly, Evidence, Hypothesis, Prediction
from incident_commander.core.fixes.ballot import SignedBallot
from incident_commander.core.fixes.plan import Check, Plan
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.reader_zone import format_local_time
from incident_commander.demo.replay.recording import Recording
from incident_commander.fixes.agents.plan_reason import describe_plan_reason

from ..charts import ChartView
from ..incident.findings import EvidenceRow, build_evidence_row, describe_prediction_interval
from .producers import ProducerRow, build_producer_row
from .traces import draw_claim_metric

MAX_CLAIM_ID_LENGTH = 40
"""The maximum length of a claim ID."""
_SHOWN_DIGEST = 12


class NoSuchClaim(LookupError):
    """Raised when a recording has no such claim. The message names the claim."""


class ObservationRow(EvidenceRow):
    """One observation for or against a claim, with its weight in figures.

    Attributes:
        log_odds: The amount that the observation adds to the natural log-odds of the claim.
        share: The weight as a percentage of the strongest weight.
        reference: The first characters of the digest that votes use to cite the observation.
    """

    service: str
    log_odds: float
    weight_text: str
    share: float
    reference: str


class FactRow(Value):
    name: str
    text: str


class EvidenceView(Value):
    """Everything that a recording contains about one claim.

    Attributes:
        balance: The total weight of the evidence for the claim and against it. It is empty if there is no weighted
            evidence.
        note: A caveat about the evidence, such as what is missing.
        chart: The metric that the claim refers to. It has no curves if there is no such metric in the recording.
    """

    facts: tuple[FactRow, ...] = ()
    pro: tuple[ObservationRow, ...] = ()
    contra: tuple[ObservationRow, ...] = ()
    balance: str = ""
    note: str = ""
    producer: ProducerRow = ProducerRow()
    chart: ChartView = ChartView()


def build_evidence_view(recording: Recording, claim: str) -> EvidenceView:
    """Collect the evidence for and against a claim.

    Raises:
        NoSuchClaim: The recording has no claim with this id.
    """
    record = recording.shown_record
    kind, _, which = claim.partition(".")
    if record is None or len(claim) > MAX_CLAIM_ID_LENGTH:
        raise NoSuchClaim(f"there is no claim {claim[:MAX_CLAIM_ID_LENGTH]!r} in this recording")
    try:
        view = _view(recording, record, kind, which)
    except (LookupError, StopIteration) as error:
        raise NoSuchClaim(f"there is no claim {claim!r} in this recording") from error
    return view.updated({"chart": view.chart.updated({"name": f"trace-{kind}-{which}"})})


def _view(recording: Recording, record: IncidentRecord, kind: str, which: str) -> EvidenceView:
    match kind:
        case "alert":
            return _alert(recording, record, _place(which))
        case "anomaly":
            return _anomaly(recording, record, record.anomalies[_place(which)])
        case "hypothesis":
            ranked = record.diagnosis.hypotheses if record.diagnosis else ()
            return _hypothesis(recording, next(each for each in ranked if each.rank == _place(which)))
        case "prediction":
            return _prediction(recording, record, record.predictions[_place(which)])
        case "plan":
            return _plan(recording, record.plans[_place(which)])
        case "ballot":
            return _ballot(recording, record, next(each for each in record.ballots if each.ballot.voter == which))
        case "check":
            return _check(recording, record, record.checks[_place(which)])
        case _:
            raise LookupError(kind)


def _place(which: str) -> int:
    if not (which.isascii() and which.isdigit()):
        raise LookupError(which)
    return int(which)


def _alert(recording: Recording, record: IncidentRecord, place: int) -> EvidenceView:
    event = record.of_kind("alert.grouped")[place]
    alert = Alert.model_validate(event.payload["alert"])
    said = [FactRow(name=text.format_as_label(name), text=value) for name, value in sorted(alert.annotations.items())]
    return EvidenceView(
        facts=(
            *said,
            FactRow(name="Received from", text=alert.source),
            FactRow(name="Severity", text=alert.severity),
            FactRow(name="Labels", text=", ".join(f"{name}={value}" for name, value in sorted(alert.labels.items()))),
            FactRow(name="Fingerprint", text=alert.fingerprint),
        ),
        note="The text of an alert is external data: it is shown as text and never executed.",
        producer=build_producer_row(recording, event.actor),
    )


def _anomaly(recording: Recording, record: IncidentRecord, anomaly: Anomaly) -> EvidenceView:
    of = (anomaly.service, anomaly.metric)
    moments = ((anomaly.onset, "onset"), (record.incident.opened_at, "first alert"))
    observed = (
        each
        for each in record.detection_evidence
        if each.service == anomaly.service and each.when == anomaly.onset and _names(each, anomaly)
    )
    return _add_observations(
        recording,
        EvidenceView(
            facts=(
                FactRow(name="Usual value", text=text.format_quantity(anomaly.baseline, anomaly.unit)),
                FactRow(name="Most extreme value", text=text.format_quantity(anomaly.observed, anomaly.unit)),
                FactRow(name="Abnormal since", text=format_local_time(anomaly.onset)),
                FactRow(name="When detected", text="still abnormal" if anomaly.ongoing else "back to normal"),
            ),
            producer=build_producer_row(recording, "detection"),
            chart=draw_claim_metric(recording, record, of, anomaly.baseline, "usual value", moments),
        ),
        observed,
    )


def _names(evidence: Evidence, anomaly: Anomaly) -> bool:
    """Return whether an observation refers to the anomaly's metric.

    This can be determined only from the text of the observation.
    """
    return text.mentions_metric(evidence.what, anomaly.metric, anomaly.service)


def _hypothesis(recording: Recording, hypothesis: Hypothesis) -> EvidenceView:
    view = EvidenceView(
        facts=(FactRow(name="Caused by", text=f"the change {hypothesis.change}"),) if hypothesis.change else (),
        producer=build_producer_row(recording, "diagnosis"),
    )
    return _add_observations(recording, view, (*hypothesis.evidence, *hypothesis.against))


def _prediction(recording: Recording, record: IncidentRecord, prediction: Prediction) -> EvidenceView:
    outcomes = {outcome.prediction: outcome for outcome in record.prediction_outcomes}
    outcome, receipt = outcomes.get(prediction.reference()), record.receipt
    facts = [
        FactRow(name="Computed from", text=prediction.basis),
        FactRow(
            name="Interval",
            text=describe_prediction_interval(prediction) or "None, because the prediction is not based on a trend",
        ),
    ]
    if prediction.usd_per_minute is not None:
        facts.append(
            FactRow(
                name="Cost if it happens",
                text=f"{text.format_usd(prediction.usd_per_minute)} a minute, at assumed prices",
            )
        )
    if outcome is not None:
        facts.append(FactRow(name="Result", text=outcome.reason))
    moments = [(record.incident.opened_at, "first alert"), (prediction.by, "predicted by")]
    if receipt is not None and receipt.applied:
        moments.append((receipt.received_at, "action"))
    return EvidenceView(
        facts=tuple(facts),
        note="The plot shows the incident with the fix. The prediction is checked against the same incident "
        "simulated with nobody responding.",
        producer=build_producer_row(recording, "prediction"),
        chart=draw_claim_metric(
            recording, record, (prediction.service, prediction.metric), prediction.threshold, "threshold", moments
        ),
    )


def _plan(recording: Recording, plan: Plan) -> EvidenceView:
    checks = (
        FactRow(name=f"Check {place}", text=text.describe_check_condition(each))
        for place, each in enumerate(plan.checks, 1)
    )
    return EvidenceView(
        facts=(
            FactRow(
                name="Reason", text=describe_plan_reason(plan, recording.record.diagnosis if recording.record else None)
            ),
            FactRow(name="Undo", text=text.describe_action(plan.undo) if plan.undo else "cannot be undone"),
            *checks,
            FactRow(name="SHA-256 of the plan", text=plan.digest),
        ),
        producer=build_producer_row(recording, "resolution"),
    )


def _ballot(recording: Recording, record: IncidentRecord, signed: SignedBallot) -> EvidenceView:
    ballot, judgement = signed.ballot, signed.ballot.judgement
    known = {each.reference(): each for each in _told(record)}
    cited = [known[reference] for reference in judgement.evidence if reference in known]
    unknown = len(judgement.evidence) - len(cited)
    influence = text.describe_model_influence(judgement, lambda plan: text.describe_plan(record.plan(plan)))
    view = EvidenceView(
        facts=(
            FactRow(name="Cast", text=f"{format_local_time(ballot.cast_at)} in round {ballot.round}"),
            FactRow(name="Valid until", text=format_local_time(ballot.expires_at)),
            FactRow(name="Language models that influenced it", text=influence or "none"),
            FactRow(name="Signature", text=signed.signature),
        ),
        note=(
            f"This vote cites {text.format_count(unknown, 'more observation')}, "
            "for which the ledger stores only hashes."
        )
        if unknown
        else "",
        producer=build_producer_row(recording, ballot.voter),
    )
    return _add_observations(recording, view, cited)


def _told(record: IncidentRecord) -> tuple[Evidence, ...]:
    """Return all observations whose text is stored in the ledger."""
    causes = record.diagnosis.hypotheses if record.diagnosis else ()
    weighed = (each for cause in causes for each in (*cause.evidence, *cause.against))
    return (*record.cited_evidence, *record.detection_evidence, *weighed)


def _check(recording: Recording, record: IncidentRecord, check: Check) -> EvidenceView:
    outcome = next((each for each in record.check_outcomes if each.check == check), None)
    receipt = record.receipt
    facts = [FactRow(name="Kind", text="Must not get worse" if check.guard else "Must improve")]
    moments = [(record.incident.opened_at, "first alert")]
    if receipt is not None:
        moments += [(receipt.received_at, "action"), (receipt.completed_at, "action finished")]
        deadline = receipt.completed_at + timedelta(seconds=check.deadline_seconds)
        facts.append(FactRow(name="Deadline", text=format_local_time(deadline)))
    if outcome is not None:
        moments.append((outcome.judged_at, "checked"))
        facts.append(FactRow(name="Checked", text=f"{format_local_time(outcome.judged_at)}: {outcome.reason}"))
    return EvidenceView(
        facts=tuple(facts),
        producer=build_producer_row(recording, "verification"),
        chart=draw_claim_metric(
            recording, record, (check.service, check.metric), check.threshold, f"must be {check.direction}", moments
        ),
    )


def _add_observations(recording: Recording, view: EvidenceView, evidence: Iterable[Evidence]) -> EvidenceView:
    """Add observations to the view, strongest first."""
    ranked = sorted(evidence, key=lambda observation: -abs(observation.weight))
    rows = [_observation(observation, recording, abs(ranked[0].weight) or 1.0) for observation in ranked]
    pro = [row for row in rows if row.log_odds >= 0]
    contra = [row for row in rows if row.log_odds < 0]
    return view.model_copy(update={"pro": tuple(pro), "contra": tuple(contra), "balance": _balance(pro, contra)})


def _balance(pro: list[ObservationRow], contra: list[ObservationRow]) -> str:
    supporting, against = (math.fsum(row.log_odds for row in rows) for rows in (pro, contra))
    if pro and contra:
        return f"{supporting + against:+.2f} ({supporting:+.2f} for, {against:+.2f} against)"
    return f"{supporting:+.2f}, all in favour" if pro else f"{against:+.2f}, all against" if contra else ""


def _observation(evidence: Evidence, recording: Recording, heaviest: float) -> ObservationRow:
    return ObservationRow(
        **dict(build_evidence_row(evidence, recording.traces)),
        service=evidence.service or "",
        log_odds=evidence.weight,
        weight_text=f"{evidence.weight:+.2f}",
        share=round(100 * abs(evidence.weight) / heaviest, 1),
        reference=evidence.reference()[:_SHOWN_DIGEST],
    )
