"""Looks up the viewers' websockets. Only this file uses Reflex's internal socket registry."""

import asyncio
import contextlib
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable
from typing import TypeVar

from reflex_base.registry import RegistrationContext
from starlette.requests import HTTPConnection

T = TypeVar("T")

LOOK_SECONDS = 0.5


def is_connected(token: str) -> bool:
    """Whether the browser tab with this token is connected to this process now."""
    namespace = RegistrationContext.get().app.event_namespace
    return namespace is not None and token in namespace.token_to_sid


def sockets() -> tuple[str, ...]:
    """The ids of the sockets that are connected to this process."""
    namespace = RegistrationContext.get().app.event_namespace
    return tuple(namespace.sid_to_token) if namespace else ()


def handshake(sid: str) -> HTTPConnection:
    """The request that opened a socket; one without headers if the socket is gone."""
    namespace = RegistrationContext.get().app.event_namespace
    environ = namespace.server.get_environ(sid, namespace.namespace) if namespace else None
    return HTTPConnection(environ["asgi.scope"] if environ else {"type": "websocket", "headers": []})


async def reconnect(sid: str) -> None:
    """Disconnect a socket. The browser then connects again, with the cookies that it has now."""
    if namespace := RegistrationContext.get().app.event_namespace:
        await namespace.disconnect(sid)


async def while_wanted(
    source: AsyncGenerator[T, None], wanted: Callable[[], Awaitable[bool]], look_seconds: float = LOOK_SECONDS
) -> AsyncIterator[T]:
    """Yield the items of a source while `wanted` returns True, then close the source.

    Args:
        wanted: Called before each item, and every `look_seconds` while waiting for the next one.
    """
    async with contextlib.aclosing(source):
        while await wanted():
            following = asyncio.ensure_future(anext(source))
            try:
                while not (await asyncio.wait({following}, timeout=look_seconds))[0]:
                    if not await wanted():
                        return
                yield following.result()
            except StopAsyncIteration:
                return
            finally:
                if not following.done():
                    following.cancel()
                    with contextlib.suppress(asyncio.CancelledError, StopAsyncIteration):
                        await following
