"""Deployments of GitHub, GitLab and Argo CD become changes, each once, and count only for their own stage."""

import hmac
import json
import re
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from itertools import permutations
from urllib.parse import urlencode

import pytest
import yaml

from incident_commander.alerts import parse_generic
from incident_commander.alerts.deployments import parse_deployment
from incident_commander.alerts.naming.stages import infer_environment_stage
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.telemetry import Window
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.incidents.collecting.observe import collect_telemetry
from incident_commander.telemetry.recorded_changes import RecordedChanges
from incident_commander.telemetry.repositories.history import find_replaced_revisions
from incident_commander.telemetry.repositories.revisions import find_deployed_revision
from incident_commander.telemetry.unconfigured import build_live_environment
from tests.clock import get_start_time
from tests.core.access.team import team_in
from tests.running import REPOSITORY

from ..served import assert_refused

PATH = "/v2/change/enqueue"
COMMIT = "9c1d" * 10
SECRET = "a-secret-of-the-webhook"
ROUTING_KEY = "k" * 32


def ago(minutes):
    return get_start_time() - timedelta(minutes=minutes)


def github(state="", minutes=20, *, id=41, environment="production", sha=COMMIT, created=20, **more):
    deployment = {"id": id, "sha": sha, "ref": "main", "task": "deploy", "payload": {}, "environment": environment}
    deployment |= {"creator": {"login": "noor"}, "created_at": f"{ago(created):%FT%TZ}", "description": None, **more}
    status = {"state": state, "created_at": f"{ago(minutes):%FT%TZ}", "log_url": "https://git.example.com/runs/5"}
    return {
        "action": "created",
        "deployment": deployment,
        "repository": {"name": "tolls", "full_name": "roads/tolls", "html_url": "https://git.example.com/roads/tolls"},
        "sender": {"login": "robot"},
    } | ({"deployment_status": status} if state else {})


def gitlab(status, minutes, **more):
    return {
        "object_kind": "deployment",
        "status": status,
        "status_changed_at": f"{ago(minutes - 120):%F %T} +0200",
        "deployment_id": 7,
        "deployable_url": "https://lab.example.com/roads/toll-gates/-/jobs/3",
        "environment": "europe",
        "environment_tier": "production",
        "project": {"name": "Toll Gates", "path_with_namespace": "roads/toll-gates"},
        "short_sha": COMMIT[:8],
        "user": {"name": "Noor Haddad", "username": "noor"},
        "commit_url": f"https://lab.example.com/roads/toll-gates/-/commit/{COMMIT}",
        "commit_title": "Raise the limit\n- of lanes",
        **more,
    }


def application(phase="Succeeded", **sync):
    state = {"phase": phase, "startedAt": f"{ago(9):%FT%TZ}", "syncResult": {"revisions": [COMMIT, "1.4.0"]}}
    state["operation"] = {"initiatedBy": {"username": 'noor "n" haddad'}, "sync": sync}
    return {
        "apiVersion": "argoproj.io/v1alpha1",
        "kind": "Application",
        "metadata": {"name": "permits-staging", "namespace": "argocd"},
        "spec": {"destination": {"namespace": "permits", "server": "https://kubernetes.default.svc"}},
        "status": {"operationState": state, "summary": {"images": ["registry.example.com/permits:v2.8.1"]}},
    }


def argo_template():
    (shown,) = re.findall(r"```yaml\n(.*?)```", (REPOSITORY / "docs/integrations/argo-cd.md").read_text(), re.DOTALL)
    entries = {name: yaml.safe_load(text) for name, text in yaml.safe_load(shown).items()}
    return entries["template.incident-commander-sync"]["webhook"]["incident-commander"]["body"]


def argo(app):
    values = {".app": app, ".context.argocdUrl": "https://argo.example.com"}
    return json.loads(re.sub(r"\{\{ toJson (\S+) \}\}", lambda found: json.dumps(values[found[1]]), argo_template()))


async def send(served, *bodies, path=PATH):
    for body in bodies:
        answer = await served.client.post(path, json=body)
        assert (answer.status_code, answer.json()["status"]) == (202, "success"), answer.text


async def changes(database):
    return await RecordedChanges(database).changes(Window(start=ago(600), end=ago(-5)))


