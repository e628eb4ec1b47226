"""Checks why the API server refuses to create pods: quotas, limit ranges, service accounts, webhooks and policies."""

import re
from collections.abc import Iterator
from dataclasses import dataclass, replace
from datetime import datetime, timedelta

from incident_commander.core.diagnosis.findings import FaultKind
from incident_commander.core.kubernetes import (
    Container,
    Job,
    KubernetesService,
    LimitRange,
    Object,
    Pod,
    PodTemplate,
    ReplicaSet,
    ResourceQuota,
    ServiceAccount,
    WebhookConfiguration,
    Workload,
    format_kubernetes_quantity,
    parse_kubernetes_quantity,
)
from incident_commander.core.kubernetes.apps import App
from incident_commander.diagnosis.defects.detected import (
    CERTAIN,
    POSSIBLE,
    PROVEN,
    Aspect,
    DetectedDefect,
    select_whole_template,
)

from ..kubectl import format_kubectl, format_object_command, format_patch_command, format_workload_command
from ..output import quote_line, quote_message
from ..quotas import compute_pod_requests, describe_quota_usage, find_full_quota, format_resource_amount
from ..view import InspectedCluster

_RETRIED_WITHIN = timedelta(minutes=20)
"""The maximum age of a rejection that still applies. A controller retries at least every 1000 seconds."""
_QUOTA = re.compile(r"exceeded quota: ([\w.-]+), requested: ([^=]+)=([\w.]+)")
_UNSPECIFIED = re.compile(r"failed quota: ([\w.-]+): must specify ([\w./-]*\w)")
_RANGE = re.compile(r"(maximum|minimum) ([\w./-]+) usage per (\w+) is ([\w.]*\w)|limit to request ratio per")
_ACCOUNT = re.compile(r'serviceaccount "([^"]+)" not found')
_WEBHOOK_FAILED = re.compile(r'failed calling webhook "([^"]+)": (.*)', re.DOTALL)
_WEBHOOK_DENIED = re.compile(r'admission webhook "([^"]+)" denied the request:? ?(.*)', re.DOTALL)
_PREAMBLE = re.compile(r'^.*?(pods? "[^"]*" is (forbidden|invalid): |Error creating: (?!pods? "))', re.IGNORECASE)


@dataclass(frozen=True, slots=True)
class _Refusal:
    """A workload with missing pods. `message` is the API server's error, or an empty string if it is unknown."""

    app: App
    message: str
    since: datetime

    def defect(
        self,
        fault: FaultKind,
        reason: str,
        *,
        obstacle: str,
        fix: str,
        command: str,
        aspect: Aspect | None,
        about: Object | None = None,
    ) -> DetectedDefect:
        """Return the defect. `obstacle` is a few words for what refuses the pods, such as `a full quota`."""
        return DetectedDefect(
            app=self.app,
            fault=fault,
            title=f"{obstacle} blocks the pods of {self.app.name}",
            what=f"The pods of {self.app.name} cannot be created, because {reason}.",
            fix=fix,
            command=command,
            since=self.since,
            certainty=PROVEN if self.message else CERTAIN,
            about=about,
            aspect=aspect,
            shared=f"{about.kind} {about.path}" if about else "",
            is_dated=bool(self.message),
        )


def refused_pods(cluster: InspectedCluster) -> Iterator[DetectedDefect]:
    """Find workloads that have too few pods, and the object that blocks the creation of more pods."""
    for app in cluster.apps:
        refusal = _refusal(app, cluster)
        if refusal is None:
            continue
        for explain in (_account, _quota, _limit_range, _webhook, _other):
            if defect := explain(refusal, cluster):
                yield defect
                break


def _refusal(app: App, cluster: InspectedCluster) -> _Refusal | None:
    owner = app.owner
    if isinstance(owner, Pod):
        return None
    if isinstance(owner, Workload) and (condition := owner.refusal):
        return _Refusal(app, condition.message, condition.last_transition_time or owner.written)
    for controller in sorted(_controllers_lacking_pods(app, owner), key=lambda each: each.created, reverse=True):
        if refusal := _refusal_of(controller, app, cluster):
            return refusal
    return None


