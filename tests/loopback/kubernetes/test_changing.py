"""The action `change_object` on a real API server, with no more rights than the printed role gives."""

import asyncio
import os
import signal
import sys
import threading

import pytest

from incident_commander.core.fixes.plan import Action
from incident_commander.core.ports import ActionFailed
from incident_commander.platforms.kubernetes.actions.roles import find_denied_patches
from tests.running import REPOSITORY, ProcessGroup

from .cluster import SECONDS
from .kubelet import MERGE
from .team import CATALOGUE, SECRET, Team, container, until
from .test_acting import acting, writes
from .test_without_metrics import alerted

pytestmark = pytest.mark.loopback

KEYS = {"actions": ["change_object"], "live": ["change_object"]}
POD, APP = "spec.template.spec", "spec.template.spec.containers[app]"
HEALTH_CHECK = "metadata.annotations[alb.ingress.kubernetes.io/healthcheck-path]"
SERVER = container() | {
    "ports": [{"containerPort": 8080}],
    "readinessProbe": {"httpGet": {"path": "/healthz", "port": 9090}},
    "securityContext": {"privileged": True},
}


@pytest.fixture
def shop(stranger: Team) -> Team:
    """A team that allows only this action."""
    stranger.grant(**KEYS)
    return stranger


def change(team: Team, kind: str, path: str, current: str, value: str, name: str = "checkout") -> Action:
    arguments = {"resource": f"{kind} {team.namespace}/{name}", "path": path, "current": current, "value": value}
    return CATALOGUE.action("change_object", name, arguments)


def add_service(team: Team, selects: str = "checkout") -> None:
    team.create("services", "checkout", selector={"app": selects}, ports=[{"port": 80, "targetPort": 9090}])


def settings_of(team: Team, resource: str, name: str) -> tuple[dict, dict]:
    item = team.get(resource, name)
    annotations = item["metadata"].get("annotations", {})
    return item["spec"], {key: value for key, value in annotations.items() if key.startswith("alb.")}


async def apply_and_undo(team: Team, resource: str, action: Action) -> dict:
    """Check that a change is applied once and undone exactly, and return the object as it was in between."""
    before, key = settings_of(team, resource, action.target), action.content_digest()
    async with acting(team, **KEYS) as executor:
        assert (await executor.execute(action, key)).applied
        changed = team.get(resource, action.target)
        assert (await executor.execute(action, key)).repeated
        assert (await executor.execute(CATALOGUE.undo(action), f"{key}/undo")).applied
    assert settings_of(team, resource, action.target) == before
    return changed


@pytest.mark.succeeds("kubernetes", "change_object")
async def test_fields_of_a_template_a_service_and_an_ingress_are_changed_and_restored(shop: Team) -> None:
    shop.deploy(pod={"containers": [SERVER]}, replicas=1)
    add_service(shop)
    route = {"path": "/", "pathType": "Prefix", "backend": {"service": {"name": "checkout", "port": {"number": 80}}}}
    shop.create("ingresses", "checkout", rules=[{"http": {"paths": [route]}}])
    memory = change(shop, "Deployment", f"{APP}.resources.limits.memory", "256Mi", "1024Mi")
    (main,) = (await apply_and_undo(shop, "deployments", memory))["spec"]["template"]["spec"]["containers"]
    assert main["resources"]["limits"] == {"memory": "1Gi"}
    port = change(shop, "Service", "spec.ports[80].targetPort", "9090", "8080")
    assert (await apply_and_undo(shop, "services", port))["spec"]["ports"][0]["targetPort"] == 8080
    ingress = await apply_and_undo(shop, "ingresses", change(shop, "Ingress", HEALTH_CHECK, "unset", "/healthz"))
    assert ingress["metadata"]["annotations"]["alb.ingress.kubernetes.io/healthcheck-path"] == "/healthz"
    assert SECRET.encode() not in b"".join(file.read_bytes() for file in shop.folder.glob("app.db*"))
    assert await find_denied_patches("prod", shop.cluster(**KEYS), CATALOGUE) == []


