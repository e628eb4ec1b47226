"""Each fault gives exactly one defect, with the right service, kind and sentence."""

import shlex

import pytest

from .shop import Shop, ago, condition, ended

FAULTS = []
HOST = "kubernetes.io/hostname"
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
CART = {"matchLabels": {"app": "cart"}}


def fault(service, kind, says):
    def register(cause):
        FAULTS.append(pytest.param(cause, service, kind, says, id=cause.__name__))
        return cause

    return register


def nodes(shop):
    return [each for each in shop.items if each["kind"] == "Node"]


# Scheduling


@fault("cart", "unschedulable", "they request 6 CPUs, but the largest available node has only 4 allocatable")
def request_larger_than_any_node(shop):
    shop.configure("cart", {"resources": {"requests": {"cpu": "6"}}})
    shop.pending("cart")


@fault("cart", "unschedulable", "they request 4Gi of memory, but no available node has more than 2Gi left")
def nodes_are_full(shop):
    shop.app("search", node="node-2")
    for name, memory in (("web", "6Gi"), ("store", "7Gi"), ("search", "7Gi"), ("cart", "4Gi")):
        shop.configure(name, {"resources": {"limits": {"memory": memory}}})
    shop.pending("cart")


@fault("cart", "unschedulable", "they request 500m of CPU, but no available node has that much left")
def nodes_are_full_of_pods_that_were_not_read(shop):
    shop.pending("cart", "0/3 nodes are available: 3 Insufficient cpu. preemption: not helpful.")


@fault("cart", "unschedulable", "node selector zone=c (the nodes have zone=a and zone=b)")
def selector(shop):
    shop.configure("cart", nodeSelector={"zone": "c"})
    shop.pending("cart")


@fault("cart", "unschedulable", "required node affinity zone notin (a, b)")
def node_affinity(shop):
    term = {"matchExpressions": [{"key": "zone", "operator": "NotIn", "values": ["a", "b"]}]}
    shop.configure("cart", affinity={"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": [term]}}})
    shop.pending("cart")


@fault("cart", "unschedulable", "rules out every available node: they must not have the same zone as a pod with app")
def anti_affinity(shop):
    term = {"labelSelector": {"matchExpressions": [{"key": "app", "operator": "Exists"}]}, "topologyKey": "zone"}
    shop.configure("cart", affinity={"podAntiAffinity": {REQUIRED: [term]}})
    shop.pending("cart")


@fault("cart", "unschedulable", "pod affinity: they must have the same zone as a pod with app=cache")
def pod_affinity(shop):
    term = {"labelSelector": {"matchLabels": {"app": "cache"}}, "topologyKey": "zone"}
    shop.configure("cart", affinity={"podAffinity": {REQUIRED: [term]}})
    shop.pending("cart")


@fault("cart", "unschedulable", "topology spread constraint on rack with maxSkew 1")
def spread(shop):
    shop.configure("cart", topologySpreadConstraints=[{"topologyKey": "rack", "labelSelector": CART}])
    shop.pending("cart")


@fault("cart", "unschedulable", "do not tolerate the taint team=ml:NoSchedule of node-2 and node-3")
def taint_beside_a_control_plane(shop):
    first, *workers = nodes(shop)
    first["metadata"]["labels"]["node-role.kubernetes.io/control-plane"] = ""
    first["spec"]["unschedulable"] = True
    for node in workers:
        node["spec"]["taints"] = [{"key": "team", "value": "ml", "effect": "NoSchedule"}]
    shop.pending("cart")


@fault("cart", "unschedulable", "every node that could run them is cordoned: node-3.")
def cordon_of_the_only_selected_node(shop):
    shop.configure("cart", nodeSelector={"zone": "b"})
    shop.get("Node", "node-3")["spec"]["unschedulable"] = True
    shop.pending("cart")


@fault("cart", "unschedulable", "host port 9100 is in use on every available node")
def host_port(shop):
    for name in ("cart", "store"):
        shop.configure(name, {"ports": [{"containerPort": 8080, "hostPort": 9100}]}, nodeSelector={"zone": "b"})
    shop.pending("cart")


