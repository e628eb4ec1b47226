"""Formats measured figures and their limits as a table or as JSON, and samples the event loop's lag."""

import asyncio
import time
from collections.abc import Sequence
from typing import Literal

import numpy as np
from pydantic import Field

from incident_commander.core.base import Value

Aggregate = Literal["value", "median", "p50", "p95", "p99"]

LAG_PERIOD_SECONDS = 0.005


class BenchmarkFigure(Value):
    """One measured figure.

    Attributes:
        aggregate: How `measured` was computed from the samples.
        measured: The value in `unit`. If it could not be measured, it is None and `detail` gives the reason.
        limit: The largest acceptable value; None if there is no goal.
    """

    name: str
    aggregate: Aggregate
    measured: float | None
    unit: str
    limit: float | None = None
    samples: int = Field(ge=0)
    detail: str = ""

    @property
    def within(self) -> bool | None:
        """Whether the value is within the limit, or None if there is no limit or no measurement."""
        return None if self.measured is None or self.limit is None else self.measured <= self.limit


def build_figure(
    name: str,
    aggregate: Aggregate,
    samples: Sequence[float],
    unit: str,
    limit: float | None = None,
    detail: str = "",
) -> BenchmarkFigure:
    """Summarise samples, given in `unit`, as one figure. Without samples, the figure has no value."""
    measured: float | None = None
    if samples:
        quantile = {"value": 0.5, "median": 0.5, "p50": 0.5, "p95": 0.95, "p99": 0.99}[aggregate]
        measured = float(np.quantile(samples, quantile))
    return BenchmarkFigure(
        name=name, aggregate=aggregate, measured=measured, unit=unit, limit=limit, samples=len(samples), detail=detail
    )


async def sample_lag(lags: list[float]) -> None:
    """Append the event loop's delays, in milliseconds, to a list until the task is cancelled."""
    while True:
        asked = time.perf_counter()
        await asyncio.sleep(LAG_PERIOD_SECONDS)
        lags.append((time.perf_counter() - asked - LAG_PERIOD_SECONDS) * 1000)


def format_figures(figures: Sequence[BenchmarkFigure]) -> str:
    """Format figures as an aligned table, one per line."""
    verdicts = {True: "kept", False: "MISSED", None: ""}
    return format_text_table(
        ("figure", "", "measured", "limit", "", "samples", "detail"),
        [
            (
                item.name,
                item.aggregate,
                "not measured" if item.measured is None else f"{float(f'{item.measured:.3g}'):,g} {item.unit}",
                "" if item.limit is None else f"{item.limit:,g} {item.unit}",
                verdicts[item.within],
                str(item.samples),
                item.detail,
            )
            for item in figures
        ],
    )


def format_text_table(head: Sequence[str], rows: Sequence[Sequence[str]]) -> str:
    """Format rows as aligned columns of text with an underlined header."""
    widths = [max(len(line[column]) for line in (head, *rows)) for column in range(len(head))]
    lines = ["  ".join(cell.ljust(width) for cell, width in zip(line, widths, strict=True)) for line in (head, *rows)]
    lines.insert(1, "  ".join("-" * width for width in widths))
    return "\n".join(line.rstrip() for line in lines)


def format_or_dash(value: float | None, form: str) -> str:
    """Format a value with a format specification such as `.0%`. Return `-` if the value is None."""
    return "-" if value is None else format(value, form)


def describe_seeds(first_seed: int, seeds: int) -> str:
    """Return a sentence, without final punctuation, that describes which demo runs were evaluated."""
    last_seed = first_seed + seeds - 1
    return f"Seeds {first_seed} to {last_seed} of each scenario of the simulated demo company"
