"""Handles alerts that only monitor or control the alerting system: heartbeats, which always fire, and alerts that
notify nobody.

A heartbeat does not open an incident as long as it keeps arriving. If it stops, an incident is opened, because other
alerts might also be failing to arrive.
"""

import re
from collections.abc import Mapping
from dataclasses import replace
from datetime import datetime, timedelta
from functools import cache, lru_cache
from pathlib import Path
from typing import Literal
from urllib.parse import unquote_plus

from incident_commander.core.alert import INTEGRATION_ANNOTATION, LAST_HEARTBEAT, Alert
from incident_commander.core.base import Value
from incident_commander.core.files.toml import load_toml
from incident_commander.core.store import Heartbeat, Unit

from .opsgenie.alerts import SOURCE as OPSGENIE
from .opsgenie.definitions import build_missed_ping_alert, read_heartbeat_definition
from .parsing.labels import compute_fingerprint
from .words.severity import load_severity_words

REGULAR_AFTER = 3
"""The number of times that a heartbeat must be received before its absence is reported."""

SURE_AFTER = timedelta(minutes=10)
"""How long a heartbeat must have been arriving before its absence is reported.

The same duration is also added to the usual interval as a margin when deciding whether a heartbeat is overdue.
"""

GRACE = timedelta(minutes=1)
"""How late a ping may be when the heartbeat has a configured interval. Scheduled jobs never run at exactly the same
second.
"""

FIRST_WAIT = timedelta(hours=25)
"""How long to wait for the next ping while a heartbeat's interval is unknown. This is long enough for a daily job."""

_FILE = Path(__file__).with_name("heartbeats.toml")


class HeartbeatReading(Value):
    """The rules for recognising heartbeats and test alerts. `heartbeats.toml` explains each field."""

    names: tuple[str, ...]
    texts: tuple[str, ...]
    expressions: tuple[str, ...]
    silent_names: tuple[str, ...]
    silent_severities: tuple[str, ...]
    trials: tuple[dict[str, str], ...]


@cache
def heartbeat_reading() -> HeartbeatReading:
    return load_toml(_FILE, HeartbeatReading)


def classify_control_alert(alert: Alert) -> Literal["heartbeat", "silent"] | None:
    """Classify an alert as a `heartbeat` or as a `silent` alert, neither of which opens an incident.

    Return None for an ordinary alert.
    """
    if alert.is_declared or (alert.source == OPSGENIE and "alertname" not in alert.labels):
        return None  # its name is a free text, such as "Dead man's switch has expired"
    if INTEGRATION_ANNOTATION in alert.annotations:
        return None  # Grafana OnCall routes every alert, and receives heartbeats at another URL
    reading = heartbeat_reading()
    said = " ".join(alert.annotations.values()) if len(alert.annotations) < 10 else ""
    if _any(reading.names, alert.name, whole=True) or _any(reading.texts, said) or _is_constant(alert.generator_url):
        return "heartbeat"
    stating = load_severity_words().labels
    severities = {text.strip().lower() for name, text in alert.labels.items() if name.lower() in stating}
    if _any(reading.silent_names, alert.name, whole=True) or not severities.isdisjoint(reading.silent_severities):
        return "silent"
    return None


def is_trial(alert: Alert) -> bool:
    """Return whether this is a test alert. A test alert notifies people and then ends automatically."""
    return has_test_labels(alert.labels)


def has_test_labels(labels: Mapping[str, str]) -> bool:
    """Return whether these are the labels of a test alert."""
    return any(trial.items() <= labels.items() for trial in heartbeat_reading().trials)


async def take_heartbeat(unit: Unit, alert: Alert, now: datetime) -> Alert | None:
    """Record that a heartbeat was received or resolved.

    Returns:
        An alert which reports that the heartbeat has stopped or resumed. None if nothing changed, or if too few
            heartbeats have arrived for their interval to be known.
    """
    known = await unit.heartbeats.find(alert.fingerprint)
    if alert.status != "firing":
        regular = known is not None and not known.missing and is_regular(known)
        return await record_stopped_heartbeat(unit, known, now) if known and regular else None
    if known is None or known.missing:
        await unit.heartbeats.save(Heartbeat(alert, 1, now, now, timedelta(), missing=False))
        over = {"status": "resolved", "ends_at": now}
        return None if known is None else _build_stopped_alert(known, now).model_copy(update=over)
    pause = max(known.longest_pause, now - known.last_at)
    await unit.heartbeats.save(
        replace(known, alert=alert, received=known.received + 1, last_at=now, longest_pause=pause)
    )
    return None


async def find_stopped_heartbeats(unit: Unit, now: datetime) -> list[Heartbeat]:
    """Return the heartbeats that are overdue and have not been reported yet."""
    return [heartbeat for heartbeat in await unit.heartbeats.expected() if _is_overdue(heartbeat, now)]


async def record_stopped_heartbeat(unit: Unit, heartbeat: Heartbeat, now: datetime) -> Alert:
    """Record that a heartbeat has stopped, and return the alert about it."""
    await unit.heartbeats.save(replace(heartbeat, missing=True))
    return (
        build_missed_ping_alert(heartbeat, now)
        if read_heartbeat_definition(heartbeat)
        else _build_stopped_alert(heartbeat, now)
    )


def is_regular(heartbeat: Heartbeat) -> bool:
    """Return whether a heartbeat has been received often enough for its usual interval to be known."""
    return heartbeat.received >= REGULAR_AFTER and heartbeat.last_at - heartbeat.since >= SURE_AFTER


def _is_overdue(heartbeat: Heartbeat, now: datetime) -> bool:
    silence, usual = now - heartbeat.last_at, 1.5 * heartbeat.longest_pause + SURE_AFTER
    definition = read_heartbeat_definition(heartbeat)
    if definition is None:
        return is_regular(heartbeat) and silence > usual
    learned = usual if is_regular(heartbeat) else max(usual, FIRST_WAIT)
    return definition.enabled and silence > (definition.period + GRACE if definition.period else learned)


def _build_stopped_alert(heartbeat: Heartbeat, now: datetime) -> Alert:
    """Create the alert for a heartbeat that has stopped. `AlertPlacement.place` masks it."""
    alert = heartbeat.alert.as_sent
    labels = {name: text for name, text in alert.labels.items() if name not in load_severity_words().labels}
    labels |= {"alertname": f"{alert.name} stopped"}
    summary = f"The heartbeat alert {alert.name} was last received at {heartbeat.last_at:%H:%M} UTC"
    return alert.model_copy(
        update={
            "fingerprint": compute_fingerprint(labels),
            "name": labels["alertname"],
            "severity": "high",
            "status": "firing",
            "labels": labels,
            "annotations": {
                "summary": summary,
                LAST_HEARTBEAT: heartbeat.last_at.isoformat(timespec="seconds"),
                "description": (
                    "Prometheus, Alertmanager or the connection may be down, so other alerts may be missing."
                ),
            },
            "starts_at": heartbeat.last_at,
            "ends_at": None,
            "received_at": now,
            "said_at": None,
        }
    )


@lru_cache(maxsize=256)
def _is_constant(generator_url: str) -> bool:
    url = unquote_plus(generator_url)
    return any(f"expr={expression}" in url for expression in heartbeat_reading().expressions)


@lru_cache(maxsize=4096)
def _any(patterns: tuple[str, ...], text: str, *, whole: bool = False) -> bool:
    match = re.fullmatch if whole else re.search
    return any(match(pattern, text, re.IGNORECASE) for pattern in patterns)