@fault("cart", "unschedulable", "specify the scheduler volcano")
def other_scheduler(shop):
    shop.configure("cart", schedulerName="volcano")
    shop.pending("cart", "")


# Admission


def quota(shop, resource, hard, used):
    shop.add("ResourceQuota", "team", minutes=5, status={"hard": {resource: hard}, "used": {resource: used}})


@fault("cart", "quota_exhaustion", "caps limits.memory at 512Mi, with 512Mi in use, and each pod needs 256Mi")
def memory_quota(shop):
    quota(shop, "limits.memory", "512Mi", "512Mi")
    shop.refuse("cart", 'pods "x" is forbidden: exceeded quota: team, requested: limits.memory=256Mi, used: limits.m')


@fault("cart", "quota_exhaustion", "ResourceQuota team caps count/pods at 2, with 2 in use.")
def pod_quota_without_a_message(shop):
    quota(shop, "count/pods", "2", "2")
    shop.refuse("cart", "")


@fault("cart", "quota_exhaustion", "requires every container to set limits.cpu")
def quota_needs_a_limit(shop):
    shop.refuse("cart", 'pods "x" is forbidden: failed quota: team: must specify limits.cpu for: app')


@fault("cart", "quota_exhaustion", "cart has no Service, and none can be created: ResourceQuota team caps services")
def service_quota(shop):
    quota(shop, "services", "2", "2")
    shop.remove("Service", "cart")


@fault("store", "quota_exhaustion", "no storage quota left for it: ResourceQuota team caps requests.storage at 500Mi")
def storage_quota(shop):
    quota(shop, "requests.storage", "500Mi", "0")
    mount(shop)


@fault("cart", "bad_config", "LimitRange small allows at most 128Mi of memory, but container app sets 256Mi")
def limit_range(shop):
    shop.add("LimitRange", "small", spec={"limits": [{"type": "Container", "max": {"memory": "128Mi"}}]})
    shop.refuse("cart", 'pods "x" is forbidden: maximum memory usage per Container is 128Mi, but limit is 256Mi')


@fault("cart", "bad_config", "their service account robot does not exist in namespace shop")
def service_account(shop):
    shop.configure("cart", serviceAccountName="robot")
    shop.refuse("cart", "")


@fault("cart", "control_plane_failure", "webhook check.example calls Service guard, which does not exist")
def webhook_without_a_server(shop):
    hook = {"name": "check.example", "clientConfig": {"service": {"namespace": "policy", "name": "guard"}}}
    shop.add("ValidatingWebhookConfiguration", "guard", namespace="", webhooks=[hook])
    shop.refuse("cart", 'Internal error occurred: failed calling webhook "check.example": failed to call webhook')


@fault("cart", "bad_config", 'webhook check.example denies them: "the label team is required"')
def webhook_denies(shop):
    shop.refuse("cart", 'admission webhook "check.example" denied the request: the label team is required')


@fault("cart", "bad_config", 'the API server rejects them: "violates PodSecurity')
def pod_security(shop):
    shop.refuse("cart", 'Error creating: pods "x" is forbidden: violates PodSecurity "restricted:latest": privileged')


# Volumes


def mount(shop, claim=None, volume=None, phase="Available"):
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    shop.configure("store", {"volumeMounts": [{"name": "data", "mountPath": "/data"}]}, volumes=volumes)
    usual = {"accessModes": ["ReadWriteOnce"], "storageClassName": ""}
    if claim is not None:
        spec = usual | {"resources": {"requests": {"storage": "1Gi"}}} | claim
        shop.add("PersistentVolumeClaim", "data", minutes=3, spec=spec, status={"phase": "Pending"})
        spec = usual | {"capacity": {"storage": "1Gi"}} | (volume or {})
        shop.add("PersistentVolume", "disk", namespace="", spec=spec, status={"phase": phase})
    if phase != "in use":
        shop.pending("store", "0/3 nodes are available: pod has unbound immediate PersistentVolumeClaims.")


@fault("store", "volume_failure", "its PersistentVolumeClaim data does not exist")
def missing_claim(shop):
    mount(shop)


