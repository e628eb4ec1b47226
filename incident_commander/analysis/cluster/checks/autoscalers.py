"""Checks for autoscalers that cannot add the replicas that the load requires."""

from collections.abc import Iterator

from ....domain.cluster import Autoscaler
from ....domain.texts.wording import counted
from ...defects.finding import LATENT, POSSIBLE, Finding
from ..kubectl import on, patch
from ..output import quote
from ..view import Cluster


def limited_autoscaler(cluster: Cluster) -> Iterator[Finding]:
    """Find autoscalers that are at their maximum, or that cannot read their metric."""
    for scaler in cluster.state.of(Autoscaler):
        app = cluster.apps_inside(scaler.namespace).get(scaler.spec.scale_target_ref.name)
        limited = scaler.status.condition("ScalingLimited", "True")
        blind = scaler.status.condition("ScalingActive", "False")
        if app is None:
            continue
        if blind and blind.reason != "ScalingDisabled":
            what = (
                f"The autoscaler of {app.name} cannot scale, because it cannot read its metric: {quote(blind.message)}."
            )
            fix = f"Check that the metrics API works, and that the containers of {app.name} have resource requests."
            since = blind.last_transition_time or scaler.created
            certainty = POSSIBLE if app.service in cluster.alerting else LATENT
            yield Finding(app, "bad_config", what, fix, on(scaler, "describe"), since, certainty, about=scaler)
        elif limited and limited.reason == "TooManyReplicas":
            most = scaler.spec.max_replicas
            what = (
                f"The autoscaler (HPA) of {app.name} is at its maximum of {counted(most, 'replica')}, and the load "
                "requires more."
            )
            fix = f"Raise maxReplicas of the autoscaler {scaler.name}, or reduce the load on {app.name}."
            command = patch(scaler, {"spec": {"maxReplicas": 2 * most}})
            since = limited.last_transition_time or scaler.created
            yield Finding(app, "overload", what, fix, command, since, POSSIBLE, about=scaler, is_symptom=True)
