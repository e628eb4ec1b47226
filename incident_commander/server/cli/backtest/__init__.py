"""`incident-commander backtest`: replays past alerts without acting, and compares the result with what people did."""

import json
import sys
from pathlib import Path
from typing import Annotated

import typer

from incident_commander.core.configuration.installed import read_installed_settings
from incident_commander.core.settings import read_settings
from incident_commander.core.spreadsheet import BadSheet
from incident_commander.core.store import Database
from incident_commander.core.terminal.exits import exit_on_error
from incident_commander.core.texts.wording import format_count
from incident_commander.demo.backtest.past import MAX_INCIDENTS
from incident_commander.demo.runs.trust import load_installed_ladder
from incident_commander.fixes.catalogue import load_catalogue
from incident_commander.incidents.backtest.confirming import Confirmation, NotConfirmed
from incident_commander.incidents.backtest.folder import (
    MAX_BACKTEST_DAYS,
    BacktestRequest,
    Backtests,
    Folder,
    UnknownBacktest,
)
from incident_commander.incidents.backtest.past import BacktestStopped
from incident_commander.incidents.backtest.service import Backtesting, import_outcome_sheet, load_backtest_report
from incident_commander.incidents.backtest.sheet import build_outcome_sheet, read_backtest_file
from incident_commander.incidents.backtest.teaching import create_backtest_labels, require_real
from incident_commander.incidents.backtest.wording import format_backtest_period, format_backtest_report
from incident_commander.web.views.terminal.case_text import make_line_printable

from ..installed import require_reason, resolve_person_name, run_on_database
from ..options import AsJson
from .running import run_or_resume_backtest

app = typer.Typer(invoke_without_command=True)

Id = Annotated[
    str, typer.Option("--id", help="The ID of the backtest. [default: the latest finished one]", show_default=False)
]
_REFUSALS = (BacktestStopped, UnknownBacktest, NotConfirmed, BadSheet)


@app.callback()
def _backtest(
    context: typer.Context,
    days: Annotated[float, typer.Option(help=f"How many days to look back, up to {MAX_BACKTEST_DAYS}.")] = 90,
    alerts: Annotated[
        list[Path] | None,
        typer.Option(help="Read past alerts from this export instead of the connected sources. Can be repeated."),
    ] = None,
    skip: Annotated[
        list[str] | None, typer.Option(help="Leave out alerts with this name, in which * is a wildcard.")
    ] = None,
    outcomes: Annotated[
        Path | None, typer.Option(help="A CSV sheet that says what really happened in each incident.")
    ] = None,
    practice: Annotated[
        int, typer.Option(min=0, max=MAX_INCIDENTS, help="Replay this many simulated incidents instead of your own.")
    ] = 0,
    seed: Annotated[
        int, typer.Option(min=0, max=2**31, help="The seed of the first simulated incident of --practice.")
    ] = 1,
    fresh: Annotated[
        bool, typer.Option("--fresh", help="Start again instead of continuing an unfinished backtest.")
    ] = False,
    as_json: AsJson = False,
) -> None:
    """Replay your past alerts in read-only mode to see what the agents would have said and done, and when."""
    if context.invoked_subcommand is not None:
        return
    if not 0 < days <= MAX_BACKTEST_DAYS:
        raise typer.BadParameter(
            f"give a number above 0 and up to {MAX_BACKTEST_DAYS}, not {days:g}", param_hint="--days"
        )
    if practice and alerts:
        raise typer.BadParameter("--alerts cannot be combined with --practice", param_hint="--alerts")
    exports = tuple(str(path.resolve()) for path in alerts or ())
    request = BacktestRequest(days=days, exports=exports, skip=tuple(skip or ()), practice=practice, seed=seed)
    with exit_on_error(*_REFUSALS):
        _print(
            run_or_resume_backtest(
                read_installed_settings(), request, read_backtest_file(outcomes) if outcomes else None, fresh
            ),
            as_json,
        )


@app.command()
def show(id: Id = "", as_json: AsJson = False) -> None:
    """Print the report of a backtest."""
    with exit_on_error(*_REFUSALS):
        _print(_require_finished_backtest(id), as_json)