@fault("store", "volume_failure", "asks for the storage class gp4, which does not exist")
def missing_class(shop):
    mount(shop, {"storageClassName": "gp4"})


@fault("store", "volume_failure", "waiting for the provisioner ebs.csi.aws.com")
def missing_driver(shop):
    shop.add("StorageClass", "gp3", namespace="", provisioner="ebs.csi.aws.com")
    mount(shop, {"storageClassName": "gp3"})


@fault("store", "volume_failure", "the claim asks for 1Gi, but the capacity of the volume is 500Mi")
def small_volume(shop):
    mount(shop, {}, {"capacity": {"storage": "500Mi"}})


@fault("store", "volume_failure", "needs the access mode ReadWriteMany, but the volume offers ReadWriteOnce")
def access_mode(shop):
    mount(shop, {"accessModes": ["ReadWriteMany"]})


@fault("store", "volume_failure", "the selector tier=fast of the claim does not match")
def volume_selector(shop):
    mount(shop, {"selector": {"matchLabels": {"tier": "fast"}}})


@fault("store", "volume_failure", "still reserved for the deleted claim old")
def released_volume(shop):
    mount(shop, {}, {"claimRef": {"namespace": "shop", "name": "old"}}, "Released")


@fault("store", "volume_failure", "still attached to another node")
def attached_elsewhere(shop):
    shop.waiting("store", "ContainerCreating")
    shop.event("Pod", "store", "FailedAttachVolume", 'Multi-Attach error for volume "disk" Volume is already used')


@fault("store", "volume_failure", "cannot use the volume mounted at /data, because user 1000 lacks permission")
def permissions(shop):
    mount(shop, phase="in use")
    shop.configure("store", securityContext={"runAsUser": 1000})
    shop.crash("store", "could not open the journal: Permission denied")


@fault("store", "volume_failure", "mounted at /data, because the mount is read-only")
def running_on_a_read_only_volume(shop):
    mount(shop, phase="in use")
    shop.log("store", "Failed opening the snapshot for saving: Read-only file system", "WARN")


# Images


def pull(shop, reason):
    shop.waiting("cart", "ImagePullBackOff", 'Back-off pulling image "registry.example/cart:1"')
    shop.event("Pod", "cart", "Failed", f'Failed to pull image "registry.example/cart:1": {reason}')


@fault("cart", "image_pull_failure", "that name and tag were not found in the registry")
def wrong_tag(shop):
    pull(shop, "rpc error: code = NotFound desc = failed to resolve reference: not found")


@fault("cart", "image_pull_failure", "denied access and the pull secret login does not exist")
def missing_pull_secret(shop):
    pull(shop, "failed to authorize: 401 Unauthorized")
    said = "Unable to retrieve some image pull secrets (login); attempting to pull the image may not succeed."
    shop.event("Pod", "cart", "FailedToRetrieveImagePullSecret", said)


@fault("cart", "image_pull_failure", "cannot resolve the registry registry.example in DNS")
def registry_name(shop):
    pull(shop, "dial tcp: lookup registry.example on 10.0.0.2:53: no such host")


@fault("cart", "image_pull_failure", "the registry registry.example is unreachable")
def registry_down(shop):
    pull(shop, "failed to authorize: dial tcp 10.0.0.9:443: i/o timeout")


# Running containers


def probe(shop, name, said, **probes):
    shop.configure("cart", probes)
    if name == "Readiness":
        shop.unready("cart")
    else:
        shop.crash("cart", code=137)
    shop.event("Pod", "cart", "Unhealthy", f"{name} probe failed: {said}")


REFUSED = "dial tcp 10.1.0.4:8080: connect: connection refused"


@fault("cart", "probe_failure", "readiness probe of cart checks port 9090, but its container serves port 8080")
def probe_port(shop):
    probe(shop, "Readiness", REFUSED, readinessProbe={"tcpSocket": {"port": 9090}})


@fault("cart", "probe_failure", "uses the protocol HTTPS, but port http speaks plain HTTP")
def probe_scheme(shop):
    said = "http: server gave HTTP response to HTTPS client"
    probe(shop, "Liveness", said, livenessProbe={"httpGet": {"port": "http", "scheme": "HTTPS"}})


