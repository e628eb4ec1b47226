"""Operators, sidecars and node autoscalers: their failures are explained, and their normal work is left alone."""

from copy import deepcopy

import pytest

from incident_commander.core.kubernetes import Custom

from .shop import Shop, ago, condition, ended
from .test_checks import nodes

FAULTS, ODDITIES = [], []
PROXY = {"name": "proxy", "image": "mesh/proxy:1", "resources": {"limits": {"memory": "64Mi"}}}
PROBE = {"readinessProbe": {"httpGet": {"port": 9901}}}
REFUSED = 'Readiness probe failed: Get "http://10.0.0.1:9901/": dial tcp 10.0.0.1:9901: connect: connection refused'


def fault(kind, says, command):
    def register(cause):
        FAULTS.append(pytest.param(cause, kind, says, command, id=cause.__name__))
        return cause

    return register


def oddity(cause):
    ODDITIES.append(cause)
    return cause


def inject(shop, name, status, **container):
    pod = shop.get("Pod", name)
    pod["spec"]["containers"].append(PROXY | container)
    pod["status"]["conditions"] = [condition("Ready", "False", 6)]
    pod["status"]["containerStatuses"].append({"name": "proxy", **status})


def as_rollout(shop, name):
    """Hand the ReplicaSets of a Deployment to a Rollout, and keep the Deployment at zero."""
    rollout = shop.add("Rollout", name, spec={"workloadRef": {"kind": "Deployment", "name": name}})
    for each in shop.items:
        if each["kind"] == "ReplicaSet" and each["metadata"]["name"].startswith(name):
            owner = {"kind": "Rollout", "apiVersion": rollout["apiVersion"], "uid": rollout["metadata"]["uid"]}
            each["metadata"]["ownerReferences"][0] |= owner
    shop.get("Deployment", name).update(status={})
    shop.get("Deployment", name)["spec"]["replicas"] = 0
    return rollout


def taint_all(shop, key):
    for node in nodes(shop):
        node["spec"]["taints"] = [{"key": key, "effect": "NoSchedule"}]
    shop.pending("cart")


@fault("unschedulable", 'Fargate cannot start the pods of cart: "Pod provisioning timed out', "describe pod")
def fargate_times_out(shop):
    pod_waits_for_fargate(shop)
    shop.event("Pod", "cart", "FailedScheduling", "Pod provisioning timed out (will retry) for pod: shop/cart")


@fault("unschedulable", "NodePool gpu has reached its limit", "describe nodepools")
def node_pool_at_its_limit(shop):
    shop.configure("cart", nodeSelector={"team": "vision"})
    shop.pending("cart")
    said = 'Failed to schedule pod, all available instance types exceed limits for nodepool "gpu"'
    shop.event("Pod", "cart", "FailedScheduling", said)


@fault("unschedulable", "NodePool gpu has reached its limit", "describe nodepools")
def node_pool_has_its_most_nodes(shop):
    node_pool_at_its_limit(shop)
    shop.items[-1]["message"] = "Failed to schedule pod, node limits have been exhausted for nodepool (NodePool=gpu)"


@fault("unschedulable", "the node group has reached its limit", "describe pod")
def cluster_has_its_most_nodes(shop):
    shop.pending("cart", "0/3 nodes are available: 3 Insufficient cpu.")
    said = "pod didn't trigger scale-up: max total nodes in cluster reached"
    shop.event("Pod", "cart", "NotTriggerScaleUp", said, type="Normal")


@fault("unschedulable", "do not tolerate the taint CriticalAddonsOnly", "describe node")
def only_system_nodes(shop):
    taint_all(shop, "CriticalAddonsOnly")


@fault("unschedulable", "every node that could run them is being removed", "describe node")
def every_node_is_leaving(shop):
    taint_all(shop, "karpenter.sh/disrupted")


@fault("unschedulable", 'EC2NodeClass default reports "no subnets matched', "describe ec2nodeclass.operator.example/")
def node_class_is_broken(shop):
    shop.pending("cart", "0/3 nodes are available: 3 Insufficient cpu.")
    failing = condition("SubnetsReady", "False", 9, "SubnetsNotFound", "no subnets matched the selector")
    shop.add("EC2NodeClass", "default", namespace="", status={"conditions": [failing]})


