"""An import compares who is paged for the old tool's recent alerts, and asks for the matchers that it lacks."""

import textwrap

import pytest

from incident_commander.core.base import get_utc_now
from incident_commander.oncall.importing.model import Organisation
from incident_commander.oncall.importing.service import Importer
from incident_commander.oncall.importing.sources.catalogue import SOURCES
from incident_commander.oncall.routes.routing_file import RoutingError
from incident_commander.web.views.on_call.imports import build_import_report_view
from tests.oncall.duty.rotations import page_with

from .grafana_oncall_api import GrafanaOnCall
from .mock_api import KEY, NOW, imported, serving
from .mock_opsgenie import opsgenie
from .mock_pagerduty import pagerduty

pytestmark = pytest.mark.usefixtures("long_computation")


def alert_group(name, route, **labels):
    alert = {"status": "firing", "labels": {"alertname": name, "severity": "critical", **labels}}
    return {
        "id": name,
        "title": name,
        "integration_id": "I1",
        "route_id": route,
        "created_at": get_utc_now().isoformat(),
        "last_alert": {"payload": {"alerts": [alert]}},
    }


def grafana(**lists):
    """Ana is paged by a route whose labels the API hides, and Ben by the default route."""
    names = ("ana", "ben")
    link = "https://oncall.example.com/integrations/v1/alertmanager/a1b2c3d4e5f6g7h8i9j0k1l2m/"
    usual = {
        "users": [{"id": name, "username": name, "email": f"{name}@example.com", "role": "admin"} for name in names],
        "escalation_chains": [{"id": name, "name": f"Chain of {name}"} for name in names],
        "escalation_policies": [
            {"id": name, "escalation_chain_id": name, "type": "notify_persons", "persons_to_notify": [name]}
            for name in names
        ],
        "integrations": [{"id": "I1", "name": "Data", "type": "alertmanager", "link": link}],
        "routes": [
            {"id": "R1", "integration_id": "I1", "escalation_chain_id": "ana", "routing_type": "labels"},
            {"id": "R2", "integration_id": "I1", "escalation_chain_id": "ben", "is_the_last_route": True},
        ],
        "alert_groups": [alert_group("Ledger", "R1", owner="payments"), alert_group("Load", "R2", owner="data")],
    }
    return GrafanaOnCall(**usual | lists)


@pytest.fixture
async def page(tmp_path):
    async with page_with(tmp_path, None) as opened:
        yield opened


async def preview(page, api, **options):
    organisation = Organisation.model_validate_json((await api.read(get_utc_now())).model_dump_json())
    return (await Importer(page.editor).preview(organisation, **options))[0]


def outcomes(report):
    return [(one.outcome, one.title, one.there, one.here) for one in report.routes.comparisons]


async def test_a_suggested_matcher_makes_the_routes_agree_and_is_remembered(page):
    proposal = await preview(page, grafana())
    report, saved_names = proposal.report, {route["name"] for route in proposal.routes["routes"]}
    assert ("extra", "Load", ("ben",), ("ana", "ben")) in outcomes(report)
    for group in (*report.urgent, *report.other):
        for problem in group.problems:
            assert {name for name in problem.subjects if name.startswith("Data, ")} <= saved_names
    (question,) = build_import_report_view(report).questions
    assert question.matcher == 'owner="payments"'

    answered = await preview(page, grafana(), matchers={question.id: question.matcher})
    assert outcomes(answered.report) == [("same", "Ledger", ("ana",), ("ana",)), ("same", "Load", ("ben",), ("ben",))]
    await Importer(page.editor).save("Ada", answered, answered.report.to_confirm)
    again = (await preview(page, grafana())).report
    assert (again.changes, again.routes.is_complete, again.questions[0].answer) == ((), True, question.matcher)
    assert not (await preview(page, grafana(), matchers={question.id: ""})).report.routes.is_complete

    for wrong in ({question.id: "payments"}, {question.id: "{}"}, {"other": "team=a"}):
        with pytest.raises(RoutingError):
            await preview(page, grafana(), matchers=wrong)


async def test_a_lost_page_comes_first_in_a_summary_that_fits_on_one_screen(page):
    email = {"id": "I2", "name": "Mailbox", "type": "inbound_email", "templates": {"grouping_key": "{{ payload.x }}"}}
    api = grafana(webhooks=[{"id": "W1", "name": "Tickets"}, {"id": "W2", "name": "Off", "is_webhook_enabled": False}])
    api.lists["integrations"].append(email)
    api.lists["alert_groups"].insert(0, alert_group("Disk", "R2"))
    (question,) = (await preview(page, api)).report.questions
    report = (await preview(page, api, matchers={question.id: "owner=billing"})).report

    assert outcomes(report)[0] == ("lost", "Ledger", ("ana",), ("ben",))
    lines = report.summarise().splitlines()
    assert lines[2].startswith("Of 3 recent alerts, 1 would lose a page, 0 would page more people, and 2 would")
    assert lines[3] == "- “Ledger” would not page ana."
    assert "- “Ledger” would not page ana. Paged in Grafana OnCall: ana. Paged here: ben." in report.text()
    assert sum(len(textwrap.wrap(line, 80)) or 1 for line in lines) <= 24
    assert build_import_report_view(report).first_pages == [lines[3].removeprefix("- ")]
    assert [group.problems[0].subjects for group in report.missing] == [("Mailbox",), ("Mailbox",), ("Tickets",)]
    assert {request.method for request in api.requests} == {"GET"}


