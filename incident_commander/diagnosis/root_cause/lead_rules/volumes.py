"""Finds volumes that fill up or respond slowly, and gauges that jump without a real cause."""

from collections import Counter
from collections.abc import Callable, Iterator
from typing import Literal

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import FaultKind
from incident_commander.core.telemetry import LogRecord
from incident_commander.core.texts.wording import format_service_metric
from incident_commander.diagnosis.anomalies.deviations import Deviation, clean_series
from incident_commander.diagnosis.changes.planned_work import ANNOUNCED, find_work_announcement
from incident_commander.diagnosis.clues import DECISIVE, REFUTING, SLIGHT, STRONG, SUPPORTING, Clue, Lead, Transient
from incident_commander.diagnosis.forecast.limits import forecast_time_to_limit
from incident_commander.diagnosis.meaning.errors import infer_error_kind
from incident_commander.diagnosis.meaning.observation_kinds import DISK_FILLS
from incident_commander.diagnosis.weights import has_topic_phrase
from incident_commander.diagnosis.words import describe_deviation, format_growth_factor, quote_log_message

from ..incident_reading import IncidentReading
from ..registry import shared_lead_rule
from ..resources import GROWN, compute_traffic_factor, is_sudden_rise, measure_own_exhaustion

Filler = Literal["logs", "temporary", "data"]
"""The kind of files that fill a volume."""

_FORECAST_HORIZON_SECONDS = 7200.0
"""How far ahead the forecast looks. A volume that lasts longer is a risk rather than an incident."""
_TREND_SECONDS = 1800.0
"""The recent period over which the trend is measured, so that the forecast follows the current rate."""
_URGENT_SECONDS = 1800.0
"""A volume that will be full within this time is urgent, because little time is left to free or add space."""
_URGENT_USAGE = 0.9
"""A volume that uses this share of its capacity is urgent whatever its trend, because one burst can fill it."""
_URGENT_CONCERN = 1.0
_NON_URGENT_CONCERN = 0.3
"""The severity, in [0, 1], of a volume that is filling but still has room and time."""
_MIN_EXHAUSTION_STRENGTH = 0.5
"""How clearly, in [0, 1], a metric of free space must show exhaustion for a slow volume to count as full."""
_MIN_OVERLOAD_GROWTH_FACTOR = 3.0
"""A slow volume is considered overloaded rather than broken if its load has grown by more than this factor."""
_SLOW_VOLUME_CONCERN_SHARE = 0.5
"""The severity of a slow volume, as a share of its service's symptoms. Unlike a full one, it still accepts writes."""


@shared_lead_rule
def filling_volume(reading: IncidentReading) -> Iterator[Lead]:
    """Suggest a full disk when a volume is filling steadily, or is full while writes fail."""
    for usage in filter(_is_disk_usage, reading.harmful):
        yield _full_disk_lead(usage, reading)


@shared_lead_rule
def slow_volume(reading: IncidentReading) -> Iterator[Lead | Transient]:
    """Suggest a volume that became slow without being full.

    If planned work explains it, predict that the problem will end by itself.
    """
    for slowdown in reading.harmful:
        if slowdown.meaning.kind != "io":
            continue
        service = slowdown.series.service
        if work := find_work_announcement(reading.telemetry.changes, "volume_work", service, slowdown.onset):
            what = (
                f"Planned work on {service} ({quote_log_message(work.summary)}) slows its volume until the work ends."
            )
            yield Transient(service, Clue("changes", what, ANNOUNCED))
        elif not _is_running_out_of_space(service, reading):
            yield _slow_volume_lead(slowdown, reading)


def identify_volume_filler(logs: tuple[LogRecord, ...], service: ServiceName, since: float) -> Filler:
    """Return what is filling a volume according to the service's recent logs, or `data` if the logs do not say."""
    messages = [record.message for record in logs if record.service == service and record.at.timestamp() >= since]
    fillers: tuple[Filler, ...] = ("temporary", "logs")
    mentions: Counter[Filler] = Counter()
    for message in messages:
        mentions.update(filler for filler in fillers if has_topic_phrase(f"{filler}_on_disk", message))
    return max(mentions, key=lambda filler: mentions[filler], default="data")


def _is_disk_usage(deviation: Deviation) -> bool:
    return deviation.meaning.kind == "saturation" and deviation.meaning.resource == "disk"


