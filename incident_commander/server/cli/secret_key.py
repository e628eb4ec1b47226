"""`incident-commander secret-key`: prints a value for IC_SECRET_KEY."""

import secrets

import typer

from incident_commander.core.configuration.secret_key import LEDGER_FILE, pack_keys
from incident_commander.core.settings import read_settings
from incident_commander.core.terminal.exits import exit_on_error


def secret_key() -> None:
    """Print a value for IC_SECRET_KEY. The value holds the data folder's keys, or a new secret if there are no keys."""
    folder = read_settings().keys_dir
    if not (folder / LEDGER_FILE).exists():
        typer.echo(f"there are no keys in {folder}; this is a new secret, for a new database", err=True)
        typer.echo(secrets.token_urlsafe(32))
        return
    with exit_on_error(OSError, ValueError, what=f"the keys in {folder} cannot be read"):
        typer.echo(pack_keys(folder))
