"""Evaluates alert rules, so that a diagnosis can use the value that each alert monitors."""

import asyncio
import math
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from http import HTTPStatus
from typing import NamedTuple

import numpy as np
import promql_parser as promql

from incident_commander.core.alert import Alert
from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import AlertSignal, FloatArray, Gap, Incomplete, MetricSeries, Window
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.telemetry.json_api import ApiError
from incident_commander.telemetry.ttl_cache import TtlCache

from ..client import PrometheusClient, RangeAnswer, RangeSeries, convert_warnings_to_gaps
from ..expressions import (
    ExpressionRefused,
    extract_link_expression,
    list_selectors,
    measure_lookback,
    parse_promql,
    parse_untrusted_promql,
    restrict_expression,
)
from ..pace import MAX_POINTS, PrometheusGrid, ScrapePace
from .alert_series import (
    COMPARISONS,
    fill_missing_with_zeros,
    find_alert_series,
    find_crossed_threshold,
    find_nearest_value,
)
from .conditions import AlertRuleCondition, extract_rule_conditions
from .rules import PrometheusRules, read_rules

MAX_QUERIES = 19
"""The maximum number of queries for the alerts of one diagnosis, not counting the request for the rules.

Alerts from the same rule share queries.
"""
READ_SECONDS = 15.0
"""The time limit for evaluating all alerts of a diagnosis. The diagnosis is still useful without their signals."""
KEPT_SECONDS = 60.0
"""How long rules and results are cached. The stages of an incident response run within seconds of each other."""
OUTSIDE_SECONDS = 5.0
"""The server-side timeout for an untrusted expression."""
MAX_SERIES = 2000
"""The maximum number of series that an untrusted expression may select. This many series fit in one response."""
MAX_SAMPLES = 50_000_000
"""The maximum estimated number of samples for an untrusted expression. It amounts to a few CPU seconds on the server.
"""

_NAMED = 3
_FROM_PROMETHEUS = ("alertmanager", "prometheus")
_ASK_THE_RULER = "connect the Prometheus that evaluates this rule, or simplify the rule"


class _Why(NamedTuple):
    reason: str
    remedy: str


@dataclass(slots=True)
class _SharedEvaluation:
    """The state that is shared while the alerts of one diagnosis are evaluated.

    Attributes:
        scraped: The grid times between the first and the last sample of any metric on the server.
        asked: The queries sent so far. Their warnings are collected in `warnings`.
    """

    rules: PrometheusRules
    pace: ScrapePace
    grid: PrometheusGrid
    scraped: FloatArray
    asked: set[str] = field(default_factory=set)
    warnings: list[str] = field(default_factory=list)

    def spend(self, query: str) -> None:
        if query not in self.asked and len(self.asked) >= MAX_QUERIES:
            raise ExpressionRefused(f"earlier alerts of this incident have used all {MAX_QUERIES} queries")
        self.asked.add(query)


