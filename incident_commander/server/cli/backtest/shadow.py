"""`incident-commander shadow`: reports what the agents would have done in real incidents if allowed to act."""

from datetime import timedelta
from typing import Annotated

import typer

from incident_commander.core.base import get_utc_now
from incident_commander.core.telemetry import Window
from incident_commander.incidents.backtest.folder import MAX_BACKTEST_DAYS
from incident_commander.incidents.backtest.shadow import build_shadow_report
from incident_commander.incidents.backtest.wording import format_backtest_period, format_backtest_report

from ..installed import run_on_database
from ..options import AsJson


def shadow(
    days: Annotated[int, typer.Option(min=1, max=MAX_BACKTEST_DAYS, help="How many days to look back.")] = 7,
    as_json: AsJson = False,
) -> None:
    """Print what the agents would have done in real incidents if their trust level had allowed them to act."""
    window = Window(start=(now := get_utc_now()) - timedelta(days=days), end=now)
    report = run_on_database("there is no shadow report", lambda database: build_shadow_report(database, window))
    lines = (f"Shadow report, {format_backtest_period(window)}", "", *format_backtest_report(report))
    typer.echo(report.model_dump_json() if as_json else "\n".join(lines))
