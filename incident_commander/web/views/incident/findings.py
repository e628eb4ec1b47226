"""The agents' findings as rows: hypotheses with their evidence, predictions and gaps."""

import math
from collections.abc import Sequence
from typing import Literal

from incident_commander.core.base import Value
from incident_commander.core.diagnosis.findings import Defect, Evidence, Hypothesis, Prediction, PredictionOutcome
from incident_commander.core.record import IncidentRecord
from incident_commander.core.story.obstacles import was_overtaken
from incident_commander.core.telemetry import Gap, MetricTrace
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.diagnosis_texts import (
    describe_metric_subject,
    describe_value_change,
    find_lead_title,
)
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.texts.missing_data import sort_gaps_by_importance
from incident_commander.core.texts.reader_zone import convert_to_reader_zone, format_local_time, format_zone_name
from incident_commander.core.texts.titles import format_capitalised_title
from incident_commander.incidents.event_text.words import describe_prediction

from ..local_times import Verbatim
from .sparklines import Sparkline, draw_sparkline

MAX_STATED_RATIO = 100
"""The largest ratio of probabilities that is stated. The weights of the evidence are too rough for larger ones."""
_OUTCOMES = {"pending": "Not due yet", "hit": "Correct", "miss": "Incorrect", "unscored": "Not scored"}
_NO_REASON = "reason not known"
_MOVED_FILES = {"sandbox/assumptions.toml": "demo/simulator/assumptions.toml"}
"""The current paths of the files that stored evidence cites by an earlier path."""
ALREADY_TRUE = "The metric had already crossed this threshold, so the prediction is not counted."


class EvidenceRow(Value):
    """One observation for or against a hypothesis."""

    signal: str
    what: str
    at: str
    weight: str
    strength: str
    kind: str
    source: str
    plot: Sparkline = Sparkline()


class DefectRow(Value):
    """A defect in a Kubernetes cluster, an AWS account or a host, and its fix.

    `about` says where the defect is, when it began and what it affects.
    """

    what: str = ""
    about: str = ""
    fix: str = ""
    command: Verbatim = ""


class HypothesisRow(Value):
    """One possible root cause. Its evidence describes its `defect` and the services that the defect affects.

    Only the cause of the diagnosis, or else its lead, has a `title`, which is shown instead of `service` and `fault`.
    """

    rank: int
    title: str = ""
    service: str
    fault: str
    change: str
    probability: float
    probability_text: str
    leading: bool
    evidence: tuple[EvidenceRow, ...]
    against: tuple[EvidenceRow, ...]
    counts: str
    defect: DefectRow = DefectRow()


class ChangedRow(Value):
    """A metric that changed when the problem began. `subject` is its service and instance."""

    metric: str
    subject: str
    change: str
    help: str


class PredictionRow(Value):
    """A prediction with its outcome. `interval` says when it is likely to come true, if a trend was extrapolated."""

    text: str
    by: str
    interval: str
    probability_text: str
    cost: str
    basis: str
    state: Literal["hit", "miss", "unscored", "pending"]
    state_text: str
    reason: str


class GapRow(Value):
    """Telemetry that the investigation could not read."""

    signal: str
    reason: str
    remedy: str


def build_hypothesis_rows(record: IncidentRecord, traces: Sequence[MetricTrace] = ()) -> tuple[HypothesisRow, ...]:
    """Return the ranked root causes, with plots of those `traces` that their evidence cites.

    The result is empty before the diagnosis.
    """
    diagnosis = record.diagnosis
    if diagnosis is None:
        return ()
    rows = [_hypothesis(hypothesis, hypothesis == diagnosis.cause, traces) for hypothesis in diagnosis.hypotheses]
    if was_overtaken(record, "diagnosis.made"):
        rows = [row.updated({"defect": row.defect.updated({"fix": "", "command": ""})}) for row in rows]
    if cause := diagnosis.cause:
        title, probability = format_capitalised_title(diagnosis), text.format_probability(cause.probability)
        fault = "" if cause.fault == "unknown" else rows[0].fault
        rows[0] = rows[0].updated({"title": title, "fault": fault, "probability_text": probability})
    elif rows and (place := diagnosis.place) and place.fault == "unknown":
        sure = {"probability": place.probability, "probability_text": text.format_probability(place.probability)}
        rows[0] = rows[0].updated(sure)
    if rows and (lead := find_lead_title(diagnosis)):
        rows[0] = rows[0].updated({"title": lead[0].upper() + lead[1:]})
    return tuple(row.updated({"fault": "another reason"}) if _is_remainder(row, rows[0]) else row for row in rows)


def _is_remainder(row: HypothesisRow, first: HypothesisRow) -> bool:
    """Return whether a row stands for all other faults of the service whose fault the first row states."""
    return row is not first and row.service == first.service and row.fault == _NO_REASON


def _hypothesis(hypothesis: Hypothesis, leading: bool, traces: Sequence[MetricTrace]) -> HypothesisRow:
    return HypothesisRow(
        rank=hypothesis.rank,
        service=hypothesis.service,
        fault=_NO_REASON if hypothesis.fault == "unknown" else text.format_identifier(hypothesis.fault),
        change=hypothesis.change or "",
        probability=hypothesis.probability,
        probability_text="" if hypothesis.fault == "unknown" else text.format_probability(hypothesis.probability),
        leading=leading,
        evidence=tuple(build_evidence_row(item, traces) for item in hypothesis.evidence),
        against=tuple(build_evidence_row(item, traces) for item in hypothesis.against),
        counts=f"{len(hypothesis.evidence)} for, {len(hypothesis.against)} against",
        defect=_defect(hypothesis.defect.updated({"affected": ()})) if hypothesis.defect else DefectRow(),
    )


