"""`incident-commander ledger`: verifies the ledger, and archives its old incidents."""

import asyncio
from functools import partial
from typing import Annotated

import typer

from incident_commander.core.configuration.installed import read_installed_settings
from incident_commander.core.settings import read_settings
from incident_commander.core.store import Database, LedgerBroken, LedgerReport, describe_database_url
from incident_commander.core.store.upkeep.checkpoint import verify_whole_ledger
from incident_commander.core.terminal.exits import exit_on_error, exit_with_message

from ..operating import retention
from ..operating.archive.files import find_archive_problems
from .installed import run_on_database
from .options import AsJson

app = typer.Typer(no_args_is_help=True)


@app.command()
def verify(
    json: AsJson = False,
    archive: Annotated[
        bool, typer.Option("--archive", help="Also check that every archive file is there and unchanged.")
    ] = False,
    mirror: Annotated[
        bool, typer.Option("--mirror", help="Also compare the ledger with IC_LEDGER_MIRROR_TABLE.")
    ] = False,
) -> None:
    """Check that no event was changed, removed or inserted. On failure, print the first bad event and exit with 1."""
    report = run_on_database("the ledger cannot be checked", lambda database: _verify(database, archive))
    if mirror and report.valid:
        report = run_on_database("the mirror cannot be checked", partial(_verify_mirror, report))
    if report.valid and (url := read_settings().database_url):
        typer.echo(f"checked {describe_database_url(url)}, the database of IC_DATABASE_URL", err=True)
    show_report(report, as_json=json)


def show_report(report: LedgerReport, *, as_json: bool = False) -> None:
    """Print the result of a verification, and exit with 1 if the ledger is not valid."""
    if as_json:
        typer.echo(report.model_dump_json())
    elif report.valid and report.sealed_again:
        typer.echo(
            f"valid: {report.events} events. The first {report.sealed_again} were restored without their key. Their "
            "chain is whole and they have not changed since the restore, but their original seals cannot be checked."
        )
    elif report.valid:
        typer.echo(f"valid: {report.events} events, every one as it was written")
    else:
        named = "" if report.first_bad is None else f" (the first bad event is {report.first_bad})"
        typer.echo(f"NOT valid: {report.reason}{named}")
    raise typer.Exit(0 if report.valid else 1)


@app.command()
def archive(
    days: int = typer.Option(
        None, min=0, max=36_500, help="Archive incidents after this many days. [default: IC_RETENTION_DAYS]"
    ),
) -> None:
    """Move old, ended incidents to archive files. The server does this automatically if IC_RETENTION_DAYS is set."""
    settings = read_settings()
    age = settings.retention_days if days is None else days
    if age is None:
        raise typer.BadParameter("give --days, or set IC_RETENTION_DAYS", param_hint="--days")
    before = retention.compute_cutoff(age)
    with exit_on_error(LedgerBroken, OSError, what="archiving stopped", code=1):
        files = run_on_database(
            "nothing was archived", lambda database: retention.archive_incidents(settings, database, before)
        )
    incidents = sum(map(len, files.values()))
    typer.echo(f"archived {incidents} incident(s) in {len(files)} file(s) in {settings.resolved_archive_dir()}")


async def _verify(database: Database, with_archive: bool) -> LedgerReport:
    report = await verify_whole_ledger(database)
    if not (with_archive and report.valid):
        return report
    async with database.read() as unit:
        recorded = await unit.ledger.archives()
    if not recorded:
        return report
    location = read_installed_settings().resolved_archive_dir()
    problems = await asyncio.to_thread(find_archive_problems, recorded, location)
    return LedgerReport(valid=False, events=report.events, reason="; ".join(problems)) if problems else report


async def _verify_mirror(report: LedgerReport, database: Database) -> LedgerReport:
    from incident_commander.core.aws.sdk import Aws, AwsError

    from ..operating.mirror import LedgerMirror, MirrorDiffers

    settings = read_installed_settings()
    if not settings.ledger_mirror_table:
        raise typer.BadParameter("set IC_LEDGER_MIRROR_TABLE", param_hint="--mirror")
    aws = Aws()
    try:
        last = await LedgerMirror(aws, database, settings.ledger_mirror_table, settings.ledger_mirror_series).verify()
    except MirrorDiffers as error:
        return LedgerReport(valid=False, events=report.events, first_bad=error.sequence, reason=str(error))
    except AwsError as error:
        exit_with_message(f"the mirror cannot be checked: {error}")
    finally:
        aws.close()
    if report.events and not last:
        return LedgerReport(valid=False, events=report.events, reason="the mirror is empty; check table and series")
    typer.echo(f"the mirror agrees up to event {last}", err=True)
    return report
