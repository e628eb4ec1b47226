"""Finds the causes that more than one incident had, and the fixes that held."""

from collections import Counter
from collections.abc import Sequence
from operator import attrgetter
from typing import get_args

from incident_commander.core.story import Certainty
from incident_commander.core.texts.fault_texts import format_fault_title
from incident_commander.core.texts.wording import add_full_stop, join_sentences

from ..impact.review import ReviewedCause
from .tallies import (
    INCIDENTS,
    InsightColumn,
    InsightTable,
    ResponseGroup,
    TallyRow,
    count_incidents,
    split_groups,
    sum_sizes,
)

HELD = InsightColumn("held", "Fix held")
_MAX_NAMED_FIXES = 3


def compute_causes_table(groups: Sequence[ResponseGroup], *, may_read_all: bool) -> InsightTable:
    """Return the causes that repeat among the ended incidents, most frequent first.

    Args:
        may_read_all: Whether the reader may see all log lines and a model's own words.
    """

    def identify(group: ResponseGroup) -> tuple[str, ...]:
        if (cause := group.profile.cause) is None:
            return ()
        return (f"{cause.service}/{cause.fault or get_cause_title(cause, may_read_all=may_read_all)}",)

    by_cause = split_groups(groups, identify)
    rows = [_build_row(key, own, may_read_all) for key, own in by_cause.items() if sum_sizes(own) > 1]
    rows.sort(key=lambda row: (-(row.tallies[INCIDENTS.key].value or 0), row.name))
    return InsightTable("Cause", (INCIDENTS, HELD), rows, "Certainty", "Fixes that held")


def get_cause_title(cause: ReviewedCause, *, may_read_all: bool) -> str:
    """Return the title of a cause that a reader may see."""
    return cause.title if may_read_all else cause.plain_title


def _build_row(key: str, groups: Sequence[ResponseGroup], may_read_all: bool) -> TallyRow:
    newest_first = sorted(groups, key=attrgetter("last"), reverse=True)
    causes = [group.profile.cause for group in newest_first if group.profile.cause]
    newest, name = causes[0], get_cause_title(causes[0], may_read_all=may_read_all)
    if newest.fault and any(get_cause_title(cause, may_read_all=may_read_all) != name for cause in causes):
        name = format_fault_title(newest.fault, newest.service)  # The titles differ in details, such as a release.
    held = [group for group in newest_first if group.profile.held_fix]
    fixes = Counter[str]()
    for group in held:
        fixes[group.profile.held_fix] += group.size
    remark = join_sentences(*(add_full_stop(fix) for fix, _ in fixes.most_common(_MAX_NAMED_FIXES)))
    tallies = {INCIDENTS.key: count_incidents(groups), HELD.key: count_incidents(held)}
    return TallyRow(key, name, _describe_certainty(causes), tallies, remark)


def _describe_certainty(causes: Sequence[ReviewedCause]) -> str:
    stated = {cause.certainty for cause in causes}
    words = " or ".join(word.capitalize() for word in reversed(get_args(Certainty)) if word in stated)
    return f"{words}, found by the model" if any(cause.is_from_model for cause in causes) else words
