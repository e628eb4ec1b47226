"""`incident-commander up`: serves the pages, the API and the demo company on one port, in the foreground.

This module imports little, because its process is replaced by the server's, which would import everything again.
"""

import os
import re
import signal
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NoReturn

import typer

from incident_commander.core.settings import PROJECT, read_valid_settings
from incident_commander.core.texts.urls import remove_address_brackets

from ..process import find_port_problem
from .server import ANNOUNCE, CHECK, count_workers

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
    settings, invalid = read_valid_settings()
    host, port = remove_address_brackets(host or settings.host), port or settings.port
    environment = os.environ | {"IC_HOST": host, "IC_PORT": str(port), "IC_DATA_DIR": str(settings.data_dir.resolve())}
    # The checks are quickest in the worker, which needs the same modules. That requires one worker that can start.
    if not invalid and count_workers() == 1 and not find_port_problem(host, port):
        _become_server([ANNOUNCE, CHECK], environment)

    from .start_checks import check_start

    check_start(host, port)
    _become_server([ANNOUNCE], environment)


def _become_server(arguments: Sequence[str], environment: Mapping[str, str]) -> NoReturn:
    """Replace this process with the server's, which releases the memory of everything that has been imported."""
    sys.stdout.flush()
    sys.stderr.flush()
    # Without the column numbers for tracebacks, the loaded code is several MiB smaller.
    command = [sys.executable, "-P", "-X", "no_debug_ranges", "-m", f"{__package__}.server", *arguments]
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGINT])  # until the server can handle Ctrl-C
    os.execve(sys.executable, command, {"MALLOC_ARENA_MAX": str(MAX_MEMORY_ARENAS), **environment})


def _find_settings() -> None:
    """Change to the checkout's folder if it has a `.env` file and the current folder has no settings.

    The location of the data folder is not affected.
    """
    here = Path(".env")
    has_own = here.is_file() and re.search(rb"\bIC_", here.read_bytes(), re.IGNORECASE)
    if not has_own and (PROJECT / ".env").is_file() and not PROJECT.samefile("."):
        typer.echo(f"no settings in {Path.cwd()}; using {PROJECT / '.env'}", err=True)
        os.environ["IC_DATA_DIR"] = str(read_valid_settings()[0].data_dir.resolve())
        os.chdir(PROJECT)
