"""Faults that people cause in clusters, each with the defect that describes it."""

from collections.abc import Callable
from dataclasses import dataclass

from .kubelet import now
from .team import IMAGE, Team, container, until

HOSTNAME = "kubernetes.io/hostname"
OWN_PODS = {"labelSelector": {"matchLabels": {"app": "checkout"}}, "topologyKey": HOSTNAME}
PORT = {"ports": [{"name": "http", "containerPort": 8080}]}


@dataclass(frozen=True)
class Fault:
    """Attributes: `words`: parts of the defect's sentence. `is_curable`: the printed command removes it."""

    cause: Callable[[Team], None]
    kind: str
    words: tuple[str, ...]
    service: str
    is_curable: bool


FAULTS: dict[str, Fault] = {}


def fault(kind: str, *words: str, service: str = "checkout", is_curable: bool = False):
    def register(cause: Callable[[Team], None]) -> Callable[[Team], None]:
        FAULTS[cause.__name__] = Fault(cause, kind, words, service, is_curable)
        return cause

    return register


def app(**fields: object) -> dict:
    """A pod spec whose container has these fields too."""
    return {"containers": [container() | fields]}


def on_own_node(team: Team, **spec: object) -> dict:
    """Add the node `node-c`, and return a pod spec that asks for it."""
    metadata = {"name": "node-c", "labels": {HOSTNAME: "node-c", "pool": "payments"}}
    team.add("nodes", {"metadata": metadata, "spec": spec, "status": team.get("nodes", "node-a")["status"]})
    until(lambda: "not-ready" not in str(team.get("nodes", "node-c")["spec"]), "the node to join")
    return {"nodeSelector": {"pool": "payments"}}


def with_claim(team: Team, size: str = "1Gi", mode: str = "ReadWriteOnce", volume: bool = True) -> None:
    """Start a workload with a claim, and a volume of 5Gi for one node unless `volume` is false."""
    if volume:
        spec = {"capacity": {"storage": "5Gi"}, "accessModes": ["ReadWriteOnce"], "hostPath": {"path": "/data"}}
        team.add("persistentvolumes", {"metadata": {"name": "disk"}, "spec": spec | {"storageClassName": "fast"}})
    asked = {"storageClassName": "fast", "accessModes": [mode], "resources": {"requests": {"storage": size}}}
    team.create("persistentvolumeclaims", "orders", **asked)
    team.start(pod={"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "orders"}}]})


def with_quota(team: Team, **hard: str) -> None:
    team.create("resourcequotas", "budget", hard=hard)
    until(lambda: team.get("resourcequotas", "budget")["status"].get("used"), "the quota to be counted")


def served(team: Team, selector: str = "checkout", **port: object) -> None:
    team.deploy(pod=app(**PORT))
    team.create("services", "checkout", selector={"app": selector}, ports=[{"port": 80, "targetPort": 8080} | port])


def called(team: Team, address: str = "checkout:80") -> None:
    served(team)
    team.deploy(name="web", pod={"containers": [container(CHECKOUT_ADDR=address)]})


@fault("unschedulable", "request 64 CPUs", "only 4 allocatable", is_curable=True)
def rollout_requests_too_much(team: Team) -> None:
    team.deploy()
    team.patch(spec={"template": {"spec": app(resources={"requests": {"cpu": "64"}})}})


@fault("unschedulable", "request 3 CPUs", "more than 1 left")
def nodes_are_full(team: Team) -> None:
    team.start(pod=on_own_node(team) | app(resources={"requests": {"cpu": "3"}}))


@fault("unschedulable", "node selector disk=ssd", is_curable=True)
def node_selector_matches_nothing(team: Team) -> None:
    team.start(pod={"nodeSelector": {"disk": "ssd"}})


@fault("unschedulable", "node affinity", "zone=eu-west-1z", is_curable=True)
def node_affinity_matches_nothing(team: Team) -> None:
    terms = [{"matchExpressions": [{"key": "zone", "operator": "In", "values": ["eu-west-1z"]}]}]
    required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}}
    team.start(pod={"affinity": {"nodeAffinity": required}})


@fault("unschedulable", "anti-affinity", HOSTNAME)
def more_replicas_than_anti_affinity_allows(team: Team) -> None:
    apart = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [OWN_PODS]}}
    team.start(pod={"affinity": apart}, replicas=3)


