"""`bench risks`: scans simulated services, and counts false risks and real ones that are reported in time."""

import time
from collections import Counter
from collections.abc import Callable, Iterator

import numpy as np
from numpy.random import Generator

from incident_commander.core.base import ServiceName, Value
from incident_commander.core.diagnosis.risk import Capacity, Risk
from incident_commander.core.telemetry import FloatArray, MetricSeries, convert_epoch_to_utc
from incident_commander.diagnosis.risks import assess_capacity_risk

from ..figures import format_or_dash, format_text_table

Pattern = Callable[[Generator], FloatArray]
_EPOCH = 1_772_409_600.0
_SCANS_PER_HOUR = 4
"""The default interval of the scan is 15 minutes. Each scan reads one sample per hour, counted back from its time."""
_HISTORY = 14 * 24 * _SCANS_PER_HOUR
_HOURS = np.arange(2 * _HISTORY) / _SCANS_PER_HOUR
"""The times of the samples: two weeks of history, followed by the two weeks that are scanned."""
_RESOURCES = 6


class RiskScores(Value):
    """The results of the scans.

    Attributes:
        false_risks: The number of healthy resources that were reported at least once, for each pattern.
        in_time: The share of planted risks that were reported with half of their time left. `kinds` breaks it down.
        coverage: The share of those first reports whose 80% interval includes the crossing.
    """

    false_per_100_services_a_week: float
    false_risks: dict[str, int]
    planted: int
    in_time: float
    kinds: dict[str, float]
    coverage: float | None
    cpu_seconds_per_1000_services: float


