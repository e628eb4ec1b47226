"""Defines the Reflex app, which serves the pages and the API on one port and runs the background services."""

import asyncio
import contextlib
import gc
import logging
from collections.abc import AsyncIterator

from .core.access import require_safe_bind
from .server.composition import build_commander, open_worker
from .server.operating.logs import configure_logs
from .server.operating.saved_settings import warn_of_open_intake
from .server.operating.startup import exit_if_settings_were_missed, read_server_settings, switch_off_broken_parts
from .server.process import allow_many_connections, switch_threads_often
from .web.api import create_alert_shortcut, prepare_routes
from .web.ui.app import create_live_sockets, create_reflex_app
from .web.ui.finished_demos import RecordingsAndDemos
from .web.ui.hosting.app import apply_reflex_addresses
from .web.ui.recordings import Recordings
from .web.ui.serving import open_page_services
from .web.views.operations import Operations
from .web.views.recording.demo_runs import DemoRuns

COLLECTION_THRESHOLDS = (10_000, 1, 50)
"""The thresholds of Python's garbage collector.

Small young generations keep the collector's pauses short during an alert storm. Full collections stay rare.
"""

allow_many_connections()
settings, invalid = read_server_settings()
configure_logs(settings)
settings = switch_off_broken_parts(apply_reflex_addresses(settings), invalid)
commander = build_commander(settings, summarises=True)
app = create_reflex_app(commander.api, settings, create_alert_shortcut(commander.api).before)


@contextlib.asynccontextmanager
async def response() -> AsyncIterator[Operations]:
    """Open the database and run the incident response services until the block ends."""
    await asyncio.to_thread(exit_if_settings_were_missed, settings)
    async with open_worker(commander, wait=False):
        yield commander.operations


@contextlib.asynccontextmanager
async def services() -> AsyncIterator[None]:
    """Run the background services while the server is up.

    The services do not run during Reflex's compile step, which also imports this module.
    """
    require_safe_bind(settings.host, commander.token)
    for warning in await warn_of_open_intake(settings):
        logging.getLogger(__name__).warning(warning)
    recordings = Recordings(DemoRuns(), RecordingsAndDemos(settings.recordings_dir))
    prepare_routes(commander.api)
    async with open_page_services(create_live_sockets(app), response, recordings, commander.permission, final=()):
        # Exclude everything loaded so far from garbage collection, which would block the event loop for over 0.1 s.
        gc.collect()
        gc.freeze()
        gc.set_threshold(*COLLECTION_THRESHOLDS)
        switch_threads_often()
        yield


app.register_lifespan_task(services)
