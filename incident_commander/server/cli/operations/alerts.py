"""`incident-commander alerts`: prints the alert secret, and shows how an alert request would be parsed."""

import json
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Annotated, Any

import typer

from incident_commander.alerts import MAX_BODY_BYTES
from incident_commander.alerts.webhooks.examples import check_sender_examples
from incident_commander.alerts.webhooks.sender_file import Sender, load_senders
from incident_commander.core.access.alert_secret import AlertSecret
from incident_commander.core.configuration.installed import read_installed_settings
from incident_commander.core.store import Database
from incident_commander.core.texts.wording import format_count, format_duration
from incident_commander.web.api.alerts.preview import READERS, Preview, preview_alerts

from ..installed import resolve_person_name, run_on_database
from ..options import AsJson, By

app = typer.Typer(no_args_is_help=True)


@app.command("secret")
def print_secret(by: By = "") -> None:
    """Print a secret with which your monitoring tools can send alerts.

    This is the first secret in IC_ALERT_SECRETS, or else the one that Setup shows, which is created if necessary.
    """

    async def provide(database: Database) -> str:
        secret = AlertSecret(database)
        await secret.load()
        if not secret.value:
            await secret.create(resolve_person_name(by))
        return secret.value

    if configured := next(iter(read_installed_settings().alert_secrets.values()), None):
        typer.echo(configured.get_secret_value())
    else:
        typer.echo(run_on_database("the alert secret cannot be read", provide))


@app.command("try")
def try_(
    file: Annotated[
        Path, typer.Argument(help="A JSON request body (- for standard input), a sender file, or a folder of them.")
    ] = Path("-"),
    sender: Annotated[
        list[Path] | None, typer.Option("--sender", help="A sender file to try before those of IC_ALERT_SENDERS.")
    ] = None,
    endpoint: Annotated[
        str, typer.Option("--endpoint", help="The path that the body is sent to. [default: detected from the body]")
    ] = "",
    header: Annotated[list[str] | None, typer.Option("--header", "-H", help="A header, as 'Name: value'.")] = None,
    as_json: AsJson = False,
) -> None:
    """Show how an alert request would be read, or check the examples of a sender file. Nothing is stored.

    Exits with 1 if an alert would be refused or an example is wrong.
    """
    if file.suffix.lower() == ".toml" or file.is_dir():
        raise typer.Exit(0 if _check_examples(file, as_json=as_json) else 1)
    asked = f"/{endpoint.strip('/')}"
    path = asked if asked in READERS else next((path for path in READERS if path.endswith(asked)), "")
    if endpoint and not path:
        raise typer.BadParameter(f"{endpoint!r} is not one of {', '.join(READERS)}", param_hint="--endpoint")
    senders = load_senders([*(sender or ()), *read_installed_settings().find_senders()])
    headers = {name.strip().lower(): text.strip() for name, _, text in (each.partition(":") for each in header or ())}
    read = preview_alerts(_body(file), headers, senders, path)
    if as_json:
        typer.echo(read.model_dump_json())
    else:
        _print(read)
    raise typer.Exit(1 if read.rejected else 0)


def _body(file: Path) -> bytes:
    if file == Path("-"):
        if sys.stdin.isatty():
            raise typer.BadParameter("name a file, or pipe the body into this command", param_hint="FILE")
        return sys.stdin.buffer.read(MAX_BODY_BYTES + 1)
    try:
        with file.open("rb") as opened:
            return opened.read(MAX_BODY_BYTES + 1)
    except OSError as error:
        raise typer.BadParameter(f"{file} cannot be read: {error.strerror}", param_hint="FILE") from error


def _check_examples(path: Path, *, as_json: bool) -> bool:
    senders: Sequence[Sender] = load_senders([path])
    if not senders:
        raise typer.BadParameter(f"{path} has no .toml files", param_hint="FILE")
    checked = [(sender, check_sender_examples(sender, senders[:at])) for at, sender in enumerate(senders)]
    if as_json:
        rows = [
            {"name": sender.name, "file": str(sender.file.path), "examples": len(sender.examples), "problems": problems}
            for sender, problems in checked
        ]
        typer.echo(json.dumps({"senders": rows}))
    else:
        for sender, problems in checked:
            passed = f"{sender.file.path}: {format_count(len(sender.examples), 'example')} of {sender.name} passed."
            typer.echo("\n".join(problems) or passed)
    return not any(problems for _, problems in checked)


def _print(read: Preview) -> None:
    _print_fields({"endpoint": read.endpoint, "sender": read.sender and f"{read.sender} ({read.sender_file})"})
    for alert in read.alerts:
        fields = alert.model_dump(mode="json", exclude={"expires_after_seconds", "resolves"})
        if alert.status == "firing" and alert.expires_after_seconds:
            fields["expires_after"] = format_duration(alert.expires_after_seconds)
        typer.echo()
        _print_fields(fields)
    for change in read.changes:
        typer.echo("\nThis is a change, which opens no incident.")
        _print_fields(change.model_dump(mode="json"))
    remarks = [f"Note: {note}" for note in read.notes]
    remarks += [f"Refused: {each.field}: {each.problem} (it is {each.value}); {each.remedy}" for each in read.rejected]
    for remark in ("", *remarks) if remarks else ():
        typer.echo("\n".join(map(_printable, remark.split("\n"))))


def _print_fields(fields: dict[str, Any]) -> None:
    for name, value in fields.items():
        lines = [f"{key} = {text}" for key, text in value.items()] if isinstance(value, dict) else [value]
        for at, line in enumerate(line for line in lines if line):
            typer.echo(f"{'' if at else name:14} {_printable(str(line))}")


def _printable(text: str) -> str:
    """Escape the control characters in a text, so that a request body cannot control the terminal."""
    return "".join(each if each.isprintable() else ascii(each)[1:-1] for each in text)
