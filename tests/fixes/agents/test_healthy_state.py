"""A fix in a cluster, or of a reported deployment, restores the state from before the problem."""

from dataclasses import replace
from datetime import timedelta

import numpy as np
import pytest

from incident_commander.core.telemetry import AlertSignal, Change, MetricSeries, Observations, Window
from incident_commander.diagnosis.root_cause.report.next_step import describe_next_steps
from incident_commander.fixes.agents import diagnosis, panel
from incident_commander.fixes.agents.plan_reason import describe_plan_reason
from incident_commander.fixes.agents.resolution import propose_plans
from incident_commander.fixes.catalogue import load_catalogue
from incident_commander.platforms.kubernetes.telemetry.rollouts import list_rollouts
from tests.core.story.ledgers import Ledger
from tests.platforms.kubernetes.actions.test_cures import TOPOLOGY, case, cordons, oom_kills, proposal, steps
from tests.platforms.kubernetes.defects.shop import NOW, Shop, condition

from .cases import case_of


def ago(minutes):
    return NOW - timedelta(minutes=minutes)


def alerted(shop, minutes):
    found = case(shop, alert=("cart", "KubePodCrashLooping"))
    alerts = (AlertSignal("KubePodCrashLooping", "cart", ago(minutes)),)
    changes = tuple(list_rollouts(shop.state(), found.observations.window))
    seen = replace(found.observations, onset_hint=ago(minutes), alerts=alerts, changes=changes)
    return replace(found, observations=seen)


def replace_pod(shop, container, minutes):
    old = shop.get("Pod", "cart")
    shop.roll_out("cart", container, minutes=minutes)
    shop.items.remove(old)


@pytest.mark.parametrize(("variables", "is_cut"), [(1, False), (45, True)])
def test_a_rollback_says_what_it_changes_without_showing_it(variables, is_cut):
    shop = Shop()
    secrets = [{"name": f"PASSWORD_{number}", "value": "hunter2"} for number in range(variables)]
    replace_pod(shop, {"image": "cart:9", "resources": {"limits": {"memory": "32Mi"}}, "env": secrets}, 12)
    plan = proposal(alerted(oom_kills(shop), 9)).plans[0]
    told = " ".join(plan.warnings)
    assert plan.action.name == "rollback"
    assert "cannot be shown: the values of STORE_HOST" in told
    assert "PASSWORD_0" in told
    assert ("Besides the image" in told, "is truncated" in told, "hunter2" in told) == (True, is_cut, False)


def test_a_rollback_that_keeps_the_image_names_the_fields_that_it_changes():
    shop = Shop()
    replace_pod(shop, {"resources": {"limits": {"memory": "32Mi"}}}, 12)
    plan = proposal(alerted(oom_kills(shop), 9)).plans[0]
    assert plan.action.name == "rollback"
    assert any(warning.startswith("The rollback changes back") and "memory" in warning for warning in plan.warnings)


@pytest.mark.parametrize("is_dated_by_alert", [True, False])
def test_a_rollback_returns_to_the_revision_before_the_problem_and_says_what_else_it_undoes(is_dated_by_alert):
    shop = Shop()
    replace_pod(shop, {"resources": {"limits": {"memory": "32Mi"}}}, 12)
    replace_pod(shop, {"resources": {"limits": {"memory": "48Mi"}}}, 4)
    workload = oom_kills(shop).get("Deployment", "cart")
    workload["metadata"]["managedFields"] = [
        {"manager": "kubectl-set", "time": ago(4).isoformat(), "fieldsV1": {"f:spec": {"f:template": {}}}}
    ]
    workload["status"]["conditions"] = [] if is_dated_by_alert else [condition("Available", "False", 11)]
    seen = alerted(shop, 9 if is_dated_by_alert else 1)
    defect, plans = diagnosis.examine(seen).diagnosis.defect, proposal(seen).plans
    assert defect.command.endswith("--to-revision=1")
    assert "revision 2 is faulty" in defect.fix
    assert [each[:4] for each in plans[0].action.arguments["reference"].split("..")] == ["rev2", "rev3"]
    assert plans[0].warnings == (
        "The rollback changes back cpu, memory.",
        "This also undoes the later deployment by kubectl-set at 11:56 UTC.",
    )
    assert {vote.judgement.choice for vote in panel.collect_votes(seen, plans)} == {plans[0].digest}