@pytest.mark.full
async def test_probes_privileges_schedules_and_autoscalers_are_changed_and_restored(shop: Team) -> None:
    shop.deploy(pod={"containers": [SERVER]}, replicas=1)
    for path, current, value, expected in (
        ("readinessProbe.httpGet.port", "9090", "8080", "'port': 8080"),
        ("readinessProbe.initialDelaySeconds", "0", "30", "'initialDelaySeconds': 30"),
        ("securityContext.privileged", "true", "false", "'privileged': False"),
    ):
        action = change(shop, "Deployment", f"{APP}.{path}", current, value)
        assert expected in str((await apply_and_undo(shop, "deployments", action))["spec"])
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "checkout"}
    shop.create("horizontalpodautoscalers", "checkout", scaleTargetRef=target, maxReplicas=3)
    maximum = change(shop, "HorizontalPodAutoscaler", "spec.maxReplicas", "3", "9")
    assert (await apply_and_undo(shop, "horizontalpodautoscalers", maximum))["spec"]["maxReplicas"] == 9
    job = {"spec": {"template": {"spec": {"containers": [container()], "restartPolicy": "Never"}}}}
    shop.create("cronjobs", "billing", schedule="0 * * * *", suspend=True, jobTemplate=job)
    resume = change(shop, "CronJob", "spec.suspend", "true", "false", "billing")
    assert (await apply_and_undo(shop, "cronjobs", resume))["spec"]["suspend"] is False


@pytest.mark.full
async def test_an_agent_starts_on_a_tainted_node_and_failing_pods_leave_an_architecture(shop: Team) -> None:
    dedicated = {"key": "dedicated", "value": "risk", "effect": "NoSchedule"}
    status = shop.get("nodes", "node-a")["status"]
    node = {"name": "node-c", "labels": {"kubernetes.io/hostname": "node-c", "kubernetes.io/arch": "arm64"}}
    shop.add("nodes", {"metadata": node, "spec": {"taints": [dedicated]}, "status": status})
    until(lambda: shop.get("nodes", "node-c")["spec"]["taints"] == [dedicated], "the node to be ready")
    for name in ("node-a", "node-b"):
        shop.patch("nodes", name, metadata={"labels": {"kubernetes.io/arch": "amd64"}})
        shop.cleanup.callback(shop.patch, "nodes", name, metadata={"labels": {"kubernetes.io/arch": None}})
    shop.deploy("daemonsets", "agent")
    shop.deploy(replicas=1)
    arm = {"matchExpressions": [{"key": "kubernetes.io/arch", "operator": "In", "values": ["arm64"]}]}
    preferred = {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 100, "preference": arm}]}
    shop.release(containers=[container("panic")], tolerations=[dedicated], affinity={"nodeAffinity": preferred})
    tolerate = change(shop, "DaemonSet", f"{POD}.tolerations", "unset", "dedicated=risk:NoSchedule", "agent")
    assert (await apply_and_undo(shop, "daemonsets", tolerate))["status"]["desiredNumberScheduled"] == 3
    until(lambda: shop.get("daemonsets", "agent")["status"]["desiredNumberScheduled"] == 2, "the agent to leave")
    select = change(shop, "Deployment", f"{POD}.nodeSelector", "unset", "kubernetes.io/arch=amd64")
    changed = await apply_and_undo(shop, "deployments", select)
    assert changed["spec"]["template"]["spec"]["nodeSelector"] == {"kubernetes.io/arch": "amd64"}


@pytest.mark.refuses("kubernetes", "change_object")
async def test_an_outdated_unlisted_or_unbounded_change_is_refused(shop: Team) -> None:
    shop.deploy(pod={"containers": [SERVER]})
    add_service(shop, "gone")
    shop.create("limitranges", "small", limits=[{"type": "Container", "max": {"memory": "512Mi"}}])
    before = shop.get()["spec"], shop.get("services")["spec"]
    arguments = {"resource": "Service default/checkout", "path": "spec.selector", "value": "app=checkout"}
    async with acting(shop, max_replicas=3, **KEYS) as executor:
        for action, says in (
            (change(shop, "Deployment", "spec.replicas", "1", "3"), "has changed from 1 to 2"),
            (change(shop, "Deployment", "spec.replicas", "2", "0"), "allow 1 to 3"),
            (change(shop, "Deployment", f"{APP}.resources.limits.memory", "256Mi", "600Mi"), "to 512Mi"),
            (change(shop, "Deployment", f"{APP}.image", "unset", "other:1"), "cannot be changed now"),
            (change(shop, "Service", "spec.selector", "app=gone", "app=billing"), "choose app=checkout"),
            (change(shop, "Secret", "data", "unset", "x"), "not an object that belongs to"),
            (CATALOGUE.action("change_object", "checkout", arguments), "not an object that belongs to"),
        ):
            with pytest.raises(ActionFailed, match=says):
                await executor.execute(action, "k")
    assert (shop.get()["spec"], shop.get("services")["spec"]) == before


