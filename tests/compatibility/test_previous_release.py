"""Runs the previous release, from this repository's history, on the data of this release."""

import base64
import contextlib
import os
import pickle
import re
import sqlite3
import subprocess
import sys
import tomllib
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from incident_commander.bench.chaos.installation import Installation
from incident_commander.bench.chaos.servers import open_http_receiver
from incident_commander.core.fixes.plan import ApprovalAnswer
from incident_commander.core.store import upgrade_schema
from incident_commander.core.store.data_version import DATA_VERSION, RELEASE_SERIES
from incident_commander.core.store.migrations import downgrade_schema
from incident_commander.fixes.policy.gate import GateRefused

from ..postgres import LONG_POSTGRESQL
from ..running import REPOSITORY, ProcessGroup, wait_until

pytestmark = pytest.mark.usefixtures("processes")

PREVIOUS_COMMIT, PREVIOUS_VERSION, PREVIOUS_DATA_VERSION = "0f1f380f9", "0.7.0", "0025"
COMMIT_OF_0_6 = "53e15812c"
COMMIT_OF_0_5 = "aad24951"
"""The last release that stored secrets unmasked, and that had the modules under their earlier names."""
ROUTES = """
[people.ana]
notify = "json://127.0.0.1:{ana}"

[people.ben]
notify = "json://127.0.0.1:{ben}"

[people.cho]
notify = "json://127.0.0.1:{cho}"

[[routes]]
matchers = ['owner="billing@example.com"']
notify = "cho"

[[routes]]
notify = "ana"
then = ["ben"]
take_within_minutes = 1
"""
EXPIRED = ApprovalAnswer(answer="expired", by="response", reason="late", answered_at=datetime(2026, 1, 1, tzinfo=UTC))
"""The only result of a workflow's step that is pickled with a class. The errors of a failed step are pickled too."""
PICKLE_STEP_RESULTS = f"""
import pickle, sys
from incident_commander.actions.gate import Refused
from incident_commander.domain.plan import ApprovalAnswer

answer = ApprovalAnswer.model_validate_json({EXPIRED.model_dump_json()!r})
pickle.dump((answer, Refused("no")), sys.stdout.buffer)
"""


def unpack_release(commit, folder):
    """Unpack a release from the repository's history, and return the variables with which Python runs it."""
    paths = ["incident_commander", "assets", "pyproject.toml"]
    archive = subprocess.run(["git", "archive", commit, *paths], cwd=REPOSITORY, capture_output=True)
    if archive.returncode:
        pytest.skip(f"this checkout does not have the history up to commit {commit}")
    subprocess.run(["tar", "-x"], cwd=folder, input=archive.stdout, check=True)
    return {"PYTHONPATH": str(folder)}


@pytest.fixture(scope="module")
def previous(tmp_path_factory):
    return unpack_release(PREVIOUS_COMMIT, tmp_path_factory.mktemp("previous"))


@pytest.fixture(scope="module")
def version_0_6(tmp_path_factory):
    return unpack_release(COMMIT_OF_0_6, tmp_path_factory.mktemp("version_0_6"))


@pytest.fixture(scope="module")
def version_0_5(tmp_path_factory):
    return unpack_release(COMMIT_OF_0_5, tmp_path_factory.mktemp("version_0_5"))


class Team:
    """An installation whose route pages Ana, and then Ben. Cho is paged for the alerts of one owner."""

    def __init__(self, site):
        self.site, self.inboxes = site, {"ana": [], "ben": [], "cho": []}
        ports = {name: site.stack.enter_context(open_http_receiver(inbox)) for name, inbox in self.inboxes.items()}
        (site.folder / "routes.toml").write_text(ROUTES.format(**ports))
        del site.settings["IC_NOTIFY_URLS"]
        site.settings["IC_NOTIFY_FILE"] = str(site.folder / "routes.toml")

    def fire(self, worker, name, **more):
        labels = {"alertname": name, "service": name, "env": name, "severity": "critical", **more}
        alert = {"labels": labels, "annotations": {"summary": f"{name} cannot use postgres://app:s3cr3t-pw@db"}}
        self.site.client.post(f"{worker.url}/api/v2/alerts", json=[alert]).raise_for_status()

    def wait_for_page(self, person, name):
        wait_until(lambda: name.encode() in b"".join(self.inboxes[person]), 120, f"a page about {name} for {person}")

    def incidents_of(self, worker):
        incidents = self.site.client.get(f"{worker.url}/api/incidents").raise_for_status().json()["incidents"]
        return {incident["services"][0].lower(): incident["id"] for incident in incidents}

    def version_of(self, worker):
        return self.site.client.get(f"{worker.url}/health").json()["version"]


