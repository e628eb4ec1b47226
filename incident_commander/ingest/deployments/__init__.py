"""Reads the deployments that GitHub, GitLab and Argo CD report, as changes."""

from collections.abc import Mapping
from datetime import datetime

from pydantic import JsonValue

from ...domain.change import ReportedChange
from . import argocd, github, gitlab
from .deployment import Ignored, as_change

__all__ = ["Ignored", "deployment_tool", "parse_deployment"]

_TOOLS = (github, gitlab, argocd)


def parse_deployment(
    body: JsonValue, headers: Mapping[str, str], received_at: datetime, service: str = ""
) -> ReportedChange | Ignored | None:
    """Read a webhook of one of these tools; None if it comes from another sender.

    Args:
        headers: Names in lower case.
        service: The deployed service; empty: the one that the body names.

    Raises:
        BadAlert: it reports a deployment without saying what was deployed.
    """
    if not isinstance(body, dict) or "routing_key" in body:
        return None
    for tool in _TOOLS:
        if (read := tool.read(body, headers, received_at)) is not None:
            return read if isinstance(read, Ignored) else as_change(read, service, received_at)
    return None


def deployment_tool(body: Mapping[str, JsonValue]) -> str:
    """The name of the tool whose deployment webhook this is; empty for any other body."""
    return next((tool.NAME for tool in _TOOLS if tool.is_deployment(body)), "")
