"""`incident-commander worker`: runs a worker without the web pages, so it needs no JavaScript and no build."""

import asyncio
import gc
import logging
import signal

import typer
import uvicorn

from incident_commander.core.terminal.exits import exit_with_message
from incident_commander.core.texts.urls import remove_address_brackets
from incident_commander.web.ui.hosting.proxy import BehindProxy

from ..composition import Commander, build_commander, open_worker
from ..operating.jobs import run_background_jobs
from ..operating.logs import configure_logs
from ..operating.preflight import describe_ignored_settings
from ..operating.saved_settings import warn_of_open_intake
from ..operating.startup import exit_if_settings_were_missed, prepare_start, recover_and_read_settings, wait_for_port
from ..process import KEEP_ALIVE_SECONDS, allow_many_connections, switch_threads_often

DRAIN_SECONDS = 10
"""How long in-flight requests have to finish after a stop signal."""

_log = logging.getLogger(__name__)


def worker(
    port: int = typer.Option(None, min=1, max=65535, help="The port of the API. [default: IC_PORT or 8000]"),
    host: str = typer.Option(None, help="The address to listen on. [default: IC_HOST or 127.0.0.1]"),
) -> None:
    """Accept alerts, serve the API and respond to incidents, without the web interface. Stop it with Ctrl-C."""
    settings, invalid = recover_and_read_settings()
    settings = settings.model_copy(
        update={"host": remove_address_brackets(host or settings.host), "port": port or settings.port}
    )
    configure_logs(settings)
    open_intake = asyncio.run(warn_of_open_intake(settings))
    for warning in (*describe_ignored_settings(), *open_intake):
        _log.warning(warning)
    settings = prepare_start(settings, invalid)
    if problem := wait_for_port(settings):
        exit_with_message(problem, 1)
    allow_many_connections()
    commander = build_commander(settings, summarises=True)
    config = uvicorn.Config(
        BehindProxy(commander.api, settings),
        settings.host,
        settings.port,
        log_config=None,
        access_log=False,
        proxy_headers=False,
        ws="none",
        timeout_keep_alive=KEEP_ALIVE_SECONDS,
        timeout_graceful_shutdown=DRAIN_SECONDS,
    )
    gc.freeze()
    switch_threads_often()
    with asyncio.Runner(loop_factory=config.get_loop_factory()) as runner:
        runner.run(_serve(commander, uvicorn.Server(config)))


async def _serve(commander: Commander, server: uvicorn.Server) -> None:
    async def respond() -> None:
        await asyncio.to_thread(exit_if_settings_were_missed, commander.settings)
        async with open_worker(commander):
            await asyncio.Future[None]()

    # Uvicorn raises the signal again when it has stopped, which would end the process before the handover.
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, server.handle_exit)
    async with run_background_jobs(respond, patience_seconds=60):
        await server.serve()
