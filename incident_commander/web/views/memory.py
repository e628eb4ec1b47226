"""Builds the memory section of /ops.

It shows the remembered incidents, how well each action worked for each cause, the reliability of the voters, and the
calibration.
"""

from collections.abc import Sequence

from incident_commander.core.base import Value
from incident_commander.core.diagnosis.memory import Cause, Memory, Proof, Remembered, Tried
from incident_commander.core.fixes.plan import Action
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.traits import World
from incident_commander.diagnosis.learning.track_record import Calibration, Pattern, Reliability
from incident_commander.incidents.event_text.words import format_cause_title
from incident_commander.incidents.learning.memory import Learned
from incident_commander.incidents.learning.remembered_fixes import RememberedFix

SHOWN_PATTERNS, SHOWN_WINDOWS, SHOWN_INCIDENTS = 8, 6, 8
"""The row limits, which apply separately to real and demo incidents. `GET /api/memory` returns all rows."""
WORLD_WORDS: dict[World, str] = {"live": "Real incidents", "practice": "Demo incidents"}
PROOF_WORDS: dict[Proof, str] = {"proven": "worked", "refuted": "did not work", "open": "unknown whether it worked"}


class PatternRow(Value):
    """A cause, and an action that was tried as a fix for that cause."""

    cause: str
    answer: str
    count: int
    success: str
    acted: bool


class ReliabilityRow(Value):
    """How often a voter's vote proved right."""

    agent: str
    held: str
    interval: str
    brier: str


class CalibrationRow(Value):
    """The calibration of one group of incidents with known outcomes.

    `base` is the baseline Brier score, which results from always stating the same probability.
    """

    window: str
    stated: str
    right: str
    brier: str
    base: str


class MemoryRow(Value):
    incident: str
    title: str
    cause: str
    answer: str
    correction: str
    fix: str = ""  # The ID of a remembered fix, if the row is about one.


class MemoryView(Value):
    """What was learned from real or from demo incidents."""

    world: World
    label: str
    summary: str
    patterns: tuple[PatternRow, ...] = ()
    agents: tuple[ReliabilityRow, ...] = ()
    calibration: tuple[CalibrationRow, ...] = ()
    latest: tuple[MemoryRow, ...] = ()
    fixes: tuple[MemoryRow, ...] = ()


def build_memory_views(learned: Sequence[Learned], fixes: Sequence[RememberedFix] = ()) -> tuple[MemoryView, ...]:
    """Return what was learned from real and from demo incidents, formatted for display."""
    return tuple(_view(each, fixes if each.world == "live" else ()) for each in learned)


def _view(learned: Learned, fixes: Sequence[RememberedFix]) -> MemoryView:
    return MemoryView(
        world=learned.world,
        label=WORLD_WORDS[learned.world],
        summary=_summary(learned),
        patterns=tuple(_pattern(each) for each in learned.patterns[:SHOWN_PATTERNS]),
        agents=tuple(_agent(each) for each in learned.agents if each.judged),
        calibration=tuple(_window(each) for each in learned.calibration[-SHOWN_WINDOWS:]),
        latest=tuple(_incident(each) for each in learned.latest[:SHOWN_INCIDENTS]),
        fixes=tuple(map(_describe_remembered_fix, fixes)),
    )


def _describe_remembered_fix(fix: RememberedFix) -> MemoryRow:
    return MemoryRow(
        incident=fix.incident_id,
        title=text.describe_plan(fix.plan) if fix.plan.action else fix.plan.rationale,
        cause="",
        answer=" ".join(fix.history),
        correction="",
        fix=fix.id,
    )


def _summary(learned: Learned) -> str:
    if learned.mode == "off":
        return "Memory is off: incidents are neither stored nor recalled (IC_MEMORY)."
    parts = [
        f"{text.format_count(learned.incidents, 'incident')} in memory",
        f"{learned.known} with a known cause",
        f"{learned.corrected} corrected by a person",
        f"{learned.forgotten} removed",
    ]
    return ", ".join(parts) + "."


def _pattern(pattern: Pattern) -> PatternRow:
    decided = pattern.proven + pattern.refuted
    return PatternRow(
        cause=describe_remembered_cause(pattern.cause),
        answer=describe_tried_action(pattern.tried),
        count=pattern.count,
        acted=pattern.tried is not None,
        success=f"worked in {pattern.proven} of {text.format_count(decided, 'attempt')}"
        if decided
        else "unknown whether it worked",
    )


def _agent(each: Reliability) -> ReliabilityRow:
    return ReliabilityRow(
        agent=text.format_as_label(each.voter),
        held=f"{each.held} of {each.judged}",
        interval=f"{text.format_probability(each.low)} to {text.format_probability(each.high)}",
        brier="" if each.brier is None else f"{each.brier:.3f}",
    )


def _window(each: Calibration) -> CalibrationRow:
    return CalibrationRow(
        window=f"{each.first} to {each.last}",
        stated=text.format_probability(each.stated),
        right=text.format_probability(each.right),
        brier=f"{each.brier:.3f}",
        base=f"{each.base_brier:.3f}",
    )


def _incident(memory: Memory) -> MemoryRow:
    remembered, said = memory.remembered, memory.correction
    last = remembered.attempts[-1] if remembered.attempts else remembered
    answer = describe_tried_action(last.tried)
    when = "" if remembered.run else f", {remembered.outcome.ended_at:%d %b %H:%M} UTC"
    return MemoryRow(
        incident=remembered.id,
        title=f"{format_shortened_list(remembered.outcome.services, 3) or 'No service'}{when}",
        cause=_describe_diagnosed_cause(remembered),
        answer=f"{answer}: {PROOF_WORDS[last.proof]}" if last.tried else answer,
        correction=f"{describe_remembered_cause(said.cause)}, says {said.by}: {said.reason}" if said else "",
    )


def _describe_diagnosed_cause(remembered: Remembered) -> str:
    if remembered.missing_data:
        return f"{remembered.title}. {remembered.missing_data}"
    if remembered.title:
        return remembered.title
    if remembered.failing:
        return f"{remembered.failing} was failing; the reason is not known"
    return describe_remembered_cause(remembered.leading) if remembered.leading else "No cause was found"


def describe_remembered_cause(cause: Cause | None) -> str:
    """Describe a cause, for example `Memory leak in orders`."""
    return format_cause_title(cause.fault, cause.service) if cause else "Nothing was wrong, or nothing was found"


def describe_tried_action(tried: Tried | None) -> str:
    """Describe an action, for example `Restart orders`."""
    return text.describe_action(Action(name=tried.action, target=tried.target)) if tried else "No action was taken"
