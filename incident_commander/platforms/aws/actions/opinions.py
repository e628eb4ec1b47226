"""Holds the questions that four agents ask about the cure for a defect in an AWS account. Each has its own."""

from datetime import timedelta

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Cure, Defect
from incident_commander.core.texts.wording import format_aws_setting_value, join_with_and
from incident_commander.diagnosis.anomalies.deviations import find_significant_deviations
from incident_commander.diagnosis.call_graph import build_call_graph
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.agents.cures import (
    DOUBTFUL,
    MAX_DEFECT_AGE,
    PLAUSIBLE,
    SHOWN,
    find_cure_resource,
    find_cure_target,
    list_defects_with_impact,
)
from incident_commander.fixes.agents.preference import Rating

_MAX_CHANGE_DELAY = timedelta(minutes=10)
"""A change that was made more than this long after an incident began did not cause the incident."""
_SCALED_SETTINGS = {"ecs_service": "desiredCount", "lambda_function": "ReservedConcurrentExecutions"}
"""The setting that scaling out multiplies, for each kind of resource."""


def is_still_failing(defect: Defect, cure: Cure, case: Case) -> Rating:
    """Score whether the defect has symptoms that still continue. This is the detection agent's question."""
    failing = {defect.service, *defect.affected}
    alerting = set(case.incident.services)
    if failing.isdisjoint(alerting) and case.incident.began_at - defect.since > MAX_DEFECT_AGE:
        return Rating(DOUBTFUL, f"The problem in {defect.service} began more than a day before this incident.")
    deviations = [
        each for each in find_significant_deviations(case.observations) if each.series.service in failing | alerting
    ]
    if abnormal := sorted({each.series.service for each in deviations if each.harmful_now}):
        return Rating(SHOWN, f"The metrics of {join_with_and(abnormal)} are still abnormal.")
    if any(each.harmful for each in deviations) and not any(each.ongoing for each in deviations):
        return Rating(DOUBTFUL, f"The metrics of {join_with_and(sorted(failing | alerting))} have returned to normal.")
    return Rating(PLAUSIBLE, f"No metric shows the failure, but the defect is still there: {defect.what}")


def score_aws_recovery(defect: Defect, cure: Cure, case: Case) -> Rating:
    """Score whether the service would recover after the cure. This is the prediction agent's question."""
    telemetry = case.observations
    name = find_cure_target(cure, defect, telemetry)
    if cure.action in ("restore_setting", "rollback"):
        return _undoing_would_help(defect, cure, name, case)
    dependencies = set(build_call_graph(telemetry).dependencies(name)) - {defect.service, *defect.affected}
    for other in list_defects_with_impact(telemetry):
        if (
            other.service in dependencies
            and name in other.affected
            and case.incident.began_at - other.since <= MAX_DEFECT_AGE
        ):
            return Rating(DOUBTFUL, f"{name} would keep failing because of another defect: {other.what}")
    if cure.action == "restart":
        return Rating(SHOWN, f"New instances of {name} would start with its current configuration and secrets.")
    return Rating(PLAUSIBLE, f"{name} will stay at its limit until the limit is raised or the demand falls.")


def score_aws_fix_feasibility(defect: Defect, cure: Cure, case: Case) -> Rating:
    """Score whether the cure can be applied and would stay in place. This is the resolution agent's question."""
    telemetry = case.observations
    name = find_cure_target(cure, defect, telemetry)
    resource = find_cure_resource(cure, telemetry)
    if resource is not None and resource.is_missing:
        return Rating(0.0, f"{resource.name} no longer exists.")
    if cure.action == "rollback":
        return _rollback_takes_effect(defect, name, case)
    if resource is None or not resource.is_current:
        return Rating(PLAUSIBLE, f"Nothing is known that would prevent this change to {name}.")
    if cure.action == "restore_setting":
        return _stays_restored(cure, resource.settings.get(cure.setting, cure.current), resource.name, case)
    scaled_setting = _SCALED_SETTINGS.get(resource.kind, "")
    if cure.action in ("scale_out", "restart") and resource.value(scaled_setting) == "0":
        return Rating(0.0, f"This action would have no effect, because {scaled_setting} of {resource.name} is 0.")
    return Rating(SHOWN, f"The current state of {resource.name} allows this action.")


def score_aws_alert_relief(defect: Defect, cure: Cure, case: Case) -> Rating:
    """Score whether the cure would help the services that alert. This is the communication agent's question."""
    name = find_cure_target(cure, defect, case.observations)
    return score_alert_relief(name, {name, defect.service, *defect.affected}, case)


def score_alert_relief(name: ServiceName, failing: set[ServiceName], case: Case) -> Rating:
    """Score whether the alerting services are among, or depend on, the `failing` ones that a fix of `name` helps."""
    graph = build_call_graph(case.observations)
    alerting = set(case.incident.services)
    dependents = {dependent for service in failing for dependent in graph.dependents(service)}
    if helped := sorted(alerting & (failing | dependents)):
        return Rating(SHOWN, f"Fixing {name} would help the users of {join_with_and(helped)}.")
    queues = (each for each in graph.callees.get(name, ()) if case.observations.topology.kind_of(each) == "queue")
    if waiting := sorted(alerting.intersection(queues)):
        return Rating(PLAUSIBLE, f"The messages in {join_with_and(waiting)} are waiting for {name}.")
    if not any(each in graph.callees or each in graph.callers for each in alerting):
        return Rating(PLAUSIBLE, f"The dependencies of the alerting services are unknown, so they may include {name}.")
    return Rating(DOUBTFUL, f"None of the alerting services depends on {name}.")


def _undoing_would_help(defect: Defect, cure: Cure, name: str, case: Case) -> Rating:
    if defect.since - case.incident.began_at > _MAX_CHANGE_DELAY:
        return Rating(
            DOUBTFUL, f"The incident began before the change to {name}, so undoing the change would not end it."
        )
    if cure.action == "rollback":
        return Rating(SHOWN, f"The release of {name} before deployment {defect.rollout} did not have this defect.")
    return Rating(
        SHOWN, f"{name} should recover once {cure.setting} is {format_aws_setting_value(cure.previous)} again."
    )


def _rollback_takes_effect(defect: Defect, name: str, case: Case) -> Rating:
    deploys = (each for each in case.observations.changes if each.kind == "deploy" and each.service == name)
    newest = max(deploys, key=lambda each: each.at, default=None)
    if newest is not None and newest.reference != defect.rollout and newest.at - defect.since > _MAX_CHANGE_DELAY:
        return Rating(DOUBTFUL, f"A rollback of {name} would undo the later deployment {newest.reference} instead.")
    return Rating(SHOWN, f"Deployment {defect.rollout} of {name} introduced the defect, and it can be undone.")


def _stays_restored(cure: Cure, value: str, name: str, case: Case) -> Rating:
    if value != cure.current:
        return Rating(
            0.0, f"{cure.setting} of {name} has been changed again, and is now {format_aws_setting_value(value)}."
        )
    scaled = cure.resource.rpartition(":")[2] if cure.setting == "desiredCount" and cure.previous.isdecimal() else ""
    for target in (each for state in case.observations.accounts for each in state.of("scalable_target")):
        maximum = target.value("MaxCapacity")
        if scaled == target.name and maximum.isdecimal() and int(maximum) < int(cure.previous):
            return Rating(DOUBTFUL, f"Auto scaling would reduce {name} to its maximum of {maximum} tasks again.")
    return Rating(
        SHOWN, f"{cure.setting} of {name} is still {format_aws_setting_value(value)}, and restoring it can be undone."
    )
