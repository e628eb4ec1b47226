"""`incident-commander init`: connects Prometheus, a language model and notifications, and writes starter files."""

import json
from collections.abc import Sequence
from pathlib import Path
from typing import Annotated, NoReturn

import typer

from incident_commander.core.configuration.origins import describe_setting_origin
from incident_commander.core.files.private_files import open_atomic_file
from incident_commander.core.files.text import decode_and_clean_text
from incident_commander.core.health import SETUP_PATH
from incident_commander.core.settings import Settings, get_setting_variable, read_settings
from incident_commander.core.store import Database, upgrade_schema
from incident_commander.core.store.migrations import has_schema
from incident_commander.oncall.routes.stored import find_usable_routes
from incident_commander.telemetry.unconfigured import NoTelemetry
from incident_commander.web.setup.changes import SettingsEditor
from incident_commander.web.setup.checks import SourceDiscovery, discover_services
from incident_commander.web.setup.corrections import TopologyClaim, list_unconfirmed_claims
from incident_commander.web.setup.model_entry import ModelForm
from incident_commander.web.setup.saved import SAVED_CHANNELS, SAVED_PROMETHEUS, load_saved
from incident_commander.web.setup.snippets import NOTIFICATION_EXAMPLES, build_alertmanager_snippet
from incident_commander.web.setup.starter_files import StarterFile, build_starter_files, build_starter_policy
from incident_commander.web.views.setup.coverage import CONFIRMING, format_call_graph_lines

from ..connections import create_routing, create_telemetry_sources
from ..operating.backup.lost_database import require_database
from ..operating.data_folder import prepare_data_folder
from ..operating.saved_settings import read_saved_settings
from .init_model import ModelStep, apply_settings_change
from .installed import describe_installation, resolve_person_name, run_on_database

_FROM_FILE = "Write @FILE to read it from a file."
SEARCH_SECONDS = 120.0
"""The time limit for the search for services. The discovery in Prometheus alone may take a minute."""


def init(
    prometheus_url: Annotated[
        str, typer.Option(help=f"The Prometheus URL, with any user and password. {_FROM_FILE}")
    ] = "",
    prometheus_token: Annotated[str, typer.Option(help=f"A bearer token for Prometheus. {_FROM_FILE}")] = "",
    notify_url: Annotated[
        list[str] | None, typer.Option(help=f"A notification URL. {_FROM_FILE} Can be repeated.")
    ] = None,
    model_provider: Annotated[
        str, typer.Option(help="Connect a language model: aws, anthropic, or openai for any compatible endpoint.")
    ] = "",
    model: Annotated[str, typer.Option(help="The model's name. It is optional for anthropic.")] = "",
    model_url: Annotated[str, typer.Option(help="The URL of the model's API. It is optional for anthropic.")] = "",
    model_key: Annotated[str, typer.Option(help=f"The API key for that URL. {_FROM_FILE}")] = "",
    model_region: Annotated[str, typer.Option(help="The AWS region, for aws.")] = "",
    model_text: Annotated[
        bool | None, typer.Option(help="Whether notifications, the card and Slack may contain the model's own text.")
    ] = None,
    service: Annotated[
        list[str] | None, typer.Option(help="Add a service that has no metrics to the starter files. Can be repeated.")
    ] = None,
    folder: Annotated[Path, typer.Option(help="Where to write the starter files.")] = Path(),
    test: Annotated[bool, typer.Option(help="Test each connection before it is saved.")] = True,
    overwrite: Annotated[bool, typer.Option("--overwrite", help="Replace existing files without asking.")] = False,
    no_input: Annotated[
        bool, typer.Option("--no-input", help="Ask no questions. A URL or model option implies this.")
    ] = False,
    by: Annotated[str, typer.Option(help="The name to record in the ledger. [default: the current user]")] = "",
) -> None:
    """Connect Prometheus, a model and notifications, and write starter files. Exits with 1 if one was not saved."""
    if prometheus_token and not prometheus_url:
        raise typer.BadParameter("give --prometheus-url too", param_hint="--prometheus-token")
    url, token, notify_urls = _value(prometheus_url), _value(prometheus_token), list(map(_value, notify_url or ()))
    form = _model_form(model_provider, model_url, model, _value(model_key), model_region)
    has_model_options = form is not None or model_text is not None
    settings, asks = read_settings(), not (no_input or url or notify_urls or has_model_options)
    is_new = _open_installation(settings)
    steps, model_step = (
        _Steps(settings, resolve_person_name(by), test),
        ModelStep(settings, resolve_person_name(by), test),
    )
    if asks:
        steps.ask_for_prometheus()
        model_step.ask()
        steps.ask_for_channels()
    saved = [steps.connect(url, token)] if url else []
    saved.append(model_step.apply(form, model_text))
    has_other_options = any((url, notify_urls, service, overwrite, folder != Path()))
    if has_model_options and not has_other_options:
        _finish_model_only(is_saved=all(saved), is_new=is_new)
    saved += [steps.add_channel(each) for each in notify_urls]
    written, is_unreadable = _write_starter_files(steps, service or (), folder, overwrite=overwrite, asks=asks)
    _print_when_used(is_new=is_new)
    _print_next_steps(settings, folder, written)
    raise typer.Exit(0 if all(saved) and not is_unreadable else 1)


