"""`incident-commander report`: documents from the ledger. Each command is a file here and a line below."""

import typer

from .executive import executive
from .postmortem import postmortem
from .status_page import status_page

app = typer.Typer(no_args_is_help=True)
app.callback()(lambda: None)
app.command()(postmortem)
app.command()(status_page)
app.command()(executive)
