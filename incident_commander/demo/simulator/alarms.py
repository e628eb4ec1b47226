"""Evaluates the demo company's alert rules on scraped metrics, as Prometheus and Alertmanager would."""

from collections.abc import Callable
from copy import copy
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from functools import lru_cache
from hashlib import sha256
from pathlib import Path
from typing import Literal

import numpy as np
from pydantic import Field

from incident_commander.core.alert import DEMO_RUN_LABEL, Severity
from incident_commander.core.base import JsonObject, RunId, ServiceName, Value, encode_canonical_json
from incident_commander.core.files.toml import load_toml
from incident_commander.core.telemetry import ServiceKind

from .archive import COLUMN, SampleArchive
from .assumptions import Assumptions

RULES_FILE = Path(__file__).parent / "alarms.toml"
STILL_FIRING = "0001-01-01T00:00:00Z"


class SimulatedAlertRule(Value):
    """An alert rule that watches one metric on services of the given kinds.

    `hold` selects the assumption that sets how long the condition must be true before the alert fires. `summary`
    and the further `annotations` are templates, which may contain `{service}` and `{value}`.
    """

    alertname: str
    metric: str
    above: float
    kinds: tuple[ServiceKind, ...]
    severity: Severity
    hold: Literal["critical", "warning"] = Field(alias="for")
    summary: str
    annotations: dict[str, str] = {}


class _RulesFile(Value):
    rules: tuple[SimulatedAlertRule, ...]


@lru_cache(maxsize=1)
def load_rules(path: Path = RULES_FILE) -> tuple[SimulatedAlertRule, ...]:
    """Read and validate the rules."""
    return load_toml(path, _RulesFile).rules


@dataclass(slots=True)
class SimulatedAlarm:
    """The state of one alert rule for one service.

    Attributes:
        pending_since: When the rule's condition became true, in seconds since the simulation began. None while it is
            false.
        fired_at: When the alarm began to fire. None while the alarm is not firing.
        last_true: The last time at which the condition was true.
        resolved_at: When the alarm was last resolved. That period of firing began at `last_fired_at`.
    """

    rule: SimulatedAlertRule
    position: int
    service: ServiceName
    hold_seconds: float
    pending_since: float | None = None
    fired_at: float | None = None
    last_true: float = 0.0
    last_fired_at: float | None = None
    resolved_at: float | None = None
    value: float = 0.0


class Alarms:
    """The state of every alarm of a company, updated with each scrape."""

    def __init__(self, archive: SampleArchive, assumptions: Assumptions) -> None:
        hold = {
            "critical": assumptions.alert_for_critical_seconds.value,
            "warning": assumptions.alert_for_warning_seconds.value,
        }
        self.alarms = [
            SimulatedAlarm(rule, i, spec.name, hold[rule.hold])
            for rule in load_rules()
            for i, spec in enumerate(archive.services)
            if spec.kind in rule.kinds and rule.metric in archive.exported[i]
        ]
        self.scrapes = 0
        self._keep_firing_seconds = assumptions.alert_keep_firing_seconds.value
        self._awake: set[int] = set()
        self._positions = np.array([a.position for a in self.alarms])
        self._columns = np.array([COLUMN[a.rule.metric] for a in self.alarms])
        self._limits = np.array([a.rule.above for a in self.alarms])

    def fork(self) -> Alarms:
        """Return an independent copy."""
        twin = copy(self)
        twin.alarms = [replace(a) for a in self.alarms]
        twin._awake = set(self._awake)
        return twin

    def any_firing(self) -> bool:
        return any(self.alarms[i].fired_at is not None for i in self._awake)

    def ever_fired(self) -> bool:
        """Return whether any alarm has fired so far."""
        return any(a.last_fired_at is not None for a in self.alarms)

    def evaluate(self, archive: SampleArchive, row: int) -> bool:
        """Evaluate the rules on one more scrape. Return True if an alarm began or ended."""
        at = (row + 1) * archive.interval
        self.scrapes = row + 1
        values = archive.rows[row][self._positions, self._columns]
        over = values > self._limits
        changed = False
        for number in sorted(self._awake | {int(i) for i in np.flatnonzero(over)}):
            alarm = self.alarms[number]
            if over[number]:
                self._awake.add(number)
                changed = self._holds(alarm, at, float(values[number])) or changed
            elif alarm.fired_at is None:
                alarm.pending_since = None
                self._awake.discard(number)
            elif at - alarm.last_true >= self._keep_firing_seconds:
                alarm.fired_at = None
                alarm.pending_since = None
                alarm.resolved_at = at
                self._awake.discard(number)
                changed = True
        return changed

    @staticmethod
    def _holds(alarm: SimulatedAlarm, at: float, value: float) -> bool:
        alarm.value = value
        alarm.last_true = at
        if alarm.pending_since is None:
            alarm.pending_since = at
        if alarm.fired_at is None and at - alarm.pending_since >= alarm.hold_seconds:
            alarm.fired_at = alarm.last_fired_at = at
            alarm.resolved_at = None
            return True
        return False