def _full_disk_lead(usage: Deviation, reading: IncidentReading) -> Lead:
    """Collect the clues for and against a full disk, given a rise in the volume's usage."""
    service = usage.series.service
    seconds_left = _seconds_until_full(usage)
    write_errors = _write_errors(service, reading)
    is_jump = is_sudden_rise(usage)

    clues = _log_clues(service, reading, lambda line: infer_error_kind(line) in DISK_FILLS, STRONG)
    if write_errors is not None:
        clues.append(Clue("metrics", describe_deviation(write_errors), STRONG * write_errors.score, write_errors.onset))
    elif is_jump:
        what = f"{format_service_metric(usage.series.metric, service)} jumped suddenly, but all writes succeed."
        clues.append(Clue("metrics", what, REFUTING))
    if seconds_left and not is_jump:
        what = f"The volume is filling steadily and will be full in {seconds_left / 60:.0f} min."
        clues.append(Clue("metrics", what, STRONG))

    is_nearly_full = (usage.fullness or 0.0) >= _URGENT_USAGE
    is_full_soon = seconds_left is not None and seconds_left < _URGENT_SECONDS
    concern = _URGENT_CONCERN if is_nearly_full or is_full_soon else _NON_URGENT_CONCERN
    return Lead(service, "disk_full", usage.onset, tuple(clues), concern=concern)


def _seconds_until_full(usage: Deviation) -> float | None:
    """Return the seconds until a volume is full at its current trend, or None if it is not expected to fill."""
    if usage.capacity is None:
        return None
    times, values = clean_series(usage.series.timestamps, usage.series.values)
    recent = times >= max(usage.onset, times[-1] - _TREND_SECONDS)
    forecast = forecast_time_to_limit(times[recent], values[recent], usage.capacity, "above", _FORECAST_HORIZON_SECONDS)
    return forecast.seconds if forecast is not None else None


def _write_errors(service: ServiceName, reading: IncidentReading) -> Deviation | None:
    """Return the most important rise in a service's disk errors, or None."""
    for deviation in reading.harmful:
        meaning = deviation.meaning
        if deviation.series.service == service and meaning.kind == "errors" and meaning.resource == "disk":
            return deviation
    return None


def _is_running_out_of_space(service: ServiceName, reading: IncidentReading) -> bool:
    """Return whether any metric or observation shows that a service's volume is full or filling up."""
    if any(_shows_full_disk(d, reading) for d in reading.harmful if d.series.service == service):
        return True
    return any(each.about == service and each.kind == "out_of_space" for each in reading.observations)


def _shows_full_disk(deviation: Deviation, reading: IncidentReading) -> bool:
    if _is_disk_usage(deviation) and _full_disk_lead(deviation, reading).support > 0:
        return True
    is_free_space = deviation.meaning.remaining and deviation.meaning.resource == "disk"
    return is_free_space and measure_own_exhaustion(deviation) > _MIN_EXHAUSTION_STRENGTH


def _slow_volume_lead(slowdown: Deviation, reading: IncidentReading) -> Lead:
    """Suggest an overload if the slow volume's service has far more traffic, and a failing machine otherwise."""
    service = slowdown.series.service
    growth = compute_traffic_factor(service, reading.deviations)
    is_overloaded = growth > _MIN_OVERLOAD_GROWTH_FACTOR

    clues = [Clue("metrics", describe_deviation(slowdown), DECISIVE * slowdown.score, slowdown.onset)]
    clues += _log_clues(service, reading, lambda line: has_topic_phrase("slow_disk", line), SUPPORTING)
    if growth > GROWN:
        what = f"Requests to {service} grew to {format_growth_factor(growth)} times the usual rate."
        clues.append(Clue("metrics", what, SLIGHT if is_overloaded else -SUPPORTING))

    fault: FaultKind = "overload" if is_overloaded else "node_failure"
    concern = _SLOW_VOLUME_CONCERN_SHARE * reading.symptomatic.get(service, 0.0)
    return Lead(service, fault, slowdown.onset, tuple(clues), concern=concern)


def _log_clues(
    service: ServiceName, reading: IncidentReading, matches: Callable[[str], bool], strength: float
) -> list[Clue]:
    """Return a clue for the service's first log pattern that matches, or an empty list if there is none."""
    for pattern in reading.patterns:
        if pattern.service == service and matches(pattern.example):
            return [Clue("logs", pattern.sentence, strength, pattern.first_seen.timestamp())]
    return []