async def test_a_github_deployment_is_one_change_with_its_start_and_its_outcome(served):
    await send(served, github(), github("queued"), github("in_progress", 18), github("success", 12), github())
    (change,) = await changes(served.database)
    assert (change.service, change.kind, change.reference, change.author) == ("tolls", "deploy", COMMIT, "noor")
    assert (change.at, change.environment) == (ago(18), "production")
    assert change.summary == "Deployment succeeded: tolls 9c1d9c1d9c1d to production"
    assert "link=https://git.example.com/runs/5" in change.detail
    assert find_deployed_revision(change).names == (COMMIT,)
    assert (await served.client.get("/api/incidents")).json()["total"] == 0


def test_statuses_in_any_order_give_the_same_outcome_and_a_start_before_it():
    reports = [
        parse_deployment(each, {}, get_start_time())
        for each in (github(), github("in_progress", 18), github("error", 12))
    ]
    for first, *others in permutations(reports):
        for report in (*others, *reports):
            first = first.with_report(report)
        assert first.change.summary.startswith("Deployment failed")
        assert ago(20) <= first.change.at <= ago(18)


async def test_a_deployment_counts_from_its_approval(served):
    await send(served, github(created=300), github("waiting", 300, created=300))
    assert await changes(served.database) == ()
    await send(served, github("success", 4, created=300))
    assert [change.at for change in await changes(served.database)] == [ago(4)]


async def test_the_same_commit_deployed_again_is_another_change_and_the_service_can_be_chosen(served):
    await send(served, github("success"), github("success", id=42, payload={"service": "booths"}))
    await send(served, github("success", id=43), path=f"{PATH}?service=lanes")
    assert [change.service for change in await changes(served.database)] == ["tolls", "booths", "lanes"]


async def test_a_gitlab_deployment_is_one_change(served):
    await send(served, gitlab("running", 10), gitlab("success", 6), gitlab("running", 10))
    (change,) = await changes(served.database)
    assert (change.service, change.reference, change.author, change.at) == ("toll-gates", COMMIT, "noor", ago(10))
    assert (change.environment, change.summary[:20]) == ("production", "Deployment succeeded")
    assert "description=Raise the limit - of lanes\n" in change.detail


async def test_the_documented_template_of_argo_cd_gives_one_change_for_a_sync(served):
    await send(served, argo(application("Running")), argo(application()), argo(application()))
    (first,) = await changes(served.database)
    assert (first.service, first.environment, first.at, first.reference) == ("permits", "staging", ago(9), COMMIT)
    assert first.author == 'noor "n" haddad'
    assert "link=https://argo.example.com/applications/permits-staging" in first.detail
    assert find_deployed_revision(first).names[0] == "v2.8.1"


@pytest.mark.parametrize(
    ("headers", "body", "reason"),
    [
        ({"X-GitHub-Event": "ping"}, {"zen": "Be brief.", "hook_id": 3}, "The webhook works"),
        ({"X-GitHub-Event": "workflow_job"}, github(), "'workflow_job' does not report a deployment"),
        ({"X-GitHub-Event": "deployment_status"}, github("inactive"), "'inactive'"),
        ({"X-Gitlab-Event": "Push Hook"}, {"object_kind": "push"}, "'Push Hook' does not report a deployment"),
        ({"X-Gitlab-Event": "Deployment Hook"}, gitlab("blocked", 1), "'blocked'"),
        ({}, application(dryRun=True), "dry run"),
    ],
)
async def test_other_events_are_ignored_with_the_reason(served, headers, body, reason):
    answer = await served.client.post(PATH, json=body, headers=headers)
    assert (answer.status_code, answer.json()["status"]) == (202, "ignored")
    assert reason in answer.json()["message"]
    with pytest.raises(SourceUnavailable):
        await changes(served.database)


async def test_a_deployment_at_an_alert_endpoint_is_refused_with_the_right_address(served):
    for path in ("/api/alerts/generic", "/api/alerts/alertmanager", "/api/v2/alerts"):
        for body in (github(), github("failure"), gitlab("failed", 1), argo(application("Failed")), application()):
            for sent in ({"json": body}, {"data": {"payload": json.dumps(body)}}):
                assert PATH in assert_refused(await served.client.post(path, **sent), 422, "body")["remedy"]
    assert (await served.client.get("/api/incidents")).json()["total"] == 0


