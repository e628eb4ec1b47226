"""Generates a dump of a large cluster in the format of `kubectl get -o json`, with one misconfigured Service."""

import json
import textwrap
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from itertools import chain
from pathlib import Path
from uuid import NAMESPACE_URL, uuid5

from pydantic import JsonValue

from incident_commander.core.base import JsonObject
from incident_commander.core.kubernetes import KINDS

FAULT = "app-1", "routing_misconfiguration"
"""The expected answer: the name of the faulty service, and the kind of fault.

The Kubernetes Service of that name selects no pods. The alert fires on one of the faulty service's callers.
"""
_NOW = datetime(2026, 3, 4, 12, tzinfo=UTC)
REPLICAS, _PODS_PER_NODE, _WORKLOADS_PER_NAMESPACE = 10, 25, 50
_HASHES = ("5d8c7b9f64", "6f9b8d7c54", "7c6d5b4f98")
"""The hashes of each workload's three revisions. The pods belong to the last revision."""


def write_large_cluster(folder: Path, pods: int) -> int:
    """Write the case and return the number of its objects. A workload has ten pods, and a pod has two events."""
    folder.mkdir(parents=True)
    alert = {"fired_at": _ago(0), "service": "app-0", "metric": "error_rate", "severity": "critical"}
    (folder / "alert.json").write_text(json.dumps(alert), encoding="utf-8")
    nodes = max(1, pods // _PODS_PER_NODE)
    workloads = (_workload(number, pods // REPLICAS, nodes) for number in range(pods // REPLICAS))
    count = 0
    with (folder / "kubernetes.json").open("w", encoding="utf-8") as file:
        file.write('{\n    "apiVersion": "v1",\n    "items": [')
        for count, each in enumerate(chain(map(_node, range(nodes)), chain.from_iterable(workloads)), 1):
            file.write(",\n" if count > 1 else "\n")
            file.write(textwrap.indent(json.dumps(each, indent=4, sort_keys=True), " " * 8))
        file.write('\n    ],\n    "kind": "List",\n    "metadata": {\n        "resourceVersion": ""\n    }\n}\n')
    return count


def _workload(number: int, workloads: int, nodes: int) -> Iterator[JsonObject]:
    name, namespace = f"app-{number}", f"team-{number // _WORKLOADS_PER_NAMESPACE}"
    callees = [each for each in (3 * number + 1, 3 * number + 2, 3 * number + 3) if each < workloads]
    labels: JsonObject = {"app": name, "app.kubernetes.io/part-of": namespace}

    def spec(revision: int, replicas: int) -> JsonObject:
        template: JsonObject = {"metadata": {"labels": labels}, "spec": _pod_spec(name, revision, callees)}
        return {"replicas": replicas, "selector": {"matchLabels": {"app": name}}, "template": template}

    ready: JsonObject = dict.fromkeys(("replicas", "readyReplicas", "updatedReplicas", "availableReplicas"), REPLICAS)
    applied = {"kubectl.kubernetes.io/last-applied-configuration": json.dumps(spec(3, REPLICAS))}
    deployment = _object("Deployment", name, namespace, labels=labels, annotations={**applied})
    status = ready | {"conditions": _conditions("Available", "Progressing")}
    yield deployment | {"spec": spec(3, REPLICAS), "status": status}
    selector: JsonObject = {"app": f"{name}s" if name == FAULT[0] else name}
    ports: JsonValue = [{"name": "http", "port": 80, "protocol": "TCP", "targetPort": 8080}]
    yield _object("Service", name, namespace) | {"spec": {"selector": selector, "ports": ports, "type": "ClusterIP"}}
    for revision, mark in enumerate(_HASHES, 1):
        annotations: JsonObject = {"deployment.kubernetes.io/revision": str(revision)}
        stored = _object("ReplicaSet", f"{name}-{mark}", namespace, deployment, labels=labels, annotations=annotations)
        is_current = mark == _HASHES[-1]
        yield stored | {"spec": spec(revision, REPLICAS * is_current), "status": ready if is_current else {}}
    for index in range(number * REPLICAS, (number + 1) * REPLICAS):
        own = labels | {"pod-template-hash": _HASHES[-1]}
        pod = _object("Pod", f"{name}-{_HASHES[-1]}-{index:05x}", namespace, stored, labels=own)
        yield pod | _running(_pod_spec(name, 3, callees, f"kube-api-access-{index:05x}"), name, index, nodes)
        yield from _events(pod, namespace, index)
    yield from _add_ons(name, namespace, range(number * REPLICAS, (number + 1) * REPLICAS))


def _add_ons(name: str, namespace: str, pods: range) -> Iterator[JsonObject]:
    """Yield a workload's EndpointSlice, and the custom resources that scale it and write its Secret."""
    endpoints: JsonValue = [
        {"addresses": [f"10.1.{index // 256 % 256}.{index % 256}"], "conditions": {"ready": True}}
        for index in (() if name == FAULT[0] else pods)
    ]
    of_service = _object("EndpointSlice", name, namespace, labels={"kubernetes.io/service-name": name})
    yield of_service | {"addressType": "IPv4", "endpoints": endpoints}
    metadata: JsonObject = {"name": name, "namespace": namespace, "creationTimestamp": _ago(4000)}
    healthy: JsonObject = {"metadata": metadata, "status": {"conditions": _conditions("Ready")}}
    target: JsonObject = {"name": name}
    yield healthy | {"apiVersion": "keda.sh/v1alpha1", "kind": "ScaledObject", "spec": {"scaleTargetRef": target}}
    yield healthy | {"apiVersion": "external-secrets.io/v1", "kind": "ExternalSecret", "spec": {"target": target}}


def _pod_spec(name: str, revision: int, callees: list[int], token: str = "") -> JsonObject:
    settings = {"PORT": "8080", "LOG_LEVEL": "info", "REGION": "eu-west-1", "JAVA_OPTS": "-Xmx384m -XX:+UseG1GC"}
    settings |= {f"APP_{n}_URL": f"http://app-{n}.team-{n // _WORKLOADS_PER_NAMESPACE}.svc:80/api" for n in callees}
    env: list[JsonValue] = [{"name": key, "value": value} for key, value in settings.items()]
    env += [{"name": "DB_PASSWORD", "valueFrom": {"secretKeyRef": {"name": name, "key": "password"}}}]
    env += [{"name": "POD_IP", "valueFrom": {"fieldRef": {"apiVersion": "v1", "fieldPath": "status.podIP"}}}]
    probe: JsonObject = {"httpGet": {"path": "/healthz", "port": 8080, "scheme": "HTTP"}, "failureThreshold": 3}
    probe |= {"periodSeconds": 10, "successThreshold": 1, "timeoutSeconds": 1}
    mounts: list[JsonValue] = [{"name": "config", "mountPath": "/etc/app"}]
    volumes: list[JsonValue] = [{"name": "config", "configMap": {"name": name, "defaultMode": 420}}]
    if token:
        mounts += [{"name": token, "mountPath": "/var/run/secrets/kubernetes.io/serviceaccount", "readOnly": True}]
        field: JsonObject = {"fieldRef": {"apiVersion": "v1", "fieldPath": "metadata.namespace"}, "path": "namespace"}
        sources: JsonValue = [
            {"serviceAccountToken": {"expirationSeconds": 3607, "path": "token"}},
            {"configMap": {"items": [{"key": "ca.crt", "path": "ca.crt"}], "name": "kube-root-ca.crt"}},
            {"downwardAPI": {"items": [field]}},
        ]
        volumes += [{"name": token, "projected": {"defaultMode": 420, "sources": sources}}]
    container: JsonObject = {
        "name": "app", "image": f"registry.example/{name}:1.{revision}", "imagePullPolicy": "IfNotPresent", "env": env,
        "ports": [{"name": "http", "containerPort": 8080, "protocol": "TCP"}], "volumeMounts": mounts,
        "resources": {"requests": {"cpu": "100m", "memory": "256Mi"}, "limits": {"memory": "512Mi"}},
        "livenessProbe": probe, "readinessProbe": probe, "securityContext": {"allowPrivilegeEscalation": False},
        "terminationMessagePath": "/dev/termination-log", "terminationMessagePolicy": "File",
    }  # fmt: skip
    return {
        "containers": [container], "volumes": volumes, "dnsPolicy": "ClusterFirst", "restartPolicy": "Always",
        "schedulerName": "default-scheduler", "securityContext": {"runAsNonRoot": True},
        "serviceAccountName": "default", "terminationGracePeriodSeconds": 30,
    }  # fmt: skip


def _running(spec: JsonObject, name: str, index: int, nodes: int) -> JsonObject:
    """Return the spec and the status of a pod that was scheduled and is ready."""
    tolerations: JsonValue = [
        {"key": f"node.kubernetes.io/{key}", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 300}
        for key in ("not-ready", "unreachable")
    ]
    address, started = f"10.1.{index // 256 % 256}.{index % 256}", _ago(3000 + index % 600)
    container: JsonObject = {
        "name": "app", "ready": True, "started": True, "restartCount": 0, "lastState": {},
        "state": {"running": {"startedAt": started}}, "containerID": f"containerd://{index:064x}",
        "image": f"registry.example/{name}:1.3", "imageID": f"registry.example/{name}@sha256:{index:064x}",
    }  # fmt: skip
    conditions = ("PodReadyToStartContainers", "Initialized", "Ready", "ContainersReady", "PodScheduled")
    status: JsonObject = {
        "phase": "Running", "conditions": _conditions(*conditions, at=started), "containerStatuses": [container],
        "podIP": address, "podIPs": [{"ip": address}], "qosClass": "Burstable", "startTime": started,
    }  # fmt: skip
    return {"spec": spec | {"nodeName": f"node-{index % nodes}", "tolerations": tolerations}, "status": status}


def _events(pod: JsonObject, namespace: str, index: int) -> Iterator[JsonObject]:
    """Yield two events for a pod: a normal event, and a warning that no longer applies."""
    timeout = f'Readiness probe failed: Get "http://10.1.{index // 256 % 256}.{index % 256}:8080/healthz": EOF'
    for kind, reason, message in (("Normal", "Started", "Started container app"), ("Warning", "Unhealthy", timeout)):
        at = _ago(30 + index % 25)
        yield _object("Event", f"{reason.lower()}.{index:016x}", namespace) | {
            "involvedObject": _reference(pod) | {"namespace": namespace, "fieldPath": "spec.containers{app}"},
            "type": kind, "reason": reason, "message": message, "count": 1, "firstTimestamp": at, "lastTimestamp": at,
            "eventTime": None, "reportingComponent": "kubelet", "source": {"component": "kubelet"},
        }  # fmt: skip


def _node(number: int) -> JsonObject:
    labels: JsonObject = {"kubernetes.io/hostname": f"node-{number}", "topology.kubernetes.io/zone": "abc"[number % 3]}
    size: JsonObject = {"cpu": "16", "memory": "64Gi", "pods": "110"}
    images: JsonValue = [{"names": [f"registry.example/app-{n}:1.3"], "sizeBytes": 10**8} for n in range(50)]
    status: JsonObject = {"allocatable": size, "capacity": size, "conditions": _conditions("Ready"), "images": images}
    return _object("Node", f"node-{number}", "", labels=labels) | {"spec": {}, "status": status}


def _object(kind: str, name: str, namespace: str, owner: JsonObject | None = None, **more: JsonObject) -> JsonObject:
    metadata: JsonObject = {"name": name, "uid": str(uuid5(NAMESPACE_URL, f"{kind}/{name}")), "resourceVersion": "1"}
    metadata |= {"creationTimestamp": _ago(4000), **more, **({"namespace": namespace} if namespace else {})}
    if owner is not None:
        metadata["ownerReferences"] = [_reference(owner) | {"controller": True, "blockOwnerDeletion": True}]
    return {"apiVersion": KINDS[kind].api_version, "kind": kind, "metadata": metadata}


def _reference(to: JsonObject) -> JsonObject:
    metadata = to["metadata"] if isinstance(to["metadata"], dict) else {}
    return {"apiVersion": to["apiVersion"], "kind": to["kind"], "name": metadata["name"], "uid": metadata["uid"]}


def _conditions(*names: str, at: str = "") -> JsonValue:
    return [{"type": name, "status": "True", "lastTransitionTime": at or _ago(4000)} for name in names]


def _ago(minutes: int) -> str:
    return f"{_NOW - timedelta(minutes=minutes):%Y-%m-%dT%H:%M:%SZ}"