def test_a_rollout_after_the_first_symptoms_is_not_rolled_back():
    shop = Shop()
    replace_pod(shop, {"image": "registry.example/cart:2"}, 4)
    shop.crash("cart", "panic: the ledger is closed")
    assert steps(proposal(alerted(shop, 1))) == ["rollback cart"]
    assert steps(proposal(alerted(shop, 9))) == []


def scaled_to_zero(shop):
    shop.remove("Pod", "cart")
    shop.get("Deployment", "cart")["spec"]["replicas"], shop.get("Deployment", "cart")["status"] = 0, {}
    shop.event("Deployment", "cart", "ScalingReplicaSet", "Scaled down to 0", minutes=4, type="Normal")
    return shop


def isolated(shop):
    spec = {"podSelector": {"matchLabels": {"app": "cart"}}, "policyTypes": ["Ingress"]}
    shop.add("NetworkPolicy", "quarantine", minutes=4, spec=spec)
    return shop


def cordoned(shop):
    cordons(shop).event("Node", "node-2", "NodeNotSchedulable", "", minutes=4, type="Normal")
    return shop


@pytest.mark.parametrize("contained", [scaled_to_zero, isolated, cordoned])
def test_containment_after_the_first_symptoms_is_a_side_note(contained):
    shop = contained(Shop())
    assert diagnosis.examine(alerted(shop, 3)).diagnosis.defect is not None
    found = diagnosis.examine(alerted(shop, 9)).diagnosis
    (note,) = found.side_notes
    assert (found.defect, "after the problem began" in note.what, " describe " in note.command) == (None, True, True)


def with_lowered_pod(shop):
    shop.get("Pod", "cart")["spec"]["containers"][0]["resources"]["limits"]["memory"] = "64Mi"
    return oom_kills(shop)


def autoscaled(shop):
    shop.add("VerticalPodAutoscaler", "sizes", spec={"targetRef": {"kind": "Deployment", "name": "cart"}})
    return with_lowered_pod(shop)


def annotated(shop):
    said = "Pod resources updated by sizes: container 0: memory limit"
    shop.get("Pod", "cart")["metadata"]["annotations"] = {"vpaUpdates": said}
    return with_lowered_pod(shop)


def outdated(shop):
    shop.get("Deployment", "cart")["spec"]["template"]["spec"]["containers"][0]["resources"]["limits"]["memory"] = "2Gi"
    return oom_kills(shop)


def defaulted(shop):
    shop.configure("cart", {"resources": {"limits": {}}})
    shop.add("LimitRange", "defaults", spec={"limits": [{"type": "Container"}]})
    return with_lowered_pod(shop)


def with_added_selector(shop):
    shop.get("Pod", "cart")["spec"]["nodeSelector"] = {"disk": "ssd"}
    shop.pending("cart")
    return shop


@pytest.mark.parametrize(
    ("broken", "fix"),
    [
        (autoscaled, "minAllowed of VerticalPodAutoscaler sizes"),
        (annotated, "minAllowed of VerticalPodAutoscaler sizes"),
        (defaulted, "LimitRange defaults"),
        (outdated, "has not been replaced"),
        (with_lowered_pod, "admission webhook, changes the memory limit"),
        (with_added_selector, "admission webhook, changes the node selector"),
    ],
)
def test_no_command_or_action_is_derived_from_a_pod_that_differs_from_its_template(broken, fix):
    shop = broken(Shop())
    (defect,) = shop.defects()
    assert fix in defect.fix
    assert defect.command.startswith("kubectl -n shop describe ")
    assert steps(proposal(case(shop))) == []


