"""`incident-commander people`: manages accounts. It needs write access to the database, and does not use a token."""

from collections.abc import Awaitable, Callable
from typing import Annotated, TypeVar

import typer

from ..access.accounts import Accounts, BadAccount
from ..access.identity import accounts_of
from ..access.overview import account_url, limit_warning, people
from ..access.rights import BadRole
from ..domain.settings import read_settings
from ..paging.on_call.subscriptions import revocation_reminder
from .exits import exit_on
from .installed import on_database, person
from .options import By

T = TypeVar("T")
Name = Annotated[str, typer.Argument(help="The person's name or email address.")]
Roles = Annotated[list[str], typer.Argument(help="Roles such as viewer, responder:SERVICE, approver:@TEAM or admin.")]

app = typer.Typer(no_args_is_help=True, rich_markup_mode=None)


@app.command("list")
def show() -> None:
    """List the accounts with their sign-in methods and roles."""
    lines = (f"{each.name}\t{each.status}\t{', '.join(each.roles + each.group_roles)}" for each in _run(people))
    typer.echo("\n".join(lines) or "nobody has an account; create one with `incident-commander people invite`")


@app.command()
def invite(name: Name, roles: Roles, by: By = "") -> None:
    """Print a link for choosing a password. The link works once, expires in 7 days, and resets an existing account."""
    typer.echo(account_url(read_settings(), _run(lambda accounts: accounts.invite(name, ",".join(roles), person(by)))))
    _warn(roles)


@app.command("roles")
def set_roles(name: Name, roles: Roles, by: By = "") -> None:
    """Replace a person's roles."""
    account = _run(lambda accounts: accounts.set_roles(name, ",".join(roles), person(by)))
    typer.echo(f"{account.name} is {', '.join(account.roles)}")
    _warn(roles)


@app.command()
def revoke(name: Name, by: By = "") -> None:
    """Revoke a person's access, including their sessions and API tokens."""
    typer.echo(f"{_run(lambda accounts: accounts.revoke(name, person(by))).name} no longer has access")
    if reminder := _run(lambda accounts: revocation_reminder(accounts.database)):
        typer.echo(reminder, err=True)


def _warn(roles: list[str]) -> None:
    if warning := limit_warning(read_settings(), roles):
        typer.echo(f"Warning: {warning}", err=True)


def _run(work: Callable[[Accounts], Awaitable[T]]) -> T:
    with exit_on(BadAccount, BadRole):
        return on_database("the accounts cannot be read", lambda database: work(accounts_of(read_settings(), database)))
