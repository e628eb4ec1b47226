"""Prints text that comes from outside, such as the names in a cluster, safely on any terminal."""

from typing import NoReturn

import typer

from .layout import make_line_printable


def refuse_input(message: str) -> NoReturn:
    """Print on one line why a command's input cannot be used, and exit with 2."""
    typer.echo(make_line_printable(message), err=True)
    raise typer.Exit(2)
