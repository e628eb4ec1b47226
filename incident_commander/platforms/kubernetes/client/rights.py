"""Lists the Kubernetes resources that are read, and builds the RBAC rules for them."""

import json

from incident_commander.core.base import JsonObject
from incident_commander.core.kubernetes import KINDS, Workload
from incident_commander.core.kubernetes.kinds import KNOWN_KINDS

READ = {kind.resource: kind.api_version for kind in KINDS.values()}
"""The API version of each resource that is read. Secrets and ConfigMaps are never read."""
GITOPS = {
    "applications": "argoproj.io/v1alpha1",
    "kustomizations": "kustomize.toolkit.fluxcd.io/v1",
    "helmreleases": "helm.toolkit.fluxcd.io/v2",
}
"""The optional Argo CD and Flux resources. Only the object that owns a rollout is read."""
_OF_OPERATORS = {
    "apiregistration.k8s.io": "APIServices",
    "argoproj.io": "rollouts analysisruns",
    "cert-manager.io": "certificates certificaterequests issuers ClusterIssuers",
    "acme.cert-manager.io": "orders challenges",
    "eks.amazonaws.com": "NodeClasses targetgroupbindings",
    "elbv2.k8s.aws": "targetgroupbindings",
    "external-secrets.io": "externalsecrets secretstores ClusterSecretStores",
    "flagger.app": "canaries",
    "gateway.networking.k8s.io": "gateways httproutes grpcroutes",
    "karpenter.k8s.aws": "EC2NodeClasses",
    "karpenter.sh": "NodePools NodeClaims",
    "keda.sh": "scaledobjects scaledjobs",
    "networking.istio.io": "virtualservices destinationrules",
}
"""The resources of the common operators, by API group. Those with capital letters are cluster-scoped."""
OPERATORS = {
    f"{name.lower()}.{group}": name.islower() for group, names in _OF_OPERATORS.items() for name in names.split()
}
"""Whether each of these resources, such as `nodepools.karpenter.sh`, is namespaced."""
NOT_NAMESPACED = frozenset(kind.resource for kind in KINDS.values() if not kind.is_namespaced)
_VERSIONS = {kind.resource: kind.api_version for kind in KNOWN_KINDS.values()} | GITOPS
WORKLOADS = {kind.resource: name for name, kind in KINDS.items() if issubclass(kind.type, Workload)}
ACCESS_REVIEW_PATH = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"


def get_api_version(resource: str) -> str:
    """Return the API version of a resource or subresource."""
    return _VERSIONS[resource.partition("/")[0]]


def build_rbac_rule(resource: str, *verbs: str) -> JsonObject:
    """Return the RBAC rule that grants the given verbs on a resource. A custom resource includes its group."""
    plural, _, group = resource.partition(".")
    return {
        "apiGroups": [group or get_api_version(resource).rpartition("/")[0]],
        "resources": [plural],
        "verbs": [*verbs],
    }


def format_rbac_rule(verb: str, resource: str) -> str:
    """Return an RBAC rule as one line that can be pasted into a role."""
    return json.dumps(build_rbac_rule(resource, verb))
