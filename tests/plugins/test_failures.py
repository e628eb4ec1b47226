"""A plugin that raises, exits, hangs or returns nonsense is reported, and everything else continues."""

import threading
from contextlib import asynccontextmanager
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import numpy as np
import pytest

from incident_commander.alerts import Intake
from incident_commander.alerts.parsing.limits import MAX_ALERTS, MAX_LABELS
from incident_commander.alerts.sources import plugins as endpoints
from incident_commander.core.extensions.status import build_plugin_health_rows
from incident_commander.core.ports import ActionFailed, OutcomeUnknown, SourceUnavailable
from incident_commander.diagnosis.root_cause import plugin_rules
from incident_commander.diagnosis.root_cause.pipeline import analyse_incident
from incident_commander.fixes import plugins as executors
from incident_commander.plugins import (
    ActionExecutor,
    AlertSource,
    EvidenceRule,
    Finding,
    IncomingAlert,
    InvalidRequest,
    LogRecord,
    MetricSeries,
    Observations,
    TelemetrySource,
    Window,
    testing,
)
from incident_commander.server.connections import create_telemetry_sources, executor_of
from incident_commander.telemetry import plugins as readers
from incident_commander.telemetry.unconfigured import NoTelemetry
from incident_commander.web.api import ApiServices, build_api
from tests.web.api.served import on_trusted_network

from ..alerts.worlds import Worlds
from ..core.store.databases import opened
from ..incidents.scripted import CATALOGUE, SCALED, StillClock
from ..running import wait_until
from ..web.api.acting import authenticator
from ..web.api.operations import MockedOperations
from ..web.api.served import client_of

NOW = datetime(2026, 3, 1, tzinfo=UTC)
WINDOW = Window(start=NOW - timedelta(hours=1), end=NOW)
SEEN, ALERTING = Observations(WINDOW, NOW), {"orders": NOW, "mailer": NOW}
TOKEN = "the-token-of-acme"


@pytest.fixture(params=["raises", "exits", "hangs", "returns nonsense"])
def broken(request, monkeypatch):
    """A function of a plugin that misbehaves. `calls` counts its calls."""
    released = threading.Event()

    def function(*arguments):
        function.calls += 1
        if request.param == "hangs":
            released.wait()
        elif request.param != "returns nonsense":
            raise (ValueError if request.param == "raises" else SystemExit)(f"{TOKEN} was refused")
        return ["nonsense"]

    function.calls, function.hangs = 0, request.param == "hangs"
    if function.hangs:
        for module, limit in ((endpoints, "READ"), (readers, "READ"), (plugin_rules, "FIND")):
            monkeypatch.setattr(module, f"{limit}_SECONDS", 0.05)
    yield function
    released.set()


@asynccontextmanager
async def api(settings, folder):
    async def nobody(*arguments):
        """No response is started."""

    async with opened(folder) as database:
        parts = Intake(database, Worlds(), nobody), database, MockedOperations(database), authenticator()
        services = ApiServices(
            *parts, plugin_endpoints=endpoints.build_plugin_endpoints(settings), permission=on_trusted_network(database)
        )
        async with client_of(build_api(services)) as client:
            yield client, database


async def assert_requests_become_alerts(settings, folder):
    async with api(settings, folder) as (client, database):
        for disk in ("sda", "sdb"):
            (outcome,) = (await client.post("/api/alerts/acme", json={"full": disk})).json()["outcomes"]
            async with database.read() as unit:
                alerts = await unit.alerts.of_incident(outcome["incident_id"])
            (alert,) = (each for each in alerts if disk in each.annotations["description"])
            assert (alert.name, alert.severity, alert.status) == ("UnreadableAlert", "critical", "firing")


async def test_a_request_that_a_plugin_cannot_read_opens_a_critical_incident(install, settings, broken, tmp_path):
    install("alert_sources", AlertSource(tool="Acme", example={}, read=broken))
    await assert_requests_become_alerts(settings(), tmp_path)
    assert [row.state for row in build_plugin_health_rows(settings())] == ["degraded"]
    assert broken.calls <= 1 if broken.hangs else broken.calls == 2


