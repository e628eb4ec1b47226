"""Checks for autoscalers that cannot add the replicas that the load requires."""

from collections.abc import Iterator

from incident_commander.core.kubernetes import Autoscaler, StatusCondition
from incident_commander.core.kubernetes.apps import App
from incident_commander.core.texts.wording import format_count
from incident_commander.diagnosis.defects.detected import LATENT, POSSIBLE, DetectedDefect

from ..kubectl import format_object_command, format_patch_command
from ..output import quote_message
from ..view import InspectedCluster

_SUGGESTED_GROWTH_FACTOR = 2
"""The factor by which the suggested command raises maxReplicas. The autoscaler does not say how many it needs."""


def limited_autoscaler(cluster: InspectedCluster) -> Iterator[DetectedDefect]:
    """Find autoscalers that are at their maximum, or that cannot read their metric."""
    for scaler in cluster.state.of(Autoscaler):
        app = cluster.apps_inside(scaler.namespace).get(scaler.spec.scale_target_ref.name)
        if app is None:
            continue
        inactive = scaler.status.condition("ScalingActive", "False")
        limited = scaler.status.condition("ScalingLimited", "True")
        if inactive and inactive.reason != "ScalingDisabled":
            yield _without_metric(scaler, app, inactive, cluster)
        elif limited and limited.reason == "TooManyReplicas":
            yield _at_maximum(scaler, app, limited)


def _without_metric(
    scaler: Autoscaler, app: App, condition: StatusCondition, cluster: InspectedCluster
) -> DetectedDefect:
    what = (
        f"The autoscaler of {app.name} cannot scale, because it cannot read its metric: "
        f"{quote_message(condition.message)}."
    )
    fix = f"Check that the metrics API works, and that the containers of {app.name} have resource requests."
    return DetectedDefect(
        app=app,
        fault="bad_config",
        title=f"the autoscaler of {app.name} cannot read its metric",
        what=what,
        fix=fix,
        command=format_object_command(scaler, "describe"),
        since=condition.last_transition_time or scaler.created,
        certainty=POSSIBLE if app.service in cluster.alerting else LATENT,
        about=scaler,
    )


def _at_maximum(scaler: Autoscaler, app: App, condition: StatusCondition) -> DetectedDefect:
    max_replicas = scaler.spec.max_replicas
    what = (
        f"The autoscaler (HPA) of {app.name} is at its maximum of {format_count(max_replicas, 'replica')}, and the "
        "load requires more."
    )
    fix = f"Raise maxReplicas of the autoscaler {scaler.name}, or reduce the load on {app.name}."
    command = format_patch_command(scaler, {"spec": {"maxReplicas": _SUGGESTED_GROWTH_FACTOR * max_replicas}})
    return DetectedDefect(
        app=app,
        fault="overload",
        title=f"{app.name} needs more replicas than its autoscaler allows",
        what=what,
        fix=fix,
        command=command,
        since=condition.last_transition_time or scaler.created,
        certainty=POSSIBLE,
        about=scaler,
        is_symptom=True,
    )
