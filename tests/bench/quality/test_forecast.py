import json
from pathlib import Path

import numpy as np
import pytest
from typer.testing import CliRunner

from incident_commander.bench.commands import app
from incident_commander.bench.input_files import BadData
from incident_commander.bench.quality.forecast import ForecastOutcome, replay_forecasts, run_forecast, score_forecasts
from incident_commander.bench.quality.forecast_peers import forecast_linear_trend, forecast_random_walk
from incident_commander.bench.quality.forecast_series import FAMILIES, load_recorded_series, simulate_forecast_series
from incident_commander.diagnosis.forecast.limits import Forecast, forecast_time_to_limit


def forecast(probability: float, earliest: float | None = None, latest: float | None = None) -> Forecast:
    return Forecast(probability, earliest, earliest, latest, 0.0, 0.0)


def test_the_same_seed_gives_the_same_series_and_another_seed_does_not() -> None:
    first, again, other = (
        simulate_forecast_series(range(1)),
        simulate_forecast_series(range(1)),
        simulate_forecast_series(range(1, 2)),
    )
    assert [each.family for each in first] == list(FAMILIES)
    for one, two, three in zip(first, again, other, strict=True):
        np.testing.assert_array_equal(one.values, two.values)
        assert one.values.size != three.values.size or not np.array_equal(one.values, three.values, equal_nan=True)


def test_a_series_that_never_crosses_stays_on_its_side_of_the_limit() -> None:
    harmless = [each for each in simulate_forecast_series(range(4)) if not each.crosses]
    assert harmless
    for each in harmless:
        known = each.values[np.isfinite(each.values)]
        assert known.size
        assert (known < each.limit).all() if each.direction == "above" else (known > each.limit).all()


def test_a_series_is_only_forecast_before_it_crosses_its_limit() -> None:
    crossing = [each for each in simulate_forecast_series(range(4)) if each.crosses]
    assert crossing
    for each in crossing:
        assert max(each.asked) < each.crosses[0]


def test_a_forecaster_sees_no_future_rows() -> None:
    case = simulate_forecast_series(range(1))[0]
    seen: list[tuple[int, float]] = []
    replay_forecasts(lambda times, values, *_: seen.append((values.size, float(times[-1]))), case)
    assert seen == [(row + 1, case.timestamps[row]) for row in case.asked]


def test_scores_match_their_definitions() -> None:
    right = [ForecastOutcome(forecast(0.2), 500.0, 100.0), ForecastOutcome(forecast(0.9, 50.0, 90.0), 80.0, 100.0)]
    early = [
        ForecastOutcome(forecast(0.9, 10.0, 40.0), 300.0, 100.0),
        ForecastOutcome(forecast(0.9, 10.0, None), 60.0, 100.0),
    ]
    alarmed = [ForecastOutcome(forecast(0.9, 10.0, 40.0), None, 100.0), ForecastOutcome(forecast(0.1), None, 100.0)]
    scores = score_forecasts([right, early, alarmed])
    assert (scores.series, scores.crossing, scores.warnings) == (3, 2, 4)
    assert scores.coverage == pytest.approx(2 / 3)
    assert scores.lead_time_seconds == 70.0
    assert scores.false_crossings == 0.25
    assert scores.share_of_others_alarmed == 1.0
    assert scores.brier == pytest.approx((0.04 + 0.01 + 0.81 + 0.01 + 0.81 + 0.01) / 6)


def test_a_crossing_without_a_warning_has_zero_lead_time() -> None:
    assert score_forecasts([[ForecastOutcome(forecast(0.1), 50.0, 100.0)]]).lead_time_seconds == 0.0


@pytest.mark.usefixtures("long_computation")
def test_the_forecast_has_better_probabilities_than_both_baselines_on_one_seed() -> None:
    result = run_forecast(seeds=range(1, 2))
    ours = result.scores["ours"].brier
    assert ours is not None
    for peer in ("linear", "last value"):
        theirs = result.scores[peer].brier
        assert theirs is not None
        assert ours < theirs


def test_baseline_forecasts_follow_their_models() -> None:
    times = np.arange(100.0)
    line = forecast_linear_trend(times, 0.5 * times, 60.0, "above", 50.0)
    assert line is not None
    assert line.seconds == pytest.approx(21.0)
    walk = np.cumsum(np.where(np.arange(100) % 2, 1.0, -1.0))
    last = forecast_random_walk(times, walk, 10.0, "above", 1e4)
    assert last is not None
    assert last.earliest is not None
    assert last.latest is not None
    assert last.earliest < 100.0 / 0.4549 < last.latest, "Levy's median is distance squared over 0.4549 variance"
    for peer in (forecast_linear_trend, forecast_random_walk):
        assert peer(times[:4], walk[:4], 10.0, "above", 10.0) is None
        beyond = peer(times, walk, -5.0, "above", 10.0)
        assert beyond is not None
        assert beyond.seconds == 0.0


def write_series(folder: Path, values: list[float]) -> None:
    path = folder / "data" / "own" / "load.csv"
    path.parent.mkdir(parents=True)
    rows = [f"2026-03-02 {i // 12:02d}:{i % 12 * 5:02d}:00,{value}" for i, value in enumerate(values)]
    path.write_text("\n".join(["timestamp,value", *rows]) + "\n")


def test_given_series_have_two_limits_that_are_crossed_and_two_that_are_not(tmp_path: Path) -> None:
    write_series(tmp_path, [float(i % 24) for i in range(240)])
    above, below, high, low = load_recorded_series(tmp_path)
    assert above.crosses
    assert below.crosses
    assert not high.crosses
    assert not low.crosses
    assert (high.limit, low.limit) == (34.5, -11.5)
    assert min(above.asked) >= 120


def test_the_command_prints_one_json_object_that_includes_the_baselines(tmp_path: Path) -> None:
    write_series(tmp_path, [50 + 0.2 * i + (i * 7919 % 13) / 13 for i in range(240)])
    result = CliRunner().invoke(app, ["forecast", "--data", str(tmp_path), "--json"])
    assert result.exit_code == 0, result.output
    found = json.loads(result.stdout)
    assert found["series"] == 4
    assert {"coverage", "lead_time_seconds", "false_crossings"} <= found.keys()
    assert set(found["peers"]) == {"linear", "last_value"}


def test_a_folder_without_series_is_named_with_the_remedy(tmp_path: Path) -> None:
    with pytest.raises(BadData, match="contains no data"):
        run_forecast(tmp_path)


def test_a_constant_series_gets_forecasts_without_a_warning(tmp_path: Path) -> None:
    write_series(tmp_path, [5.0] * 240)
    forecasts = [
        each for case in load_recorded_series(tmp_path) for each in replay_forecasts(forecast_time_to_limit, case)
    ]
    assert {(each.actual, each.warned) for each in forecasts} == {(None, False)}
