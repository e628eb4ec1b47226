"""Custom resources on a real API server, read with no more rights than the printed role."""

import pytest

from incident_commander.core.kubernetes import Custom
from incident_commander.platforms.kubernetes.client.clusters_file import ClustersError
from incident_commander.platforms.kubernetes.defects import find_cluster_defects

from .team import SECRET, until
from .test_reading import reading

pytestmark = pytest.mark.loopback

ADDED = {"vaults.operator.example": "Namespaced"}
_DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"


def create(team, resource, kind, name, scope="Namespaced", **fields):
    """Create an object and, until the test ends, a definition of its kind that accepts any field."""
    plural, _, group = resource.partition(".")
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    spec = {"group": group, "scope": scope, "names": {"plural": plural, "kind": kind}}
    spec["versions"] = [{"name": "v1beta7", "served": True, "storage": True, "schema": schema}]
    http = team.plane.http
    team.post(_DEFINITIONS, {"metadata": {"name": resource}, "spec": spec})
    team.cleanup.callback(until, lambda: group not in http.get("/apis").text, "the definition to be removed")
    team.cleanup.callback(http.delete, f"{_DEFINITIONS}/{resource}")
    inside = f"/namespaces/{team.namespace}" if scope == "Namespaced" else ""
    path = f"/apis/{group}/v1beta7{inside}/{plural}"
    until(lambda: http.get(path).is_success and group in http.get("/apis").text, "the definition to be served")
    until(lambda: plural in http.get(f"/apis/{group}/v1beta7").text, "the resource to be listed")
    team.post(path, {"apiVersion": f"{group}/v1beta7", "kind": kind, "metadata": {"name": name}, **fields})


async def test_a_common_operator_is_read_and_its_failure_is_quoted(team):
    team.deploy()
    failing = {"type": "Ready", "status": "False", "reason": "CheckFailed", "message": "the queue does not exist"}
    spec = {"scaleTargetRef": {"name": "checkout"}, "password": SECRET}
    create(team, "scaledobjects.keda.sh", "ScaledObject", "orders", spec=spec, status={"conditions": [failing]})
    create(team, "nodepools.karpenter.sh", "NodePool", "general", "Cluster")
    async with reading(team.cluster()) as source:
        found = await source.cluster()
    (state,), (defect,) = found, find_cluster_defects(found[0])
    assert found.gaps == ()
    assert {"ScaledObject", "NodePool"} <= {each.kind for each in state.of(Custom)}
    assert (defect.service, defect.what) == ("checkout", 'ScaledObject orders reports "the queue does not exist".')
    assert SECRET not in repr(state)
    assert "CheckFailed" in team.plane.kubectl(*defect.command.split()[1:])


async def test_an_added_resource_is_a_gap_until_the_role_is_applied_again(team):
    create(team, "vaults.operator.example", "Vault", "main", status={"phase": "Ready"})
    async with reading(team.cluster(custom_resources=ADDED)) as source:
        (gap,) = (await source.cluster()).gaps
    assert '{"apiGroups": ["operator.example"], "resources": ["vaults"], "verbs": ["list"]}' in gap.remedy


async def test_an_added_resource_is_in_the_printed_role(stranger):
    create(stranger, "vaults.operator.example", "Vault", "main", status={"phase": "Ready"})
    stranger.grant(custom_resources=ADDED)
    async with reading(stranger.cluster(custom_resources=ADDED)) as source:
        (state,) = await source.cluster()
    assert [each.name for each in state.objects["Vault.operator.example"]] == ["main"]
    assert not stranger.may("get", "secrets")


@pytest.mark.parametrize("name", ["secrets", "configmaps.", "*.keda.sh"])
def test_only_a_custom_resource_can_be_added(stranger, name):
    with pytest.raises(ClustersError, match="custom_resources"):
        stranger.cluster(custom_resources={name: "Namespaced"})