def build_alarm_webhook_body(
    alarms: Alarms, run: RunId, stamp: Callable[[float], str], *, ended_since: float | None
) -> JsonObject:
    """Return an Alertmanager webhook v4 body: every firing alarm, and those that ended after `ended_since`.

    Args:
        stamp: A function that converts seconds since the simulation began to an alert's timestamp.
    """
    entries: list[JsonObject] = []
    for alarm in alarms.alarms:
        if alarm.fired_at is not None:
            entries.append(_entry(alarm, run, stamp(alarm.fired_at), None))
        elif (
            alarm.resolved_at is not None
            and alarm.last_fired_at is not None
            and (ended_since is None or alarm.resolved_at > ended_since)
        ):
            entries.append(_entry(alarm, run, stamp(alarm.last_fired_at), stamp(alarm.resolved_at)))
    status = "firing" if any(e["status"] == "firing" for e in entries) else "resolved"
    return {
        "version": "4",
        "groupKey": f'{{}}:{{{DEMO_RUN_LABEL}="{run}"}}',
        "truncatedAlerts": 0,
        "status": status,
        "receiver": "incident-commander",
        "groupLabels": {DEMO_RUN_LABEL: run},
        "commonLabels": {DEMO_RUN_LABEL: run},
        "commonAnnotations": {},
        "externalURL": "",
        "alerts": list(entries),
    }


class Stamp:
    """Formats simulation times as the timestamps of alerts.

    A run with a pace (a fixed multiple of real time) uses wall-clock time. Any other run uses simulated time.
    """

    def __init__(self, epoch: datetime, opened_at: datetime, started_at: datetime, pace: float | None) -> None:
        self._epoch = epoch
        self._opened_at = opened_at
        self._started_at = started_at
        self._pace = pace

    def __call__(self, seconds: float) -> str:
        """Return the time as RFC 3339."""
        moment = self._epoch + timedelta(seconds=seconds)
        if self._pace is not None:
            moment = self._started_at + (moment - self._opened_at) / self._pace
        return moment.isoformat(timespec="milliseconds").replace("+00:00", "Z")


def _entry(alarm: SimulatedAlarm, run: RunId, starts_at: str, ends_at: str | None) -> JsonObject:
    labels: JsonObject = {
        "alertname": alarm.rule.alertname,
        "service": alarm.service,
        "severity": alarm.rule.severity,
        DEMO_RUN_LABEL: run,
    }
    templates = {"summary": alarm.rule.summary, **alarm.rule.annotations}
    return {
        "status": "firing" if ends_at is None else "resolved",
        "labels": labels,
        "annotations": {
            **{name: text.format(service=alarm.service, value=alarm.value) for name, text in templates.items()},
            "description": f"{alarm.rule.metric} above {alarm.rule.above:g} for {alarm.hold_seconds:.0f} s",
        },
        "startsAt": starts_at,
        "endsAt": ends_at or STILL_FIRING,
        "generatorURL": "",
        "fingerprint": sha256(encode_canonical_json(labels)).hexdigest()[:16],
    }
