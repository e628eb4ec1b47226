"""`incident-commander trust`: shows and changes the trust levels of action classes."""

import typer
from pydantic import TypeAdapter

from incident_commander.core.base import IncidentId
from incident_commander.core.fixes.operator import TrustChange, TrustRow
from incident_commander.core.fixes.plan import ActionName, TrustLevel
from incident_commander.core.store import Database, UnknownIncident
from incident_commander.core.terminal.exits import exit_on_error
from incident_commander.core.traits import World
from incident_commander.demo.runs.trust import load_installed_ladder
from incident_commander.fixes.catalogue import load_catalogue
from incident_commander.fixes.policy.trust import BeyondTrust
from incident_commander.incidents.fixing.trust import NotAdvised, TrustStore

from ..installed import require_reason, resolve_person_name, run_on_database
from ..options import AsJson, By

app = typer.Typer(invoke_without_command=True)

_ACTION = typer.Argument(help="The action.")
_LEVEL = typer.Argument(help="The new trust level.")
_REASON = typer.Option(..., "--reason", help="Your reason, which is recorded in the ledger.")
_IN = typer.Option("live", "--world", help="Whether the level applies to real (live) or demo incidents.")


@app.callback()
def _trust(context: typer.Context) -> None:
    """Show the trust level of each class of actions: observe, advise, approve or auto."""
    if context.invoked_subcommand is None:
        show(json=False, history=False)


@app.command()
def show(
    json: AsJson = False,
    history: bool = typer.Option(False, "--history", help="Also show all changes, the newest first."),
) -> None:
    """Show the trust level of each action, and the reason for it."""

    rows = run_on_database("the trust levels cannot be read", lambda database: _of(database).rows())
    if json:
        typer.echo(TypeAdapter(dict[str, tuple[TrustRow, ...]]).dump_json({"trust": rows}).decode())
        return
    for row in rows:
        counted = "" if row.level == row.highest else f"{row.agreements}/{row.needed}"
        typer.echo(f"{row.world:9} {row.action:19} {row.level:8} {counted:5} {row.reason}")
        for sentence in row.describe_services():
            typer.echo(f"{'':10}{sentence}")
        for change in row.history if history else ():
            typer.echo(f"{'':10}{change.at:%Y-%m-%d %H:%M:%S} {_said(change)}")


@app.command(name="set")
def set_level(
    action: ActionName = _ACTION,
    level: TrustLevel = _LEVEL,
    reason: str = _REASON,
    by: By = "",
    world: World = _IN,
) -> None:
    """Set the trust level of an action."""

    async def put(database: Database) -> TrustChange:
        return await _of(database).put(action, world, level, resolve_person_name(by), require_reason(reason))

    with exit_on_error(BeyondTrust):
        typer.echo(_said(run_on_database("the trust level cannot be set", put)))


@app.command()
def report(
    incident: str = typer.Argument(help="An incident whose fix was proposed but did not run."),
    right: bool = typer.Option(..., "--right/--wrong", help="Whether the proposed fix was right."),
    reason: str = _REASON,
    by: By = "",
) -> None:
    """Rate a fix that the agents proposed but were not allowed to run. Correct fixes help raise the trust level."""

    async def tell(database: Database) -> TrustChange | None:
        return await _of(database).report(IncidentId(incident), right, resolve_person_name(by), require_reason(reason))

    with exit_on_error(NotAdvised, UnknownIncident):
        change = run_on_database("the rating cannot be recorded", tell)
    typer.echo(
        "nothing changed: this was reported before, or does not count at this level"
        if change is None
        else _said(change)
    )


def _of(database: Database) -> TrustStore:
    return TrustStore(database, load_installed_ladder(load_catalogue()))


def _said(change: TrustChange) -> str:
    moved = change.after if change.before == change.after else f"{change.before} -> {change.after}"
    return f"{change.action} ({change.world}): {change.cause}, {moved}, by {change.by}: {change.reason}"
