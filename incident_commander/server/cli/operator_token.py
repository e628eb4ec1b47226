"""`incident-commander operator-token`: shows whether there is an operator token, or creates a new one."""

import typer

from incident_commander.core.access import SetToken, find_token_source
from incident_commander.core.access.token import KeptToken
from incident_commander.core.configuration.origins import find_program_command
from incident_commander.core.settings import read_settings
from incident_commander.core.terminal.exits import exit_with_message


def operator_token(
    new: bool = typer.Option(False, "--new", help="Create a new token and show it. The old one stops working at once."),
) -> None:
    """Show whether an operator token exists, or create a new one with --new."""
    settings = read_settings()
    token = find_token_source(settings.operator_token, settings.keys_dir)
    if isinstance(token, SetToken):
        typer.echo("the operator token is set by IC_OPERATOR_TOKEN", err=new)
        if new:
            exit_with_message("change IC_OPERATOR_TOKEN and restart, or unset it to have a token generated")
        return
    kept = KeptToken(settings.keys_dir)
    if new:
        typer.echo(f"This token is for the server whose data folder is {settings.data_dir.resolve()}.", err=True)
        typer.echo(format_new_token_message(kept.make()))
    elif (made_at := kept.made_at()) is None:
        typer.echo("there is no operator token yet; create one with --new")
    else:
        typer.echo(
            f"an operator token was created at {made_at:%Y-%m-%d %H:%M:%S} UTC; only its hash is stored, in {kept.path}"
        )


def format_new_token_message(token: str) -> str:
    """Return the message that shows a new operator token."""
    return (
        f"\nOperator token:  {token}\n"
        "It gives admin rights to programs and browsers. Keep it, because it is shown only once. If it is lost or\n"
        f"leaked, create a new one with `{find_program_command()} operator-token --new`.\n"
    )
