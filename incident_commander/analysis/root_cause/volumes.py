"""Finds volumes that fill up or respond slowly, and gauges that jump without a real cause."""

from typing import Literal

from ...domain.base import ServiceName
from ...domain.telemetry import Change, LogRecord
from ...domain.texts.wording import metric_of
from ..anomalies.deviations import Deviation, clean
from ..changes.planned_work import announcement
from ..clues import Clue, Lead, Passing
from ..forecast.limits import time_to_limit
from ..logs.patterns import Pattern
from ..words import multiple, quoted, sentence
from .resources import is_symptom, jumped, own_strength, traffic_factor

Filler = Literal["logs", "temporary", "data"]

_FULL_WORDS = ("no space", "volume is", "disk full", "could not extend", "disk is", "could not write", "read-only file")
_SLOW_WORDS = ("write to volume took", "slow i/o", "i/o timeout", "fsync took", "sync took", "write took", "slow write")
_FILLERS: tuple[tuple[Filler, tuple[str, ...]], ...] = (
    ("temporary", ("temporary file", "temp file", "spool", "backup-", ".part", ".tmp")),
    ("logs", ("log rotated", "statement log", "log file", "logs kept")),
)
_HORIZON_SECONDS = 7200.0
_FLOODED = 3.0
"""A volume with so many times its usual load is slow without being broken."""
_NEARLY_FULL = 0.9
_SNAPSHOT_PASSES = 8.0


def volume_leads(
    found: tuple[Deviation, ...],
    patterns: tuple[Pattern, ...],
    changes: tuple[Change, ...],
    stated: tuple[Lead, ...] = (),
) -> tuple[tuple[Lead, ...], tuple[Passing, ...]]:
    """Return leads to volumes that fill up or became slow, and the slow ones explained by announced work."""
    leads: list[Lead] = []
    passing: list[Passing] = []
    ongoing = tuple(d for d in found if d.harmful_now)
    full = {
        d.series.service
        for d in ongoing
        if d.meaning.remaining and d.meaning.resource == "disk" and own_strength(d) > 0.5
    }
    full |= {lead.service for lead in stated if lead.fault == "disk_full"}
    for deviation in ongoing:
        if deviation.meaning.kind == "saturation" and deviation.meaning.resource == "disk":
            lead = _fills(deviation, ongoing, patterns)
            if lead.weight > 0:
                full.add(lead.service)
                leads.append(lead)
    for deviation in ongoing:
        if deviation.meaning.kind != "io":
            continue
        service = deviation.series.service
        planned = announcement(changes, "volume_work", service, deviation.onset)
        if planned is not None:
            what = f"Planned work on {service} ({quoted(planned.summary)}) slows its volume until the work ends."
            passing.append(Passing(service, Clue("changes", what, _SNAPSHOT_PASSES)))
        elif service not in full:
            leads.append(_slow(deviation, found, patterns))
    return tuple(leads), tuple(passing)


def what_fills(logs: tuple[LogRecord, ...], service: ServiceName, since: float) -> Filler:
    """Return what fills a volume according to the service's log lines since a time; data if they say nothing."""
    said: dict[Filler, int] = {}
    for record in logs:
        if record.service == service and record.at.timestamp() >= since:
            text = record.message.lower()
            for filler, words in _FILLERS:
                if any(word in text for word in words):
                    said[filler] = said.get(filler, 0) + 1
                    break
    return max(said, key=lambda filler: said[filler], default="data")


def _seconds_until_full(deviation: Deviation) -> float | None:
    """Seconds until a volume is full, by its latest trend; None: not foreseen."""
    if deviation.capacity is None:
        return None
    times, values = clean(deviation.series.timestamps, deviation.series.values)
    recent = times >= max(deviation.onset, times[-1] - 1800.0)
    forecast = time_to_limit(times[recent], values[recent], deviation.capacity, "above", _HORIZON_SECONDS)
    return forecast.seconds if forecast is not None else None


def _fills(deviation: Deviation, ongoing: tuple[Deviation, ...], patterns: tuple[Pattern, ...]) -> Lead:
    service = deviation.series.service
    own = [p for p in patterns if p.service == service and any(w in p.example.lower() for w in _FULL_WORDS)]
    failing = [
        d
        for d in ongoing
        if d.series.service == service and d.meaning.kind == "errors" and d.meaning.resource == "disk"
    ]
    clues = [Clue("logs", p.sentence, 2.5, p.first_seen.timestamp()) for p in own[:1]]
    clues += [Clue("metrics", sentence(d), 2.0 * d.score, d.onset) for d in failing[:1]]
    until = _seconds_until_full(deviation)
    if jumped(deviation):
        if not failing:
            what = f"{metric_of(deviation.series.metric, service)} jumped suddenly, but all writes succeed."
            clues.append(Clue("metrics", what, -7.0))
    elif until is not None and until > 0:
        clues.append(Clue("metrics", f"The volume is filling steadily and will be full in {until / 60:.0f} min.", 3.0))
    borne_out = sum(clue.weight for clue in clues) > 1.5
    near = (deviation.fullness or 0.0) >= _NEARLY_FULL or (until is not None and until < 1800.0)
    concern = 1.0 if borne_out and near else 0.3 if borne_out else 0.0
    return Lead(service, "disk_full", deviation.onset, tuple(clues), concern)


def _slow(deviation: Deviation, found: tuple[Deviation, ...], patterns: tuple[Pattern, ...]) -> Lead:
    service = deviation.series.service
    own = [p for p in patterns if p.service == service and any(w in p.example.lower() for w in _SLOW_WORDS)]
    clues = [Clue("metrics", sentence(deviation), 4.5 * deviation.score, deviation.onset)]
    clues += [Clue("logs", p.sentence, 1.5, p.first_seen.timestamp()) for p in own[:1]]
    grown = traffic_factor(service, found)
    if grown > _FLOODED:
        clues.append(Clue("metrics", f"The load on {service} grew to {multiple(grown)} times the usual level.", 0.5))
    elif grown > 1.3:
        clues.append(Clue("metrics", f"Requests to {service} grew to {multiple(grown)} times the usual rate.", -2.0))
    felt = max((d.score for d in found if d.series.service == service and is_symptom(d) and d.ongoing), default=0.0)
    return Lead(service, "overload" if grown > _FLOODED else "node_failure", deviation.onset, tuple(clues), 0.5 * felt)
