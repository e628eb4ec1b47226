"""How confident a recorded response was and why, whether it was right, and what would have changed its conclusion."""

import math
from collections.abc import Iterator, Sequence

from incident_commander.core.base import Value
from incident_commander.core.diagnosis.findings import Diagnosis, Hypothesis
from incident_commander.core.event import AgentRun
from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import build_story
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.reader_zone import format_local_date_time
from incident_commander.demo.replay.recording import Recording
from incident_commander.diagnosis.learning.calibration import compute_wilson_interval
from incident_commander.fixes.agents.diagnosis import CONFIRMED, LIKELY
from incident_commander.incidents.event_text.words import format_cause_title, format_stage_name

from ..incident.findings import GapRow, PredictionRow, build_gap_rows, build_prediction_rows, format_probability_ratio
from .cause_names import format_cause_heading, format_cause_phrase


class LikelihoodRow(Value):
    """A possible cause with its probability. `true` marks the real cause, which was hidden from the agents."""

    text: str
    probability: float
    probability_text: str
    leading: bool
    true: bool


class SurenessRow(Value):
    """An agent's confidence in its findings, and what they rest on."""

    agent: str
    what: str
    confidence: float
    confidence_text: str
    why: str


class TruthView(Value):
    """The real cause, and how close the response came to it."""

    cause: str = ""
    explanation: str = ""
    onset: str = ""
    seen: str = ""
    right: bool = False
    right_text: str = ""
    given: str = ""
    remedies: str = ""
    harmful: str = ""


class CalibrationView(Value):
    """Predictions compared with what happened; `scored` is 0 if no prediction was scored.

    Attributes:
        interval: The 95 % Wilson interval for the fraction of predictions that came true.
        brier: The mean squared difference between the probability and the outcome. A score of 0 is perfect, and always
            guessing 50 % gives 0.25.
    """

    scored: int = 0
    hits: int = 0
    share: str = ""
    stated: str = ""
    interval: str = ""
    brier: str = ""


class ConfidenceView(Value):
    """The Confidence tab.

    Attributes:
        rest: The remaining probability, which is the probability that nothing is wrong or that the cause is not listed.
        margin: How much more likely the first cause is than the second, as a sentence.
        doubts: What would have changed the ranking.
    """

    verdict: str = ""
    verdict_text: str = ""
    rule: str = ""
    hypotheses: tuple[LikelihoodRow, ...] = ()
    rest: str = ""
    margin: str = ""
    agents: tuple[SurenessRow, ...] = ()
    forecasts: tuple[PredictionRow, ...] = ()
    calibration: CalibrationView = CalibrationView()
    truth: TruthView = TruthView()
    next_question: str = ""
    doubts: tuple[str, ...] = ()
    gaps: tuple[GapRow, ...] = ()


def build_confidence_view(recording: Recording) -> ConfidenceView:
    """Return the probabilities, the evidence behind them and the outcome.

    If no alert fired, only the real cause is included.
    """
    record = recording.shown_record
    if record is None:
        return ConfidenceView(truth=_truth(recording, None))
    diagnosis = record.diagnosis or Diagnosis(verdict="inconclusive")
    ranked, certainty = diagnosis.hypotheses, build_story(record).cause.certainty
    return ConfidenceView(
        verdict=certainty or "inconclusive",
        verdict_text=text.format_as_label(certainty or "unknown"),
        rule=(
            f"The built-in checks accept a cause whose score is at least {text.format_probability(LIKELY)}. The "
            f"policy treats it as proven if its score is at least {text.format_probability(CONFIRMED)}, two kinds of "
            "telemetry support it, and no metrics are missing. It is called Confirmed only after a person has "
            "confirmed it, or a verified fix has undone it."
        ),
        hypotheses=tuple(_likelihood(recording, diagnosis, each) for each in ranked),
        rest=_rest(ranked),
        margin=_margin(diagnosis),
        agents=tuple(_sureness(record)),
        forecasts=build_prediction_rows(record),
        calibration=_calibration(record),
        truth=_truth(recording, record),
        next_question=diagnosis.next_question,
        doubts=tuple(_doubts(diagnosis)),
        gaps=build_gap_rows(record),
    )


def _likelihood(recording: Recording, diagnosis: Diagnosis, hypothesis: Hypothesis) -> LikelihoodRow:
    answer = recording.answer
    return LikelihoodRow(
        text=format_cause_heading(hypothesis, diagnosis),
        probability=hypothesis.probability,
        probability_text=text.format_probability(hypothesis.probability),
        leading=hypothesis == diagnosis.cause,
        true=(hypothesis.service, hypothesis.fault) == (answer.service, answer.fault),
    )