def _controllers_lacking_pods(app: App, owner: Job | Workload) -> list[ReplicaSet | Job | Workload]:
    if replica_sets := [each for each in app.stored if isinstance(each, ReplicaSet)]:
        return [each for each in replica_sets if each.status.replicas < (each.spec.replicas or 0)]
    if isinstance(owner, Job):
        lacks_pods = not (owner.status.active or owner.status.conditions or owner.spec.suspend)
    else:
        existing = max(owner.status.replicas, sum(pod.is_active for pod in app.pods))
        lacks_pods = existing < app.desired_pods or owner.status.condition("ReplicaFailure", "True") is not None
    return [owner] if lacks_pods else []


def _refusal_of(controller: ReplicaSet | Job | Workload, app: App, cluster: InspectedCluster) -> _Refusal | None:
    """Read from a controller's conditions and events why it cannot create its pods."""
    events = cluster.events(controller)
    failures = [each for each in events if each.reason == "FailedCreate" and cluster.now - each.last < _RETRIED_WITHIN]
    if condition := controller.status.condition("ReplicaFailure", "True"):
        message = failures[0].message if failures else condition.message
        return _Refusal(app, message, condition.last_transition_time or controller.created)
    last_success = max((each.last for each in events if each.reason == "SuccessfulCreate"), default=controller.created)
    if failures and failures[0].last >= last_success:
        return _Refusal(app, failures[0].message, min(event.first for event in failures))
    if isinstance(controller, ReplicaSet) or not app.pods:
        return _Refusal(app, "", controller.created)
    return None


def _account(refusal: _Refusal, cluster: InspectedCluster) -> DetectedDefect | None:
    app = refusal.app
    reported = _ACCOUNT.search(refusal.message)
    name = reported[1] if reported else app.template.spec.service_account_name
    is_missing = (
        name not in ("", "default") and not refusal.message and cluster.lacks(ServiceAccount, app.namespace, name)
    )
    if not (reported or is_missing) or cluster.find(ServiceAccount, app.namespace, name):
        return None
    reason = f"their service account {name} does not exist in namespace {app.namespace}"
    if cluster.find(ServiceAccount, app.namespace, app.name):
        fix = f"Change {app.name} to use the service account {app.name}, or create the missing one."
        command = format_workload_command(app, "set serviceaccount", app.name)
    else:
        fix = f"Create the service account {name}."
        command = format_kubectl(app.namespace, "create", "serviceaccount", name)
    return refusal.defect(
        "bad_config",
        reason,
        obstacle="a missing service account",
        fix=fix,
        command=command,
        aspect=lambda pods: pods.spec.service_account_name,
    )


def _quota(refusal: _Refusal, cluster: InspectedCluster) -> DetectedDefect | None:
    app = refusal.app
    if unspecified := _UNSPECIFIED.search(refusal.message):
        name, resource = unspecified.groups()
        reason = f"ResourceQuota {name} requires every container to set {resource}"
        fix = f"Set {resource} for each container of {app.name}, or add a LimitRange with defaults."
        return refusal.defect(
            "quota_exhaustion",
            reason,
            obstacle="a quota that requires resource settings",
            fix=fix,
            command=format_workload_command(app, "edit"),
            aspect=_resources,
        )
    if exceeded := _QUOTA.search(refusal.message):
        name, resource, request = exceeded.groups()
        if not cluster.state.lists_all(ResourceQuota, app.namespace):
            return _unread_quota(refusal, name, resource)
        return _exhausted_quota(refusal, {resource.removeprefix("count/"): parse_kubernetes_quantity(request)}, cluster)
    return None if refusal.message else _exhausted_quota(refusal, _needs(app), cluster)


