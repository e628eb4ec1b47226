"""`incident-commander up`: serves the pages, the API and the demo company on one port, in the foreground."""

import os
import re
import signal
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import NoReturn

import typer

from incident_commander.core.access import KeptToken, find_token_source
from incident_commander.core.configuration.origins import find_program_command
from incident_commander.core.settings import PROJECT, Settings, read_settings
from incident_commander.core.store import DatabaseUnusable, check_database, upgrade_schema
from incident_commander.core.terminal.exits import exit_with_message
from incident_commander.web.ui.hosting.build import ensure_pages_built
from incident_commander.web.ui.hosting.cache import get_cache_folder

from ..operating.data_folder import prepare_data_folder
from ..operating.preflight import describe_ignored_settings
from ..operating.startup import prepare_start, read_server_settings, wait_for_port
from .announcement import build_manual
from .server import ANNOUNCE

ROOT = PROJECT
"""The folder that contains rxconfig.py."""
MAX_MEMORY_ARENAS = 2
"""By default, glibc gives each thread its own pool of memory, and each pool stays as large as it has ever been."""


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
    _become_server(environment)


def _become_server(environment: Mapping[str, str]) -> NoReturn:
    """Replace this process with the server's, which releases the memory of everything that the checks imported."""
    sys.stdout.flush()
    sys.stderr.flush()
    # Without the column numbers for tracebacks, the loaded code is several MiB smaller.
    command = [sys.executable, "-P", "-X", "no_debug_ranges", "-m", f"{__package__}.server", ANNOUNCE]
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGINT])  # until the server can handle Ctrl-C
    os.execve(sys.executable, command, {"MALLOC_ARENA_MAX": str(MAX_MEMORY_ARENAS), **environment})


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
    build_manual(settings)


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
