"""Runs the checks of `up`, and prepares the data folder and the first operator token."""

import sys

import typer

from incident_commander.core.access import KeptToken, find_token_source
from incident_commander.core.settings import Settings
from incident_commander.core.store import DatabaseUnusable, check_database

from ..operating.data_folder import prepare_data_folder
from ..operating.preflight import describe_ignored_settings
from ..operating.startup import prepare_start, recover_and_read_settings, wait_for_port
from ..process import remember_port
from .operator_token import format_new_token_message


def check_start(host: str, port: int) -> None:
    """Raise an error or exit with a message if a server cannot start at this address."""
    settings, invalid = recover_and_read_settings()
    for ignored in describe_ignored_settings():
        typer.echo(ignored, err=True)
    # The server checks the parts again, and reports those that it switches off.
    checked = prepare_start(settings.model_copy(update={"host": host, "port": port}), invalid)
    token = find_token_source(settings.operator_token, settings.keys_dir)
    prepare_data_folder(settings)
    _warn_of_databases(settings)
    if problem := wait_for_port(checked):  # or another server on that port would be mistaken for the new one
        typer.echo(problem, err=True)
        raise SystemExit(1)
    try:
        remember_port(settings.data_dir, port)
    except OSError as error:  # A full disk must not keep the server from paging.
        typer.echo(f"The port could not be stored in the data folder: {error.strerror}.", err=True)
    # The token is shown only once, so it is not created by a start that fails, or whose output goes to a log.
    if isinstance(token, KeptToken) and sys.stdout.isatty() and (made := token.make_first()) is not None:
        typer.echo(format_new_token_message(made))


def _warn_of_databases(settings: Settings) -> None:
    """Warn about a database that cannot be used. That does not keep the server from starting."""
    for url in dict.fromkeys((settings.resolved_database_url(), settings.resolved_workflow_database_url())):
        try:
            check_database(url)
        except DatabaseUnusable as error:
            typer.echo(
                f"{error}\nThe pages are served now; the incident response starts when the database can be used.",
                err=True,
            )