def build_side_note_rows(record: IncidentRecord) -> tuple[DefectRow, ...]:
    """Return the defects that do not explain the alerts, the most severe first."""
    return tuple(map(_defect, record.diagnosis.side_notes)) if record.diagnosis else ()


def _defect(defect: Defect) -> DefectRow:
    places = {"in the cluster": defect.cluster, "in the account": defect.account, "on the host": defect.host}
    place = "".join(f" {where} {name}" for where, name in places.items() if name)
    others = format_shortened_list([name for name in defect.affected if name != defect.service], 4)
    since = f"{convert_to_reader_zone(defect.since):%d %b %H:%M} {format_zone_name(defect.since)}"
    about = f"{defect.object[:1].upper()}{defect.object[1:]}{place}, since {since}."
    about += others and f" It affects {others}."
    return DefectRow(what=defect.what, about=about, fix=defect.fix, command=defect.command)


def build_evidence_row(evidence: Evidence, traces: Sequence[MetricTrace]) -> EvidenceRow:
    """Return the row of an observation, with a plot if it cites one of the `traces`."""
    return EvidenceRow(
        signal=text.format_signal_name(evidence.signal),
        what=evidence.what,
        at=format_local_time(evidence.when),
        weight=_odds(evidence.weight),
        strength="strong" if abs(evidence.weight) >= 2.5 else "moderate" if abs(evidence.weight) >= 1 else "weak",
        kind=evidence.provenance.kind,
        source=_MOVED_FILES.get(evidence.provenance.source, evidence.provenance.source),
        plot=draw_sparkline(evidence, traces),
    )


def _odds(weight: float) -> str:
    """Describe a log-odds weight in plain words."""
    return (
        f"This makes the cause {format_probability_ratio(math.exp(min(abs(weight), 20)))} "
        f"{'less' if weight < 0 else 'more'} likely."
    )


def format_probability_ratio(ratio: float) -> str:
    """Format a ratio of probabilities, such as `9.56 times` or `over 100 times`."""
    return f"over {MAX_STATED_RATIO} times" if ratio > MAX_STATED_RATIO else f"{text.format_number(ratio)} times"


def build_changed_metric_rows(record: IncidentRecord) -> tuple[ChangedRow, ...]:
    """Return the suspected services' other changed metrics, starting with the most pronounced change."""
    return tuple(
        ChangedRow(
            metric=text.format_as_one_line(each.metric),
            subject=text.format_as_one_line(describe_metric_subject(each)),
            change=describe_value_change(each),
            help=text.format_as_one_line(each.help, 300),
        )
        for each in (record.diagnosis.also_changed if record.diagnosis else ())
    )


def build_prediction_rows(record: IncidentRecord) -> tuple[PredictionRow, ...]:
    """Return the predictions with their outcomes."""
    outcomes = {outcome.prediction: outcome for outcome in record.prediction_outcomes}
    return tuple(_prediction(prediction, outcomes.get(prediction.reference())) for prediction in record.predictions)


def _prediction(prediction: Prediction, outcome: PredictionOutcome | None) -> PredictionRow:
    state = outcome.outcome if outcome else "pending"
    row = PredictionRow(
        text=describe_prediction(prediction),
        by=format_local_time(prediction.by),
        interval=describe_prediction_interval(prediction),
        probability_text=text.format_probability(prediction.probability),
        cost=f"would cost {text.format_usd(prediction.usd_per_minute)} per minute"
        if prediction.usd_per_minute is not None
        else "",
        basis=prediction.basis,
        state=state,
        state_text=_OUTCOMES[state],
        reason=outcome.reason if outcome else "",
    )
    uncounted = {"state": "unscored", "state_text": "Already happening", "reason": ALREADY_TRUE}
    return row.updated(uncounted) if prediction.was_already_true else row


def describe_prediction_interval(prediction: Prediction) -> str:
    """Describe the 80% interval for when a prediction will come true.

    Return an empty string if no trend was extrapolated.
    """
    if prediction.earliest is None:
        return ""
    earliest, latest = format_local_time(prediction.earliest), prediction.latest
    when = f"between {earliest} and {format_local_time(latest)}" if latest else f"after {earliest} or never"
    return f"80% likely {when}"


def build_gap_rows(record: IncidentRecord) -> tuple[GapRow, ...]:
    """Return the telemetry that could not be read during the last diagnosis or any later stage, failures first."""
    if record.newest_analysis.diagnosis:  # a source that an earlier investigation lacked may be connected by now
        record = record.newest_analysis
    gaps = list(record.diagnosis.shown_gaps) if record.diagnosis else []
    for event in record.of_kind("stage.finished"):
        found = event.payload.get("gaps")
        gaps.extend(Gap.model_validate(gap) for gap in (found if isinstance(found, list) else []))
    ordered = sort_gaps_by_importance(list(dict.fromkeys(gaps)))
    return tuple(
        GapRow(signal=text.format_signal_name(gap.signal), reason=gap.reason, remedy=gap.remedy) for gap in ordered
    )