def _unread_quota(refusal: _Refusal, name: str, resource: str) -> DetectedDefect:
    """Report a quota that is known only from the API server's message."""
    namespace = refusal.app.namespace
    reason = f"they would exceed the limit of ResourceQuota {name} on {resource}"
    fix = f"Raise the limit on {resource} in ResourceQuota {name}, or reduce usage in the namespace."
    command = format_kubectl(namespace, "edit", "resourcequota", name)
    defect = refusal.defect(
        "quota_exhaustion", reason, obstacle="an exhausted resource quota", fix=fix, command=command, aspect=_resources
    )
    return replace(defect, shared=f"ResourceQuota {namespace}/{name}")


def _exhausted_quota(refusal: _Refusal, needs: dict[str, float], cluster: InspectedCluster) -> DetectedDefect | None:
    """Report the first quota that has too little left for what one more pod `needs`."""
    app = refusal.app
    for resource, per_pod in needs.items():
        full = find_full_quota(cluster, app.namespace, resource.rpartition("/")[2], more=per_pod)
        if full is None:
            continue
        quota, name = full
        reason = describe_quota_usage(quota, name)
        if not name.endswith("pods") and not name.startswith("count/"):
            reason += f", and each pod needs {format_kubernetes_quantity(name, per_pod)}"
        missing_pods = max(1, app.desired_pods - app.ready_pods)
        new_limit = format_kubernetes_quantity(
            name, parse_kubernetes_quantity(quota.status.used.get(name, "0")) + (missing_pods + 1) * per_pod
        )
        fix = f"Raise the limit on {name} in ResourceQuota {quota.name}, or reduce usage in the namespace."
        command = format_patch_command(quota, {"spec": {"hard": {name: new_limit}}})
        return refusal.defect(
            "quota_exhaustion",
            reason,
            obstacle="an exhausted resource quota",
            fix=fix,
            command=command,
            aspect=_resources,
            about=quota,
        )
    return None


def _needs(app: App) -> dict[str, float]:
    """Return the amount of quota that one more pod would consume, keyed by quota resource name."""
    needs = compute_pod_requests(app.template.spec)
    needs |= {f"requests.{name}": value for name, value in needs.items()}
    for container in app.template.spec.containers:
        for name, limit in container.resources.limits.items():
            needs[f"limits.{name}"] = needs.get(f"limits.{name}", 0.0) + parse_kubernetes_quantity(limit)
    return needs


def _limit_range(refusal: _Refusal, cluster: InspectedCluster) -> DetectedDefect | None:
    app = refusal.app
    is_reported = _RANGE.search(refusal.message)
    if refusal.message and not is_reported:
        return None
    for limits in cluster.inside(LimitRange, app.namespace):
        if violation := next(_violations(limits, app.template), ""):
            reason = f"LimitRange {limits.name} {violation}"
            fix = f"Change the requests and limits of {app.name} to fit LimitRange {limits.name}, or widen the range."
            return refusal.defect(
                "bad_config",
                reason,
                obstacle="a limit range",
                fix=fix,
                command=format_workload_command(app, "edit"),
                aspect=_resources,
                about=limits,
            )
    if not is_reported:
        return None
    reason = (
        f"they violate a LimitRange of namespace {app.namespace}: {quote_message(_PREAMBLE.sub('', refusal.message))}"
    )
    fix = f"Change the requests and limits of {app.name} to fit the LimitRange, or widen the range."
    command = format_kubectl(app.namespace, "describe", "limitrange")
    return refusal.defect("bad_config", reason, obstacle="a limit range", fix=fix, command=command, aspect=_resources)


def _violations(limits: LimitRange, pods: PodTemplate) -> Iterator[str]:
    for limit in limits.spec.limits:
        if limit.type == "Container":
            for container in pods.spec.every:
                yield from _out_of_range(container, minimum=limit.min, maximum=limit.max)


def _out_of_range(container: Container, *, minimum: dict[str, str], maximum: dict[str, str]) -> Iterator[str]:
    resources = container.resources
    for name, value in (resources.requests | resources.limits).items():
        if name in maximum and parse_kubernetes_quantity(value) > parse_kubernetes_quantity(maximum[name]):
            yield (
                f"allows at most {format_resource_amount(name, maximum[name])}, "
                f"but container {container.name} sets {value}"
            )
    for name, value in (resources.limits | resources.requests).items():
        if name in minimum and parse_kubernetes_quantity(value) < parse_kubernetes_quantity(minimum[name]):
            yield (
                f"requires at least {format_resource_amount(name, minimum[name])}, "
                f"but container {container.name} sets {value}"
            )


