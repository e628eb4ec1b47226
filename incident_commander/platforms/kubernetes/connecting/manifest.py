"""Writes the manifest that gives Incident Commander access to a cluster, and the command that prints its kubeconfig."""

from incident_commander.core.base import JsonObject
from incident_commander.fixes.catalogue import load_catalogue

from ..actions.roles import build_cluster_roles, format_manifest
from ..client.clusters_file import ClusterSettings

MANIFEST_FILE = "incident-commander.yaml"
_ACCOUNT = "incident-commander"
_NAMESPACE = "incident-commander-access"
"""The account's own namespace. In a workload's namespace, anybody who may start a pod could use the token."""

KUBECONFIG_COMMAND = f"""cat <<EOF
apiVersion: v1
kind: Config
current-context: {_ACCOUNT}
contexts:
- name: {_ACCOUNT}
  context: {{cluster: cluster, user: {_ACCOUNT}}}
clusters:
- name: cluster
  cluster: $(kubectl config view --minify --flatten -o jsonpath='{{.clusters[0].cluster}}')
users:
- name: {_ACCOUNT}
  user:
    token: $(kubectl -n {_NAMESPACE} get secret {_ACCOUNT} -o jsonpath='{{.data.token}}' | base64 --decode)
EOF"""
"""Prints the address of kubectl's current cluster with the account's token, and none of the admin's credentials."""


def write_manifest(cluster: ClusterSettings, service_account: str = "") -> str:
    """Return the roles for a cluster's namespaces as YAML.

    Args:
        service_account: The account that gets the roles, as `namespace:name`. If empty, one is created with a token.
    """
    roles = build_cluster_roles(cluster, load_catalogue(), service_account or f"{_NAMESPACE}:{_ACCOUNT}")
    return format_manifest(roles if service_account else [*_build_account(), *roles])


def _build_account() -> list[JsonObject]:
    metadata: JsonObject = {"name": _ACCOUNT, "namespace": _NAMESPACE}
    return [
        {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": _NAMESPACE}},
        {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata, "automountServiceAccountToken": False},
        {
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": {**metadata, "annotations": {"kubernetes.io/service-account.name": _ACCOUNT}},
            "type": "kubernetes.io/service-account-token",
        },
    ]