@fault("cart", "probe_failure", "uses the gRPC health protocol, which the server on port 8080 does not speak")
def grpc_probe_of_a_web_server(shop):
    probes = {"readinessProbe": {"grpc": {"port": 8080}}, "livenessProbe": {"httpGet": {"port": 8080}}}
    probe(shop, "Readiness", "timeout: failed to connect service within 1s", **probes)


@fault("cart", "probe_failure", "requests the path /helth, which returns HTTP status 404")
def probe_path(shop):
    said = "HTTP probe failed with statuscode: 404"
    probe(shop, "Liveness", said, livenessProbe={"httpGet": {"port": 8080, "path": "/helth"}})


@fault("cart", "probe_failure", "liveness probe of cart gives up 4 seconds after startup")
def probe_too_early(shop):
    timing = {"initialDelaySeconds": 1, "periodSeconds": 1}
    probe(shop, "Liveness", REFUSED, livenessProbe={"httpGet": {"port": 8080}, **timing})


@fault("cart", "out_of_memory", "was OOM-killed and has restarted 4 times, because it needs more than its memory limit")
def out_of_memory(shop):
    shop.crash("cart", code=137, reason="OOMKilled")


@fault("cart", "out_of_memory", "its memory limit of 64m")
def limit_in_thousandths_of_a_byte(shop):
    shop.configure("cart", {"resources": {"limits": {"memory": "64m"}}})
    shop.waiting("cart", "ContainerCreating")
    shop.event("Pod", "cart", "FailedMount", "write ca.crt: no space left on device")


@fault("cart", "disk_full", "evicted because they use too much ephemeral storage")
def evicted(shop):
    said = "Pod ephemeral local storage usage exceeds the total limit of containers 1Gi."
    status = {"phase": "Failed", "reason": "Evicted", "message": said, "conditions": [condition("Ready", "False")]}
    shop.get("Pod", "cart")["status"] = status


@fault("cart", "bad_config", "the Secret keys does not exist in namespace shop")
def missing_secret(shop):
    shop.waiting("cart", "CreateContainerConfigError", 'secret "keys" not found')


@fault("cart", "bad_config", "the ConfigMap flags has no key named beta")
def missing_key(shop):
    shop.waiting("cart", "CreateContainerConfigError", "couldn't find key beta in ConfigMap shop/flags")


@fault("cart", "bad_config", "the ConfigMap flags does not exist")
def missing_mounted_config_map(shop):
    shop.waiting("cart", "ContainerCreating")
    shop.event("Pod", "cart", "FailedMount", 'MountVolume.SetUp failed for volume "f" : configmap "flags" not found')


@fault("cart", "bad_config", "port 8080 is already in use by container proxy of the same pod")
def port_conflict(shop):
    shop.crash("cart")
    shop.get("Pod", "cart")["spec"]["containers"].append({"name": "proxy", "ports": [{"containerPort": 8080}]})


@fault("cart", "service_down", "exit code 1 and has restarted 4 times; its last output was \"KeyError: 'CURRENCY'\"")
def crash(shop):
    shop.crash("cart", "KeyError: 'CURRENCY'")
    shop.log("cart", "Shutting down", "INFO", minutes=0.4)


@fault("cart", "authentication_failure", "password authentication failed")
def crash_that_names_its_fault(shop):
    shop.crash("cart", 'FATAL: password authentication failed for user "cart"')


@fault("cart", "service_down", "its init container migrate has not finished")
def init_container_waits(shop):
    shop.waiting("cart", "PodInitializing", minutes=6)
    shop.get("Pod", "cart")["status"]["initContainerStatuses"] = [{"name": "migrate", "state": {"running": {}}}]


# Routing


def routing(service, says):
    return fault(service, "routing_misconfiguration", says)


@routing("cart", "Service cart selects app=carts, but the pods of cart have app=cart, so it has no endpoints.")
def service_selector(shop):
    shop.get("Service", "cart")["spec"]["selector"] = {"app": "carts"}