def _finish_model_only(*, is_saved: bool, is_new: bool) -> NoReturn:
    """End a run that was only asked to set up the model, without searching for services or writing files."""
    if is_saved:
        _print_when_used(is_new=is_new)
    raise typer.Exit(0 if is_saved else 1)


def _write_starter_files(
    steps: _Steps, added: Sequence[str], folder: Path, *, overwrite: bool, asks: bool
) -> tuple[list[StarterFile], bool]:
    """Search for services, and return the files that were written and whether a failure left no service to list."""
    found = steps.discover()
    if lines := format_call_graph_lines(found.coverage):
        typer.echo("\n".join(("", *lines, "")))
    if asks and (inferred := list_unconfirmed_claims(found.coverage)):
        steps.ask_to_confirm(inferred)
    services = sorted({*found.services, *filter(None, map(str.strip, added))})
    is_unreadable = found.has_failures and not services
    files = _policy_only() if is_unreadable else build_starter_files(services, found.coverage.topology)
    if find_usable_routes(read_saved_settings(read_settings())) is not None:
        typer.echo("routes.toml was not written, because it would replace the on-call routes that are already saved.")
        files = tuple(each for each in files if each.setting != "notify_file")
    written = [each for each in files if _write(folder / each.name, each.text, overwrite=overwrite, asks=asks)]
    return written, is_unreadable


def _model_form(provider: str, url: str, model: str, key: str, region: str) -> ModelForm | None:
    """Return the model that the options describe, or None if they describe none."""
    if not provider and any((url, model, key, region)):
        raise typer.BadParameter("give it with the other options for a model", param_hint="--model-provider")
    if provider == "aws" and any((url, model, key)):
        raise typer.BadParameter("aws takes only --model-region; to replace its models, set IC_MODEL_IDS")
    return ModelForm(provider, url, model, key, region) if provider else None


def _policy_only() -> tuple[StarterFile, ...]:
    """Explain why the files that list services are left out, and return the remaining starter file."""
    typer.echo(
        "routes.toml and topology.toml were not written, because they would list no services. Fix the problem above "
        "and run this command again, or name your services with --service.",
        err=True,
    )
    return (build_starter_policy(),)


def _open_installation(settings: Settings) -> bool:
    """Print where the settings are saved, create the installation if there is none, and return whether it is new."""
    url = settings.resolved_database_url()
    require_database(settings)
    is_new = not has_schema(url)
    place = describe_installation(settings)
    if is_new:
        typer.echo(f"There is no installation in {place}, so a new one is created there.")
        typer.echo("To set up an existing one, run this command in its folder, or set IC_DATA_DIR or IC_DATABASE_URL.")
    else:
        typer.echo(f"Settings are saved in {place}.")
    prepare_data_folder(settings)
    upgrade_schema(url)
    return is_new


