"""Lets a later payload about the same alert take another route, such as a warning that has become critical.

Paging keeps an alert on the route that it first took. Grafana OnCall routes every payload, and opens an alert group for
each route. So an alert has one copy for each route that it takes, and a resolution ends all of them.

Alerts in Alertmanager's format need no copies, because one with other labels is another alert.
"""

from collections.abc import Callable
from dataclasses import replace

from incident_commander.core.alert import Alert
from incident_commander.core.base import Fingerprint

from ..grouping.recognition import SHARED_COPY_DIGITS, may_have_route_copies
from ..parsing.bad_alert import Parsed
from .integrations import Integration
from .payloads import mark_integration_alert


def split_alerts_by_route(integration: Integration, parsed: Parsed, find_route_key: Callable[[Alert], str]) -> Parsed:
    """Return the alerts with a fingerprint and an alert group that depend on their route."""
    alerts = (
        _copy_for_route(integration, alert, find_route_key(alert)) if may_have_route_copies(alert) else alert
        for alert in parsed.alerts
    )
    return replace(parsed, alerts=tuple(alerts))


def _copy_for_route(integration: Integration, alert: Alert, route_key: str) -> Alert:
    ending = integration.compute_fingerprint("route", route_key)[SHARED_COPY_DIGITS:]
    fingerprint = Fingerprint(alert.fingerprint[:SHARED_COPY_DIGITS] + ending)
    return mark_integration_alert(integration, alert.updated({"fingerprint": fingerprint}), fingerprint)
