"""`incident-commander incident declare` and `add-responder`. They write to the database, and the server pages."""

from collections.abc import Mapping
from dataclasses import dataclass
from functools import partial
from typing import Annotated

import typer
from pydantic import BaseModel, ValidationError

from incident_commander.alerts import Intake
from incident_commander.core.alert import Severity
from incident_commander.core.base import IncidentId, RunId
from incident_commander.core.configuration.installed import read_installed_settings
from incident_commander.core.ports import Environment
from incident_commander.core.settings import Settings
from incident_commander.core.store import Database, UnknownIncident
from incident_commander.core.store.manual_changes import NotPossible
from incident_commander.core.terminal.exits import exit_on_error, exit_with_message
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.incidents.people.assignees import UnknownPerson
from incident_commander.incidents.people.declaring import Declaration, Declared, record_declaration
from incident_commander.incidents.people.permission import parse_incident_reference
from incident_commander.incidents.people.responders import ResponderAdded, ResponderAsked, add_responder
from incident_commander.oncall.incident_text import build_incident_url
from incident_commander.oncall.routes.routing import Routing
from incident_commander.server.connections import create_routing, create_telemetry_sources, load_service_names
from incident_commander.server.operating.logs import log_to_stderr
from incident_commander.telemetry.recorded_changes import RecordedChanges
from incident_commander.telemetry.sources import open_live_environment
from incident_commander.web.setup.saved import WITH_ROUTES, load_saved
from incident_commander.web.views.terminal.case_text import make_line_printable

from ..checks.notifications import has_leader, load_notification_state
from ..installed import resolve_person_name, run_on_database
from ..options import AsJson, By

_NOT_DECLARED, _NOT_ADDED = "No incident was declared", "No responder was added"


def declare_command(
    title: Annotated[str, typer.Argument(help="What is wrong.")],
    service: Annotated[str, typer.Option(help="The affected service, which selects the route.")],
    severity: Annotated[Severity, typer.Option(help="The severity. Nobody is paged for a low one.")],
    description: Annotated[str, typer.Option(help="What else the person on call should know.")] = "",
    by: By = "",
    as_json: AsJson = False,
) -> None:
    """Declare an incident. It pages by the routes, and stays open until a person resolves it."""
    log_to_stderr()
    fields = {"title": title, "service": service, "severity": severity, "description": description}
    asked, settings = _validate_fields(Declaration, fields, _NOT_DECLARED), read_installed_settings()
    with exit_on_error(NotPossible, what=_NOT_DECLARED):
        declared = run_on_database(_NOT_DECLARED, partial(_declare, settings, resolve_person_name(by), asked))
    link = build_incident_url(f"{settings.resolved_public_url()}/ops", declared.incident_id)
    typer.echo(declared.model_dump_json() if as_json else f"{make_line_printable(declared.notice)}\n{link}")


def add_responder_command(
    incident: Annotated[str, typer.Argument(help="The incident's ID or link.")],
    name: Annotated[str, typer.Argument(help="The person, schedule, team or shared channel to page.")],
    message: Annotated[str, typer.Option(help="What you need from them. It is included in the page.")] = "",
    by: By = "",
) -> None:
    """Page a person or a schedule about an incident, without handing it over."""
    asked = _validate_fields(ResponderAsked, {"name": name, "message": message}, _NOT_ADDED)
    key = parse_incident_reference(incident if incident.isprintable() else ascii(incident))
    with exit_on_error(NotPossible, UnknownIncident, UnknownPerson, what=_NOT_ADDED):
        added = run_on_database(
            _NOT_ADDED, partial(_add_responder, read_installed_settings(), key, resolve_person_name(by), asked)
        )
    typer.echo(make_line_printable(added.notice))


@dataclass(frozen=True, slots=True)
class _OnlyLive:
    """Implements the Environments port for alerts that belong to no demo run."""

    live: Environment

    async def environment(self, run: RunId | None) -> Environment:
        return self.live


async def _declare(settings: Settings, by: str, asked: Declaration, database: Database) -> Declared:
    routing, reported = await _routing(settings, database), RecordedChanges(database)
    connect = partial(create_telemetry_sources, await load_saved(database, settings), reported, reported.deploys_before)
    async with open_live_environment(connect, DenyAll()) as live:
        intake = Intake(database, _OnlyLive(live), _left_to_server, load_service_names(settings))
        declared = await record_declaration(database, intake, routing, by, asked)
    await _warn_without_server(database)
    return declared


async def _add_responder(
    settings: Settings, key: IncidentId, by: str, asked: ResponderAsked, database: Database
) -> ResponderAdded:
    added = await add_responder(database, await _routing(settings, database), key, by, asked)
    await _warn_without_server(database)
    return added


async def _routing(settings: Settings, database: Database) -> Routing:
    """Return the routes with their calendars, overrides and personal channels, as the server sees them."""
    routing = create_routing(await load_saved(database, settings, WITH_ROUTES))
    await load_notification_state(settings, routing)
    return routing


async def _left_to_server(_: IncidentId) -> None:
    """Start no investigation here. The server finds the new incident in the database."""


async def _warn_without_server(database: Database) -> None:
    if not await has_leader(database):
        typer.echo("Warning: No server is running, so nobody is paged until one starts.", err=True)


def _validate_fields[M: BaseModel](model: type[M], fields: Mapping[str, str], what: str) -> M:
    try:
        return model.model_validate(fields)
    except ValidationError as invalid:
        first = invalid.errors()[0]
        exit_with_message(f"{what}. Check the {first['loc'][0]}: {first['msg'].removeprefix('Value error, ')}.")