def _webhook(refusal: _Refusal, cluster: InspectedCluster) -> DetectedDefect | None:
    if denial := _WEBHOOK_DENIED.search(refusal.message):
        reason = f"the admission webhook {denial[1]} denies them: {quote_message(denial[2])}"
        fix = f"Change {refusal.app.name} to meet the requirements of the webhook {denial[1]}."
        return refusal.defect(
            "bad_config",
            reason,
            obstacle="an admission webhook",
            fix=fix,
            command=format_workload_command(refusal.app, "edit"),
            aspect=select_whole_template,
        )
    if failure := _WEBHOOK_FAILED.search(refusal.message):
        return _unreachable_webhook(refusal, name=failure[1], error=failure[2], cluster=cluster)
    return None


def _unreachable_webhook(refusal: _Refusal, *, name: str, error: str, cluster: InspectedCluster) -> DetectedDefect:
    hooks = ((each, hook) for each in cluster.state.of(WebhookConfiguration) for hook in each.webhooks)
    configuration, hook = next(((each, hook) for each, hook in hooks if hook.name == name), (None, None))
    address = hook.client_config.service if hook else None
    server, problem = _webhook_backend(address.namespace, address.name, cluster) if address else (None, "")
    reason = f"the admission webhook {name} {problem or f'cannot be called: {quote_message(error)}'}"
    fix = f"Restore the backend of the webhook {name}, or set its failurePolicy to Ignore if pods may skip it."
    command = format_kubectl("", "get", "validatingwebhookconfigurations,mutatingwebhookconfigurations")
    if configuration:
        command = format_object_command(
            configuration, "describe"
        )  # a webhook may enforce a policy, so no command turns it off
    return replace(
        refusal.defect(
            "control_plane_failure",
            reason,
            obstacle="an unreachable admission webhook",
            fix=fix,
            command=command,
            aspect=None,
            about=configuration,
        ),
        app=server or refusal.app,
        victims=(refusal.app.service,),
        shared=f"webhook {name}",
        is_symptom=any(failing.app is server for failing in cluster.failing_pods),
    )


def _webhook_backend(namespace: str, name: str, cluster: InspectedCluster) -> tuple[App | None, str]:
    """Return the workload behind a webhook's Service, and a clause on what is wrong with it, where these are known."""
    if cluster.lacks(KubernetesService, namespace, name):
        return None, f"calls Service {name}, which does not exist"
    service = cluster.find(KubernetesService, namespace, name)
    servers = cluster.behind(service) if service else []
    if not servers:
        return None, ""
    return servers[0], "" if servers[0].ready_pods else f"calls Service {name}, which has no ready pods"


def _other(refusal: _Refusal, cluster: InspectedCluster) -> DetectedDefect | None:
    app = refusal.app
    message = _PREAMBLE.sub("", refusal.message)
    if _QUOTA.search(message) or _ACCOUNT.search(message):
        what = (
            f"{app.name} is still missing pods, although the error that blocked them has cleared: "
            f"{quote_message(message)}."
        )
        fix = f"Wait up to 17 minutes for Kubernetes to retry, or run a rollout restart of {app.name}."
        return DetectedDefect(
            app=app,
            fault="bad_config",
            title=f"{app.name} is still missing pods after an earlier rejection",
            what=what,
            fix=fix,
            command=format_workload_command(app, "rollout restart"),
            since=refusal.since,
            certainty=POSSIBLE,
        )
    if not message:
        return None
    fix = f"Change the pod template of {app.name} so that the API server accepts it."
    reason = f"the API server rejects them: {quote_line(message)}"
    return refusal.defect(
        "bad_config",
        reason,
        obstacle="the API server",
        fix=fix,
        command=format_workload_command(app, "edit"),
        aspect=select_whole_template,
    )


def _resources(pods: PodTemplate) -> object:
    return [container.resources for container in pods.spec.every]
