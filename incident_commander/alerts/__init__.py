"""Reads alerts from requests and queues, and groups them into incidents."""

from .grouping.placement import AlertOutcome
from .grouping.regrouping import CannotRegroup, merge, move, split
from .intake import Acceptance, Intake, Overloaded
from .parsing.bad_alert import BadAlert, Parsed, TooManyAlerts, shown
from .parsing.limits import MAX_BODY_BYTES
from .sources.alertmanager import parse_alertmanager
from .sources.cloud_events import parse_binary_cloud_event, parse_cloud_event, parse_cloud_events
from .sources.eventbridge import parse_eventbridge
from .sources.generic import parse_generic
from .sources.pagerduty import integration, parse_pagerduty, parse_pagerduty_change
from .sources.prometheus import parse_prometheus
from .sources.sns import alertmanager_configuration, parse_sns, read_envelope, read_notification
from .sources.sns_https import SnsOverHttps
from .sources.sns_trust import Sns, SnsRefused, SnsTrust, SnsUnavailable, Unverified

__all__ = [
    "MAX_BODY_BYTES",
    "Acceptance",
    "AlertOutcome",
    "BadAlert",
    "CannotRegroup",
    "Intake",
    "Overloaded",
    "Parsed",
    "Sns",
    "SnsOverHttps",
    "SnsRefused",
    "SnsTrust",
    "SnsUnavailable",
    "TooManyAlerts",
    "Unverified",
    "alertmanager_configuration",
    "integration",
    "merge",
    "move",
    "parse_alertmanager",
    "parse_binary_cloud_event",
    "parse_cloud_event",
    "parse_cloud_events",
    "parse_eventbridge",
    "parse_generic",
    "parse_pagerduty",
    "parse_pagerduty_change",
    "parse_prometheus",
    "parse_sns",
    "read_envelope",
    "read_notification",
    "shown",
    "split",
]
