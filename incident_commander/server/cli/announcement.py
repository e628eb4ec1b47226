"""Tells the person who ran `up` when the server is ready, where its pages are, and how to sign in."""

import asyncio
import sys
import time
import urllib.error
import urllib.request
from http import HTTPStatus

import typer

from incident_commander.core.access.overview import build_sign_in_url
from incident_commander.core.access.sign_in_links import create_sign_in_code
from incident_commander.core.configuration.origins import find_program_command
from incident_commander.core.settings import Settings
from incident_commander.web.ui.hosting.cache import BuildFailed, get_cache_folder

from ..manual.build import ensure_manual_built
from .installed import open_database
from .sign_in import find_user_name

MAX_DATABASE_SECONDS = 60
"""How long the link that signs in waits for the database, which may be migrating."""


def announce_when_ready(settings: Settings) -> None:
    """Wait until the server is ready. Then print its address and suggested next steps, and build the manual."""
    address = f"http://{settings.local_address}"
    told = False
    while (status := _status_of(f"{address}/")) in (None, HTTPStatus.SERVICE_UNAVAILABLE):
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
        f"  alerts: point Alertmanager's webhook at {address}/api/alerts/alertmanager, with the secret from Setup\n"
        "Ctrl-C stops it.\n"
    )
    typer.echo(_explain_sign_in(settings))
    build_manual(settings)


def build_manual(settings: Settings) -> None:
    """Build the manual unless it is already built. If that fails, print why."""
    try:
        ensure_manual_built(get_cache_folder(settings))
    except BuildFailed as error:
        typer.echo(f"{error}\nThe manual will be served without search.", err=True)


def _explain_sign_in(settings: Settings) -> str:
    """Return a link that signs in, or the command that prints one if the output is not a terminal, but a log."""
    command = f"`{find_program_command()} sign-in`"
    if not sys.stdout.isatty():
        return f"To sign in as an admin, run {command} on this machine, and open the link that it prints.\n"
    deadline = time.monotonic() + MAX_DATABASE_SECONDS
    while _status_of(f"http://{settings.local_address}/health/ready") != HTTPStatus.OK:
        if time.monotonic() > deadline:
            return f"The database is not ready. When it is, {command} prints a link that signs you in.\n"
        time.sleep(0.2)
    link = build_sign_in_url(settings, asyncio.run(_create_code(settings)))
    return f"Open this link to sign in. It works once, for 15 minutes, and {command} prints a new one.\n\n  {link}\n"


async def _create_code(settings: Settings) -> str:
    async with open_database(settings) as database:
        return await create_sign_in_code(database, find_user_name())


def _status_of(url: str) -> int | None:
    """Return the status of the response to a GET request, or None if there is no response."""
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=5) as response:
            return int(response.status)
    except urllib.error.HTTPError as error:
        return error.code
    except OSError:
        return None
