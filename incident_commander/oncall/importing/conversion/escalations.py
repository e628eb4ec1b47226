"""Converts escalations to the steps, waits and repeats of a route."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import timedelta
from functools import partial
from itertools import pairwise

from incident_commander.oncall.routes.documents import Document
from incident_commander.oncall.routes.editor import MAX_NAME_LENGTH
from incident_commander.oncall.routes.route import DEFAULT_WAIT_MINUTES, MAX_WAIT_MINUTES, MIN_WAIT_MINUTES

from ..model import ImportedEscalation, ImportedStep, ImportedTarget, ImportFinding
from .merging import Merge, convert_to_valid_name
from .step_options import combine_step_options, convert_step_options
from .targets import Targets

MAX_ESCALATIONS_AT_ONCE = 10
"""How many escalations an alert whose owner is not known pages at once. It limits the noise in large accounts."""
_MINUTE = timedelta(minutes=1)
_FIRST_STEP = " step 1"
_CHECK_STEPS = "Check the steps of its routes on the Escalation tab of the On call page."


@dataclass(frozen=True, slots=True)
class EscalationTimeline:
    """Who is paged at which time. A timeline without steps pages nobody.

    Attributes:
        steps: The targets by the minutes since the first step, in order.
        options: The entry in a route's `steps` for each of those times, without its number.
        id, name: Those of the escalation. They are empty if the timeline combines several.
    """

    steps: Mapping[float, tuple[ImportedTarget, ...]] = field(default_factory=dict)
    repeats: int = 0
    repeats_after_minutes: float | None = None
    id: str = ""
    name: str = ""
    options: Mapping[float, Document] = field(default_factory=dict)
    pages_any_severity: bool = False
    has_exact_times: bool = False


def combine_timelines(timelines: Iterable[EscalationTimeline]) -> EscalationTimeline:
    """Return a timeline that pages everybody in these timelines, each at their own time or earlier."""
    distinct = list({id(each): each for each in timelines if each.steps}.values())  # a timeline is not hashable
    if len(distinct) == 1:
        return distinct[0]
    steps: defaultdict[float, dict[ImportedTarget, None]] = defaultdict(dict)
    options: defaultdict[float, list[Document]] = defaultdict(list)
    for timeline in distinct:
        for minutes, targets in timeline.steps.items():
            steps[minutes].update(dict.fromkeys(targets))
            options[minutes].append(timeline.options.get(minutes, {}))
    return EscalationTimeline(
        {minutes: tuple(steps[minutes]) for minutes in sorted(steps)},
        max((each.repeats for each in distinct), default=0),
        min((each.repeats_after_minutes for each in distinct if each.repeats_after_minutes is not None), default=None),
        options={minutes: combine_step_options(options[minutes]) for minutes in steps},
        pages_any_severity=any(timeline.pages_any_severity for timeline in distinct),
    )


def build_first_responder_timeline(timelines: Sequence[EscalationTimeline]) -> EscalationTimeline | None:
    """Return a timeline for alerts that could belong to any of these, of which the most used come first.

    It pages the first step of each. Those beyond `MAX_ESCALATIONS_AT_ONCE` are paged if nobody acknowledges. No
    step holds such an alert back, and its severity decides how people are paged.
    """
    if len(timelines) <= 1:
        return replace(timelines[0], options={}, pages_any_severity=False) if timelines else None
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
    report = partial(merge.report, "escalation", escalation.name, advice=_CHECK_STEPS)
    in_order = sorted(escalation.steps, key=lambda step: step.after)
    steps = [step.updated({"targets": tuple(filter(targets.names, step.targets))}) for step in in_order]
    if steps != in_order:
        report("A step pages a person, team or schedule that was deleted or is empty. That target was left out.")
    steps = _join_simultaneous_steps(_put_urgent_first([step for step in steps if step.targets]))
    if not steps:
        return EscalationTimeline() if escalation.is_complete and not escalation.steps else None
    first_wait = in_order[0].after / _MINUTE  # if that step has nobody left, the next one takes its time
    times = _space_steps([step.after / _MINUTE - first_wait for step in steps], partial(report, affects_paging=False))
    if max((first_wait, *(later - earlier for earlier, later in pairwise(times)))) > MAX_WAIT_MINUTES:
        report("A wait of more than 24 hours was shortened to 24 hours.", affects_paging=False)
    options = dict(zip(times, map(convert_step_options, steps), strict=True))
    if first_wait > 0:
        options[0]["wait_minutes"] = min(round(first_wait, 2), MAX_WAIT_MINUTES)
    repeats = max(escalation.repeats, 0)
    merge.findings.append(_describe_end(merge.tool, escalation.name, repeats))
    repeats_after = escalation.repeats_after / _MINUTE if repeats and escalation.repeats_after is not None else None
    timed = {minutes: step.targets for minutes, step in zip(times, steps, strict=True)}
    return EscalationTimeline(
        timed,
        repeats,
        repeats_after,
        escalation.id,
        escalation.name,
        options,
        pages_any_severity=escalation.pages_any_severity,
        has_exact_times=escalation.has_exact_times,
    )


def _put_urgent_first(steps: Sequence[ImportedStep]) -> list[ImportedStep]:
    """Order steps that page at the same time so that no urgent one is delayed. The first takes over their holds."""
    groups: list[list[ImportedStep]] = []
    for step in steps:
        if not groups or step.after != groups[-1][0].after or step.windows or step.threshold:
            groups.append([])
        groups[-1].append(step)
    ordered: list[ImportedStep] = []
    for group in groups:
        first, *others = sorted(group, key=lambda step: step.rules != "urgent")
        ordered.append(first.updated({"windows": group[0].windows, "threshold": group[0].threshold}))
        ordered += (step.updated({"windows": (), "threshold": None}) for step in others)
    return ordered


def _join_simultaneous_steps(steps: Sequence[ImportedStep]) -> list[ImportedStep]:
    """Join each step with the one before it, if it pages at the same time and in the same way."""
    joined: list[ImportedStep] = []
    for step in steps:
        if joined and _can_join(joined[-1], step):
            joined[-1] = joined[-1].updated({"targets": (*joined[-1].targets, *step.targets)})
        else:
            joined.append(step)
    return joined


def _can_join(earlier: ImportedStep, later: ImportedStep) -> bool:
    stands_alone = earlier.takes_turns or later.takes_turns or later.windows or later.threshold
    return not stands_alone and (earlier.after, earlier.rules) == (later.after, later.rules)


def _space_steps(wanted: Sequence[float], report: Callable[[str], None]) -> list[float]:
    """Return the times of steps, from 0 on and at least the shortest wait apart."""
    times = [0.0]
    for minutes in wanted[1:]:
        times.append(max(minutes, times[-1] + MIN_WAIT_MINUTES))
    if len(set(wanted)) < len(wanted):
        report("Steps that page at the same time in different ways follow each other by one minute.")
    return times


def _describe_end(tool: str, name: str, repeats: int) -> ImportFinding:
    """Return the finding that says when an escalation stops. A route that is added here repeats without an end."""
    when = f"after {repeats + 1:,} rounds" if repeats else "after its last step"
    problem = f"As in {tool}, the escalation stops {when}, even if nobody has acknowledged."
    advice = "To page until somebody acknowledges, let its routes repeat on the Escalation tab of the On call page."
    return ImportFinding(kind="escalation", subject=name, problem=problem, advice=advice, affects_paging=not repeats)


def build_route_steps(timeline: EscalationTimeline, targets: Targets, route_id: str, route_name: str) -> Document:
    """Return the keys of a route that say who is paged, and when.

    A first step with a schedule and other targets becomes a team, in which a gap needs no stand-in while others are
    paged. It is named after its escalation, or after the route if that combines several escalations.
    """
    if not timeline.steps:
        return {"notify": []}
    notify, *later = map(targets.list_step_names, timeline.steps.values())
    if len(notify) > 1 and any(target.kind in ("schedule", "next_on_call") for target in timeline.steps[0]):
        title = convert_to_valid_name(timeline.name or route_name)[: MAX_NAME_LENGTH - len(_FIRST_STEP)]
        notify = [targets.add_step_team(notify, f"{timeline.id or route_id} 1", title + _FIRST_STEP)]
    waits = [end - start for start, end in pairwise(timeline.steps)]
    if timeline.repeats_after_minutes is None:
        waits.append(waits[-1] if waits else DEFAULT_WAIT_MINUTES)
    else:
        waits.append(timeline.repeats_after_minutes)
    waits = [min(max(round(each, 2), MIN_WAIT_MINUTES), MAX_WAIT_MINUTES) for each in waits]
    numbered = enumerate(map(timeline.options.get, timeline.steps), 1)
    return {
        "notify": notify,
        "then": [names if len(names) > 1 else names[0] for names in later],
        "take_within_minutes": waits if len(set(waits)) > 1 else waits[0],
        "repeat": timeline.repeats,
        "steps": [{"number": number} | options for number, options in numbered if options],
        "page_any_severity": timeline.pages_any_severity,
        "exact_times": timeline.has_exact_times,
    }
