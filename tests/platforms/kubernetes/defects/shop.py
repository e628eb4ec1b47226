"""Builds small clusters as the API server describes them: a healthy shop, and the means to break it."""

from copy import deepcopy
from datetime import UTC, datetime, timedelta

from incident_commander.core.kubernetes import KINDS, ClusterState, Custom
from incident_commander.core.telemetry import AlertSignal, LogRecord, Observations, Window
from incident_commander.fixes.agents.diagnosis import diagnose_from_telemetry
from incident_commander.platforms.kubernetes.defects import find_cluster_defects

NOW = datetime(2026, 3, 4, 12, 0, tzinfo=UTC)
DAYS = 3 * 24 * 60
"""In minutes."""


def ago(minutes):
    return (NOW - timedelta(minutes=minutes)).isoformat()


def condition(name, status, minutes=3, reason="", message=""):
    return {"type": name, "status": status, "lastTransitionTime": ago(minutes), "reason": reason, "message": message}


def ended(code=1, reason="Error", minutes=0.5, lasted=0.2, message=""):
    times = {"startedAt": ago(minutes + lasted), "finishedAt": ago(minutes)}
    return {"terminated": {"exitCode": code, "reason": reason, "message": message, **times}}


class Shop:
    """Three nodes, and web, which calls cart, which calls store. Objects are plain dictionaries that tests change."""

    def __init__(self):
        self.items, self.logs = [], []
        for number, zone in enumerate("aab", 1):
            labels = {"kubernetes.io/hostname": f"node-{number}", "zone": zone}
            status = {"allocatable": {"cpu": "4", "memory": "8Gi", "pods": "30"}}
            status["conditions"] = [condition("Ready", "True", DAYS)]
            self.add("Node", f"node-{number}", namespace="", labels=labels, spec={}, status=status)
        self.app("web", node="node-1", env={"CART_ADDR": "cart:80"})
        self.app("cart", node="node-2", env={"STORE_HOST": "store", "STORE_PORT": "80"})
        self.app("store", node="node-3")

    def add(self, kind, name, *, namespace="shop", minutes=DAYS, labels=None, owner=None, **fields):
        metadata = {"name": name, "namespace": namespace, "uid": f"{len(self.items):07}-{name}"}
        metadata |= {"creationTimestamp": ago(minutes), "labels": labels or {}}
        if owner:
            reference = {"kind": owner["kind"], "name": owner["metadata"]["name"], "uid": owner["metadata"]["uid"]}
            metadata["ownerReferences"] = [{**reference, "controller": True}]
        version = KINDS[kind].api_version if kind in KINDS else "operator.example/v1"
        self.items.append({"apiVersion": version, "kind": kind, "metadata": metadata, **fields})
        return self.items[-1]

    def app(self, name, *, node="node-1", env=None, namespace="shop", minutes=DAYS):
        """A Deployment with one ready pod, and its Service."""
        container = {
            "name": "app",
            "image": f"registry.example/{name}:1",
            "ports": [{"name": "http", "containerPort": 8080}],
            "env": [{"name": key, "value": value} for key, value in (env or {}).items()],
            "resources": {"requests": {"cpu": "500m"}, "limits": {"memory": "256Mi"}},
        }
        template = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [container]}}
        spec = {"replicas": 1, "selector": {"matchLabels": {"app": name}}, "template": template}
        status = {"replicas": 1, "readyReplicas": 1, "updatedReplicas": 1}
        self.add("Deployment", name, namespace=namespace, minutes=minutes, spec=spec, status=status)
        self._revision(name, node, minutes)
        ports = [{"port": 80, "targetPort": 8080}]
        self.add(
            "Service", name, namespace=namespace, minutes=minutes, spec={"selector": {"app": name}, "ports": ports}
        )

    def get(self, kind, name):
        """The newest object of a kind with this name, or with this name and a generated suffix."""
        own = [each for each in self.items if each["kind"] == kind]
        exact = [each for each in own if each["metadata"]["name"] == name]
        return (exact or [each for each in own if each["metadata"]["name"].startswith(f"{name}-")])[-1]

    def remove(self, kind, name):
        self.items.remove(self.get(kind, name))

    def configure(self, name, container=None, **spec):
        """Change a workload and its pod as if they had always been like this."""
        for kind in ("Deployment", "ReplicaSet", "Pod"):
            found = self.get(kind, name)["spec"]
            found = found if kind == "Pod" else found["template"]["spec"]
            found.update(deepcopy(spec))
            found["containers"][0].update(deepcopy(container or {}))

    def roll_out(self, name, container=None, *, minutes=3, **spec):
        """Start a new revision, whose pod is ready until it is broken. The old pod keeps running."""
        workload = self.get("Deployment", name)
        pods = workload["spec"]["template"]["spec"]
        pods.update(spec)
        pods["containers"][0].update(container or {})
        workload["status"]["replicas"] = 2
        self._revision(name, self.get("Pod", name)["spec"]["nodeName"], minutes)

    def pending(self, name, message="0/3 nodes are available.", minutes=3):
        """Take the pod off its node. Without a message, the scheduler has not looked at it."""
        pod = self.get("Pod", name)
        pod["metadata"]["creationTimestamp"], pod["spec"]["nodeName"] = ago(minutes), ""
        rejected = [condition("PodScheduled", "False", minutes, "Unschedulable", message)] if message else []
        pod["status"] = {"phase": "Pending", "conditions": rejected}

    def unready(self, name, state=None, last=None, restarts=0, minutes=3):
        """Make the pod unready; by default its container keeps running."""
        status = self.get("Pod", name)["status"]
        status["conditions"] = [condition("Ready", "False", minutes)]
        state = state or {"running": {"startedAt": ago(minutes)}}
        status["containerStatuses"] = [
            {"name": "app", "state": state, "lastState": last or {}, "restartCount": restarts}
        ]

    def waiting(self, name, reason, message="", minutes=3):
        self.unready(name, {"waiting": {"reason": reason, "message": message}}, minutes=minutes)

    def crash(self, name, line="", restarts=4, minutes=3, **end):
        self.unready(name, {"waiting": {"reason": "CrashLoopBackOff"}}, ended(**end), restarts, minutes)
        if line:
            self.log(name, line)

    def refuse(self, name, message, minutes=3):
        """Remove the pod, and let the API server refuse its replacement."""
        self.remove("Pod", name)
        failure = condition("ReplicaFailure", "True", minutes, "FailedCreate", message)
        for kind in ("Deployment", "ReplicaSet"):
            self.get(kind, name)["status"] = {"conditions": [failure] if message else []}

    def event(self, kind, name, reason, message, *, minutes=0.6, uid=None, type="Warning"):
        about = {"kind": kind, **{key: self.get(kind, name)["metadata"][key] for key in ("name", "namespace", "uid")}}
        self.add(
            "Event", f"event-{len(self.items)}", minutes=minutes, involvedObject=about | ({"uid": uid} if uid else {}),
            type=type, reason=reason, message=message, firstTimestamp=ago(minutes), lastTimestamp=ago(minutes),
        )  # fmt: skip

    def log(self, service, line, level="ERROR", minutes=0.5):
        self.logs.append(LogRecord(NOW - timedelta(minutes=minutes), service, level, line))

    def state(self, without=()):
        kinds = [kind for kind in KINDS if kind not in without]
        objects = {k: [KINDS[k].type.model_validate(e) for e in self.items if e["kind"] == k] for k in kinds}
        for each in (Custom.model_validate(each) for each in self.items if each["kind"] not in KINDS):
            objects.setdefault(each.qualified_kind, []).append(each)
        return ClusterState("test", NOW, objects, frozenset((kind, "") for kind in kinds))

    def defects(self, without=(), **options):
        return find_cluster_defects(self.state(without), self.logs, **options)

    def observations(self, alert="web", name="HighErrorRate"):
        fired = NOW - timedelta(minutes=1)
        return Observations(
            Window(start=NOW - timedelta(hours=1), end=NOW), fired, logs=tuple(self.logs),
            alerts=(AlertSignal(name, alert, fired),), clusters=(self.state(),),
        )  # fmt: skip

    def diagnosis(self, alert="web", name="HighErrorRate"):
        seen = self.observations(alert, name)
        return diagnose_from_telemetry(seen, {alert: seen.onset_hint}).diagnosis

    def _revision(self, name, node, minutes):
        workload = self.get("Deployment", name)
        uid, namespace = workload["metadata"]["uid"], workload["metadata"]["namespace"]
        number = 1 + sum(each["metadata"].get("ownerReferences", [{}])[0].get("uid") == uid for each in self.items)
        mark, template = f"bcdfg{'bcdfg'[number]}", deepcopy(workload["spec"]["template"])
        place = {"namespace": namespace, "minutes": minutes}
        spec, status = {"replicas": 1, "template": template}, {"replicas": 1}
        stored = self.add("ReplicaSet", f"{name}-{mark}", owner=workload, spec=spec, status=status, **place)
        stored["metadata"]["annotations"] = {"deployment.kubernetes.io/revision": str(number)}
        running = {"name": "app", "ready": True, "state": {"running": {"startedAt": ago(minutes)}}}
        status = {
            "phase": "Running",
            "conditions": [condition("Ready", "True", minutes)],
            "containerStatuses": [running],
        }
        labels, spec = {"app": name, "pod-template-hash": mark}, {**deepcopy(template["spec"]), "nodeName": node}
        self.add("Pod", f"{name}-{mark}-x7k2p", labels=labels, owner=stored, spec=spec, status=status, **place)
