"""Helpers for commands that use the installation's database directly. Whoever can write it needs no operator token."""

import asyncio
import getpass
from collections.abc import Awaitable, Callable
from typing import TypeVar

import typer

from ..access import BadReason, reason_of
from ..domain.settings import read_settings
from ..operating.keys import database_of
from ..store import Database, DatabaseUnusable, LedgerKeyUnusable, SchemaMissing

T = TypeVar("T")


def on_database(what: str, work: Callable[[Database], Awaitable[T]]) -> T:
    """Open the configured database and call `work` with it. If there is none, print a message and exit with 2.

    Args:
        what: The start of the error message: `the ledger cannot be checked`.
    """
    settings = read_settings()
    if not settings.database_url and not (settings.data_dir / "incident-commander.db").exists():
        where = settings.data_dir.resolve()
        typer.echo(f"{what}: there is no database in {where}; set IC_DATA_DIR, or run `up`", err=True)
        raise typer.Exit(2)

    async def opened() -> T:
        database = database_of(settings)
        await database.open()
        try:
            return await work(database)
        finally:
            await database.close()

    try:
        return asyncio.run(opened())
    except (SchemaMissing, DatabaseUnusable, LedgerKeyUnusable) as error:
        typer.echo(f"{what}: {error}", err=True)
        raise typer.Exit(2) from error


def person(by: str) -> str:
    """The name to record: the given one, or the user who runs the command."""
    if by.strip():
        return by.strip()
    try:
        return f"{getpass.getuser()} at this machine"
    except (KeyError, OSError) as error:
        typer.echo("this user has no name to record; give one with --by", err=True)
        raise typer.Exit(2) from error


def why(reason: str) -> str:
    """The reason to record. If it is missing or invalid, print a message and exit with 2."""
    try:
        return reason_of(reason)
    except BadReason as error:
        typer.echo(f"{error}; give it with --reason", err=True)
        raise typer.Exit(2) from error
