"""Defines the base class of one action on one platform, and the candidates that it lists.

An action lists each of its possible uses once, as a `FixCandidate`. The agents, a model and a person's order select
from that list, and `plan_fix` builds the plan for all three.
"""

from abc import abstractmethod
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from typing import Any, ClassVar, Self, cast

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Defect, DefectFix, FaultKind, Hypothesis
from incident_commander.core.fixes.arguments import ArgumentSpec
from incident_commander.core.fixes.plan import Action, ActionName, Argument, Check, Plan
from incident_commander.core.telemetry import Change, Observations, Signal
from incident_commander.core.texts.wording import join_with_and

from ..agents.case import Case
from ..agents.preference import PLAUSIBLE, SHOWN, Rating, rate_without_evidence
from ..catalogue import Catalogue
from ..journal import RunningOperation
from .kind import ActionKind, get_action_kind

MAX_ROLLBACKS = 3
"""How many of a component's newest releases can be rolled back. Going back further would undo too much else."""
PlanOrReason = Plan | str
"""A plan, or a sentence that explains why its action was ruled out."""


@dataclass(frozen=True, slots=True)
class FixContext:
    """What a platform builds a plan from.

    Attributes:
        relieved: The services whose alerts and metrics can show that a fix worked.
        fault: The kind of fault that the plan addresses. None for a person's order.
        cited: The lines that a model has cited as evidence of that fault.
    """

    telemetry: Observations
    catalogue: Catalogue
    relieved: tuple[ServiceName, ...]
    fault: FaultKind | None = None
    cited: tuple[str, ...] = ()


@dataclass(frozen=True, kw_only=True)
class FixCandidate:
    """One possible use of an action, on `service`.

    Attributes:
        sign: A sentence about what is wrong, which began at `since`. Without it, the agents ignore the use.
        defect: The defect for which the use was chosen as a cure.
        measured: The defect that is a model's evidence for the use.
        cures: The cures that it carries out. Its plan records the first.
        addresses: The kinds of fault for which the agents propose it even if it is no defect's cure.
        concerns: The components for which a model is offered it.
        cited_as: If nothing was measured against its subject, the phrases of which a model must have cited one.
        change: The change that it undoes, or that caused the defect.
        restores: The host, the path and the version of a file that it puts back.
        parameters: What a model chooses, as values that code has listed or bounded. The use is then only an example.
        same_as: The general action that makes the same change to the target. If that can run, a model sees only that.
        together_with: The undos of the other changes of the same rollout. They are offered whenever this one is.
        ruled_out: Why it would not help. Only a person can still order it, and is warned.
        refusal: Why its target would not run it, even for a person.
        blocked_by: The setting that would let it be proposed.
    """

    service: ServiceName
    arguments: dict[str, Argument] = field(default_factory=dict)
    sign: str = ""
    since: datetime | None = None
    defect: Defect | None = None
    measured: Defect | None = None
    cures: tuple[DefectFix, ...] = ()
    addresses: Collection[str] = ()
    concerns: Collection[ServiceName] = ()
    cited_as: tuple[str, ...] = ()
    change: Change | None = None
    restores: tuple[str, str, str] | None = None
    parameters: Mapping[str, ArgumentSpec] = field(default_factory=dict)
    same_as: ActionName | None = None
    together_with: tuple[Self, ...] = ()
    ruled_out: str = ""
    refusal: str = ""
    blocked_by: str = ""

    @property
    def warnings(self) -> tuple[str, ...]:
        """What a person who orders the use must know about its chances."""
        return (f"This fix is not recommended. {self.ruled_out}",) if self.ruled_out else ()

    def set_values(self, values: Mapping[str, Argument]) -> Self:
        """Return the use with chosen values. Raises OutOfBounds with a sentence that helps to correct them."""
        return replace(self, arguments={**self.arguments, **values})


@dataclass(frozen=True, slots=True)
class CandidatePlan:
    """A use of an action with its plan, which a model can choose.

    Attributes:
        plan_with: Returns the plan for a value of each of the use's parameters. Raises OutOfBounds.
        together_with: The plans for the use's `together_with`.
    """

    use: FixCandidate
    plan: Plan
    plan_with: Callable[[Mapping[str, Argument]], Plan] | None = None
    together_with: tuple[CandidatePlan, ...] = ()

    @property
    def action(self) -> Action:
        return cast(Action, self.plan.action)

    @property
    def undoes_change(self) -> bool:
        """Whether the action returns its target to an earlier release, setting or file."""
        return get_action_kind(self.action).undoes_change


