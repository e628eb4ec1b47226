"""The HTTP API: alerts, incidents, operators' controls, practice runs and health."""

from .alerts.lost_alerts import LostAlerts
from .alerts.shortcut import shortcut_of
from .application import build_api, prepare_routes
from .services import ApiServices, SlackApp

__all__ = ["ApiServices", "LostAlerts", "SlackApp", "build_api", "prepare_routes", "shortcut_of"]
