"""Rewrites an incident's telemetry as another team's monitoring might report it.

The names, units, sampling and order of the data are changed.
"""

import random
import re
import zlib
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from datetime import datetime
from functools import partial

import numpy as np

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Impact
from incident_commander.core.telemetry import MetricSeries, Observations, Signal, Topology
from incident_commander.demo.replay.rebuilding import Withheld, withhold_telemetry
from incident_commander.diagnosis.meaning.lexicon import split_metric_name
from incident_commander.diagnosis.root_cause.incident_reading import IncidentReading

_SYNONYMS = {
    "latency": "duration", "utilization": "usage", "memory": "mem", "error": "failure", "errors": "failures",
    "connection": "conn", "connections": "conns", "disk": "volume", "requests": "reqs",
}  # fmt: skip
_UNITS = {
    "ms": ("seconds", 1e-3), "seconds": ("ms", 1e3), "ratio": ("percent", 100.0), "percent": ("ratio", 0.01),
    "bytes": ("MiB", 2.0**-20), "MiB": ("bytes", 2.0**20), "millicores": ("cores", 1e-3),
}  # fmt: skip
_UNIT_WORDS = frozenset(("ms", "s", "seconds", "ratio", "percent", "mi", "mib", "m"))


@dataclass(frozen=True, slots=True)
class DiagnosisInput:
    """The input of a diagnosis."""

    observations: Observations
    alerting: Mapping[ServiceName, datetime]
    impact: Impact | None = None


def build_service_alias(service: str) -> ServiceName:
    """Return an alias that reveals nothing about the service. Aliases sort in a different order from the real names."""
    return ServiceName("".join(chr(ord("a") + int(digit)) for digit in str(zlib.crc32(service.encode()))))


def mark_telemetry_missing(question: DiagnosisInput, *signals: Signal) -> DiagnosisInput:
    """Return the diagnosis input with some kinds of telemetry marked as missing."""
    why, remedy = "were kept back for this measurement", "measure without `--without`"
    seen = withhold_telemetry(question.observations, Withheld(signals=signals), why, remedy)
    return DiagnosisInput(seen, question.alerting, None if "impact" in signals else question.impact)


def _services_renamed(question: DiagnosisInput) -> DiagnosisInput:
    seen = question.observations
    names = sorted(IncidentReading(seen, question.alerting).names, key=len, reverse=True)
    pattern = re.compile(rf"(?<![\w-])(?:{'|'.join(map(re.escape, names))})(?![\w-])")
    text: Callable[[str], str] = partial(pattern.sub, lambda match: build_service_alias(match[0]))
    changes = (
        each.updated({name: text(getattr(each, name)) for name in ("summary", "detail")}).updated(
            {"service": each.service and build_service_alias(each.service), "files": tuple(map(text, each.files))}
        )
        for each in seen.changes
    )
    seen = replace(
        seen,
        metrics=tuple(replace(each, service=build_service_alias(each.service)) for each in seen.metrics),
        logs=tuple(
            replace(each, service=build_service_alias(each.service), message=text(each.message)) for each in seen.logs
        ),
        log_summaries=tuple(
            replace(each, service=build_service_alias(each.service), template=text(each.template))
            for each in seen.log_summaries
        ),
        traces=tuple(replace(each, service=build_service_alias(each.service)) for each in seen.traces),
        changes=tuple(changes),
        alerts=tuple(
            replace(
                each,
                service=each.service and build_service_alias(each.service),
                labels=tuple((name, text(value)) for name, value in each.labels),
                series=each.series and replace(each.series, service=build_service_alias(each.series.service)),
            )
            for each in seen.alerts
        ),
        topology=Topology(
            services=tuple(each.updated({"name": build_service_alias(each.name)}) for each in seen.topology.services),
            calls=tuple(
                (build_service_alias(caller), build_service_alias(callee)) for caller, callee in seen.topology.calls
            ),
        ),
    )
    return DiagnosisInput(
        seen, {build_service_alias(service): at for service, at in question.alerting.items()}, question.impact
    )


def _each_series(change: Callable[[MetricSeries], MetricSeries], question: DiagnosisInput) -> DiagnosisInput:
    seen = question.observations
    return replace(question, observations=replace(seen, metrics=tuple(map(change, seen.metrics))))


def _respell_metric(joint: str, word: Callable[[str], str], series: MetricSeries) -> MetricSeries:
    return replace(series, metric=joint.join(map(word, split_metric_name(series.metric))))


def _in_other_unit(series: MetricSeries) -> MetricSeries:
    if series.unit not in _UNITS:
        return series
    unit, factor = _UNITS[series.unit]
    name = "_".join(word for word in split_metric_name(series.metric) if word not in _UNIT_WORDS)
    return replace(series, metric=name, unit=unit, values=series.values * factor)


def _resample_series(seconds: float, series: MetricSeries) -> MetricSeries:
    """Resample a series as if it were scraped at the given interval, ending with its last sample."""
    if series.timestamps.size < 2:
        return series
    step = max(float(np.median(np.diff(series.timestamps))), 1e-3)
    every = max(1, round(seconds / step))
    if step < 2 * seconds:
        return replace(series, timestamps=series.timestamps[::-every][::-1], values=series.values[::-every][::-1])
    # A gauge that is scraped more often than it is updated repeats its value.
    times = np.sort(np.concatenate((series.timestamps, series.timestamps[:-1] + np.diff(series.timestamps) / 2)))
    return replace(series, timestamps=times, values=np.repeat(series.values, 2)[:-1])


def _shorter(series: MetricSeries) -> MetricSeries:
    first = series.values.size // 3
    return replace(series, timestamps=series.timestamps[first:], values=series.values[first:])


def _shuffle_telemetry(question: DiagnosisInput) -> DiagnosisInput:
    def shuffled[T](items: tuple[T, ...]) -> tuple[T, ...]:
        return tuple(random.Random(1).sample(items, len(items)))

    seen = question.observations
    topology = Topology(services=shuffled(seen.topology.services), calls=shuffled(seen.topology.calls))
    seen = replace(seen, metrics=shuffled(seen.metrics), logs=shuffled(seen.logs), traces=shuffled(seen.traces))
    return replace(question, observations=replace(seen, changes=shuffled(seen.changes), topology=topology))


SAME_FACTS: dict[str, Callable[[DiagnosisInput], DiagnosisInput]] = {
    "services renamed": _services_renamed,
    "metrics in CamelCase": partial(_each_series, partial(_respell_metric, "", str.capitalize)),
    "metrics with dots and synonyms": partial(
        _each_series, partial(_respell_metric, ".", lambda word: _SYNONYMS.get(word, word))
    ),
    "other units": partial(_each_series, _in_other_unit),
    "sampled every 30 s": partial(_each_series, partial(_resample_series, 30.0)),
    "sampled every 60 s": partial(_each_series, partial(_resample_series, 60.0)),
    "in random order": _shuffle_telemetry,
}
"""The changes to the telemetry that should not affect the diagnosis."""

FEWER_FACTS: dict[str, Callable[[DiagnosisInput], DiagnosisInput]] = {
    "a third less history": partial(_each_series, _shorter),
    "without metrics": lambda question: mark_telemetry_missing(question, "metrics"),
    "without logs": lambda question: mark_telemetry_missing(question, "logs"),
    "without traces": lambda question: mark_telemetry_missing(question, "traces"),
    "without topology": lambda question: mark_telemetry_missing(question, "topology"),
}
"""The changes to the telemetry that remove evidence."""
