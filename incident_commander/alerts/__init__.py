"""Reads alerts from requests and queues, and groups them into incidents."""

from .grouping.outcome import AlertOutcome
from .grouping.regrouping import CannotRegroup, merge_into_incident, move_to_incident, split_off_incident
from .intake import Intake, IntakeResult, Overloaded
from .parsing.bad_alert import BadAlert, Parsed, TooManyAlerts, format_rejected_value
from .parsing.limits import MAX_BODY_BYTES
from .sources.alertmanager import parse_alertmanager
from .sources.cloud_events import parse_binary_cloud_event, parse_cloud_event, parse_cloud_events
from .sources.eventbridge import parse_eventbridge
from .sources.generic import parse_generic
from .sources.pagerduty import hash_routing_key, parse_pagerduty, parse_pagerduty_change
from .sources.prometheus import parse_prometheus
from .sources.sns import build_alertmanager_sns_config, parse_sns, read_envelope, read_notification
from .sources.sns_https import SnsOverHttps
from .sources.sns_trust import Sns, SnsRefused, SnsTrust, SnsUnavailable, Unverified

__all__ = [
    "MAX_BODY_BYTES",
    "AlertOutcome",
    "BadAlert",
    "CannotRegroup",
    "Intake",
    "IntakeResult",
    "Overloaded",
    "Parsed",
    "Sns",
    "SnsOverHttps",
    "SnsRefused",
    "SnsTrust",
    "SnsUnavailable",
    "TooManyAlerts",
    "Unverified",
    "build_alertmanager_sns_config",
    "format_rejected_value",
    "hash_routing_key",
    "merge_into_incident",
    "move_to_incident",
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
    "split_off_incident",
]
