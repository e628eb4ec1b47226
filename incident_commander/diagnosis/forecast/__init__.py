"""Predicts when a metric will reach a limit, and with what probability."""

from .crossing import Forecast
from .limits import FEWEST_VALUES, N_AHEAD, forecast_time_to_limit, resample_to_grid, simulate_future_paths

__all__ = [
    "FEWEST_VALUES",
    "N_AHEAD",
    "Forecast",
    "forecast_time_to_limit",
    "resample_to_grid",
    "simulate_future_paths",
]
