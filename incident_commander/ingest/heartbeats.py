"""Handles alerts that only serve the alerting itself: heartbeats, which always fire, and alerts that notify nobody.

A heartbeat opens no incident while it arrives. If it stops, other alerts may be lost too, and that opens an incident.
"""

import re
from dataclasses import replace
from datetime import datetime, timedelta
from functools import cache, lru_cache
from pathlib import Path
from typing import Literal
from urllib.parse import unquote_plus

from ..domain.alert import Alert
from ..domain.base import Value
from ..domain.files.toml import load_toml
from ..store import Heartbeat, Unit
from .labels import fingerprint
from .opsgenie.alerts import SOURCE as OPSGENIE
from .opsgenie.definitions import definition_of, missed_alert
from .words.severity import severity_words

REGULAR_AFTER = 3
"""How often a heartbeat must have been received before its absence is reported."""

SURE_AFTER = timedelta(minutes=10)
"""For how long a heartbeat must have been received, and how much longer than usual it must be missing."""

GRACE = timedelta(minutes=1)
"""How late a ping may be after a stated interval. Jobs never run at exactly the same second."""

FIRST_WAIT = timedelta(hours=25)
"""How long a pinged heartbeat may be silent while its interval is unknown: enough for a daily job."""

_FILE = Path(__file__).with_name("heartbeats.toml")


class HeartbeatReading(Value):
    """How such alerts are recognised; `heartbeats.toml` explains each field."""

    names: tuple[str, ...]
    texts: tuple[str, ...]
    expressions: tuple[str, ...]
    silent_names: tuple[str, ...]
    silent_severities: tuple[str, ...]
    trials: tuple[dict[str, str], ...]


@cache
def heartbeat_reading() -> HeartbeatReading:
    """The rules from `heartbeats.toml`, validated."""
    return load_toml(_FILE, HeartbeatReading)


def meant_for_alerting(alert: Alert) -> Literal["heartbeat", "silent"] | None:
    """Whether an alert is a heartbeat, or another one that opens no incident; None for an ordinary alert."""
    if alert.source == OPSGENIE and "alertname" not in alert.labels:
        return None  # its name is a free text, such as "Dead man's switch has expired"
    reading = heartbeat_reading()
    said = " ".join(alert.annotations.values()) if len(alert.annotations) < 10 else ""
    expression = unquote_plus(alert.generator_url)
    if (
        _any(reading.names, alert.name, whole=True)
        or _any(reading.texts, said)
        or any(f"expr={each}" in expression for each in reading.expressions)
    ):
        return "heartbeat"
    severities = {
        text.strip().lower() for name, text in alert.labels.items() if name.lower() in severity_words().labels
    }
    if _any(reading.silent_names, alert.name, whole=True) or severities & set(reading.silent_severities):
        return "silent"
    return None


def is_trial(alert: Alert) -> bool:
    """Whether this is a test alert: people are notified, and it ends by itself."""
    return any(trial.items() <= alert.labels.items() for trial in heartbeat_reading().trials)


async def take_heartbeat(unit: Unit, alert: Alert, now: datetime) -> Alert | None:
    """Record that a heartbeat was received or resolved.

    Returns:
        An alert that it stopped or came back; None if nothing changed, or if it was never regular.
    """
    known = await unit.heartbeats.find(alert.fingerprint)
    if alert.status != "firing":
        regular = known is not None and not known.missing and is_regular(known)
        return await report_stopped(unit, known, now) if known and regular else None
    if known is None or known.missing:
        await unit.heartbeats.save(Heartbeat(alert, 1, now, now, timedelta(), missing=False))
        over = {"status": "resolved", "ends_at": now}
        return None if known is None else _stopped(known, now).model_copy(update=over)
    pause = max(known.longest_pause, now - known.last_at)
    await unit.heartbeats.save(
        replace(known, alert=alert, received=known.received + 1, last_at=now, longest_pause=pause)
    )
    return None


async def stopped_heartbeats(unit: Unit, now: datetime) -> list[Heartbeat]:
    """The heartbeats that are overdue and have not been reported yet."""
    return [heartbeat for heartbeat in await unit.heartbeats.expected() if _is_overdue(heartbeat, now)]


async def report_stopped(unit: Unit, heartbeat: Heartbeat, now: datetime) -> Alert:
    """Record that a heartbeat has stopped, and return the alert about it."""
    await unit.heartbeats.save(replace(heartbeat, missing=True))
    return missed_alert(heartbeat, now) if definition_of(heartbeat) else _stopped(heartbeat, now)


def is_regular(heartbeat: Heartbeat) -> bool:
    """Whether a heartbeat was received often enough to know its usual pause."""
    return heartbeat.received >= REGULAR_AFTER and heartbeat.last_at - heartbeat.since >= SURE_AFTER


def _is_overdue(heartbeat: Heartbeat, now: datetime) -> bool:
    silence, usual = now - heartbeat.last_at, 1.5 * heartbeat.longest_pause + SURE_AFTER
    definition = definition_of(heartbeat)
    if definition is None:
        return is_regular(heartbeat) and silence > usual
    learned = usual if is_regular(heartbeat) else max(usual, FIRST_WAIT)
    return definition.enabled and silence > (definition.period + GRACE if definition.period else learned)


def _stopped(heartbeat: Heartbeat, now: datetime) -> Alert:
    """The alert about a heartbeat that has stopped."""
    alert = heartbeat.alert
    labels = {name: text for name, text in alert.labels.items() if name not in severity_words().labels}
    labels |= {"alertname": f"{alert.name} stopped"}
    summary = f"The heartbeat alert {alert.name} was last received at {heartbeat.last_at:%H:%M} UTC"
    return alert.model_copy(
        update={
            "fingerprint": fingerprint(labels),
            "name": labels["alertname"],
            "severity": "high",
            "status": "firing",
            "labels": labels,
            "annotations": {
                "summary": summary,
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


@lru_cache(maxsize=4096)
@lru_cache(maxsize=256)
def _any(patterns: tuple[str, ...], text: str, *, whole: bool = False) -> bool:
    match = re.fullmatch if whole else re.search
    return any(match(pattern, text, re.IGNORECASE) for pattern in patterns)