async def test_a_user_group_is_a_lost_page_and_too_few_alerts_page_nobody(page):
    api = grafana(alert_groups=[alert_group("Ledger", "R1"), alert_group("Load", "R2") | {"alerts_count": 3}])
    api.lists["routes"][0] |= {"routing_type": "regex", "routing_regex": "Ledger"}
    count = {"type": "notify_if_num_alerts_in_window", "num_alerts_in_window": 3, "num_minutes_in_window": 30}
    api.lists["escalation_policies"][:0] = [
        {"id": "G", "escalation_chain_id": "ana", "type": "notify_user_group"},
        {"id": "C", "escalation_chain_id": "ben"} | count,
    ]
    report = (await preview(page, api)).report
    assert outcomes(report) == [("lost", "Ledger", ("a Slack user group", "ana"), ("ana",)), ("same", "Load", (), ())]


async def test_an_alert_that_arrived_by_email_is_a_lost_page(page):
    api = grafana(integrations=[{"id": "I1", "name": "Mailbox", "type": "inbound_email"}])
    report = (await preview(page, api)).report
    assert outcomes(report) == [("lost", "Ledger", ("ana",), ()), ("lost", "Load", ("ben",), ())]


async def test_without_readable_recent_alerts_the_routes_are_unproven(page):
    old = alert_group("Old", "R2") | {"created_at": "2020-01-01T00:00:00Z"}
    refusing = grafana()
    refusing.refused["alert_groups"] = 403
    for api, reason in (
        (grafana(alert_groups=[old]), "Grafana OnCall has no alerts from the last 30 days"),
        (grafana(alert_groups=[alert_group("Empty", "R2") | {"last_alert": None}]), "none of the recent alerts"),
        (refusing, "the recent alerts could not be read"),
    ):
        routes = (await preview(page, api)).report.routes
        assert routes.verdict.startswith(f"The routes are unproven, because {reason}")
        assert not routes.is_complete


async def test_a_noisy_route_does_not_hide_a_quiet_one():
    api = grafana(alert_groups=[alert_group(f"Load {number}", "R2") for number in range(300)])
    await api.read(get_utc_now())
    asked = [request.url.params.get("route_id") for request in api.requests if "alert_groups" in request.url.path]
    assert asked == [None, "R1"]


async def test_opsgenies_recipients_are_compared(page):
    api = opsgenie(4)
    team = api.answer("/v2/teams", api.authorization).body["data"][0]["id"]
    alert = {"id": "A1", "message": "Down", "createdAt": NOW.isoformat(), "priority": "P1"}
    api.paths["/v2/alerts"] = {"data": [alert]}
    api.paths["/v2/alerts/A1"] = {"data": alert | {"responders": [{"type": "team", "id": team}]}}
    api.paths["/v2/alerts/A1/recipients"] = {"data": [{"user": {"id": "u0"}, "state": "notified"}]}
    proposal, _ = await Importer(page.editor).preview(await imported(SOURCES["opsgenie"], api))
    (comparison,) = proposal.report.routes.comparisons
    assert (comparison.there, comparison.routes[0].startswith("1 (Payments")) == (("Person 0",), True)


async def test_the_api_compares_pagerdutys_incidents_and_saves_on_request(page):
    api = pagerduty()
    service = api.answer("/services?limit=100&offset=0", api.authorization).body["services"][0]
    service["integrations"] = [{"id": "K1", "integration_key": "a" * 32}]
    api.paths["/services"] = {"services": [service]}
    incident = {"summary": "Down", "created_at": NOW.isoformat(), "escalation_policy": service["escalation_policy"]}
    api.paths["/incidents"] = {"incidents": [incident | {"id": "Q1"}, incident | {"id": "Q2"}]}
    alert = {"id": "A1", "summary": "Down", "severity": "critical", "body": {"cef_details": {"source_origin": "db"}}}
    api.paths["/incidents/Q1/alerts"] = {"alerts": [alert | {"integration": {"id": "K1"}}]}
    api.paths["/incidents/Q2/alerts"] = {"alerts": [alert]}
    with serving(api):
        asked = {"tool": "pagerduty", "key": KEY, "url": api.address}
        path = "/api/on-call/routes/import-organisation"
        routes = (await page.team.operator.post(path, json=asked)).json()["routes"]
        assert routes["verdict"].startswith("The only recent alert would page the same people. 1 more alert could not")
        assert "by routing key" in routes["comparisons"][0]["routes"][0]
        assert (await page.team.operator.post(path, json=asked | {"matchers": {"other": "a=b"}})).status_code == 422
        assert not (await page.editor.current()).routes
        (await page.team.operator.post(path, json=asked | {"save": True, "confirm": True})).raise_for_status()
        assert (await page.editor.current()).routes