@fault("bad_config", "the admission webhook gate.example denies them", "edit deployment/cart")
def replica_set_is_refused(shop):
    said = 'Failed to create new replica set "cart-b": admission webhook "gate.example" denied the request: no owner'
    workload = shop.get("Deployment", "cart")
    workload["metadata"] |= {"generation": 4, "managedFields": [{"time": ago(2)}]}
    workload["status"]["conditions"] = [condition("Progressing", "False", 2, "ReplicaSetCreateError", said)]


@fault("out_of_memory", "their shared memory limit of 300Mi", '{"resources":{"limits":{"memory":"600Mi"}}}')
def pod_level_limit(shop):
    shop.configure("cart", {"resources": {}}, resources={"limits": {"memory": "300Mi"}})
    shop.crash("cart", code=137, reason="OOMKilled")


@fault("out_of_memory", "limit of 128Mi. A resize to 256Mi has not been applied", "describe pod")
def pending_resize(shop):
    shop.crash("cart", code=137, reason="OOMKilled")
    shop.get("Pod", "cart")["status"]["containerStatuses"][0]["resources"] = {"limits": {"memory": "128Mi"}}


@fault("out_of_memory", "The container proxy of cart was OOM-killed", "describe pod")
def injected_sidecar_is_killed(shop):
    inject(shop, "cart", {"state": {"waiting": {"reason": "CrashLoopBackOff"}}, "lastState": ended(137, "OOMKilled")})


@fault("dependency_failure", "cannot reach control.mesh.svc:15012, the address in its variable CA_ADDR", "logs")
def sidecars_lose_their_control_plane(shop):
    shop.app("control", namespace="mesh")
    shop.get("Service", "control")["spec"]["ports"][0]["port"] = 15012
    for name in ("cart", "store"):
        variables = [{"name": "CA_ADDR", "value": "control.mesh.svc:15012"}]
        inject(shop, name, {"state": {"running": {"startedAt": ago(6)}}}, env=variables, **PROBE)
        shop.event("Pod", name, "Unhealthy", REFUSED)
        shop.log(name, "dial tcp 172.20.0.9:15012: i/o timeout")


@fault("probe_failure", "Only the pods of revision 2 fail, and those of revision 1 are healthy", "rollout undo")
def probe_passes_in_other_pods(shop):
    shop.configure("cart", PROBE)
    shop.roll_out("cart", {"image": "registry.example/cart:2"}, minutes=8)
    shop.unready("cart", minutes=8)
    shop.event("Pod", "cart", "Unhealthy", REFUSED)


@fault("service_down", "its sidecar container proxy is not ready", "logs")
def native_sidecar_is_not_ready(shop):
    shop.configure("cart", initContainers=[PROXY | {"restartPolicy": "Always"}])
    shop.waiting("cart", "PodInitializing", minutes=6)
    shop.get("Pod", "cart")["status"]["initContainerStatuses"] = [{"name": "proxy", "state": {"running": {}}}]


@fault("bad_config", 'Vault main reports "sealed"', "describe vault.operator.example/main")
def unknown_operator_cannot_write_a_secret(shop):
    shop.waiting("cart", "CreateContainerConfigError", 'secret "login" not found')
    spec = {"destination": {"secretName": "login"}, "vaultRef": {"name": "main"}}
    shop.add("Lease2", "cart-login", spec=spec, status={"conditions": [condition("Ready", "False", 9, "", "waiting")]})
    shop.add("Vault", "main", status={"phase": "Error", "message": "sealed"})


@fault("bad_config", 'User login reports "no such cluster"', "describe user.operator.example/login")
def namesake_of_a_secret_fails(shop):
    shop.waiting("cart", "CreateContainerConfigError", 'secret "login" not found')
    shop.add("User", "login", status={"conditions": [condition("NotReady", "True", 9, "", "no such cluster")]})


@fault("bad_deploy", "Only the pods of revision 2 fail", "describe rollout.operator.example/cart")
def canary_crashes(shop):
    shop.roll_out("cart", {"image": "registry.example/cart:2"})
    shop.crash("cart", "panic: index out of range")
    as_rollout(shop, "cart")


@fault("out_of_memory", "was OOM-killed", "describe database.operator.example/main")
def operator_owns_the_workload(shop):
    owner = {"kind": "Database", "apiVersion": "operator.example/v1", "name": "main", "controller": True}
    shop.get("Deployment", "cart")["metadata"]["ownerReferences"] = [owner]
    shop.crash("cart", code=137, reason="OOMKilled")


