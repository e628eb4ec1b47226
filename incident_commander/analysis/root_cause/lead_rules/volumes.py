"""Finds volumes that fill up or respond slowly, and gauges that jump without a real cause."""

from collections import Counter
from collections.abc import Iterator
from typing import Literal

from ....domain.base import ServiceName
from ....domain.telemetry import LogRecord
from ....domain.texts.wording import metric_of
from ...anomalies.deviations import Deviation, clean
from ...changes.planned_work import ANNOUNCED, announcement
from ...clues import DECISIVE, REFUTING, SLIGHT, STRONG, SUPPORTING, Clue, Lead, Passing
from ...forecast.limits import time_to_limit
from ...weights import says
from ...words import multiple, quoted, sentence
from ..reading import IncidentReading
from ..registry import shared_lead_rule
from ..resources import GROWN, jumped, own_strength, traffic_factor

Filler = Literal["logs", "temporary", "data"]

_HORIZON_SECONDS, _SOON_SECONDS = 7200.0, 1800.0
"""The time limits for forecasting that a volume will be full.

The forecast looks `_HORIZON_SECONDS` ahead. A volume that will be full within `_SOON_SECONDS` is urgent. The trend is
also measured over the last `_SOON_SECONDS`.
"""
_FLOODED = 3.0
"""A slow volume is considered overloaded rather than broken if its load has grown by this factor."""
_NEARLY_FULL = 0.9


@shared_lead_rule
def filling_volume(reading: IncidentReading) -> Iterator[Lead]:
    """Suggest a full disk when a volume is filling steadily, or is full while writes fail."""
    for d in (d for d in reading.harmful if (d.meaning.kind, d.meaning.resource) == ("saturation", "disk")):
        service, until = d.series.service, _seconds_until_full(d)
        failing = [
            f
            for f in reading.harmful
            if (f.series.service, f.meaning.kind, f.meaning.resource) == (service, "errors", "disk")
        ]
        clues = [*_logged(reading, service, "disk_fills", STRONG)]
        clues += [Clue("metrics", sentence(each), STRONG * each.score, each.onset) for each in failing[:1]]
        if jumped(d) and not failing:
            clues.append(
                Clue(
                    "metrics",
                    f"{metric_of(d.series.metric, service)} jumped suddenly, but all writes succeed.",
                    REFUTING,
                )
            )
        elif until and not jumped(d):
            clues.append(
                Clue("metrics", f"The volume is filling steadily and will be full in {until / 60:.0f} min.", STRONG)
            )
        near = (d.fullness or 0.0) >= _NEARLY_FULL or (until is not None and until < _SOON_SECONDS)
        yield Lead(service, "disk_full", d.onset, tuple(clues), 1.0 if near else 0.3)


@shared_lead_rule
def slow_volume(reading: IncidentReading) -> Iterator[Lead | Passing]:
    """Suggest a volume that became slow without being full.

    If planned work explains it, predict that the problem will end by itself.
    """
    full = {lead.service for lead in filling_volume(reading) if isinstance(lead, Lead) and lead.support > 0}
    full |= {
        d.series.service
        for d in reading.harmful
        if d.meaning.remaining and d.meaning.resource == "disk" and own_strength(d) > 0.5
    }
    for d in (d for d in reading.harmful if d.meaning.kind == "io"):
        service, grown = d.series.service, traffic_factor(d.series.service, reading.deviations)
        if planned := announcement(reading.telemetry.changes, "volume_work", service, d.onset):
            what = f"Planned work on {service} ({quoted(planned.summary)}) slows its volume until the work ends."
            yield Passing(service, Clue("changes", what, ANNOUNCED))
        elif service not in full and all(
            (each.about, each.kind) != (service, "out_of_space") for each in reading.observations
        ):
            clues = [
                Clue("metrics", sentence(d), DECISIVE * d.score, d.onset),
                *_logged(reading, service, "slow_disk", SUPPORTING),
            ]
            if grown > GROWN:
                what = f"Requests to {service} grew to {multiple(grown)} times the usual rate."
                clues.append(Clue("metrics", what, SLIGHT if grown > _FLOODED else -SUPPORTING))
            concern = reading.symptomatic.get(service, 0.0) / 2
            yield Lead(service, "overload" if grown > _FLOODED else "node_failure", d.onset, tuple(clues), concern)


def what_fills(logs: tuple[LogRecord, ...], service: ServiceName, since: float) -> Filler:
    """Return what is filling a volume according to the service's recent logs, or `data` if the logs do not say."""
    own = [record.message for record in logs if record.service == service and record.at.timestamp() >= since]
    fillers: tuple[Filler, ...] = ("temporary", "logs")
    said = Counter(filler for message in own for filler in fillers if says(f"{filler}_on_disk", message))
    return max(said, key=said.__getitem__, default="data")


def _logged(reading: IncidentReading, service: ServiceName, topic: str, strength: float) -> list[Clue]:
    own = [p for p in reading.patterns if p.service == service and says(topic, p.example)]
    return [Clue("logs", p.sentence, strength, p.first_seen.timestamp()) for p in own[:1]]


def _seconds_until_full(deviation: Deviation) -> float | None:
    """Return the seconds until a volume is full at its current trend, or None if it is not expected to fill."""
    if deviation.capacity is None:
        return None
    times, values = clean(deviation.series.timestamps, deviation.series.values)
    recent = times >= max(deviation.onset, times[-1] - _SOON_SECONDS)
    forecast = time_to_limit(times[recent], values[recent], deviation.capacity, "above", _HORIZON_SECONDS)
    return forecast.seconds if forecast is not None else None
