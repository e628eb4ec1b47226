"""The part of `incident-commander doctor --aws` that checks each kind of read in the AWS accounts."""

import asyncio
import json
from collections import defaultdict
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import get_args

import typer

from incident_commander.core.aws.sdk import AwsError
from incident_commander.core.settings import Settings
from incident_commander.core.terminal.layout import format_name_shortlist, wrap_paragraph
from incident_commander.core.texts.wording import format_count
from incident_commander.llm.services_check import ServicesCheck, check_ai_services
from incident_commander.platforms.commands import DoctorOptions

from ..sources import choose_aws_sources
from ..telemetry.logs import MAX_SAMPLED_GROUPS
from .results import (
    AccountCheck,
    CheckupFinding,
    Outcome,
    ReadCheck,
    build_checkup_bug_report,
)
from .services import format_service_checks, record_answers
from .trial_reads import SCANNED_MINUTES

_COST = (
    "The reads change nothing. In each region, they cost less than USD 0.01, plus AWS's charge for searching the last "
    f"{SCANNED_MINUTES} minutes of the traces and of {MAX_SAMPLED_GROUPS} log groups."
)
_NO_AI_SERVICE = "No AWS AI service is enabled. To use them, set IC_AI=aws."
_NO_REGION = "No valid AWS region is set, so no account was read. Set IC_AWS_REGIONS or AWS_REGION."
_NOT_CONFIGURED = "No account was read, because none is configured. To check one, set IC_AWS_REGIONS."


def run_checkup(settings: Settings, options: DoctorOptions) -> bool:
    """Check the AI services and the reads of each account, and print the results. Return whether all of them work."""
    as_json = options.as_json
    if options.record is not None:
        return record_answers(settings, Path(options.record).expanduser(), as_json=as_json)
    report = None if options.report is None else Path(options.report).expanduser()
    if report is not None:
        _write(report, [])  # a wrong path is refused before AWS charges for anything
    services = asyncio.run(check_ai_services(settings))
    accounts, note = asyncio.run(_check_accounts(settings, is_wanted=report is not None or not _has_enabled(services)))
    if as_json:
        typer.echo(_as_json(services, accounts))
    else:
        service_lines = format_service_checks(services) if _has_enabled(services) else [_NO_AI_SERVICE]
        typer.echo("\n".join((*service_lines, *(line for account in accounts for line in _account_lines(account)))))
    typer.echo("\n".join(("", *wrap_paragraph(note, ""))), err=as_json)
    if report is not None:
        _write(report, accounts)
        typer.echo(f"Wrote {report}. It has no names or values, so you can attach it to a bug report.", err=as_json)
    return services.well and note != _NO_REGION and all(account.is_usable for account in accounts)


def _has_enabled(services: ServicesCheck) -> bool:
    return any(check.state != "off" for check in services.checks)


async def _check_accounts(settings: Settings, *, is_wanted: bool) -> tuple[list[AccountCheck], str]:
    """Return the results of the accounts, and a sentence about their cost or about why there are none.

    Args:
        is_wanted: Whether to read the default region if no account is configured. A role that is meant only for the AI
            services is not expected to read anything.
    """
    if not is_wanted and settings.find_file("resources") is None and not settings.aws_regions:
        return [], _NOT_CONFIGURED
    try:
        sources = await choose_aws_sources(settings)
    except AwsError:  # finding the default region makes no call
        return [], _NO_REGION
    try:
        return list(await asyncio.gather(*(source.check_reads() for source in sources))), _COST
    finally:
        for source in sources:
            await source.close()


def _as_json(services: ServicesCheck, accounts: Sequence[AccountCheck]) -> str:
    document = services.model_dump(mode="json")
    if accounts:
        document["accounts"] = [account.model_dump(mode="json") for account in accounts]
    return json.dumps(document, indent=2)


def _write(report: Path, accounts: Sequence[AccountCheck]) -> None:
    try:
        report.write_text(json.dumps(build_checkup_bug_report(accounts), indent=1) + "\n", encoding="utf-8")
    except OSError as error:
        raise typer.BadParameter(f"{report} cannot be written: {error.strerror}", param_hint="--report") from error


def _account_lines(account: AccountCheck) -> Iterator[str]:
    """Yield the totals of an account, and the reads that need attention."""
    totals = {outcome: len(account.with_outcome(outcome)) for outcome in get_args(Outcome)}
    yield ""
    if len(account.reads) == 1:
        yield f"Nothing could be read in {account.account}, because the check of the credentials failed."
    else:
        yield from wrap_paragraph(
            f"{format_count(len(account.reads), 'kind')} of read in {account.account}: {totals['passed']} passed, "
            f"{totals['denied']} denied, {totals['unexpected']} unexpected, and {totals['skipped']} skipped for lack "
            "of something to read.",
            "",
        )
    if actions := sorted({action for read in account.reads for action in read.actions}):
        advice = f"Allow {', '.join(actions)}. `incident-commander doctor --iam` prints the whole policy."
        yield from wrap_paragraph(advice, "  denied      ")
    for sentence in _unexpected_sentences(account.with_outcome("unexpected")):
        yield from wrap_paragraph(sentence, "  unexpected  ")
    if idle := [timing for timing in account.metrics if timing.is_idle]:
        ages = ", ".join(f"{timing.namespace} ({timing.delay_seconds // 60} minutes ago)" for timing in idle)
        note = (
            f"The last values of these metrics are old: {ages}. That is normal if their resources are idle. If they "
            "are busy, their metrics arrive too late to help a diagnosis."
        )
        yield from wrap_paragraph(note, "  note        ")


def _unexpected_sentences(reads: Sequence[ReadCheck]) -> Iterator[str]:
    """Yield a sentence for each unexpected field, and one for all calls that failed in the same way."""
    failures: defaultdict[tuple[str, tuple[str, ...]], dict[str, CheckupFinding]] = defaultdict(dict)
    for read in reads:
        for finding in read.findings:
            if finding.field:
                yield f"In the answer to {read.call}, {finding.field} {finding.mismatch}. {finding.detail}"
            else:
                failures[finding.mismatch, read.error_codes][read.call] = finding
    for (mismatch, _), by_call in failures.items():
        example = next(iter(by_call.values()))
        yield f"{format_name_shortlist(list(by_call))} {mismatch}. {example.detail}"
