"""Computes the effect of a change to the on-call routes. This takes long for a large team, so it runs in a thread."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime

from pydantic import Field

from incident_commander.core.base import Value
from incident_commander.core.oncall.override import Override
from incident_commander.core.store import Database

from ..channels import BadChannel
from ..duty.backups import describe_missing_backups
from ..duty.changes import ShiftChange, ShiftComparison
from .differences import describe_differences, format_differences
from .preview import (
    EscalationPreview,
    describe_delays_and_mutes,
    list_routing_risks,
    preview_alert_routes,
    preview_escalations,
)
from .reloading import compare_routes
from .routing import Routing
from .routing_file import RoutingError, RoutingFile
from .unconnected import check_unconnected_addresses, describe_missing_numbers, summarise_people

MAX_LISTED = 200
"""How many changed shifts a preview lists, and how many effects on shifts and backups."""


class RoutesPreview(Value):
    """The effect of a change.

    Attributes:
        escalations: Who would be paged now by each route, or only by the routes of the alert that was asked about.
        risks: The reasons why the change needs a confirmation.
        warnings: Effects that may be unintended, such as a changed current shift, and probable mistakes, such as gaps.
        shifts: The earliest periods of the next eight weeks in which other people would be on call.
    """

    changes: str
    escalations: tuple[EscalationPreview, ...]
    risks: tuple[str, ...]
    warnings: tuple[str, ...]
    shifts: tuple[ShiftChange, ...] = Field(default=(), exclude_if=lambda shifts: not shifts)


@dataclass(frozen=True, slots=True)
class RoutesReview:
    """Everything that is known about a change before it is saved.

    Attributes:
        sentences: The `changes` in words for people, such as `Adds the schedule primary.`
        changed_escalations: Those of the `escalations` whose name, conditions or steps differ from all present ones.
        risks: The effects that people and programs must confirm.
        side_effects: The effects that only people must confirm. For programs, they are warnings.
        mistakes: Probable mistakes in the new routes.
        draft: The routes as they would be after the change.
        new_pages: Who would be paged about open incidents. It needs no confirmation, because an alert storm would
            change it faster than anybody could confirm it.
    """

    changes: str
    sentences: tuple[str, ...]
    escalations: tuple[EscalationPreview, ...]
    changed_escalations: tuple[EscalationPreview, ...]
    risks: tuple[str, ...]
    side_effects: tuple[str, ...]
    mistakes: tuple[str, ...]
    shifts: tuple[ShiftChange, ...]
    draft: Routing = field(repr=False, compare=False)
    new_pages: tuple[str, ...] = ()

    @property
    def warnings(self) -> tuple[str, ...]:
        """What a preview warns of without asking for a confirmation, most important first."""
        return (*self.new_pages, *self.mistakes)

    def preview(self) -> RoutesPreview:
        """Return the review as the API shows it."""
        return RoutesPreview(
            changes=self.changes,
            escalations=self.escalations,
            risks=self.risks,
            warnings=(*self.side_effects, *self.warnings),
            shifts=self.shifts[:MAX_LISTED],
        )


def review_route_change(
    database: Database,
    routing: Routing,
    before: RoutingFile | None,
    after: RoutingFile | None,
    labels: Mapping[str, str] | None = None,
    overrides: Sequence[Override] | None = None,
) -> RoutesReview:
    """Return the effect of replacing the routes. Raises RoutingError if a channel or the labels are invalid.

    Args:
        routing: A snapshot of the routes in use.
        labels: The labels of an alert, to show only the routes that it would take.
        overrides: The overrides after the change, if it changes them.
    """
    now = database.now()
    try:
        draft = routing.draft(after)
    except BadChannel as error:
        raise RoutingError(str(error)) from None
    if overrides is not None and draft.on_call is not None:
        draft.on_call.set_overrides(overrides)
    comparison, is_changed = ShiftComparison.of(routing, draft, now), after != before or overrides is not None
    side_effects = [*comparison.warnings(), *describe_delays_and_mutes(routing, draft, now)] if is_changed else []
    mistakes = list(_mistakes(draft, now))
    if after:  # for the other schedules, only a change is reported
        mistakes += describe_missing_backups(
            comparison.after, after.schedules.keys() - comparison.before.on_call.schedules
        )
    shown = preview_escalations(draft, now) if labels is None else preview_alert_routes(draft, labels, now)
    present = {(each.name, each.conditions, each.steps) for each in preview_escalations(routing, now)}
    differences = compare_routes(database, before, after)
    return RoutesReview(
        changes=format_differences(differences),
        sentences=tuple(describe_differences(differences)),
        escalations=shown,
        changed_escalations=tuple(each for each in shown if (each.name, each.conditions, each.steps) not in present),
        risks=list_routing_risks(routing, draft, now) if is_changed else (),
        side_effects=_shorten_effect_list(side_effects),
        mistakes=tuple(mistakes),
        shifts=comparison.shifts if is_changed else (),
        draft=draft,
    )


def _mistakes(draft: Routing, now: datetime) -> Iterator[str]:
    if draft.file is None or draft.on_call is None:
        return
    yield from draft.file.warnings
    for name in draft.file.schedules:
        is_known = draft.on_call.is_known(name)
        problems = draft.on_call.problems(name, now) if is_known else ("Its shifts are read after you save.",)
        yield from (f"Schedule {name}: {each}" for each in problems)
    yield from filter(None, [check_unconnected_addresses(draft.directory), describe_missing_numbers(draft.directory)])
    yield from draft.describe_revoked_people(now)
    active = (recipient for recipient in draft.by_name.values() if not recipient.is_revoked)
    names = [recipient.name for recipient in active if not recipient.is_reachable and not recipient.unconnected]
    if names:
        problem = "has no channel and is skipped" if len(names) == 1 else "have no channel and are skipped"
        yield f"{summarise_people(names)} {problem}."


def _shorten_effect_list(sentences: Sequence[str]) -> tuple[str, ...]:
    more = len(sentences) - MAX_LISTED
    return (*sentences[:MAX_LISTED], f"{more:,} more such effects are not listed.") if more > 0 else tuple(sentences)