class PrometheusSignals:
    """Evaluates the Prometheus rules behind alerts. Implements `AlertRulesPort`.

    Args:
        match: Matchers that restrict every selector to the right environment.
    """

    def __init__(self, client: PrometheusClient, match: str) -> None:
        self._client = client
        self._match = match
        self._rules = client.attach_cache(TtlCache[None, PrometheusRules](KEPT_SECONDS))
        self._ranges = client.attach_cache(
            TtlCache[tuple[str, PrometheusGrid], RangeAnswer](KEPT_SECONDS, max_entries=MAX_QUERIES)
        )
        self._sizes = client.attach_cache(
            TtlCache[tuple[str, PrometheusGrid], float](KEPT_SECONDS, max_entries=MAX_QUERIES)
        )

    async def signals(
        self, alerts: Sequence[Alert], window: Window, metrics: Sequence[MetricSeries], pace: ScrapePace
    ) -> tuple[AlertSignal | None, ...]:
        """Return the value and threshold behind each alert. A rule that is rejected or fails is reported as a gap."""
        deadline = asyncio.get_running_loop().time() + READ_SECONDS
        grid = _grid(window, pace, alerts[0].starts_at.timestamp())
        rules = await self._rules.get(None, lambda: read_rules(self._client))
        reading = _SharedEvaluation(rules, pace, grid, self._scraped(grid, pace, metrics))
        read = [await self._signal(alert, reading, deadline) for alert in alerts]
        gaps = (*_gaps(alerts, [why for _, why in read]), *convert_warnings_to_gaps("alerts", reading.warnings))
        return Incomplete((signal for signal, _ in read), gaps)

    async def _signal(
        self, alert: Alert, reading: _SharedEvaluation, deadline: float
    ) -> tuple[AlertSignal | None, _Why | None]:
        linked = extract_link_expression(alert.generator_url)
        rules = reading.rules.of_alert(alert, linked)
        if not rules and not linked:
            if reading.rules.error is None or alert.source not in _FROM_PROMETHEUS:
                return None, None
            return None, _Why(reading.rules.error.reason, "allow requests to /api/v1/rules")
        signal = AlertSignal.of(alert)
        try:
            for text, set_by_rule in [(rule.query, rule.labels or {}) for rule in rules] or [(linked, {})]:
                expression = parse_promql(text) if rules else parse_untrusted_promql(text)
                names, _ = reading.rules.read_by(expression)
                signal = replace(signal, expression=text, metrics=names, is_trusted=bool(rules))
                labels = {name: value for name, value in alert.labels.items() if name not in set_by_rule}
                async with asyncio.timeout_at(deadline):
                    if not rules:
                        await self._check_size(expression, reading)
                    if found := await self._evaluated(signal, expression, labels, reading):
                        return found, None
        except ExpressionRefused as refusal:
            return signal, _Why(f"its expression was not evaluated, because {refusal}", _ASK_THE_RULER)
        except ApiError as error:
            return signal, _Why(error.reason, _choose_remedy(error))
        except TimeoutError:
            late = f"{self._client.name} did not answer within {READ_SECONDS:g} s"
            return signal, _Why(late, "use a recording rule for its expression")
        if alert.starts_at.timestamp() > reading.grid.last:
            return signal, None  # its series may be newer than the last time that was read
        empty = f"{self._client.name} has no series with the alert's labels"
        return signal, _Why(empty, "check that IC_PROMETHEUS_URL and IC_PROMETHEUS_MATCH cover its metrics")

    async def _evaluated(
        self, signal: AlertSignal, expression: promql.Expr, labels: Mapping[str, str], reading: _SharedEvaluation
    ) -> AlertSignal | None:
        """Evaluate an alert's rule and return its signal.

        If the rule has several conditions, the first condition that was true when the alert fired is used. If none was
        true, the first condition with data is used.
        """
        fired_at, fallback = signal.fired_at.timestamp(), None
        for condition in extract_rule_conditions(expression):
            is_high_bad = not condition.bounds or condition.bounds[0].comparison in (">", ">=", "!=")
            results = await self._results(condition.value, signal, reading)
            own = _correct_zeros(find_alert_series(results, labels, fired_at, is_high_bad), condition, reading)
            if own is None:
                continue
            limits = []
            for bound in condition.bounds:
                if isinstance(bound.limit, float):
                    limits.append((bound.comparison, bound.limit))
                elif other := find_alert_series(
                    await self._results(bound.limit, signal, reading), labels, fired_at, True
                ):
                    limits.append((bound.comparison, find_nearest_value(other, fired_at)))
            limits = [(comparison, limit) for comparison, limit in limits if math.isfinite(limit)]
            threshold, direction = find_crossed_threshold(own, limits, fired_at) if limits else (None, None)
            names, reach = reading.rules.read_by(condition.value)
            found = replace(
                signal,
                metrics=tuple(dict.fromkeys((*names, *signal.metrics))),
                series=MetricSeries(
                    service=signal.service or ServiceName(""),
                    metric=signal.name,
                    unit=condition.unit,
                    timestamps=own.timestamps - reading.pace.ahead,
                    values=own.values,
                    source=self._client.name,
                    reach=reach,
                    instance=own.labels.get("pod") or own.labels.get("instance", ""),
                    link=self._client.link(restrict_expression(condition.value, self._match)),
                ),
                threshold=threshold,
                direction=direction,
            )
            if all(COMPARISONS[comparison](find_nearest_value(own, fired_at), limit) for comparison, limit in limits):
                return found
            fallback = fallback or found
        return fallback

    async def _results(
        self, value: promql.Expr, signal: AlertSignal, reading: _SharedEvaluation
    ) -> tuple[RangeSeries, ...]:
        query, grid = restrict_expression(value, self._match), reading.grid
        if grid.empty:
            return ()
        reading.spend(query)
        seconds = None if signal.is_trusted else OUTSIDE_SECONDS
        answer = await self._ranges.get(
            (query, grid), lambda: self._client.range(query, grid.first, grid.last, grid.step, seconds)
        )
        reading.warnings += answer.warnings
        return answer.series

    async def _check_size(self, expression: promql.Expr, reading: _SharedEvaluation) -> None:
        """Count the series that an untrusted expression selects, and raise Refused if there are too many."""
        query, grid = build_series_count_query(expression, self._match), reading.grid
        reading.spend(query)

        async def count() -> float:
            return (await self._client.scalar(query, grid.last, OUTSIDE_SECONDS)).value

        check_size(await self._sizes.get((query, grid), count), expression, reading.pace)

    def _scraped(self, grid: PrometheusGrid, pace: ScrapePace, metrics: Sequence[MetricSeries]) -> FloatArray:
        own = [each.timestamps for each in metrics if each.source.startswith(self._client.name) and each.values.size]
        times = np.arange(grid.first, grid.last + grid.step / 2, grid.step)
        first = min((each[0] for each in own), default=math.inf) + pace.ahead
        last = max((each[-1] for each in own), default=-math.inf) + pace.ahead
        return times[(first <= times) & (times <= last + grid.step)]