def run_risks(seed: int = 1, services: int = 100, every_hours: float = 1 / _SCANS_PER_HOUR) -> RiskScores:
    """Scan healthy services with six resources each, and as many planted risks of each kind as a fifth of them."""
    rng = np.random.default_rng(seed)
    false: Counter[str] = Counter()
    names = list(_HEALTHY)
    scans = range(_HISTORY, _HOURS.size, max(1, round(every_hours * _SCANS_PER_HOUR)))
    started = time.process_time()
    for number in range(services * _RESOURCES):
        name = names[number % len(names)]
        values = np.minimum(_noisy(rng, _HEALTHY[name](rng)), 0.995)
        false[name] += bool(list(_reports(values, scans)))
    cpu_seconds = (time.process_time() - started) / len(scans) * 1000 / services
    each_kind = max(1, services // 5)
    found = {name: [_first_report(rng, *kind) for _ in range(each_kind)] for name, kind in _PLANTED.items()}
    covered = [each for kind in found.values() for each in kind if each is not None]
    return RiskScores(
        false_per_100_services_a_week=false.total() / 2 * 100 / services,
        false_risks=dict(false),
        planted=each_kind * len(found),
        in_time=len(covered) / (each_kind * len(found)),
        kinds={name: 1 - kind.count(None) / each_kind for name, kind in found.items()},
        coverage=sum(covered) / len(covered) if covered else None,
        cpu_seconds_per_1000_services=cpu_seconds,
    )


def format_risk_scores(scores: RiskScores) -> str:
    rows = [
        ("False risks per 100 services a week", f"{scores.false_per_100_services_a_week:.1f}"),
        *((f"  {name}, in total", str(count)) for name, count in scores.false_risks.items() if count),
        (f"Reported with half of their time left, of {scores.planted} planted risks", f"{scores.in_time:.0%}"),
        *((f"  {name}", f"{share:.0%}") for name, share in scores.kinds.items()),
        ("Crossings within the first report's 80% interval", format_or_dash(scores.coverage, ".0%")),
        ("CPU seconds to assess 1,000 services once", f"{scores.cpu_seconds_per_1000_services:.1f}"),
    ]
    return format_text_table(("figure", "measured"), rows)


def _reports(values: FloatArray, scans: range) -> Iterator[Risk]:
    times = _EPOCH + 3600 * _HOURS
    for scan in scans:
        seen = slice(scan - _HISTORY, scan + 1, _SCANS_PER_HOUR)
        series = MetricSeries(ServiceName("service"), "used", "ratio", times[seen], values[seen])
        if risk := assess_capacity_risk(Capacity(series, "other", 1.0), convert_epoch_to_utc(times[scan])):
            yield risk


def _first_report(rng: Generator, pattern: Pattern, power: float, days: tuple[float, float]) -> bool | None:
    """Add growth to a pattern and scan it. Return whether the interval was right, or None if it came late."""
    base = pattern(rng)
    start = _HISTORY + int(rng.integers(24 * _SCANS_PER_HOUR))
    growth = (np.clip(_HOURS - _HOURS[start], 0, None) / (24 * rng.uniform(*days))) ** power
    course = base + (1 - base.max()) * growth
    crossing = int(np.argmax(course >= 1))
    risk = next(_reports(_noisy(rng, course), range(start, (start + crossing) // 2 + 1)), None)
    if risk is None:
        return None
    at = convert_epoch_to_utc(_EPOCH + 3600 * _HOURS[crossing])
    return risk.earliest <= at and (risk.latest is None or at <= risk.latest)


def _noisy(rng: Generator, course: FloatArray) -> FloatArray:
    return course + rng.normal(0, rng.uniform(0.0005, 0.015), course.size)


def _scale_shape(rng: Generator, shape: FloatArray, top: tuple[float, float] = (0.6, 0.95)) -> FloatArray:
    high = rng.uniform(*top)
    low = high * rng.uniform(0.2, 0.7)
    return np.asarray(low + (high - low) * (shape - shape.min()) / np.ptp(shape))


def _teeth(rng: Generator, hours: float, variation: float = 0.1) -> FloatArray:
    """Return a sawtooth whose teeth differ in height."""
    cycles = _HOURS / hours + rng.random()
    return np.asarray(cycles % 1 * rng.lognormal(0, variation, int(cycles[-1]) + 1)[cycles.astype(int)])


def _daily(rng: Generator) -> FloatArray:
    """Return daily peaks that differ in height, and may be lower at weekends."""
    days = _HOURS / 24 + rng.random()
    heights = rng.lognormal(0, 0.08, 30) * np.where(np.arange(30) % 7 < 5, 1, rng.choice((0.5, 1.0)))
    return np.asarray(np.sin(np.pi * days) ** 2 * heights[days.astype(int)])


def _job(rng: Generator) -> FloatArray:
    period = rng.choice((24, 24, 168))
    teeth = (_HOURS + rng.integers(period)) % period / rng.uniform(2, 10)
    return np.asarray(np.where(teeth <= 1, teeth, 0) * rng.lognormal(0, 0.1, 28).repeat(24 * _SCANS_PER_HOUR))


def _releases(rng: Generator) -> FloatArray:
    """Return the hours since the latest release. Releases come at random times."""
    is_release = rng.random(_HOURS.size) < 1 / (60 * _SCANS_PER_HOUR)
    return np.asarray(_HOURS - np.maximum.accumulate(np.where(is_release, _HOURS, 0)))


def _wander(rng: Generator) -> FloatArray:
    memory = np.exp(-_HOURS[_HOURS < 200] / rng.uniform(3, 50))
    return np.convolve(rng.standard_normal(_HOURS.size + memory.size - 1), memory, mode="valid")


_HEALTHY: dict[str, Pattern] = {
    "log rotation": lambda rng: _scale_shape(rng, _teeth(rng, rng.choice((6, 24, 24, 72, 168)))),
    "garbage collection": lambda rng: _scale_shape(rng, _teeth(rng, rng.uniform(0.05, 5))),
    "nightly or weekly job": lambda rng: _scale_shape(rng, _job(rng)),
    "daily pattern": lambda rng: _scale_shape(rng, _daily(rng)),
    "autoscaling storage": lambda rng: 0.9 - 0.1 * (1 - _teeth(rng, rng.uniform(24, 150), 0.0)),
    "full cache": lambda rng: _scale_shape(rng, np.minimum(_releases(rng), rng.uniform(2, 12)), (0.9, 0.99)),
    "plateau": lambda rng: _scale_shape(rng, -np.exp(-_releases(rng) / rng.uniform(2, 20))),
    "steps": lambda rng: _scale_shape(rng, rng.random(_HOURS.size)[(_HOURS - _releases(rng)).astype(int)]),
    "burst credits": lambda rng: _scale_shape(rng, np.clip(_daily(rng) - 0.3, 0, None)),
    "slow growth": lambda rng: rng.uniform(0.2, 0.6) + 0.1 * _HOURS / _HOURS[-1] + 0.05 * _daily(rng),
    "wandering": lambda rng: _scale_shape(rng, _wander(rng), (0.5, 0.9)),
    "flat": lambda rng: np.full(_HOURS.size, rng.uniform(0.05, 0.95)),
}
_PLANTED: dict[str, tuple[Pattern, float, tuple[float, float]]] = {
    "fast leak": (lambda rng: np.full(_HOURS.size, rng.uniform(0.2, 0.6)), 1.0, (0.5, 2)),
    "slow leak": (lambda rng: np.full(_HOURS.size, rng.uniform(0.3, 0.8)), 1.0, (2, 12)),
    "accelerating leak": (lambda rng: np.full(_HOURS.size, rng.uniform(0.2, 0.6)), 1.3, (2, 12)),
    "leak in a collected heap": (
        lambda rng: _scale_shape(rng, _teeth(rng, rng.uniform(0.05, 5)), (0.4, 0.7)),
        1.0,
        (2, 12),
    ),
    "growth under log rotation": (lambda rng: _scale_shape(rng, _teeth(rng, 24), (0.4, 0.7)), 1.0, (3, 12)),
    "growth under a daily pattern": (lambda rng: _scale_shape(rng, _daily(rng), (0.4, 0.7)), 1.0, (3, 12)),
}
"""For each kind of real risk: its pattern, the exponent of its growth, and the range of days until it crosses."""
