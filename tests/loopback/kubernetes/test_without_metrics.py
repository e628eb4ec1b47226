"""Faults from the alert to the verified fix, with the real engine and control plane and no source of metrics."""

import asyncio
import json
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from datetime import UTC, datetime, timedelta

import httpx
import pytest
from typer.testing import CliRunner

from incident_commander.core.record import IncidentRecord
from incident_commander.core.story.building import build_story
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.incidents.backtest.past import Past, PastClock, Patience
from incident_commander.incidents.export.incident_case import NotExportable, collect_incident_case
from incident_commander.incidents.postmortem import write_postmortem
from incident_commander.incidents.stage_context import load_record
from incident_commander.oncall.incident_text.manual_fix import find_defect_to_fix
from incident_commander.platforms.kubernetes.sources import add_kubernetes_sources
from incident_commander.server.cli import build_command_line
from incident_commander.server.composition import Commander
from incident_commander.telemetry.sources import Sources
from incident_commander.telemetry.unconfigured import NoTelemetry, WallClock
from tests import http_client
from tests.incidents.serving import first, handed_over
from tests.running import wait_until

from ..installation import processes
from ..test_real_service import the_incident, timeline
from .team import ADDED_RIGHTS, SECRET, Team, container, long, until
from .test_incident import OPERATOR, POLICY, TOKEN, TRUSTED, connected
from .test_reading import reading

pytestmark = pytest.mark.loopback

TOO_LARGE = {"containers": [container() | {"resources": {"requests": {"cpu": "64"}}}]}
MISSING = {"containers": [container("missing")]}


def alert(team: Team, status: str, began: datetime) -> dict:
    labels = {"alertname": "KubeDeploymentReplicasMismatch", "namespace": team.namespace, "deployment": "checkout"}
    return {"version": "4", "alerts": [{"status": status, "labels": labels, "startsAt": began.isoformat()}]}


def break_with(team: Team, pod: dict) -> None:
    """Roll out a template, and wait until the scheduler or the kubelet has refused one of its pods."""
    team.patch(spec={"template": {"spec": pod}})
    until(lambda: team.failing() or unschedulable(team), "a pod to fail")


def unschedulable(team: Team) -> bool:
    return "Unschedulable" in str(team.get("pods", ""))


class Alerted(WallClock):
    """An incident of a broken workload. Its clock skips the waiting once the cluster has reacted to an action."""

    serving: Commander
    api: httpx.AsyncClient

    def __init__(self, team: Team, *, fixable: bool, watched: str = "deployments") -> None:
        self.team, self.fixable, self.watched, self.broken = team, fixable, watched, team.get(watched)["spec"]
        self.began, self.ahead, self.is_fixed = datetime.now(UTC), timedelta(), False

    async def now(self) -> datetime:
        return datetime.now(UTC) + self.ahead

    def has_reacted(self) -> bool:
        workload = self.team.get()
        return workload["status"].get("observedGeneration") == workload["metadata"]["generation"]

    async def advance_to(self, moment: datetime) -> None:
        await asyncio.to_thread(until, self.has_reacted, "the controller to see the change")
        if self.fixable and not self.is_fixed and self.team.get(self.watched)["spec"] != self.broken:
            await asyncio.to_thread(self.team.ready)
            self.is_fixed = True
            await self.send("resolved")
        self.ahead = max(self.ahead + timedelta(seconds=90), moment - datetime.now(UTC))  # fewer reads

    async def send(self, status: str) -> None:
        answer = await self.api.post("/api/alerts/alertmanager", json=alert(self.team, status, self.began))
        self.id = answer.raise_for_status().json()["outcomes"][0]["incident_id"]

    async def reaches(self, *statuses: str) -> IncidentRecord:
        async def look() -> IncidentRecord | None:
            record = await load_record(self.serving.database, self.id)
            return record if record.incident.status in statuses else None

        return await first(self.serving, look)

    async def settled(self) -> IncidentRecord:
        return await self.reaches("resolved", "escalated", "closed", "awaiting_approval")