@app.command(name="list")
def list_all() -> None:
    """List the backtests, newest first."""
    backtests = Backtests(read_settings().data_dir)
    with exit_on_error(*_REFUSALS):
        for each in (backtests.folder(id).backtest() for id in backtests.ids()):
            state = format_count(len(each.episodes), "incident") if each.finished_at else "not finished"
            typer.echo(f"{each.id}  {each.world:9}{format_backtest_period(each.window)}  {state}")


@app.command()
def sheet(id: Id = "") -> None:
    """Print a CSV sheet with a row for each incident, so that you can fill in what really happened."""
    with exit_on_error(*_REFUSALS):
        folder = _require_finished_backtest(id)
        sys.stdout.buffer.write(build_outcome_sheet(folder.backtest().episodes, folder.outcomes().outcomes))


@app.command(name="fill-in")
def fill_in_sheet(
    file: Annotated[Path, typer.Argument(help="The filled-in sheet. It replaces any earlier one.")],
    id: Id = "",
    as_json: AsJson = False,
    learn: Annotated[
        bool, typer.Option("--learn", help="Also train the diagnosis weights on the causes in the sheet.")
    ] = False,
    by: Annotated[
        str, typer.Option(help="The name to record for --learn. [default: the current user]", show_default=False)
    ] = "",
) -> None:
    """Read what really happened from a sheet, and print the updated report."""
    with exit_on_error(*_REFUSALS):
        folder = _require_finished_backtest(id)
        if learn:
            require_real(folder.backtest())
        import_outcome_sheet(folder, read_backtest_file(file))
        _print(folder, as_json)
        if learn:
            _learn(folder, resolve_person_name(by), as_json)


@app.command()
def confirm(
    report: Annotated[str, typer.Argument(help="The fingerprint that is printed below the report.")],
    reason: Annotated[str, typer.Option(help="Your reason, which is recorded in the ledger.")],
    by: Annotated[
        str, typer.Option(help="The name to record in the ledger. [default: the current user]", show_default=False)
    ] = "",
    id: Id = "",
) -> None:
    """Confirm that you have checked a backtest, so that its results count towards the trust levels."""

    async def record(database: Database) -> Confirmation:
        backtesting = Backtesting(database, load_installed_ladder(load_catalogue()), read_settings().data_dir)
        return await backtesting.confirm(id, report, resolve_person_name(by), require_reason(reason))

    with exit_on_error(*_REFUSALS):
        confirmed = run_on_database("the backtest cannot be confirmed", record)
    typer.echo(f"{confirmed.by} confirmed the backtest {confirmed.backtest}.")
    levels = {each.action: each for each in confirmed.changes}
    for each in confirmed.evidence:
        change = levels.get(each.action)
        moved = f"{change.before} -> {change.after}" if change and change.before != change.after else "same level"
        typer.echo(f"{each.action} ({confirmed.world}): {each.words}; {moved}")


def _learn(folder: Folder, by: str, as_json: bool) -> None:
    labels = run_on_database("the weights cannot learn", lambda database: create_backtest_labels(database, folder, by))
    lines = [make_line_printable(f"{each.title}: {each.unusable}") for each in labels if each.unusable]
    taught = format_count(len(labels) - len(lines), "labelled incident")
    lines.append(f"The weights learned from {taught}. `learning list` shows what has changed.")
    typer.echo("\n".join(("", *lines)), err=as_json)


def _require_finished_backtest(id: str) -> Folder:
    folder = Backtests(read_settings().data_dir).folder(id)
    if (backtest := folder.backtest()).finished_at is None:
        raise BacktestStopped(
            f"the backtest {backtest.id} has not finished: {backtest.problem or backtest.step.lower()}"
        )
    return folder


def _print(folder: Folder, as_json: bool) -> None:
    backtest, report = load_backtest_report(folder)
    if as_json:
        about = backtest.model_dump(mode="json", include={"id", "request", "finished_at", "firings", "notes"})
        typer.echo(json.dumps({**about, "fingerprint": report.content_digest(), **report.model_dump(mode="json")}))
        return
    lines = (
        f"Backtest {backtest.id}, {format_backtest_period(backtest.window)}: {format_count(backtest.firings, 'alert')}",
        "",
        *format_backtest_report(report),
        "",
        *backtest.notes,
        "To record what really happened: `backtest sheet > sheet.csv`, fill it in, `backtest fill-in sheet.csv`.",
        f"To base trust levels on this report: `backtest confirm {report.content_digest()[:12]} --reason ...`.",
    )
    typer.echo("\n".join(lines))
