"""`incident-commander report`: documents from the ledger. Each command is a file here and a line below."""

import typer

from .postmortem import postmortem

app = typer.Typer(no_args_is_help=True)
app.callback()(lambda: None)
app.command()(postmortem)
