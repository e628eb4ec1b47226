"""The command-line options for a run with a language model."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

if TYPE_CHECKING:
    from .trial import ModelTrial

WithModel = Annotated[
    bool, typer.Option("--with-model", help="Also ask the configured language model, which may cost money.")
]
EvenIfConfirmed = Annotated[
    bool,
    typer.Option("--even-if-confirmed", help="Ask the model even if the built-in checks have confirmed the cause."),
]
Record = Annotated[Path | None, typer.Option(metavar="FILE", help="Write the model's answers to this new file.")]
Replay = Annotated[
    Path | None, typer.Option(metavar="FILE", help="Use the answers in this file instead of asking a model.")
]


@contextmanager
def open_requested_trial(
    with_model: bool, even_if_confirmed: bool, record: Path | None, replay: Path | None
) -> Iterator[ModelTrial | None]:
    """Yield the model trial that the options specify, or None if no trial was requested.

    Exits with status 2 if the trial cannot start, and with status 1 if recorded answers were missing.
    """
    if not with_model and replay is None:
        if record is not None or even_if_confirmed:
            raise typer.BadParameter("--record and --even-if-confirmed require --with-model. Add that option.")
        yield None
        return
    from incident_commander.core.terminal.layout import make_line_printable
    from incident_commander.core.texts.wording import format_count
    from incident_commander.llm.answers_file import AnswersFileError

    from .trial import NoModel, open_model_trial

    def report(progress: str) -> None:
        typer.echo(make_line_printable(progress), err=True)

    try:
        with open_model_trial(record, replay, even_if_confirmed, report) as trial:
            yield trial
    except (NoModel, AnswersFileError) as error:
        report(str(error))
        raise typer.Exit(2) from error
    if missing := trial.answers.missing:
        report(
            f"{replay} has no answer to {format_count(missing, 'request')}, so this result is incomplete. Use the same "
            "cases, options and version as for the recording, or add --record with the same file to ask the model."
        )
        raise typer.Exit(1)