@routing("cart", "Service cart selects app=store, so it sends requests to store instead of cart.")
def service_selects_another_workload(shop):
    shop.get("Service", "cart")["spec"]["selector"] = {"app": "store"}


@routing("cart", "forwards port 80 to the target port web, but cart serves port 8080 (http)")
def target_port(shop):
    shop.get("Service", "cart")["spec"]["ports"][0]["targetPort"] = "web"


@routing("cart", "with the protocol UDP, but cart serves port 8080 with TCP")
def service_protocol(shop):
    shop.get("Service", "cart")["spec"]["ports"][0]["protocol"] = "UDP"


@routing("cart", "cart has no Service, so web cannot resolve its address cart:80")
def deleted_service(shop):
    shop.remove("Service", "cart")


@routing("web", "points to crat:80, but there is no Service crat in namespace shop; the Service is named cart")
def misspelt_address(shop):
    shop.configure("web", {"env": [{"name": "CART_URL", "value": "http://crat:80"}]})


@routing("web", "there is no Service cart in namespace prod; that Service is in namespace shop")
def address_in_another_namespace(shop):
    shop.configure("web", {"env": [{"name": "BACKEND", "value": "cart.prod.svc.cluster.local:80"}]})


@routing("cart", "STORE_PORT of cart points to store:81, but Service store serves port 80")
def port_in_its_own_variable(shop):
    shop.configure("cart", {"env": [{"name": "STORE_HOST", "value": "store"}, {"name": "STORE_PORT", "value": "81"}]})


@routing("web", "its dnsPolicy Default bypasses the cluster's DNS")
def dns_policy(shop):
    shop.roll_out("web", dnsPolicy="Default")


@routing("web", "Ingress public routes shop.example/ to port 443 of the backend Service web, which only has port 80")
def ingress_port(shop):
    path = {"path": "/", "backend": {"service": {"name": "web", "port": {"number": 443}}}}
    shop.add("Ingress", "public", spec={"rules": [{"host": "shop.example", "http": {"paths": [path]}}]})


@routing("web", 'The load balancer of Service web cannot be set up: "unable to resolve at least one subnet"')
def load_balancer(shop):
    shop.event("Service", "web", "FailedBuildModel", "unable to resolve at least one subnet")
    shop.event("Service", "cart", "FailedBuildModel", "unable to resolve at least one subnet", minutes=2)
    shop.event("Service", "cart", "SuccessfullyReconciled", "Successfully reconciled", type="Normal")


@routing("cart", "NetworkPolicy guard blocks the ingress traffic from web to cart")
def policy_admits_others(shop):
    rule = {"from": [{"podSelector": {"matchLabels": {"app": "admin"}}}]}
    shop.add("NetworkPolicy", "guard", spec={"podSelector": CART, "ingress": [rule]})


@routing("cart", "blocks the egress traffic of cart to DNS")
def policy_forgets_dns(shop):
    spec = {"podSelector": CART, "policyTypes": ["Egress"], "egress": [{"ports": [{"port": 8080}]}]}
    shop.add("NetworkPolicy", "guard", spec=spec)


@routing("cart", "blocks the egress traffic of cart to DNS")
def policy_allows_only_its_namespace(shop):
    spec = {"podSelector": CART, "policyTypes": ["Egress"], "egress": [{"to": [{"podSelector": {}}]}]}
    shop.add("NetworkPolicy", "guard", spec=spec)


@routing("cart", "internalTrafficPolicy Local, but no ready pod on node node-1, so it drops the requests of web")
def local_traffic_only(shop):
    shop.get("Service", "cart")["spec"]["internalTrafficPolicy"] = "Local"


@routing("cart", "cart listens on 127.0.0.1:8080 only")
def bound_to_loopback(shop):
    shop.log("cart", "Listening at: http://127.0.0.1:8080", "INFO", minutes=3)
    shop.log("web", "GET http://cart:80: connection refused")


@fault("store", "service_down", "Deployment store is scaled to zero replicas, so Service store has no endpoints.")
def zero_replicas(shop):
    scale_to_zero(shop, "store")


