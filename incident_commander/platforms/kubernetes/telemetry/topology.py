"""Derives the call graph from ingresses, Service selectors, and addresses in environment variables."""

import re
from collections import defaultdict

from incident_commander.core import telemetry
from incident_commander.core.base import ServiceName
from incident_commander.core.kubernetes import ClusterState, Ingress, KubernetesService, PodTemplate, Workload
from incident_commander.core.telemetry import ServiceKind, Topology

from ..defects.addresses import find_pod_addresses

_IMAGES: dict[ServiceKind, str] = {
    "database": r"postgres(ql)?|spilo.*|mysql|mariadb|mongo(db)?|cassandra|cockroach|(elastic|open)search|etcd",
    "cache": r"redis|valkey|memcached",
    "queue": r"(cp-)?kafka|rabbitmq|nats|redpanda",
    "storage": r"minio",
}


def build_cluster_topology(state: ClusterState) -> Topology:
    """Return a topology with a service for each workload and an edge service for each ingress."""
    templates: defaultdict[str, list[tuple[ServiceName, PodTemplate]]] = defaultdict(list)
    labelled: defaultdict[tuple[str, str, str], list[tuple[ServiceName, PodTemplate]]] = defaultdict(list)
    for workload in state.of(Workload):
        entry = state.service(workload), workload.template
        templates[workload.namespace].append(entry)
        for label in workload.template.metadata.labels.items():
            labelled[workload.namespace, *label].append(entry)
    behind = {
        each.path: [
            name
            for name, template in min(
                (labelled[each.namespace, *label] for label in each.spec.selector.items()), key=len, default=[]
            )
            if each.spec.selector.items() <= template.metadata.labels.items()
        ]
        for each in state.of(KubernetesService)
    }
    served = {name for names in behind.values() for name in names}
    public = {
        name for each in state.of(KubernetesService) if each.spec.type == "LoadBalancer" for name in behind[each.path]
    }
    services: dict[ServiceName, telemetry.Service] = {}
    calls: set[tuple[ServiceName, ServiceName]] = set()
    for ingress in state.of(Ingress):
        namespace, spec = ingress.metadata.namespace, ingress.spec
        name = state.service(ingress)
        services[name] = telemetry.Service(name=name, kind="edge", tier=1)
        for backend in (spec.default_backend, *(route.backend for rule in spec.rules for route in rule.http.paths)):
            calls |= {(name, callee) for callee in behind.get(f"{namespace}/{backend.service.name}", ())}
    first_tier = public | {callee for _, callee in calls}
    for namespace, found in templates.items():
        for name, template in found:
            kind = _stores(template) or ("edge" if name in public else "api" if name in served else "worker")
            services[name] = telemetry.Service(name=name, kind=kind, tier=1 if name in first_tier else 2)
            paths = ("/".join(address.service(namespace)) for address in find_pod_addresses(template))
            calls |= {(name, callee) for path in paths for callee in behind.get(path, ())}
    return Topology(
        services=tuple(services.values()),
        calls=tuple(sorted(call for call in calls if call[0] != call[1])),
        source=state.source,
    )


def _stores(template: PodTemplate) -> ServiceKind | None:
    image = re.split("[:@]", template.main.image.rpartition("/")[2])[0]
    return next((kind for kind, names in _IMAGES.items() if re.fullmatch(names, image)), None)