@fault("unschedulable", "topology spread", "zone")
def spread_over_a_label_that_no_node_has(team: Team) -> None:
    spread = OWN_PODS | {"topologyKey": "zone", "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}
    team.start(pod={"topologySpreadConstraints": [spread]})


@fault("unschedulable", "taint gpu=only:NoSchedule", "node-c", is_curable=True)
def node_is_tainted(team: Team) -> None:
    team.start(pod=on_own_node(team, taints=[{"key": "gpu", "value": "only", "effect": "NoSchedule"}]))


@fault("unschedulable", "cordoned", "node-c", is_curable=True)
def node_is_cordoned(team: Team) -> None:
    team.start(pod=on_own_node(team, unschedulable=True))


@fault("unschedulable", "host port 8080")
def host_port_is_taken(team: Team) -> None:
    team.start(pod=on_own_node(team) | app(ports=[{"containerPort": 8080, "hostPort": 8080}]))


@fault("quota_exhaustion", "ResourceQuota budget", "pods", is_curable=True)
def quota_of_pods(team: Team) -> None:
    with_quota(team, pods="1")
    team.start()


@fault("quota_exhaustion", "ResourceQuota budget", "limits.memory", "needs 256Mi", is_curable=True)
def quota_of_memory(team: Team) -> None:
    with_quota(team, **{"limits.memory": "300Mi"})
    team.start()


@fault("quota_exhaustion", "ResourceQuota budget", "set requests.cpu")
def quota_requires_requests(team: Team) -> None:
    with_quota(team, **{"requests.cpu": "2"})
    team.start()


@fault("bad_config", "LimitRange small", "at most 128Mi", "256Mi")
def limit_range_is_exceeded(team: Team) -> None:
    team.create("limitranges", "small", limits=[{"type": "Container", "max": {"memory": "128Mi"}}])
    team.start()


@fault("bad_config", "service account payer does not exist", is_curable=True)
def service_account_is_missing(team: Team) -> None:
    team.start(pod={"serviceAccountName": "payer"})


@fault("bad_config", "PodSecurity", "hostPID")
def pod_security_refuses_a_stateful_set(team: Team) -> None:
    labels = {"pod-security.kubernetes.io/enforce": "baseline"}
    team.patch("namespaces", team.namespace, metadata={"labels": labels})
    team.start("statefulsets", pod={"hostPID": True})


@fault("control_plane_failure", "webhook pods.policy.example", "no ready pods", service="policy")
def webhook_has_no_endpoints(team: Team) -> None:
    team.deploy(name="policy", replicas=0)
    team.create("services", "policy", selector={"app": "policy"}, ports=[{"port": 443}])
    hook = {
        "name": "pods.policy.example",
        "clientConfig": {"service": {"namespace": team.namespace, "name": "policy"}},
        "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}],
        "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": team.namespace}},
        "admissionReviewVersions": ["v1"],
        "sideEffects": "None",
    }
    team.add("validatingwebhookconfigurations", {"metadata": {"name": "policy"}, "webhooks": [hook]})
    trial = {"metadata": {"name": "trial"}, "spec": app()}
    until(lambda: team.plane.http.post(f"{team.path('pods')}?dryRun=All", json=trial).is_error, "the webhook")
    team.start()


@fault("volume_failure", "PersistentVolumeClaim orders does not exist")
def claim_is_missing(team: Team) -> None:
    team.start(pod={"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "orders"}}]})


@fault("volume_failure", "storage class fast, which does not exist")
def storage_class_is_missing(team: Team) -> None:
    with_claim(team, volume=False)


@fault("volume_failure", "asks for 50Gi", "capacity of the volume is 5Gi")
def volume_is_too_small(team: Team) -> None:
    with_claim(team, size="50Gi")


@fault("volume_failure", "access mode ReadWriteMany", "offers ReadWriteOnce")
def volume_has_another_access_mode(team: Team) -> None:
    with_claim(team, mode="ReadWriteMany")


@fault("routing_misconfiguration", "selects app=checkouts", "have app=checkout", "no endpoints", is_curable=True)
def service_selects_no_pod(team: Team) -> None:
    served(team, "checkouts")


@fault("routing_misconfiguration", "target port 8081", "serves port 8080", is_curable=True)
def service_has_a_wrong_target_port(team: Team) -> None:
    served(team, targetPort=8081)


@fault("routing_misconfiguration", "protocol UDP", "with TCP", is_curable=True)
def service_has_a_wrong_protocol(team: Team) -> None:
    served(team, protocol="UDP")


@fault("routing_misconfiguration", "Ingress shop", "Service chekout, which does not exist", is_curable=True)
def ingress_names_a_missing_service(team: Team) -> None:
    served(team)
    team.create("ingresses", "shop", defaultBackend={"service": {"name": "chekout", "port": {"number": 80}}})


@fault("routing_misconfiguration", "CHECKOUT_ADDR", "8000", service="web", is_curable=True)
def address_has_a_wrong_port(team: Team) -> None:
    called(team, "checkout:8000")


@fault("routing_misconfiguration", "NetworkPolicy closed", "from web to checkout")
def network_policy_blocks_a_caller(team: Team) -> None:
    called(team)
    team.create("networkpolicies", "closed", podSelector={"matchLabels": {"app": "checkout"}})


@fault("service_down", "scaled to zero", "no endpoints", is_curable=True)
def scaled_to_zero(team: Team) -> None:
    called(team)
    team.patch(spec={"replicas": 0})


@fault("service_down", "Job report has failed (DeadlineExceeded)", service="report")
def job_misses_its_deadline(team: Team) -> None:
    template = {"metadata": {"labels": {"app": "report"}}, "spec": app() | {"restartPolicy": "Never"}}
    team.create("jobs", "report", activeDeadlineSeconds=1, template=template)


@fault("node_failure", "Node node-c is not ready", "container runtime", service="node-c")
def node_fails_under_two_workloads(team: Team) -> None:
    pod = on_own_node(team)
    for name in ("checkout", "search"):
        team.deploy(name=name, pod=pod)
    down = {"type": "Ready", "status": "False", "message": "container runtime is down", "lastTransitionTime": now()}
    team.patch("nodes", "node-c/status", status={"conditions": [down]})
    until(lambda: "not-ready" in str(team.get("nodes", "node-c")["spec"]), "the node controller's taint")


@fault("bad_deploy", "exit code 2", "panic: assignment to entry in nil map", is_curable=True)
def rollout_crashes(team: Team) -> None:
    team.deploy()
    team.release()


@fault("image_pull_failure", f"{IMAGE}:missing", is_curable=True)
def rollout_has_a_missing_image(team: Team) -> None:
    team.deploy()
    team.release(containers=[container("missing")])


@fault("out_of_memory", "OOM-killed", "256Mi", is_curable=True)
def memory_limit_is_too_low(team: Team) -> None:
    team.start(pod={"containers": [container("hungry")]})
