"""A cluster with common operators, which can be written as a dump."""

import json
from datetime import datetime

from tests.lab.eks.objects import Objects
from tests.lab.eks.parts import (
    DAY,
    NOW,
    OLD,
    REGISTRY,
    ago,
    condition,
    container,
    digest,
    is_ready,
    name_of,
    present,
    template,
)


class Cluster(Objects):
    """Replica counts and EndpointSlices are derived from the pods when the dump is written."""

    def karpenter(self, name, **spec):
        """Add the controller, and return a working NodePool and its EC2NodeClass."""
        self.app(
            "karpenter",
            template("karpenter", container("controller", "public.ecr.aws/karpenter/controller:1.6.3", 8081)),
            ns="kube-system",
        )
        terms = [{"tags": {"karpenter.sh/discovery": "prod"}}]
        kinds = ("AMIsReady", "SecurityGroupsReady", "InstanceProfileReady", "SubnetsReady", "Ready")
        node_class = self.add(
            "karpenter.k8s.aws/v1",
            "EC2NodeClass",
            f"{name}-al2023",
            "",
            spec={
                "role": "KarpenterNodeRole-prod",
                "amiSelectorTerms": [{"alias": "al2023@v20261102"}],
                "subnetSelectorTerms": terms,
                "securityGroupSelectorTerms": terms,
            },
            status={"conditions": [condition(kind, True, reason=kind) for kind in kinds]},
        )
        spec = {
            "nodeClassRef": {"group": "karpenter.k8s.aws", "kind": "EC2NodeClass", "name": name_of(node_class)},
            "requirements": [{"key": "kubernetes.io/arch", "operator": "In", "values": ["amd64"]}],
            **spec,
        }
        pool = self.add(
            "karpenter.sh/v1",
            "NodePool",
            name,
            "",
            spec={"limits": {"cpu": "200"}, "template": {"spec": spec}},
            status={
                "resources": {"cpu": "0", "nodes": "0"},
                "conditions": [
                    condition(kind, True, reason=kind) for kind in ("ValidationSucceeded", "NodeClassReady", "Ready")
                ],
            },
        )
        return pool, node_class

    def pool_node(self, pool, age, startup=None):
        """Add a node with its NodeClaim. A node that still has its startup taint is not initialized."""
        node = self.node(
            "a", age, {"karpenter.sh/registered": "true"}, [startup] if startup else [], pool=name_of(pool)
        )
        conditions = [
            condition("Launched", True, age + 0.5, "Launched"),
            condition("Registered", True, age, "Registered"),
        ]
        if startup:
            conditions += [
                condition(
                    "Initialized",
                    "Unknown",
                    age,
                    "StartupTaintsExist",
                    f'StartupTaint "{startup["key"]}:{startup["effect"]}" still exists',
                ),
                condition("Ready", "Unknown", age + 0.5, "ReconcilingDependents", "Initialized=Unknown"),
            ]
        else:
            node["metadata"]["labels"]["karpenter.sh/initialized"] = "true"
            conditions += [condition(kind, True, age - 1, kind) for kind in ("Initialized", "Ready")]
        claim = self.add(
            "karpenter.sh/v1",
            "NodeClaim",
            f"{name_of(pool)}-{digest(name_of(node), 5)}",
            "",
            age + 0.6,
            pool,
            {"labels": {"karpenter.sh/nodepool": name_of(pool)}},
            spec=pool["spec"]["template"]["spec"],
            status={"nodeName": name_of(node), "providerID": node["spec"]["providerID"], "conditions": conditions},
        )
        node["metadata"]["ownerReferences"] = [
            {
                "apiVersion": claim["apiVersion"],
                "kind": "NodeClaim",
                "name": name_of(claim),
                "uid": claim["metadata"]["uid"],
            }
        ]
        count = len(self.owned(pool, "NodeClaim"))
        pool["status"]["resources"] = {"cpu": str(4 * count), "nodes": str(count)}
        return node, claim

    def keda(self, name, trigger, replicas, limits, conditions, active=True):
        """Add the operator and a ScaledObject, and return the HorizontalPodAutoscaler that it owns."""
        self.app(
            "keda-operator",
            template("keda-operator", container("keda-operator", "ghcr.io/kedacore/keda:2.17.2", 8081)),
            1,
            ns="keda",
        )
        activity = (
            ("ScalerActive", "Scaling is performed because triggers are active")
            if active
            else ("ScalerNotActive", "Scaling is not performed because triggers are not active")
        )
        states = [
            condition(
                "Ready", True, OLD, "ScaledObjectReady", "ScaledObject is defined correctly and is ready for scaling"
            ),
            condition("Active", active, OLD, *activity),
            condition("Fallback", False, OLD, "NoFallbackFound", "No fallbacks are active on this scaled object"),
            condition("Paused", "Unknown"),
        ]
        for state in states:
            del state["lastTransitionTime"]
        metric = f"s0-{trigger['type']}"
        scaled = self.add(
            "keda.sh/v1alpha1",
            "ScaledObject",
            name,
            spec={
                "scaleTargetRef": {"name": name},
                "minReplicaCount": limits[0],
                "maxReplicaCount": limits[1],
                "triggers": [trigger],
            },
            status={"hpaName": f"keda-hpa-{name}", "externalMetricNames": [metric], "conditions": states},
        )
        spec = {
            "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": name},
            "minReplicas": max(limits[0], 1),
            "maxReplicas": limits[1],
            "metrics": [
                {
                    "type": "External",
                    "external": {"metric": {"name": metric}, "target": {"type": "AverageValue", "averageValue": "1"}},
                }
            ],
        }
        conditions = [
            condition(
                "AbleToScale",
                True,
                OLD,
                "SucceededGetScale",
                "the HPA controller was able to get the target's current scale",
            ),
            *conditions,
        ]
        return self.add(
            "autoscaling/v2",
            "HorizontalPodAutoscaler",
            f"keda-hpa-{name}",
            owner=scaled,
            spec=spec,
            status={"currentReplicas": replicas, "desiredReplicas": replicas, "conditions": conditions},
        )

    def rollout(self, name, strategy, age, new_pods):
        """Add a Rollout whose second revision is `age` old, and return it with both template hashes."""
        self.app(
            "argo-rollouts",
            template("argo-rollouts", container("argo-rollouts", "quay.io/argoproj/argo-rollouts:v1.8.3")),
            1,
            ns="argo-rollouts",
        )
        body = template(name, container(name, f"{REGISTRY}/{name}:2.9.0"))
        rollout = self.add(
            "argoproj.io/v1alpha1",
            "Rollout",
            name,
            meta={"generation": 2, "annotations": {"rollout.argoproj.io/revision": "2"}},
            spec={"replicas": 3, "selector": {"matchLabels": {"app": name}}, "template": body, "strategy": strategy},
        )
        hashes = []
        for revision, (source, count, since) in enumerate(((template(name), 3, OLD), (body, new_pods, age)), 1):
            replica_set = self.replica_set(rollout, source, count, since, revision)
            hashes.append(replica_set["metadata"]["labels"]["rollouts-pod-template-hash"])
            for _ in range(count):
                self.replica(replica_set, since)
        rollout["status"] = {
            "observedGeneration": "2",
            "stableRS": hashes[0],
            "currentPodHash": hashes[1],
            "replicas": 3 + new_pods,
            "updatedReplicas": new_pods,
            "readyReplicas": 3,
            "availableReplicas": 3,
            "conditions": [
                condition("Available", True, OLD, "AvailableReason", "Rollout has minimum availability"),
                condition("Healthy", False, age, "RolloutHealthy", "Rollout is not healthy"),
                condition("Completed", False, age, "RolloutCompleted", "RolloutCompleted"),
            ],
        }
        return rollout, *hashes

    def postgres(self, name, status, meta=None):
        self.app(
            "cnpg-controller-manager",
            template(
                "cnpg-controller-manager", container("manager", "ghcr.io/cloudnative-pg/cloudnative-pg:1.26.1", 9443)
            ),
            1,
            ns="cnpg-system",
        )
        database = self.add(
            "postgresql.cnpg.io/v1",
            "Cluster",
            name,
            meta=meta,
            spec={"instances": 1, "storage": {"size": "20Gi", "storageClass": "gp3"}},
            status={
                "instances": 1,
                "currentPrimary": f"{name}-1",
                "targetPrimary": f"{name}-1",
                "writeService": f"{name}-rw",
                **status,
            },
        )
        self.claim(f"{name}-1", "a", owner=database)
        self.service(f"{name}-rw", {"cnpg.io/cluster": name, "cnpg.io/instanceRole": "primary"}, 5432, owner=database)
        return database

    def count_replicas(self):
        for item in self.find("ReplicaSet") + self.find("StatefulSet") + self.find("DaemonSet"):
            pods = self.owned(item)
            total, ready = len(pods), sum(map(is_ready, pods))
            counts = {"replicas": total, **present(readyReplicas=ready, availableReplicas=ready)}
            if item["kind"] == "DaemonSet":
                counts = {
                    "desiredNumberScheduled": total,
                    "currentNumberScheduled": total,
                    "updatedNumberScheduled": total,
                    "numberMisscheduled": 0,
                    "numberReady": ready,
                    **present(numberAvailable=ready, numberUnavailable=total - ready),
                }
            if item["kind"] == "StatefulSet":
                counts["updatedReplicas"] = total
            item["status"] = counts | item.get("status", {})
        for item in self.find("Deployment"):
            replica_set = self.owned(item, "ReplicaSet")[0]  # any others are earlier revisions
            wanted, status = item["spec"]["replicas"], replica_set["status"]
            ready, created = status.get("readyReplicas", 0), item["metadata"]["creationTimestamp"]
            failures = status.get("conditions", [])
            changes = [c["lastTransitionTime"] for pod in self.owned(replica_set) for c in pod["status"]["conditions"]]
            changes += [pod["metadata"]["creationTimestamp"] for pod in self.owned(replica_set)]
            available = condition(
                "Available", True, OLD, "MinimumReplicasAvailable", "Deployment has minimum availability."
            ) | {"lastTransitionTime": created}
            if ready < wanted - wanted // 4:
                since = max([created, *changes, *(c["lastTransitionTime"] for c in failures)])
                available.update(
                    status="False",
                    reason="MinimumReplicasUnavailable",
                    message="Deployment does not have minimum availability.",
                    lastTransitionTime=since,
                )
            progress = condition(
                "Progressing",
                True,
                OLD,
                "NewReplicaSetAvailable",
                f'ReplicaSet "{name_of(replica_set)}" has successfully progressed.',
            ) | {"lastTransitionTime": created}
            if not ready and wanted and created > ago(DAY):
                deadline = (NOW - datetime.fromisoformat(created)).total_seconds() / 60 - 10
                progress = condition(
                    "Progressing",
                    False,
                    deadline,
                    "ProgressDeadlineExceeded",
                    f'ReplicaSet "{name_of(replica_set)}" has timed out progressing.',
                )
            item["status"] = (
                status
                | present(updatedReplicas=status["replicas"], unavailableReplicas=wanted - ready)
                | {"observedGeneration": 1, "conditions": [available, progress, *failures]}
            )

    def add_endpoints(self):
        for service in self.find("Service"):
            ns, spec = service["metadata"]["namespace"], service["spec"]
            pods = [
                pod
                for pod in self.find("Pod")
                if pod["metadata"]["namespace"] == ns
                and "podIP" in pod["status"]
                and spec["selector"].items() <= pod["metadata"]["labels"].items()
            ]
            endpoints = [
                {
                    "addresses": [pod["status"]["podIP"]],
                    "conditions": {"ready": is_ready(pod), "serving": is_ready(pod), "terminating": False},
                    "nodeName": pod["spec"]["nodeName"],
                    "targetRef": {"kind": "Pod", "namespace": ns, "name": name_of(pod), "uid": pod["metadata"]["uid"]},
                }
                for pod in pods
            ]
            meta = {
                "labels": {"kubernetes.io/service-name": name_of(service)},
                "creationTimestamp": service["metadata"]["creationTimestamp"],
            }
            ports = [{"name": "", "port": spec["ports"][0]["targetPort"], "protocol": "TCP"}]
            self.add(
                "discovery.k8s.io/v1",
                "EndpointSlice",
                f"{name_of(service)}-{digest(spec, 5)}",
                ns,
                owner=service,
                meta=meta,
                addressType="IPv4",
                endpoints=endpoints or None,
                ports=ports if pods else None,
            )

    def add_namespaces(self):
        accounts = {(item["metadata"]["namespace"], name_of(item)) for item in self.find("ServiceAccount")}
        used = {(pod["metadata"]["namespace"], pod["spec"]["serviceAccountName"]) for pod in self.find("Pod")}
        namespaces = {item["metadata"].get("namespace", "default") for item in self.items}
        for ns, name in sorted((used | {(ns, "default") for ns in namespaces}) - accounts):
            self.account(name, ns=ns)
        for ns in sorted(namespaces - set(map(name_of, self.find("Namespace")))):
            self.namespace(ns)

    def namespace(self, name, labels=None, annotations=None):
        meta = present(labels={"kubernetes.io/metadata.name": name, **(labels or {})}, annotations=annotations)
        self.add("v1", "Namespace", name, "", 400 * DAY, meta=meta, status={"phase": "Active"})

    def write(self, folder):
        self.count_replicas()
        self.add_endpoints()
        self.add_namespaces()
        folder.mkdir(parents=True, exist_ok=True)
        (folder / "alert.json").write_text(json.dumps(self.alert_body) + "\n")
        dump = json.dumps({"apiVersion": "v1", "kind": "List", "items": self.items})
        (folder / "kubernetes.json").write_text("\n".join([dump, *self.logs]) + "\n")
