"""Converts escalations to the steps, waits and repeats of a route."""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import timedelta
from itertools import pairwise

from incident_commander.oncall.routes.documents import Document
from incident_commander.oncall.routes.editor import MAX_NAME_LENGTH
from incident_commander.oncall.routes.route import DEFAULT_WAIT_MINUTES, MAX_WAIT_MINUTES, MIN_WAIT_MINUTES

from ..model import ImportedEscalation, ImportedTarget, ImportFinding
from .merging import Merge, convert_to_valid_name
from .targets import Targets

MAX_ESCALATIONS_AT_ONCE = 10
"""How many escalations an alert whose owner is not known pages at once. It limits the noise in large accounts."""
_MINUTE = timedelta(minutes=1)
_CHECK_STEPS = "Check the steps of its routes on the Escalation tab of the On call page."


@dataclass(frozen=True, slots=True)
class EscalationTimeline:
    """Who is paged at which time. A timeline without steps pages nobody.

    Attributes:
        steps: The targets by the minutes since the alert, in order. The first step is at 0.
        id, name: Those of the escalation. They are empty if the timeline combines several.
    """

    steps: Mapping[float, tuple[ImportedTarget, ...]] = field(default_factory=dict)
    repeats: int = 0
    repeats_after_minutes: float | None = None
    id: str = ""
    name: str = ""


def combine_timelines(timelines: Iterable[EscalationTimeline]) -> EscalationTimeline:
    """Return a timeline that pages everybody in these timelines, each at their own time."""
    distinct = list({id(each): each for each in timelines if each.steps}.values())  # a timeline is not hashable
    if len(distinct) == 1:
        return distinct[0]
    steps: defaultdict[float, dict[ImportedTarget, None]] = defaultdict(dict)
    for minutes, targets in (step for each in distinct for step in each.steps.items()):
        steps[minutes].update(dict.fromkeys(targets))
    return EscalationTimeline(
        {minutes: tuple(steps[minutes]) for minutes in sorted(steps)},
        max((each.repeats for each in distinct), default=0),
        min((each.repeats_after_minutes for each in distinct if each.repeats_after_minutes is not None), default=None),
    )


def build_first_responder_timeline(timelines: Sequence[EscalationTimeline]) -> EscalationTimeline | None:
    """Return a timeline for alerts that could belong to any of these, of which the most used come first.

    It pages the first step of each. Those beyond `MAX_ESCALATIONS_AT_ONCE` are paged if nobody acknowledges.
    """
    if len(timelines) <= 1:
        return next(iter(timelines), None)
    return combine_timelines(
        EscalationTimeline(
            {0 if place < MAX_ESCALATIONS_AT_ONCE else DEFAULT_WAIT_MINUTES: each.steps[0]}, each.repeats
        )
        for place, each in enumerate(timelines)
    )


def build_escalation_timeline(
    merge: Merge, escalation: ImportedEscalation, targets: Targets
) -> EscalationTimeline | None:
    """Return an escalation's timeline, or None if it is meant to page somebody and nobody is left in it."""

    def report(problem: str, *, affects_paging: bool = True) -> None:
        subject = escalation.name
        merge.findings.append(
            ImportFinding(
                kind="escalation", subject=subject, problem=problem, advice=_CHECK_STEPS, affects_paging=affects_paging
            )
        )

    steps: defaultdict[float, list[ImportedTarget]] = defaultdict(list)
    for step in sorted(escalation.steps, key=lambda each: each.after):
        present = [each for each in step.targets if targets.names(each)]
        if len(present) < len(step.targets):
            report("A step pages a person, team or schedule that was deleted or is empty. That target was left out.")
        if present:
            steps[step.after / _MINUTE] += present
    if not steps:
        return EscalationTimeline() if escalation.is_complete and not escalation.steps else None
    if (first := min(steps)) > 0:
        report(f"Its first page is sent immediately, instead of at minute {first:g}.", affects_paging=False)
    times = [0, *list(steps)[1:]]
    if any(later - earlier > MAX_WAIT_MINUTES for earlier, later in pairwise(times)):
        report("A wait of more than 24 hours was shortened to 24 hours.", affects_paging=False)
    repeats = max(escalation.repeats, 0)
    merge.findings.append(_describe_end(merge.tool, escalation.name, repeats))
    repeats_after = escalation.repeats_after / _MINUTE if repeats and escalation.repeats_after is not None else None
    timed = dict(zip(times, map(tuple, steps.values()), strict=True))
    return EscalationTimeline(timed, repeats, repeats_after, escalation.id, escalation.name)


def _describe_end(tool: str, name: str, repeats: int) -> ImportFinding:
    """Return the finding that says when an escalation stops. A route that is added here repeats without an end."""
    when = f"after {repeats + 1:,} rounds" if repeats else "after its last step"
    problem = f"As in {tool}, the escalation stops {when}, even if nobody has acknowledged."
    advice = "To page until somebody acknowledges, let its routes repeat on the Escalation tab of the On call page."
    return ImportFinding(kind="escalation", subject=name, problem=problem, advice=advice, affects_paging=not repeats)


def build_route_steps(timeline: EscalationTimeline, targets: Targets, route_id: str, route_name: str) -> Document:
    """Return the keys of a route that say who is paged, and when.

    The team of a step is named after its escalation, or after the route if that combines several escalations.
    """

    def one_name(number: int, step: Sequence[ImportedTarget]) -> str:
        suffix = f" step {number}"
        title = convert_to_valid_name(timeline.name or route_name)[: MAX_NAME_LENGTH - len(suffix)]
        return targets.one_name(step, f"{timeline.id or route_id} {number}", title + suffix)

    if not timeline.steps:
        return {"notify": []}
    first, *later = timeline.steps.values()
    if any(each.kind in ("schedule", "next_on_call") for each in first):
        notify = [one_name(1, first)]  # in a team, a schedule with a gap needs no stand-in if others are paged
    else:
        notify = list(dict.fromkeys(name for each in first for name in targets.names(each)))
    waits = [end - start for start, end in pairwise(timeline.steps)]
    if timeline.repeats_after_minutes is None:
        waits.append(waits[-1] if waits else DEFAULT_WAIT_MINUTES)
    else:
        waits.append(timeline.repeats_after_minutes)
    waits = [min(max(round(each, 2), MIN_WAIT_MINUTES), MAX_WAIT_MINUTES) for each in waits]
    return {
        "notify": notify,
        "then": [one_name(number, step) for number, step in enumerate(later, 2)],
        "take_within_minutes": waits if len(set(waits)) > 1 else waits[0],
        "repeat": timeline.repeats,
    }