class PlatformAction[Use: FixCandidate, Fix, Target](ActionKind):
    """One action on one platform. `Use` is its type of candidate, the voters rate a `Fix`, and it runs on a `Target`.

    The classes are in `platforms/PLATFORM/actions/kinds/`. Each builds on the `base.py` of its platform and, if the
    action has a table in `actions.toml`, on its kind. `describe` and `build_undo` are inherited from `ActionKind`.
    """

    signal: ClassVar[Signal]
    """The kind of telemetry that the ratings are read from."""

    def list_candidates(self, component: ServiceName, telemetry: Observations) -> Sequence[Use]:
        """Return every use on a component or for its sake, besides the cures that defects list themselves."""
        return ()

    def select_for_cause(self, cause: Hypothesis, telemetry: Observations) -> Iterable[Use]:
        """Return the uses that the agents consider for a cause that has no cure."""
        uses = self.list_candidates(cause.service, telemetry)
        own = (use for use in uses if use.service == cause.service or self.frees_shared_resource)
        return [use for use in own if use.sign and cause.fault in use.addresses and not use.refusal]

    def select_for_order(self, action: Action, telemetry: Observations) -> Use | None:
        """Return the use that a person's order means, or None if this platform has nothing to say about the order.

        Raises:
            OutOfBounds: The order's arguments do not identify one use.
            FixRefused: The action has no use on the order's target.
        """
        return None

    def select_for_cure(self, defect: Defect, cure: DefectFix, telemetry: Observations) -> Use:
        """Return the use that carries out a defect's cure. Raises OutOfBounds with the reason if there is none."""
        cures = (cure,) if cure in defect.cures else ()
        return cast(Use, FixCandidate(service=defect.service, sign=defect.what, defect=defect, cures=cures))

    def find_candidate(self, defect: Defect, cure: DefectFix, telemetry: Observations) -> Fix | None:
        """Return what a defect's cure would act on, for the voters to rate. Return None if that is not found."""
        return None

    @abstractmethod
    def plan_fix(self, fix: Use, context: FixContext) -> Plan:
        """Create the action for a use, and return its plan from `build_plan`. Raises OutOfBounds."""

    @abstractmethod
    def list_harms(self, action: Action, fix: Use, telemetry: Observations) -> Iterable[str]:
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

    def rate_relief(self, fix: Fix, case: Case) -> Rating:
        """Rate whether the fix would help the services that alert. This is the communication agent's question."""
        from incident_commander.diagnosis.call_graph import build_call_graph  # Notifications must not load it.

        use = cast(FixCandidate, fix)  # A platform whose fixes have no `service` and `defect` overrides this.
        failing = {use.service, use.defect.service, *use.defect.affected} if use.defect else {use.service}
        graph = build_call_graph(case.observations)
        alerting = set(case.incident.services)
        dependents = {dependent for service in failing for dependent in graph.dependents(service)}
        if helped := sorted(alerting & (failing | dependents)):
            return Rating(SHOWN, f"Fixing {use.service} would help the users of {join_with_and(helped)}.")
        queues = (
            service
            for service in graph.callees.get(use.service, ())
            if case.observations.topology.kind_of(service) == "queue"
        )
        if waiting := sorted(alerting.intersection(queues)):
            return Rating(PLAUSIBLE, f"The messages in {join_with_and(waiting)} are waiting for {use.service}.")
        if not any(service in graph.callees or service in graph.callers for service in alerting):
            return Rating(
                PLAUSIBLE,
                f"The dependencies of the alerting services are unknown, so they may include {use.service}.",
            )
        return rate_without_evidence(f"None of the alerting services depends on {use.service}.")

    @abstractmethod
    def create_operation(self, action: Action, target: Target) -> RunningOperation:
        """Return the operation through which the executor runs the action and follows its progress."""

    @abstractmethod
    def build_checks(self, action: Action, fix: Use, context: FixContext) -> tuple[Check, ...]:
        """Return the checks that verify the action. The result is empty if nothing could show that it worked."""

    def build_plan(self, action: Action, fix: Use, context: FixContext) -> Plan:
        """Return the complete plan for a use and its action, with its undo, its checks and its warnings."""
        return context.catalogue.build_plan(
            action,
            self.describe_rationale(action, fix),
            addresses=context.fault,
            checks=self.build_checks(action, fix, context),
            cure=next(iter(fix.cures), None),
            warnings=(*fix.warnings, *self.list_harms(action, fix, context.telemetry)),
        )

    def describe_rationale(self, action: Action, fix: Use) -> str:
        """Return the rationale that the agents sign. A model's proposal and an order have their own."""
        return f"{self.spec.verb} {fix.service} ({self.spec.summary}). {fix.sign}"


AnyAction = PlatformAction[Any, Any, Any]
