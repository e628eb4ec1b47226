"""Defines the options, the output and the error handling that the benchmark commands share."""

import json
from collections.abc import Sequence
from contextlib import AbstractContextManager
from pathlib import Path
from typing import Annotated

import typer

from incident_commander.core.terminal.exits import exit_on_error

from .figures import BenchmarkFigure, format_figures
from .input_files import BadData

Json = Annotated[bool, typer.Option("--json", help="Print the result as JSON.")]
FirstSeed = Annotated[int, typer.Option(min=0, help="The first seed. Further seeds count up from it.")]
Runs = Annotated[int, typer.Option(min=1, help="How many times to repeat each measurement that has a limit.")]
Previous = Annotated[
    Path | None,
    typer.Option(exists=True, file_okay=False, help="A checkout of another version to measure too, with its .venv."),
]


def print_figures(figures: Sequence[BenchmarkFigure], as_json: bool) -> None:
    """Print figures as a table or as one JSON object."""
    if as_json:
        typer.echo(json.dumps({"figures": [each.model_dump(mode="json") for each in figures]}, indent=2))
    else:
        typer.echo(format_figures(figures))


def exit_on_bad_data() -> AbstractContextManager[None]:
    """Catch BadData, print its message and exit with status 1."""
    return exit_on_error(BadData, code=1)
