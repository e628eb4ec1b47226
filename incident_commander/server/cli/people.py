"""`incident-commander people`: manages accounts. It needs write access to the database, and does not use a token."""

from collections.abc import Awaitable, Callable
from typing import Annotated

import typer

from incident_commander.core.access.accounts import Accounts, BadAccount, NameTaken
from incident_commander.core.access.identity import build_accounts
from incident_commander.core.access.overview import (
    build_account_url,
    describe_accounts,
    warn_of_limited_roles,
    warn_of_local_link,
)
from incident_commander.core.access.rights import BadRole
from incident_commander.core.configuration.installed import read_installed_settings
from incident_commander.core.terminal.exits import exit_on_error
from incident_commander.oncall.personal.losses import AccountChange, ChannelLoss, predict_channel_loss
from incident_commander.oncall.routes.reloading import load_configured_routes
from incident_commander.oncall.routes.routing_file import RoutingError, RoutingFile

from ..operating.saved_settings import read_saved_settings
from .installed import is_interactive, resolve_person_name, run_on_database, use_running_port
from .options import By

Name = Annotated[str, typer.Argument(help="The person's name or email address.")]
Roles = Annotated[list[str], typer.Argument(help="Roles such as viewer, responder:SERVICE, approver:@TEAM or admin.")]
Yes = Annotated[bool, typer.Option("--yes", help="Skip the confirmation if the person would lose a channel.")]
Reset = Annotated[
    bool,
    typer.Option("--reset", help="Replace an existing account's password and roles, and end its sessions and tokens."),
]

app = typer.Typer(no_args_is_help=True, rich_markup_mode=None)


@app.command("list")
def show() -> None:
    """List the accounts with their sign-in methods and roles."""
    lines = (
        f"{each.name}\t{each.status}\t{', '.join(each.roles + each.group_roles)}" for each in _run(describe_accounts)
    )
    typer.echo("\n".join(lines) or "nobody has an account; create one with `incident-commander people invite`")


@app.command()
def invite(name: Name, roles: Roles, by: By = "", yes: Yes = False, reset: Reset = False) -> None:
    """Print a link for choosing a password. The link works once, and expires in 7 days."""

    async def create_invitation(accounts: Accounts) -> str:
        try:
            return await accounts.invite(name, ",".join(roles), resolve_person_name(by), resets=reset, on_server=True)
        except NameTaken as error:
            raise BadAccount(f"{error} with --reset.") from None

    loss = _confirmed_loss(name, "invite", yes=yes) if reset else ChannelLoss()
    typer.echo(build_account_url(use_running_port(read_installed_settings()), _run(create_invitation)))
    _warn(loss.after)
    _warn(warn_of_local_link(read_installed_settings()))
    _warn(warn_of_limited_roles(read_installed_settings(), roles))


@app.command("roles")
def set_roles(name: Name, roles: Roles, by: By = "") -> None:
    """Replace a person's roles."""
    account = _run(lambda accounts: accounts.set_roles(name, ",".join(roles), resolve_person_name(by)))
    typer.echo(f"{account.name} is {', '.join(account.roles)}")
    if kept := next(person.group_roles for person in _run(describe_accounts) if person.name == account.name):
        _warn(f"{account.name} is also {', '.join(kept)} through their groups. Change that at your identity provider.")
    _warn(warn_of_limited_roles(read_installed_settings(), roles))


@app.command()
def revoke(name: Name, by: By = "", yes: Yes = False) -> None:
    """Revoke a person's access, including their sessions, API tokens and links. They are no longer paged."""
    loss = _confirmed_loss(name, "revoke", yes=yes)
    typer.echo(f"{_run(lambda accounts: accounts.revoke(name, resolve_person_name(by))).name} no longer has access")
    _warn(loss.after)


def _confirmed_loss(name: str, change: AccountChange, *, yes: bool) -> ChannelLoss:
    """Return the channels that a change takes away. In a terminal, ask first, and exit if the answer is no."""
    routes = _routes()
    loss = _run(lambda accounts: predict_channel_loss(accounts.database, routes, name, change))
    if loss.before and not yes and is_interactive():
        _warn(loss.before)
        typer.confirm("Continue?", abort=True, err=True)
    return loss


def _routes() -> RoutingFile | None:
    settings = read_installed_settings()
    try:
        return load_configured_routes(read_saved_settings(settings))
    except RoutingError as error:  # a mistake in the routes must not prevent a revocation
        _warn(f"The routes cannot be read, so check for yourself whether this person can still be paged: {error}")
        return None


def _warn(warning: str) -> None:
    if warning:
        typer.echo(f"Warning: {warning}", err=True)


def _run[T](work: Callable[[Accounts], Awaitable[T]]) -> T:
    with exit_on_error(BadAccount, BadRole):
        return run_on_database(
            "the accounts cannot be read", lambda database: work(build_accounts(read_installed_settings(), database))
        )
