"""The HTTP API: alerts, incidents, operators' controls, practice runs and health."""

from .alert_shortcut import shortcut_of
from .application import build_api, prepare_routes
from .lost_alerts import LostAlerts
from .services import ApiServices, SlackApp

__all__ = ["ApiServices", "LostAlerts", "SlackApp", "build_api", "prepare_routes", "shortcut_of"]
