"""Reads why Karpenter, Cluster Autoscaler or Fargate does not provide a node for a pending pod."""

import re
from dataclasses import replace
from datetime import timedelta

from incident_commander.core.kubernetes import KubernetesEvent, Node
from incident_commander.core.kubernetes.failing_pods import FailingPods
from incident_commander.core.texts.wording import format_duration
from incident_commander.diagnosis.defects.detected import LATENT, PROBABLE, DetectedDefect, build_pod_defect

from ..kubectl import format_kubectl, format_object_command
from ..node_agents import describe_node_reports
from ..output import quote_full_message
from ..view import InspectedCluster

MAX_NEW_NODE_TIME = timedelta(minutes=5)
"""How long it may take to add a node."""
SCALING_UP = ("TriggeredScaleUp", "Nominated")
"""The event reasons that Cluster Autoscaler and Karpenter use to announce a new node for a pod."""
_AT_LIMIT = re.compile(
    r"exceed limits for (nodepool|provisioner)|limits? (have been )?(exceeded|exhausted)|exceeded quota:"
    r"|max [\w, ]+ reached"
)
_NOT_THE_POD = re.compile(
    r"backoff after failed|not ready for scale-up|no (dynamic )?nodepools found|nodepool requirements filtered out"
    r"|quota|capacity\b(?!-)",
    re.IGNORECASE,
)
_POOL = re.compile(r"(?:limits|exhausted) for nodepool\W{1,3}(?:NodePool=)?([\w.-]+)")
_NODE = re.compile(r"\bnode/([\w.-]+)")
_LAUNCH_FAILED = ("ScaleUpFailed", "FailedToScaleUpGroup", "ScaleUpTimedOut")
_OVERHEAD = re.compile(r"daemonset overhead=\{[^}]*\}, ")


def explain_fargate_wait(failing: FailingPods, cluster: InspectedCluster) -> DetectedDefect:
    """Explain a pod that is waiting for Fargate. It is a defect only if Fargate reports a failure or takes too long."""
    app = failing.app
    waited = cluster.now - failing.pod.created
    fix = f"Check the Fargate profile that selects {app.name}, including its subnets and its pod execution role."
    command = format_object_command(failing.pod, "describe")
    if message := failing.warning("FailedScheduling"):
        what = f"Fargate cannot start the pods of {app.name}: {quote_full_message(message)}."
        fix = f"Change {app.name} so that Fargate supports it, or run it on EC2." if "not supported" in message else fix
        return build_pod_defect(
            failing,
            fault="unschedulable",
            title=f"Fargate cannot start the pods of {app.name}",
            what=what,
            fix=fix,
            command=command,
            aspect=lambda pods: pods.spec,
        )
    what = f"A pod of {app.name} has been waiting for Fargate for {format_duration(waited.total_seconds())}."
    return build_pod_defect(
        failing,
        fault="unschedulable",
        title=f"a pod of {app.name} is waiting for Fargate",
        what=what,
        fix=fix,
        command=command,
        certainty=PROBABLE if waited > MAX_NEW_NODE_TIME else LATENT,
    )


def mark_node_overdue(defect: DetectedDefect, failing: FailingPods, cluster: InspectedCluster) -> DetectedDefect:
    """Restate a defect about a pod whose new node was announced long ago."""
    announced = next(each.message for each in cluster.events(failing.pod) if each.reason in SCALING_UP)
    nodes = (cluster.find(Node, "", name) for name in _NODE.findall(announced))
    node = next((each for each in nodes if each), None)
    what = f"The pods of {failing.app.name} have been waiting too long for a new node: {quote_full_message(announced)}."
    what = f"{what} {describe_node_reports(node, cluster) if node else _failed_launch(cluster)}".strip()
    fix = "Find out why the new node does not become usable."
    command = format_object_command(node or failing.pod, "describe")
    return replace(
        defect,
        title=f"{failing.app.name} has waited too long for a new node",
        pod_values=(),
        what=what,
        fix=fix,
        command=command,
        aspect=None,
        needs_node=True,
    )


def add_autoscaler_refusal(
    defect: DetectedDefect, failing: FailingPods, cluster: InspectedCluster, *, is_about_volume: bool
) -> DetectedDefect | None:
    """Add the node autoscaler's reason for not adding a node. Return None if it has not refused."""
    latest = next((each for each in cluster.events(failing.pod) if each.reason in SCALING_UP or _refuses(each)), None)
    if latest is None or latest.reason in SCALING_UP:
        return None
    is_karpenter = latest.reason == "FailedScheduling"
    autoscaler, pool_kind = ("Karpenter", "NodePool") if is_karpenter else ("Cluster Autoscaler", "node group")
    message = _OVERHEAD.sub("", latest.message)
    launch = _failed_launch(cluster) if "backoff" in message else ""
    refusal = f"{autoscaler} cannot add a node: {quote_full_message(message)}. {launch}".strip()
    command = (
        format_kubectl("", "describe", "nodepools.karpenter.sh")
        if is_karpenter
        else format_object_command(failing.pod, "describe")
    )
    if not (_AT_LIMIT.search(message) or _NOT_THE_POD.search(message)):
        fix = f"Make the requirements of {failing.app.name} match a {pool_kind}, or add a {pool_kind} that meets them."
        return replace(defect, what=f"{defect.what} {refusal}", fix=fix, command=command)
    # The pod would fit on a new node, so what excludes the existing nodes is not the defect, unless it is a volume.
    if not is_about_volume:
        defect = replace(defect, what=f"The pods of {failing.app.name} are waiting for a new node.", pod_values=())
    opening = defect.what
    title = f"{autoscaler} cannot add a node for {failing.app.name}"
    fix = f"Correct the problem that keeps {autoscaler} from launching nodes."
    if _AT_LIMIT.search(message):
        pool_name = _POOL.search(message)
        pool = f"NodePool {pool_name[1]}" if pool_name else f"the {pool_kind}"
        opening = f"{opening.removesuffix('.')}, but {pool} has reached its limit."
        title = f"{failing.app.name} needs a node, but the {pool_kind} is at its limit"
        fix = f"Raise the limit of {pool}, or free capacity on its nodes."
    return replace(
        defect,
        title=title,
        what=f"{opening} {refusal}",
        fix=fix,
        command=command,
        aspect=None,
        shared=fix,
        needs_node=not _AT_LIMIT.search(message),
    )


def _refuses(event: KubernetesEvent) -> bool:
    is_karpenters = event.reason == "FailedScheduling" and event.message.startswith("Failed to schedule pod")
    return is_karpenters or event.reason in ("NotTriggerScaleUp", "FailedScaleUp")


def _failed_launch(cluster: InspectedCluster) -> str:
    """Return a sentence about Cluster Autoscaler's last failure, which it does not report on the pods."""
    failures = (each for each in cluster.state.of(KubernetesEvent) if each.reason in _LAUNCH_FAILED)
    last = max(failures, key=lambda each: each.last, default=None)
    return f"Its last attempt failed with {quote_full_message(last.message)}." if last else ""
