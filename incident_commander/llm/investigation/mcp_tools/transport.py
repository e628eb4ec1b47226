"""Carries the messages between Strands' client and an MCP server, and limits how much the server may send.

The transports of the MCP SDK read without a limit, and Strands' client waits indefinitely if a server does not answer
the client's first message. Calling `cut` on this transport ends every wait, because the client then sees a closed
connection.
"""

import asyncio
import os
import signal
import threading
from collections.abc import AsyncIterable, AsyncIterator, Awaitable, Callable, Coroutine
from contextlib import asynccontextmanager, suppress

import anyio
import httpx2
from anyio.abc import Process
from anyio.streams.memory import MemoryObjectReceiveStream, MemoryObjectSendStream
from mcp.client.stdio import get_default_environment
from mcp.client.streamable_http import streamable_http_client
from mcp.shared.message import SessionMessage
from mcp.types import jsonrpc_message_adapter

from incident_commander.core.utilities.http import RoutingTransport, describe_http_failure
from incident_commander.core.utilities.network import build_network_variables

from .servers_file import McpServer

MAX_RECEIVED_BYTES, MAX_RECEIVED_MESSAGES = 8 * 2**20, 2_000
"""The maximum bytes and messages that a server may send during one investigation."""
GRACE_SECONDS = 1.0
"""How long to wait for a server to end its session or to exit. The same wait applies again after SIGTERM."""
_POLL_SECONDS = 0.02
_KEPT_ERROR_BYTES = 8_000
_SPAWNING = threading.Lock()
"""A lock that lets only one client start a process at a time.

Each client has its own event loop, and uvloop fails if two loops start a process at the same time.
"""

_Incoming = MemoryObjectSendStream[SessionMessage | Exception]
_Read = MemoryObjectReceiveStream[SessionMessage | Exception]
_Write = MemoryObjectSendStream[SessionMessage]
_Outgoing = MemoryObjectReceiveStream[SessionMessage]


class _Broken(Exception):
    """The connection to a server failed. The message completes a sentence that begins with the server's name."""


