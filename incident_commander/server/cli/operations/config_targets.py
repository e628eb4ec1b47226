"""Reaches the installation for `incident-commander config`: through its database, or through its API."""

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING

import httpx
import typer
from pydantic import ValidationError
from sqlalchemy.exc import DBAPIError

from incident_commander.core.access.identity import NAME_HEADER
from incident_commander.core.configuration.applying import ConfigurationRequest, ConfigurationResult
from incident_commander.core.configuration.installed import read_installed_settings
from incident_commander.core.entries import NotSaved
from incident_commander.core.settings import Settings, read_settings
from incident_commander.core.store import DatabaseUnusable, LedgerKeyUnusable, SchemaMissing, upgrade_schema
from incident_commander.core.store.migrations import has_schema
from incident_commander.core.terminal.exits import exit_with_message
from incident_commander.core.utilities.http import HttpFailed, create_http_client, guard_http_call
from incident_commander.server.operating.backup.lost_database import require_database
from incident_commander.server.operating.data_folder import prepare_data_folder
from incident_commander.telemetry.json_api import validate_secret_setting, validate_url_setting

from ..installed import describe_installation, has_database, open_database

if TYPE_CHECKING:
    from incident_commander.server.configuration_file.service import ConfigurationFile, ExportedConfiguration


MAX_REQUEST_SECONDS = 300
"""Validating the routes of a very large team can take a minute."""


@dataclass(slots=True)
class LocalTarget:
    """The installation whose database and key this process has. Its methods raise NotSaved."""

    by: str
    folder: Path

    @staticmethod
    def export() -> ExportedConfiguration:
        """Return the configuration in effect. Before the first start, that is what the files and variables define."""
        return _use_installation(lambda configuration: configuration.export(), creates=False)

    def apply(self, request: ConfigurationRequest) -> ConfigurationResult:
        """Apply a file. If there is no installation yet, it is created, unless this is a dry run."""
        return _use_installation(
            lambda configuration: configuration.apply_locally(self.by, request, self.folder),
            creates=not request.dry_run,
        )


@dataclass(frozen=True, slots=True)
class ServerTarget:
    """A running server. Its methods raise NotSaved."""

    url: str
    by: str

    def export_text(self) -> str:
        """Return the configuration in effect."""
        text = asyncio.run(self._send("GET")).text
        if not text.startswith("#:schema"):
            raise NotSaved(self._describe_other_server())
        return text

    def apply(self, request: ConfigurationRequest) -> ConfigurationResult:
        """Send a file with the secrets that it refers to."""
        try:
            return ConfigurationResult.model_validate_json(asyncio.run(self._send("POST", request)).content)
        except ValidationError:
            raise NotSaved(self._describe_other_server()) from None

    async def _send(self, method: str, request: ConfigurationRequest | None = None) -> httpx.Response:
        url = validate_url_setting("--server", self.url, "http://127.0.0.1:8000").rstrip("/")
        if (token := read_settings().api_token) is None:
            raise NotSaved("Set IC_API_TOKEN to an admin's personal token, or to the operator token.")
        bearer = validate_secret_setting("IC_API_TOKEN", token.get_secret_value())
        headers = {b"Authorization": f"Bearer {bearer}".encode(), NAME_HEADER.encode(): self.by.encode()}
        try:
            async with guard_http_call(MAX_REQUEST_SECONDS), create_http_client() as client:
                body = request.model_dump() if request else None
                response = await client.request(method, f"{url}/api/configuration", headers=headers, json=body)
        except HttpFailed as error:
            problem = f"{url} did not answer ({error})."
            if error.may_have_arrived and request is not None and not request.dry_run:
                exit_with_message(f"{problem} To see whether the file was applied, run this command again.", 1)
            raise NotSaved(f"{problem} Check the address, and that the server is running.") from None
        if not response.is_success:
            raise NotSaved(self._describe_refusal(response))
        return response

    def _describe_refusal(self, response: httpx.Response) -> str:
        try:
            fault = response.json()["error"]
            is_whole = fault["field"] in ("text", "configuration")
            return str(fault["problem"]) if is_whole else f"{fault['problem']}; {fault['remedy']}"
        except ValueError, KeyError, TypeError:
            return f"The answer had the status {response.status_code}. {self._describe_other_server()}"

    def _describe_other_server(self) -> str:
        return f"Check that {self.url} is the address of Incident Commander 0.6 or later."


def has_installation(settings: Settings) -> bool:
    """Return whether the database of these settings has been created."""
    return has_database(settings) and has_schema(settings.resolved_database_url())


def _use_installation[T](work: Callable[[ConfigurationFile], Awaitable[T]], *, creates: bool) -> T:
    """Call `work` with the installation. If there is none and none is to be created, an empty one stands in."""
    settings = read_installed_settings()
    try:
        require_database(settings)
        if has_installation(settings):
            return asyncio.run(_open(settings, settings, work))
        if not creates:
            place = describe_installation(settings)
            typer.echo(f"There is no installation in {place} yet, so only files and variables are read.", err=True)
        with TemporaryDirectory() as folder:
            home = settings if creates else settings.model_copy(update={"data_dir": Path(folder), "database_url": ""})
            prepare_data_folder(home)
            upgrade_schema(home.resolved_database_url())
            return asyncio.run(_open(settings, home, work))
    except (SchemaMissing, DatabaseUnusable, LedgerKeyUnusable) as error:
        raise NotSaved(str(error)) from None
    except DBAPIError as error:  # A connection can also be lost just after the commit.
        exit_with_message(f"The database failed: {error.orig}. To see what is saved, run this command again.", 1)


async def _open[T](settings: Settings, home: Settings, work: Callable[[ConfigurationFile], Awaitable[T]]) -> T:
    from incident_commander.server.configuration_file.standalone import build_standalone_configuration  # loads slowly

    async with open_database(home) as database:
        return await work(build_standalone_configuration(settings, database))
