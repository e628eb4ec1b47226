"""Manages a session with one MCP server through Strands' client. Importing this module takes seconds."""

import asyncio
import logging
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from types import TracebackType
from uuid import uuid4

from mcp.types import Tool as Declared
from strands.tools.mcp import MCPClient

from incident_commander.core.base import JsonObject
from incident_commander.llm.masking import Masks

from ..citations import remove_control_characters
from ..tools import ToolError
from .servers_file import McpServer
from .transport import McpTransport

MAX_PAGES = 20
_NEVER_SECONDS = 3600
"""A startup timeout for Strands' client that is never meant to be reached.

Strands' own timeout cannot end the wait for a server, so the session closes the transport instead.
"""

for _name in ("strands.tools.mcp.mcp_client", "mcp.client.streamable_http"):
    # They log what a server sent, which may hold a secret. Each failure is reported as a ToolError instead.
    logging.getLogger(_name).disabled = True


class _Client(MCPClient):
    """Strands' MCP client, changed so that `stop` does nothing after a failed start.

    The base class would use an event loop that has already stopped, and would print errors.
    """

    is_started = False

    def stop(
        self, exc_type: type[BaseException] | None, exc_val: BaseException | None, exc_tb: TracebackType | None
    ) -> None:
        if self.is_started:
            super().stop(exc_type, exc_val, exc_tb)


class Session:
    """A session with an MCP server. After one timeout the server is disconnected, so later calls fail immediately."""

    def __init__(self, server: McpServer) -> None:
        self._server = server
        self._transport = McpTransport(server)
        self._client = _Client(self._transport.streams, startup_timeout=_NEVER_SECONDS)
        # The client's methods block. In the loop's shared threads, slow servers would hold up other work.
        self._thread = ThreadPoolExecutor(1, thread_name_prefix="mcp")

    async def open(self) -> list[Declared]:
        """Start or connect to the server, and return the tools that it declares. Raises ToolError."""
        with self._explained():
            async with asyncio.timeout(self._server.timeout_seconds):
                return await asyncio.wrap_future(self._thread.submit(self._start))

    async def call(self, name: str, arguments: JsonObject) -> list[object]:
        """Call a tool, and return the result's text content, or its structured content if there is no text.

        Raises ToolError if the call fails.
        """
        with self._explained():
            if self._transport.failure:
                raise ConnectionError
            async with asyncio.timeout(self._server.timeout_seconds):
                result = await self._client.call_tool_async(uuid4().hex, name, arguments)
            if result["status"] == "error" and self._transport.failure:
                raise ConnectionError
        texts = [part["text"] for part in result["content"] if "text" in part]
        if result["status"] == "error":
            raise ToolError(f"The tool reported an error: {self._safe(' '.join(texts))}")
        if not texts and result["content"] and "structuredContent" not in result:
            raise ToolError("The tool returned no text.")
        return [*texts] or ([result["structuredContent"]] if "structuredContent" in result else [])

    async def close(self) -> None:
        """Disconnect and stop the server's processes, even if the caller is cancelled."""
        self._transport.cut()
        stopped = self._thread.submit(self._stop)
        self._thread.shutdown(wait=False)
        await asyncio.shield(asyncio.wrap_future(stopped))

    def _start(self) -> list[Declared]:
        self._client.start()
        self._client.is_started = True
        declared: list[Declared] = []
        token = None
        for _ in range(MAX_PAGES):
            page = self._client.list_tools_sync(token)
            declared += (each.mcp_tool for each in page)
            if not (token := page.pagination_token):
                break
        return declared

    def _stop(self) -> None:
        with suppress(RuntimeError):  # it repeats the failure that a call has reported
            self._client.stop(None, None, None)
        self._transport.join()

    @contextmanager
    def _explained(self) -> Iterator[None]:
        try:
            yield
        except asyncio.CancelledError:
            self._transport.cut("did not answer in time")
            raise
        except Exception as error:  # noqa: BLE001 - it is raised again without the secrets that it may hold
            cause: BaseException = error.__cause__ or error
            while isinstance(cause, BaseExceptionGroup):
                cause = cause.exceptions[0]
            late = f"did not answer within {self._server.timeout_seconds:g} seconds"
            self._transport.cut(late if isinstance(error, TimeoutError) else f"gave no valid answer: {cause}")
            failure = self._safe(self._transport.failure).rstrip(".")
            raise ToolError(f"The MCP server {self._server.name} {failure}.") from None

    def _safe(self, text: str) -> str:
        return " ".join(remove_control_characters(Masks().mask(self._server.without_secrets(text)[:10_000])).split())[
            :400
        ]
