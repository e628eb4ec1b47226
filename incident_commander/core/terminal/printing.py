"""Prints text that comes from outside, such as the names in a cluster, safely on any terminal."""

import sys
from typing import NoReturn

import typer

from .layout import make_line_printable


def print_text(text: str, err: bool = False) -> None:
    """Print text, replacing any characters that the terminal's encoding does not support."""
    encoding = (sys.stderr if err else sys.stdout).encoding or "utf-8"
    typer.echo(text.encode(encoding, "replace").decode(encoding), err=err)


def refuse_input(message: str) -> NoReturn:
    """Print on one line why a command's input cannot be used, and exit with 2."""
    print_text(make_line_printable(message), err=True)
    raise typer.Exit(2)
