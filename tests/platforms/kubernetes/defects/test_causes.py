"""Which defect is the cause: the present outranks the past, victims are folded in, and old defects are side notes."""

import pickle
import shlex
from dataclasses import replace
from datetime import timedelta

import numpy as np
import pytest

from incident_commander.core.kubernetes import format_kubernetes_quantity, parse_kubernetes_quantity
from incident_commander.core.kubernetes.revisions import RESTARTED
from incident_commander.core.telemetry import AlertSignal, Change, LogRecord, MetricSeries
from incident_commander.diagnosis.root_cause.leads import find_shared_leads
from incident_commander.fixes.agents.diagnosis import diagnose_from_telemetry
from incident_commander.platforms.kubernetes.telemetry.topology import build_cluster_topology

from .shop import DAYS, NOW, Shop, condition, ended
from .test_checks import REFUSED, pull, quota, scale_to_zero


@pytest.fixture
def shop():
    return Shop()


def test_a_healthy_cluster_full_of_old_warnings_gives_no_cause(shop):
    warnings = [
        ("Pod", "FailedScheduling", "0/3 nodes are available: 3 Insufficient cpu."),
        ("Pod", "Unhealthy", f"Liveness probe failed: {REFUSED}"),
        ("Pod", "BackOff", "Back-off restarting failed container app: CrashLoopBackOff"),
        ("Pod", "FailedCreatePodSandBox", "container init was OOM-killed (memory limit too low?)"),
        ("ReplicaSet", "FailedCreate", 'pods "x" is forbidden: exceeded quota: team, requested: pods=1'),
    ]
    for name in ("web", "cart", "store"):
        for kind, reason, message in warnings:
            shop.event(kind, name, reason, message)
            shop.logs.append(LogRecord(NOW.replace(hour=11, minute=58), name, "WARN", f"{reason}: {message}"))
    status = shop.get("Pod", "cart")["status"]["containerStatuses"][0]
    status |= {"restartCount": 9, "lastState": ended(137, "OOMKilled", minutes=40)}
    diagnosis = shop.diagnosis()
    assert (shop.defects(), diagnosis.verdict, diagnosis.side_notes) == ((), "inconclusive", ())
    assert {each.fault for each in diagnosis.hypotheses} == {"unknown"}


def test_the_event_of_an_earlier_pod_of_the_same_name_does_not_count(shop):
    shop.waiting("cart", "ContainerCreating", minutes=1)
    shop.event("Pod", "cart", "FailedMount", 'secret "keys" not found', uid="an-earlier-pod")
    assert shop.defects() == ()


def test_a_rollout_in_progress_is_no_defect(shop):
    shop.roll_out("cart", {"readinessProbe": {"httpGet": {"port": 8080}}}, minutes=0.5)
    shop.unready("cart", minutes=0.5)
    shop.event("Pod", "cart", "Unhealthy", f"Readiness probe failed: {REFUSED}", minutes=0.2)
    assert shop.defects() == ()


def test_a_pod_that_waits_for_a_new_node_is_no_defect_yet(shop):
    shop.pending("cart", "0/3 nodes are available: 3 Insufficient cpu.", minutes=2)
    shop.event("Pod", "cart", "TriggeredScaleUp", "pod triggered scale-up", type="Normal")
    assert shop.defects() == ()
    shop.pending("cart", "0/3 nodes are available: 3 Insufficient cpu.", minutes=8)
    assert [each.fault for each in shop.defects()] == ["unschedulable"]


def test_workloads_that_one_quota_refuses_are_one_cause_of_the_service_behind_the_alert(shop):
    shop.app("admin")
    quota(shop, "pods", "2", "2")
    for name in ("admin", "store"):
        shop.refuse(name, "exceeded quota: team, requested: pods=1, used: pods=2")
    [cause, *others] = shop.diagnosis().hypotheses
    assert (cause.service, cause.defect.object) == ("store", "ResourceQuota shop/team")
    assert cause.defect.affected == ("admin", "store")
    assert not any(each.defect for each in others)


def test_pods_on_a_failed_node_and_their_pending_replacements_are_one_cause(shop):
    shop.configure("cart", nodeSelector={"zone": "b"})
    shop.get("Node", "node-3")["status"]["conditions"] = [condition("Ready", "Unknown")]
    shop.unready("store")
    shop.pending("cart")
    [defect] = shop.defects()
    assert (defect.service, defect.affected) == ("node-3", ("cart", "store"))