@pytest.fixture
def team(tmp_path):
    with contextlib.ExitStack() as stack:
        yield Team(Installation(stack, tmp_path, short=True))


@pytest.mark.parametrize("database", ["sqlite", LONG_POSTGRESQL])
def test_a_running_worker_of_the_previous_release_keeps_paging_during_a_rolling_upgrade(
    team, previous, database, request
):
    site = team.site
    if database == "postgresql":
        site.database_url = request.getfixturevalue("postgres").database()
        site.settings |= {"IC_DATABASE_URL": site.database_url, "IC_SECRET_KEY": "0123456789abcdef" * 4}
    # The old worker starts second, so that the new one is the leader and writes as much as possible.
    new = site.start()
    downgrade_schema(site.database_url, PREVIOUS_DATA_VERSION)
    old = site.start(variables=previous)
    upgrade_schema(site.database_url)
    assert team.version_of(old) == PREVIOUS_VERSION

    team.fire(old, "throughold")
    team.fire(new, "throughnew")
    for name in ("throughold", "throughnew"):
        team.wait_for_page("ana", name)
    timeline = f"/api/incidents/{team.incidents_of(new)['throughnew']}/timeline"
    wait_until(lambda: "diagnosis.made" in site.client.get(new.url + timeline).text, 120, "a diagnosis")
    team.fire(new, "lastmoment")
    if database == "postgresql":
        team.fire(new, "ownedfirst", owner="billing@example.com")
        team.wait_for_page("cho", "ownedfirst")
        assert b"billing@example.com" not in b"".join(team.inboxes["cho"])
    new.group.kill()

    team.fire(old, "afterwards")
    team.wait_for_page("ana", "afterwards")
    if database == "postgresql":  # The old worker now leads, and routes what a new one receives.
        follower = site.start()
        team.fire(follower, "ownedlater", owner="billing@example.com")
        team.wait_for_page("cho", "ownedlater")
        shown = f"{follower.url}/api/incidents/{team.incidents_of(follower)['ownedlater']}/timeline"
        assert "billing@example.com" not in site.client.get(shown).raise_for_status().text
        assert b"owned" not in b"".join(team.inboxes["ana"])
    # Version 0.6 can overlook a delivery, and then does not escalate. A new silence makes it check every incident.
    for incident in team.incidents_of(old).values():
        url = f"{old.url}/api/incidents/{incident}/timeline"
        wait_until(lambda url=url: "update.published" in site.client.get(url).text, 120, "a recorded delivery")
    silence = {"service": "mail", "reason": "A move", "ends_at": (datetime.now(UTC) + timedelta(hours=1)).isoformat()}
    site.client.post(f"{old.url}/api/silences", json=silence).raise_for_status()
    for name in ("throughold", "throughnew", "lastmoment", "afterwards"):
        team.wait_for_page("ben", name)
    for incident in team.incidents_of(old).values():
        assert site.client.get(f"{old.url}/api/incidents/{incident}").status_code == 200


SAVED_CONFIGURATION = """
settings.prometheus_url = "http://127.0.0.1:1/{name}"
settings.ai_text_in_messages = {is_allowed}
channels.Team = "json://127.0.0.1:{channel}"
routes.people.{name}.notify = "json://127.0.0.1:{person}"
routes.routes = [{{ notify = "{name}" }}]
corrections.services.{name}.kind = "edge"
policy.name = "{name}"
status = {{ title = "{name}", environments = "*", components.Shop = "*" }}
"""


