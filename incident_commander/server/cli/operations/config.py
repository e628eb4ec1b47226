"""`incident-commander config`: exports the configuration as one file, applies such a file, and prints its schema."""

import json
import os
from pathlib import Path
from typing import Annotated

import typer

from incident_commander.core.configuration.applying import ConfigurationRequest, ConfigurationResult
from incident_commander.core.configuration.installed import read_installed_settings
from incident_commander.core.configuration.secret_key import read_secrets_manager
from incident_commander.core.entries import NotSaved
from incident_commander.core.files.documents import format_toml_value
from incident_commander.core.files.env_file import read_env_file
from incident_commander.core.files.private_files import open_atomic_file
from incident_commander.core.files.text import decode_text
from incident_commander.core.files.toml import TomlFile, read_file_text
from incident_commander.core.privacy.redaction import redact_secrets
from incident_commander.core.settings import BadSettings, Settings
from incident_commander.core.terminal.exits import exit_on_error, exit_with_message
from incident_commander.core.texts.wording import format_count
from incident_commander.server.configuration_file.schema import build_configuration_schema
from incident_commander.server.configuration_file.written_file import WrittenFile

from ..installed import confirm_changes, describe_installation, is_interactive, resolve_person_name
from ..options import By
from .config_targets import LocalTarget, ServerTarget, has_installation

_NOT_CHANGED = "Nothing was changed"

Server = Annotated[
    str,
    typer.Option(
        metavar="URL",
        help="The URL of a running server, to use its API with the token in IC_API_TOKEN. [default: use the database]",
    ),
]

app = typer.Typer(no_args_is_help=True, rich_markup_mode=None)


@app.command("export")
def export_configuration(
    server: Server = "",
    secrets: Annotated[
        Path | None,
        typer.Option(metavar="FILE", help="Also write the secrets to this file, which only you can read."),
    ] = None,
    by: By = "",
) -> None:
    """Print the configuration in effect as one TOML file, with a reference in place of each secret."""
    if server and secrets:
        exit_with_message("The API never returns secrets. To export them, run this on the server, without --server.")
    with exit_on_error(NotSaved, what="Nothing was exported"):
        if server:
            typer.echo(ServerTarget(server, resolve_person_name(by)).export_text().encode(), nl=False)
            return
        exported = LocalTarget.export()
    if secrets is not None:
        variables = {source[4:]: value for source, value in exported.secrets.items() if source.startswith("env:")}
        lines = (f"{name}={format_toml_value(value)}\n" for name, value in sorted(variables.items()))
        with exit_on_error(OSError, what=f"{secrets} cannot be written"), open_atomic_file(secrets) as file:
            file.write("".join(lines).encode())
        typer.echo(f"Wrote {format_count(len(variables), 'secret')} to {secrets}. Keep it out of git.", err=True)
    typer.echo(exported.text.encode(), nl=False)  # TOML is UTF-8, whatever the locale is.


