"""Makes a remembered fix anew from what a model could write or choose now, so that all rules apply to it again."""

from collections.abc import Callable, Sequence

from incident_commander.core.alert import Alert
from incident_commander.core.fixes.plan import Action, Argument, Plan
from incident_commander.core.fixes.possible_fixes import FixRefused, PossibleFix
from incident_commander.core.fixes.runbooks import parse_parameter_values
from incident_commander.core.fixes.steps import join_plans
from incident_commander.core.fixes.written import WrittenFix, WrittenFixReview
from incident_commander.core.llm.investigation import Citation
from incident_commander.fixes.actions.platform_fixes import list_platform_fixes
from incident_commander.fixes.written.same_host import is_fault_on_same_host

from ..learning.remembered_fixes import RememberedFix, identify_action, store_candidate
from ..model.written_fixes import IncidentWriting


async def renew_fix(fix: RememberedFix, writing: IncidentWriting, is_trusted: Callable[[Alert], bool]) -> Plan:
    """Return the present plan for a fix, and store it as a candidate with its review. Raises FixRefused."""
    written = fix.written and await _review_again(fix, *fix.written, writing)
    plan = written[1].plan if written else await _select_same_actions(fix, writing, is_trusted)
    await store_candidate(
        writing.database, fix.updated({"incident_id": writing.case.incident.id, "plan": plan, "written": written})
    )
    return plan


async def _review_again(
    fix: RememberedFix, old: WrittenFix, earlier: WrittenFixReview, writing: IncidentWriting
) -> tuple[WrittenFix, WrittenFixReview]:
    if not (await writing.analysts.examine(is_fault_on_same_host, writing.case, old)).value:
        raise FixRefused("Its service also runs on other hosts, and nothing shows that the fault is on the same one.")
    # The old text goes into the present blank for its place, so that its consent, user and limits are today's.
    blanks = (blank for blank in await writing.list_blanks(fix.faults) if _find_place(blank.fix) == _find_place(old))
    if (blank := next(blanks, None)) is None:
        raise FixRefused("Its place has no measured symptom, or no longer allows it.")
    written = blank.fix.updated({"edits": old.edits, "script": old.script})
    review = await writing.prepare_review(written, blank.plan.addresses, blank.relieved)
    # Whatever made the text suspicious still does, although the line that it was taken from may be gone.
    added = (new for new in review.borrowed if all(new.end <= b.start or b.end <= new.start for b in earlier.borrowed))
    review = review.updated(
        {
            "borrowed": tuple(sorted((*earlier.borrowed, *added), key=lambda mark: mark.start)),
            "rests_on_logs": earlier.rests_on_logs or review.rests_on_logs,
            "advice": earlier.advice,
            "history": fix.history,
        }
    )
    await writing.store_review(written, review)
    return written, review


def _find_place(fix: WrittenFix) -> tuple[object, ...]:
    # The reason why it amounts to root is included, so that a text never gains root by being remembered.
    return fix.kind, fix.target, set(fix.units), fix.limits and fix.limits.root_reason


async def _select_same_actions(
    fix: RememberedFix, writing: IncidentWriting, is_trusted: Callable[[Alert], bool]
) -> Plan:
    # A process that has started since the recovery takes the place of one that the model cited by its ID.
    seen, since = writing.case.observations, fix.recovered_at
    lines = (line for platform in list_platform_fixes() for line in platform.describe_new_targets(seen, since))
    cited = [Citation(quote=line, line=line, source="hosts") for line in lines]
    faults = {place: fault.updated({"citations": (*fault.citations, *cited)}) for place, fault in fix.faults.items()}
    possible, steps = await writing.list_actions(faults, is_trusted), list[Plan]()
    for action in fix.plan.actions:
        step = _find_same_action(action, (*possible.fixes, *(possible.repeatable if steps else ())))
        if step.parameters and step.key:
            chosen = await writing.list_actions(faults, is_trusted, {step.key: _read_values(action, step)})
            step = _find_same_action(action, chosen.fixes)
        steps.append(step.plan)
    return join_plans(steps)


def _find_same_action(old: Action, fixes: Sequence[PossibleFix]) -> PossibleFix:
    alike = [fix for fix in fixes if identify_action(fix.action) == identify_action(old)]
    # The change that was undone the last time is still recorded, but only the newest one can have caused this fault.
    newest = max(filter(None, (fix.undoes_change_at for fix in alike)), default=None)
    same = {fix.action.content_digest(): fix for fix in alike if fix.undoes_change_at == newest}
    if len(same) != 1:
        raise FixRefused(f"The action {old.name} has {len(same)} possible uses like the earlier one, instead of one.")
    return same.popitem()[1]


def _read_values(old: Action, fix: PossibleFix) -> dict[str, Argument]:
    values = {**old.arguments, **parse_parameter_values(old.arguments.get("parameters"))}
    return {
        name: float(values[name]) if spec.type == "number" else values[name]
        for name, spec in fix.parameters.items()
        if name in values
    }
