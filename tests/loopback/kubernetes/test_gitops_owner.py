"""What Argo CD and Flux would do with a fix. The API server is real, and the tests write what the controllers would."""

import json
from dataclasses import replace
from datetime import UTC, datetime

import pytest

from incident_commander.core.fixes.lasting import LastingChange
from incident_commander.core.fixes.plan import Action, Plan
from incident_commander.core.ports import ActionFailed
from incident_commander.core.story import build_story
from incident_commander.core.telemetry import Observations
from incident_commander.diagnosis.changes.managers import find_workload_manager, format_drift_warning
from incident_commander.platforms.kubernetes.client.rights import GITOPS
from incident_commander.web.views.pages.incident.data import IncidentData
from incident_commander.web.views.pages.incident.fix_card import build_fix_card
from tests.incidents.serving import handed_over

from .kubelet import MERGE
from .team import CATALOGUE, IMAGE, Team, container, long, until
from .test_acting import MEMORY, RESTART, ROLLBACK, SCALE, acting
from .test_changing import APP
from .test_gitops import create, stamp
from .test_incident import outage
from .test_reading import hour

pytestmark = pytest.mark.loopback

SOURCE = {"repoURL": "https://bot:hunter2@git.example/shop.git", "path": "apps/shop"}
HEALING = {"source": SOURCE, "syncPolicy": {"automated": {"selfHeal": True}}}
FLUX_SOURCE = {"sourceRef": {"kind": "GitRepository", "name": "fleet"}, "path": "./apps"}
CONTAINERS = "/spec/template/spec/containers"


def apply(team: Team, resource: str, app: dict | None = None, **spec: object) -> None:
    """Apply `checkout` as the controller of the object `shop` does: Argo CD on the client, and Flux on the server."""
    labels = {"app": "checkout"}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [app or container()]}}
    if resource == "applications":
        tracked = f"{team.namespace}_shop:apps/Deployment:{team.namespace}/checkout"
        metadata = {"annotations": {"argocd.argoproj.io/tracking-id": tracked}}
        options = ["--field-manager=argocd-controller"]
    else:
        tool = GITOPS[resource].partition(".")[0]
        owner = {f"{tool}.toolkit.fluxcd.io/name": "shop", f"{tool}.toolkit.fluxcd.io/namespace": team.namespace}
        metadata = {"labels": owner}
        options = [f"--field-manager={tool}-controller", "--server-side", "--force-conflicts"]
    manifest = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "checkout", **metadata}}
    manifest["spec"] = {"selector": {"matchLabels": labels}, "template": template, **spec}
    team.plane.kubectl("-n", team.namespace, "apply", "--validate=false", "-f-", *options, text=json.dumps(manifest))


def set_owner(team: Team, resource: str, spec: dict, **status: object) -> None:
    """Replace the specification and the status of the object `shop`."""
    path = f"/apis/{GITOPS[resource]}/namespaces/{team.namespace}/{resource}/shop"
    if not team.plane.http.get(path).is_success:
        create(team, resource)
    for body in ({"spec": None, "status": None}, {"spec": spec, "status": status}):
        team.plane.http.patch(path, json=body, headers=MERGE).raise_for_status()


async def review(team: Team, executor, action: Action = MEMORY) -> str:
    """The obstacle of a plan or, if it has none, the warning that its approver reads."""
    warning = format_drift_warning(find_workload_manager(team.ready()), "checkout")
    plan = Plan(action=action, addresses=None, undo=None, reversible=True, checks=(), rationale="", warnings=(warning,))
    completed = await executor.complete_plan(plan, Observations(hour(), datetime.now(UTC)))
    return f"Obstacle: {completed.action.obstacle}" if completed.action.obstacle else completed.warnings[0]


def ignoring(**rule: object) -> dict:
    return HEALING | {"ignoreDifferences": [{"group": "apps", "kind": "Deployment", **rule}]}


async def test_the_approval_says_what_the_application_will_do(team: Team) -> None:
    apply(team, "applications")
    off, may, blocked = "Self-healing is off", "Self-healing is on, but", "Obstacle: Argo CD would undo this fix"
    cases = [
        ({}, {}, off),
        ({"syncPolicy": {"automated": {}}}, {}, off),
        ({"syncPolicy": {"automated": {"selfHeal": True, "enabled": False}}}, {}, off),
        (HEALING, {"operationState": {"phase": "Failed"}}, may),
        (ignoring(jsonPointers=[f"{CONTAINERS}/0/resources"]), {}, may),
        (ignoring(jqPathExpressions=['.spec.template.spec.containers[] | select(.name == "app")']), {}, may),
        (ignoring(managedFieldsManagers=["incident-commander"]), {}, may),
        (ignoring(jsonPointers=[CONTAINERS], name="cart"), {}, blocked),
        (ignoring(jsonPointers=["/spec/replicas"]), {"operationState": {"phase": "Succeeded"}}, blocked),
    ]
    async with acting(team) as executor:
        assert "could not be read, so it is unknown whether" in await review(team, executor)
        for spec, status, expected in cases:
            set_owner(team, "applications", spec, **status)
            assert expected in await review(team, executor), spec
        set_owner(team, "applications", HEALING)
        assert may in await review(team, executor, SCALE)  # Git does not set the replicas.
        with pytest.raises(ActionFailed, match=r"self-healing is on.*limits.memory from 256Mi to 384Mi"):
            await executor.execute(MEMORY, "approved before self-healing was turned on")
        assert (await executor.execute(RESTART, "k")).applied
        paused = {"metadata": {"annotations": {"argocd.argoproj.io/skip-reconcile": "true"}}}
        path = f"/apis/{GITOPS['applications']}/namespaces/{team.namespace}/applications/shop"
        team.plane.http.patch(path, json=paused, headers=MERGE).raise_for_status()
        assert "Reconciliation is suspended." in await review(team, executor)