def test_a_service_that_crashes_because_its_dependency_is_down_is_a_victim(shop):
    shop.crash("web", "cannot reach cart: connection refused")
    shop.crash("cart", "cannot reach store: connection refused")
    shop.crash("store", code=137, reason="OOMKilled")
    [defect] = shop.defects()
    assert (defect.service, defect.affected) == ("store", ("cart", "store", "web"))


def test_a_defect_of_days_is_a_side_note_even_behind_the_alert(shop):
    shop.crash("store", "disk quota", restarts=900, minutes=2)
    diagnosis = shop.diagnosis()
    assert diagnosis.cause is None
    assert not any(each.defect for each in diagnosis.hypotheses)
    assert [each.service for each in diagnosis.side_notes] == ["store"]


def test_an_alert_about_the_failing_service_itself_is_explained_by_an_old_defect(shop):
    shop.crash("store", "disk quota", restarts=900)
    assert shop.diagnosis("store", "KubePodCrashLooping").cause.service == "store"


def test_a_new_defect_is_the_cause_and_the_untidiness_around_it_is_noted(shop):
    shop.app("archive", namespace="lab")
    shop.waiting("archive", "ErrImagePull", "not found", minutes=DAYS)
    shop.app("spare")
    scale_to_zero(shop, "spare")
    shop.add("Service", "legacy", spec={"selector": {"app": "legacy"}})
    shop.configure(
        "web", {"env": [{"name": "CART_ADDR", "value": "cart:80"}, {"name": "TRACER", "value": "otel:4317"}]}
    )
    assert shop.diagnosis().cause is None
    pull(shop, "not found")
    diagnosis = shop.diagnosis()
    assert diagnosis.cause.service == "cart"
    assert diagnosis.next_question == diagnosis.cause.defect.fix
    assert sorted(each.service for each in diagnosis.side_notes) == ["archive", "legacy", "spare", "web"]


def test_a_new_defect_without_a_known_path_to_the_alert_is_only_suspected(shop):
    shop.app("mailer")
    shop.crash("mailer", code=137, reason="OOMKilled")
    diagnosis = shop.diagnosis()
    assert (diagnosis.verdict, diagnosis.hypotheses[0].service) == ("inconclusive", "mailer")
    assert diagnosis.next_question.startswith("Check whether this explains the alert: The container of mailer")


def test_a_defect_in_another_namespace_is_the_cause_only_once_errors_connect_it_with_the_alert(shop):
    shop.app("ledger", namespace="data")
    shop.crash("ledger", code=137, reason="OOMKilled")
    diagnosis = shop.diagnosis()
    assert diagnosis.cause is None
    assert max(each.probability for each in diagnosis.hypotheses) < 0.4
    shop.log("web", "dial tcp ledger.data.svc.cluster.local:80: connection refused")
    assert shop.diagnosis().cause.service == "ledger"


def test_of_several_defects_at_once_each_alert_gets_its_own(shop):
    for name in ("search", "mailer"):
        shop.app(name)
    shop.pending("search", "0/3 nodes are available: 3 Insufficient cpu.")
    shop.crash("mailer", "panic: nil map")
    shop.get("Service", "cart")["spec"]["selector"] = {"app": "carts"}
    causes = {alert: shop.diagnosis(alert).cause.service for alert in ("search", "mailer", "web")}
    assert causes == {"search": "search", "mailer": "mailer", "web": "cart"}
    assert sorted(each.service for each in shop.diagnosis().side_notes) == ["mailer", "search"]


def test_an_address_of_no_service_is_the_cause_once_errors_name_it(shop):
    shop.configure("web", {"env": [{"name": "SEARCH", "value": "finder:9200"}]})
    assert shop.defects() == ()
    assert len(shop.defects(latent=True)) == 1
    shop.log("web", "dial tcp: lookup finder on 10.0.0.10:53: no such host")
    assert shop.diagnosis().cause.fault == "routing_misconfiguration"


def test_the_rollout_that_introduced_a_defect_is_named_with_its_undo(shop):
    shop.roll_out("cart", nodeSelector={"zone": "c"})
    shop.pending("cart")
    cause = shop.diagnosis("cart", "KubeDeploymentRolloutStuck").cause
    assert cause.change == cause.defect.rollout
    assert cause.change.startswith("rev2-")
    assert cause.defect.command == "kubectl -n shop rollout undo deployment/cart --to-revision=1"


