"""What widely used senders get: their alerts taken, a wrong address explained, and people notified of what is lost."""

import asyncio
import codecs
import json
import threading
from datetime import UTC, datetime, timedelta
from pathlib import Path

import httpx
import pytest

from incident_commander.alerts.parsing.limits import MAX_ALERTS
from incident_commander.core.base import JsonObject
from incident_commander.web.api.alerts import body as reading
from tests.core.store.databases import sqlite_home
from tests.incidents.serving import commander
from tests.loopback.receiver import receiving
from tests.running import wait_until

from ..served import CHECKOUT, Served, assert_refused, webhook

pytestmark = pytest.mark.usefixtures("long_computation")

ENVELOPE: JsonObject = {"Type": "Notification", "TopicArn": "arn:aws:sns:eu-west-1:111122223333:alarms"}


@pytest.mark.parametrize(
    "path",
    ["/api/v2/alerts/", "/api//v2/alerts", "/api/v1/alerts/", "/api/alerts/alertmanager/", "/api/alerts/generic/"],
)
async def test_a_slash_too_many_loses_no_alert(served: Served, path: str) -> None:
    body = [{"labels": CHECKOUT}] if "alerts/" not in path.rstrip("/") else {"alerts": [{"labels": CHECKOUT}]}
    answer = await served.client.post(path, json=body)
    assert answer.status_code == 200, answer.text
    assert (await served.client.get("/api/incidents")).json()["total"] == 1


async def test_an_alert_without_an_end_is_to_be_sent_again_within_the_resolve_timeout(served: Served) -> None:
    unset = "0001-01-01T00:00:00.000Z"
    before = datetime.now(UTC)
    answer = await served.client.post("/api/v2/alerts", json=[{"labels": CHECKOUT, "startsAt": unset, "endsAt": unset}])
    url = f"/api/incidents/{answer.json()['outcomes'][0]['incident_id']}"
    alert = (await served.client.get(url)).json()["alerts"][0]["alert"]
    assert alert["status"] == "firing"
    assert before <= datetime.fromisoformat(alert["ends_at"]) - timedelta(minutes=5) <= datetime.now(UTC)


async def test_senders_of_alertmanagers_first_api_get_its_answers(served: Served) -> None:
    taken = await served.client.post("/api/v1/alerts", json=[{"labels": CHECKOUT}])
    assert (taken.status_code, taken.json()["status"], taken.json()["data"]["accepted"]) == (200, "success", 1)
    for body in ([{"labels": {}}], {}):
        refused = await served.client.post("/api/v1/alerts", json=body)
        assert (refused.status_code, refused.json()["status"], refused.json()["errorType"]) == (
            422,
            "error",
            "bad_data",
        )
        assert refused.json()["fault"]["remedy"] in refused.json()["error"]


async def test_the_path_prefix_of_an_earlier_alertmanager_does_no_harm(served: Served) -> None:
    answer = await served.client.post("/monitoring/alertmanager/api/v2/alerts", json=[{"labels": CHECKOUT}])
    assert answer.json()["accepted"] == 1


@pytest.mark.parametrize(
    ("path", "body", "endpoint"),
    [
        ("/api/alerts", {"version": "1", "alerts": [{"labels": CHECKOUT}]}, "/api/alerts/alertmanager"),
        ("/api/alerts", [{"labels": CHECKOUT}], "/api/v2/alerts"),
        ("/api/alerts/grafana", {"version": "1", "alerts": []}, "/api/alerts/alertmanager"),
        ("/api/v2/alerts/groups", {"name": "x"}, "/api/alerts/generic"),
        ("/v2/events", {"routing_key": "x", "event_action": "trigger"}, "/v2/enqueue"),
        ("/api/alerts", ENVELOPE, "/api/alerts/sns"),
        ("/api/alerts", "text", "/api/alerts/generic"),
    ],
)
async def test_a_path_that_there_is_not_names_the_endpoint_for_the_body(
    served: Served, path: str, body: object, endpoint: str
) -> None:
    error = assert_refused(await served.client.post(path, json=body), 404, "request")
    assert endpoint in error["remedy"]


@pytest.mark.parametrize(
    ("path", "body", "endpoint"),
    [
        ("/api/alerts/generic", ENVELOPE, "/api/alerts/sns"),
        ("/api/alerts/generic", {"receiver": "x", "alerts": [{"labels": CHECKOUT}]}, "/api/alerts/alertmanager"),
        ("/api/alerts/alertmanager", [{"labels": CHECKOUT}], "/api/v2/alerts"),
        ("/api/alerts/alertmanager", {"name": "x"}, "/api/alerts/generic"),
        ("/api/v2/alerts", {"alerts": [{"labels": CHECKOUT}]}, "/api/alerts/alertmanager"),
        ("/api/alerts/eventbridge", ENVELOPE, "/api/alerts/sns"),
        ("/api/alerts/sns", {"detail-type": "x"}, "/api/alerts/eventbridge"),
    ],
)
async def test_the_wrong_endpoint_names_the_right_one(served: Served, path: str, body: object, endpoint: str) -> None:
    error = assert_refused(await served.client.post(path, json=body), 422, "body")
    assert endpoint in error["remedy"]


