"""Defines the actions of `actions.toml`. They are the same on every platform, for plugins and in the demo."""

from typing import TYPE_CHECKING, ClassVar

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Defect, DefectFix, FaultKind
from incident_commander.core.fixes.plan import Action, Argument, Plan
from incident_commander.core.fixes.runbooks import RunbookTerms, format_parameter_value, parse_parameter_values
from incident_commander.core.telemetry import Observations, is_summary_reference
from incident_commander.core.texts.wording import (
    format_aws_setting_value,
    format_identifier,
    join_sentences,
    join_with_and,
)

from ..agents.preference import Rating
from ..catalogue import Catalogue
from ..settings import list_changeable_settings
from .kind import ActionKind
from .statefulness import is_data_store, is_known_stateless

if TYPE_CHECKING:
    from incident_commander.diagnosis.root_cause.lead_rules.volumes import Filler

    from ..agents.prediction.loads import ResourceLoad
    from ..agents.prediction.outlook import Outlook

MORE_MEMORY = 2.0
"""The factor by which a plan raises a memory limit.

The factor is a constant, because an OOM kill does not show how much memory the container needed.
"""
TOO_SMALL: tuple[FaultKind, ...] = ("out_of_memory", "memory_leak", "overload")
"""The faults that a larger instance class ends. Moving to it restarts a data store."""
LOAD_FAULTS: tuple[FaultKind, ...] = ("overload", "connection_pool_exhaustion", "queue_backlog")
"""The kinds of fault that increased traffic can cause."""
RESTART_SUCCESS_PROBABILITY = 0.7
"""The probability that a restart fixes high CPU usage or a full pool.

A restart ends a runaway loop or a leak, but does not reduce the resources that each request needs.
"""
_RETRY_STORM_LOAD_FACTOR = 0.75
"""The factor by which added capacity changes a resource's utilisation when most requests are retries."""
_DEFAULT_SCALING_FACTOR = 2.0
"""The factor by which an action is assumed to multiply a capacity if its arguments do not say."""
_MIN_SCALING_FACTOR = 0.1
"""The lower bound of that factor, which prevents a division by zero."""
_DEFAULT_ADMITTED_SHARE = 0.7
"""The share of requests that a rate limit is assumed to admit if its arguments do not say."""


class RollbackKind(ActionKind):
    name = "rollback"
    removes_cause = True
    reverse_verb: ClassVar[dict[Argument, str]] = {"forward": "Roll forward"}
    undoes_change = True
    undoes_release = True
    removes_trigger = True
    changes_configuration = True

    def describe(self, action: Action) -> str:
        if earlier := action.earlier_release:
            return f"{self.spec.verb} {action.target}" + (f" to {earlier.name}" if earlier.name else "")
        reference = str(action.arguments.get("reference", ""))
        # A reference often repeats the name of its service, as in `checkout 1.1`.
        release = f'"{reference}"' if is_summary_reference(reference) else reference.removeprefix(f"{action.target} ")
        if not release:
            return super().describe(action.updated({"arguments": {"direction": action.arguments.get("direction", "")}}))
        verb = "Roll forward to" if action.arguments.get("direction") == "forward" else self.spec.verb
        return f"{verb} release {release} of {action.target}"

    def build_action(
        self, target: ServiceName, defect: Defect | None, cure: DefectFix | None, catalogue: Catalogue
    ) -> Action:
        return catalogue.action(self.name, target, {"reference": defect.rollout if defect else ""})

    def get_undone_release(self, action: Action) -> str:
        return str(action.arguments.get("reference"))

    def predict_direct_benefit(self, action: Action, outlook: Outlook) -> Rating | None:
        target, release = action.target, self.get_undone_release(action)
        if certainty := outlook.bad_releases.get(f"{target} {release}"):
            return Rating(certainty, f"A rollback replaces the new instances of {target}, which cause the problem.")
        if target in outlook.stopped and outlook.was_changed_just_before(target, release):
            return Rating(outlook.stopped[target], f"A rollback undoes the change after which {target} stopped.")
        return None

    def predict_utilisation(self, action: Action, load: ResourceLoad, outlook: Outlook) -> float:
        undoes_cause = outlook.was_changed_just_before(action.target, self.get_undone_release(action))
        return load.usual if undoes_cause else load.now