def test_each_release_uses_the_configuration_that_the_other_one_saves(team, previous):
    site = team.site
    del site.settings["IC_NOTIFY_FILE"]
    site.settings["IC_BROWSER_EDITING"] = "all"
    new = site.start()
    downgrade_schema(site.database_url, PREVIOUS_DATA_VERSION)
    old = site.start(variables=previous)
    upgrade_schema(site.database_url)

    def read(worker, path):
        return site.client.get(worker.url + path).text

    def save_and_use(saving, using, name):
        person, channel = (site.stack.enter_context(open_http_receiver(team.inboxes[key])) for key in (name, "cho"))
        text = SAVED_CONFIGURATION.format(
            name=name, is_allowed=str(name == "ana").lower(), person=person, channel=channel
        )
        request, url = {"text": text, "prune": True}, f"{saving.url}/api/configuration"
        revision = site.client.post(url, json=request | {"dry_run": True}).raise_for_status().json()["revision"]
        assert site.client.post(url, json=request | {"revision": revision}).raise_for_status().json()["is_applied"]

        wait_until(lambda: f'"{name}"' in read(using, "/status/status.json"), 120, "the saved status page")
        wait_until(lambda: f'"{name}"' in read(using, "/api/on-call"), 120, "the saved routes")
        wait_until(lambda: "Prometheus" in read(using, "/health"), 120, "the saved Prometheus")
        assert "the saved policy" in read(using, "/health")
        assert tomllib.loads(read(using, "/api/configuration")) == tomllib.loads(read(saving, "/api/configuration"))

    save_and_use(old, new, "ana")
    team.fire(new, "savedbyold")
    team.wait_for_page("ana", "savedbyold")
    team.wait_for_page("cho", "savedbyold")

    save_and_use(new, old, "ben")
    new.group.kill()
    team.fire(old, "savedbynew")
    team.wait_for_page("ben", "savedbynew")
    team.wait_for_page("cho", "savedbynew")


@pytest.mark.parametrize("release", ["previous", pytest.param("version_0_6", marks=pytest.mark.full)])
def test_what_the_previous_release_stored_is_read_whole_after_an_upgrade(team, release, request):
    site = team.site

    def read(worker, path):
        return site.client.get(worker.url + path).raise_for_status().json()

    old = site.start(variables=request.getfixturevalue(release))
    team.fire(old, "stored")
    path = f"/api/incidents/{team.incidents_of(old)['stored']}"
    wait_until(lambda: "diagnosis.made" in str(read(old, f"{path}/timeline")), 120, "a diagnosis")
    site.post(f"{path}/notes", {"text": "Zoë replaced the <disk>."})
    site.post(f"{path}/close", {"reason": "The disk is new.", "closure": "fixed_by_hand"})
    ends_at = datetime.now(UTC) + timedelta(hours=1)
    site.post("/api/silences", {"service": "mail*", "reason": "A move", "ends_at": ends_at.isoformat()})

    def has_response_ended():
        finished = (event for event in read(old, f"{path}/timeline")["events"] if event["kind"] == "stage.finished")
        return any(event["payload"]["stage"] == "learn" for event in finished)

    wait_until(has_response_ended, 120, "the last stage")  # Until then, the incident's `stage` changes.
    incident, events, silences = read(old, path), read(old, f"{path}/timeline")["events"], read(old, "/api/silences")
    assert incident["incident"]["status"] == "closed"
    assert "mail*" in str(silences)
    old.group.kill()

    new = site.start()
    for part in ("incident", "alerts", "diagnosis"):
        assert_keeps_fields(read(new, path)[part], incident[part])
    assert_keeps_fields(read(new, f"{path}/timeline")["events"][: len(events)], events)
    assert_keeps_fields(read(new, "/api/silences"), silences)
    assert read(new, "/api/ledger/verify")["valid"]


