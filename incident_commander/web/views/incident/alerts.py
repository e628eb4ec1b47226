"""The alerts of an incident, grouped by rule, with the labels that tell them apart."""

from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime
from itertools import accumulate
from typing import Annotated

from incident_commander.core.alert import DEMO_RUN_LABEL, DISCOVERED_SERVICE, FORMER_SERVICE, SEVERITIES, Alert
from incident_commander.core.base import Fingerprint, Value
from incident_commander.core.privacy.resource_names import shorten_generated_name
from incident_commander.core.store.repositories.alerts import RuleCounts
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.reader_zone import convert_to_reader_zone
from incident_commander.core.utilities.grouping import group_by
from incident_commander.core.utilities.shortening import shorten_text
from incident_commander.oncall.incident_text import list_alert_links

from ..local_times import VERBATIM, Verbatim

MAX_RULES, MAX_ALERTS_PER_RULE = 30, 5
"""The number of alert rules that the first tab shows, and the number of alerts shown for each rule."""
UNFOLDED_LABELS = 20
"""The number of labels that are shown initially. The rest are in a collapsed section."""
_MAX_LABELS, _FOLDED_CHARACTERS, _MAX_TEXT_LENGTH = 100, 3000, 1000
_SHOWN_ELSEWHERE = frozenset(("alertname", "severity", DEMO_RUN_LABEL))


class LinkRow(Value):
    """A link that is attached to an alert. The target is always a web address."""

    name: str
    href: str


class IncidentAlertRow(Value):
    """One alert, with all sources that reported it.

    `labels` omits the labels that all alerts of the same rule share. `silenced_as` is the service name that a silence
    must have, which is never one that was only discovered.
    """

    fingerprint: str
    name: Verbatim
    service: str
    severity: str
    status: str
    sources: str
    began: str
    summary: Verbatim
    labels: Annotated[tuple[str, ...], VERBATIM]
    reason: str
    silenced_as: str = ""


class InstanceRow(Value):
    """The labels and texts that distinguish one alert from the other alerts of the same rule."""

    labels: Annotated[tuple[str, ...], VERBATIM]
    text: Verbatim


class RuleRow(Value):
    """The alerts of one rule and service, with what they have in common.

    Attributes:
        instances: The individual alerts. It is empty if the rule has only one alert.
        more: The count of the alerts that are not listed in `instances`.
    """

    key: Verbatim
    name: Verbatim
    service: str
    severity: str
    status: str
    total: int
    began: str
    summary: Verbatim
    description: Verbatim
    labels: Annotated[tuple[str, ...], VERBATIM]
    links: tuple[LinkRow, ...]
    instances: tuple[InstanceRow, ...]
    more: int


class AlertsView(Value):
    """A summary of the displayed alerts. These are the firing alerts, or all alerts if none is firing.

    Attributes:
        labels: The labels that all of these alerts share. It is empty if all alerts belong to one rule.
        more: A note on how many alerts are not shown. It is empty if all are shown.
    """

    title: str = ""
    labels: Annotated[tuple[str, ...], VERBATIM] = ()
    more: str = ""


def build_alert_rule_rows(alerts: Sequence[Alert], counts: RuleCounts) -> tuple[AlertsView, tuple[RuleRow, ...]]:
    """Return the firing alerts grouped by rule, most severe first. If no alert is firing, return all alerts.

    Args:
        counts: The counts of all alerts of the incident. They are needed because `alerts` may be only a sample.
    """
    firing = count_firing_alerts(counts)
    latest = [each for each in index_latest_alerts(alerts).values() if each.status == "firing" or not firing]
    rules = _by_rule(sorted(latest, key=lambda alert: (SEVERITIES.index(alert.severity), alert.starts_at)))
    totals: dict[tuple[str, str], int] = {}
    for (name, service, status), count in counts.items():
        if status == "firing" or not firing:
            totals[name, service] = totals.get((name, service), 0) + count
    shared = _common(latest) if len(rules) > 1 else {}
    rows = tuple(_rule(rules[key], totals.get(key, 0), shared) for key in tuple(rules)[:MAX_RULES])
    total = sum(totals.values())
    left_out = total - sum(row.total for row in rows)
    noun = "firing alert" if firing else "alert"
    declared = sum(alert.is_declared for alert in latest)
    kinds = {noun: total - declared, "declaration": declared}
    title = " and ".join(text.format_count(count, kind) for kind, count in kinds.items() if count > 0)
    view = AlertsView(
        title=title or text.format_count(0, noun),
        labels=_labels(shared),
        more=f"{text.format_count(left_out, 'more alert')} of other rules" if left_out > 0 else "",
    )
    return view, rows


