"""Parses the built-in alert sources, each of which is registered as an entry point in `pyproject.toml`."""

from typing import cast

from incident_commander.core.extensions.entry_points import load_built_in_entry_points

from .endpoint import AlertEndpoint, Post

ENDPOINTS = cast(tuple[AlertEndpoint, ...], tuple(load_built_in_entry_points("alert_sources").values()))
"""The built-in endpoints that use the standard response format. The SNS and PagerDuty endpoints are in `web/api/`."""

__all__ = ["ENDPOINTS", "AlertEndpoint", "Post"]