async def test_the_endpoint_of_a_plugin_that_cannot_be_imported_loses_no_alert(install, settings, tmp_path):
    install("alert_sources", "import acme_sdk")
    await assert_requests_become_alerts(settings(), tmp_path)


async def test_an_endpoint_has_the_limits_the_errors_and_the_reference_of_ours(install, settings, tmp_path):
    def read(body):
        if "alerts" not in body:
            raise InvalidRequest("the number of alerts is missing")
        labels = {f"label{number}": "x" for number in range(body.get("labels", 0))}
        return [IncomingAlert(name="Slow", labels=labels)] * body["alerts"]

    install("alert_sources", AlertSource(tool="Acme", example={"alerts": 1}, read=read))
    async with api(settings(), tmp_path) as (client, _):
        for body, status, said in (
            ({"alerts": 1}, 200, '"accepted":1'),
            ({}, 422, "the number of alerts is missing"),
            ({"alerts": 1, "labels": MAX_LABELS + 1}, 200, f"{MAX_LABELS - 1} of them were kept"),
            ({"alerts": MAX_ALERTS + 1}, 413, f"send at most {MAX_ALERTS}"),
        ):
            answer = await client.post("/api/alerts/acme/", json=body)
            assert (answer.status_code, said in answer.text) == (status, True), answer.text
        foreign = await client.post("/api/alerts/acme", json={"alerts": 1}, headers={"Origin": "https://other.test"})
        assert foreign.status_code == 403
        assert "alerts from Acme to /api/alerts/acme" in (await client.post("/api/alerts/acne", json={})).text
        paths = (await client.get("/openapi.json")).json()["paths"]
    own, ours = (paths[f"/api/alerts/{name}"]["post"] for name in ("acme", "generic"))
    assert own["responses"] == ours["responses"]
    assert own["requestBody"]["content"]["application/json"]["schema"]["examples"] == [{"alerts": 1}]
    assert [row.state for row in build_plugin_health_rows(settings())] == ["ok"]


async def test_telemetry_that_cannot_be_read_is_a_gap_without_the_options(install, settings, broken):
    install("telemetry_sources", TelemetrySource(connect=lambda _: SimpleNamespace(logs=broken)))
    given = settings(plugin_options={"acme": {"token": TOKEN}})
    sources = create_telemetry_sources(given, NoTelemetry())
    with pytest.raises(SourceUnavailable, match="the plugin acme could not read the logs") as raised:
        await sources.live(None).logs.logs(WINDOW)
    (row,), (state,) = build_plugin_health_rows(given), await sources.check()
    assert (row.state, state.state) == ("degraded", "down")
    assert TOKEN not in f"{row.detail} {state.detail} {raised.value}"


def test_a_rule_that_fails_leaves_the_diagnosis_as_it_is(install, settings, broken):
    install("evidence_rules", EvidenceRule(weight=4, find=broken))
    assert (
        analyse_incident(SEEN, ALERTING, None, settings().plugin_choice()).evidence.rows
        == analyse_incident(SEEN, ALERTING).evidence.rows
    )
    assert [row.state for row in build_plugin_health_rows(settings())] == ["degraded"]


def test_a_rule_counts_once_for_a_cause_with_its_own_weight_unless_it_is_disabled(install, settings):
    finding = Finding(service="orders", fault="disk_full", signal="logs", what="The disk is full.")
    many = [replace(finding, what=f"Disk {n} is full.") for n in range(50)] + [replace(finding, service="unheard-of")]
    against = [replace(finding, strength=-0.5)]
    install("evidence_rules", EvidenceRule(weight=2, find=lambda _: many))
    install("evidence_rules", EvidenceRule(weight=1, find=lambda _: against), "doubt", "doubt")
    causes = analyse_incident(SEEN, ALERTING, None, settings().plugin_choice()).ranking.hypotheses
    evidence = [(h.service, e.rule, e.weight) for h in causes for e in (*h.evidence, *h.against) if ":" in e.rule]
    assert evidence == [("orders", "plugin:acme", 2.0), ("orders", "plugin:doubt", -0.5)]
    assert causes[0].fault == "disk_full"
    disabled = settings(disabled_plugins=["acme"]).plugin_choice()
    assert (
        analyse_incident(SEEN, ALERTING, None, disabled).evidence.rows == analyse_incident(SEEN, ALERTING).evidence.rows
    )