class McpTransport:
    """One connection to a server.

    Attributes:
        failure: Why the connection failed, worded to follow the server's name in a sentence. Empty if there was no
            failure.
    """

    def __init__(self, server: McpServer) -> None:
        self._server = server
        self._is_cut = threading.Event()
        self._bytes = self._messages = 0
        self._runs_in: tuple[threading.Thread, asyncio.AbstractEventLoop] | None = None
        self.failure = ""

    def cut(self, failure: str = "") -> None:
        """End the connection and stop the server's processes. Any thread may call this."""
        if not self._is_cut.is_set():
            self.failure = failure
            self._is_cut.set()

    def join(self) -> None:
        """Wait until the client's thread has ended, and close its event loop."""
        if self._runs_in is not None:
            thread, loop = self._runs_in
            thread.join()
            loop.close()

    @asynccontextmanager
    async def streams(self) -> AsyncIterator[tuple[_Read, _Write, None]]:
        """Yield the read stream, the write stream and None, as Strands' client expects.

        The client runs this method in its own thread, and ignores the third value.
        """
        self._runs_in = threading.current_thread(), asyncio.get_running_loop()
        incoming, read = anyio.create_memory_object_stream[SessionMessage | Exception](0)
        write, outgoing = anyio.create_memory_object_stream[SessionMessage](0)
        with read, write:
            async with anyio.create_task_group() as tasks:
                tasks.start_soon(self._run, incoming, outgoing)
                try:
                    yield read, write, None
                finally:
                    self.cut()

    async def _run(self, incoming: _Incoming, outgoing: _Outgoing) -> None:
        with incoming, outgoing:
            try:
                await (self._over_stdio if self._server.command else self._over_http)(incoming, outgoing)
            except Exception as error:  # noqa: BLE001 - it is reported as the failure
                self.cut(_reason(error))

    async def _over_stdio(self, incoming: _Incoming, outgoing: _Outgoing) -> None:
        server, errors = self._server, bytearray()
        try:
            with _SPAWNING:
                env = get_default_environment() | build_network_variables(server.env)
                process = await anyio.open_process(server.command, env=env, cwd=server.folder, start_new_session=True)
        except OSError as error:
            raise _Broken(f"could not be started with the command {server.command[0]}: {error.strerror}") from error
        stdin, stdout, stderr = process.stdin, process.stdout, process.stderr
        assert stdin is not None and stdout is not None and stderr is not None  # noqa: PT018 - all are pipes

        async def send() -> None:
            async for each in outgoing:
                with suppress(OSError, anyio.BrokenResourceError, anyio.ClosedResourceError):  # `watch` says why
                    await stdin.send(f"{each.message.model_dump_json(by_alias=True, exclude_unset=True)}\n".encode())

        async def receive() -> None:
            async for line in _lines(self._counted(stdout)):
                self._count_message()
                with suppress(ValueError):  # many servers print a banner
                    await incoming.send(SessionMessage(jsonrpc_message_adapter.validate_json(line, by_name=False)))

        async def keep_errors() -> None:
            async for part in self._counted(stderr):
                errors[:] = (errors + part)[-_KEPT_ERROR_BYTES:]

        async def watch() -> None:
            await _until(lambda: process.returncode is not None)
            await anyio.sleep(5 * _POLL_SECONDS)  # its last output may still be in the pipes
            last = server.without_secrets(errors.decode(errors="replace")).strip().rpartition("\n")[2]
            raise _Broken(f"exited with status {process.returncode}" + (f": {last}" if last else ""))

        try:
            await self._until_cut(send, receive, keep_errors, watch)
        finally:
            with anyio.CancelScope(shield=True):
                await _stop(process)

    async def _over_http(self, incoming: _Incoming, outgoing: _Outgoing) -> None:
        async def limit(response: httpx2.Response) -> None:
            status = response.status_code
            if response.request.method == "POST" and (response.is_redirect or status in (401, 403)):
                remedy = "Redirects are not followed, so check its URL" if response.is_redirect else "Check its headers"
                self.cut(f"answered with status {status}. {remedy}")
            assert isinstance(response.stream, httpx2.AsyncByteStream)
            if response.headers.get("content-encoding", "identity") != "identity":
                self.cut("sent a compressed answer, which was not requested")
                response.stream = httpx2.ByteStream(b"")
            else:
                response.stream = _Stream(self._counted(response.stream), response.stream.aclose)

        headers = {**self._server.headers, "Accept-Encoding": "identity"}
        http = httpx2.AsyncClient(
            transport=RoutingTransport(httpx2),  # type: ignore[arg-type]  # Both libraries have the same interface.
            headers=headers,
            timeout=None,
            max_redirects=0,  # The MCP client would follow those within the same origin.
            event_hooks={"response": [limit]},
        )
        with anyio.CancelScope() as closing:
            async with http, streamable_http_client(self._server.url, http_client=http) as (read, write):

                async def send() -> None:
                    async for each in outgoing:
                        await write.send(each)

                async def receive() -> None:
                    async for each in read:
                        self._count_message()
                        if isinstance(each, Exception):
                            raise _Broken("sent a message that is not valid MCP")
                        await incoming.send(each)

                try:
                    await self._until_cut(send, receive)
                finally:
                    closing.deadline = anyio.current_time() + GRACE_SECONDS

    async def _until_cut(self, *jobs: Callable[[], Coroutine[object, object, None]]) -> None:
        try:
            async with anyio.create_task_group() as tasks:
                for job in jobs:
                    tasks.start_soon(job)
                await _until(self._is_cut.is_set)
                tasks.cancel_scope.cancel()
        except ExceptionGroup as errors:
            self.cut(_reason(errors))

    async def _counted(self, parts: AsyncIterable[bytes]) -> AsyncIterator[bytes]:
        async for part in parts:
            self._bytes += len(part)
            if self._bytes > MAX_RECEIVED_BYTES:
                self.cut(f"sent more than {MAX_RECEIVED_BYTES // 2**20} MiB")
                return
            yield part

    def _count_message(self) -> None:
        self._messages += 1
        if self._messages > MAX_RECEIVED_MESSAGES:
            raise _Broken(f"sent more than {MAX_RECEIVED_MESSAGES:,} messages")


class _Stream(httpx2.AsyncByteStream):
    def __init__(self, parts: AsyncIterator[bytes], close: Callable[[], Awaitable[None]]) -> None:
        self._parts, self._close = parts, close

    def __aiter__(self) -> AsyncIterator[bytes]:
        return self._parts

    async def aclose(self) -> None:
        await self._close()


async def _lines(parts: AsyncIterable[bytes]) -> AsyncIterator[bytes]:
    begun: list[bytes] = []
    async for part in parts:
        *ends, rest = part.split(b"\n")
        for end in ends:
            yield b"".join((*begun, end))
            begun = []
        begun.append(rest)


async def _stop(process: Process) -> None:
    """Close the process's input, and then signal its whole process group.

    The group includes any child processes that `npx` or a shell has started.
    """
    for ending in (signal.SIGTERM, signal.SIGKILL):
        with anyio.move_on_after(GRACE_SECONDS):
            if process.stdin is not None:
                await process.stdin.aclose()
            await _until(lambda: process.returncode is not None)
        with suppress(ProcessLookupError, PermissionError):
            os.killpg(process.pid, ending)
    with anyio.move_on_after(GRACE_SECONDS):
        await process.aclose()


async def _until(holds: Callable[[], bool]) -> None:
    while not holds():  # noqa: ASYNC110 - set by another thread, or by a process whose children keep its pipes open
        await anyio.sleep(_POLL_SECONDS)


def _reason(error: BaseException) -> str:
    while isinstance(error, BaseExceptionGroup):
        error = error.exceptions[0]
    if isinstance(error, _Broken):
        return str(error)
    return f"could not be reached ({describe_http_failure(error)})"