def assert_keeps_fields(present, released):
    """Assert that a response is the same as the released one, apart from new fields."""
    if isinstance(released, dict):
        for name, value in released.items():
            assert_keeps_fields(present[name], value)
    elif isinstance(released, list):
        for pair in zip(present, released, strict=True):
            assert_keeps_fields(*pair)
    else:
        assert present == released


@pytest.mark.full
def test_the_previous_release_refuses_upgraded_data_and_resumes_from_the_copy_as_the_manual_says(team, previous):
    site = team.site
    old = site.start(variables=previous)
    team.fire(old, "before")
    team.wait_for_page("ana", "before")
    old.group.kill()

    new = site.start()
    team.fire(new, "after")
    team.wait_for_page("ana", "after")
    assert site.client.get(f"{new.url}/api/ledger/verify").json()["valid"]
    alerts = site.client.get(f"{new.url}/api/reports/insights?table=alerts").raise_for_status().text
    assert '"before","before",1,' in alerts, "Insights counts the incident that the previous release stored"
    new.group.kill()

    command = [sys.executable, "-m", "incident_commander", "migrate"]
    refused = subprocess.run(command, cwd=site.folder, env=site.settings | previous, capture_output=True, text=True)
    assert refused.returncode == 2
    assert f"the data is from a newer version (schema {DATA_VERSION})" in refused.stderr

    manual = (REPOSITORY / "docs/running/upgrade.md").read_text()
    (steps,) = [block for block in re.findall(r"```sh\n(.*?)```", manual, re.DOTALL) if "backup-before-" in block]
    assert f"backup-before-{RELEASE_SERIES}" in steps
    subprocess.run(["sh", "-ec", steps], cwd=site.database_file.parent, check=True)
    old = site.start(variables=previous)
    assert (team.version_of(old), list(team.incidents_of(old))) == (PREVIOUS_VERSION, ["before"])
    team.fire(old, "back")
    team.wait_for_page("ana", "back")
    assert site.client.get(f"{old.url}/api/ledger/verify").json()["valid"]


@pytest.mark.filterwarnings("ignore:.* is now .*:DeprecationWarning")
@pytest.mark.parametrize("release", ["previous", "version_0_5"])
def test_the_step_results_that_an_earlier_release_pickled_can_be_loaded(release, request, tmp_path):
    command = [sys.executable, "-c", PICKLE_STEP_RESULTS]
    answer, error = pickle.loads(subprocess.check_output(command, cwd=tmp_path, env=request.getfixturevalue(release)))
    assert answer == EXPIRED
    assert (type(error), str(error)) == (GateRefused, "no")


@pytest.mark.full
def test_a_step_result_that_version_0_5_cannot_unpickle_does_not_stop_it(team, version_0_5):
    site = team.site

    def run_sql(statement, *parameters):
        with contextlib.closing(sqlite3.connect(site.database_file.with_name("workflows.db"))) as database, database:
            return database.execute(statement, parameters).fetchall()

    def wait_for_workflow(incident):
        ended = "SELECT status FROM workflow_status WHERE workflow_uuid = ? AND status IN ('SUCCESS', 'ERROR')"
        return wait_until(lambda: run_sql(ended, f"respond/{incident}"), 200, "the end of its workflow")

    old = site.start(variables=version_0_5)
    team.fire(old, "interrupted")
    interrupted = team.incidents_of(old)["interrupted"]
    wait_for_workflow(interrupted)
    old.group.kill()
    run_sql("UPDATE workflow_status SET status = 'PENDING'")
    run_sql("UPDATE operation_outputs SET output = ?", base64.b64encode(pickle.dumps(EXPIRED)).decode())

    old = site.start(variables=version_0_5)
    team.fire(old, "afterwards")
    team.wait_for_page("ana", "afterwards")
    assert wait_for_workflow(team.incidents_of(old)["afterwards"]) == [("SUCCESS",)]
    team.wait_for_page("ben", "interrupted")


