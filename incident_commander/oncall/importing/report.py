"""Describes the result of an import for the On call page, the command line and the downloaded report."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import datetime
from itertools import groupby
from zoneinfo import ZoneInfo

from incident_commander.core.base import Value
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.texts.wording import format_count
from incident_commander.core.utilities.grouping import group_pairs
from incident_commander.core.utilities.shortening import shorten_text

from ..schedules.wording import format_people, format_schedule_period
from .comparison import OnCallDifference, ScheduleComparison
from .conversion.questions import MatcherQuestion
from .model import ImportFinding
from .route_proof import RouteProof
from .sources.source import COMPARED_PERIOD

MAX_SUMMARY_CHARACTERS = 156
"""The length of an entry of the summary, which is two lines of a terminal."""
MAX_SUMMARY_DIFFERENCES = 3
"""How many differences in paging the summary shows, so that it fits on a screen with 24 lines."""

_KINDS = {
    "missing": "Features",
    "account": "Account",
    "rule": "Routing rules",
    "escalation": "Escalations",
    "schedule": "Schedules",
    "person": "People",
    "team": "Teams",
    "heartbeat": "Heartbeats",
}
"""The heading for each kind of finding, in the order of the report."""


class ImportProblem(Value):
    """A problem, and the names of all objects that have it."""

    subjects: tuple[str, ...]
    text: str


class FindingGroup(Value):
    """The findings about one kind of object that have the same remedy."""

    title: str
    problems: tuple[ImportProblem, ...]
    advice: str


class ImportProof(Value):
    """The comparison of our shifts with the old tool's.

    Attributes:
        is_complete: Whether all shifts were compared and are identical.
        differences: A sentence for each schedule and cause. `all_differences` has one for each period.
        time_zones: The zones in which `differences` state their times.
    """

    verdict: str
    is_complete: bool
    differences: tuple[str, ...]
    all_differences: tuple[str, ...] = ()
    not_compared: tuple[str, ...]
    time_zones: frozenset[str]


class ImportReport(Value):
    """Everything that an admin should know before saving an import.

    Attributes:
        counts: The number of imported objects, by a heading such as `People`.
        changes: What would be added, changed and removed. It is empty if nothing would change.
        proof, routes: The comparison of shifts, and that of who is paged for recent alerts.
        questions: The conditions that need a matcher, including those that already have one.
        missing: The features that the old tool uses, and that Incident Commander does not have.
        urgent, other: The findings that affect paging, and the rest.
        to_confirm: Everything that would be overwritten, and the other effects that need a confirmation.
        warnings: Probable mistakes in the resulting routes.
    """

    tool: str
    read_at: datetime
    counts: dict[str, int]
    changes: tuple[str, ...]
    proof: ImportProof
    routes: RouteProof
    questions: tuple[MatcherQuestion, ...]
    missing: tuple[FindingGroup, ...]
    urgent: tuple[FindingGroup, ...]
    other: tuple[FindingGroup, ...]
    to_confirm: tuple[str, ...]
    warnings: tuple[str, ...]

    def list_open_points(self) -> list[str]:
        """Return a sentence about the open questions, the missing features and the findings, if there are any."""
        points = []
        if unanswered := sum(not question.answer for question in self.questions):
            points.append(f"The import needs a matcher for {format_count(unanswered, 'condition')}.")
        subjects: list[str] = []
        for group in self.missing:
            for problem in group.problems:
                subjects += problem.subjects
        if subjects:
            names = format_shortened_list(list(dict.fromkeys(subjects)), MAX_SUMMARY_DIFFERENCES)
            points.append(f"These use features that Incident Commander lacks: {names}.")
        if problems := sum(len(group.problems) for group in self.urgent):
            points.append(f"The details list {format_count(problems, 'finding')} that can affect paging.")
        return points

    def summarise(self) -> str:
        """Return the beginning of the report, which fits on one screen. Lost pages come first."""
        entries = [
            self.routes.verdict,
            *_bullets(self.routes.summarise_differences()[:MAX_SUMMARY_DIFFERENCES]),
            self.proof.verdict,
            *self.list_open_points(),
            ", ".join(f"{heading}: {number:,}" for heading, number in self.counts.items()),
        ]
        title = f"Import from {self.tool}, read on {self.read_at:%d %b %Y at %H:%M} UTC"
        return format_report_lines([title, "", *(shorten_text(entry, MAX_SUMMARY_CHARACTERS) for entry in entries)])

    def describe_questions(self) -> list[str]:
        """Return each question with its ID, followed by its answer or a suggestion if there is one."""
        lines = []
        for question in self.questions:
            lines.append(f"- {question.id}: {question.describe(self.tool)}")
            if question.answer:
                lines.append(f"  Your answer: {question.answer}")
            elif question.suggestion:
                lines.append(f"  A guess, which can lose pages unless you check it: {question.suggestion}")
        return lines

    def text(self) -> str:
        """Return the whole report as plain text: the summary, and then the details."""
        sections = {
            "Lost pages": _bullets(self.routes.describe(self.tool, "lost")),
            "Additional pages": _bullets(self.routes.describe(self.tool, "extra")),
            "Conditions that need a matcher": self.describe_questions(),
            "Not available in Incident Commander": list(_group_lines(self.missing))[1:],
            "Comparison of routes": [
                self.routes.verdict,
                *_bullets(self.routes.describe(self.tool, "same")),
                *_bullets(f"No recent alert takes route {label}." for label in self.routes.unproven_routes),
            ],
            "Changes": _bullets(self.changes or ["Nothing would change."]),
            "Comparison of shifts": [
                self.proof.verdict,
                *_bullets((*self.proof.differences, *self.proof.not_compared)),
            ],
            "Findings that affect paging": list(_group_lines(self.urgent)),
            "Other findings": list(_group_lines(self.other)),
            "All differences in shifts": _bullets(
                self.proof.all_differences if self.proof.all_differences != self.proof.differences else ()
            ),
            "Warnings": _bullets(self.warnings),
            "Changes that need your confirmation": _bullets(self.to_confirm),
        }
        lines: list[str] = []
        for title, content in sections.items():
            lines += ["", title, "-" * len(title), *content] if content else []
        return self.summarise() + format_report_lines(lines)


def format_report_lines(lines: Iterable[str]) -> str:
    """Join lines of a report, without the control characters that names can contain."""
    return "".join(f"{_replace_control_characters(line)}\n" for line in lines)


def _replace_control_characters(line: str) -> str:
    return "".join(character if character.isprintable() else " " for character in line)


def describe_schedule_comparisons(
    tool: str, comparisons: Sequence[ScheduleComparison], zones: Mapping[str, ZoneInfo], now: datetime
) -> ImportProof:
    """Describe the comparisons. `zones` has the time zone of each schedule that was compared."""

    def described(schedule: str, one: OnCallDifference) -> str:
        period = format_schedule_period(one.starts_at, one.ends_at, zones[schedule], now)
        return f"{period}: {format_people(one.there)} in {tool}, but {format_people(one.here)} here"

    def summary(schedule: str, same: Sequence[OnCallDifference]) -> str:
        if len(same) == 1:
            return f"{schedule}, {described(schedule, same[0])}. {same[0].cause}".strip()
        count = f"{schedule} differs in {len(same):,} periods. {same[0].cause}".strip()
        return f"{count} The first is {described(schedule, same[0])}."

    pairs = [(each.schedule, one) for each in comparisons for one in each.differences]
    groups = group_pairs(((schedule, one.cause), one) for schedule, one in pairs)
    differences = tuple(summary(schedule, same) for (schedule, _), same in groups.items())
    skipped = tuple(
        f"{each.schedule} was not compared. {each.not_compared}" for each in comparisons if each.not_compared
    )
    shifts, identical = sum(each.shifts for each in comparisons), sum(each.identical for each in comparisons)
    verdict = _verdict(shifts, identical)
    if skipped:
        verdict += f" {format_count(len(skipped), 'schedule')} could not be compared."
    is_complete = shifts > 0 and not differences and not skipped
    return ImportProof(
        verdict=verdict,
        is_complete=is_complete,
        differences=differences,
        all_differences=tuple(summary(schedule, [one]) for schedule, one in pairs),
        not_compared=skipped,
        time_zones=frozenset(each.key for each in zones.values()),
    )


def split_import_findings(findings: Sequence[ImportFinding]) -> tuple[tuple[FindingGroup, ...], ...]:
    """Return the groups of missing features, those of findings that affect paging, and those of the other findings."""
    converted = [finding for finding in findings if finding.kind != "missing"]
    return (
        group_import_findings(finding for finding in findings if finding.kind == "missing"),
        group_import_findings(finding for finding in converted if finding.affects_paging),
        group_import_findings(finding for finding in converted if not finding.affects_paging),
    )


def group_import_findings(findings: Iterable[ImportFinding]) -> tuple[FindingGroup, ...]:
    """Group findings by their kind and their advice, and list each problem once."""
    groups: dict[tuple[str, str], dict[str, list[str]]] = defaultdict(lambda: defaultdict(list))
    for finding in sorted(findings, key=lambda each: list(_KINDS).index(each.kind)):
        groups[finding.kind, finding.advice][finding.problem].append(finding.subject)
    return tuple(
        FindingGroup(
            title=_KINDS[kind],
            problems=tuple(ImportProblem(subjects=tuple(subjects), text=text) for text, subjects in problems.items()),
            advice=advice,
        )
        for (kind, advice), problems in groups.items()
    )


def _verdict(shifts: int, identical: int) -> str:
    period = f"the next {COMPARED_PERIOD.days} days"
    if not shifts:
        return f"No shifts of {period} were compared."
    if shifts == 1:
        return f"The only shift of {period} is {'identical' if identical else 'different'}."
    if shifts == identical:
        return f"All {shifts:,} shifts of {period} are identical."
    different = shifts - identical
    return f"{different:,} of the {shifts:,} shifts of {period} {'is' if different == 1 else 'are'} different."


def _bullets(sentences: Iterable[str]) -> list[str]:
    return [f"- {each}" for each in sentences]


def _group_lines(groups: Sequence[FindingGroup]) -> Iterator[str]:
    for title, same in groupby(groups, key=lambda each: each.title):
        yield title
        for group in same:
            yield from _bullets(f"{', '.join(each.subjects)}: {each.text}" for each in group.problems)
            yield f"  What to do: {group.advice}"
