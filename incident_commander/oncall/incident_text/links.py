"""Finds the links of a notification, and the text of the alert that it is about."""

import re
from collections.abc import Iterator, Sequence
from urllib.parse import quote

from incident_commander.core.alert import SEVERITIES, Alert
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts.wording import format_as_one_line

from ..decisions.history import Condition

MAX_LINK_LENGTH = 1000
_WEB_ADDRESS = re.compile(r"https?://[^\s<>\"]+")
_LINKS = (
    ("Runbook", ("runbook_url", "runbook")),
    ("Dashboard", ("dashboard_url", "dashboard")),
    ("Panel", ("panel_url",)),
)
"""The links that a message can include, each with the alert annotations that can supply its URL."""


def build_incident_url(ops: str, incident_id: str) -> str:
    """Return the URL of an incident's page."""
    return f"{ops}/incidents/{quote(incident_id, safe='')}"


def list_alert_links(alerts: Sequence[Alert], paged_for: Condition | None = None) -> Iterator[tuple[str, str]]:
    """Yield the links of `list_annotation_links`, and then the alert's query, which is too long for a message."""
    yield from list_annotation_links(alerts, paged_for)
    queries = (_web_address(alert.generator_url) for alert in sort_own_alerts_first(alerts, paged_for))
    if query := next(filter(None, queries), ""):
        yield "Query", query


def list_annotation_links(alerts: Sequence[Alert], paged_for: Condition | None = None) -> Iterator[tuple[str, str]]:
    """Yield the runbook, dashboard and panel that the alerts name, in the order of `sort_own_alerts_first`."""
    alerts = sort_own_alerts_first(alerts, paged_for)
    for name, annotations in _LINKS:
        if link := next((link for alert in alerts if (link := _find_annotation_link(alert, annotations))), ""):
            yield name, link


def find_alert_text(record: IncidentRecord, alerts: Sequence[Alert]) -> str:
    """Return the first alert's own text, unless the title already contains it."""
    alike = (alert for alert in alerts if (alert.name, alert.service) == (alerts[0].name, alerts[0].service))
    texts = (alert.annotations.get(name, "") for alert in alike for name in ("summary", "description"))
    said = next((format_as_one_line(written, 300) for written in texts if written.strip()), "")
    return "" if said.rstrip(".") in record.incident.title else said


def sort_own_alerts_first(alerts: Sequence[Alert], paged_for: Condition | None) -> list[Alert]:
    """Sort alerts so that firing ones come first, then those that the reader is paged for, then the most severe."""
    own = (paged_for.name, paged_for.service) if paged_for else None
    return sorted(
        alerts,
        key=lambda alert: (
            alert.status != "firing",
            (alert.name, alert.service or "") != own,
            SEVERITIES.index(alert.severity),
        ),
    )


def _find_annotation_link(alert: Alert, names: Sequence[str]) -> str:
    return next((link for name in names if (link := _web_address(alert.annotations.get(name, "")))), "")


def _web_address(written: str) -> str:
    """Return the text if it consists of a single URL, or else an empty string."""
    written = written.strip()
    return written if len(written) <= MAX_LINK_LENGTH and _WEB_ADDRESS.fullmatch(written) else ""
