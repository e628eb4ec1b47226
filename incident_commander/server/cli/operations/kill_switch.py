"""`incident-commander kill-switch`: blocks or unblocks all actions. It takes effect immediately on all running servers.

The command needs write access to the database. It does not use the operator token.
"""

from datetime import UTC, datetime
from typing import Literal

import typer

from incident_commander.core.fixes.operator import KillSwitch
from incident_commander.core.store import Database
from incident_commander.fixes.policy.kill_switch import read_kill_switch as standing
from incident_commander.fixes.policy.kill_switch import set_kill_switch

from ..installed import require_reason, resolve_person_name, run_on_database
from ..options import By, Reason


def kill_switch(
    turn: Literal["on", "off"] = typer.Argument(
        None, help="Whether to turn the kill switch on or off. [default: show its state]"
    ),
    reason: Reason = "",
    by: By = "",
) -> None:
    """Show the kill switch, or turn it on or off. While it is on, no action runs and people must respond."""

    async def read(database: Database) -> KillSwitch:
        async with database.read() as unit:
            return await standing(unit)

    async def throw(database: Database) -> KillSwitch:
        async with database.write() as unit:
            return await set_kill_switch(
                unit, turn == "on", resolve_person_name(by), require_reason(reason), datetime.now(UTC)
            )

    switch = run_on_database("the kill switch cannot be accessed", read if turn is None else throw)
    since = f" since {switch.at:%Y-%m-%d %H:%M:%S} UTC, by {switch.by}: {switch.reason}" if switch.at else ""
    typer.echo(f"the kill switch is {'on' if switch.on else 'off'}{since}")