class RestartKind(ActionKind):
    name = "restart"
    restarts_processes = True

    def is_last_resort(self, fault: FaultKind) -> bool:
        return fault in (*LOAD_FAULTS, "node_failure", "cache_failure")  # The cause is usually outside the process.

    def describe_ruled_out(self, target: ServiceName, reason: str) -> str:
        return f"A restart of {target} was ruled out. {reason}"

    def is_mild(self, action: Action, telemetry: Observations) -> bool:
        return is_known_stateless(action.target, telemetry)

    def describe_side_effect(self, action: Action, telemetry: Observations) -> str:
        return "Data that is held only in memory is lost." if is_data_store(action.target, telemetry) else ""

    def predict_direct_benefit(self, action: Action, outlook: Outlook) -> Rating | None:
        return _rate_starting_again(action.target, outlook)

    def predict_utilisation(self, action: Action, load: ResourceLoad, outlook: Outlook) -> float:
        if load.fault not in ("overload", "connection_pool_exhaustion"):
            return load.usual
        needed_for_traffic = load.usual * outlook.traffic_growth.get(action.target, 1.0)
        return load.now - RESTART_SUCCESS_PROBABILITY * max(0.0, load.now - needed_for_traffic)


class ScaleOutKind(ActionKind):
    name = "scale_out"
    resizes_service = True
    adds_instances = True
    adds_load = True
    changes_configuration = True

    def is_mild(self, action: Action, telemetry: Observations) -> bool:
        adds_capacity = _get_number(action, "factor", _DEFAULT_SCALING_FACTOR) > 1
        return adds_capacity and not is_data_store(action.target, telemetry)

    def predict_utilisation(self, action: Action, load: ResourceLoad, outlook: Outlook) -> float:
        if action.target in outlook.in_retry_storm:
            return load.now * _RETRY_STORM_LOAD_FACTOR
        return _divide_by_factor(load.now, action)


class FailoverKind(ActionKind):
    name = "failover"

    @property
    def replaces_instances(self) -> bool:
        return True

    def is_last_resort(self, fault: FaultKind) -> bool:
        return fault == "disk_full"  # The standby would fill up too.

    def explain_unknown_requirement(self, target: ServiceName, telemetry: Observations) -> str:
        is_unknown = telemetry.topology.established().kind_of(target) == "unknown"
        return f"No standby of {target} is known." if is_unknown else ""

    def predict_direct_benefit(self, action: Action, outlook: Outlook) -> Rating | None:
        target = action.target
        if target in outlook.stalled and target not in outlook.stopped:
            return Rating(outlook.stalled[target], f"The standby of {target} is not affected by the slowdown.")
        return _rate_starting_again(target, outlook)

    def predict_utilisation(self, action: Action, load: ResourceLoad, outlook: Outlook) -> float:
        return load.usual


class RaisePoolKind(ActionKind):
    name = "raise_pool"
    enlarges = "pool"
    resizes_service = True
    adds_load = True
    changes_configuration = True

    def predict_utilisation(self, action: Action, load: ResourceLoad, outlook: Outlook) -> float:
        return _divide_by_factor(load.now, action)


class RateLimitKind(ActionKind):
    name = "rate_limit"
    changes_configuration = True

    def predict_utilisation(self, action: Action, load: ResourceLoad, outlook: Outlook) -> float:
        if action.target in outlook.in_retry_storm:
            return load.usual
        return load.now * _get_number(action, "admit", _DEFAULT_ADMITTED_SHARE)


class BlockSourcesKind(ActionKind):
    name = "block_sources"
    reverse_verb: ClassVar[dict[Argument, str]] = {"lift": "Unblock the sources at"}
    removes_trigger = True
    changes_configuration = True

    def stops_fault(self, fault: FaultKind | None) -> bool:
        return fault == "attack_traffic"

    def predict_direct_benefit(self, action: Action, outlook: Outlook) -> Rating:
        protected = outlook.find_reachable_services(action.target)
        attacks = [(strength, service) for service, strength in outlook.attacked.items() if service in protected]
        if not attacks:
            return Rating(0.0, f"There is no attack on {action.target} or on the services behind it.")
        strength, service = max(attacks)
        return Rating(strength, f"With the attack blocked, {service} would serve only real customers.")


