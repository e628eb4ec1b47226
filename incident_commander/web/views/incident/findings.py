"""The agents' findings as rows: hypotheses with their evidence, predictions and gaps."""

import math
from collections.abc import Sequence
from datetime import datetime
from typing import Literal

from incident_commander.core.base import Value
from incident_commander.core.diagnosis.findings import Defect, Evidence, Hypothesis, Prediction, PredictionOutcome
from incident_commander.core.record import IncidentRecord
from incident_commander.core.telemetry import Gap, MetricTrace
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.diagnosis_texts import changed_subject, changed_values, unconfirmed_title
from incident_commander.core.texts.messages import some_of
from incident_commander.core.texts.missing_data import most_important_first
from incident_commander.core.texts.reader_zone import local, zone_name
from incident_commander.core.texts.titles import capitalised_title
from incident_commander.core.texts.wording import one_line
from incident_commander.incidents.event_text.words import prediction_words

from ..local_times import Verbatim
from .sparklines import Sparkline, sparkline

LARGEST_RATIO = 100
"""The largest ratio of probabilities that is stated. The weights of the evidence are too rough for larger ones."""
_OUTCOMES = {"pending": "Not due yet", "hit": "Correct", "miss": "Incorrect", "unscored": "Not scored"}
_NO_REASON = "reason not known"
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
    """A prediction with its outcome."""

    text: str
    by: str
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


def hypothesis_rows(record: IncidentRecord, traces: Sequence[MetricTrace] = ()) -> tuple[HypothesisRow, ...]:
    """Return the ranked root causes, with plots of those `traces` that their evidence cites.

    The result is empty before the diagnosis.
    """
    diagnosis = record.diagnosis
    if diagnosis is None:
        return ()
    rows = [_hypothesis(hypothesis, hypothesis == diagnosis.cause, traces) for hypothesis in diagnosis.hypotheses]
    if cause := diagnosis.cause:
        title, probability = capitalised_title(diagnosis), text.share(cause.probability)
        fault = "" if cause.fault == "unknown" else rows[0].fault
        rows[0] = rows[0].updated({"title": title, "fault": fault, "probability_text": probability})
    elif rows and (place := diagnosis.place) and place.fault == "unknown":
        sure = {"probability": place.probability, "probability_text": text.share(place.probability)}
        rows[0] = rows[0].updated(sure)
    if rows and (lead := unconfirmed_title(diagnosis)):
        rows[0] = rows[0].updated({"title": lead[0].upper() + lead[1:]})
    return tuple(row.updated({"fault": "another reason"}) if _is_remainder(row, rows[0]) else row for row in rows)


def _is_remainder(row: HypothesisRow, first: HypothesisRow) -> bool:
    """Return whether a row stands for all other faults of the service whose fault the first row states."""
    return row is not first and row.service == first.service and row.fault == _NO_REASON


def _hypothesis(hypothesis: Hypothesis, leading: bool, traces: Sequence[MetricTrace]) -> HypothesisRow:
    return HypothesisRow(
        rank=hypothesis.rank,
        service=hypothesis.service,
        fault=_NO_REASON if hypothesis.fault == "unknown" else text.words(hypothesis.fault),
        change=hypothesis.change or "",
        probability=hypothesis.probability,
        probability_text="" if hypothesis.fault == "unknown" else text.share(hypothesis.probability),
        leading=leading,
        evidence=tuple(_evidence(item, traces) for item in hypothesis.evidence),
        against=tuple(_evidence(item, traces) for item in hypothesis.against),
        counts=f"{len(hypothesis.evidence)} for, {len(hypothesis.against)} against",
        defect=_defect(hypothesis.defect.updated({"affected": ()})) if hypothesis.defect else DefectRow(),
    )


def side_note_rows(record: IncidentRecord) -> tuple[DefectRow, ...]:
    """Return the defects that do not explain the alerts, the most severe first."""
    return tuple(map(_defect, record.diagnosis.side_notes)) if record.diagnosis else ()