def scale_to_zero(shop, name):
    shop.remove("Pod", name)
    for kind in ("Deployment", "ReplicaSet"):
        shop.get(kind, name).update(status={})
        shop.get(kind, name)["spec"]["replicas"] = 0


# Nodes, the control plane, autoscalers and Jobs


@fault("node-2", "node_failure", "its kubelet has stopped posting")
def kubelet(shop):
    shop.get("Node", "node-2")["status"]["conditions"] = [condition("Ready", "Unknown")]
    shop.unready("cart")


@fault("node-2", "node_failure", "its container runtime is not working")
def runtime(shop):
    shop.get("Node", "node-2")["status"]["conditions"] = [
        condition("Ready", "False", 2, "", "container runtime is down")
    ]


@fault("node-2", "node_failure", "is low on disk space (DiskPressure)")
def pressure(shop):
    shop.get("Node", "node-2")["status"]["conditions"].append(condition("DiskPressure", "True"))
    shop.get("Pod", "cart")["status"] = {"phase": "Failed", "reason": "Evicted", "message": "The node was low on disk"}


@fault("node-2", "network_fault", "its network plugin has no free IP address")
def no_addresses(shop):
    shop.waiting("cart", "ContainerCreating")
    shop.event("Pod", "cart", "FailedCreatePodSandBox", "add cmd: failed to assign an IP address to container")


@fault("kube-scheduler", "control_plane_failure", "neither scheduled nor rejected the pending pod")
def scheduler(shop):
    shop.pending("cart", "")
    shop.pending("store", "")


@fault("kube-controller-manager", "control_plane_failure", "has not acted on a change to Deployment cart")
def controller_manager(shop):
    shop.get("Deployment", "cart")["metadata"] |= {"generation": 4, "managedFields": [{"time": ago(2)}]}


@fault("coredns", "control_plane_failure", "The cluster's DNS is down")
def dns(shop):
    shop.app("coredns", namespace="kube-system")
    scale_to_zero(shop, "coredns")
    shop.crash("cart", "lookup store: i/o timeout")


@fault("cart", "overload", "is at its maximum of 4 replicas")
def autoscaler(shop):
    status = {"conditions": [condition("ScalingLimited", "True", 3, "TooManyReplicas")]}
    shop.add(
        "HorizontalPodAutoscaler", "cart", spec={"scaleTargetRef": {"name": "cart"}, "maxReplicas": 4}, status=status
    )


@fault("backup", "service_down", "Job backup-29000000 has failed (BackoffLimitExceeded) with exit code 2")
def job(shop):
    status = {"conditions": [condition("Failed", "True", 1, "BackoffLimitExceeded")]}
    failed = shop.add("Job", "backup-29000000", minutes=4, status=status)
    status = {"phase": "Failed", "containerStatuses": [{"name": "app", "state": ended(2)}]}
    shop.add("Pod", "backup-29000000-b7x2k", owner=failed, status=status)


@pytest.mark.parametrize(("cause", "service", "kind", "says"), FAULTS)
def test_a_fault_is_one_defect_with_its_fix(cause, service, kind, says):
    shop = Shop()
    cause(shop)
    [defect] = shop.defects()
    assert (defect.service, defect.fault) == (service, kind)
    assert says in defect.what
    assert defect.fix.endswith(".")
    assert shlex.split(defect.command)[0] == "kubectl"


@pytest.mark.parametrize(("cause", "service", "kind", "says"), [each for each in FAULTS if each.id != "job"])
def test_a_fault_behind_an_alert_is_its_cause(cause, service, kind, says):
    shop = Shop()
    cause(shop)
    first = shop.diagnosis().hypotheses[0]
    assert (first.service, first.fault, first.evidence[0].what) == (service, kind, first.defect.what)


@pytest.mark.parametrize("kind", ["Node", "Service", "Pod", "Event", "Deployment", "ReplicaSet", "ServiceAccount"])
def test_a_kind_that_was_not_read_is_not_taken_for_missing_objects(kind):
    shop = Shop()
    shop.configure("cart", serviceAccountName="cart")
    assert shop.defects(without=[kind]) == ()