class FreeStorageKind(ActionKind):
    name = "free_storage"

    def suits_filler(self, filler: Filler | None) -> bool:
        return filler == "temporary"

    def predict_utilisation(self, action: Action, load: ResourceLoad, outlook: Outlook) -> float:
        return load.usual


class GrowStorageKind(ActionKind):
    name = "grow_storage"
    enlarges = "disk"
    changes_configuration = True

    def explain_unsuitable(self, target: ServiceName, filler: Filler | None, telemetry: Observations) -> str:
        reason = f"Logs or temporary files are filling the disk of {target}, and they would fill a larger one too."
        return reason if filler in ("logs", "temporary") else ""

    def describe_side_effect(self, action: Action, telemetry: Observations) -> str:
        resources = (resource for account in telemetry.accounts for resource in account.resources)
        own = (resource.settings for resource in resources if resource.service == action.target)
        if any("gp2" in (settings.get("StorageType"), settings.get("VolumeType")) for settings in own):
            return "Each added GiB of gp2 storage also adds 3 baseline IOPS, which refill its burst credits too."
        return ""

    def suits_filler(self, filler: Filler | None) -> bool:
        return filler != "temporary"  # Temporary files are better deleted.

    def predict_utilisation(self, action: Action, load: ResourceLoad, outlook: Outlook) -> float:
        return _divide_by_factor(load.now, action)


class RevokeCredentialsKind(ActionKind):
    name = "revoke_credentials"
    removes_trigger = True

    def rate_data_protection(self, target: ServiceName, compromised: dict[ServiceName, float]) -> Rating:
        reason = f"Customer data is at risk, because the credentials of {target} are being misused."
        return Rating(compromised.get(target, 0.0), reason)

    def predict_direct_benefit(self, action: Action, outlook: Outlook) -> Rating:
        target = action.target
        if target not in outlook.compromised:
            return Rating(0.0, f"There is no sign that the credentials of {target} are misused.")
        return Rating(outlook.compromised[target], f"Revoking the credentials of {target} would stop their misuse.")


class RedriveKind(ActionKind):
    name = "redrive"


class PauseKind(ActionKind):
    name = "pause"
    reverse_verb: ClassVar[dict[Argument, str]] = {"resume": "Resume the trigger of"}
    changes_configuration = True


class RunbookKind(ActionKind):
    name = "runbook"
    has_own_terms = True

    def describe(self, action: Action) -> str:
        if "name" not in action.arguments:
            return super().describe(action)
        given = parse_parameter_values(action.arguments.get("parameters"))
        named = [f"{format_identifier(name)} {format_parameter_value(name, value)}" for name, value in given.items()]
        values = f" with {join_with_and(named)}" if named else ""
        return f"Run the runbook {action.arguments['name']} of {action.target}{values}"

    def describe_details(self, action: Action, plan: Plan) -> str:
        return ""

    def build_undo(self, action: Action, catalogue: Catalogue) -> Action | None:
        if action.runbook is None or not action.runbook.undo:
            return None
        given = {"name": action.runbook.undo, "parameters": action.runbook.undo_parameters}
        undo = catalogue.action(self.name, action.target, {key: value for key, value in given.items() if value})
        return undo.updated({"runbook": RunbookTerms(), "listed_as": action.listed_as})


class CordonKind(ActionKind):
    name = "cordon"
    reverse_verb: ClassVar[dict[Argument, str]] = {"uncordon": "Uncordon a node of"}


class RaiseMemoryKind(ActionKind):
    name = "raise_memory"
    removes_trigger = True
    changes_configuration = True
    counts_as_release = True
    needs_defect = True

    def describe_mere_delay(self, fault: FaultKind) -> str:
        return "That only delays the next OOM kill." if fault == "memory_leak" else ""

    def build_action(
        self, target: ServiceName, defect: Defect | None, cure: DefectFix | None, catalogue: Catalogue
    ) -> Action:
        return catalogue.action(self.name, target, {"factor": MORE_MEMORY})


