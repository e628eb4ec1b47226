"""Predicts when a metric will reach a limit, and with what probability."""

from .crossing import Forecast
from .limits import FEWEST_VALUES, N_AHEAD, futures, on_grid, time_to_limit

__all__ = ["FEWEST_VALUES", "N_AHEAD", "Forecast", "futures", "on_grid", "time_to_limit"]
