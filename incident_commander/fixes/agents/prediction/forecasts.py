"""Predicts what happens if nobody acts: which resources run out, and which symptoms continue."""

from collections.abc import Sequence
from datetime import datetime, timedelta
from decimal import Decimal

from incident_commander.core.diagnosis.findings import NOT_RECOVERED, Prediction
from incident_commander.diagnosis.anomalies.deviations import Deviation
from incident_commander.diagnosis.words import describe_deviation, format_rounded_amount

from ..case import Case
from ..error_budget import describe_budget_outlook
from ..preference import EVEN_ODDS
from .loads import EXHAUSTED_UTILISATION, HORIZON, ResourceTrend

SYMPTOM_HORIZON = timedelta(minutes=10)
"""How far ahead symptoms are predicted. It is short, because a symptom has no trend that could be extended."""
_MAX_SYMPTOM_PREDICTIONS = 3
"""How many symptoms get a prediction. The symptoms of one incident end together, so more would add nothing."""
_MAX_SYMPTOM_PROBABILITY = 0.9
"""The probability that the clearest symptom continues. Even severe problems sometimes end by themselves."""
_MAX_EXHAUSTION_PROBABILITY = 0.95
"""The highest probability given to a trend, because the forecast cannot know whether the trend will change."""
_MIN_DEADLINE_SECONDS = 60.0
"""The earliest deadline of a prediction, so that there is time for a new sample that can confirm it."""
_MAX_TIME_TO_LIMIT = timedelta(days=365)
"""A trend that would take longer than this to cross its threshold is treated as flat."""


def build_predictions(case: Case, trends: Sequence[ResourceTrend], symptoms: Sequence[Deviation]) -> list[Prediction]:
    """Return the predictions for the resources' trends and the ongoing symptoms, with the most probable first."""
    predictions = [prediction for trend in trends if (prediction := _predict_exhaustion(case, trend)) is not None]
    predictions += [_predict_persistence(case, symptom) for symptom in symptoms[:_MAX_SYMPTOM_PREDICTIONS]]
    return sorted(predictions, key=lambda each: (-each.probability, each.by, each.service, each.metric))


def _predict_exhaustion(case: Case, trend: ResourceTrend) -> Prediction | None:
    """Predict when a resource will be exhausted.

    Return None if the resource is already exhausted or is not expected to run out.
    """
    deviation, forecast = trend
    if deviation.capacity is None or not forecast.seconds or forecast.probability < EVEN_ODDS:
        return None
    series = deviation.series
    deadline_seconds = HORIZON.total_seconds()
    if forecast.latest is not None:
        deadline_seconds = min(max(forecast.latest, _MIN_DEADLINE_SECONDS), deadline_seconds)
    return Prediction(
        service=series.service,
        metric=series.metric,
        unit=series.unit,
        direction="above",
        threshold=EXHAUSTED_UTILISATION * deviation.capacity,
        by=case.now + timedelta(seconds=round(deadline_seconds, 3)),
        probability=round(min(forecast.probability, _MAX_EXHAUSTION_PROBABILITY), 3),
        usd_per_minute=_cost_per_minute(case),
        basis=(
            f"{describe_deviation(deviation)} It is now at {format_rounded_amount(forecast.level, series.unit)} and "
            f"grows by {format_rounded_amount(forecast.slope * 60, series.unit)} per minute."
        ),
        earliest=_time_after(case.now, forecast.earliest),
        latest=_time_after(case.now, forecast.latest),
    )


def _predict_persistence(case: Case, symptom: Deviation) -> Prediction:
    """Predict that, after `SYMPTOM_HORIZON`, a symptom's deviation will still be at least half of its current size."""
    excursion = symptom.excursion
    probability = EVEN_ODDS + (_MAX_SYMPTOM_PROBABILITY - EVEN_ODDS) * symptom.score
    return Prediction(
        service=symptom.series.service,
        metric=symptom.series.metric,
        unit=symptom.series.unit,
        direction="above" if excursion.direction == "up" else "below",
        threshold=(excursion.baseline + excursion.latest) / 2,
        by=case.now + SYMPTOM_HORIZON,
        probability=round(min(_MAX_SYMPTOM_PROBABILITY, probability), 3),
        usd_per_minute=_cost_per_minute(case),
        basis=(
            f"{describe_deviation(symptom)} {NOT_RECOVERED} {describe_budget_outlook(symptom.series, case.now)}"
        ).rstrip(),
    )


def _cost_per_minute(case: Case) -> Decimal | None:
    return case.impact.usd_per_minute if case.impact is not None else None


def _time_after(now: datetime, seconds: float | None) -> datetime | None:
    """Return the time `seconds` from now, or None if `seconds` is None or too far ahead."""
    if seconds is None or seconds > _MAX_TIME_TO_LIMIT.total_seconds():
        return None
    return now + timedelta(seconds=round(seconds, 3))
