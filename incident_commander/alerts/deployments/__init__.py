"""Converts deployment webhooks from GitHub, GitLab and Argo CD into changes."""

from collections.abc import Mapping
from datetime import datetime

from pydantic import JsonValue

from incident_commander.core.change import ReportedChange

from . import argocd, github, gitlab
from .deployment import Ignored, convert_deployment_to_change

__all__ = ["Ignored", "detect_deployment_tool", "parse_deployment"]

_TOOLS = (github, gitlab, argocd)


def parse_deployment(
    body: JsonValue, headers: Mapping[str, str], received_at: datetime, service: str = ""
) -> ReportedChange | Ignored | None:
    """Parse a webhook from GitHub, GitLab or Argo CD. Return None if it comes from another sender.

    Args:
        headers: The request headers, with lower-case names.
        service: The deployed service. If empty, the service is taken from the body.

    Raises:
        BadAlert: The webhook reports a deployment but does not say what was deployed.
    """
    if not isinstance(body, dict) or "routing_key" in body:
        return None
    for tool in _TOOLS:
        if (read := tool.read(body, headers, received_at)) is not None:
            return read if isinstance(read, Ignored) else convert_deployment_to_change(read, service, received_at)
    return None


def detect_deployment_tool(body: Mapping[str, JsonValue]) -> str:
    """Return the name of the tool that sent a deployment webhook, or an empty string for any other body."""
    return next((tool.NAME for tool in _TOOLS if tool.is_deployment(body)), "")
