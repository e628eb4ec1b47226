"""Shortens the report of an import for the On call page, and lists the imported heartbeats."""

from collections.abc import Iterator, Sequence
from datetime import datetime, timedelta

from incident_commander.alerts.opsgenie.alerts import INTEGRATION
from incident_commander.alerts.opsgenie.definitions import Definition, read_heartbeat_definition
from incident_commander.alerts.opsgenie.imported_heartbeats import load_heartbeats_by_name, load_imported_heartbeats
from incident_commander.core.base import Value
from incident_commander.core.store import Database, Heartbeat
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.texts.reader_zone import format_local_time
from incident_commander.core.texts.wording import format_count
from incident_commander.core.utilities.shortening import shorten_text
from incident_commander.oncall.importing.conversion.heartbeats import build_heartbeat_ping_path
from incident_commander.oncall.importing.conversion.questions import MatcherQuestion
from incident_commander.oncall.importing.report import (
    MAX_SUMMARY_CHARACTERS,
    MAX_SUMMARY_DIFFERENCES,
    FindingGroup,
    ImportReport,
)
from incident_commander.oncall.importing.stored import read_last_import

MAX_LISTED = 100
"""How many differences, warnings, changes to confirm or heartbeats the page lists."""
MAX_GROUPS = 30
MAX_PROBLEMS = 5
"""How many problems the page lists in one group of findings, and how many names for one problem."""
MAX_CHARACTERS = 400


class CountRow(Value):
    heading: str
    number: str


class ProblemRow(Value):
    subjects: str
    text: str


class FindingGroupRow(Value):
    """Similar findings.

    Attributes:
        title: The heading. It is empty if the previous group has the same one.
        more: How many findings are not listed. It is empty if all are.
    """

    title: str
    problems: list[ProblemRow]
    more: str
    advice: str


class QuestionRow(Value):
    """A condition that needs a matcher. `matcher` is the answer, or else the suggestion."""

    id: str
    text: str
    matcher: str
    status: str
    is_answered: bool


class ImportReportView(Value):
    """The part of a report that the page shows.

    Attributes:
        tool: The old tool. It is empty if the change is not an import.
        first_pages: The most important differences in who is paged, with lost pages first. `pages` has all results.
    """

    tool: str = ""
    counts: list[CountRow] = []
    is_unchanged: bool = False
    verdict: str = ""
    is_proven: bool = False
    differences: list[str] = []
    not_compared: list[str] = []
    routes_verdict: str = ""
    are_routes_proven: bool = False
    has_lost_pages: bool = False
    first_pages: list[str] = []
    pages: list[str] = []
    open_points: list[str] = []
    questions: list[QuestionRow] = []
    questions_title: str = ""
    missing: list[FindingGroupRow] = []
    urgent: list[FindingGroupRow] = []
    other: list[FindingGroupRow] = []
    other_title: str = ""
    unlisted: str = ""


class ImportedHeartbeatRow(Value):
    """An imported heartbeat. `fingerprint` is empty unless it has been pinged and can be resumed."""

    name: str
    status: str
    fingerprint: str = ""
    minutes: str = ""
    is_active: bool = False


class LastImportView(Value):
    """The last saved import. `summary` is empty if there is none."""

    summary: str = ""
    proof: str = ""
    heartbeats: list[ImportedHeartbeatRow] = []
    heartbeats_note: str = ""


def build_import_report_view(report: ImportReport) -> ImportReportView:
    """Return a report with at most a few hundred lines, however large the organisation is."""
    unlisted = sum(max(0, len(groups) - MAX_GROUPS) for groups in (report.urgent, report.other))
    differences = report.routes.describe(report.tool, "lost", "extra")
    summaries = report.routes.summarise_differences()[:MAX_SUMMARY_DIFFERENCES]
    unproven = [f"No recent alert takes route {label}." for label in report.routes.unproven_routes]
    questions = list(report.questions)
    if len(questions) > MAX_LISTED:  # otherwise, a question keeps its place when it is answered
        questions = sorted(questions, key=lambda question: bool(question.answer))[:MAX_LISTED]
    return ImportReportView(
        tool=report.tool,
        counts=[CountRow(heading=heading, number=f"{number:,}") for heading, number in report.counts.items()],
        is_unchanged=not report.changes,
        verdict=report.proof.verdict,
        is_proven=report.proof.is_complete,
        differences=truncate_sentence_list(report.proof.differences),
        not_compared=truncate_sentence_list(report.proof.not_compared),
        routes_verdict=report.routes.verdict,
        are_routes_proven=report.routes.is_complete,
        first_pages=[shorten_text(text, MAX_SUMMARY_CHARACTERS) for text in summaries],
        has_lost_pages=any(comparison.outcome == "lost" for comparison in report.routes.comparisons),
        pages=truncate_sentence_list([*differences, *report.routes.describe(report.tool, "same"), *unproven]),
        open_points=report.list_open_points(),
        questions=[_question_row(question, report.tool) for question in questions],
        questions_title=f"Conditions that need a matcher ({len(report.questions):,})",
        missing=[row.updated({"title": ""}) for row in _group_rows(report.missing)],
        urgent=_group_rows(report.urgent),
        other=_group_rows(report.other),
        other_title=f"Other findings ({len(report.other):,})",
        unlisted=f"The full report has {format_count(unlisted, 'more group')} of findings." if unlisted else "",
    )


