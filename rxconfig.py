"""Reflex's configuration, made from the settings; see docs/running/hosting.md."""

from incident_commander.ui.hosting.config import reflex_config

config = reflex_config()