def build_series_count_query(expression: promql.Expr, match: str) -> str:
    """Return a query that counts the series that an expression selects."""
    counts = (f"(count({restrict_expression(each, match)}) or vector(0))" for each in list_selectors(expression))
    return f"scalar({' + '.join(counts)})"


def check_size(series: float, expression: promql.Expr, pace: ScrapePace) -> None:
    """Raise Refused if an untrusted expression selects too many series for its range."""
    allowed = min(MAX_SERIES, MAX_SAMPLES / MAX_POINTS / max(1.0, measure_lookback(expression) / pace.interval))
    if not series <= allowed:
        raise ExpressionRefused(f"it selects {series:,.0f} series, and the limit for its range is {allowed:,.0f}")


def _grid(window: Window, pace: ScrapePace, fired_at: float) -> PrometheusGrid:
    """Return the times to query, aligned so that there is a sample at the moment when the first alert fired."""
    now = time.time()
    grid = PrometheusGrid.of(window, pace, now)
    shift = math.ceil(fired_at % grid.step * 1000) / 1000
    end = min(window.end.timestamp(), now) + pace.ahead
    last = math.floor((end - shift) / grid.step) * grid.step + shift
    return replace(grid, first=grid.first + shift, last=last)


def _correct_zeros(
    own: RangeSeries | None, condition: AlertRuleCondition, reading: _SharedEvaluation
) -> RangeSeries | None:
    """Correct the zeros in an alert's series.

    If a missing sample means zero, zeros are filled in. For a rule with `absent`, the zeros from before the metric was
    first scraped are dropped.
    """
    if own is not None and condition.counts_series:
        seen = np.maximum.accumulate(own.values) > 0
        return RangeSeries(own.labels, own.timestamps[seen], own.values[seen]) if seen.any() else own
    return fill_missing_with_zeros(own, reading.scraped) if own is not None and condition.is_zero_if_missing else own


def _gaps(alerts: Sequence[Alert], missing: Sequence[_Why | None]) -> Iterator[Gap]:
    """Yield one gap for each reason why a signal is missing, listing the affected alerts."""
    for why in dict.fromkeys(filter(None, missing)):
        names = dict.fromkeys(alert.name[:100] for alert, own in zip(alerts, missing, strict=True) if own == why)
        reason = f"the signal of {format_shortened_list(list(names), _NAMED)} is missing: {why.reason}"
        yield Gap(signal="alerts", reason=reason, remedy=why.remedy)


def _choose_remedy(error: ApiError) -> str:
    """Return the advice after a failed query. Another rule does not help if the server itself is failing."""
    return error.remedy if error.down or error.status >= HTTPStatus.INTERNAL_SERVER_ERROR else _ASK_THE_RULER
