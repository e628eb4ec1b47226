"""Writes what a risk's reader sees: what will happen, the evidence, and the advice."""

import re
from collections.abc import Sequence
from datetime import datetime, timedelta

import numpy as np

from ...domain.risk import Capacity, Risk, RiskKind
from ...domain.telemetry import Change
from ...domain.texts.wording import counted, quantity
from .growth import DAY, Growth

ADVICE: dict[RiskKind, str] = {
    "disk": "Find out what is writing to the disk. Delete or rotate that data, or enlarge the volume.",
    "inodes": "Find the directory in which small files accumulate, and delete the ones that are no longer needed.",
    "memory": "Look for a memory leak. A restart or a higher memory limit gives you more time.",
    "descriptors": "Look for files or sockets that are never closed. A restart gives you more time.",
    "connections": "Find the client that does not close its connections, or raise the connection limit.",
    "expiry": "Renew it. If it should be renewed automatically, find out why that has not happened.",
    "credits": "Reduce the load, or switch to an instance or volume type that does not depend on burst credits.",
    "quota": "Request a higher quota, or delete the resources that are no longer needed.",
    "other": "Find out why the usage is growing, and reduce it or raise the limit.",
}
_OUTCOMES: dict[RiskKind, str] = {
    "disk": "{service}'s disk will be full",
    "inodes": "{service}'s disk will run out of inodes",
    "memory": "{service} will run out of memory",
    "descriptors": "{service} will run out of file descriptors",
    "connections": "{service} will reach its connection limit",
    "expiry": "{service}'s {thing} will expire",
    "credits": "{service} will run out of burst credits",
    "quota": "{service} will reach its quota",
    "other": "{service} will reach the limit of {metric}",
}
_EXPIRING = {"certificate": "cert|ssl|tls|x509", "licence": "licen[cs]e", "token": "token", "domain": "domain"}
_COUNTED = {"descriptors": "descriptor", "connections": "connection", "inodes": "inode", "credits": "credit"}
_UNITS = (("day", DAY), ("hour", 3600.0), ("minute", 60.0), ("second", 1.0))


def headline(risk: Risk, now: datetime) -> str:
    """Return the sentence that says what will happen and when, counted from `now`."""
    if risk.defect is not None:
        return risk.what
    thing = next((name for name, words in _EXPIRING.items() if re.search(words, risk.metric.lower())), risk.metric)
    if risk.has_expired:
        return f"{risk.service}'s {thing} expired {_span((now - risk.expected_at).total_seconds())} ago."
    outcome = _OUTCOMES[risk.kind].format(service=risk.service, metric=risk.metric, thing=thing)
    earliest, expected = ((each - now).total_seconds() for each in (risk.earliest, risk.expected_at))
    latest = expected if risk.latest is None else (risk.latest - now).total_seconds()
    if latest < 1:
        return f"{outcome} at any moment, if that has not happened already."
    name, size = _unit(latest)
    low, high = round(earliest / size), round(latest / size)
    if risk.latest is None:
        return f"{outcome} in about {counted(high, name)}, or possibly much later."
    if low < 1:
        return f"{outcome} within {counted(high, name)}."
    return f"{outcome} in {f'{low} to ' if low < high else ''}{counted(high, name)}."


def expiry_evidence(expires_at: datetime, left_at_renewal: float | None, *, has_expired: bool = False) -> str:
    """Describe an expiry. `left_at_renewal` is the number of seconds that were left when it was renewed before."""
    until = f"It {'was' if has_expired else 'is'} valid until {expires_at:%Y-%m-%d %H:%M} UTC."
    if left_at_renewal is None or has_expired:
        return until
    return f"{until} It was previously renewed about {_span(left_at_renewal)} before it expired, so renewal is overdue."


def growth_evidence(
    capacity: Capacity, growth: Growth, began: datetime, now: datetime, changes: Sequence[Change], restarts: int
) -> str:
    """Describe how fast a resource is being used up, and since when. A release at that time is named."""
    name, size = _unit(max(1.0, (growth.times[-1] - growth.times[0]) / 2))
    rate = quantity(amount := float(f"{growth.rate * size:.2g}"), capacity.series.unit).replace(
        "%", " percentage points"
    )
    if capacity.series.unit == "count" and (noun := _COUNTED.get(capacity.kind)):
        rate = f"about {counted(round(amount), noun)}" if amount >= 1 else f"about {rate} {noun}s"
    subject = "Usage has grown" if capacity.direction == "above" else "The amount that is left has fallen"
    pace = f"{subject} by {rate} {'an' if name == 'hour' else 'a'} {name}"
    if restarts:
        return f"{pace}. It has already reached the limit and dropped again {counted(restarts, 'time')}."
    slack = timedelta(seconds=max(float(np.diff(growth.times).max()), 0.5 * growth.block_seconds))
    releases = [
        each
        for each in changes
        if each.kind == "deploy" and each.service == capacity.series.service and abs(each.at - began) <= slack
    ]
    if not releases or began.timestamp() < capacity.series.timestamps[0] + 1:
        return f"{pace} for the last {_span((now - began).total_seconds())}."
    release = min(releases, key=lambda each: abs(each.at - began))
    if release.at.date() == now.date():
        return f"{pace} since the release at {release.at:%H:%M} UTC ({release.reference})."
    is_this_week = (now.date() - release.at.date()).days < 7
    when = f"{release.at:%A}'s release" if is_this_week else f"the release on {release.at:%Y-%m-%d}"
    return f"{pace} since {when} ({release.reference})."


def _unit(seconds: float) -> tuple[str, float]:
    """Return the largest unit that fits into a duration at least three times."""
    return next((unit for unit in _UNITS if seconds >= 3 * unit[1]), _UNITS[-1])


def _span(seconds: float) -> str:
    name, size = _unit(seconds)
    return counted(round(seconds / size), name)
