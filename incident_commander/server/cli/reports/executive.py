"""`incident-commander report executive`: writes the executive report for a period."""

from datetime import UTC, datetime
from typing import Annotated

import typer

from incident_commander.core.store.manual_changes import NotPossible
from incident_commander.core.terminal.exits import exit_on_error
from incident_commander.core.texts.reader_zone import parse_time_zone
from incident_commander.incidents.impact.periods import parse_reporting_period
from incident_commander.incidents.impact.results import LedgerResults
from incident_commander.web.views.reports.executive import load_executive_report

from ..installed import run_on_database
from .output import Out, VersionNumber, write_report


def executive(
    period: Annotated[
        str, typer.Argument(help="The period, such as week, last-month, 2026-W47, 2026-11 or 2026-Q4.")
    ] = "month",
    out: Out = None,
    version: VersionNumber = None,
    estimate: Annotated[
        bool, typer.Option("--estimate", help="Include costs that are estimated from industry default prices.")
    ] = False,
    zone: Annotated[str, typer.Option(help="The time zone of days and times, such as Europe/Berlin.")] = "UTC",
) -> None:
    """Write the executive report of a week, a month or a quarter."""
    with exit_on_error(ValueError):
        chosen = parse_reporting_period(period, datetime.now(UTC), parse_time_zone(zone))
    with exit_on_error(NotPossible):
        report = run_on_database(
            "no report was written",
            lambda database: load_executive_report(
                database, LedgerResults(database), chosen, version, estimate=estimate
            ),
        )
    write_report(report.markdown, out)
