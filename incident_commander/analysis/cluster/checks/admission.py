"""Checks why the API server refuses to create pods: quotas, limit ranges, service accounts, webhooks and policies."""

import re
from collections.abc import Iterator
from dataclasses import dataclass, replace
from datetime import datetime, timedelta

from ....domain.cluster import (
    Job,
    LimitRange,
    Object,
    Pod,
    ReplicaSet,
    ResourceQuota,
    Service,
    ServiceAccount,
    Template,
    WebhookConfiguration,
    Workload,
    quantity,
    quantity_text,
)
from ....domain.findings import FaultKind
from ...defects.finding import CERTAIN, POSSIBLE, PROVEN, Aspect, Finding, anything
from ..apps import App
from ..kubectl import change, kubectl, on, patch
from ..output import quote, quote_line
from ..quotas import amount, full_quota, requested, usage
from ..view import Cluster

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
    """A workload with missing pods. `said` is the API server's error message, or an empty string if it is unknown."""

    app: App
    said: str
    since: datetime

    def finding(
        self, fault: FaultKind, reason: str, fix: str, command: str, aspect: Aspect | None, about: Object | None = None
    ) -> Finding:
        what = f"The pods of {self.app.name} cannot be created, because {reason}."
        certainty, shared = PROVEN if self.said else CERTAIN, f"{about.kind} {about.path}" if about else ""
        found = Finding(self.app, fault, what, fix, command, self.since, certainty)
        return replace(found, about=about, aspect=aspect, shared=shared, is_dated=bool(self.said))


def refused_pods(cluster: Cluster) -> Iterator[Finding]:
    """Find workloads that have too few pods, and the object that blocks the creation of more pods."""
    for app in cluster.apps:
        if refusal := _refusal(app, cluster):
            reasons = (check(refusal, cluster) for check in (_account, _quota, _limit_range, _webhook, _other))
            if found := next(filter(None, reasons), None):
                yield found


def _refusal(app: App, cluster: Cluster) -> _Refusal | None:
    owner = app.owner
    if isinstance(owner, Pod):
        return None
    if isinstance(owner, Workload) and (refused := owner.refusal):
        return _Refusal(app, refused.message, refused.last_transition_time or owner.written)
    short: list[ReplicaSet | Job | Workload]
    if sets := [each for each in app.stored if isinstance(each, ReplicaSet)]:
        short = [each for each in sets if each.status.replicas < (each.spec.replicas or 0)]
    elif isinstance(owner, Job):
        is_waiting = not (owner.status.active or owner.status.conditions or owner.spec.suspend)
        short = [owner] if is_waiting else []
    else:
        existing = max(owner.status.replicas, sum(pod.is_active for pod in app.pods))
        short = [owner] if existing < app.counts[0] or owner.status.condition("ReplicaFailure", "True") else []
    for creator in sorted(short, key=lambda each: each.created, reverse=True):
        events = cluster.events(creator)
        failures = [e for e in events if e.reason == "FailedCreate" and cluster.now - e.last < _RETRIED_WITHIN]
        if failure := creator.status.condition("ReplicaFailure", "True"):
            said = failures[0].message if failures else failure.message
            return _Refusal(app, said, failure.last_transition_time or creator.created)
        created = max((e.last for e in events if e.reason == "SuccessfulCreate"), default=creator.created)
        if failures and failures[0].last >= created:
            return _Refusal(app, failures[0].message, min(event.first for event in failures))
        if isinstance(creator, ReplicaSet) or not app.pods:
            return _Refusal(app, "", creator.created)
    return None


def _account(refusal: _Refusal, cluster: Cluster) -> Finding | None:
    app, named = refusal.app, _ACCOUNT.search(refusal.said)
    name = named[1] if named else app.template.spec.service_account_name
    is_missing = name not in ("", "default") and not refusal.said and cluster.lacks(ServiceAccount, app.namespace, name)
    if not (named or is_missing) or cluster.find(ServiceAccount, app.namespace, name):
        return None
    reason = f"their service account {name} does not exist in namespace {app.namespace}"
    fix, command = f"Create the service account {name}.", kubectl(app.namespace, "create", "serviceaccount", name)
    if cluster.find(ServiceAccount, app.namespace, app.name):
        fix = f"Change {app.name} to use the service account {app.name}, or create the missing one."
        command = change(app, "set serviceaccount", app.name)
    return refusal.finding("bad_config", reason, fix, command, lambda pods: pods.spec.service_account_name)


def _quota(refusal: _Refusal, cluster: Cluster) -> Finding | None:
    app = refusal.app
    if named := _UNSPECIFIED.search(refusal.said):
        reason = f"ResourceQuota {named[1]} requires every container to set {named[2]}"
        fix = f"Set {named[2]} for each container of {app.name}, or add a LimitRange with defaults."
        return refusal.finding("quota_exhaustion", reason, fix, change(app, "edit"), _resources)
    named = _QUOTA.search(refusal.said)
    if named and not cluster.state.lists_all(ResourceQuota, app.namespace):
        reason = f"they would exceed the limit of ResourceQuota {named[1]} on {named[2]}"
        fix = f"Raise the limit on {named[2]} in ResourceQuota {named[1]}, or reduce usage in the namespace."
        command = kubectl(app.namespace, "edit", "resourcequota", named[1])
        found = refusal.finding("quota_exhaustion", reason, fix, command, _resources)
        return replace(found, shared=f"ResourceQuota {app.namespace}/{named[1]}")
    needs = {named[2].removeprefix("count/"): quantity(named[3])} if named else {} if refusal.said else _needs(app)
    for resource, each in needs.items():
        if full := full_quota(cluster, app.namespace, resource.rpartition("/")[2], more=each):
            quota, name = full
            reason = usage(quota, name)
            if not name.endswith("pods") and not name.startswith("count/"):
                reason += f", and each pod needs {quantity_text(name, each)}"
            missing = max(1, app.counts[0] - app.counts[1])
            enough = quantity_text(name, quantity(quota.status.used.get(name, "0")) + (missing + 1) * each)
            fix = f"Raise the limit on {name} in ResourceQuota {quota.name}, or reduce usage in the namespace."
            command = patch(quota, {"spec": {"hard": {name: enough}}})
            return refusal.finding("quota_exhaustion", reason, fix, command, _resources, quota)
    return None


