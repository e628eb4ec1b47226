"""Formats the report of AWS accounts for the terminal: the defects, the firing alarms, and what was not read."""

from collections.abc import Iterator, Sequence

from incident_commander.core.terminal.layout import (
    format_defect_headline,
    format_defect_list,
    format_gap_lines,
    format_name_shortlist,
    format_side_note_lines,
    format_terminal_section,
    wrap_paragraph,
)
from incident_commander.core.texts.wording import format_count, join_with_and

from .report import AccountReport, CheckedAccount, ReportedAlarm


def format_aws_account_report(report: AccountReport) -> str:
    """Return the report as text without control characters."""
    has_several = len(report.accounts) > 1
    unsupported = [
        f"{name} ({count:,})" + (f" in {account.account}, {account.region}" if has_several else "")
        for account in report.accounts
        for name, count in account.unsupported_types.items()
    ]
    undated = [defect for defect in report.defects if not defect.is_dated]
    lines = [
        *_summary(report),
        *format_defect_list(report.defects, has_several=has_several, undated=undated),
        *_alarm_list(report, has_several=has_several),
        *format_side_note_lines("Side notes: these defects have no known impact", report.side_notes),
        *format_terminal_section("Missing data", format_gap_lines(report.gaps), "-"),
        *format_terminal_section("Not checked, because these types of resources are not supported", unsupported, "-"),
        *(line for account in report.accounts for line in ("", *wrap_paragraph(_what_was_read(account), ""))),
    ]
    return "\n".join(line.rstrip() for line in lines)


def _summary(report: AccountReport) -> Iterator[str]:
    if report.defects or not report.alarms:
        yield format_defect_headline(report.defects, is_complete=not report.gaps)
    if report.alarms:
        yield _alarm_summary(report.alarms)
    if not all(account.were_alarms_read for account in report.accounts):
        yield "Alarms may be firing, because they could not be read."


def _alarm_summary(alarms: Sequence[ReportedAlarm]) -> str:
    unexplained = sum(not alarm.explained_by for alarm in alarms)
    if len(alarms) == 1:
        return f"1 alarm is firing, and its cause {'is unknown' if unexplained else 'was found'}."
    firing = f"{len(alarms):,} alarms are firing"
    if not unexplained:
        return f"{firing}, and a cause was found for each."
    if unexplained == len(alarms):
        return f"{firing}, and their cause is unknown."
    return f"{firing}, and the cause of {unexplained:,} of them is unknown."


def _alarm_list(report: AccountReport, *, has_several: bool) -> Iterator[str]:
    if report.alarms:
        yield from ("", "Firing alarms")
    checked = {f"{account.account}, {account.region}" for account in report.accounts}
    for alarm in report.alarms:
        kind = " (composite)" if alarm.is_composite else ""
        is_elsewhere = alarm.account not in checked
        place = f" in account {alarm.account}" if has_several or is_elsewhere else ""
        yield from wrap_paragraph(f"{alarm.name}{kind}{place}, since {alarm.since:%Y-%m-%d %H:%M:%S} UTC", "  - ")
        yield from wrap_paragraph(format_name_shortlist(alarm.services), "    Service: ")
        yield from wrap_paragraph(format_name_shortlist(alarm.watches), "    Watches: ")
        yield from wrap_paragraph(alarm.reason, "    Reason:  ")
        yield from wrap_paragraph(_cause(alarm), "    Cause:   ")


def _cause(alarm: ReportedAlarm) -> str:
    if alarm.explained_by:
        return f"It is explained by {_defect_numbers(alarm.explained_by)}."
    if alarm.possibly_explained_by:
        return f"It may be explained by {_defect_numbers(alarm.possibly_explained_by)}."
    return "No defect explains it."


def _defect_numbers(positions: Sequence[int]) -> str:
    noun = "defect" if len(positions) == 1 else "defects"
    return f"{noun} {join_with_and([str(position + 1) for position in positions])}"


def _what_was_read(account: CheckedAccount) -> str:
    resources = join_with_and([f"{kind} ({count:,})" for kind, count in account.resources.items()] or ["none"])
    sentences = [
        f"Checked account {account.account} in {account.region} as of {account.at:%Y-%m-%d %H:%M:%S} UTC, "
        f"with the logs and changes since {account.read_from:%H:%M}.",
        f"Resources: {resources}.",
    ]
    if account.scale_in_alarms:
        sentences.append(
            f"Ignored {format_count(account.scale_in_alarms, 'alarm')} that target tracking uses to scale in."
        )
    return " ".join(sentences)