def _rest(ranked: Sequence[Hypothesis]) -> str:
    left = max(0.0, 1 - math.fsum(each.probability for each in ranked))
    return text.format_probability(left) if left > 1e-9 else "0%"


def _margin(diagnosis: Diagnosis) -> str:
    """Describe how much more likely the first cause is than the second.

    Return an empty string if there is no second cause.
    """
    ranked = diagnosis.hypotheses
    if len(ranked) < 2 or not ranked[1].probability:
        return ""
    odds = format_probability_ratio(ranked[0].probability / ranked[1].probability)
    return f"It is {odds} more likely than the next candidate, {format_cause_phrase(ranked[1], diagnosis)}."


def _doubts(diagnosis: Diagnosis) -> Iterator[str]:
    """Describe the evidence against the leading hypothesis, and what would have changed the ranking."""
    ranked = diagnosis.hypotheses
    if not ranked:
        yield "No data points to a cause, so any abnormal metric could have changed the result."
        return
    first = ranked[0]
    if len(ranked) > 1 and ranked[1].probability:
        odds = first.probability / ranked[1].probability
        heaviest = max(first.evidence, key=lambda each: each.weight, default=None)
        yield (
            f"To rank first, {format_cause_phrase(ranked[1], diagnosis)} would have needed evidence that makes "
            f"it {format_probability_ratio(odds)} more likely."
        )
        if heaviest is not None:
            more = format_probability_ratio(math.exp(heaviest.weight))
            without = "changed" if heaviest.weight > math.log(odds) else "stayed the same"
            yield (
                f"The strongest observation makes the leading cause {more} more likely: "
                f"{heaviest.what.removesuffix('.')}. Without it, the order would have {without}."
            )
    for each in first.against:
        less = format_probability_ratio(math.exp(-each.weight))
        yield f"This observation makes the leading cause {less} less likely: {each.what.removesuffix('.')}."


def _sureness(record: IncidentRecord) -> Iterator[SurenessRow]:
    """Yield each agent's confidence in its findings. A vote is a choice between plans, so it is left out."""
    for event in record.of_kind("agent.ran"):
        run = AgentRun.model_validate(event.payload)
        if run.stage == "deliberate" and not run.error:
            continue
        read = ", ".join(f"{count:,} {what}" for what, count in run.inputs.items() if count)
        yield SurenessRow(
            agent=text.format_as_label(run.agent),
            what=f"its result of the {format_stage_name(run.stage).lower()} stage",
            confidence=run.confidence or 0.0,
            confidence_text=text.format_probability(run.confidence) if run.confidence is not None else "failed",
            why=run.error or f"It read {read}.",
        )


def _calibration(record: IncidentRecord) -> CalibrationView:
    outcomes = {outcome.prediction: outcome.outcome for outcome in record.prediction_outcomes}
    pairs = [
        (prediction.probability, float(outcome == "hit"))
        for prediction in record.predictions
        if (outcome := outcomes.get(prediction.reference())) in ("hit", "miss") and not prediction.was_already_true
    ]
    if not pairs:
        return CalibrationView()
    scored, hits = len(pairs), sum(hit for _, hit in pairs)
    low, high = compute_wilson_interval(int(hits), scored)
    return CalibrationView(
        scored=scored,
        hits=int(hits),
        share=text.format_probability(hits / scored),
        stated=text.format_probability(math.fsum(probability for probability, _ in pairs) / scored),
        interval=f"{text.format_probability(low)} to {text.format_probability(high)}",
        brier=f"{math.fsum((probability - hit) ** 2 for probability, hit in pairs) / scored:.3f}",
    )


def _truth(recording: Recording, record: IncidentRecord | None) -> TruthView:
    answer, report = recording.answer, recording.report
    service, fault = answer.service, answer.fault
    cause = format_cause_title(fault, service) if service and fault else "Nothing was wrong"
    named = record.diagnosis.hypotheses if record is not None and record.diagnosis else ()
    given = math.fsum(each.probability for each in named if each.service == service)
    onsets = [each.onset for each in record.anomalies if each.service == service] if record is not None else []
    seen = ""
    if answer.onset is not None and onsets:
        seen = f"{text.format_time_between(answer.onset, min(onsets))} after the start"
    return TruthView(
        cause=cause,
        explanation=answer.explanation,
        onset=format_local_date_time(answer.onset) if answer.onset else "",
        seen=seen,
        right=report.root_cause.correct,
        right_text="Identified correctly" if report.root_cause.correct else "Not identified",
        given=text.format_probability(given) if service else "",
        remedies=_pairs(answer.acceptable) or "No action would have helped",
        harmful=_pairs(answer.harmful) or "None",
    )


def _pairs(pairs: Sequence[tuple[str, str]]) -> str:
    return ", ".join(f"{text.format_identifier(action)} {target}" for action, target in pairs)
