"""Writes what a risk's reader sees: what will happen, the evidence, and the advice."""

import re
from collections.abc import Iterable, Sequence
from datetime import datetime, timedelta

import numpy as np

from incident_commander.core.diagnosis.risk import CERTIFICATE, Capacity, Risk, RiskKind
from incident_commander.core.telemetry import Change
from incident_commander.core.texts.wording import format_as_one_line, format_count, format_quantity, join_with_and

from .steady_growth import DAY, ProjectedGrowth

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
    "disk": "{service}'s {thing} {name} will be full",
    "inodes": "{service}'s {thing} {name} will run out of inodes",
    "memory": "{service} will run out of memory",
    "descriptors": "{service} will run out of file descriptors",
    "connections": "{service} will reach its connection limit",
    "expiry": "{service}'s {thing} {name} will expire",
    "credits": "{service} will run out of burst credits",
    "quota": "{service} will reach its quota",
    "other": "{service} will reach the limit of {metric}",
}
_EXPIRED = "{service}'s {thing} {name} expired"
_EXPIRING = {"certificate": CERTIFICATE, "licence": "licen[cs]e", "token": "token", "domain": "domain"}
_CLAIM = "persistentvolumeclaim"
_COUNTED = {"descriptors": "descriptor", "connections": "connection", "inodes": "inode", "credits": "credit"}
_UNITS = (("day", DAY), ("hour", 3600.0), ("minute", 60.0), ("second", 1.0))
_MAX_LISTED_NAMES = 20
"""The number of mounts, claims or hosts that a text lists."""
_MIN_UNITS = 3
"""A duration is given in a unit that fits this many times, so that rounding does not distort it much."""


def format_risk_headline(risk: Risk, now: datetime) -> str:
    """Return the sentence that says what will happen and when, counted from `now`."""
    if risk.defect is not None:
        return risk.what
    if risk.has_expired:
        age = _span((now - risk.expected_at).total_seconds())
        return f"{_fill_risk_template(_EXPIRED, risk)} {age} ago."
    return f"{_fill_risk_template(risk.outcome or _OUTCOMES[risk.kind], risk)} {_time_left(risk, now)}."


def describe_expiry_evidence(
    expires_at: datetime, left_at_renewal: float | None, planned: datetime | None, *, has_expired: bool = False
) -> str:
    """Describe an expiry, with the seconds that were left at earlier renewals, or the renewal that was planned."""
    until = f"It {'was' if has_expired else 'is'} valid until {expires_at:%Y-%m-%d %H:%M} UTC."
    if planned is not None:
        return f"{until} Its renewal was due at {planned:%Y-%m-%d %H:%M} UTC, but has not happened."
    if left_at_renewal is None or has_expired:
        return until
    return f"{until} It is usually renewed about {_span(left_at_renewal)} before it expires, so renewal is overdue."


def describe_shared_resource(parts: Sequence[Risk]) -> str:
    """List the names under which one resource is reported. Return an empty string if it has only one."""
    claims = _distinct(each.name for each in parts if _CLAIM in each.labels)
    names = _distinct(each.name for each in parts if _CLAIM not in each.labels)
    services = _distinct(each.service for each in parts if _CLAIM not in each.labels)
    sentences = []
    if len(claims) > 1:
        sentences.append(f"The claims {_some(claims)} share this storage.")
    elif claims and names:
        sentences.append(f"The claim {_some(claims)} uses this storage.")
    if len(names) > 1 or (names and claims):
        verb = "mounted at" if parts[0].kind in ("disk", "inodes") else "reported for"
        sentences.append(f"It is {verb} {_some(names)}.")
    if len(services) > 1 and len(names) <= 1:
        sentences.append(f"It affects {_some(services)}.")
    return " ".join(sentences)


def describe_growth_evidence(
    capacity: Capacity,
    growth: ProjectedGrowth,
    *,
    began: datetime,
    now: datetime,
    changes: Sequence[Change],
    restarts: int,
) -> str:
    """Describe how fast a resource is being used up, and since when. A release at that time is named."""
    pace = _pace(capacity, growth)
    if restarts:
        return f"{pace}. It has already reached the limit and dropped again {format_count(restarts, 'time')}."
    raised = f" The limit has already been raised {format_count(capacity.raises, 'time')}." if capacity.raises else ""
    if release := _release_at_start(capacity, growth, began, changes):
        return f"{pace} since {_release_phrase(release, now)} ({release.reference}).{raised}"
    return f"{pace} for the last {_span((now - began).total_seconds())}.{raised}"