@pytest.mark.parametrize(
    ("settings", "secret"),
    [
        ({"alert_secrets": {"git": SECRET}}, SECRET),
        ({"alert_secrets": {"git": SECRET}, "pagerduty_routing_keys": [ROUTING_KEY]}, SECRET),
        ({"pagerduty_routing_keys": [ROUTING_KEY]}, ROUTING_KEY),
    ],
)
async def test_github_signs_a_form_or_json_and_gitlab_sends_its_token(tmp_path, settings, secret):
    async with team_in(tmp_path, **settings) as team:
        client, body = team.visitor(), json.dumps(github("success", description="50 % more & faster + better"))
        for key, status in (("another-secret", 401), (secret, 202)):
            for content in (urlencode({"payload": body}), body):
                signature = f"sha256={hmac.digest(key.encode(), content.encode(), 'sha256').hex()}"
                headers = {"X-GitHub-Event": "deployment_status", "X-Hub-Signature-256": signature}
                assert (await client.post(PATH, content=content, headers=headers)).status_code == status
            answer = await client.post(PATH, json=gitlab("success", 1), headers={"X-Gitlab-Token": key})
            assert answer.status_code == status
        assert (await client.post(PATH, json=application())).status_code == 401
        of_github, _ = await changes(team.commander.database)
        assert "description=50 % more & faster + better" in of_github.detail


async def test_a_diagnosis_sees_only_the_deployments_of_its_own_stage(served):
    for id, environment in enumerate(("prod-eu", "Staging", "Preview", "blue")):
        await send(served, github("success", id=id, environment=environment, sha=environment))
    details = {"service": "tolls", "env": "stg", "version": "by a pipeline"}
    await send(served, {"routing_key": ROUTING_KEY, "payload": {"summary": "live", "custom_details": details}})
    environment = replace(build_live_environment(DenyAll()), changes=RecordedChanges(served.database))

    async def seen(**labels):
        alerts = parse_generic({"name": "Errors", "service": "tolls", "labels": labels}, get_start_time()).alerts
        observations, _ = await collect_telemetry(environment, get_start_time(), datetime.now(UTC), alerts)
        return {change.reference for change in observations.changes}

    assert await seen() == await seen(env="production") == await seen(env="prod-us") == {"prod-eu", "blue"}
    assert await seen(namespace="tolls-staging") == {"Staging", "blue", "by a pipeline"}


async def test_a_diff_starts_at_the_last_deployment_to_the_same_stage(served):
    old = "5e" * 20
    await send(served, github(id=1, created=500, sha=old), github(id=2, created=200, environment="qa"), github(id=3))
    *_, deploy = await changes(served.database)
    earlier = RecordedChanges(served.database).deploys_before
    assert [
        each.names for each in await find_replaced_revisions(deploy, find_deployed_revision(deploy), (), earlier)
    ] == [(old,)]


def test_the_stage_is_read_from_the_usual_names_of_environments():
    stages = {"live": "production", "Production – shop": "production", "pre-prod": "staging", "stage": "staging"}  # noqa: RUF001
    stages |= {"review/fix-prod": "preview", "pr-12": "preview", "testing": "test", "github-pages": "", "": ""}
    assert {name: infer_environment_stage(name) for name in stages} == stages


@pytest.mark.parametrize(
    ("more", "service", "stage"),
    [
        ({"payload": '{"service": "lanes"}'}, "lanes", "production"),
        ({"payload": "by hand"}, "tolls", "production"),
        ({"environment": "Production \N{EN DASH} test-drives"}, "test-drives", "production"),
        ({"environment": "Preview \N{EN DASH} lanes"}, "lanes", "preview"),
        ({"environment": "Europe \N{EN DASH} north"}, "tolls", ""),
    ],
)
def test_githubs_payload_or_vercels_environment_names_the_service(more, service, stage):
    change = parse_deployment(github("success", **more), {}, get_start_time()).change
    assert (change.service, change.environment) == (service, stage)


@pytest.mark.parametrize(
    ("name", "namespace", "service", "stage"),
    [
        ("prod-toll-gates", "roads", "toll-gates", "production"),
        ("pre-prod-permits", "roads", "permits", "staging"),
        ("permits-pre-prod", "roads", "permits", "staging"),
        ("dev-portal", "prod", "dev-portal", "production"),
        ("live-map", "prod", "live-map", "production"),
    ],
)
def test_the_stage_in_an_applications_name_is_not_part_of_the_service(name, namespace, service, stage):
    app = application() | {"metadata": {"name": name}, "spec": {"destination": {"namespace": namespace}}}
    change = parse_deployment({"application": app}, {}, get_start_time()).change
    assert (change.service, change.environment) == (service, stage)


