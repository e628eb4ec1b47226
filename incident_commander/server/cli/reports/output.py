"""Defines the options that all reports share, and writes a report to the terminal or a file."""

import sys
from pathlib import Path
from typing import Annotated

import typer

from incident_commander.core.terminal.exits import exit_with_message
from incident_commander.web.views.reports.figure import PostmortemFigure
from incident_commander.web.views.reports.pdf import TooLong, convert_markdown_to_pdf

Out = Annotated[
    Path | None,
    typer.Option(help="The file to write, as PDF if it ends in .pdf. [default: print Markdown]"),
]
VersionNumber = Annotated[
    int | None, typer.Option("--version", min=0, help="The version to write. 0 is the unedited text. [default: newest]")
]


def write_report(markdown: str, out: Path | None, figure: PostmortemFigure | None = None) -> None:
    """Print a report, or write it to a file. The file extension selects the format. Only a PDF includes the figure."""
    if out is None:
        sys.stdout.buffer.write(markdown.encode())
        return
    try:
        write_file(
            out, convert_markdown_to_pdf(markdown, figure) if out.suffix.lower() == ".pdf" else markdown.encode()
        )
    except TooLong as error:
        exit_with_message(f"{error}; write it as Markdown")
    typer.echo(f"wrote {out}", err=True)


def write_file(path: Path, content: bytes) -> None:
    """Replace a file atomically. If that fails, print the reason and exit with 2."""
    try:
        if path.exists() and not path.is_file():  # such as /dev/stdout
            path.write_bytes(content)
            return
        target = path.resolve()
        target.parent.mkdir(parents=True, exist_ok=True)
        partial = target.with_name(f".{target.name}.partial")
        partial.write_bytes(content)
        partial.replace(target)
    except OSError as error:
        exit_with_message(f"{path} cannot be written: {error.strerror}")
