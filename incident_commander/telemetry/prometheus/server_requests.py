"""Derives request rate, errors and latency from the names of a server's counters and histograms."""

import re
from collections.abc import Iterator, Set
from typing import Literal, Self

from pydantic import Field, model_validator

from incident_commander.core.base import Value

from .naming import Naming, ServiceLabel
from .readings import PrometheusMetricDefinition

QUANTILES = {"latency_p50_ms": 0.5, "latency_p99_ms": 0.99}

_UNITS = {"_seconds": 1000.0, "_milliseconds": 1.0, "_ms": 1.0}
"""The factor that converts a duration to milliseconds, for each metric name suffix."""
_NATIVE = 'quantile=""'
"""A matcher that excludes the quantiles of a summary. They would otherwise be mistaken for a native histogram."""


class Requests(Value):
    """The request metrics of one kind of server. The queries are derived from the metric names.

    Attributes:
        exporter: The exporter's name, for display.
        counters: The request counters. Each service uses the first counter that it reports. Counters take precedence
            over histograms.
        histograms: Histograms, native histograms or summaries of durations, without `_bucket` or `_count`. A leading
            `*` matches an optional namespace prefix.
        unit: The unit to assume for histograms whose names do not end in a unit.
        status: The labels that may contain the result of a request.
        errors, client_errors: Regular expressions for the results that count as server errors and as client errors.
        where: Alternative sets of matchers to add to each selector. Each service uses the first set that returns data
            for it.
        named_by: The labels that identify the service. If it is empty, the file's `labels` are used.
    """

    exporter: str = Field(min_length=1)
    counters: tuple[str, ...] = ()
    histograms: tuple[str, ...] = ()
    unit: Literal["seconds", "milliseconds"] | None = None
    status: tuple[str, ...] = ("code", "status", "status_code")
    errors: str = "5.*"
    client_errors: str = "4.*"
    where: tuple[str, ...] = ()
    named_by: tuple[ServiceLabel, ...] = ()

    @model_validator(mode="after")
    def _valid(self) -> Self:
        if not self.counters and not self.histograms:
            raise ValueError("list at least one metric name in counters or histograms")
        for name in (*self.counters, *self.histograms):
            if not re.fullmatch(r"\*?[a-zA-Z_:][a-zA-Z0-9_:]*", name):
                raise ValueError(f"{name!r} is not the name of a metric, such as http_requests_total")
        for name in self.histograms:
            if self.unit is None and not name.endswith(tuple(_UNITS)):
                raise ValueError(f"the name {name!r} does not end in its unit; set unit to seconds or milliseconds")
        return self

    @property
    def metrics(self) -> frozenset[str]:
        """The metrics that can be read."""
        return frozenset(
            ("request_rate",)
            + (("error_ratio",) if self.status and self.errors else ())
            + (("client_error_ratio",) if self.status and self.client_errors else ())
            + ((*QUANTILES, "latency_mean_ms") if self.histograms else ())
        )

    @property
    def selectors(self) -> tuple[str, ...]:
        """The selectors that find the metric names to pass to `readings`. They still contain the `$match` placeholder.

        The selectors exclude series with a `quantile` label. A match on a histogram's base name therefore means that it
        is a native histogram.
        """
        counters = [_pattern(name) for name in self.counters]
        histograms = [f"{_pattern(name)}(?:_count)?" for name in self.histograms]
        names = f'__name__=~"{"|".join((*counters, *histograms))}"'
        return tuple(_selector("", "$match", names, _NATIVE, where) for where in self.where or ("",))

    def readings(self, names: Set[str] | None, naming: Naming) -> Iterator[PrometheusMetricDefinition]:
        """Yield the definitions for reading each metric, best first.

        Args:
            names: The metric names on the server that match `selectors`, or None if the server does not list them.
            naming: The rules for identifying the service if `named_by` is empty.
        """
        for where in self.where or ("",):
            for name in _matching(self.counters, names):
                yield from self._counted("rate({}[$range])", name, where)
            for name in _matching(self.histograms, names, "_count"):
                yield from self._counted("rate({}[$range])", f"{name}_count", where)
                buckets = f"rate({_selector(f'{name}_bucket', '$match', where)}[$range])"
                for metric, quantile in QUANTILES.items():
                    yield self._reading(metric, buckets=buckets, quantile=quantile, times=self._factor(name))
                yield self._mean(name, where)
            for name in _matching(self.histograms, names) if names is not None else ():
                yield from self._counted("histogram_count(rate({}[$range]))", name, _NATIVE, where)
                # Prometheus 2.42 loses a native histogram whose labels are replaced, so its quantiles come first.
                by = ",".join(naming.by_labels(self.named_by).written)
                buckets = f"sum by ({by}) (rate({_selector(name, '$match', _NATIVE, where)}[$range]))"
                for metric, quantile in QUANTILES.items():
                    highest = f"histogram_quantile({quantile}, {buckets})"
                    yield self._reading(metric, max=highest, times=self._factor(name))

    def _counted(self, rate: str, name: str, *where: str) -> Iterator[PrometheusMetricDefinition]:
        """Yield the definitions of the request rate and the error ratios for a request counter.

        Args:
            rate: An expression for requests per second, with `{}` in place of the selector.
        """

        def selected(results: str) -> str:
            matchers = (f"{label}{results}" for label in self.status)
            return " or ".join(rate.replace("{}", _selector(name, "$match", each, *where)) for each in matchers)

        yield self._reading("request_rate", sum=rate.replace("{}", _selector(name, "$match", *where)))
        for metric, results in (("error_ratio", self.errors), ("client_error_ratio", self.client_errors)):
            if self.status and results:
                # Without a status there is nothing to be said about errors, not even that there are none.
                yield self._reading(metric, part=selected(f'=~"{results}"'), whole=selected('!=""'))

    def _mean(self, name: str, where: str) -> PrometheusMetricDefinition:
        """Return the definition of mean latency for metrics that have no buckets, such as summaries."""
        bucket = _selector(f"{name}_bucket", "$match", 'le="+Inf"', where)
        without = f"unless ignoring (le) rate({bucket}[$range])"  # a rate outlasts the series of a target that is down
        total, count = (_selector(f"{name}_{end}", "$match", where) for end in ("sum", "count"))
        return self._reading(
            "latency_mean_ms",
            part=f"rate({total}[$range]) {without}",
            whole=f"rate({count}[$range]) {without}",
            times=self._factor(name),
        )

    def _reading(self, metric: str, **how: str | float) -> PrometheusMetricDefinition:
        unit = {"request_rate": "per_second", "error_ratio": "ratio", "client_error_ratio": "ratio"}.get(metric, "ms")
        common = {"metric": metric, "unit": unit, "exporter": self.exporter, "named_by": self.named_by}
        return PrometheusMetricDefinition.model_validate({**common, **how})

    def _factor(self, name: str) -> float:
        return next((factor for end, factor in _UNITS.items() if name.endswith(end)), _UNITS[f"_{self.unit or 'ms'}"])


def _selector(name: str, *matchers: str) -> str:
    return f"{name}{{{','.join(each for each in matchers if each)}}}"


def _pattern(name: str) -> str:
    return f"(?:.+_)?{name[1:]}" if name.startswith("*") else name


def _matching(wanted: tuple[str, ...], names: Set[str] | None, end: str = "") -> Iterator[str]:
    """Yield the server's metric names that match an entry in `wanted`, with the suffix `end` removed."""
    for each in wanted:
        if names is None:
            yield each.removeprefix("*")
            continue
        pattern = re.compile(_pattern(each) + end)
        for name in sorted(names, key=lambda name: (len(name), name)):
            of_client = name.endswith(f"client_{each[1:]}{end}")  # requests to others
            if pattern.fullmatch(name) and not of_client:
                yield name.removesuffix(end)