def test_an_escalation_an_approval_and_a_running_action_of_the_previous_release_continue(team, previous):
    site, log = team.site, team.site.folder / "previous.log"
    command = [sys.executable, "-P", Path(__file__).with_name("previous_worker.py")]
    old = ProcessGroup(command, log=log, cwd=site.folder, env={"PATH": os.environ["PATH"]} | site.settings | previous)
    site.stack.callback(old.kill)
    acting = old.wait_until(lambda: re.search(r"acting on (\S+)\n", log.read_text()), 500, "a running action")[1]
    team.wait_for_page("ana", "unanswered")
    old.kill()
    assert team.inboxes["ben"] == []

    site.client.timeout = 180  # Verifying the ledger starts a process, which takes long on a busy machine.
    site.start()
    (request,) = site.get("/api/approvals").raise_for_status().json()["approvals"]
    approved = request["incident_id"]
    site.post(f"/api/incidents/{approved}/approval", {"plan": request["plan"], "answer": "approved"})
    team.wait_for_page("ben", "unanswered")

    def list_event_kinds(incident):
        events = site.get(f"/api/incidents/{incident}/timeline").raise_for_status().json()["events"]
        return [event["kind"] for event in events]

    for incident in (acting, approved):
        path = f"/api/incidents/{incident}"
        wait_until(lambda path=path: site.get(path).json()["incident"]["status"] == "resolved", 300, "its resolution")
        assert list_event_kinds(incident).count("action.received") == 1
    with contextlib.closing(sqlite3.connect(site.database_file)) as database:
        assert database.execute("SELECT applied, deliveries FROM practice_journal").fetchall() == [(1, 1), (1, 1)]
    assert site.get("/api/ledger/verify").json()["valid"]


@pytest.mark.full
def test_the_secrets_that_version_0_5_stored_are_masked_when_shown_or_searched(team, version_0_5):
    site, secrets = team.site, ("rhubarb4471", "damson@example.com", "gooseberry", "marmalade")
    (site.folder / "app.log").write_text(f"{datetime.now(UTC):%FT%TZ} ERROR no login with DB_PASS={secrets[3]}\n" * 30)
    (site.folder / "topology.toml").write_text(f'[services.orders]\nlogs = ["{site.folder}/app.log"]')
    site.settings["IC_TOPOLOGY_FILE"] = str(site.folder / "topology.toml")
    labels = {"alertname": "Down", "service": "orders", "severity": "critical", "owner": secrets[1]}
    alert = {"status": "firing", "labels": labels, "annotations": {"summary": f"postgres://app:{secrets[0]}@db failed"}}

    def send(worker):
        answer = site.client.post(f"{worker.url}/api/alerts/alertmanager", json={"version": "4", "alerts": [alert]})
        return answer.raise_for_status().json()["outcomes"][0]

    def find_shown(worker):
        paths = ("", f"/{incident}", f"/{incident}/timeline")
        text = "".join(site.client.get(f"{worker.url}/api/incidents{path}").raise_for_status().text for path in paths)
        return {secret for secret in secrets if secret in text}

    def search(worker, word):
        return incident in site.client.get(f"{worker.url}/api/incidents", params={"q": word}).text

    old = site.start(variables=version_0_5)
    first = send(old)
    incident = first["incident_id"]
    note = {"text": f"The old value was token={secrets[2]}"}
    site.client.post(f"{old.url}/api/incidents/{incident}/notes", json=note).raise_for_status()
    wait_until(lambda: find_shown(old) == set(secrets), 120, "a diagnosis that quotes the log")
    assert all(search(old, secret) for secret in secrets[:3])
    old.group.kill()

    new = site.start()
    assert find_shown(new) == set()
    wait_until(lambda: not any(search(new, word) for word in (*secrets, f"owner={secrets[1]}")), 60, "a new index")
    assert all(search(new, word) for word in ("postgres", "value"))
    again = send(new)
    assert (again["fingerprint"], again["incident_id"]) == (first["fingerprint"], incident)
    assert "text changed" not in site.client.get(f"{new.url}/api/incidents/{incident}/timeline").text
    assert site.client.get(f"{new.url}/api/ledger/verify", timeout=180).json()["valid"]