def _needs(app: App) -> dict[str, float]:
    """Return the amount of quota that one more pod would consume, keyed by quota resource name."""
    needs = requested(app.template.spec)
    needs |= {f"requests.{name}": value for name, value in needs.items()}
    for container in app.template.spec.containers:
        for name, limit in container.resources.limits.items():
            needs[f"limits.{name}"] = needs.get(f"limits.{name}", 0.0) + quantity(limit)
    return needs


def _limit_range(refusal: _Refusal, cluster: Cluster) -> Finding | None:
    app = refusal.app
    for limits in cluster.inside(LimitRange, app.namespace) if _RANGE.search(refusal.said) or not refusal.said else ():
        for broken in _violations(limits, app.template):
            fix = f"Change the requests and limits of {app.name} to fit LimitRange {limits.name}, or widen the range."
            reason = f"LimitRange {limits.name} {broken}"
            return refusal.finding("bad_config", reason, fix, change(app, "edit"), _resources, limits)
    if not _RANGE.search(refusal.said):
        return None
    reason = f"they violate a LimitRange of namespace {app.namespace}: {quote(_PREAMBLE.sub('', refusal.said))}"
    fix = f"Change the requests and limits of {app.name} to fit the LimitRange, or widen the range."
    return refusal.finding("bad_config", reason, fix, kubectl(app.namespace, "describe", "limitrange"), _resources)


def _violations(limits: LimitRange, pods: Template) -> Iterator[str]:
    for limit in (each for each in limits.spec.limits if each.type == "Container"):
        for container in pods.spec.every:
            for name, value in (container.resources.requests | container.resources.limits).items():
                if name in limit.max and quantity(value) > quantity(limit.max[name]):
                    yield f"allows at most {amount(name, limit.max[name])}, but container {container.name} sets {value}"
            for name, value in (container.resources.limits | container.resources.requests).items():
                if name in limit.min and quantity(value) < quantity(limit.min[name]):
                    least = amount(name, limit.min[name])
                    yield f"requires at least {least}, but container {container.name} sets {value}"


def _webhook(refusal: _Refusal, cluster: Cluster) -> Finding | None:
    app = refusal.app
    if named := _WEBHOOK_DENIED.search(refusal.said):
        reason = f"the admission webhook {named[1]} denies them: {quote(named[2])}"
        fix = f"Change {app.name} to meet the requirements of the webhook {named[1]}."
        return refusal.finding("bad_config", reason, fix, change(app, "edit"), anything)
    if not (named := _WEBHOOK_FAILED.search(refusal.said)):
        return None
    hooks = ((each, hook) for each in cluster.state.of(WebhookConfiguration) for hook in each.webhooks)
    configuration, hook = next((pair for pair in hooks if pair[1].name == named[1]), (None, None))
    reason = f"the admission webhook {named[1]} cannot be called: {quote(named[2])}"
    server = None
    if hook and (address := hook.client_config.service):
        service = cluster.find(Service, address.namespace, address.name)
        server = next(iter(cluster.behind(service)), None) if service else None
        if cluster.lacks(Service, address.namespace, address.name) or (server and not server.counts[1]):
            state = "has no ready pods" if server else "does not exist"
            reason = f"the admission webhook {named[1]} calls Service {address.name}, which {state}"
    fix = f"Restore the backend of the webhook {named[1]}, or set its failurePolicy to Ignore if pods may skip it."
    command = kubectl("", "get", "validatingwebhookconfigurations,mutatingwebhookconfigurations")
    if configuration:
        command = on(configuration, "describe")  # a webhook may enforce a policy, so no command turns it off
    found = refusal.finding("control_plane_failure", reason, fix, command, None, configuration)
    is_down = server is not None and any(each.app is server for each in cluster.troubles)
    return replace(found, app=server or app, victims=(app.service,), shared=f"webhook {named[1]}", is_symptom=is_down)


def _other(refusal: _Refusal, cluster: Cluster) -> Finding | None:
    app, said = refusal.app, _PREAMBLE.sub("", refusal.said)
    if _QUOTA.search(said) or _ACCOUNT.search(said):
        what = f"{app.name} is still missing pods, although the error that blocked them has cleared: {quote(said)}."
        fix = f"Wait up to 17 minutes for Kubernetes to retry, or run a rollout restart of {app.name}."
        return Finding(app, "bad_config", what, fix, change(app, "rollout restart"), refusal.since, POSSIBLE)
    if not said:
        return None
    fix = f"Change the pod template of {app.name} so that the API server accepts it."
    reason = f"the API server rejects them: {quote_line(said)}"
    return refusal.finding("bad_config", reason, fix, change(app, "edit"), anything)


def _resources(pods: Template) -> object:
    return [container.resources for container in pods.spec.every]