class _Steps:
    """Saves connections as the Setup page does, and prints each result.

    Each method returns whether it saved anything.
    """

    def __init__(self, settings: Settings, by: str, test: bool) -> None:
        self._settings, self._by, self._test = settings, by, test
        self._taken = tuple(create_routing(read_saved_settings(settings)).by_name)

    def ask_for_prometheus(self) -> None:
        if self._settings.prometheus_url:
            typer.echo(f"Prometheus is set by {describe_setting_origin('prometheus_url')}.")
            return
        if saved := SAVED_PROMETHEUS.find(read_saved_settings(self._settings)):
            typer.echo(f"Prometheus is connected at {saved.url}.")
        while url := _ask("Prometheus URL, such as http://prometheus:9090 (Enter to skip)"):
            user = _ask("User (Enter for none)")
            secret = _ask("Password" if user else "Bearer token (Enter for none)", hidden=True)
            if self.connect(url, user=user, password=secret) if user else self.connect(url, secret):
                return

    def ask_for_channels(self) -> None:
        if self._settings.notify_urls:
            typer.echo(f"Notification channels are set by {describe_setting_origin('notify_urls')}.")
            return
        typer.echo("\nA notification URL looks like one of these:")
        for name, example in NOTIFICATION_EXAMPLES.items():
            typer.echo(f"  {name:8} {example}")
        if saved := SAVED_CHANNELS.find(read_saved_settings(self._settings)):
            typer.echo(f"These channels are saved: {', '.join(each.name for each in saved)}.")
        while url := _ask("Notification URL, hidden as you type (Enter to continue)", hidden=True):
            self.add_channel(url)

    def connect(self, url: str, token: str = "", user: str = "", password: str = "") -> bool:
        async def change(changes: SettingsEditor) -> str:
            await changes.connect_prometheus(self._by, url, token, user, password, test=self._test)
            return "Prometheus answered and is saved." if self._test else "Prometheus is saved without a test."

        return apply_settings_change(self._settings, change)

    def add_channel(self, url: str) -> bool:
        async def change(changes: SettingsEditor) -> str:
            name = (await changes.add_channel(self._by, url, taken=self._taken, test=self._test)).name
            return f"{name} accepted a test notification and is saved." if self._test else f"{name} is saved."

        return apply_settings_change(self._settings, change)

    def ask_to_confirm(self, inferred: Sequence[TopologyClaim]) -> None:
        async def change(changes: SettingsEditor) -> str:
            await changes.state(self._by, inferred)
            return "The services are confirmed. You can undo this on the Setup page."

        if typer.confirm(f"{CONFIRMING}\nConfirm these services and calls, except the assumed calls?"):
            apply_settings_change(self._settings, change)
        else:
            typer.echo("Nothing was confirmed. Correct topology.toml, in which each inferred line has its reason.")

    def discover(self) -> SourceDiscovery:
        async def search(database: Database) -> SourceDiscovery:
            sources = create_telemetry_sources(await load_saved(database, self._settings), NoTelemetry())
            try:
                return await discover_services(sources, SEARCH_SECONDS)
            finally:
                await sources.close()

        typer.echo("Searching for services...")
        found = run_on_database("the services cannot be discovered", search)
        for row in found.rows:
            line = row.detail if row.name in row.detail else f"{row.name}: {row.detail}"
            typer.echo(_printable(line), err=row.state != "ok")
        typer.echo(_printable(found.summary))
        return found


def _ask(question: str, *, hidden: bool = False) -> str:
    return str(typer.prompt(question, default="", show_default=False, hide_input=hidden))


def _value(written: str) -> str:
    """Return an option's value or, if it has the form `@FILE`, the content of that file."""
    try:
        return (
            decode_and_clean_text(Path(written[1:]).expanduser().read_bytes()).strip()
            if written.startswith("@")
            else written
        )
    except (OSError, UnicodeError) as error:
        raise typer.BadParameter(f"the file after @ cannot be read: {type(error).__name__}") from None


def _write(path: Path, text: str, *, overwrite: bool, asks: bool) -> bool:
    """Write a file, and return whether it was written.

    Only the owner can read the file, because secrets may be added to it later.
    """
    exists = path.exists() or path.is_symlink()
    if exists and not overwrite and not (asks and typer.confirm(f"{path} exists. Replace it?")):
        typer.echo(f"{path} exists and was not changed. Use --overwrite to replace it.")
        return False
    try:
        with open_atomic_file(path) as file:
            file.write(text.encode("utf-8", "replace"))
    except OSError as error:
        raise typer.BadParameter(f"{path} cannot be written: {error.strerror}", param_hint="--folder") from error
    typer.echo(f"Wrote {path}.")
    return True


def _print_when_used(*, is_new: bool) -> None:
    if is_new:
        typer.echo("\nThis installation is new. To start it, run `incident-commander up` here with the same settings.")
    else:
        typer.echo("\nA running server of this installation uses the saved connections within seconds.")


def _print_next_steps(settings: Settings, folder: Path, written: Sequence[StarterFile]) -> None:
    typer.echo(
        f"\nContinue at {settings.resolved_public_url()}{SETUP_PATH}. There you add your team and your phone, connect "
        "hosts, AWS or Kubernetes, allow fixes and run the drill."
    )
    if written:
        typer.echo(
            "\nThe files are optional. A file takes precedence over what you save in the browser, which then cannot "
            "edit that section. To use them, review them, add these lines to .env and restart the server:\n"
        )
        for each in written:
            path = json.dumps(str((folder / each.name).resolve()), ensure_ascii=False)
            typer.echo(f"{get_setting_variable(each.setting)}={path}")
    origin = settings.backend_url.rstrip("/") or settings.resolved_public_url()
    typer.echo(
        "\nTo send alerts, merge this into alertmanager.yml and reload Alertmanager. Use the secret that "
        "`incident-commander alerts secret` prints:\n"
    )
    typer.echo(build_alertmanager_snippet(origin, with_secret=True))


def _printable(text: str) -> str:
    return "".join(each if each.isprintable() else "?" for each in text)
