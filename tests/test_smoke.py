"""The product works as a whole, in a real process that is started as a user starts it."""

import json
import os
import sys
from contextlib import contextmanager
from pathlib import Path

import pytest

from . import http_client
from .loopback.receiver import receiving
from .running import ProcessGroup, free_port, wait_until
from .web.api.acting import ACTING, TOKEN

pytestmark = pytest.mark.usefixtures("smoke_test")

HUNG_AFTER_SECONDS = 300
NEEDS_APPROVAL = {"scenario": "storage_failure", "seed": 1, "approver": "person"}
"""A practice run whose fix cannot be undone, so that it waits for a person."""


@contextmanager
def worker(folder, **settings):
    """Run `incident-commander worker` with its data in a folder. Yield its URL and its processes."""
    port = free_port()
    url = f"http://127.0.0.1:{port}"
    command = [Path(sys.executable).with_name("incident-commander"), "worker", "--port", str(port)]
    env = {"PATH": os.environ["PATH"], "HOME": str(folder), "IC_OPERATOR_TOKEN": TOKEN, **settings}
    with ProcessGroup(command, log=folder / "log", cwd=folder, env=env) as processes:
        processes.wait_until(lambda: http_client.get(f"{url}/health/ready").is_success, HUNG_AFTER_SECONDS, "a start")
        yield url, processes


@pytest.fixture(scope="module")
def pager():
    with receiving() as receiver:
        yield receiver


@pytest.fixture(scope="module")
def url(tmp_path_factory, pager):
    channels = json.dumps([pager.url.replace("http", "json") + "/on-call"])
    with worker(tmp_path_factory.mktemp("worker"), IC_NOTIFY_URLS=channels, IC_DEMO_SECONDS="0") as (url, _):
        yield url


def read(url, path, headers=None):
    return http_client.get(url + path, headers=headers).raise_for_status().json()


def start_practice_run(url, request, headers=None):
    return (
        http_client.post(f"{url}/api/incidents/demo", json=request, headers=headers).raise_for_status().json()["run_id"]
    )


def assert_fixed_once_and_verified(url, run, headers=None):
    def finished():
        incidents = read(url, f"/api/incidents?practice_run={run}", headers)["incidents"]
        return next((each for each in incidents if each["status"] in ("resolved", "escalated", "closed")), None)

    incident = wait_until(finished, HUNG_AFTER_SECONDS, "the end of the incident")
    events = read(url, f"/api/incidents/{incident['id']}/timeline", headers)["events"]
    assert incident["status"] == "resolved"
    assert [event["kind"] for event in events].count("action.received") == 1
    assert {event["payload"]["met"] for event in events if event["kind"] == "check.judged"} == {True}


def test_a_visitors_demo_incident_ends_in_a_verified_fix(url):
    assert_fixed_once_and_verified(url, start_practice_run(url, {}))


def test_a_real_alert_pages_somebody(url, pager):
    labels = {"alertname": "CheckoutIsDown", "service": "till", "severity": "critical"}
    alerts = {"version": "4", "alerts": [{"status": "firing", "labels": labels}]}
    endpoint = f"{url}/api/alerts/alertmanager"
    assert http_client.post(endpoint, json=alerts).status_code == 401
    http_client.post(endpoint, json=alerts, headers={"Authorization": f"Bearer {TOKEN}"}).raise_for_status()
    pages = wait_until(
        lambda: [page for page in pager.posted("/on-call") if "till" in page["title"]], HUNG_AFTER_SECONDS, "a page"
    )
    assert "CRITICAL" in pages[0]["title"]


def test_a_killed_server_resumes_its_incident(tmp_path):
    with worker(tmp_path) as (url, processes):
        run = start_practice_run(url, NEEDS_APPROVAL, ACTING)
        (question,) = wait_until(
            lambda: read(url, "/api/approvals", ACTING)["approvals"], HUNG_AFTER_SECONDS, "a question"
        )
        processes.kill()
    with worker(tmp_path) as (url, _):
        answer = {"plan": question["plan"], "answer": "approved"}
        approval = f"{url}/api/incidents/{question['incident_id']}/approval"
        http_client.post(approval, json=answer, headers=ACTING).raise_for_status()
        assert_fixed_once_and_verified(url, run, ACTING)