@pytest.mark.full
async def test_the_role_allows_the_change_only_if_the_action_is_named(team: Team) -> None:
    assert not team.may("patch", "services")
    assert not team.may("list", "cronjobs", "batch")
    denied = await find_denied_patches("prod", team.cluster(**KEYS), CATALOGUE)
    assert denied == [f"{resource} in {team.namespace}" for resource in ("cronjobs", "ingresses", "services")]


@pytest.mark.full
async def test_an_admission_policy_refuses_the_change_in_the_dry_run(shop: Team) -> None:
    shop.deploy()
    api = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolic"
    rule = {"apiGroups": ["apps"], "apiVersions": ["v1"], "operations": ["UPDATE"], "resources": ["deployments"]}
    own = {"matchLabels": {"kubernetes.io/metadata.name": shop.namespace}}
    policy = {"matchConstraints": {"resourceRules": [rule], "namespaceSelector": own}}
    policy["validations"] = [{"expression": "object.spec.replicas < 4", "message": "at most 3 replicas"}]
    for ending, spec in (("ies", policy), ("ybindings", {"policyName": shop.namespace, "validationActions": ["Deny"]})):
        shop.post(api + ending, {"metadata": {"name": shop.namespace}, "spec": spec})
    path, body = f"{shop.path('deployments')}/checkout?dryRun=All", {"spec": {"replicas": 4}}
    until(lambda: shop.plane.http.patch(path, json=body, headers=MERGE).is_error, "the policy to take effect")
    async with acting(shop, **KEYS | {"live": []}) as executor:
        with pytest.raises(ActionFailed, match="at most 3 replicas"):
            await executor.execute(change(shop, "Deployment", "spec.replicas", "2", "4"), "k")


@pytest.mark.parametrize("moment", ["before", "after", "cut"])
@pytest.mark.full
async def test_a_change_is_applied_once_if_the_process_is_killed_or_the_connection_is_cut(shop: Team, moment) -> None:
    shop.deploy(replicas=1)
    add_service(shop, "gone")
    action = change(shop, "Service", "spec.selector", "app=gone", "app=checkout")
    disturbed, sent = threading.Event(), []

    def disturb(request, forward):
        if not writes(request):
            return forward()
        is_first = not disturbed.is_set()
        answer = None if is_first and moment == "before" else forward()
        sent.extend([request] if answer else [])
        if is_first and moment != "cut":
            os.kill(process.pid, signal.SIGKILL)
        disturbed.set()
        return None if is_first else answer

    with shop.disturbed(disturb):
        if moment != "cut":
            command = [sys.executable, "-m", f"{__package__}.worker", shop.file(**KEYS), action.model_dump_json()]
            with ProcessGroup(command, log=shop.folder / "log", cwd=REPOSITORY) as process:
                assert await asyncio.to_thread(disturbed.wait, SECONDS), process.log_tail()
        async with acting(shop, **KEYS) as executor:
            receipt = await executor.received("k") or await executor.execute(action, "k")
    assert (receipt.ended, len(sent)) == ("applied", 1)
    assert shop.get("services")["spec"]["selector"] == {"app": "checkout"}


@pytest.mark.parametrize("is_ordered", [False, True])
@pytest.mark.full
async def test_a_wrong_selector_is_corrected_and_verified_once_a_person_agrees(shop: Team, is_ordered: bool) -> None:
    shop.deploy(replicas=1)
    add_service(shop, "gone")
    shop.keys = KEYS
    async with alerted(shop, watched="services") as incident:
        record = await incident.settled()
        assert record.incident.status == "awaiting_approval", record.status_reason
        assert shop.get("services")["spec"]["selector"] == {"app": "gone"}
        route, body = "approval", {"plan": record.chosen.digest, "answer": "approved"}
        if is_ordered:
            arguments = {"resource": f"Service {shop.namespace}/checkout", "path": "spec.selector"}
            route, body = "orders", {"action": "change_object", "target": "checkout", "reason": "a typo"}
            body["arguments"] = arguments | {"value": "app=checkout"}
        (await incident.api.post(f"/api/incidents/{incident.id}/{route}", json=body)).raise_for_status()
        record = await incident.reaches("resolved", "closed")
    assert record.incident.status == "resolved", record.status_reason
    assert [outcome.met for outcome in record.check_outcomes] == [True, True]
    assert shop.get("services")["spec"]["selector"] == {"app": "checkout"}