@fault("bad_config", "does not run on the architecture arm64", '{"kubernetes.io/arch":"amd64"}')
def wrong_architecture(shop):
    for node, architecture in zip(nodes(shop), ("amd64", "arm64", "amd64"), strict=True):
        node["metadata"]["labels"]["kubernetes.io/arch"] = architecture
    healthy = deepcopy(shop.get("Pod", "cart"))
    healthy["metadata"] |= {"name": "cart-healthy", "uid": "healthy"}
    healthy["spec"]["nodeName"] = "node-1"
    shop.items.insert(0, healthy)
    shop.crash("cart", "exec /app: exec format error")


@fault("authentication_failure", "service account cart, whose IAM role is arn:aws:iam::1:role/cart", "serviceaccount")
def role_is_denied(shop):
    account = shop.add("ServiceAccount", "cart")
    account["metadata"]["annotations"] = {"eks.amazonaws.com/role-arn": "arn:aws:iam::1:role/cart"}
    shop.configure("cart", {"env": [{"name": "AWS_ROLE_ARN", "value": "hidden"}]}, serviceAccountName="cart")
    shop.crash("cart", "AccessDenied: the user is not authorized to perform: s3:GetObject")


@fault("service_down", f'"{"a long reason " * 25}and its end"', "logs")
def last_cause_is_quoted_in_full(shop):
    shop.crash(
        "cart", f"Startup failed\nCaused by: wrapper\n\tat a.B(B:1)\nCaused by: {'a long reason ' * 25}and its end"
    )


@fault("bad_config", "PodDisruptionBudget cart allows no eviction of cart", "describe poddisruptionbudget/cart")
def budget_blocks_a_drain(shop):
    shop.get("Node", "node-2")["metadata"]["deletionTimestamp"] = ago(40)
    status = {"currentHealthy": 1, "desiredHealthy": 1}
    shop.add("PodDisruptionBudget", "cart", spec={"selector": {"matchLabels": {"app": "cart"}}}, status=status)


@fault("bad_config", "has been terminating for 40 min, because it still has the finalizer a.example/b", "describe")
def finalizer_blocks_a_deletion(shop):
    shop.add("Bucket", "old", spec={})["metadata"] |= {"deletionTimestamp": ago(40), "finalizers": ["a.example/b"]}


@oddity
def pod_waits_for_fargate(shop):
    shop.configure("cart", schedulerName="fargate-scheduler")
    shop.pending("cart", "", minutes=1)


@oddity
def empty_node_is_removed(shop):
    node = shop.add("Node", "node-4", namespace="", status={"conditions": [condition("Ready", "Unknown", 1)]})
    node["metadata"]["deletionTimestamp"] = ago(3)


@oddity
def placeholder_is_pending(shop):
    shop.app("spare")
    shop.configure("spare", priority=-1)
    shop.pending("spare", "0/3 nodes are available: 3 Insufficient cpu.", minutes=30)


@oddity
def canary_is_paused(shop):
    shop.roll_out("cart", {"image": "registry.example/cart:2"}, minutes=90)
    conditions = [condition("Healthy", "False", 90, "RolloutHealthy"), condition("Paused", "True", 90, "RolloutPaused")]
    as_rollout(shop, "cart")["status"] = {"phase": "Paused", "conditions": conditions}


@oddity
def database_is_backed_up(shop):
    shop.add("Instance", "cart", status={"conditions": [condition("Ready", "False", 8, "", "in backing-up state")]})


@oddity
def endpoints_come_from_elsewhere(shop):
    for kind in ("Deployment", "ReplicaSet", "Pod"):
        shop.remove(kind, "store")
    labels = {"kubernetes.io/service-name": "store"}
    shop.add("EndpointSlice", "store-1", labels=labels, endpoints=[{"conditions": {"ready": True}}])


def with_volume(shop, failure):
    """Give store a bound claim, whose volume a storage operator reports on in a namespace of its own."""
    shop.add("PersistentVolumeClaim", "data", spec={"volumeName": "pvc-1"}, status={"phase": "Bound"})
    shop.configure("store", volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}])
    conditions = [condition("Ready", "False", 6, "Failed", failure)] if failure else []
    shop.add("LogicalVolume", "pvc-1", namespace="storage", status={"conditions": conditions})


