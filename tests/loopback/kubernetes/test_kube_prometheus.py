"""A crash-looping deployment in real time, with a real Prometheus and Alertmanager and a served installation.

The alerts have the names, labels and conditions of kube-prometheus', and only wait less than its 15 minutes.
"""

import time
from contextlib import ExitStack

import pytest

from tests import http_client
from tests.running import free_port, wait_until

from ..installation import installation
from ..monitoring import Rule, alertmanager, prometheus
from ..test_real_service import the_incident, timeline
from .kubelet import Handler, serving
from .team import IMAGE, SECRET, Team
from .test_incident import OPERATOR, POLICY, TOKEN, TRUSTED

pytestmark = [pytest.mark.loopback, pytest.mark.full, pytest.mark.timeout(2400)]

HOLD = "1m"
CRASHING = 'kube_pod_container_status_waiting_reason{reason="CrashLoopBackOff"}'
RULES = {
    "KubePodCrashLooping": f"max_over_time({CRASHING}[5m]) >= 1",
    "KubeDeploymentReplicasMismatch": "kube_deployment_spec_replicas > kube_deployment_status_replicas_available",
}


def state_metrics(team: Team) -> list[tuple[str, str, int]]:
    """What kube-state-metrics says of the deployment, as name, labels and value."""
    deployment, of = team.get(), f'namespace="{team.namespace}",deployment="checkout"'
    found = [("kube_deployment_spec_replicas", of, deployment["spec"]["replicas"])]
    for state in ("available", "unavailable"):
        found.append((f"kube_deployment_status_replicas_{state}", of, deployment["status"].get(f"{state}Replicas", 0)))
    for pod in team.get("pods", "")["items"]:
        for each in pod["status"].get("containerStatuses", ()):
            of = f'namespace="{team.namespace}",pod="{pod["metadata"]["name"]}",container="{each["name"]}"'
            found.append(("kube_pod_container_status_restarts_total", of, each["restartCount"]))
            if waiting := each["state"].get("waiting"):
                found.append(("kube_pod_container_status_waiting_reason", f'{of},reason="{waiting["reason"]}"', 1))
    return found


def test_a_crash_loop_after_a_rollout_ends_as_one_resolved_incident(team: Team) -> None:
    class Metrics(Handler):
        def do_GET(self) -> None:
            self.answer(200, "".join(f"{name}{{{of}}} {value}\n" for name, of, value in state_metrics(team)).encode())

    team.deploy(replicas=4)
    url = f"http://127.0.0.1:{(port := free_port())}"
    (policy := team.folder / "policy.toml").write_text(POLICY)
    with ExitStack() as stack:
        exporter, now = f"127.0.0.1:{stack.enter_context(serving(Metrics))}", int(time.time())
        past = "".join(
            f'{name}{{{of},job="kube-state-metrics",instance="{exporter}"}} {value} {at}\n'
            for name, of, value in state_metrics(team)
            for at in range(now - 3600, now - 10, 30)
        )
        notifier = stack.enter_context(alertmanager(team.folder / "alertmanager", f"{url}/api/alerts/alertmanager"))
        metrics = stack.enter_context(
            prometheus(
                team.folder / "prometheus",
                jobs={"kube-state-metrics": exporter},
                rules=[Rule(name, expr, HOLD, {"severity": "warning"}, {}) for name, expr in RULES.items()],
                alertmanagers=[notifier.url],
                history=f"{past}# EOF\n",
            )
        )
        settings = {"IC_PROMETHEUS_URL": metrics.url, "IC_POLICY_FILE": str(policy), "IC_OPERATOR_TOKEN": TOKEN}
        stack.enter_context(
            installation(team.folder / "commander", port=port, IC_KUBERNETES_FILE=str(team.file()), **settings)
        )
        http_client.put(f"{url}/api/trust/rollback", json=TRUSTED, headers=OPERATOR).raise_for_status()
        team.release()
        wait_until(
            lambda: time.sleep(2) or http_client.get(f"{url}/api/incidents").json()["total"], 1200, "an incident"
        )
        over = wait_until(lambda: time.sleep(2) or the_incident(url, "resolved"), 600, "the end of the incident")
        happened = timeline(url, over)
    assert over.services == ("checkout",)
    assert over.ended_at is not None
    assert [each.payload["action"]["name"] for each in happened if each.kind == "action.received"] == ["rollback"]
    for part in (f"{IMAGE}:1.0 to {IMAGE}:panic", "last output of container app", "assignment to entry in nil map"):
        assert part in repr(happened)
    assert SECRET not in repr(happened)
    assert team.ready().counts == (4, 4, 4)
