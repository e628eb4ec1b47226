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


def build_severity_based_id(policy_id: str) -> str:
    """Return the ID of the escalation for a policy's incidents whose urgency follows their severity."""
    return f"{policy_id}/severity-based"


def convert_escalation_policies(
    account: PagerDutyAccount, rules: Sequence[ImportedRule], findings: list[ImportFinding]
) -> tuple[ImportedEscalation, ...]:
    """Return the escalation policies, and their variants for other urgencies that the rules use."""
    used = {rule.escalation for rule in rules}
    escalations: list[ImportedEscalation] = []
    for policy in account.policies:
        urgent = _escalation(policy, findings)
        variants = [variant for variant in _build_variants(urgent) if variant.id in used]
        escalations += variants if variants and urgent.id not in used else (urgent, *variants)
    return tuple(escalations)


def _build_variants(urgent: ImportedEscalation) -> tuple[ImportedEscalation, ...]:
    low_urgency = {
        "id": build_low_urgency_id(urgent.id),
        "name": f"{urgent.name} (low urgency)",
        "steps": tuple(step.updated({"rules": "ordinary"}) for step in urgent.steps[:1]),
        "repeats": 0,
        "repeats_after": None,
    }
    severity_based = {
        "id": build_severity_based_id(urgent.id),
        "steps": tuple(step.updated({"rules": None}) for step in urgent.steps),
        "pages_any_severity": False,
    }
    return urgent.updated(low_urgency), urgent.updated(severity_based)


def _escalation(policy: shapes.EscalationPolicy, findings: list[ImportFinding]) -> ImportedEscalation:
    def note(problem: str, advice: str) -> None:
        findings.append(ImportFinding(kind="escalation", subject=policy.title, problem=problem, advice=advice))

    steps: list[ImportedStep] = []
    after = timedelta()
    is_complete = True
    for number, level in enumerate(policy.escalation_rules, 1):
        for unknown in (each for each in level.targets if each.kind not in _KINDS):
            is_complete = False
            note(f"The target {unknown.title} of level {number} was left out.", "Add these people to the route.")
        targets = tuple(
            ImportedTarget(kind=_KINDS[each.kind], id=each.id) for each in level.targets if each.kind in _KINDS
        )
        if targets:
            steps.append(ImportedStep(after=after, targets=targets, takes_turns=level.is_round_robin, rules="urgent"))
            after += timedelta(minutes=level.escalation_delay_in_minutes)
    return ImportedEscalation(
        id=policy.id,
        name=policy.title,
        steps=tuple(steps),
        repeats=policy.num_loops,
        repeats_after=after - steps[-1].after if policy.num_loops and steps else None,
        is_complete=is_complete and bool(steps),
        pages_any_severity=True,
    )
