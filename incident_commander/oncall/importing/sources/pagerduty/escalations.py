"""Converts PagerDuty's escalation policies."""

from collections.abc import Sequence
from datetime import timedelta
from typing import Literal

from incident_commander.oncall.importing.model import (
    ImportedEscalation,
    ImportedRule,
    ImportedStep,
    ImportedTarget,
    ImportFinding,
)

from . import shapes
from .fetching import PagerDutyAccount

_KINDS: dict[str, Literal["person", "schedule"]] = {"user": "person", "schedule": "schedule", "schedule_v3": "schedule"}


def build_low_urgency_id(policy_id: str) -> str:
    """Return the ID of the escalation for a policy's low-urgency incidents, which do not leave the first level."""
    return f"{policy_id}/low-urgency"


def convert_escalation_policies(
    account: PagerDutyAccount, rules: Sequence[ImportedRule], findings: list[ImportFinding]
) -> tuple[ImportedEscalation, ...]:
    """Return the escalation policies, and the low-urgency variants that the rules use."""
    escalations = [_escalation(policy, findings) for policy in account.policies]
    used = {rule.escalation for rule in rules}
    low_urgency = [
        ImportedEscalation(
            id=build_low_urgency_id(each.id),
            name=f"{each.name} (low urgency)",
            steps=each.steps[:1],
            is_complete=each.is_complete,
        )
        for each in escalations
        if build_low_urgency_id(each.id) in used
    ]
    return (*escalations, *low_urgency)


def _escalation(policy: shapes.EscalationPolicy, findings: list[ImportFinding]) -> ImportedEscalation:
    def note(problem: str, advice: str) -> None:
        findings.append(ImportFinding(kind="escalation", subject=policy.title, problem=problem, advice=advice))

    steps: list[ImportedStep] = []
    after = timedelta()
    is_complete = True
    for number, level in enumerate(policy.escalation_rules, 1):
        if level.is_round_robin:
            note(
                f"Level {number} assigns incidents by round robin. It now pages all of its targets at once.",
                "To page one person at a time, put these people into a schedule.",
            )
        for unknown in (each for each in level.targets if each.kind not in _KINDS):
            is_complete = False
            note(f"The target {unknown.title} of level {number} was left out.", "Add these people to the route.")
        targets = tuple(
            ImportedTarget(kind=_KINDS[each.kind], id=each.id) for each in level.targets if each.kind in _KINDS
        )
        if targets:
            steps.append(ImportedStep(after=after, targets=targets))
            after += timedelta(minutes=level.escalation_delay_in_minutes)
    return ImportedEscalation(
        id=policy.id,
        name=policy.title,
        steps=tuple(steps),
        repeats=policy.num_loops,
        repeats_after=after - steps[-1].after if policy.num_loops and steps else None,
        is_complete=is_complete and bool(steps),
    )
