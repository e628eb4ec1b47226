"""`incident-commander mcp`: serves a running server's MCP tools over standard input and output."""

import asyncio
from typing import Annotated

import typer

from incident_commander.core.settings import read_settings
from incident_commander.telemetry.json_api import validate_secret_setting, validate_url_setting


def mcp(
    server: Annotated[
        str, typer.Option(metavar="URL", help="The URL of the server. [default: this installation]")
    ] = "",
) -> None:
    """Serve a running server's MCP tools over stdio, with the permissions of the token in IC_API_TOKEN."""
    settings = read_settings()
    url = validate_url_setting("--server", server or settings.resolved_public_url(), "http://127.0.0.1:8000")
    token = validate_secret_setting("IC_API_TOKEN", settings.api_token.get_secret_value()) if settings.api_token else ""
    from .bridge import serve_mcp_bridge  # slow to import

    asyncio.run(serve_mcp_bridge(url.rstrip("/").removesuffix("/api/mcp") + "/api/mcp", token))
