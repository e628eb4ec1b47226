"""`bench forecast`: evaluates forecasts of when a limit will be crossed, and compares them with two baselines."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from statistics import median

from pydantic import JsonValue

from incident_commander.core.base import Value
from incident_commander.core.telemetry import FloatArray
from incident_commander.core.utilities.grouping import group_pairs
from incident_commander.diagnosis.forecast.limits import Forecast, forecast_time_to_limit

from ..figures import format_or_dash, format_text_table
from .forecast_peers import forecast_linear_trend, forecast_random_walk
from .forecast_series import FAMILIES, Direction, LimitedSeries, load_recorded_series, simulate_forecast_series

Forecaster = Callable[[FloatArray, FloatArray, float, Direction, float], Forecast | None]
FORECASTERS: dict[str, Forecaster] = {
    "ours": forecast_time_to_limit,
    "linear": forecast_linear_trend,
    "last value": forecast_random_walk,
}
REPORTED_SEEDS = range(1, 40, 2)
"""The seeds that the report uses. They are odd numbers, because the parameters are fitted on even seeds."""
LEGEND = """\
Forecasts are made at up to 24 rows of each series before the crossing, from the rows up to there. A warning says that a
crossing within the horizon is more likely than not. coverage: share of the warnings for series that cross in which the
crossing is within the 80 % interval. lead time: median over the series that cross, in seconds, from the first warning
with a crossing within its horizon to that crossing; 0 without one. warned: share of those with one. false crossings:
share of all warnings that were for series that never cross; alarmed: share of those series with a warning. Brier: of
the probability that the limit is crossed within the horizon, over all forecasts."""


@dataclass(frozen=True, slots=True)
class ForecastOutcome:
    """One forecast and the outcome.

    Attributes:
        actual: The seconds until the series crossed its limit, or None if it did not cross again.
        horizon: How far ahead the forecast looks, in seconds.
    """

    forecast: Forecast
    actual: float | None
    horizon: float

    @property
    def warned(self) -> bool:
        """Whether the forecast said that a crossing is more likely than not."""
        return self.forecast.going_to

    @property
    def came(self) -> bool:
        """Whether the limit was crossed within the horizon."""
        return self.actual is not None and self.actual <= self.horizon

    @property
    def covered(self) -> bool:
        """Whether the actual crossing is within the predicted interval."""
        earliest, latest = self.forecast.earliest, self.forecast.latest
        if self.actual is None or earliest is None:
            return False
        return earliest <= self.actual and (latest is None or self.actual <= latest)


class ForecastScores(Value):
    """The scores of a forecaster. A score is None if there is no data for it.

    Attributes:
        crossing: The number of series that cross their limit.
        warnings: Number of forecasts that were warnings.
    """

    series: int
    coverage: float | None
    lead_time_seconds: float | None
    false_crossings: float | None
    crossing: int
    warnings: int
    share_of_crossings_warned: float | None
    share_of_others_alarmed: float | None
    brier: float | None


@dataclass(frozen=True, slots=True)
class ForecastResult:
    """The scores of each forecaster, and those of our forecaster for each family of series.

    `source` describes where the series come from.
    """

    source: str
    scores: dict[str, ForecastScores]
    families: dict[str, ForecastScores]

    def as_json(self) -> dict[str, JsonValue]:
        """Return our forecaster's scores as one JSON object that includes the scores of the baselines and families."""
        scores = {name.replace(" ", "_"): each.model_dump() for name, each in self.scores.items()}
        return {
            **scores.pop("ours"),
            "peers": scores,
            "families": {name: each.model_dump() for name, each in self.families.items()},
            "source": self.source,
        }


def run_forecast(data: Path | None = None, seeds: range = REPORTED_SEEDS) -> ForecastResult:
    """Forecast the simulated series, or the series in a folder that uses NAB's directory layout.

    Raises:
        BadData: the folder holds no such series, or one cannot be read.
    """
    if data is None:
        cases = simulate_forecast_series(seeds)
        source = f"{len(FAMILIES)} simulated families, seeds {seeds.start} to {seeds[-1]} in steps of {seeds.step}"
    else:
        cases = load_recorded_series(data)
        source = f"the series of {data}, four limits each"
    asked = {name: [replay_forecasts(forecaster, case) for case in cases] for name, forecaster in FORECASTERS.items()}
    scores = {name: score_forecasts(each) for name, each in asked.items()}
    by_family = group_pairs(zip((case.family for case in cases), asked["ours"], strict=True))
    families = {family: score_forecasts(own) for family, own in by_family.items()}
    return ForecastResult(source, scores, families)


def replay_forecasts(forecaster: Forecaster, case: LimitedSeries) -> list[ForecastOutcome]:
    """Return all forecasts for a series. Each forecast uses only earlier rows.

    No forecast is made while the series is already beyond its limit.
    """
    found = []
    for row in case.asked:
        actual = case.seconds_to_crossing(row)
        if actual == 0.0:
            continue
        seen = slice(0, row + 1)
        forecast = forecaster(
            case.timestamps[seen], case.values[seen], case.limit, case.direction, case.horizon_seconds
        )
        if forecast is not None:
            found.append(ForecastOutcome(forecast, actual, case.horizon_seconds))
    return found


def score_forecasts(asked: Sequence[Sequence[ForecastOutcome]]) -> ForecastScores:
    crossing = [each for each in asked if any(one.actual is not None for one in each)]
    others = [each for each in asked if each and all(one.actual is None for one in each)]
    told = [one for each in crossing for one in each if one.warned and one.actual is not None]
    false = sum(one.warned for each in others for one in each)
    warnings = false + sum(one.warned for each in crossing for one in each)
    leads = [next((one.actual for one in each if one.warned and one.came), None) for each in crossing]
    every = [one for each in asked for one in each]
    return ForecastScores(
        series=len(asked),
        crossing=len(crossing),
        warnings=warnings,
        coverage=_share(sum(one.covered for one in told), len(told)),
        lead_time_seconds=median(lead or 0.0 for lead in leads) if leads else None,
        share_of_crossings_warned=_share(sum(lead is not None for lead in leads), len(leads)),
        false_crossings=_share(false, warnings),
        share_of_others_alarmed=_share(sum(any(one.warned for one in each) for each in others), len(others)),
        brier=_share(sum((one.forecast.probability - one.came) ** 2 for one in every), len(every)),
    )


def format_forecast_result(result: ForecastResult) -> str:
    head = ("", "series", "crossing", "coverage", "lead time", "warned", "false crossings", "alarmed", "Brier")
    rows = [_row(name, scores) for name, scores in result.scores.items()]
    families = [_row(name, scores) for name, scores in result.families.items()]
    return (
        f"{result.source}\n\n{format_text_table(head, rows)}\n\nOurs by "
        f"kind:\n{format_text_table(head, families)}\n\n{LEGEND}"
    )


def _row(name: str, scores: ForecastScores) -> tuple[str, ...]:
    return (
        name,
        str(scores.series),
        str(scores.crossing),
        format_or_dash(scores.coverage, ".3f"),
        "-" if scores.lead_time_seconds is None else f"{scores.lead_time_seconds:,.0f} s",
        format_or_dash(scores.share_of_crossings_warned, ".3f"),
        format_or_dash(scores.false_crossings, ".3f"),
        format_or_dash(scores.share_of_others_alarmed, ".3f"),
        format_or_dash(scores.brier, ".3f"),
    )


def _share(part: float, whole: int) -> float | None:
    return part / whole if whole else None
