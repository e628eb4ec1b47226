"""Defines the options that many commands share."""

from typing import Annotated

import typer

AsJson = Annotated[bool, typer.Option("--json", help="Print the result as JSON.")]
By = Annotated[str, typer.Option("--by", help="The name to record in the ledger. [default: the current user]")]
Reason = Annotated[str, typer.Option("--reason", help="Your reason, which is recorded in the ledger.")]
