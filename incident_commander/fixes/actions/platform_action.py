"""Defines the base class of one action on one platform."""

from abc import abstractmethod
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, ClassVar, Generic, TypeVar, cast

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Defect, DefectFix, FaultKind
from incident_commander.core.fixes.arguments import ArgumentSpec
from incident_commander.core.fixes.plan import Action, ActionName, Argument, Check, Plan
from incident_commander.core.telemetry import Change, Observations, Signal

from ..agents.case import Case
from ..agents.preference import Rating
from ..catalogue import Catalogue
from ..journal import RunningOperation
from .kind import ActionKind, get_action_kind

MAX_ROLLBACKS = 3
"""How many of a component's newest releases can be rolled back. Going back further would undo too much else."""
PlanOrReason = Plan | str
"""A plan, or a sentence that explains why its action was ruled out."""

Fix = TypeVar("Fix")
Target = TypeVar("Target")


@dataclass(frozen=True, slots=True)
class FixContext:
    """What a platform builds a plan from.

    Attributes:
        relieved: The services whose alerts and metrics can show that a fix worked.
        fault: The kind of fault that the plan addresses. None for a person's order.
    """

    telemetry: Observations
    catalogue: Catalogue
    relieved: tuple[ServiceName, ...]
    fault: FaultKind | None = None


@dataclass(frozen=True, kw_only=True)
class FixCandidate:
    """A use of an action that a platform's state gives a reason for, even if it shows no defect.

    Attributes:
        sign: A sentence about what is wrong, which began at `since`.
        defect: The defect that the action would remove, if there is one.
        restores: The host, the path and the version of a file that the action puts back.
    """

    service: ServiceName
    sign: str
    since: datetime
    arguments: dict[str, Argument] = field(default_factory=dict)
    defect: Defect | None = None
    restores: tuple[str, str, str] | None = None


@dataclass(frozen=True, slots=True)
class CandidatePlan:
    """A plan with an action, which a model can choose.

    Attributes:
        change: The change that the action undoes, or that caused the defect, if it is known.
        defect: The defect that the action fixes, if there is one.
        parameters: What the model chooses, as values that code has listed or bounded. `plan` is then only an example.
        plan_with: Returns the plan for a valid value of each parameter. It may still raise OutOfBounds, with a sentence
            from which the model can correct its choice.
        blocked_by: If the configuration keeps the action from running, a sentence that names the setting to change.
        same_as: The general action that makes the same change to the target. If that can run, a model sees only that.
        together_with: The undos of the other changes of the same rollout. They are offered whenever this one is.
    """

    plan: Plan
    change: Change | None = None
    defect: Defect | None = None
    parameters: Mapping[str, ArgumentSpec] = field(default_factory=dict)
    plan_with: Callable[[Mapping[str, Argument]], Plan] | None = None
    blocked_by: str = ""
    same_as: ActionName | None = None
    together_with: tuple["CandidatePlan", ...] = ()

    @property
    def action(self) -> Action:
        return cast(Action, self.plan.action)

    @property
    def undoes_change(self) -> bool:
        """Whether the action returns its target to an earlier release, setting or file."""
        return get_action_kind(self.action).undoes_change


class PlatformAction(ActionKind, Generic[Fix, Target]):
    """One action on one platform. `Fix` is the platform's type of candidate, and `Target` is what it runs on.

    The classes are in `platforms/PLATFORM/actions/kinds/`. Each builds on the `base.py` of its platform and, if the
    action has a table in `actions.toml`, on its kind. `describe` and `build_undo` are inherited from `ActionKind`.
    """

    signal: ClassVar[Signal]
    """The kind of telemetry that the ratings are read from."""

    @abstractmethod
    def find_candidate(self, defect: Defect, cure: DefectFix, telemetry: Observations) -> Fix | None:
        """Return what a defect's cure would act on, for the voters to rate. Return None if that is not found."""

    @abstractmethod
    def plan_defect_fix(self, defect: Defect, cure: DefectFix, context: FixContext) -> PlanOrReason:
        """Return the plan that carries out a defect's cure, or a sentence that explains why it was ruled out."""

    @abstractmethod
    def list_harms(self, action: Action, fix: Fix, telemetry: Observations) -> Iterable[str]:
        """Return a sentence about each thing that the action can lose, interrupt or overwrite, for the approver."""

    @abstractmethod
    def rate_problem(self, fix: Fix, case: Case) -> Rating:
        """Rate whether the problem is still there, as the fix assumes. This is the detection agent's question."""

    @abstractmethod
    def rate_recovery(self, fix: Fix, case: Case) -> Rating:
        """Rate whether the service would recover after the fix. This is the prediction agent's question."""

    @abstractmethod
    def rate_feasibility(self, fix: Fix, case: Case) -> Rating:
        """Rate whether the fix can be applied safely, and would stay. This is the resolution agent's question."""

    @abstractmethod
    def rate_relief(self, fix: Fix, case: Case) -> Rating:
        """Rate whether the fix would help the services that alert. This is the communication agent's question."""

    @abstractmethod
    def create_operation(self, action: Action, target: Target) -> RunningOperation:
        """Return the operation through which the executor runs the action and follows its progress."""

    @abstractmethod
    def build_checks(self, action: Action, fix: Fix, context: FixContext) -> tuple[Check, ...]:
        """Return the checks that verify the action. The result is empty if nothing could show that it worked."""

    def build_plan(self, action: Action, fix: Fix, context: FixContext, rationale: str, cure: DefectFix | None) -> Plan:
        """Return the complete plan for an action, with its undo, its checks and its warnings."""
        return Plan(
            action=action,
            addresses=context.fault,
            undo=context.catalogue.undo(action),
            reversible=context.catalogue[self.name].reversible,
            checks=self.build_checks(action, fix, context),
            rationale=rationale,
            cure=cure,
            warnings=tuple(dict.fromkeys(self.list_harms(action, fix, context.telemetry))),
        )


AnyAction = PlatformAction[Any, Any]