@pytest.mark.full
async def test_the_approval_says_what_flux_will_do(team: Team) -> None:
    slow, fast = FLUX_SOURCE | {"interval": "10m0s"}, FLUX_SOURCE | {"interval": "1m30s"}
    cases = [
        ("kustomizations", slow, "Flux reconciles every 10 min, and"),
        ("kustomizations", fast, "every 1 min 30 s. Change Deployment"),
        ("kustomizations", fast, "in Git (folder ./apps of GitRepository fleet): "),
        ("kustomizations", fast | {"suspend": True}, "Reconciliation is suspended."),
        ("kustomizations", fast | {"ignore": [{"paths": [CONTAINERS]}]}, "Flux may ignore these fields."),
        ("helmreleases", {"interval": "1m", "driftDetection": {"mode": "warn"}}, "lasts until the next upgrade"),
        ("helmreleases", {"interval": "1m", "driftDetection": {"mode": "enabled"}}, "Obstacle: Flux would undo"),
    ]
    async with acting(team) as executor:
        for resource, spec, expected in cases:
            apply(team, resource)
            set_owner(team, resource, spec)
            assert expected in await review(team, executor), spec
        team.patch(metadata={"annotations": {"helm.toolkit.fluxcd.io/driftDetection": "disabled"}})
        assert "Flux may ignore these fields." in await review(team, executor)


async def test_with_self_healing_the_next_step_is_the_change_in_git_and_nothing_is_patched(
    team, stored_recording
) -> None:
    apply(team, "applications", replicas=2)
    team.ready()
    apply(team, "applications", container("panic"), replicas=2)
    set_owner(team, "applications", HEALING)
    until(team.failing, "a pod to fail")
    broken = team.get()["spec"]
    async with outage(team) as found:
        incident_id = (await found.handled()).incident.id
        await handed_over(found.serving, incident_id)
        await found.serving.manual.investigate(incident_id, "Ada", "A second look must give the same advice.")
        record = await handed_over(found.serving, incident_id, investigations=2)
    assert (record.incident.status, record.latest("approval.requested", "action.requested")) == ("escalated", None)
    pages = [str(event.payload["body"]) for event in record.of_kind("update.published")]
    assert ("Argo CD would undo" in pages[-1], "rollout undo" in str(pages)) == (True, False)
    assert team.get()["spec"] == broken
    story = build_story(record)
    card = build_fix_card(replace(IncidentData.of_recording("any", stored_recording), record=record), story)
    assert card.reason.endswith(f"within seconds, because self-healing is on for Application {team.namespace}/shop.")
    assert not card.may_order
    assert story.next_step.text == (
        f"Change Deployment {team.namespace}/checkout in https://git.example/shop.git (folder apps/shop): "
        f"{APP}.image from {IMAGE}:panic to {IMAGE}:1.0."
    )


async def test_a_fix_is_in_git_once_argo_cd_has_compared_its_fields_and_found_no_difference(team: Team) -> None:
    async def read(spec: dict, status: str, minutes: float, key: str = "memory") -> tuple[str, bool]:
        listed = {"group": "apps", "kind": "Deployment", "namespace": team.namespace, "name": "checkout"}
        set_owner(team, "applications", spec, reconciledAt=stamp(minutes), resources=[listed | {"status": status}])
        change = await executor.read_lasting_change(key)
        assert (change.repository, change.location) == ("https://git.example/shop.git", "folder apps/shop")
        return change.standing, change.needs_person

    apply(team, "applications")
    set_owner(team, "applications", manual := {"source": SOURCE})
    async with acting(team) as executor:
        await executor.execute(MEMORY, "memory")
        await executor.execute(SCALE, "replicas")
        assert await read(manual, "Synced", -1) == ("live_only", False)
        assert await read(manual, "OutOfSync", 1) == ("live_only", False)
        assert await read(ignoring(jsonPointers=[CONTAINERS]), "Synced", 1) == ("live_only", True)
        assert await read(manual, "Synced", 1, "replicas") == ("live_only", True)
        assert await read(manual, "Synced", 1) == ("in_code", False)
        apply(team, "applications")
        assert await read(manual, "Synced", 2) == ("overwritten", False)
        assert (await executor.read_lasting_change("memory")).evidence.endswith("It was set by argocd-controller.")
        team.plane.http.delete(f"{team.path('deployments')}/checkout").raise_for_status()
        assert await read(manual, "Synced", 2) == ("replaced", True)