def controller(**methods):
    usual = {"offers": lambda: [("scale_out", "orders")], "state": lambda _: {"n": 1}, "goal": lambda *_: {"n": 2}}
    return ActionExecutor(connect=lambda _: SimpleNamespace(**usual | {"apply": lambda *_: None} | methods))


async def test_an_executor_that_fails_is_never_called_twice(install, settings, broken, tmp_path, monkeypatch):
    def goal(action, state):
        if broken.hangs:  # only the next call, `apply`, gets the short limit
            monkeypatch.setattr(executors, "CALL_SECONDS", 0.05)
        return {"n": 2}

    install("action_executors", controller(goal=goal, apply=broken))
    async with opened(tmp_path) as database:
        executor = executor_of(settings(plugin_live_actions={"acme": ["scale_out"]}), CATALOGUE, database, StillClock())
        for _ in range(2):
            if broken.hangs:
                with pytest.raises(OutcomeUnknown, match="exceeded its time limit"):
                    await executor.execute(SCALED, "key")
            else:
                assert (await executor.execute(SCALED, "key")).ended in ("unknown", "half_done")
    wait_until(lambda: broken.calls, 60, "the call")
    assert broken.calls == 1


async def test_an_executor_can_refuse_an_action(install, settings, tmp_path):
    def refuse(*arguments):
        raise ActionFailed("the quota is used up")

    install("action_executors", controller(apply=refuse))
    async with opened(tmp_path) as database:
        executor = executor_of(settings(plugin_live_actions={"acme": ["scale_out"]}), CATALOGUE, database, StillClock())
        with pytest.raises(ActionFailed, match="nothing was changed: the plugin acme refused: the quota is used up"):
            await executor.execute(SCALED, "key")
        assert await executor.received("key") is None


@pytest.mark.parametrize(
    ("method", "item", "problem"),
    [
        ("metrics", MetricSeries("a", "m", "ms", np.array([2, 1]), np.array([1, 1])), "ascending timestamps"),
        ("metrics", MetricSeries("a", "m", "ms", np.array([1]), np.array([np.nan])), "not finite"),
        ("logs", LogRecord(NOW.replace(tzinfo=None), "a", "ERROR", "full"), "no time zone"),
        ("logs", LogRecord(NOW, "a", "ERROR", None), "message"),
    ],
)
def test_the_contract_test_refuses_invalid_telemetry(method, item, problem):
    source = TelemetrySource(connect=lambda _: SimpleNamespace(**{method: lambda window: [item]}))
    with pytest.raises(AssertionError, match=problem):
        testing.check_telemetry_source(source, {})


def test_the_other_contract_tests_find_mistakes():
    careless = AlertSource(tool="A", example={"name": "Slow"}, read=lambda body: [IncomingAlert(name=body["name"])])
    with pytest.raises(AssertionError, match="raise InvalidRequest instead"):
        testing.check_alert_source(careless)
    always = [Finding(service="orders", fault="disk_full", signal="logs", what="The disk is full.")]
    with pytest.raises(AssertionError, match="find nothing if there is no telemetry"):
        testing.check_evidence_rule(EvidenceRule(weight=1, find=lambda _: always), SEEN)
    with pytest.raises(AssertionError, match="`state` must return the goal"):
        testing.check_action_executor(controller(), {}, SCALED)
    with pytest.raises(AssertionError, match="is not installed"):
        testing.check_entry_points("acme-plugin")