def repeat(shop, kind, name, reason, message):
    shop.event(kind, name, reason, message)
    shop.items[-1] |= {"count": 5, "firstTimestamp": ago(6)}


def as_load_balancer(shop, *addresses):
    service = shop.get("Service", "web")
    service["spec"]["type"] = "LoadBalancer"
    service["status"] = {"loadBalancer": {"ingress": [{"ip": each} for each in addresses]}}


@fault("volume_failure", 'LogicalVolume pvc-1 reports "the pool is exhausted"', "-n storage describe logicalvolume")
def storage_operator_explains_a_failed_mount(shop):
    with_volume(shop, "the pool is exhausted")
    shop.waiting("store", "ContainerCreating")
    shop.event("Pod", "store", "FailedMount", "MountVolume.SetUp failed: rpc error: code = Internal")


@fault("bad_config", 'LogicalVolume pvc-1 reports "a replica has failed"', "describe logicalvolume")
def volume_of_a_running_pod_fails(shop):
    with_volume(shop, "a replica has failed")


@fault("volume_failure", 'SecretProviderClass vault reports "the role is unknown"', "describe secretproviderclass")
def warning_names_the_failing_object(shop):
    conditions = [condition("Ready", "False", 6, "Failed", "the role is unknown")]
    shop.add("SecretProviderClass", "vault", status={"conditions": conditions})
    shop.waiting("store", "ContainerCreating")
    shop.event("Pod", "store", "FailedMount", "MountVolume.SetUp failed: secretproviderclass shop/vault is not usable")


@fault("routing_misconfiguration", '"the pool is used up". As a result, Service web has no external', "service/web")
def load_balancer_gets_no_address(shop):
    as_load_balancer(shop)
    shop.event("Service", "web", "NoAddress", "the pool is used up", minutes=40)


@fault("routing_misconfiguration", "the pool is used up", "service/web")
def load_balancer_keeps_failing(shop):
    as_load_balancer(shop)
    repeat(shop, "Service", "web", "AllocationFailed", "the pool is used up")


@oddity
def load_balancer_got_its_address_after_all(shop):
    as_load_balancer(shop, "192.0.2.1")
    shop.event("Service", "web", "AllocationFailed", "the pool is used up")


@oddity
def controllers_give_advice_on_a_service(shop):
    repeat(shop, "Service", "web", "PolicyViolation", "policy require-labels fail: validation error")
    repeat(shop, "Service", "cart", "NoHints", "there are too few endpoints for hints")


@pytest.mark.parametrize(("cause", "kind", "says", "command"), FAULTS)
def test_a_failure_is_one_defect_with_a_safe_command(cause, kind, says, command):
    shop = Shop()
    cause(shop)
    [defect] = shop.defects()
    assert defect.what.count(says) == 1
    assert command in defect.command
    assert defect.fault == kind


@pytest.mark.parametrize("cause", ODDITIES)
def test_a_normal_transition_is_no_defect(cause):
    shop = Shop()
    cause(shop)
    assert shop.defects() == ()


def test_a_warning_about_a_claim_is_the_cause_only_while_its_workload_has_an_alert():
    shop = Shop()
    with_volume(shop, "")
    repeat(shop, "PersistentVolumeClaim", "data", "VolumeConditionAbnormal", "the array is offline")
    assert shop.defects() == ()
    diagnosis = shop.diagnosis("store")
    assert diagnosis.verdict == "likely"
    assert diagnosis.hypotheses[0].defect.what == 'PersistentVolumeClaim data reports "the array is offline".'


def test_a_custom_resource_keeps_no_value_of_its_spec_and_survives_an_export():
    spec = {"password": "hunter2", "auth": {"secretRef": {"name": "login", "key": "hunter2"}}}
    status = {
        "token": "hunter2",
        "parents": [{"conditions": [{"type": "Accepted", "status": False, "message": "hunter2"}, "odd"]}],
    }
    found = Custom.model_validate({"kind": "Route", "metadata": {"name": "a"}, "spec": spec, "status": status})
    assert "hunter2" not in repr(found)
    assert [(each.kind, each.name) for each in found.references] == [("Secret", "login")]
    assert found.status.condition("Accepted", "False")
    assert Custom.model_validate(found.model_dump(mode="json", by_alias=True, exclude_defaults=True)) == found
