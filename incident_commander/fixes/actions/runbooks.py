"""Plans a described runbook, in the same way on every platform."""

from abc import abstractmethod
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING

from incident_commander.core.base import ServiceName
from incident_commander.core.fixes.arguments import ArgumentSpec, ChoiceArgument, NumberArgument
from incident_commander.core.fixes.plan import Action, Argument, Plan
from incident_commander.core.fixes.runbooks import (
    UNDO_STATEMENTS,
    RunbookDescription,
    RunbookParameter,
    RunbookTerms,
    format_parameter_value,
    format_parameter_values,
)
from incident_commander.core.telemetry import Observations
from incident_commander.core.texts.wording import add_full_stop, join_with_and

from ..agents.case import Case
from ..agents.preference import PLAUSIBLE, SHOWN, Rating
from ..catalogue import Catalogue, OutOfBounds
from .kinds import RunbookKind
from .platform_action import CandidatePlan, FixCandidate

if TYPE_CHECKING:  # Notifications load the classes of actions, and must not load the diagnosis.
    from incident_commander.diagnosis.observations.observation import Observation

MAX_SEPARATE_VALUES = 5
"""Up to this many listed IDs are offered as fixes of their own, each with its label. More become a parameter."""

Values = Mapping[str, str]


@dataclass(frozen=True, kw_only=True)
class RunbookFix(FixCandidate):
    """A runbook with a value for each of its parameters. `others` are the runbooks that could undo it."""

    runbook: RunbookDescription
    values: Values
    others: Sequence[RunbookDescription] = ()


class RunbookPlanner(RunbookKind):
    """What the runbooks of all platforms share."""

    @abstractmethod
    def explain_closed(self, action: Action) -> str:
        """Name the setting that would let a runbook be proposed."""

    def build_runbook_action(self, fix: RunbookFix, catalogue: Catalogue) -> Action:
        """Return the action with its terms. Raises OutOfBounds unless the runbook and its undo allow the values."""
        runbook = fix.runbook
        if mistake := explain_invalid_values(runbook, fix.values):
            raise OutOfBounds(f"the runbook {runbook.name} of {fix.service}: {mistake}")
        action = catalogue.action(self.name, fix.service, build_runbook_arguments(runbook, fix.values))
        if not runbook.version:
            return action
        terms = RunbookTerms(version=runbook.version, fixes=runbook.fixes, propose=runbook.propose)
        if runbook.undo not in ("", *UNDO_STATEMENTS):
            terms = terms.updated({"undo": runbook.undo, "undo_parameters": _select_undo_values(fix)})
        return action.updated({"runbook": terms})

    def list_harms(self, action: Action, fix: RunbookFix, telemetry: Observations) -> Iterator[str]:
        """Yield the harm that a runbook can do, followed by what its values mean and what it is for."""
        runbook = fix.runbook
        if runbook.harm:
            yield add_full_stop(runbook.harm)
        if runbook.undo == "unnecessary":
            yield "This runbook does not need to be undone."
        for parameter in runbook.parameters:
            for known in parameter.values:
                if known.label and known.value == fix.values.get(parameter.name):
                    value = format_parameter_value(parameter.name, known.value)
                    yield f"The {parameter.name} is {value} ({known.label})."
        if runbook.purpose:
            yield f"Its purpose: {add_full_stop(runbook.purpose)}"

    def offer_runbook(
        self, runbook: RunbookDescription, plan: Callable[[Values], Plan], fault: str | None
    ) -> Iterator[CandidatePlan]:
        """Yield the plans that a model can choose. A closed runbook is shown as blocked if it fixes the fault."""
        if not runbook.propose and fault not in runbook.fixes:
            return
        for fixed in _list_fixed_values(runbook):
            free = [parameter for parameter in runbook.parameters if parameter.name not in fixed]
            try:
                example = plan({**fixed, **{parameter.name: _pick_example(parameter) for parameter in free}})
            except OutOfBounds:  # Nothing is listed now, or its undo would refuse the value.
                continue
            yield CandidatePlan(
                example,
                parameters={parameter.name: _build_argument_spec(parameter) for parameter in free},
                plan_with=partial(_plan_with_chosen, plan, fixed) if free else None,
                blocked_by="" if runbook.propose or not example.action else self.explain_closed(example.action),
            )

    def rate_recovery(self, fix: RunbookFix, case: Case) -> Rating:
        if fix.runbook.is_shipped:
            return Rating(SHOWN, f"The runbook {fix.runbook.name} removes this defect: {fix.sign}")
        return Rating(PLAUSIBLE, f"An admin has described the runbook {fix.runbook.name} as a fix for this fault.")

    def rate_feasibility(self, fix: RunbookFix, case: Case) -> Rating:
        return Rating(SHOWN, f"An admin has enabled the runbook {fix.runbook.name} for {fix.service}.")