@asynccontextmanager
async def alerted(team: Team, *, fixable: bool = True, watched: str = "deployments") -> AsyncIterator[Alerted]:
    found = Alerted(team, fixable=fixable, watched=watched)
    async with connected(team, clock=found) as (found.serving, found.api):
        await found.send("firing")
        yield found


@pytest.mark.parametrize(("pod", "fault"), [(TOO_LARGE, "unschedulable"), long(MISSING, "image_pull_failure")])
async def test_a_rollout_whose_pods_cannot_start_is_undone(team: Team, pod: dict, fault: str) -> None:
    team.deploy()
    good = team.get()["spec"]
    break_with(team, pod)
    async with alerted(team) as incident:
        record = await incident.settled()
    assert record.incident.status == "resolved", record.status_reason
    assert record.diagnosis.cause.fault == fault
    assert [plan.action.name for plan in record.plans if plan.action] == ["rollback"]
    assert [each.ballot.judgement.choice for each in record.ballots] == [record.chosen.digest] * 5
    assert [each.met for each in record.check_outcomes] == [True, True]
    assert "2 of 2 checks passed" in write_postmortem(record.incident, record.events)
    assert team.get()["spec"] == good
    assert SECRET not in repr(record.events)


def hungry(team: Team) -> None:
    template = {"metadata": {"labels": {"app": "checkout"}}, "spec": {"containers": [container("hungry")]}}
    team.create("deployments", "checkout", selector={"matchLabels": {"app": "checkout"}}, template=template)
    until(team.failing, "an OOM kill")


@pytest.mark.full
async def test_oom_kills_lead_to_a_higher_limit_once_a_person_approves(team: Team) -> None:
    hungry(team)
    async with alerted(team) as incident:
        record = await incident.settled()
        assert record.incident.status == "awaiting_approval", record.status_reason
        assert team.get()["spec"] == incident.broken
        answer = {"plan": record.chosen.digest, "answer": "approved"}
        (await incident.api.post(f"/api/incidents/{incident.id}/approval", json=answer)).raise_for_status()
        record = await incident.reaches("resolved", "escalated", "closed")
    assert record.incident.status == "resolved", record.status_reason
    assert record.diagnosis.cause.fault == "out_of_memory"
    assert team.ready().template.main.resources.limits == {"memory": "512Mi"}


@pytest.mark.full
async def test_the_order_of_a_person_is_verified_by_the_cluster(team: Team) -> None:
    hungry(team)
    async with alerted(team) as incident:
        await incident.settled()
        order = {"action": "raise_memory", "target": "checkout", "arguments": {"factor": 3}, "reason": "a large import"}
        (await incident.api.post(f"/api/incidents/{incident.id}/orders", json=order)).raise_for_status()
        record = await incident.reaches("resolved", "closed")
    assert record.incident.status == "resolved", record.status_reason
    assert record.checks[0].workload.fault == "out_of_memory"
    assert team.ready().template.main.resources.limits == {"memory": "768Mi"}


@pytest.mark.full
async def test_a_full_quota_goes_to_a_person_with_the_fix_and_without_a_vote(team: Team) -> None:
    team.deploy()
    team.create("resourcequotas", "small", hard={"pods": "2"})
    until(lambda: team.get("resourcequotas", "small")["status"].get("used"), "the quota to be counted")
    team.patch(spec={"replicas": 3})
    until(lambda: "exceeded quota" in str(team.get()["status"]), "a pod to be refused")
    async with alerted(team) as incident:
        record = await handed_over(incident.serving, incident.id)
        defect = record.diagnosis.cause.defect
        assert defect.object == f"ResourceQuota {team.namespace}/small"
        assert find_defect_to_fix(record, build_story(record)) == defect
        assert [plan.action for plan in record.plans] == [None]
        assert record.latest("ballot.cast", "action.requested") is None
        assert team.get()["spec"] == incident.broken


