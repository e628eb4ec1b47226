"""Plans a described runbook, in the same way on every platform."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Self

from incident_commander.core.base import ServiceName
from incident_commander.core.fixes.arguments import ArgumentSpec, ChoiceArgument, NumberArgument
from incident_commander.core.fixes.plan import Action, Argument
from incident_commander.core.fixes.runbooks import (
    UNDO_STATEMENTS,
    RunbookDescription,
    RunbookParameter,
    RunbookTerms,
    format_parameter_value,
    format_parameter_values,
    parse_parameter_values,
)
from incident_commander.core.telemetry import Observations, convert_epoch_to_utc
from incident_commander.core.texts.wording import add_full_stop, join_with_and

from ..agents.case import Case
from ..agents.preference import PLAUSIBLE, SHOWN, Rating
from ..catalogue import Catalogue, OutOfBounds
from .kinds import RunbookKind
from .platform_action import FixCandidate

if TYPE_CHECKING:  # Notifications load the classes of actions, and must not load the diagnosis.
    from incident_commander.diagnosis.observations.observation import Observation

MAX_SEPARATE_VALUES = 5
"""Up to this many listed IDs are offered as fixes of their own, each with its label. More become a parameter."""

Values = Mapping[str, str]


@dataclass(frozen=True, kw_only=True)
class RunbookFix(FixCandidate):
    """A runbook with a value for each of its parameters. `others` are the runbooks that could undo it."""

    runbook: RunbookDescription
    values: Values = field(default_factory=dict)
    others: Sequence[RunbookDescription] = ()

    def set_values(self, values: Mapping[str, Argument]) -> Self:
        given = dict(self.values)
        for name, value in values.items():
            given[name] = value if isinstance(value, str) else str(value).removesuffix(".0")
        return replace(self, values=given, arguments=_build_arguments(self.runbook, given))

    def set_ordered_values(self, order: Action) -> Self:
        """Return the use with the values of an order, which may leave out a parameter that has only one."""
        given = parse_parameter_values(order.arguments.get("parameters"))
        return replace(self, values=_find_only_values(self.runbook)).set_values(given)

    def list_examples(self, telemetry: Observations, closed: str) -> Iterator[Self]:
        """Yield the uses of the runbook. `closed` names the setting that would let it be proposed."""
        runbook, proof = self.runbook, _find_proof(self.runbook, self.service, telemetry)
        if missing := [f"`{key}`" for key in ("purpose", "harm", "undo") if not getattr(runbook, key)]:
            closed += f" Also set {join_with_and(missing)} there, which a runbook needs to be proposed."
        for fixed in _list_fixed_values(runbook):
            free = [parameter for parameter in runbook.parameters if parameter.name not in fixed]
            # A list can be empty for now. Such a use is refused when it is planned, with that reason.
            choosable = [parameter for parameter in free if parameter.range or parameter.values]
            yield replace(
                self.set_values(fixed | {parameter.name: _pick_example(parameter) for parameter in free}),
                sign=proof.sentence if proof else "",
                since=convert_epoch_to_utc(proof.since) if proof else None,
                addresses=runbook.fixes,
                concerns=self.concerns if runbook.propose or runbook.fixes else (),
                parameters={parameter.name: _build_argument_spec(parameter) for parameter in choosable},
                blocked_by="" if runbook.propose else closed,
            )


class RunbookPlanner(RunbookKind):
    """What the runbooks of all platforms share."""

    def build_runbook_action(self, fix: RunbookFix, catalogue: Catalogue) -> Action:
        """Return the action with its terms. Raises OutOfBounds unless the runbook and its undo allow the values."""
        runbook = fix.runbook
        if mistake := explain_invalid_values(runbook, fix.values):
            raise OutOfBounds(f"the runbook {runbook.name} of {fix.service}: {mistake}")
        action = catalogue.action(self.name, fix.service, fix.arguments)
        if not runbook.version:
            return action
        terms = RunbookTerms(version=runbook.version, fixes=runbook.fixes, propose=runbook.propose)
        if runbook.undo not in ("", *UNDO_STATEMENTS):
            terms = terms.updated({"undo": runbook.undo, "undo_parameters": _select_undo_values(fix)})
        return action.updated({"runbook": terms})

    def describe_rationale(self, action: Action, fix: FixCandidate) -> str:
        return f"{self.describe(action)}."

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

    def rate_recovery(self, fix: RunbookFix, case: Case) -> Rating:
        if fix.runbook.is_shipped:
            return Rating(SHOWN, f"The runbook {fix.runbook.name} removes this defect: {fix.sign}")
        return Rating(PLAUSIBLE, f"An admin has described the runbook {fix.runbook.name} as a fix for this fault.")

    def rate_feasibility(self, fix: RunbookFix, case: Case) -> Rating:
        return Rating(SHOWN, f"An admin has enabled the runbook {fix.runbook.name} for {fix.service}.")


def explain_invalid_values(runbook: RunbookDescription, values: Values) -> str:
    """Say what is wrong with the values for a runbook, or return an empty string if it allows them."""
    names = [parameter.name for parameter in runbook.parameters]
    if unknown := sorted(values.keys() - set(names)):
        return f"it has no parameter {unknown[0]!r}; it takes {join_with_and(names) if names else 'none'}"
    mistakes = (parameter.explain_invalid(values.get(parameter.name, "")) for parameter in runbook.parameters)
    return next(filter(None, mistakes), "")


def _build_arguments(runbook: RunbookDescription, values: Values) -> dict[str, Argument]:
    return {"name": runbook.name, **({"parameters": format_parameter_values(values)} if values else {})}


def _find_only_values(runbook: RunbookDescription) -> dict[str, str]:
    """Return the value of each parameter that has exactly one."""
    return {parameter.name: parameter.values[0].value for parameter in runbook.parameters if len(parameter.values) == 1}


def _find_proof(runbook: RunbookDescription, service: ServiceName, telemetry: Observations) -> Observation | None:
    """Return the measurement for which the built-in checks propose a team's runbook. They never choose a value."""
    from incident_commander.diagnosis.meaning.observation_kinds import find_faults_for_sign
    from incident_commander.diagnosis.observations.observation import MIN_SIGNIFICANT_STRENGTH
    from incident_commander.diagnosis.root_cause.incident_reading import build_incident_reading

    if not runbook.propose or runbook.is_shipped or explain_invalid_values(runbook, _find_only_values(runbook)):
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
    only = _find_only_values(runbook)
    listed = [parameter for parameter in runbook.parameters if parameter.is_listed and parameter.name not in only]
    if len(listed) != 1 or len(listed[0].values) > MAX_SEPARATE_VALUES:
        return [only]
    return [{**only, listed[0].name: known.value} for known in listed[0].values] or [only]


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
