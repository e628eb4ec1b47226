"""`incident-commander up`: serves the pages, the API and the demo company on one port, in the foreground."""

import os
import re
import signal
import subprocess
import sys
import threading
import time
import urllib.error
import urllib.request
from http import HTTPStatus
from pathlib import Path

import typer

from incident_commander.core.access import KeptToken, find_token_source
from incident_commander.core.configuration.origins import find_program_command
from incident_commander.core.settings import PROJECT, Settings, read_settings
from incident_commander.core.store import DatabaseUnusable, check_database, upgrade_schema
from incident_commander.core.terminal.exits import exit_with_message
from incident_commander.web.ui.hosting.build import ensure_pages_built
from incident_commander.web.ui.hosting.cache import BuildFailed, get_cache_folder

from ..manual.build import ensure_manual_built
from ..operating.data_folder import prepare_data_folder
from ..operating.preflight import describe_ignored_settings
from ..operating.startup import prepare_start, read_server_settings, wait_for_port
from ..process import KILL_SECONDS

ROOT = PROJECT
"""The folder that contains rxconfig.py."""
HEARD_SECONDS = 3.0
"""How long to wait after a stop signal before terminating the server.

The server may have received the same signal, in which case it is already shutting down.
"""


def up(
    port: int = typer.Option(
        None, min=1, max=65535, help="The port of the pages and the API. [default: IC_PORT or 8000]"
    ),
    host: str = typer.Option(None, help="The address to listen on. [default: IC_HOST or 127.0.0.1]"),
) -> None:
    """Start the server, which runs until you press Ctrl-C. It builds the pages and migrates the database if needed."""
    _find_settings()
    settings, invalid = read_server_settings()
    host, port = host or settings.host, port or settings.port
    for ignored in describe_ignored_settings():
        typer.echo(ignored, err=True)
    # The server checks the parts again, and reports those that it switches off.
    checked = prepare_start(settings.model_copy(update={"host": host, "port": port}), invalid)
    token = find_token_source(settings.operator_token, settings.keys_dir)
    prepare_data_folder(settings)
    if isinstance(token, KeptToken) and (made := token.make_first()) is not None:
        typer.echo(format_new_token_message(made))
    _warn_of_databases(settings)
    environment = os.environ | {"IC_HOST": host, "IC_PORT": str(port), "IC_DATA_DIR": str(settings.data_dir.resolve())}
    if problem := wait_for_port(checked):  # or another server on that port would be mistaken for the new one
        exit_with_message(problem, 1)
    server = subprocess.Popen([sys.executable, "-P", "-m", f"{__package__}.server"], env=environment)
    _forward_signals(server)
    threading.Thread(target=_when_ready, args=(server, host, port, settings), daemon=True).start()
    raise typer.Exit(server.wait())


def format_new_token_message(token: str) -> str:
    """Return the message that shows a new operator token."""
    return (
        f"\nOperator token:  {token}\n"
        "Keep it: it is shown only once, and only its hash is stored. You need it for setup, approvals, the kill\n"
        "switch, trust levels, faults and resets. If it is lost or leaked, create a new one with\n"
        f"`{find_program_command()} operator-token --new`.\n"
    )


def _warn_of_databases(settings: Settings) -> None:
    """Warn about unusable databases. The pages are still served, but the incident response cannot start."""
    for url in dict.fromkeys((settings.resolved_database_url(), settings.resolved_workflow_database_url())):
        try:
            check_database(url)
        except DatabaseUnusable as error:
            typer.echo(
                f"{error}\nThe pages are served now; the incident response starts when the database can be used.",
                err=True,
            )


def migrate_command() -> None:
    """Migrate the database to the current schema."""
    settings = read_settings()
    prepare_data_folder(settings)
    upgrade_schema(settings.resolved_database_url())


def build_pages() -> None:
    """Build the pages and the manual before the first start, for example in a container image."""
    settings = read_settings()
    typer.echo(ensure_pages_built(get_cache_folder(settings)))
    _build_manual(settings)


def _build_manual(settings: Settings) -> None:
    try:
        ensure_manual_built(get_cache_folder(settings))
    except BuildFailed as error:
        typer.echo(f"{error}\nThe manual will be served without search.", err=True)


def _find_settings() -> None:
    """Change to the checkout's folder if it has a `.env` file and the current folder has no settings.

    The location of the data folder is not affected.
    """
    here = Path(".env")
    has_own = here.is_file() and re.search(rb"\bIC_", here.read_bytes(), re.IGNORECASE)
    if not has_own and (ROOT / ".env").is_file() and not ROOT.samefile("."):
        typer.echo(f"no settings in {Path.cwd()}; using {ROOT / '.env'}", err=True)
        os.environ["IC_DATA_DIR"] = str(read_server_settings()[0].data_dir.resolve())
        os.chdir(ROOT)


def _forward_signals(server: "subprocess.Popen[bytes]") -> None:
    """Stop the server when this process is signalled to stop.

    The server receives Ctrl-C and process group signals directly, and a second signal would disrupt its shutdown. The
    signal is therefore forwarded only if the server has not stopped after a few seconds.
    """

    def stop(signum: int, frame: object) -> None:
        for seconds, tell in ((HEARD_SECONDS, server.terminate), (KILL_SECONDS, server.kill)):
            timer = threading.Timer(seconds, tell)
            timer.daemon = True
            timer.start()

    signal.signal(signal.SIGTERM, stop)
    signal.signal(signal.SIGINT, stop)


def _when_ready(server: "subprocess.Popen[bytes]", host: str, port: int, settings: Settings) -> None:
    """Wait until the server is ready. Then print its address and suggested next steps, and build the manual."""
    shown = "127.0.0.1" if host in ("0.0.0.0", "::") else host
    address = f"http://{f'[{shown}]' if ':' in shown else shown}:{port}"
    told = False
    while (status := _status_of(f"{address}/")) in (None, HTTPStatus.SERVICE_UNAVAILABLE):
        if server.poll() is not None:
            return
        if status and not told:
            typer.echo(f"Alerts are accepted at {address}. The web pages are still being built.")
            told = True
        time.sleep(0.2)
    if status == HTTPStatus.INTERNAL_SERVER_ERROR:
        typer.echo(f"Alerts are accepted at {address}, but the web pages could not be built. See the error above.")
        return
    bound, address = address, (settings.backend_url or settings.public_url).rstrip("/") or address
    typer.echo(
        f"\nIncident Commander serves at {bound}\n"
        f"  {address}/demo          what it saves: the same incident with and without it\n"
        f"  {address}/ops           your incidents, live\n"
        f"  {address}/ops/setup     connect your alerts, your team and your systems\n"
        f"  {address}/ops/practice  start an incident in a simulated company\n"
        f"  {address}/transparency  how it decides: recorded runs with evidence, votes and certificates\n"
        f"  {address}/manual/       the manual\n"
        f"  {address}/docs          the API reference\n"
        f"  alerts: point Alertmanager's webhook at {address}/api/alerts/alertmanager\n"
        f"  or run one now:  {find_program_command()} scenario run memory_leak --seed 3 --server {address}\n"
        "Ctrl-C stops it.\n"
    )
    _build_manual(settings)


def _status_of(url: str) -> int | None:
    """Return the status of the response to a GET request, or None if there is no response."""
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=5) as response:
            return int(response.status)
    except urllib.error.HTTPError as error:
        return error.code
    except OSError:
        return None