@app.command("apply")
def apply_configuration(
    file: Annotated[Path, typer.Argument(help="The configuration file.")],
    prune: Annotated[bool, typer.Option("--prune", help="Delete what the file's tables omit.")] = False,
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Only show the difference.")] = False,
    yes: Annotated[bool, typer.Option("--yes", help="Apply the difference without being asked.")] = False,
    secrets: Annotated[
        Path | None,
        typer.Option(metavar="FILE", help="Read env: references from this file first. `config export` writes it."),
    ] = None,
    server: Server = "",
    by: By = "",
) -> None:
    """Show what a configuration file would change, and apply it whole or not at all. Exits with 2 if it is refused."""
    name, folder = resolve_person_name(by), file.absolute().parent
    with exit_on_error(NotSaved, what=_NOT_CHANGED):
        written = WrittenFile.parse(str(file), read_file_text(file, NotSaved))
        values = _read_secrets(written.list_sources(), folder, secrets)
        request = ConfigurationRequest(text=written.text, file_name=str(file), secrets=values, prune=prune)
        target = ServerTarget(server, name) if server else LocalTarget(name, folder)
        settings = None if server else read_installed_settings()
        is_new = settings is not None and not has_installation(settings)
        if not is_new:
            place = f"in {describe_installation(settings)}" if settings else f"at {redact_secrets(server)}"
            typer.echo(f"Comparing {file} with the installation {place}.", err=True)
        plan = target.apply(request.updated({"dry_run": True}))
        _print_plan(plan)
        confirmed = request.updated({"revision": plan.revision})
        if not (plan.changes or dry_run or is_new):
            target.apply(confirmed)  # The installation remembers the file's values, so that it recognises a later edit.
        if not plan.changes or dry_run:
            typer.echo("This was a dry run, so nothing was changed." if plan.changes else "No changes.")
            return
        if settings and is_new:
            _confirm_creation(settings)
        if not yes:
            confirm_changes(f"Apply {format_count(len(plan.changes), 'change')}?")
        result = target.apply(confirmed)
    typer.echo(f"Applied {format_count(len(result.changes), 'change')}.")


@app.command("schema")
def print_schema() -> None:
    """Print the JSON Schema of the configuration file, with which an editor can check and complete it."""
    typer.echo(json.dumps(build_configuration_schema(), indent=2))


def _read_secrets(sources: list[str], folder: Path, secrets_file: Path | None) -> dict[str, str]:
    """Return the secrets that can be read here. The installation may already have the others."""
    variables = {**(read_env_file(Path(".env")) if Path(".env").is_file() else {}), **os.environ}
    if secrets_file is not None:
        variables |= {name: str(value) for name, value in TomlFile.read(secrets_file, NotSaved).content.items()}
    values: dict[str, str | None] = {}
    for source in sources:
        kind, _, place = source.partition(":")
        try:
            if kind == "env":
                values[source] = variables.get(place)
            elif kind == "file":
                values[source] = decode_text((folder / os.path.expanduser(place)).read_bytes()).strip("\ufeff\r\n")
            else:
                values[source] = read_secrets_manager(place, "The configuration file")
        except (OSError, ValueError) as error:
            typer.echo(f"Warning: The secret {source} cannot be read: {error}", err=True)
        except BadSettings as error:
            typer.echo(f"Warning: {error}", err=True)
        if values.get(source) == "":
            typer.echo(f"Warning: The secret {source} is empty, so it is ignored.", err=True)
    return {source: value for source, value in values.items() if value}


def _print_plan(plan: ConfigurationResult) -> None:
    colours = {"+": "green", "-": "red", "~": "yellow"}
    for line in plan.changes:
        typer.secho(line, fg=colours[line[0]])
    remarks = [f"Note: {note}" for note in plan.notes]
    warnings = [f"Warning: {warning}" for warning in plan.warnings]
    if plan.changes:
        remarks += warnings
    elif warnings:  # Scripts compare the output of such a run with "No changes."
        typer.echo("\n".join(warnings), err=True)
    if plan.widens:
        remarks.append("Note: This change affects settings that control access, so it is announced to the admins.")
    if remarks:
        typer.echo("\n".join(("", *remarks, "") if plan.changes else remarks))


def _confirm_creation(settings: Settings) -> None:
    """Exit unless a new installation is wanted. `--yes` does not count, because CI has it in any folder."""
    place = describe_installation(settings)
    is_named = settings.is_given("data_dir") or bool(settings.database_url)
    if not (is_named or (is_interactive() and typer.confirm(f"Create a new installation in {place}?", err=True))):
        exit_with_message(
            f"{_NOT_CHANGED}, because there is no installation in {place}. To change a server, use --server, or run "
            "this in its folder. To create an installation, set IC_DATA_DIR or IC_DATABASE_URL."
        )
    typer.echo(f"These changes create a new installation in {place}.", err=True)
