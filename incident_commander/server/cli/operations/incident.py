"""`incident-commander incident`, with its command `export`, which writes a real incident as a case folder."""

from functools import partial
from pathlib import Path
from typing import Annotated, NoReturn

import typer

from incident_commander.core.base import IncidentId, ServiceName
from incident_commander.core.configuration.installed import read_installed_settings
from incident_commander.core.diagnosis.fault_kinds import FAULTS, FaultKind
from incident_commander.core.store import Database, UnknownIncident
from incident_commander.core.terminal.exits import exit_with_message
from incident_commander.core.texts.wording import format_count
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.incidents.export.incident_case import (
    Moment,
    NotExportable,
    collect_incident_case,
    describe_missing_case_data,
    read_stated_cause,
)
from incident_commander.incidents.model.aws_lookups import load_lookups
from incident_commander.incidents.stage_context import load_record
from incident_commander.server.connections import create_telemetry_sources
from incident_commander.server.operating.logs import log_to_stderr
from incident_commander.telemetry.case_folder import CaseFolder, CaseFolderError
from incident_commander.telemetry.case_folder.labelled import DATA, TRUTH, GroundTruth, require_empty, write_labelled
from incident_commander.telemetry.fields import parse_time_field
from incident_commander.telemetry.recorded_changes import RecordedChanges
from incident_commander.telemetry.sources import open_live_environment
from incident_commander.web.setup.saved import load_saved
from incident_commander.web.views.terminal.case_text import make_line_printable

from ..installed import run_on_database
from .declaring import add_responder_command, declare_command

app = typer.Typer(no_args_is_help=True)
app.command("declare")(declare_command)
app.command("add-responder")(add_responder_command)

_FAILED = "Nothing was exported"


@app.command()
def export(
    incident: Annotated[str, typer.Argument(help="The incident's ID.")],
    folder: Annotated[Path | None, typer.Argument(help="A new or empty folder. [default: the incident's ID]")] = None,
    first: Annotated[bool, typer.Option("--first", help="Export what the first diagnosis saw, not the last.")] = False,
    at: Annotated[str, typer.Option(help="Export the incident as of this time, such as 2026-01-31T12:00:00Z.")] = "",
    service: Annotated[str, typer.Option(help="The service that was at fault, for ground_truth.json.")] = "",
    kind: Annotated[list[str] | None, typer.Option(help="The kind of fault. Repeat it if several are right.")] = None,
    compress: Annotated[bool, typer.Option("--compress", help="Compress the large files with gzip.")] = False,
) -> None:
    """Write a real incident as a case folder for `diagnose` and `bench causes`, with secrets hidden."""
    log_to_stderr()
    key = IncidentId(incident.strip() if incident.isprintable() else ascii(incident))
    folder, when, kinds = folder or Path(key), _moment(first, at), _kinds(kind or [])
    try:
        case, said = run_on_database(_FAILED, partial(_read, key, when, folder))
        truth = _truth(said, ServiceName(service.strip()), kinds)
        write_labelled(folder, case, truth, compress=compress)
    except UnknownIncident:
        _refuse(f"There is no incident {key!r}. Copy the id from the address of the incident's page.")
    except (NotExportable, CaseFolderError) as error:
        _refuse(str(error))
    for sentence in (*describe_missing_case_data(case), *_unseen(case, truth)):
        typer.echo(make_line_printable(sentence), err=True)
    seen = case.observations
    typer.echo(
        f"Exported {key} as of {case.diagnosed_at:%Y-%m-%d %H:%M:%S} UTC to {folder / DATA}.\n"
        f"Alerts: {len(seen.alerts):,}. Series: {len(seen.metrics) + len(seen.instances) + len(seen.discovered):,}. "
        f"Log lines: {len(seen.logs):,}. Spans: {len(seen.traces):,}. Changes: {len(seen.changes):,}."
    )
    for state in seen.clusters:
        typer.echo(
            f"The objects of cluster {state.name} are as of {state.at:%Y-%m-%d %H:%M:%S} UTC, the time of this export, "
            "because Kubernetes does not keep earlier states."
        )
    if seen.hosts:
        typer.echo(
            f"The case has what is known about {format_count(len(seen.hosts), 'host')}, "
            "including diffs of changed files."
        )
    unlabelled = f"Nobody has confirmed the cause, so there is no {TRUTH}. To add it, use --service and --kind."
    typer.echo(f"The cause is in {folder / TRUTH}." if truth else unlabelled)
    typer.echo("Secrets in known formats are hidden, but personal data is not. Review the files before you share them.")


async def _read(
    key: IncidentId, when: Moment, folder: Path, database: Database
) -> tuple[CaseFolder, GroundTruth | None]:
    """Return the case, and any cause that a person recorded.

    The output folder is checked before any source is queried.
    """
    record = await load_record(database, key)
    require_empty(folder)
    async with database.read() as unit:
        said = await read_stated_cause(unit, key)
        lookups = await load_lookups(unit, key)
    settings, reported = read_installed_settings(), RecordedChanges(database)
    connect = partial(create_telemetry_sources, await load_saved(database, settings), reported, reported.deploys_before)
    async with open_live_environment(connect, DenyAll()) as live:
        return await collect_incident_case(record, live, when, lookups), said


def _moment(first: bool, at: str) -> Moment:
    if not at:
        return "first" if first else "last"
    if first:
        _refuse("Give either --first or --at, not both.")
    return parse_time_field(at) or _refuse(f"{at!r} is not a time. Use a format such as 2026-01-31T12:00:00Z.")


def _kinds(given: list[str]) -> tuple[FaultKind, ...]:
    if wrong := [each for each in given if each not in FAULTS]:
        _refuse(f"There is no kind of fault {wrong[0]!r}. Choose from {', '.join(FAULTS)}.")
    return tuple(FAULTS[each] for each in given)


def _truth(said: GroundTruth | None, service: ServiceName, kinds: tuple[FaultKind, ...]) -> GroundTruth | None:
    """Return the cause that the options specify. Missing parts are taken from the cause that a person recorded."""
    if said is not None and said.service is not None and service in ("", said.service):
        return GroundTruth(service=said.service, kinds=kinds or said.kinds)
    if service:
        return GroundTruth(service=service, kinds=kinds)
    if kinds:
        _refuse("--kind needs --service, because nobody has confirmed which service was at fault.")
    return said


def _unseen(case: CaseFolder, truth: GroundTruth | None) -> list[str]:
    """Return a warning if the name of the service at fault looks misspelt."""
    seen = case.observations
    known = {each.service for part in (seen.metrics, seen.logs, seen.traces, seen.alerts) for each in part}
    if truth is None or truth.service in (None, *known, *(each.name for each in seen.topology.services)):
        return []
    return [f"The service {truth.service!r} does not appear in the telemetry. Check its spelling in {TRUTH}."]


def _refuse(message: str) -> NoReturn:
    exit_with_message(f"{_FAILED}. {make_line_printable(message)}")
