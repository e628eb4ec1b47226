"""Parses the built-in alert sources, each of which is registered as an entry point in `pyproject.toml`."""

from typing import cast

from incident_commander.core.extensions.entry_points import built_in

from .endpoint import Endpoint, Post

ENDPOINTS = cast(tuple[Endpoint, ...], tuple(built_in("alert_sources").values()))
"""The built-in endpoints that use the standard response format. The SNS and PagerDuty endpoints are in `web/api/`."""

__all__ = ["ENDPOINTS", "Endpoint", "Post"]