async def test_a_fix_is_in_git_after_a_reconciliation_by_flux_that_began_later(team: Team) -> None:
    async def read(result: str, duration: str) -> tuple[str, bool]:
        entry = {"lastReconciled": stamp(1), "lastReconciledDuration": duration, "lastReconciledStatus": result}
        set_owner(team, "kustomizations", spec, history=[entry] if result else [])
        change = await executor.read_lasting_change("k")
        return change.standing, change.needs_person

    apply(team, "kustomizations")
    set_owner(team, "kustomizations", spec := FLUX_SOURCE | {"interval": "10m"})
    async with acting(team) as executor:
        await executor.execute(MEMORY, "k")
        assert await read("", "") == ("live_only", True)
        assert await read("ReconciliationFailed", "812.5ms") == ("live_only", False)
        assert await read("ReconciliationSucceeded", "9m2.5s") == ("live_only", False)
        assert await read("ReconciliationSucceeded", "812.5ms") == ("in_code", False)


async def test_a_fix_is_in_a_helm_release_once_flux_has_applied_its_value_in_an_upgrade(team: Team) -> None:
    async def read(limit: str, ready: str) -> LastingChange:
        apply(team, "helmreleases", container() | {"resources": {"limits": {"memory": limit}}})
        set_owner(team, "helmreleases", {"interval": "1m"}, conditions=[{"type": "Ready", "status": ready}])
        return await executor.read_lasting_change("k")

    apply(team, "helmreleases")
    set_owner(team, "helmreleases", {"interval": "1m"})
    async with acting(team) as executor:
        await executor.execute(MEMORY, "k")
        assert (await executor.read_lasting_change("k")).standing == "live_only"
        assert (await read("0.375Gi", ready="False")).standing == "live_only"  # as after a rollback by Flux
        assert (await read("0.375Gi", ready="True")).standing == "in_code"
        assert (await read("1Gi", ready="False")).may_be_rollback
        assert not (await read("1Gi", ready="True")).may_be_rollback


def from_field(tag: str, field: str) -> dict:
    """A container whose only variable has `valueFrom`, which Kubernetes rejects together with a `value`."""
    source = {"fieldRef": {"apiVersion": "v1", "fieldPath": field}}
    return container(tag) | {"env": [{"name": "HOST", "valueFrom": source}]}


def ship_other_variables(team: Team, resource: str) -> None:
    apply(team, resource, container(HOST="db"))
    team.ready()
    apply(team, resource, from_field("1.1", "metadata.name"))
    team.ready()
    set_owner(team, resource, {"interval": "10m"} | (FLUX_SOURCE if resource == "kustomizations" else {}))


@pytest.mark.parametrize(
    ("resource", "is_undone"), [("kustomizations", False), long("kustomizations", True), long("helmreleases", False)]
)
async def test_flux_removes_the_fields_that_a_rollback_has_added(team: Team, resource: str, is_undone: bool) -> None:
    ship_other_variables(team, resource)
    async with acting(team) as executor:
        assert "The fix adds" not in await review(team, executor, ROLLBACK)
        assert (await executor.execute(ROLLBACK, "k")).applied
        assert (await executor.read_lasting_change("k")).standing == "live_only"
        if is_undone:
            assert (await executor.execute(CATALOGUE.undo(ROLLBACK), "k/undo")).applied
            assert "controller" not in (await executor.read_lasting_change("k")).evidence
    corrected = container(HOST="db") if is_undone else from_field("1.2", "spec.nodeName")
    apply(team, resource, corrected)
    assert team.get()["spec"]["template"]["spec"]["containers"][0]["env"] == corrected["env"]


@pytest.mark.parametrize(
    ("resource", "spec"),
    [("kustomizations", FLUX_SOURCE), long("helmreleases", {"driftDetection": {"mode": "enabled"}})],
)
async def test_a_rollback_that_only_adds_fields_is_withheld_if_flux_would_remove_them_at_once(
    team: Team, resource: str, spec: dict
) -> None:
    for app in (container(HOST="db", POOL_SIZE="20"), container(HOST="db")):
        apply(team, resource, app)
        team.ready()
    async with acting(team) as executor:
        set_owner(team, resource, spec | {"interval": "1m"})
        assert "Obstacle: Flux would undo" in await review(team, executor, ROLLBACK)
        set_owner(team, resource, spec | {"interval": "10m"})
        assert "Flux reconciles every 10 min, and" in await review(team, executor, ROLLBACK)


async def test_the_approval_names_the_added_fields_that_argo_cd_would_not_remove(team: Team) -> None:
    ship_other_variables(team, "applications")
    async with acting(team) as executor:
        assert f"The fix adds {APP}.env[HOST].value" in await review(team, executor, ROLLBACK)
