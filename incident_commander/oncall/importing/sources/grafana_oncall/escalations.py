"""Converts Grafana OnCall's escalation chains."""

from collections.abc import Sequence
from datetime import timedelta

from incident_commander.oncall.importing import model

from . import shapes

_DEFAULT_WAIT = timedelta(minutes=5)
_REPEATS = 5
"""How often Grafana OnCall repeats a chain. It cannot be configured."""
_ROUND_ROBIN = "notify_person_next_each_time"
_ADD_A_CHANNEL = "Add the channel on the On call page, and add it to the route."
_CHECK_THE_ROUTE = "Check the route's steps on the On call page."
_UNCONVERTED = {
    _ROUND_ROBIN: (
        "pages its people in turn. Here, it pages all of them at once",
        "To page one person at a time, put them in a schedule.",
    ),
    "notify_user_group": ("pages a Slack user group, and was left out", "Add the group's members to the route."),
    "notify_whole_channel": ("notifies a whole Slack channel, and was left out", _ADD_A_CHANNEL),
    "trigger_webhook": ("calls an outgoing webhook, and was left out", _ADD_A_CHANNEL),
    "notify_if_time_from_to": (
        "continues only at certain times of day. Here, the later steps are paged at any time",
        "To limit the times, set the route's hours.",
    ),
    "notify_if_num_alerts_in_window": (
        "continues only after a number of alerts. Here, the first alert is enough",
        "Move the threshold into the alert rule.",
    ),
    "resolve": (
        "resolves the alert. Here, the incident stays open until its alerts are resolved or somebody closes it",
        "Check that the sender resolves its alerts.",
    ),
    "declare_incident": (
        "declares an incident, and was left out because alerts open incidents here",
        "If you still use Grafana Incident, declare incidents there by hand.",
    ),
}
"""The end of a sentence that begins with `Step N`, and the advice, for each type of step that has no equivalent."""
_UNKNOWN = ("names nobody or has an unknown type, and was left out", _CHECK_THE_ROUTE)
_AFTER_REPEATS = ("runs only after the chain has been repeated. Here, it is part of every round", _CHECK_THE_ROUTE)


def convert_escalation_chains(
    chains: Sequence[shapes.GrafanaNamedItem],
    policies: Sequence[shapes.GrafanaEscalationStep],
    findings: list[model.ImportFinding],
) -> tuple[model.ImportedEscalation, ...]:
    """Return the chains as escalations, and report each step that has no equivalent."""
    if len({bool(each.important) for each in policies if _targets(each)}) > 1:
        used = "important" if prefers_important_rules(policies) else "default"
        problem = f"Each person has one set of notification rules here. Their {used} rules were imported."
        advice = "Check on the People tab that these rules wake people up."
        findings.append(
            model.ImportFinding(kind="account", subject="Notification rules", problem=problem, advice=advice)
        )
    in_order = sorted(policies, key=lambda each: each.position)
    return tuple(
        _escalation(chain, [each for each in in_order if each.escalation_chain_id == chain.id], findings)
        for chain in chains
    )


def prefers_important_rules(policies: Sequence[shapes.GrafanaEscalationStep]) -> bool:
    """Return whether most steps page people by their important notification rules, not by their default ones."""
    paging = [bool(each.important) for each in policies if _targets(each)]
    return paging.count(True) > paging.count(False)


def convert_wait(seconds: int | None) -> timedelta:
    return timedelta(seconds=seconds) if seconds else _DEFAULT_WAIT


def _escalation(
    chain: shapes.GrafanaNamedItem,
    policies: Sequence[shapes.GrafanaEscalationStep],
    findings: list[model.ImportFinding],
) -> model.ImportedEscalation:
    targets: dict[timedelta, list[model.ImportedTarget]] = {}
    problems: list[tuple[int, str, str]] = []
    elapsed = timedelta()
    last_wait: timedelta | None = None  # set once the chain repeats
    for number, policy in enumerate(policies, 1):
        if policy.type == "wait":
            elapsed += convert_wait(policy.duration)
        elif policy.type == "repeat_escalation":
            last_wait = elapsed - max(targets, default=elapsed)
        elif problem := _problem(policy, follows_repeats=last_wait is not None):
            problems.append((number, *problem))
        if policy.type == "resolve":
            break
        if paged := _targets(policy):
            targets.setdefault(elapsed, []).extend(paged)
    findings += (
        model.ImportFinding(kind="escalation", subject=chain.title, problem=f"Step {number} {problem}.", advice=advice)
        for number, problem, advice in problems
    )
    return model.ImportedEscalation(
        id=chain.id,
        name=chain.title,
        steps=tuple(
            model.ImportedStep(after=after, targets=tuple(dict.fromkeys(each))) for after, each in targets.items()
        ),
        repeats=0 if last_wait is None else _REPEATS,
        repeats_after=last_wait or None,
        is_complete=not problems,
    )


def _problem(policy: shapes.GrafanaEscalationStep, *, follows_repeats: bool) -> tuple[str, str] | None:
    if policy.type in _UNCONVERTED:
        return _UNCONVERTED[policy.type]
    if not _targets(policy):
        return _UNKNOWN
    return _AFTER_REPEATS if follows_repeats else None


def _targets(policy: shapes.GrafanaEscalationStep) -> list[model.ImportedTarget]:
    if policy.notify_on_call_from_schedule:
        return [model.ImportedTarget(kind="schedule", id=policy.notify_on_call_from_schedule)]
    if policy.team_to_notify:
        return [model.ImportedTarget(kind="team", id=policy.team_to_notify)]
    people = (*policy.persons_to_notify, *policy.persons_to_notify_next_each_time)
    return [model.ImportedTarget(kind="person", id=each) for each in people]
