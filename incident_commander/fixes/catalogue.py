"""Loads the catalogue of actions and their bounds, and creates actions and the actions that undo them."""

from collections.abc import Iterable
from functools import cache
from pathlib import Path
from typing import Annotated, Literal, Protocol, Self, cast

from pydantic import Field, StringConstraints, ValidationError, model_validator

from incident_commander.core.base import ServiceName, Value
from incident_commander.core.diagnosis.findings import DefectFix, FaultKind, Remediation
from incident_commander.core.diagnosis.risk import RiskKind
from incident_commander.core.files.toml import TomlFile, explain_validation_error
from incident_commander.core.fixes.action_classes import find_action_class
from incident_commander.core.fixes.action_names import ACTION_NAMES, ACTIONS_FILE, GENERAL_ACTIONS
from incident_commander.core.fixes.arguments import ArgumentSpec as ArgumentSpec
from incident_commander.core.fixes.arguments import ChoiceArgument as ChoiceArgument
from incident_commander.core.fixes.arguments import NumberArgument as NumberArgument
from incident_commander.core.fixes.arguments import TextArgument as TextArgument
from incident_commander.core.fixes.arguments import explain_invalid_argument
from incident_commander.core.fixes.plan import Action, ActionName, Argument, Check, Plan
from incident_commander.core.telemetry import ServiceKind

MetricKind = Literal["latency", "errors", "traffic", "saturation", "availability"]
Direction = Literal["up", "down"]
Precondition = Literal["recent_deploy", "saturated", "own_trouble", "pool_exhausted", "carries_traffic"]
"""A condition that the target's telemetry must meet before an action is proposed.

- `recent_deploy`: The target was deployed shortly before the incident began.
- `saturated`: Its CPUs or one of its queues are near their limit or far above their usual value.
- `own_trouble`: The target itself is abnormal, not only its callers.
- `pool_exhausted`: One of its connection pools is near its limit.
- `carries_traffic`: It has a request rate.
"""

ResourceType = Literal[
    "ecs_service", "auto_scaling_group", "scalable_target", "lambda_alias", "lambda_function", "rds_instance",
    "aurora_cluster", "elasticache_group", "dead_letter_queue", "event_rule", "waf_rule", "ssm_parameter",
    "ssm_automation", "codedeploy_group", "ebs_volume", "secret", "load_balancer", "sqs_queue", "dynamodb_table",
    "efs_file_system", "ec2_instance", "kinesis_stream", "rest_api", "http_api", "target_group", "rds_proxy",
    "opensearch_domain", "route53_health_check",
]  # fmt: skip
"""The types of AWS resources that actions can change; webhooks are not AWS resources, so they are not listed."""
ApiCall = Annotated[str, StringConstraints(pattern=r"^[a-z][a-z0-9-]+:[A-Z][A-Za-z0-9]+$")]
"""An AWS API call in the format `service:Operation`. The call's IAM permission has the same name."""


class CatalogueError(ValueError):
    """The catalogue file is not valid. The message names the file and the key."""


class OutOfBounds(ValueError):
    """The catalogue does not allow the action: wrong kind of target, or a missing, unknown or invalid argument."""


class Means(Value):
    """Describes how an action is run on one type of AWS resource, and which permissions it needs.

    Attributes:
        reads: The calls that read the state before and after the action. A dry run makes only these calls.
        call: The call that runs the action.
        back: The calls that restore the recorded state. If there are none, the action is irreversible and always needs
            approval.
        also: Additional permissions that AWS requires, beyond the permissions for these calls.
        optional: Further reads that check the action. Without their permissions, it runs without those checks.
    """

    reads: tuple[ApiCall, ...] = Field(min_length=1)
    call: ApiCall
    back: tuple[ApiCall, ...] = ()
    also: tuple[ApiCall, ...] = ()
    optional: tuple[ApiCall, ...] = ()

    @property
    def permissions(self) -> tuple[ApiCall, ...]:
        """The IAM permissions needed, without duplicates."""
        return tuple(dict.fromkeys((*self.reads, self.call, *self.back, *self.also)))

    @property
    def reversible(self) -> bool:
        """Whether the recorded state can be restored."""
        return bool(self.back)


