"""`incident-commander report`: generates documents from the ledger. Each command has its own module in this package."""

import typer

from .executive import executive
from .postmortem import postmortem
from .status_page import status_page

app = typer.Typer(no_args_is_help=True)
app.command()(postmortem)
app.command()(status_page)
app.command()(executive)
