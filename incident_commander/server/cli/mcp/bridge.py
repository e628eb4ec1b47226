"""Forwards MCP requests from stdio to a server's HTTP endpoint, which provides the tools and checks all permissions."""

import httpx
from mcp import MCPError, types
from mcp.server import Server
from mcp.server.stdio import stdio_server
from pydantic import BaseModel

from incident_commander.core.access.identity import NAME_HEADER
from incident_commander.core.release import RELEASE
from incident_commander.core.utilities.http import create_http_client, describe_http_failure

_TIMEOUT = httpx.Timeout(180, connect=10)
_HEADERS = {"Accept": "application/json, text/event-stream", "MCP-Protocol-Version": "2025-11-25", NAME_HEADER: "mcp"}


async def serve_mcp_bridge(url: str, token: str) -> None:
    """Forward requests until standard input closes.

    Each request is independent, so the server can restart between requests.
    """
    headers = _HEADERS | ({"Authorization": f"Bearer {token}"} if token else {})
    async with create_http_client(_TIMEOUT, headers=headers) as http, stdio_server() as (read, write):

        async def list_tools(context: object, params: object) -> types.ListToolsResult:
            return await _ask(http, url, types.ListToolsResult, "tools/list", {})

        async def call_tool(context: object, params: types.CallToolRequestParams) -> types.CallToolResult:
            call = {"name": params.name, "arguments": params.arguments or {}}
            return await _ask(http, url, types.CallToolResult, "tools/call", call)

        name = "incident-commander"
        server = Server(name, version=RELEASE.version, on_list_tools=list_tools, on_call_tool=call_tool)
        await server.run(read, write, server.create_initialization_options())


async def _ask[R: BaseModel](http: httpx.AsyncClient, url: str, result: type[R], method: str, params: object) -> R:
    try:
        answer = await http.post(url, json={"jsonrpc": "2.0", "id": 1, "method": method, "params": params})
    except httpx.HTTPError as error:
        problem = f"{url} did not answer ({describe_http_failure(error)}); start the server, or correct --server"
        raise MCPError(types.INTERNAL_ERROR, problem) from error
    try:
        return result.model_validate(types.JSONRPCResponse.model_validate_json(answer.content).result)
    except ValueError as error:
        check = "IC_API_TOKEN" if answer.status_code in (401, 403) else "--server"
        problem = f"{url} answered {answer.status_code}: {answer.text[:300]}; check {check}"
        raise MCPError(types.INTERNAL_ERROR, problem) from error