class ActionSpec(Value):
    """One action of the catalogue.

    Attributes:
        word: The action's common name. This name and `summary` are written into proposed plans, so changing them
            changes the plans' digests.
        verb: The words that are displayed before the target's name.
        noun: The noun phrase to use when the action is the subject of a sentence.
        description: What the action does, as shown to users.
        remediation: The name that the benchmark uses for this action, or None if the benchmark has no name for it.
        addresses: The kinds of fault that the action can fix. If empty, the action is never proposed, and only a person
            can request it.
        cures: A sentence for the manual about the defects that the action fixes, if it addresses no kind of fault.
        reversible: Whether `Catalogue.undo` returns an action that restores the previous state.
        prevents: The kinds of risk that the action removes ahead of time.
        effects: The changes expected at the target afterwards.
        cool_down_seconds: The minimum time between two runs of the action on the same target.
        max_per_hour: How many times the action may run on the same target within any hour. An undo does not count.
        disturbs: The share of the target's capacity that is unavailable while the action runs, in [0, 1].
        takes_seconds: How long the action usually needs to take effect, measured on the incident's clock.
        risk: The estimated probability, in [0, 1], that the action makes the incident worse even if it is the right
            choice.
        on: How the action is run on each type of AWS resource that supports it.
        approval_only: Whether it always needs approval, even though it can be undone.
        opt_in: Whether it is off for every proposer until an admin names it, both in the policy and in the list of its
            platform. No wildcard, default or generated list includes it, and it always needs approval.
        cure_only: Whether it is proposed only as the cure for an AWS defect, so that nobody can choose its arguments.
        is_written: Whether it runs a text that a model wrote. Only a person's review of that text can start it.
        never_by_model: Whether a language model may never propose it. The agents and people still can.
        works_around: Whether the action only works around the fault, so that the target's own alerts may keep firing.
        patches: The Kubernetes resources that it patches.
        any_workload: Whether the action applies to every Kubernetes workload, even if its kind is not in
            `target_kinds`.
    """

    word: str
    verb: str
    noun: str
    description: str
    summary: str
    remediation: Remediation | None = None
    addresses: tuple[FaultKind, ...]
    cures: str = ""
    prevents: tuple[RiskKind, ...] = ()
    target_kinds: tuple[ServiceKind, ...] = Field(min_length=1)
    arguments: dict[str, ArgumentSpec] = {}
    reversible: bool
    effects: tuple[tuple[MetricKind, Direction], ...] = Field(min_length=1)
    preconditions: tuple[Precondition, ...]
    cool_down_seconds: float = Field(gt=0)
    max_per_hour: int = Field(ge=1)
    disturbs: float = Field(ge=0, le=1)
    takes_seconds: float = Field(gt=0)
    risk: float = Field(ge=0, le=1)
    on: dict[ResourceType, Means] = {}
    approval_only: bool = False
    opt_in: bool = False
    cure_only: bool = False
    is_written: bool = False
    never_by_model: bool = False
    works_around: bool = False
    patches: tuple[str, ...] = ()
    any_workload: bool = False

    @model_validator(mode="after")
    def _reachable(self) -> Self:
        if (self.max_per_hour - 1) * self.cool_down_seconds >= 3600:
            raise ValueError(
                f"max_per_hour {self.max_per_hour} is never reached with a cool-down of {self.cool_down_seconds:g} s; "
                "lower one of them"
            )
        return self

    @model_validator(mode="after")
    def _needs_approval_if_opt_in(self) -> Self:
        if self.opt_in and not self.approval_only:
            raise ValueError("an action with opt_in also needs approval_only")
        return self

    @model_validator(mode="after")
    def _one_word(self) -> Self:
        back = [name for name, means in self.on.items() if means.reversible]
        if back and not self.reversible:
            raise ValueError(f"it is not reversible, but has calls in 'back' for {back[0]}; correct one of the two")
        return self


