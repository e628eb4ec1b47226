"""Joins plans into one fix with several steps, compares such fixes, and names the run of each step."""

from collections.abc import Iterator, Sequence

from .plan import Check, Plan, is_same_fix

_STEP_MARK = "/step-"


def join_plans(steps: Sequence[Plan]) -> Plan:
    """Return one plan that runs some plans in order, and has the checks and the warnings of all of them."""
    # The restore of any file of a service's rollout also restores the others, so a second one has nothing to do.
    restored = [{file for action in step.actions for file in action.restored_files} for step in steps]
    steps = [step for index, step in enumerate(steps) if not restored[index] or restored[index] not in restored[:index]]
    if len(steps) == 1:
        return steps[0]
    can_be_undone = all(step.undo is not None for step in steps)
    # The steps that cannot be undone can lose the most, so their warnings come first.
    worst_first = sorted(steps, key=lambda step: step.undo is not None)
    warnings = (warning for step in worst_first for warning in step.warnings)
    settled = set(_list_settled_warnings(steps))
    return steps[0].updated(
        {
            "steps": tuple(steps),
            "undo": steps[0].undo if can_be_undone else None,
            "reversible": all(step.reversible for step in steps),
            "checks": _join_checks(steps),
            "rationale": " ".join(step.rationale for step in steps),
            "warnings": tuple(warning for warning in dict.fromkeys(warnings) if warning not in settled),
        }
    )


def format_partial_rollout_warning(path: str, host: str) -> str:
    """Warn that a fix leaves one file of a rollout as it is. A fix that also restores that file has no such warning."""
    return f"{path} on {host} was changed in the same rollout. Unless it is restored too, working services may fail."


def is_same_plan(one: Plan | None, other: Plan | None) -> bool:
    """Return whether two plans have the same steps in the same order, whatever their amounts."""
    if one is None or other is None or len(one.all_steps) != len(other.all_steps):
        return False
    return all(is_same_fix(a.action, b.action) for a, b in zip(one.all_steps, other.all_steps, strict=True))


def has_all_steps_of(whole: Plan, part: Plan) -> bool:
    """Return whether a plan has every step of another one, whatever the amounts and the order."""
    return all(any(is_same_fix(step.action, action) for action in whole.actions) for step in part.all_steps)


def build_step_key(first_key: str, position: int) -> str:
    """Return the idempotency key of a plan's step. Positions start at 0."""
    return f"{first_key}{_STEP_MARK}{position + 1}" if position else first_key


def get_first_key(step_key: str) -> str:
    """Return the idempotency key of a plan's first step, given that of any of its steps."""
    return step_key.partition(_STEP_MARK)[0]


def _list_settled_warnings(steps: Sequence[Plan]) -> Iterator[str]:
    for step in steps:
        for host, file in step.action.restored_files if step.action else ():
            yield format_partial_rollout_warning(file.path, host)


def _join_checks(steps: Sequence[Plan]) -> tuple[Check, ...]:
    """Return each check once, with its longest deadline. The guards come last, as in any plan."""
    joined: dict[object, Check] = {}
    for check in _list_checks(steps):
        subject = (check.service, check.metric, check.alert, check.guard, check.units, check.workload)
        if subject not in joined or joined[subject].deadline_seconds < check.deadline_seconds:
            joined[subject] = check
    return tuple(sorted(joined.values(), key=lambda check: check.guard))


def _list_checks(steps: Sequence[Plan]) -> Iterator[Check]:
    """Yield the steps' checks, except a guard of a service that only another step changes, and may briefly disturb."""
    targets = {step.action.target for step in steps if step.action}
    for step in steps:
        others = targets - {action.target for action in step.actions}
        yield from (check for check in step.checks if not (check.guard and check.service in others))
