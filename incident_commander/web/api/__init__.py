"""The HTTP API: alerts, incidents, operators' controls, demo runs and health."""

from .alerts.lost_alerts import LostAlerts
from .alerts.shortcut import create_alert_shortcut
from .application import build_api, prepare_routes
from .services import ApiServices, SlackApp

__all__ = ["ApiServices", "LostAlerts", "SlackApp", "build_api", "create_alert_shortcut", "prepare_routes"]
