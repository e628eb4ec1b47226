"""Ends a command with a message on standard error."""

import contextlib
from collections.abc import Iterator
from typing import NoReturn

import typer


def exit_with_message(message: str, code: int = 2) -> NoReturn:
    """Print a message and exit. The default code means that the command was refused."""
    typer.echo(message, err=True)
    raise typer.Exit(code)


@contextlib.contextmanager
def exit_on_error(*errors: type[Exception], what: str = "", code: int = 2) -> Iterator[None]:
    """If the block raises one of the errors, print its message after `what`, and exit."""
    try:
        yield
    except errors as error:
        exit_with_message(f"{what}: {error}" if what else str(error), code)