def synced(minutes, revision=COMMIT, phase="Succeeded", *, tag="1", history=(), automated=False, **sync):
    app = application(phase, revision=revision, **sync)
    state, source = app["status"]["operationState"], {"chart": "permits", "helm": {"values": f"tag: {tag}"}}
    state |= {"startedAt": f"{ago(minutes):%FT%TZ}", "syncResult": {"revision": revision, "source": source}}
    state["operation"]["initiatedBy"] = {"automated": automated}
    app["status"]["history"] = [
        {"revision": each, "source": source, "deployStartedAt": f"{ago(at):%FT%TZ}"} for at, each in history
    ]
    return argo(app)


@pytest.mark.parametrize(
    "marks",
    [
        {"autoHealAttemptsCount": 2},
        {"autoHealAttemptsCount": 2, "history": [(9000, COMMIT)]},
        {"resources": [{"kind": "Deployment", "name": "permits"}]},
    ],
)
async def test_a_self_healing_sync_is_ignored(served, marks):
    answer = (await served.client.post(PATH, json=synced(5, automated=True, **marks))).json()
    assert answer["status"] == "ignored"
    assert "self-healing" in answer["message"]


async def test_a_new_revision_is_a_deployment_although_the_count_of_self_healing_was_carried_over(served):
    await send(served, synced(5, automated=True, autoHealAttemptsCount=2, history=[(9000, "old"), (5, COMMIT)]))
    assert [change.reference for change in await changes(served.database)] == [COMMIT]


async def test_a_repeated_sync_of_a_week_old_revision_is_no_deployment(served):
    await send(served, synced(30), synced(20, phase="Failed"), synced(10), synced(5, phase="Running"), synced(10_000))
    assert await changes(served.database) == ()
    assert [each.at for each in await RecordedChanges(served.database).deploys_before("permits", get_start_time())] == [
        ago(10_000)
    ]


async def test_a_rollback_a_new_parameter_and_a_retry_are_deployments(served):
    await send(served, synced(60, "a"), synced(50, "b", "Failed"), synced(40, "a"), synced(30, "a", tag="2"))
    await send(served, synced(20, "c", "Failed"), synced(10, "c"))
    assert [change.at for change in await changes(served.database)] == [ago(at) for at in range(60, 0, -10)]


async def test_changes_that_were_stored_without_a_digest_or_a_start_keep_their_meaning(served):
    async with served.database.write() as unit:
        for body in (synced(50), synced(40), gitlab("failed", 30), gitlab("running", 20, deployment_id=8)):
            await unit.changes.add(
                parse_deployment(body, {}, get_start_time()).updated({"started": None, "content": ""})
            )
    await send(served, synced(10), gitlab("failed", 15, deployment_id=8))
    assert [change.at for change in await changes(served.database)] == [ago(50), ago(30), ago(20)]


@pytest.mark.parametrize(
    ("reports", "running"),
    [
        ([gitlab("canceled", 5)], gitlab("running", 8)),
        ([gitlab("failed", 5)], gitlab("running", 8)),
        ([github(), github("waiting"), github("failure", 5)], github("in_progress", 8)),
        ([github("failure", 5), github("waiting"), github()], github("in_progress", 8)),
        ([github(), github("queued") | {"workflow_run": {"id": 5}}, github("error", 5)], github("in_progress", 8)),
    ],
)
async def test_a_failed_or_cancelled_deployment_counts_only_if_it_ran(served, reports, running):
    await send(served, *reports)
    assert await changes(served.database) == ()
    assert (
        await RecordedChanges(served.database).deploys_before(
            parse_deployment(running, {}, get_start_time()).change.service, get_start_time()
        )
        == ()
    )
    await send(served, running, *reports)
    (change,) = await changes(served.database)
    assert change.summary.startswith(("Deployment failed", "Deployment was cancelled"))


async def test_a_failure_counts_if_the_tool_reports_only_outcomes_to_github(served):
    await send(served, github(), github("pending"), github("failure", 5))
    assert len(await changes(served.database)) == 1


@pytest.mark.parametrize(
    ("name", "tier", "stage"),
    [
        ("production-internal", "testing", "production"),
        ("production/postgres", "staging", "production"),
        ("prod/wordpress", "staging", "production"),
        ("prod/devices", "development", "production"),
        ("wordpress", "staging", ""),
        ("pre-prod", "staging", "staging"),
        ("staging2", "staging", "staging"),
        ("int", "testing", "test"),
        ("prod-mirror", "staging", "staging"),
        ("demo", "production", "production"),
    ],
)
def test_gitlabs_tier_counts_unless_it_was_guessed_from_a_part_of_the_name(name, tier, stage):
    body = gitlab("success", 1, environment=name, environment_tier=tier)
    assert parse_deployment(body, {}, get_start_time()).change.environment == stage