@pytest.mark.full
async def test_a_rollback_that_does_not_help_is_taken_back(team: Team) -> None:
    team.deploy(strategy={"type": "Recreate"})
    break_with(team, TOO_LARGE)
    team.plane.kubelet.unpullable.add(team.namespace)
    async with alerted(team, fixable=False) as incident:
        record = await incident.settled()
    assert record.incident.status == "escalated"
    assert f"The fix did not work. Deployment {team.namespace}/checkout did not" in record.status_reason
    assert record.latest("rollback.received").payload["applied"]
    assert team.get()["spec"] == incident.broken


@pytest.mark.full
@pytest.mark.timeout(1200)
def test_a_server_that_is_killed_during_the_checks_finishes_them_in_real_time(team: Team) -> None:
    team.deploy()
    good, began = team.get()["spec"], datetime.now(UTC)
    break_with(team, MISSING)
    (policy := team.folder / "policy.toml").write_text(POLICY)
    settings = {"IC_KUBERNETES_FILE": str(team.file()), "IC_POLICY_FILE": str(policy), "IC_OPERATOR_TOKEN": TOKEN}

    def send(url: str, status: str) -> None:
        http_client.post(f"{url}/api/alerts/alertmanager", json=alert(team, status, began)).raise_for_status()

    with processes(team.folder / "commander", **settings) as (url, server):
        http_client.put(f"{url}/api/trust/rollback", json=TRUSTED, headers=OPERATOR).raise_for_status()
        send(url, "firing")
        wait_until(lambda: time.sleep(1) or getattr(the_incident(url, "open"), "stage", "") == "verify", 300, "checks")
        server.kill()
    with processes(team.folder / "commander", **settings) as (url, _):
        team.ready()
        send(url, "resolved")
        over = wait_until(lambda: time.sleep(2) or the_incident(url, "resolved"), 600, "the end of the incident")
        happened = timeline(url, over)
    kinds = [each.kind for each in happened]
    assert [kinds.count(each) for each in ("checks.registered", "action.received", "rollback.requested")] == [1, 1, 0]
    assert [each.payload["met"] for each in happened if each.kind == "check.judged"] == [True, True]
    assert team.get()["spec"] == good


@pytest.mark.full
async def test_the_role_of_an_earlier_release_is_a_gap_that_stops_no_action(stranger: Team) -> None:
    stranger.grant(without=ADDED_RIGHTS)
    stranger.deploy()
    break_with(stranger, TOO_LARGE)
    async with alerted(stranger) as incident:
        record = await incident.settled()
    assert record.incident.status == "resolved", record.status_reason
    (gap,) = (each for each in record.diagnosis.gaps if each.signal == "cluster")
    settings = {"IC_KUBERNETES_FILE": str(stranger.file()), "IC_DATA_DIR": str(stranger.folder / "doctor")}
    printed = await asyncio.to_thread(
        CliRunner().invoke, build_command_line(["doctor"]), ["doctor", "--json"], env=settings
    )
    (row,) = (each for each in json.loads(printed.stdout)["checks"] if each["name"] == "kubernetes prod")
    assert row["result"] == "degraded"
    assert row["detail"].startswith(f"{gap.reason}; {gap.remedy}")


@pytest.mark.full
async def test_the_present_state_is_not_given_as_that_of_an_earlier_time(team: Team) -> None:
    hungry(team)
    async with alerted(team) as incident:
        record = await incident.settled()
    async with reading(team.cluster()) as source:
        live = add_kubernetes_sources(Sources(changes=(NoTelemetry(),)), [source]).live(DenyAll(), incident)
        prompt = (await collect_incident_case(record, live, await incident.now())).observations
        assert (await collect_incident_case(record, live)).observations.clusters
        incident.ahead += timedelta(minutes=30)
        late = (await collect_incident_case(record, live)).observations
        incident.ahead -= timedelta(minutes=30)
        team.patch(spec={"replicas": 0})
        until(lambda: not team.failing(), "the end of the OOM kills")
        with pytest.raises(NotExportable, match="no earlier states"):
            await collect_incident_case(record, live)
        past = await Past(live, PastClock(incident.began), Patience()).environment()
    assert (len(prompt.clusters), late.clusters, past.clusters) == (1, (), ())
    assert ["no earlier states" in gap.reason for gap in late.gaps if gap.signal == "cluster"] == [True]