def truncate_sentence_list(sentences: Sequence[str]) -> list[str]:
    """Return the first sentences, and one that counts the rest."""
    return [*map(_cut, sentences[:MAX_LISTED]), *filter(None, [_more(len(sentences) - MAX_LISTED)])]


async def build_last_import_view(database: Database) -> LastImportView:
    """Return the last import, with the heartbeats that can be resumed first and the active ones last."""
    async with database.read() as unit:
        if (last := await read_last_import(unit)) is None:
            return LastImportView()
        imported = await load_imported_heartbeats(unit)
        pinged = await load_heartbeats_by_name(unit) if imported else {}
    rows = [row for name, each in imported.items() for row in _heartbeat_rows(each.definition, pinged.get(name, ()))]
    rows.sort(key=lambda row: (row.is_active, not row.fingerprint, row.name))
    paused = len(imported.keys() - {row.name for row in rows if row.is_active})
    note = f"{format_count(paused, 'heartbeat')} cannot page anybody yet."
    return LastImportView(
        summary=f"{last.by} imported from {last.tool} on {_time(last.at)}.",
        proof=last.proof,
        heartbeats=rows[:MAX_LISTED],
        heartbeats_note=note if paused else "",
    )


def _heartbeat_rows(imported: Definition, pinged: Sequence[Heartbeat]) -> Iterator[ImportedHeartbeatRow]:
    name = imported.name
    if not pinged:
        yield ImportedHeartbeatRow(name=name, status=f"Waiting for its first ping at {build_heartbeat_ping_path(name)}")
    for heartbeat in pinged:
        own = read_heartbeat_definition(heartbeat) or imported
        key = f"Its API key's hash begins with {heartbeat.alert.annotations[INTEGRATION].split()[-1]}."
        if own.enabled:
            state = "Its pings have stopped." if heartbeat.missing else "Active."
            yield ImportedHeartbeatRow(name=name, status=f"{state} {key}", is_active=True)
            continue
        ping = f" Last ping on {_time(heartbeat.last_at)}." if heartbeat.received else ""
        minutes = str(own.period // timedelta(minutes=1)) if own.period else ""
        fingerprint = heartbeat.alert.fingerprint
        yield ImportedHeartbeatRow(name=name, status=f"Paused.{ping} {key}", fingerprint=fingerprint, minutes=minutes)


def _question_row(question: MatcherQuestion, tool: str) -> QuestionRow:
    if question.answer:
        status = "This matcher is used. To remove it, clear the field."
    elif question.suggestion:
        status = (
            f"The guess {question.suggestion} is not used yet, and can lose pages if it is wrong. "
            "Check it, then select Use these matchers."
        )
    else:
        status = 'Enter a matcher such as team="payments", or leave the field empty.'
    text, matcher = _cut(question.describe(tool)), question.answer or question.suggestion
    return QuestionRow(id=question.id, text=text, matcher=matcher, status=status, is_answered=bool(question.answer))


def _group_rows(groups: Sequence[FindingGroup]) -> list[FindingGroupRow]:
    rows = []
    previous_title = ""
    for group in groups[:MAX_GROUPS]:
        rows.append(_group_row(group, "" if group.title == previous_title else group.title))
        previous_title = group.title
    return rows


def _group_row(group: FindingGroup, title: str) -> FindingGroupRow:
    problems = [
        ProblemRow(subjects=_cut(format_shortened_list(each.subjects, MAX_PROBLEMS)), text=_cut(each.text))
        for each in group.problems[:MAX_PROBLEMS]
    ]
    more = _more(len(group.problems) - MAX_PROBLEMS)
    return FindingGroupRow(title=title, problems=problems, more=more, advice=group.advice)


def _more(number: int) -> str:
    return f"The full report lists {number:,} more." if number > 0 else ""


def _cut(text: str) -> str:
    return shorten_text(text, MAX_CHARACTERS, "… (continued in the full report)")


def _time(moment: datetime) -> str:
    return format_local_time(moment, "%d %b %H:%M")
