"""`incident-commander sign-in`: prints a link that signs a browser in as an admin."""

import getpass
import sys
from typing import Annotated

import typer

from incident_commander.core.access import Unauthenticated
from incident_commander.core.access.overview import build_sign_in_url
from incident_commander.core.access.sign_in_links import create_sign_in_code
from incident_commander.core.configuration.installed import read_installed_settings
from incident_commander.core.terminal.exits import exit_with_message

from .installed import run_on_database, use_running_port

Name = Annotated[str, typer.Argument(help="The name that the ledger records. [default: your user name]")]


def sign_in(name: Name = "") -> None:
    """Print a link that signs you in as an admin. It works once, for 15 minutes."""
    if not sys.stdout.isatty():
        exit_with_message(
            "The link is printed only to a terminal, so that no log or file stores it. Run this command in a terminal. "
            "With `docker exec` or `kubectl exec`, add `-it`, and with `ssh`, add `-t`."
        )
    try:
        code = run_on_database(
            "no link was created", lambda database: create_sign_in_code(database, name or find_user_name())
        )
    except Unauthenticated as error:
        exit_with_message(f"{error}; {error.remedy}")
    typer.echo(build_sign_in_url(use_running_port(read_installed_settings()), code))


def find_user_name() -> str:
    """Return the name of the user who runs this process, or `admin` if the user has none, as in many containers."""
    try:
        return getpass.getuser()
    except OSError:
        return "admin"