def test_a_crash_since_a_rollout_is_a_bad_deploy(shop):
    shop.roll_out("cart", {"image": "registry.example/cart:2"})
    shop.crash("cart", "panic: nil map")
    assert [each.fault for each in shop.defects()] == ["bad_deploy"]


def test_a_rollout_is_not_blamed_for_a_defect_that_its_undo_would_not_cure(shop):
    shop.roll_out("cart", {"image": "registry.example/cart:2"})
    for node in ("node-1", "node-2", "node-3"):
        shop.get("Node", node)["spec"]["unschedulable"] = True
    shop.pending("cart")
    first = shop.diagnosis().hypotheses[0]
    assert (first.fault, first.change) == ("unschedulable", None)
    assert first.defect.command == "kubectl uncordon node-1 node-2 node-3"


def test_a_rollout_that_ran_well_for_hours_is_not_blamed(shop):
    shop.remove("Pod", "cart")
    shop.add("Pod", "cart-x", spec={"nodeName": "node-2"}, status={"phase": "Succeeded"})
    shop.roll_out("cart", {"image": "registry.example/cart:2"}, minutes=180)
    shop.crash("cart", code=137, reason="OOMKilled", restarts=2)
    assert [(each.fault, each.rollout) for each in shop.defects()] == [("out_of_memory", "")]


def test_a_release_that_worked_until_it_was_restarted_is_not_blamed(shop):
    shop.roll_out("cart", {"image": "registry.example/cart:2"}, minutes=6)
    shop.items = [each for each in shop.items if each["metadata"]["name"] != "cart-bcdfgc-x7k2p"]
    shop.get("Deployment", "cart")["spec"]["template"]["metadata"]["annotations"] = {RESTARTED: "now"}
    shop.roll_out("cart", minutes=2)
    shop.crash("cart", "the settings cannot be read", minutes=2)
    assert [(each.fault, each.rollout) for each in shop.defects()] == [("service_down", "")]


def test_a_higher_memory_limit_is_not_blamed_for_a_crash(shop):
    shop.roll_out("cart", {"resources": {"requests": {"cpu": "500m"}, "limits": {"memory": "512Mi"}}})
    shop.crash("cart", "the settings cannot be read")
    assert [each.rollout for each in shop.defects()] == [""]


def test_a_paused_deployment_is_resumed_before_its_rollout_is_undone(shop):
    shop.roll_out("cart", {"image": "registry.example/cart:2"})
    shop.crash("cart")
    shop.get("Deployment", "cart")["spec"]["paused"] = True
    assert shop.defects()[0].command.startswith("kubectl -n shop rollout resume deployment/cart && kubectl")


def test_a_host_outside_the_cluster_is_no_missing_service(shop):
    shop.configure("web", {"env": [{"name": "DB_HOST", "value": "orders.eu-west-1.rds.example"}]})
    shop.log("web", "could not connect to orders.eu-west-1.rds.example: timeout")
    assert shop.defects() == shop.defects(latent=True) == ()


def test_telemetry_gives_the_same_diagnosis_after_it_was_sent_to_another_process(shop):
    shop.configure("cart", serviceAccountName="robot")
    shop.refuse("cart", 'serviceaccount "robot" not found')
    seen = shop.observations()
    stored = pickle.dumps(seen)
    assert diagnose_from_telemetry(pickle.loads(stored), {"web": seen.onset_hint}).diagnosis == shop.diagnosis()


def test_every_voter_gets_the_defect_as_a_lead(shop):
    pull(shop, "not found")
    assert [lead.defect.service for lead in find_shared_leads(shop.observations()).leads] == ["cart"]


def test_text_from_the_cluster_stays_one_argument_of_the_command(shop):
    shop.waiting("cart", "CreateContainerConfigError", "couldn't find key k in Secret shop/keys")
    shop.get("Service", "store")["spec"]["selector"] = {"app": "stor"}
    shop.get("Deployment", "store")["spec"]["selector"]["matchLabels"] = {"app": "it's; $(reboot)"}
    [arguments] = [shlex.split(each.command) for each in shop.defects() if each.service == "store"]
    assert arguments[-2] == "-p"
    assert "it's; $(reboot)" in arguments[-1]