class _CataloguedClass(Protocol):
    """What the catalogue needs from the class of an action."""

    entry: ActionSpec

    def build_undo(self, action: Action, catalogue: Catalogue) -> Action | None: ...


class Catalogue(Value):
    """All actions by name."""

    actions: dict[ActionName, ActionSpec]

    @model_validator(mode="after")
    def _complete(self) -> Self:
        missing = [name for name in ACTION_NAMES if name not in self.actions]
        if missing:
            raise ValueError(f"no table for {', '.join(missing)}")
        return self

    def __getitem__(self, name: ActionName) -> ActionSpec:
        return self.actions[name]

    @property
    def proposed(self) -> dict[ActionName, ActionSpec]:
        """The actions that can be proposed for a fault of any service. A platform plans its own actions itself."""
        return {
            name: spec
            for name, spec in self.actions.items()
            if spec.addresses and name in GENERAL_ACTIONS and not spec.opt_in
        }

    @property
    def default_actions(self) -> tuple[ActionName, ...]:
        """The actions that a generated or a default list may include. An admin must name each of the others."""
        return tuple(name for name, spec in self.actions.items() if not spec.opt_in)

    def for_fault(self, fault: FaultKind, kind: ServiceKind) -> tuple[ActionName, ...]:
        """Return the actions that can fix the given fault in the given kind of service, in catalogue order."""
        return tuple(
            name for name, spec in self.proposed.items() if fault in spec.addresses and kind in spec.target_kinds
        )

    def action(self, name: ActionName, target: ServiceName, arguments: dict[str, Argument] | None = None) -> Action:
        """Create an action, filling in the defaults of its arguments.

        Raises:
            OutOfBounds: an argument is missing, unknown or beyond its bounds, or the action can only come from a cure.
        """
        if self.actions[name].cure_only:
            raise OutOfBounds(
                f"the arguments of {name} come from the diagnosis and cannot be chosen or changed; approve or run the "
                "fix that the agents proposed"
            )
        return self._filled(name, target, arguments)

    def build_restore_action(self, target: ServiceName, defect_fix: DefectFix) -> Action:
        """Create the action that restores the setting of a cure. Raises OutOfBounds if a value is not allowed."""
        return self._filled(
            defect_fix.action, target, defect_fix.model_dump(include=set(self[defect_fix.action].arguments))
        )

    def _filled(self, name: ActionName, target: ServiceName, arguments: dict[str, Argument] | None) -> Action:
        given = dict(arguments or {})
        for key, spec in self.actions[name].arguments.items():
            if key not in given and not isinstance(spec, TextArgument) and spec.default is not None:
                given[key] = spec.default
        if derived := given.keys() & {"also_touches", "earlier_release"}:
            raise OutOfBounds(f"remove {min(derived)!r}; its value is determined automatically for {name}")
        action = Action(name=name, target=target, arguments=given)
        self.check(action)
        return action

    def build_plan(
        self,
        action: Action,
        rationale: str,
        *,
        addresses: FaultKind | None = None,
        checks: tuple[Check, ...] = (),
        cure: DefectFix | None = None,
        warnings: Iterable[str] = (),
    ) -> Plan:
        """Return the plan for an action, with its undo. Raises OutOfBounds if the undo is not allowed."""
        return Plan(
            action=action,
            addresses=addresses,
            undo=self.undo(action),
            reversible=self.is_reversible(action),
            checks=checks,
            rationale=rationale,
            cure=cure,
            warnings=tuple(dict.fromkeys(warnings)),
        )

    def undo(self, action: Action) -> Action | None:
        """Return the action that undoes this one, or None if the catalogue has none."""
        action_class = cast("_CataloguedClass", find_action_class(action.name, action.hosts))
        return action_class.build_undo(action, self) if self.is_reversible(action) else None

    def is_reversible(self, action: Action) -> bool:
        """Return whether an action can be undone. A described runbook says that itself."""
        return bool(action.runbook.undo) if action.runbook else self.actions[action.name].reversible

    def may_model_propose(self, action: Action) -> bool:
        """Return whether a model may propose an action. An admin can open a runbook to it."""
        return action.runbook.propose if action.runbook else not self.actions[action.name].never_by_model

    def reverse_arguments(self, action: Action) -> Action:
        """Return the action with each argument changed as its `undo` key specifies."""
        spec = self.actions[action.name]
        given = {key: argument for key, argument in spec.arguments.items() if key in action.arguments}
        undone = {key: _undone(argument, action.arguments[key]) for key, argument in given.items()}
        return self._filled(action.name, action.target, undone).updated({"listed_as": action.listed_as})

    def takes_back(self, plan: Plan) -> bool:
        """Return whether a plan's undo step reverses the plan's action, according to the catalogue.

        Raises:
            OutOfBounds: an argument is missing, unknown or beyond its bounds.
        """
        if plan.action is None:
            return True
        self.check(plan.action)
        return plan.undo is not None and plan.undo == self.undo(plan.action)

    def check(self, action: Action, kind: ServiceKind | None = None) -> None:
        """Refuse an action that the catalogue does not allow.

        Args:
            kind: The kind of the target. If None, the kind is not checked.

        Raises:
            OutOfBounds: The action does not support this kind of target, or an argument is missing, unknown or beyond
                its bounds.
        """
        spec = self.actions[action.name]
        if kind is not None and kind not in spec.target_kinds:
            raise OutOfBounds(
                f"{action.name} of {action.target!r}: its kind is {kind}, but {action.name} applies to "
                f"{', '.join(spec.target_kinds)} only; choose another action"
            )
        for key in action.arguments.keys() - spec.arguments.keys():
            known = ", ".join(spec.arguments) or "none"
            raise OutOfBounds(f"{action.name}: unknown argument {key!r}; the known ones are {known}")
        for key, argument in spec.arguments.items():
            _check_argument(action, key, argument)