def _defect(defect: Defect) -> DefectRow:
    places = {"in the cluster": defect.cluster, "in the account": defect.account, "on the host": defect.host}
    place = "".join(f" {where} {name}" for where, name in places.items() if name)
    others = some_of([name for name in defect.affected if name != defect.service], 4)
    since = f"{local(defect.since):%d %b %H:%M} {zone_name(defect.since)}"
    about = f"{defect.object[:1].upper()}{defect.object[1:]}{place}, since {since}."
    about += others and f" It affects {others}."
    return DefectRow(what=defect.what, about=about, fix=defect.fix, command=defect.command)


def _evidence(evidence: Evidence, traces: Sequence[MetricTrace]) -> EvidenceRow:
    return EvidenceRow(
        signal=text.signal_word(evidence.signal),
        what=evidence.what,
        at=time_with_zone(evidence.when),
        weight=_odds(evidence.weight),
        strength="strong" if abs(evidence.weight) >= 2.5 else "moderate" if abs(evidence.weight) >= 1 else "weak",
        kind=evidence.provenance.kind,
        source=evidence.provenance.source,
        plot=sparkline(evidence, traces),
    )


def time_with_zone(moment: datetime) -> str:
    """Format a time in the reader's time zone, such as `14:03:22 UTC`."""
    return f"{local(moment):%H:%M:%S} {zone_name(moment)}"


def _odds(weight: float) -> str:
    """Describe a log-odds weight in plain words."""
    return (
        f"This makes the cause {times_text(math.exp(min(abs(weight), 20)))} {'less' if weight < 0 else 'more'} likely."
    )


def times_text(ratio: float) -> str:
    """Format a ratio of probabilities, such as `9.56 times` or `over 100 times`."""
    return f"over {LARGEST_RATIO} times" if ratio > LARGEST_RATIO else f"{text.number(ratio)} times"


def changed_rows(record: IncidentRecord) -> tuple[ChangedRow, ...]:
    """Return the suspected services' other changed metrics, starting with the most pronounced change."""
    return tuple(
        ChangedRow(
            metric=one_line(each.metric),
            subject=one_line(changed_subject(each)),
            change=changed_values(each),
            help=one_line(each.help, 300),
        )
        for each in (record.diagnosis.also_changed if record.diagnosis else ())
    )


def prediction_rows(record: IncidentRecord) -> tuple[PredictionRow, ...]:
    """Return the predictions with their outcomes."""
    outcomes = {outcome.prediction: outcome for outcome in record.prediction_outcomes}
    return tuple(_prediction(prediction, outcomes.get(prediction.reference())) for prediction in record.predictions)


def _prediction(prediction: Prediction, outcome: PredictionOutcome | None) -> PredictionRow:
    state = outcome.outcome if outcome else "pending"
    row = PredictionRow(
        text=prediction_words(prediction),
        by=time_with_zone(prediction.by),
        probability_text=text.share(prediction.probability),
        cost=f"would cost {text.usd(prediction.usd_per_minute)} per minute"
        if prediction.usd_per_minute is not None
        else "",
        basis=prediction.basis,
        state=state,
        state_text=_OUTCOMES[state],
        reason=outcome.reason if outcome else "",
    )
    uncounted = {"state": "unscored", "state_text": "Already happening", "reason": ALREADY_TRUE}
    return row.updated(uncounted) if prediction.was_already_true else row


def gap_rows(record: IncidentRecord) -> tuple[GapRow, ...]:
    """Return the telemetry that could not be read during the last diagnosis or any later stage, failures first."""
    if record.newest_investigation.diagnosis:  # a source that an earlier investigation lacked may be connected by now
        record = record.newest_investigation
    gaps = list(record.diagnosis.shown_gaps) if record.diagnosis else []
    for event in record.of_kind("stage.finished"):
        found = event.payload.get("gaps")
        gaps.extend(Gap.model_validate(gap) for gap in (found if isinstance(found, list) else []))
    ordered = most_important_first(list(dict.fromkeys(gaps)))
    return tuple(GapRow(signal=text.signal_word(gap.signal), reason=gap.reason, remedy=gap.remedy) for gap in ordered)