def build_alert_rows(reasons: Mapping[Fingerprint, str], alerts: Sequence[Alert]) -> tuple[IncidentAlertRow, ...]:
    """Return the alerts of an incident, oldest first. `reasons` gives the reason why each alert was grouped into it."""
    latest = sorted(index_latest_alerts(alerts).values(), key=lambda alert: alert.starts_at)
    common = {key: _common(rule) for key, rule in _by_rule(latest).items()}
    sources: dict[str, set[str]] = {}
    for alert in alerts:
        sources.setdefault(alert.fingerprint, set()).add(alert.source)
    return tuple(
        IncidentAlertRow(
            fingerprint=alert.fingerprint,
            name=alert.name,
            service=alert.service or "",
            silenced_as=alert.labels.get(FORMER_SERVICE, "")
            if DISCOVERED_SERVICE in alert.labels
            else alert.original_service,
            severity=alert.severity,
            status=alert.status,
            sources=" and ".join(sorted(sources[alert.fingerprint])),
            began=_began(alert),
            summary=_annotation(alert, "summary") or _annotation(alert, "description"),
            labels=_labels(alert.labels, without=common[alert.name, alert.service or ""]),
            reason="" if alert.is_declared else reasons.get(alert.fingerprint, ""),
        )
        for alert in latest
    )


def build_alert_link_rows(alerts: Sequence[Alert]) -> tuple[LinkRow, ...]:
    """Return the alerts' runbook, dashboard, panel and source links."""
    return tuple(
        LinkRow(name="Source" if name == "Query" else name, href=href) for name, href in list_alert_links(alerts)
    )


def count_firing_alerts(counts: RuleCounts) -> int:
    return sum(count for (_, _, status), count in counts.items() if status == "firing")


def index_latest_alerts(alerts: Sequence[Alert]) -> dict[str, Alert]:
    """Return the most recently received alert for each fingerprint."""
    return {alert.fingerprint: alert for alert in sorted(alerts, key=lambda alert: alert.received_at)}


def format_day_and_time(moment: datetime) -> str:
    """Format a time like `26 Dec 07:07 UTC`."""
    return f"{moment:%d %b %H:%M} UTC"


def _rule(alerts: Sequence[Alert], total: int, shared: Mapping[str, str]) -> RuleRow:
    first, common, total = alerts[0], _common(alerts), max(total, len(alerts))
    differing = [name for name in ("summary", "description") if len({_annotation(each, name) for each in alerts}) > 1]
    summary, description = (
        "" if name in differing else _annotation(first, name) for name in ("summary", "description")
    )
    instances = tuple(
        InstanceRow(
            labels=_labels(alert.labels, without=common),
            text=text.format_as_one_line(" ".join(dict.fromkeys(_annotation(alert, name) for name in differing)), 300),
        )
        for alert in (alerts[:MAX_ALERTS_PER_RULE] if len(alerts) > 1 else ())
    )
    name = shorten_generated_name(first.name)
    full_name = () if name == first.name else (f"alertname={first.name}",)
    return RuleRow(
        key=f"{first.name}/{first.service or ''}",
        name=name,
        service=first.service or "",
        severity=first.severity,
        status=first.status,
        total=total,
        began=_began(min(alerts, key=lambda alert: alert.starts_at)),
        summary=summary,
        description="" if description == summary else description,
        labels=(*full_name, *_labels(common, without=shared)),
        links=build_alert_link_rows(alerts),
        instances=instances,
        more=total - max(1, len(instances)),
    )


def _by_rule(alerts: Iterable[Alert]) -> dict[tuple[str, str], list[Alert]]:
    return group_by(alerts, lambda alert: (alert.name, alert.service or ""))


def _common(alerts: Sequence[Alert]) -> dict[str, str]:
    labels = alerts[0].labels.items()
    return {name: value for name, value in labels if all(each.labels.get(name) == value for each in alerts)}


def _labels(labels: Mapping[str, str], without: Iterable[str] = ()) -> tuple[str, ...]:
    names = sorted(labels.keys() - _SHOWN_ELSEWHERE - set(without))
    texts = tuple(text.format_as_one_line(f"{name}={labels[name]}", 200) for name in names[:_MAX_LABELS])
    folded = sum(length <= _FOLDED_CHARACTERS for length in accumulate(map(len, texts[UNFOLDED_LABELS:])))
    shown = texts[: UNFOLDED_LABELS + folded]
    return (*shown, f"and {len(names) - len(shown)} more") if len(names) > len(shown) else shown


def _annotation(alert: Alert, name: str) -> str:
    return shorten_text(alert.annotations.get(name, "").strip(), _MAX_TEXT_LENGTH)


def _began(alert: Alert) -> str:
    return (
        f"{convert_to_reader_zone(alert.starts_at):%H:%M} simulated time"
        if alert.traits.simulated
        else format_day_and_time(alert.starts_at)
    )