class ChangeObjectKind(ActionKind):
    name = "change_object"
    removes_cause = True
    sets_cluster_field = True
    removes_trigger = True
    changes_configuration = True
    counts_as_release = True
    needs_defect = True
    has_fixed_steps = True

    def describe(self, action: Action) -> str:
        arguments = action.arguments
        if not arguments:
            return super().describe(action)
        field = str(arguments["path"]).removeprefix("spec.template.").removeprefix("spec.")
        present = f" from {arguments['current']}" if "current" in arguments else ""
        return f"Change {field} of {arguments['resource']}{present} to {arguments['value']}"

    def describe_details(self, action: Action, plan: Plan) -> str:
        return ""  # The description names the object.

    def build_undo(self, action: Action, catalogue: Catalogue) -> Action | None:
        arguments = action.arguments
        if "current" not in arguments:
            return None
        swapped = {"value": arguments["current"], "current": arguments["value"]}
        return action.updated({"arguments": arguments | swapped})


class RestoreSettingKind(ActionKind):
    name = "restore_setting"
    removes_cause = True
    undoes_change = True
    reverts_setting = True
    names_setting = True
    changes_configuration = True

    def is_completed_by(self, action: Action, other: Action) -> bool:
        return other.name == action.name and other.arguments["resource"] == action.arguments["resource"]

    def describe(self, action: Action) -> str:
        arguments = action.arguments
        if not arguments:
            return super().describe(action)
        previous, current = (format_aws_setting_value(str(arguments[name])) for name in ("previous", "current"))
        if arguments["mode"] == "revert":
            return f"Change {arguments['setting']} of {action.target} back from {previous} to {current}"
        return f"Restore {arguments['setting']} of {action.target} from {current} to {previous}"

    def describe_details(self, action: Action, plan: Plan) -> str:
        return join_sentences(_explain_number(action), super().describe_details(action, plan))

    def build_action(
        self, target: ServiceName, defect: Defect | None, cure: DefectFix | None, catalogue: Catalogue
    ) -> Action:
        return (
            catalogue.build_restore_action(target, cure)
            if cure
            else super().build_action(target, defect, cure, catalogue)
        )


class ChangeResourceKind(ActionKind):
    name = "change_resource"
    names_setting = True
    has_fixed_steps = True
    changes_configuration = True
    needs_defect = True

    def is_completed_by(self, action: Action, other: Action) -> bool:
        return other.name == action.name and other.arguments["resource"] == action.arguments["resource"]

    def list_faults_worth_restart(self, action: Action) -> tuple[FaultKind, ...] | None:
        settings = list_changeable_settings(str(action.arguments.get("setting", "")))
        return TOO_SMALL if any(setting.rules.is_size for setting in settings) else None

    def describe(self, action: Action) -> str:
        arguments = action.arguments
        if "current" not in arguments:
            return super().describe(action)
        value, current = (format_aws_setting_value(str(arguments[name])) for name in ("value", "current"))
        if arguments["mode"] == "revert":
            return f"Change {arguments['setting']} of {action.target} back from {value} to {current}"
        return f"Change {arguments['setting']} of {action.target} from {current} to {value}"

    def describe_details(self, action: Action, plan: Plan) -> str:
        return join_sentences(_explain_number(action), super().describe_details(action, plan))

    def build_action(
        self, target: ServiceName, defect: Defect | None, cure: DefectFix | None, catalogue: Catalogue
    ) -> Action:
        if cure is None:
            return super().build_action(target, defect, cure, catalogue)
        arguments = cure.model_dump(include={"resource", "setting", "current"})
        return catalogue.action(self.name, target, arguments | {"value": cure.previous})


class RestoreFileKind(ActionKind):
    name = "restore_file"
    removes_cause = True
    undoes_change = True


def _rate_starting_again(target: ServiceName, outlook: Outlook) -> Rating | None:
    if target not in outlook.stopped:
        return None
    return Rating(outlook.stopped[target], f"This action would bring {target} back up.")


def _divide_by_factor(utilisation: float, action: Action) -> float:
    return utilisation / max(_get_number(action, "factor", _DEFAULT_SCALING_FACTOR), _MIN_SCALING_FACTOR)


def _get_number(action: Action, name: str, default: float) -> float:
    value = action.arguments.get(name, default)
    return default if isinstance(value, str) else float(value)


def _explain_number(action: Action) -> str:
    """Say what the numeric setting of an action measures, unless its name has several meanings."""
    name = str(action.arguments.get("setting", ""))
    meanings = {one.rules.what.partition(" (")[0] for one in list_changeable_settings(name) if one.rules.range}
    return f"{name} is {meanings.pop()}." if len(meanings) == 1 else ""
