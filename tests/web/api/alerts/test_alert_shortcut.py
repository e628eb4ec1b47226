"""Senders take the shortcut and browsers the documented routes; both get the same answers."""

import httpx
import pytest

from incident_commander.alerts import Intake, Overloaded
from incident_commander.web.api import create_alert_shortcut

from ..served import CHECKOUT, assert_refused, client_of, webhook

PATH = "/api/alerts/alertmanager"
JSON = {"Content-Type": "application/json"}


async def both_answers(served, **request):
    """The answers without and with the Origin of our own pages."""
    transport = httpx.ASGITransport(served.app, raise_app_exceptions=False)
    async with httpx.AsyncClient(transport=transport, base_url="http://127.0.0.1", headers=JSON) as client:
        return [await client.post(PATH, headers=own, **request) for own in ({}, {"Origin": "http://127.0.0.1"})]


@pytest.mark.parametrize(("body", "status"), [(b"{", 400), (b"[1]", 422), (b'{"version": "4", "alerts": []}', 200)])
async def test_a_body_gets_the_same_answer_on_both_ways(served, body, status):
    direct, routed = await both_answers(served, content=body)
    assert (direct.status_code, direct.headers, direct.text) == (status, routed.headers, routed.text)
    assert direct.headers["x-content-type-options"] == "nosniff"


@pytest.mark.parametrize(("error", "status"), [(Overloaded("busy"), 503), (ZeroDivisionError(), 500)])
async def test_an_error_gets_the_same_answer_on_both_ways(served, monkeypatch, error, status):
    async def fail(*_):
        raise error

    monkeypatch.setattr(Intake, "accept", fail)
    direct, routed = await both_answers(served, json=webhook(CHECKOUT))
    assert assert_refused(direct, status, "request") == assert_refused(routed, status, "request")
    assert direct.headers.get("retry-after") == routed.headers.get("retry-after")


async def test_in_front_of_another_application_it_answers_senders_alone(served):
    passed_on = []

    async def other(scope, receive, send):
        passed_on.append(scope["method"])
        await served.app(scope, receive, send)

    async with client_of(create_alert_shortcut(served.app).before(other)) as client:
        assert (await client.post(PATH, json=webhook(CHECKOUT))).json()["accepted"] == 1
        assert passed_on == []
        assert (await client.get(PATH)).status_code == 405
        foreign = await client.post(PATH, json=webhook(CHECKOUT), headers={"Origin": "https://elsewhere.example"})
    assert_refused(foreign, 403, "Origin")
    assert passed_on == ["GET", "POST"]