def load_catalogue(path: Path = ACTIONS_FILE) -> Catalogue:
    """Read and validate the catalogue, and add the entries that the classes of actions carry.

    Raises:
        CatalogueError: the file is not TOML, or a value in it is wrong; the message names the file and the key.
    """
    return _load_built_in_catalogue() if path == ACTIONS_FILE else _read(path)


@cache
def _load_built_in_catalogue() -> Catalogue:
    """Return the built-in catalogue. It is cached, because every vote and every view of a decision needs it."""
    return _read(ACTIONS_FILE)


def _read(path: Path) -> Catalogue:
    file = TomlFile.read(path, CatalogueError)
    names = (name for name in ACTION_NAMES if name not in GENERAL_ACTIONS)
    own_entries = {name: cast("_CataloguedClass", find_action_class(name)).entry for name in names}
    content = {"actions": file.content | own_entries}
    try:
        return Catalogue.model_validate(content)
    except ValidationError as error:
        location, problem = explain_validation_error(error, Catalogue, content)
        raise file.mistake(location[1:], problem) from None


def _check_argument(action: Action, key: str, spec: NumberArgument | ChoiceArgument | TextArgument) -> None:
    if key in action.arguments:
        if fault := explain_invalid_argument(spec, action.arguments[key]):
            raise OutOfBounds(f"{action.name}: {key} = {action.arguments[key]!r} {fault}")
    elif not (isinstance(spec, TextArgument) and spec.optional):
        raise OutOfBounds(f"{action.name}: the argument {key!r} is missing; it is {spec.describe}")


def _undone(spec: NumberArgument | ChoiceArgument | TextArgument, value: Argument) -> Argument:
    if isinstance(spec, NumberArgument) and not isinstance(value, str):
        if spec.undo == "inverse":
            return 1 / value
        if spec.undo == "maximum":
            return spec.maximum
    if isinstance(spec, ChoiceArgument) and spec.undo is not None:
        return spec.undo
    return value