def test_the_limits_of_the_pods_tell_busy_cpu_from_a_little_more_memory(shop):
    shop.configure("cart", {"resources": {"limits": {"cpu": "200m", "memory": "256Mi"}}})
    times = NOW.timestamp() - 15.0 * np.arange(120)[::-1]
    steps = {"cpu": (0.03, 0.198), "memory": (9e6, 23e6), "latency_p95": (5.0, 90.0)}
    metrics = [MetricSeries("cart", name, "", times, np.where(np.arange(120) < 100, *s)) for name, s in steps.items()]
    seen = replace(shop.observations(), metrics=tuple(metrics), topology=build_cluster_topology(shop.state()))
    cause = diagnose_from_telemetry(seen, {"web": seen.onset_hint}).diagnosis.hypotheses[0]
    assert (cause.service, cause.fault) == ("cart", "overload")
    assert "cart has reached its CPU limit of 200m, so it is throttled." in [each.what for each in cause.evidence]


@pytest.mark.parametrize(
    ("resource", "text", "value"),
    [("cpu", "250m", 0.25), ("limits.cpu", "2", 2), ("memory", "1536Mi", 1.5 * 2**30), ("memory", "2Gi", 2**31)],
)
def test_a_quantity_is_read_and_written_back(resource, text, value):
    assert (parse_kubernetes_quantity(text), format_kubernetes_quantity(resource, value)) == (value, text)


def test_other_spellings_of_a_quantity():
    assert [parse_kubernetes_quantity(each) for each in ("1e3", "1k", "1E", ".5", "lots", "")] == [
        1000,
        1000,
        1e18,
        0.5,
        0,
        0,
    ]


def test_a_release_that_crashes_is_not_taken_for_a_restart_in_its_first_minute(shop):
    shop.roll_out("cart", {"image": "registry.example/cart:2"}, minutes=0.5)
    shop.crash("cart", "panic: assignment to entry in nil map", minutes=0.5)
    fired = NOW - timedelta(seconds=10)
    seen = replace(
        shop.observations(),
        onset_hint=fired,
        alerts=(AlertSignal("KubePodCrashLooping", "cart", fired),),
        changes=(release_of("cart", minutes=0.5),),
    )
    diagnosis = diagnose_from_telemetry(seen, {"cart": fired}).diagnosis
    assert "restarting for a release" not in diagnosis.model_dump_json()
    assert (diagnosis.cause.service, diagnosis.cause.fault) == ("cart", "bad_deploy")


@pytest.mark.parametrize(("crash_minutes", "suspect"), [(4.5, "billing"), (6.5, "cart")])
def test_an_unlinked_crash_does_not_outrank_a_release_that_failed_before_it(shop, crash_minutes, suspect):
    shop.roll_out("cart", {"image": "registry.example/cart:2"}, minutes=crash_minutes)
    shop.crash("cart", "panic: assignment to entry in nil map", minutes=crash_minutes)
    for seconds in range(0, 360, 3):
        shop.log("billing", "KeyError: currency", minutes=seconds / 60)
    seen = replace(shop.observations("billing"), changes=(release_of("billing", minutes=6),))
    diagnosis = diagnose_from_telemetry(seen, {"billing": seen.onset_hint}).diagnosis
    assert diagnosis.hypotheses[0].service == suspect
    assert [note.service for note in diagnosis.side_notes] == (["cart"] if suspect == "billing" else [])


def release_of(service, minutes):
    at = NOW - timedelta(minutes=minutes)
    return Change(kind="deploy", at=at, service=service, reference="v2", summary=f"Deploy {service} v2")


@pytest.mark.parametrize("has_helm", [True, False])
def test_the_advice_to_roll_back_by_hand_says_what_helm_needs_afterwards(shop, has_helm):
    shop.roll_out("cart", {"image": "registry.example/cart:2"}, minutes=3)
    shop.crash("cart", "panic: assignment to entry in nil map", minutes=3)
    if has_helm:
        shop.get("Deployment", "cart")["metadata"]["labels"]["app.kubernetes.io/managed-by"] = "Helm"
    defect = shop.diagnosis("cart").defect
    assert "rollout undo" in defect.command
    assert ("`--force-conflicts`" in defect.fix) == has_helm
    assert ("the Deployment's revisions, not Helm's" in defect.fix) == has_helm