def _fill_risk_template(template: str, risk: Risk) -> str:
    """Fill in a sentence about a risk. A name that only repeats the service is left out."""
    has_own_name = risk.name and (risk.name != risk.service or "{service}" not in template)
    template = template if has_own_name else template.replace(" {name}", "")
    return template.format(
        service=risk.service, metric=risk.metric, thing=_thing(risk), name=format_as_one_line(risk.name)
    )


def _thing(risk: Risk) -> str:
    if risk.kind != "expiry":
        return "volume" if _CLAIM in risk.labels else "disk"
    return next((thing for thing, pattern in _EXPIRING.items() if re.search(pattern, risk.metric.lower())), risk.metric)


def _distinct(names: Iterable[str]) -> list[str]:
    return sorted(set(names) - {""})


def _some(names: Sequence[str]) -> str:
    more = [f"{len(names) - _MAX_LISTED_NAMES:,} more"] if len(names) > _MAX_LISTED_NAMES else []
    return join_with_and([*map(format_as_one_line, names[:_MAX_LISTED_NAMES]), *more])


def _time_left(risk: Risk, now: datetime) -> str:
    """Return a phrase such as `in 3 to 5 hours`."""
    latest_seconds = ((risk.latest or risk.expected_at) - now).total_seconds()
    if latest_seconds < 1:
        return "at any moment, if that has not happened already"
    unit, unit_seconds = _unit(latest_seconds)
    earliest = round((risk.earliest - now).total_seconds() / unit_seconds)
    latest = round(latest_seconds / unit_seconds)
    if risk.latest is None:
        return f"in about {format_count(latest, unit)}, or possibly much later"
    if earliest < 1:
        return f"within {format_count(latest, unit)}"
    if earliest < latest:
        return f"in {earliest} to {format_count(latest, unit)}"
    return f"in {format_count(latest, unit)}"


def _pace(capacity: Capacity, growth: ProjectedGrowth) -> str:
    """Return a clause such as `Usage has grown by 2 GB an hour`."""
    unit, unit_seconds = _unit(max(1.0, (growth.times[-1] - growth.times[0]) / 2))
    amount = float(f"{growth.rate * unit_seconds:.2g}")
    amount_text = format_quantity(amount, capacity.series.unit).replace("%", " percentage points")
    if capacity.series.unit == "count" and (noun := _COUNTED.get(capacity.kind)):
        amount_text = f"about {format_count(round(amount), noun)}" if amount >= 1 else f"about {amount_text} {noun}s"
    subject = "Usage has grown" if capacity.direction == "above" else "The amount that is left has fallen"
    article = "an" if unit == "hour" else "a"
    return f"{subject} by {amount_text} {article} {unit}"


def _release_at_start(
    capacity: Capacity, growth: ProjectedGrowth, began: datetime, changes: Sequence[Change]
) -> Change | None:
    """Return the release of the resource's service that is closest to the start of the growth, if one is close."""
    began_before_history = began.timestamp() < capacity.series.timestamps[0] + 1
    if began_before_history:
        return None
    tolerance = timedelta(seconds=max(float(np.diff(growth.times).max()), growth.block_seconds / 2))
    releases = [change for change in changes if change.kind == "deploy" and change.service == capacity.series.service]
    close_releases = [release for release in releases if abs(release.at - began) <= tolerance]
    return min(close_releases, key=lambda release: abs(release.at - began), default=None)


def _release_phrase(release: Change, now: datetime) -> str:
    age = now.date() - release.at.date()
    if age.days == 0:
        return f"the release at {release.at:%H:%M} UTC"
    if age < timedelta(weeks=1):
        return f"{release.at:%A}'s release"
    return f"the release on {release.at:%Y-%m-%d}"


def _unit(seconds: float) -> tuple[str, float]:
    """Return the largest unit that fits into a duration at least three times."""
    return next((unit for unit in _UNITS if seconds >= _MIN_UNITS * unit[1]), _UNITS[-1])


def _span(seconds: float) -> str:
    unit, unit_seconds = _unit(seconds)
    return format_count(round(seconds / unit_seconds), unit)
