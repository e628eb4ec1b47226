"""Endpoints that are compatible with Opsgenie's alert and heartbeat API, so existing senders only need a new URL."""

from .alerts import build_opsgenie_alerts_router as opsgenie_alerts_router
from .heartbeats import build_heartbeats_router as opsgenie_heartbeats_router
from .paths import OpsgeniePaths

__all__ = ["OpsgeniePaths", "opsgenie_alerts_router", "opsgenie_heartbeats_router"]
