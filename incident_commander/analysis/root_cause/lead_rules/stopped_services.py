"""Finds services that have stopped.

A service has stopped if it has no instances left, or if its metrics have stopped arriving while its callers are
failing.
"""

from collections.abc import Iterator
from dataclasses import dataclass

import numpy as np

from ....domain.base import ServiceName
from ....domain.telemetry import Change, MetricSeries
from ....domain.texts.wording import metric_of
from ...anomalies.deviations import clean
from ...call_graph import CallGraph
from ...clues import DECISIVE, STRONG, SUPPORTING, Clue, Lead
from ...meaning.metric_kinds import meaning_of
from ...words import amount
from ..reading import IncidentReading
from ..registry import shared_lead_rule

_NOT_YET_FELT = 0.8
_FAILING = 0.02
"""The minimum increase in a caller's error ratio for the caller to count as failing."""
_NOTICED_SECONDS = 120.0
"""The time within which callers' metrics should show that a service has stopped."""
_RELEASED_SECONDS = 60.0
"""The maximum time for which a release is expected to leave a service without instances.

The reported time of the release may also differ from the start of the outage by this much.
"""
_LATE_SAMPLES = 2.5
_FEWEST = 3
"""The minimum number of samples, or of series, needed to establish what is normal."""


@shared_lead_rule
def stopped_service(reading: IncidentReading) -> Iterator[Lead]:
    """Suggest a service that lost all its instances, or whose metrics all stopped while its callers are failing."""
    until, by_service, graph = reading.telemetry.window.end.timestamp(), reading.series, reading.graph
    for service, own in sorted(by_service.items()):
        clues = [clue for series in own if (clue := _none_left(series, until)) is not None][:1]
        silent = None if clues else _silent_since(service, own, until)
        onset = clues[0].at if clues else silent
        if onset is None or starts_again(service, onset, until, reading.telemetry.changes):
            continue
        if any(
            fact.about == service and fact.kind in ("unmonitored", "connections_full") for fact in reading.observations
        ):
            continue  # it is running, but its exporter cannot connect
        callers = _callers(service, onset, by_service, graph)
        if not callers.failing and (silent is not None or (callers.measured and until - onset > _NOTICED_SECONDS)):
            continue  # no caller is affected: it runs unobserved, or is not needed
        if silent is not None:
            clues.append(Clue("metrics", f"{service} stopped reporting metrics.", SUPPORTING, silent))
        if callers.failing:
            clues.append(Clue("metrics", callers.failing, STRONG))
        concern = 1.0 if callers.failing else _NOT_YET_FELT
        yield Lead(service, "service_down", onset, tuple(clues), concern)


def starts_again(service: ServiceName, onset: float, until: float, changes: tuple[Change, ...]) -> bool:
    """Return whether a service has just stopped because it is being released.

    During a release, the old instances may stop before the new instances are ready to respond.
    """
    released = [c.at.timestamp() for c in changes if c.kind == "deploy" and c.service == service]
    return until - onset <= _RELEASED_SECONDS and any(abs(at - onset) <= _RELEASED_SECONDS for at in released)


@dataclass(frozen=True, slots=True)
class Stop:
    """A drop in a service's instance count to zero.

    Attributes:
        usual: The usual number of instances.
        at: The time of the first sample with no instances, in seconds since the epoch.
        samples: The number of samples with no instances so far.
    """

    usual: float
    at: float
    samples: int


def stop_of(series: MetricSeries, until: float) -> Stop | None:
    """Return when an instance count fell to zero, or None if the series is not an instance count or instances remain at
    `until`.
    """
    meaning = meaning_of(series.metric, series.unit)
    if meaning.kind != "availability" or meaning.share or series.unit not in ("count", ""):
        return None
    times, values = clean(series.timestamps, series.values)
    if values.size < _FEWEST or values[-1] != 0 or until - times[-1] > _LATE_SAMPLES * _step(times) + _NOTICED_SECONDS:
        return None
    running = np.flatnonzero(values)
    if running.size < _FEWEST or float(np.median(values[running])) < 1:
        return None
    stopped = int(running[-1]) + 1
    return Stop(float(np.median(values[running])), float(times[stopped]), values.size - stopped)


def _none_left(series: MetricSeries, until: float) -> Clue | None:
    """Return a clue if the instance count fell to zero.

    One sample is strong evidence, because instance counts are not noisy.
    """
    stop = stop_of(series, until)
    if stop is None:
        return None
    fell = f"{metric_of(series.metric, series.service)} fell from {amount(stop.usual, series.unit)} to 0"
    return Clue("metrics", f"{fell}, so no instance is running.", DECISIVE if stop.samples > 1 else STRONG, stop.at)


def _silent_since(service: ServiceName, own: list[MetricSeries], until: float) -> float | None:
    """Return when a service's last series ended, in seconds since the epoch, or None if any series is still
    reporting.
    """
    ends: list[float] = []
    for series in own:
        times, _ = clean(series.timestamps, series.values)
        if times.size < _FEWEST:
            continue
        if until - times[-1] <= _LATE_SAMPLES * _step(times) + _NOTICED_SECONDS:
            return None
        ends.append(float(times[-1]))
    return max(ends) if len(ends) >= _FEWEST else None


@dataclass(frozen=True, slots=True)
class _Callers:
    """The state of a service's callers since the service stopped.

    Attributes:
        measured: Whether any caller's error ratio is known.
        failing: A sentence about the caller with the most errors, or an empty string if none is failing.
    """

    measured: bool
    failing: str


def _callers(
    service: ServiceName, onset: float, by_service: dict[ServiceName, list[MetricSeries]], graph: CallGraph
) -> _Callers:
    measured, worst, failing = False, _FAILING, ""
    for caller in sorted(graph.callers.get(service, frozenset())):
        for series in by_service.get(caller, ()):
            meaning = meaning_of(series.metric, series.unit)
            if meaning.kind != "errors" or not meaning.share:
                continue
            times, values = clean(series.timestamps, series.values)
            before, since = values[times < onset - _step(times)], values[times >= onset - _step(times)]
            if not before.size or not since.size:
                continue
            measured = True
            whole = meaning.capacity(series.unit, float(values.max())) or 1.0
            added = (float(since.max()) - float(np.median(before))) / whole
            if added > worst:
                worst = added
                failing = (
                    f"Errors in {caller}, which calls {service}, rose to {amount(float(since.max()), series.unit)}."
                )
    return _Callers(measured, failing)


def _step(times: np.ndarray[tuple[int, ...], np.dtype[np.float64]]) -> float:
    return float(np.median(np.diff(times))) if times.size > 1 else 0.0