@pytest.mark.parametrize(
    ("metadata", "warning"),
    [
        ({"annotations": {"meta.helm.sh/release-name": "shop"}}, "Helm manages cart through release shop"),
        (
            {"labels": {"argocd.argoproj.io/instance": "shop", "app.kubernetes.io/managed-by": "Helm"}},
            "Argo CD manages cart through Application shop",
        ),
        ({"managedFields": [{"manager": "Terraform"}]}, "Terraform manages cart"),
    ],
)
def test_a_plan_names_the_tool_that_may_undo_it(metadata, warning):
    shop = oom_kills(Shop())
    shop.get("Deployment", "cart")["metadata"] |= metadata
    assert f"{warning} and may undo a manual fix." in describe_plan_reason(proposal(case(shop)).plans[0], None)


def failing(service, minutes, share):
    times = NOW.timestamp() - np.arange(3600.0, -1, -30)
    return MetricSeries(
        service, "error_ratio", "ratio", times, np.where(times < ago(minutes).timestamp(), 0.001, share)
    )


def reported(*deployments, cart_errors=0.9):
    """The errors of web begin 12 minutes ago, and those of cart 5 minutes ago. The alert fires only after both."""
    web = failing("web", 12, 0.3)
    changes = tuple(
        Change(at=ago(minutes), service=service, kind="deploy", reference=f"{who}-1", summary="Release", author=who)
        for service, minutes, who in deployments
    )
    alert = AlertSignal("HighErrorRate", "web", ago(2), series=web, threshold=0.05, direction="above")
    metrics = web, failing("cart", 5, cart_errors)
    window = Window(start=ago(60), end=NOW)
    seen = Observations(window, ago(2), metrics=metrics, changes=changes, alerts=(alert,), topology=TOPOLOGY)
    found = diagnosis.diagnose_from_telemetry(seen, {"web": ago(2)})
    plans = propose_plans(case_of(seen), found.diagnosis, load_catalogue()).plans
    return found, [each for each in plans if each.action and each.action.name == "rollback"]


def test_a_reported_deployment_after_the_first_symptoms_is_neither_blamed_nor_rolled_back():
    found, rollbacks = reported(("cart", 5.2, "cleo"))
    assert [(each.convicted, "after the problem began" in each.reason) for each in found.reviews] == [(False, True)]
    assert rollbacks == []


def test_the_rollback_of_a_reported_deployment_names_the_later_one_that_it_undoes():
    _, (plan,) = reported(("web", 12.2, "ben"), ("web", 7, "cleo"))
    assert plan.action.arguments["reference"] == "ben-1"
    assert plan.warnings == ("This also undoes the later deployment by cleo at 11:53 UTC.",)


def test_the_advice_for_a_reported_deployment_says_that_a_later_one_has_replaced_it():
    found, _ = reported(("web", 12.2, "ben"), ("web", 7, "cleo"), cart_errors=0.001)
    assert found.diagnosis.next_question.startswith("The later release cleo-1 has replaced ben-1.")


def test_a_suspected_release_of_argo_cd_is_reverted_in_git(monkeypatch):
    def describe_as_suspected(ranking, confidence, context):
        advice.append(describe_next_steps(ranking, replace(confidence, verdict="inconclusive"), context))
        return describe_next_steps(ranking, confidence, context)

    advice, shop = [], Shop()
    monkeypatch.setattr(
        "incident_commander.diagnosis.root_cause.report.explanation.describe_next_steps", describe_as_suspected
    )
    replace_pod(shop, {"resources": {"limits": {"memory": "32Mi"}}}, 12)
    oom_kills(shop).get("Deployment", "cart")["metadata"]["labels"] = {"argocd.argoproj.io/instance": "shop"}
    found = diagnosis.examine(alerted(shop, 9)).diagnosis
    assert "Argo CD manages cart" in advice[-1]
    assert found.defect.fix not in advice[-1]
    story = Ledger().diagnose(found).set_status("escalated", "No fix is set up.").story
    assert "Argo CD manages cart" in story.next_step.text
