"""Builds the RBAC objects for a cluster: a read-only role, and a role with the patch permissions for actions."""

from collections.abc import Iterator, Mapping, Sequence

import yaml  # type: ignore[import-untyped]

from incident_commander.core.base import JsonObject
from incident_commander.core.texts.wording import join_sentences, join_with_and
from incident_commander.fixes.catalogue import Catalogue

from ..client.client import Kube
from ..client.clusters_file import ClusterSettings
from ..client.errors import KubeError
from ..client.rights import GITOPS, NOT_NAMESPACED, build_rbac_rule

GROUP = "incident-commander"
_NO_OBJECT = "incident-commander-rights-test"
_RBAC = "rbac.authorization.k8s.io"


def build_cluster_roles(cluster: ClusterSettings, catalogue: Catalogue, service_account: str = "") -> list[JsonObject]:
    """Return the roles and their bindings. No role allows creating, deleting, running commands or reading secrets.

    Args:
        service_account: The account to bind, as `namespace:name`. If empty, the group `incident-commander` is bound.
    """
    namespace, _, name = service_account.partition(":")
    subject: JsonObject = {"kind": "Group", "name": GROUP, "apiGroup": _RBAC}
    if service_account:
        subject = {"kind": "ServiceAccount", "name": name, "namespace": namespace}
    built_in = (kind.resource for kind in cluster.kinds.values())
    listed = dict.fromkeys((*built_in, *cluster.operators), ("get", "list", "watch"))
    reading = {**listed, **dict.fromkeys(("pods/log", *GITOPS), ("get",))}
    everywhere = NOT_NAMESPACED.union(name for name, is_namespaced in cluster.operators.items() if not is_namespaced)
    acting = {each: ("patch",) for action in cluster.actions for each in catalogue[action].patches if cluster.act_in}
    return [
        *_build_roles_and_bindings(f"{GROUP}-read", reading, cluster.namespaces, everywhere, subject),
        *_build_roles_and_bindings(f"{GROUP}-act", acting, cluster.act_in, everywhere, subject),
    ]


def format_manifest(objects: Sequence[JsonObject]) -> str:
    """Return objects as YAML for `kubectl apply`."""
    return str(yaml.safe_dump_all(objects, sort_keys=False, default_flow_style=None))


async def find_denied_patches(name: str, cluster: ClusterSettings, catalogue: Catalogue) -> list[str]:
    """Return the resources for which an allowed action lacks the patch permission, such as `deployments in shop`.

    Each permission is tested with an empty dry-run patch for an object that does not exist. The API server checks the
    permission before it looks for the object, so a 404 response means that the permission is granted.

    Raises:
        KubeError: The server's response does not show whether the permission is granted.
    """
    resources = sorted({each for action in cluster.actions for each in catalogue[action].patches})
    kube, denied = Kube(name, cluster), []
    try:
        for resource in resources:
            for namespace in ("",) if resource in NOT_NAMESPACED else cluster.act_in:
                try:
                    await kube.request("patch", resource, namespace, _NO_OBJECT, {"dryRun": "All"}, patch=[])
                except KubeError as error:
                    if error.denied:
                        denied.append(f"{resource} in {namespace}" if namespace else resource)
                    elif error.status != 404:
                        raise
    finally:
        kube.close()
    return denied


async def explain_denied_action(
    name: str, cluster: ClusterSettings, catalogue: Catalogue, action: str, namespace: str
) -> str:
    """Return why RBAC does not allow an action in a namespace, with the remedy, or an empty string if it does.

    The answer does not depend on `act_in`, `actions` or `live`, and nothing in the cluster changes.

    Raises:
        KubeError: The server's response does not show whether the permission is granted.
    """
    asked = cluster.updated({"actions": (action,), "act_in": (namespace,)})
    if not (denied := await find_denied_patches(name, asked, catalogue)):
        return ""
    return join_sentences(
        f"RBAC in the cluster {name} does not allow patching {join_with_and(denied)}.",
        "" if action in cluster.actions else "Turn the fix on first, so that the roles include this permission.",
        f"Apply the roles that `incident-commander doctor --kubernetes --cluster {name}` prints, or connect the "
        "cluster again in Setup and apply the new manifest.",
    )


def _build_roles_and_bindings(
    name: str,
    verbs: Mapping[str, Sequence[str]],
    namespaces: Sequence[str],
    everywhere: frozenset[str],
    subject: JsonObject,
) -> Iterator[JsonObject]:
    # Applying a binding replaces its subjects. Each subject has its own binding, so that no other one loses access.
    binding_name = ":".join(str(part) for part in (name, subject.get("namespace"), subject["name"]) if part)
    for namespace in ("", *namespaces):
        resources = [each for each in verbs if bool(namespace) == bool(namespaces and each not in everywhere)]
        if not resources:
            continue
        kind = "Role" if namespace else "ClusterRole"
        metadata: JsonObject = {"name": name, "namespace": namespace} if namespace else {"name": name}
        head: JsonObject = {"apiVersion": f"{_RBAC}/v1", "kind": kind, "metadata": metadata}
        yield {**head, "rules": [build_rbac_rule(each, *verbs[each]) for each in resources]}
        role: JsonObject = {"apiGroup": _RBAC, "kind": kind, "name": name}
        binding: JsonObject = {"kind": f"{kind}Binding", "metadata": {**metadata, "name": binding_name}}
        yield {**head, **binding, "roleRef": role, "subjects": [subject]}
