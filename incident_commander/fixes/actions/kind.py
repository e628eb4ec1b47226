"""Defines what general code can ask about an action, so that it never has to compare the action's name."""

from collections.abc import Callable, Sized
from typing import TYPE_CHECKING, ClassVar, Literal, cast

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Defect, DefectFix, FaultKind, Hypothesis
from incident_commander.core.fixes.action_classes import ActionClass, find_action_class
from incident_commander.core.fixes.action_names import GENERAL_ACTIONS
from incident_commander.core.fixes.plan import Action, ActionName, Argument, Plan
from incident_commander.core.telemetry import Observations
from incident_commander.core.texts.wording import format_duration, format_identifier, format_probability

from ..agents.preference import Rating
from ..catalogue import ActionSpec, Catalogue, load_catalogue

if TYPE_CHECKING:
    from incident_commander.diagnosis.root_cause.lead_rules.volumes import Filler

    from ..agents.prediction.loads import ResourceLoad
    from ..agents.prediction.outlook import Outlook


class ActionKind(ActionClass):
    """What an action is on every platform. The defaults describe an action that the voters know only by its entry.

    Class attributes:
        entry: The action's entry in the catalogue. Only an action without a table in `actions.toml` has one.
        reverse_verb: The `direction` or `mode` with which the action undoes itself, and the verb for that.
        undoes_change: It returns its target to an earlier release, setting or file.
        undoes_release: The change that it undoes is a deployment, which `get_undone_release` identifies.
        restarts_processes: It ends the target's processes, and starts them again with the same configuration.
        adds_instances: It starts more instances like the present ones.
        resizes_service: It changes a service's number of instances or its pool, which a machine does not have.
        enlarges: The resource that it gives more room, so that it cannot help while that resource has plenty.
        adds_load: The target sends more work to its dependencies afterwards.
        removes_trigger: It removes what led to a fault, so it helps whatever the kind of fault is.
        names_setting: Its arguments name an AWS resource and one of the settings in `settings.toml`.
        changes_configuration: A deployment tool can undo its result.
        counts_as_release: The action and its undo appear as releases, which a later rollback could undo.
        needs_defect: It is proposed only for a defect, because metrics cannot show that it is needed.
        has_own_terms: An admin says for each use what it fixes and how it is undone, so its entry does not.
        frees_shared_resource: It frees something that all services on a host use, such as a disk. The diagnosis
            attributes such a fault to the host, while the action's target is a service on it.
    """

    entry: ClassVar[ActionSpec]
    reverse_verb: ClassVar[dict[Argument, str]] = {}
    undoes_change: ClassVar[bool] = False
    undoes_release: ClassVar[bool] = False
    restarts_processes: ClassVar[bool] = False
    adds_instances: ClassVar[bool] = False
    resizes_service: ClassVar[bool] = False
    enlarges: ClassVar[Literal["pool", "disk"] | None] = None
    adds_load: ClassVar[bool] = False
    removes_trigger: ClassVar[bool] = False
    names_setting: ClassVar[bool] = False
    changes_configuration: ClassVar[bool] = False
    counts_as_release: ClassVar[bool] = False
    needs_defect: ClassVar[bool] = False
    has_own_terms: ClassVar[bool] = False
    frees_shared_resource: ClassVar[bool] = False

    @property
    def spec(self) -> ActionSpec:
        """The action's entry in the built-in catalogue."""
        return load_catalogue()[self.name]

    @property
    def replaces_instances(self) -> bool:
        """Whether other processes take the place of the present ones, which interrupts the target."""
        return self.restarts_processes

    @property
    def restores_value(self) -> bool:
        """Whether it puts back a setting or a file whose earlier value was read from the target's own system."""
        return self.undoes_change and not self.undoes_release

    @property
    def needs_own_approval(self) -> bool:
        """Whether a person must see each use of the action, so that no approval can cover later uses."""
        return self.has_fixed_steps or self.has_own_terms or self.spec.cure_only or self.spec.opt_in

    def acts_at_cause(self, action: Action, cause: Hypothesis) -> bool:
        """Return whether the action applies to the component that a cause blames."""
        is_on_faulty_host = cause.defect is not None and cause.defect.host in action.host_names
        return action.target == cause.service or (is_on_faulty_host and self.frees_shared_resource)

    def stops_fault(self, fault: FaultKind | None) -> bool:
        """Return whether the action keeps a fault from its target and from the services behind it."""
        return False

    def is_last_resort(self, fault: FaultKind) -> bool:
        """Return whether the other actions that address a fault should be tried first."""
        return False

    def is_completed_by(self, action: Action, other: Action) -> bool:
        """Return whether the action only ends a cause, and another cure of the same defect repairs the damage."""
        return False

    def explain_unsuitable(self, target: ServiceName, filler: Filler | None, telemetry: Observations) -> str:
        """Explain why the action cannot help a target, whose disk `filler` may fill. It is empty if it can help."""
        machines = {machine.name for machine in telemetry.topology.machines}
        is_machine = target in machines.union(host.component for host in telemetry.hosts)
        return f"{target} is a whole machine, not a service." if self.resizes_service and is_machine else ""

    def explain_unknown_requirement(self, target: ServiceName, telemetry: Observations) -> str:
        """Name what the action needs and a target is not known to have, or return an empty string."""
        return ""

    def describe_ruled_out(self, target: ServiceName, reason: str) -> str:
        """Say that the action was ruled out for a target, followed by the reason."""
        return f"{self.spec.noun} was ruled out. {reason}"

    def is_mild(self, action: Action, telemetry: Observations) -> bool:
        """Return whether this use of the action can do little harm, so that a model's proposal needs less evidence."""
        return False

    def list_faults_worth_restart(self, action: Action) -> tuple[FaultKind, ...] | None:
        """Return the faults that justify interrupting the target, or None if the action does not interrupt it."""
        return self.spec.addresses if self.replaces_instances else None

    def describe(self, action: Action) -> str:
        arguments, verb = dict(action.arguments), self.spec.verb
        for name in ("direction", "mode"):
            verb = self.reverse_verb.get(arguments.pop(name, ""), verb)
        given = ", ".join(_describe_argument(name, value) for name, value in sorted(arguments.items()))
        return f"{verb} {action.target}" + (f" ({given})" if given else "")

    def describe_details(self, action: Action, plan: Plan) -> str:
        """Return the sentences that follow the catalogue's description in the reason for a plan."""
        return f"The resource is {plan.cure.resource}." if plan.cure else ""

    def describe_disruption(self, target: str, host_names: tuple[str, ...] = ()) -> str:
        """Describe the disruption that the action causes while it runs. Return an empty string if it causes none."""
        spec = self.spec
        loses = "be down" if spec.disturbs == 1 else f"lose {format_probability(spec.disturbs)} of its capacity"
        return f"{target} may {loses} for about {format_duration(spec.takes_seconds)}." if spec.disturbs else ""

    def describe_side_effect(self, action: Action, telemetry: Observations) -> str:
        """Return a sentence about what else the action is known to change in its target, or an empty string."""
        return ""

    def describe_mere_delay(self, fault: FaultKind) -> str:
        """Return a sentence if the action only delays the failure that a fault leads to, or else an empty string."""
        return ""

    def explain_outdated(self, action: Action, telemetry: Observations) -> str:
        """Return why an action that waits for approval no longer fits its target, or an empty string if it does."""
        return ""

    def find_unnamed_loss(self, ordered: Action, resolved: Action) -> dict[str, Argument]:
        """If an order would destroy a file or a process that it does not name, return the arguments that name it."""
        return {}

    def build_action(
        self, target: ServiceName, defect: Defect | None, cure: DefectFix | None, catalogue: Catalogue
    ) -> Action:
        """Create the action with the arguments that a defect or its cure calls for. Raises OutOfBounds."""
        return catalogue.action(self.name, target)

    def build_undo(self, action: Action, catalogue: Catalogue) -> Action | None:
        """Return the action that undoes this one. It is called only if the catalogue says that it is reversible."""
        return catalogue.reverse_arguments(action)

    def get_undone_release(self, action: Action) -> str | None:
        """Return the reference of the deployment that the action undoes, or None if it undoes none."""
        return None

    def suits_filler(self, filler: Filler | None) -> bool:
        """Return whether the action is appropriate for the kind of data that is filling a volume."""
        return True

    def rate_data_protection(self, target: ServiceName, compromised: dict[ServiceName, float]) -> Rating | None:
        """Rate how the action protects customer data, given how surely each service's credentials are misused."""
        return None

    def predict_direct_benefit(self, action: Action, outlook: Outlook) -> Rating | None:
        """Return the action's benefit if it targets a fault other than an exhausted resource, or else None."""
        return None

    def predict_utilisation(self, action: Action, load: ResourceLoad, outlook: Outlook) -> float:
        """Return the expected utilisation of a resource after the action."""
        return load.now


def get_action_kind(action: Action) -> ActionKind:
    """Return the class of an action."""
    return get_named_kind(action.name, action.hosts)


def get_named_kind(name: ActionName, hosts: Sized = ()) -> ActionKind:
    """Return the class of the action with a name. If the action names `hosts`, this is its class on hosts."""
    return cast("ActionKind", find_action_class(name, hosts))


def select_action_names(is_wanted: Callable[[ActionKind], bool]) -> tuple[ActionName, ...]:
    """Return the general actions that have a property, in the order of the catalogue."""
    return tuple(name for name in GENERAL_ACTIONS if is_wanted(get_named_kind(name)))


def _describe_argument(name: str, value: object) -> str:
    match name, value:
        case "reference", _:
            return f"deployment {value}"
        case "factor", int() | float() as factor:
            return f"by a factor of {factor:g}"
        case "admit", int() | float() as admitted:
            return f"accept {100 * admitted:g}% of requests"
        case "per_second", int() | float() as rate:
            return f"{rate:g} messages per second"
    return f"{format_identifier(name)} {value}"