def build_runbook_arguments(runbook: RunbookDescription, values: Values) -> dict[str, Argument]:
    """Return the arguments of the action that runs a runbook."""
    return {"name": runbook.name, **({"parameters": format_parameter_values(values)} if values else {})}


def explain_invalid_values(runbook: RunbookDescription, values: Values) -> str:
    """Say what is wrong with the values for a runbook, or return an empty string if it allows them."""
    names = [parameter.name for parameter in runbook.parameters]
    if unknown := sorted(values.keys() - set(names)):
        return f"it has no parameter {unknown[0]!r}; it takes {join_with_and(names) if names else 'none'}"
    mistakes = (parameter.explain_invalid(values.get(parameter.name, "")) for parameter in runbook.parameters)
    return next(filter(None, mistakes), "")


def find_only_values(runbook: RunbookDescription) -> dict[str, str]:
    """Return the value of each parameter that has exactly one."""
    return {parameter.name: parameter.values[0].value for parameter in runbook.parameters if len(parameter.values) == 1}


def choose_ordered_runbook(action: Action, names: Sequence[str]) -> str:
    """Return the runbook that an order means. It need not name the only one. Raises OutOfBounds."""
    wanted = action.arguments.get("name", names[0] if len(names) == 1 else None)
    if wanted not in names:
        raise OutOfBounds(
            f"{action.name} of {action.target}: the argument 'name' must be one of {join_with_and(names)}"
        )
    return str(wanted)


def find_runbook_proof(
    runbook: RunbookDescription, service: ServiceName, telemetry: Observations
) -> "Observation | None":
    """Return the measurement for which the built-in checks propose a team's runbook. They never choose a value."""
    from incident_commander.diagnosis.meaning.observation_kinds import find_faults_for_sign
    from incident_commander.diagnosis.observations.observation import MIN_SIGNIFICANT_STRENGTH
    from incident_commander.diagnosis.root_cause.incident_reading import build_incident_reading

    if not runbook.propose or runbook.is_shipped or explain_invalid_values(runbook, find_only_values(runbook)):
        return None
    for seen in build_incident_reading(telemetry).observations if runbook.fixes else ():
        is_measured = seen.signal in ("metrics", "host") and seen.is_ongoing and not seen.is_hint
        is_fixed = seen.about == service and not find_faults_for_sign(seen.kind).isdisjoint(runbook.fixes)
        if is_measured and is_fixed and seen.strength >= MIN_SIGNIFICANT_STRENGTH:
            return seen
    return None


def _select_undo_values(fix: RunbookFix) -> str:
    """Return the values that the undo also has. Its listed IDs are checked only when it runs."""
    undo = next((other for other in fix.others if other.name == fix.runbook.undo), None)
    parameters = undo.parameters if undo else ()
    for parameter in parameters:
        if not parameter.is_listed and (mistake := parameter.explain_invalid(fix.values.get(parameter.name, ""))):
            raise OutOfBounds(f"the runbook {fix.runbook.name} could not be undone by {fix.runbook.undo}: {mistake}")
    return format_parameter_values({parameter.name: fix.values.get(parameter.name, "") for parameter in parameters})


def _list_fixed_values(runbook: RunbookDescription) -> list[dict[str, str]]:
    only = find_only_values(runbook)
    listed = [parameter for parameter in runbook.parameters if parameter.is_listed and parameter.name not in only]
    if len(listed) != 1 or len(listed[0].values) > MAX_SEPARATE_VALUES:
        return [only]
    return [{**only, listed[0].name: known.value} for known in listed[0].values]


def _pick_example(parameter: RunbookParameter) -> str:
    if parameter.range:
        return str(parameter.range[0])
    return parameter.values[0].value if parameter.values else ""


def _build_argument_spec(parameter: RunbookParameter) -> ArgumentSpec:
    if parameter.range:
        lowest, highest = parameter.range
        return NumberArgument(
            type="number", minimum=lowest, maximum=max(highest, lowest + 1), describe="a whole number"
        )
    labels = "; ".join(f"{known.value}: {known.label}" for known in parameter.values if known.label)
    choices = tuple(known.value for known in parameter.values)
    return ChoiceArgument(type="choice", choices=choices, describe=labels or f"the runbook's {parameter.name}")


def _plan_with_chosen(plan: Callable[[Values], Plan], fixed: Values, chosen: Mapping[str, Argument]) -> Plan:
    written = {
        name: value if isinstance(value, str) else str(value).removesuffix(".0") for name, value in chosen.items()
    }
    return plan({**written, **fixed})
