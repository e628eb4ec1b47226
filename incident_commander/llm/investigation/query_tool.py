"""Defines the tool with which a model runs PromQL queries over the time window of an incident, or a wider one."""

import asyncio
import json
from collections import Counter
from collections.abc import Sequence
from datetime import datetime

import numpy as np
from pydantic import BaseModel, Field

from incident_commander.core.base import ServiceName
from incident_commander.core.ports import QueryFailed, QueryPort
from incident_commander.core.telemetry import MetricSeries, QueriedSeries, QueryResult, Window
from incident_commander.core.utilities.grouping import group_by

from .briefing.metric_lines import describe_series_levels, measure_series_change
from .citations import NOTHING_FOUND, Section
from .source_queries import Minutes, QueryBudget, compute_earlier_window
from .tools import Tool, ToolError

MAX_SERIES = 20
_MAX_LABELS_LENGTH, _MAX_VALUE_LENGTH = 240, 100
"""The character limits for the combined labels of a series, and for a single label value.

The limits leave room for the measured values in a line that the model can cite.
"""


class Query(BaseModel):
    """Run a PromQL query. Returns each series with its values before and since the onset, and its last value."""

    query: str = Field(max_length=2000, description="such as: sum by (code) (rate(http_requests_total[5m]))")
    minutes: Minutes = 0


def build_query_tool(source: QueryPort, window: Window, onset: datetime, budget: QueryBudget) -> Tool:
    """Return the `query_metrics` tool, which reads the metrics of all services. A wider range uses the budget."""

    async def query(promql: str, windows: Sequence[Window]) -> list[QueryResult]:
        try:
            return [await source.query(promql, each) for each in windows]
        except QueryFailed as error:
            raise ToolError(str(error)) from error

    async def run(given: Query) -> Section:
        notes = []
        if given.minutes > 0 and (earlier := compute_earlier_window(window, onset, given.minutes)):
            async with budget.spend():
                results = await query(given.query, (earlier, window))
            notes.append(budget.note(earlier, given.minutes))
        else:
            results = await query(given.query, (window,))
        warnings = [warning for each in results for warning in each.warnings]
        lines = await asyncio.to_thread(_lines, _join_series(results), given.query, onset)
        if warnings and not lines:
            raise ToolError(f"{warnings[0]}.")
        name = f"{len(lines)} series" + (", which may be incomplete" if warnings else "")
        notes = notes if lines else [NOTHING_FOUND, *notes]
        return Section(f"{name}, the largest change first", lines, max_lines=MAX_SERIES, notes=notes)

    return Tool.of("query_metrics", Query, run, is_external=True)


def _join_series(oldest_first: Sequence[QueryResult]) -> list[QueriedSeries]:
    """Join the series with the same labels from the results for consecutive windows."""
    every = (series for result in oldest_first for series in result.series)
    parts = group_by(every, lambda series: frozenset(series.labels.items()))
    return [
        QueriedSeries(
            own[0].labels, np.concatenate([e.timestamps for e in own]), np.concatenate([e.values for e in own])
        )
        for own in parts.values()
    ]


def _lines(result: Sequence[QueriedSeries], query: str, onset: datetime) -> list[str]:
    shared = Counter(label for series in result for label in series.labels.items())
    # An aggregation drops the metric's name, so only the query shows whether the values are dates.
    found = [(_name(e, shared), MetricSeries(ServiceName(""), query, "", e.timestamps, e.values)) for e in result]
    found.sort(key=lambda each: (-round(measure_series_change(each[1], onset), 2), -abs(each[1].values[-1])))
    return [f"{name}: {describe_series_levels(series, onset)}" for name, series in found]


def _name(series: QueriedSeries, shared: Counter[tuple[str, str]]) -> str:
    """Format a metric with as many labels as fit, starting with the labels that distinguish it from other series."""
    written = ""
    for name, value in sorted(series.labels.items(), key=lambda label: (shared[label], label)):
        label = f"{name}={json.dumps(value[:_MAX_VALUE_LENGTH], ensure_ascii=False)}"
        if name != "__name__" and len(written) + len(label) <= _MAX_LABELS_LENGTH:
            written = f"{written},{label}".removeprefix(",")
    metric = series.labels.get("__name__", "")[:_MAX_VALUE_LENGTH]
    return f"{metric}{{{written}}}" if written else metric or "The result"
