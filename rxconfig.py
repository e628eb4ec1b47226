"""Reflex's configuration, made from the settings; see docs/running/hosting.md."""

from incident_commander.web.ui.hosting.config import reflex_config

config = reflex_config()
