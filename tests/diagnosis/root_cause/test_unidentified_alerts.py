"""An alert that identifies no known component is not linked to whatever else happens to fail."""

from dataclasses import replace

import pytest

from incident_commander.core.telemetry import AlertSignal, Machine, Service, Topology
from incident_commander.fixes.agents import diagnosis
from tests.platforms.hosts.actions.test_plans import BEGAN, case_of, host, observed, proposed, texts

ONE_HOST = Topology(services=(Service(name="app", kind="api", runs_on=("app-1",)),), machines=(Machine(name="app-1"),))


def with_stopped_app(service, topology=ONE_HOST, **details):
    alerts = (AlertSignal("CannotPay", service, BEGAN, **details),)
    case = case_of(
        replace(observed(host()), topology=topology.with_unknown_calls(), alerts=alerts, metrics=(), logs=())
    )
    return replace(case, alerts=(), incident=case.incident.updated({"services": (service,) if service else ()}))


@pytest.mark.parametrize("service", ["checkout", "shop.example.com", None])
def test_a_stopped_service_is_only_a_lead_without_a_fix(service):
    case = with_stopped_app(service)
    found = diagnosis.examine(case).diagnosis
    assert (found.cause, found.place, found.has_path) == (None, None, False)
    assert {lead.defect for lead in found.hypotheses if lead.service == "app"} == {None}
    assert "restart" not in found.next_question.lower()
    assert "this affects" not in found.headline
    assert texts(proposed(case)) == []


@pytest.mark.parametrize(
    "alert",
    [
        {"service": "app"},
        {"service": None, "labels": (("instance", "app-1:9100"),)},
        {"service": "checkout", "topology": ONE_HOST.updated({"calls": (("checkout", "app"),)})},
    ],
)
def test_it_is_the_cause_of_an_alert_about_itself_its_machine_or_its_caller(alert):
    case = with_stopped_app(**alert)
    found = diagnosis.examine(case).diagnosis
    assert (found.cause.service, found.has_path) == ("app", True)
    assert proposed(case)[0].action.target == "app"
