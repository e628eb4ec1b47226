"""Starts the services behind the pages, and restarts the incident response when it fails.

If the database is down, damaged or full, /ops stops working until the database recovers. /demo and /transparency keep
working.
"""

import asyncio
import contextlib
import logging
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager
from functools import partial

from incident_commander.core.utilities.activity import wait_for_event
from incident_commander.incidents.people.permission import Permission

from ..views.operations import Operations
from ..views.pages.loading import Pages
from .live import Sockets, run_broadcaster
from .recordings import Recordings
from .services import Services, provide_access, provide_exhibits, provide_services

log = logging.getLogger(__name__)

Response = Callable[[], AbstractAsyncContextManager[Operations]]
"""Runs the incident response until the end of the `async with` block."""

RETRY_SECONDS = 5.0
"""The time between two attempts to start the incident response."""


@contextlib.asynccontextmanager
async def open_page_services(
    sockets: Sockets,
    response: Response,
    recordings: Recordings,
    access: Permission,
    final: tuple[type[Exception], ...],
    retry_seconds: float = RETRY_SECONDS,
) -> AsyncIterator[None]:
    """Provide the services for the pages until the `async with` block ends.

    The first attempt to start the incident response completes before the block is entered.

    Args:
        access: Identifies people and checks their rights.
        final: The exception types that are raised without a retry. Any other error triggers a retry, because
            most errors are fixed outside this process. /ops shows the error until a retry succeeds.
    """
    stop, tried = asyncio.Event(), asyncio.Event()
    pages = partial(Pages, recordings=recordings.folder)
    provide_exhibits(recordings)
    provide_access(access)
    supervising = asyncio.create_task(
        _supervise(sockets, response, pages, final, retry_seconds, stop, tried), name="response"
    )
    supervising.add_done_callback(lambda _: tried.set())
    try:
        await tried.wait()
        if supervising.done():
            await supervising
        yield
    finally:
        stop.set()
        provide_exhibits(None)
        recordings.close()
        provide_access(None)
        await supervising


async def _supervise(
    sockets: Sockets,
    response: Response,
    pages: Callable[[Operations], Pages],
    final: tuple[type[Exception], ...],
    retry_seconds: float,
    stop: asyncio.Event,
    tried: asyncio.Event,
) -> None:
    last_reason = ""
    while not stop.is_set():
        try:
            async with response() as operations, run_broadcaster(sockets, pages(operations)) as live:
                provide_services(Services(operations, live))
                last_reason = ""
                tried.set()
                try:
                    await stop.wait()
                finally:
                    provide_services(None)
        except final:
            raise
        except Exception as error:  # the other pages keep working, and /ops shows the error
            reason = str(error).replace("`", '"') or type(error).__name__
            trouble = f"The incident response is not running. It is restarted every {retry_seconds:g} s. {reason[:500]}"
            message = "error=<%s> | the incident response is not running, trying again in %g s"
            log.error(message, reason, retry_seconds, exc_info=reason != last_reason)
            last_reason = reason
            provide_services(None, trouble)
            tried.set()
            await wait_for_event(stop, retry_seconds)