async def test_a_wrong_method_says_what_to_post(served: Served) -> None:
    answer = await served.client.get("/api/v2/alerts")
    assert "alerts from Prometheus or amtool by POST" in assert_refused(answer, 405, "request")["remedy"]


async def test_left_out_alerts_are_said_in_the_answer_and_once_on_the_timeline(served: Served) -> None:
    for _ in range(2):
        answer = await served.client.post("/api/alerts/alertmanager", json={**webhook(CHECKOUT), "truncatedAlerts": 12})
        assert "left 12 more alerts out" in answer.json()["notes"][0]
    url = f"/api/incidents/{answer.json()['outcomes'][0]['incident_id']}/timeline"
    events = (await served.client.get(url)).json()["events"]
    (said,) = (event for event in events if event["kind"] == "alerts.truncated")
    assert said["payload"]["count"] == 12


@pytest.mark.parametrize(
    ("encoded", "content_type"),
    [
        (codecs.BOM_UTF8 + json.dumps(webhook(CHECKOUT)).encode(), ""),
        (json.dumps(webhook({**CHECKOUT, "team": "Zürich"}), ensure_ascii=False).encode("utf-16"), ""),
        (json.dumps(webhook({**CHECKOUT, "team": "Zürich"}), ensure_ascii=False).encode("utf-16-le"), ""),
        (
            json.dumps(webhook({**CHECKOUT, "team": "Zürich"}), ensure_ascii=False).encode("cp1252"),
            "charset=windows-1252",
        ),
    ],
)
async def test_a_body_is_read_in_the_encoding_that_it_says(served: Served, encoded: bytes, content_type: str) -> None:
    headers = {"Content-Type": f"application/json; {content_type}"}
    answer = await served.client.post("/api/alerts/alertmanager", content=encoded, headers=headers)
    assert (answer.status_code, answer.json().get("accepted")) == (200, 1), answer.text


async def test_an_encoding_that_is_not_said_is_not_guessed(served: Served) -> None:
    encoded = json.dumps(webhook({"alertname": "Zürich"}), ensure_ascii=False).encode("cp1252")
    error = assert_refused(await served.client.post("/api/alerts/alertmanager", content=encoded), 400, "body")
    assert "is not UTF-8" in error["problem"]
    assert "charset" in error["remedy"]


async def test_other_requests_are_answered_while_a_large_one_is_parsed(
    served: Served, monkeypatch: pytest.MonkeyPatch
) -> None:
    parsing, answered, decode = threading.Event(), threading.Event(), reading._decode

    def slow_decode(*arguments):
        parsing.set()
        assert answered.wait(60), "no other request was answered during the parsing"
        return decode(*arguments)

    monkeypatch.setattr(reading, "_decode", slow_decode)
    body = webhook(CHECKOUT) | {"padding": "x" * reading.LARGE_BYTES}
    large = asyncio.create_task(served.client.post("/api/alerts/alertmanager", json=body))
    assert await asyncio.to_thread(parsing.wait, 60)
    assert (await served.client.get("/health")).status_code == 200
    answered.set()
    assert (await large).status_code == 200


async def test_no_more_bodies_are_read_than_memory_is_set_aside_for(
    served: Served, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(reading, "MAX_HELD_BYTES", 1000)
    answer = await served.client.post("/api/alerts/alertmanager", json=webhook({**CHECKOUT, "text": "x" * 1000}))
    assert_refused(answer, 503, "request")
    assert int(answer.headers["retry-after"]) > 0
    assert (await served.client.post("/api/alerts/alertmanager", json=webhook(CHECKOUT))).status_code == 200


@pytest.mark.usefixtures("processes")
async def test_too_many_alerts_are_refused_and_people_are_notified(tmp_path: Path) -> None:
    with receiving() as receiver:
        urls = [f"{receiver.url.replace('http', 'json')}/"]
        async with commander(sqlite_home(tmp_path), notify_urls=urls) as serving:
            async with httpx.AsyncClient(transport=httpx.ASGITransport(serving.api), base_url="http://test") as client:
                answer = await client.post("/api/v2/alerts", json=[{}] * (MAX_ALERTS + 1))
            assert str(MAX_ALERTS + 1) in assert_refused(answer, 413, "body")["problem"]
            (message,) = await asyncio.to_thread(wait_until, lambda: receiver.posted("/"), 60, "the notification")
    assert "Alerts were lost at /api/v2/alerts" in message["title"]
    assert str(MAX_ALERTS + 1) in message["message"]
