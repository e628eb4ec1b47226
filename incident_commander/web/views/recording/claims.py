"""The claims that a recorded response made in each stage. The `evidence` module collects their evidence."""

from collections.abc import Iterator
from typing import Literal

from incident_commander.core.base import Value
from incident_commander.core.diagnosis.findings import Anomaly
from incident_commander.core.incident import Stage
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.reader_zone import convert_to_reader_zone, format_local_time, format_zone_name
from incident_commander.incidents.event_text import describe_ledger_event

from ..incident.decision import check_rows
from ..incident.findings import build_prediction_rows
from ..vote.model import STANCE_WORDS, Stance
from ..vote.plans import build_plan_rows
from ..vote.rounds import build_vote
from .cause_names import format_cause_heading

ClaimState = Literal["", "leading", "met", "unmet", "hit", "miss", "unscored", Stance]


class ClaimRow(Value):
    """One claim; its `id` is used to request the evidence.

    Attributes:
        figure: The number that belongs to the claim, as text. It is empty if the claim has no number.
        figure_name: What that number measures.
        share: The same number as a fraction in [0, 1], for drawing. It is negative if there is no number.
        opens: A summary of what the viewer sees by expanding the claim, for example `8 for, 1 against`.
    """

    id: str
    text: str
    detail: str = ""
    figure: str = ""
    figure_name: str = ""
    share: float = -1
    state: ClaimState = ""
    state_text: str = ""
    opens: str = ""


def build_alert_claims(record: IncidentRecord) -> Iterator[ClaimRow]:
    """Yield the alerts, each with the reason why it was grouped."""
    for place, event in enumerate(record.of_kind("alert.grouped")):
        payload = event.payload
        yield ClaimRow(
            id=f"alert.{place}",
            text=f"{payload.get('name')} on {payload.get('service') or 'an unknown service'}",
            detail=describe_ledger_event(event).detail or "No reason was recorded",
            figure=text.format_utc_time(convert_to_reader_zone(event.occurred_at)),
            figure_name=format_zone_name(event.occurred_at),
            opens="original alert",
        )


def build_stage_claims(record: IncidentRecord, stage: Stage) -> tuple[tuple[ClaimRow, ...], str]:
    """Return the claims of a stage and a heading for them. Stages that only carry out a task have no claims."""
    match stage:
        case "detect":
            return tuple(_anomalies(record)), "Metrics that left their usual range"
        case "diagnose":
            return tuple(_hypotheses(record)), "Possible causes, most likely first"
        case "predict":
            return tuple(_predictions(record)), "What breaks next if nobody acts"
        case "propose":
            return tuple(_plans(record)), "Plans to vote on"
        case "deliberate":
            return tuple(_ballots(record)), "Each agent votes on its own evidence"
        case "verify":
            return tuple(_checks(record)), "Checks that were defined before the action"
        case _:
            return (), ""


def _anomalies(record: IncidentRecord) -> Iterator[ClaimRow]:
    for place, anomaly in enumerate(record.anomalies):
        over = "" if anomaly.ongoing else ", back to normal when it was detected"
        yield ClaimRow(
            id=f"anomaly.{place}",
            text=f"{anomaly.service} {text.format_metric_name(anomaly.metric)} {_describe_metric_change(anomaly)}",
            detail=f"since {format_local_time(anomaly.onset)}{over}",
            figure=f"{anomaly.score:.3f}",
            figure_name="score",
            share=anomaly.score,
            opens="metric",
        )


def _describe_metric_change(anomaly: Anomaly) -> str:
    verb = "rose" if anomaly.direction == "up" else "fell"
    before, after = (text.format_quantity(value, anomaly.unit) for value in (anomaly.baseline, anomaly.observed))
    return f"{verb} from {before} to {after}"


def _hypotheses(record: IncidentRecord) -> Iterator[ClaimRow]:
    if (diagnosis := record.diagnosis) is None:
        return
    for hypothesis in diagnosis.hypotheses:
        yield ClaimRow(
            id=f"hypothesis.{hypothesis.rank}",
            text=format_cause_heading(hypothesis, diagnosis),
            detail=f"caused by the change {hypothesis.change}" if hypothesis.change else "",
            figure=text.format_probability(hypothesis.probability),
            figure_name="score",
            share=hypothesis.probability,
            state="leading" if hypothesis == diagnosis.cause else "",
            opens=f"{len(hypothesis.evidence)} for, {len(hypothesis.against)} against",
        )


def _predictions(record: IncidentRecord) -> Iterator[ClaimRow]:
    for place, (row, prediction) in enumerate(zip(build_prediction_rows(record), record.predictions, strict=True)):
        yield ClaimRow(
            id=f"prediction.{place}",
            text=row.text,
            detail=", ".join(part for part in (f"by {row.by}", row.interval) if part),
            figure=row.probability_text,
            figure_name="score",
            share=prediction.probability,
            state=row.state,
            state_text=row.state_text,
            opens="metric",
        )


def _plans(record: IncidentRecord) -> Iterator[ClaimRow]:
    rows = {row.digest: row for row in build_plan_rows(record)}
    for place, plan in enumerate(record.plans):
        row = rows[plan.digest]
        yield ClaimRow(
            id=f"plan.{place}",
            text=row.text,
            detail=row.undo,
            figure=row.votes_text,
            state="leading" if row.chosen else "",
            state_text="Chosen" if row.chosen else "",
            opens=(text.format_count(len(plan.checks), "check") if plan.checks else "no checks"),
        )


def _ballots(record: IncidentRecord) -> Iterator[ClaimRow]:
    for ballot in build_vote(record).ballots:
        yield ClaimRow(
            id=f"ballot.{ballot.voter}",
            text=f"{text.format_as_label(ballot.voter)}: {ballot.choice or STANCE_WORDS[ballot.state].lower()}",
            detail=ballot.reason,
            state=ballot.state,
            state_text=STANCE_WORDS[ballot.state],
            opens=ballot.evidence,
        )


def _checks(record: IncidentRecord) -> Iterator[ClaimRow]:
    for place, row in enumerate(check_rows(record)):
        yield ClaimRow(
            id=f"check.{place}",
            text=row.text,
            detail="must not get worse" if row.guard else "must improve",
            figure=row.observed,
            figure_name="last value",
            state=row.state,
            state_text=row.state_text,
            opens="metric",
        )
