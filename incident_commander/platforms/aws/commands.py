"""`incident-commander diagnose --aws`: checks the configured accounts, or the default region."""

import asyncio

import typer

from incident_commander.core.aws.sdk import AwsError
from incident_commander.core.configuration.installed import read_installed_settings
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.terminal.layout import format_gap_lines, format_terminal_section
from incident_commander.core.terminal.printing import refuse_input

from ..commands import PlatformReport
from .report import AccountReport, check_accounts
from .report_text import format_aws_account_report
from .sources import choose_aws_sources


def diagnose_accounts() -> PlatformReport:
    """Return the defects and firing alarms of the accounts. Exit with 2 if no account can be read."""

    async def check() -> AccountReport:
        return await check_accounts(await choose_aws_sources(read_installed_settings()))

    try:
        report = asyncio.run(check())
    except AwsError:  # finding the default region makes no call
        refuse_input("No valid AWS region is set. Set IC_AWS_REGIONS or AWS_REGION, or check your AWS profile.")
    except SourceUnavailable as error:
        lines = format_terminal_section("the account cannot be read:", format_gap_lines(error.gaps), "-")
        typer.echo("\n".join(lines).lstrip(), err=True)
        raise typer.Exit(2) from error
    text = format_aws_account_report(report)
    return PlatformReport(
        report, text, has_defects=bool(report.defects), has_gaps=bool(report.gaps), has_alarms=bool(report.alarms)
    )
