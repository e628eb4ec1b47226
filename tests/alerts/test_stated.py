"""The service, namespace, severity and name that a sender states are read, wherever it puts them."""

import json

import pytest

from incident_commander.alerts import parse_generic
from incident_commander.alerts.opsgenie.alerts import read_alert
from incident_commander.oncall.matching import RouteCriteria
from incident_commander.oncall.routes.route import Route
from incident_commander.web.api.alerts.preview import preview_alerts

from ..core.store.databases import opened
from .intake_bench import IntakeBench
from .worlds import NOON

OPSGENIE, PAGERDUTY, GENERIC = "/v2/alerts", "/v2/enqueue", "/api/alerts/generic"


def parsed(endpoint, fields):
    event = {"routing_key": "k" * 32, "event_action": "trigger", "dedup_key": "1", "payload": fields}
    return preview_alerts(json.dumps(event if endpoint == PAGERDUTY else fields).encode(), {}, (), endpoint)


def read(endpoint, **fields):
    (alert,) = parsed(endpoint, fields).alerts
    return alert


@pytest.mark.parametrize(
    ("reference", "namespace"),
    [
        ("halls/Deployment/seat-map", "halls"),
        ("eks-1/halls/StatefulSet/seat-map", "halls"),
        ("halls/pod/seat-map-6d5f8c7b94-k2x9p", "halls"),
        ("HelmRelease/halls/seat-map", "halls"),
        ("helmrelease/seat-map.halls", "halls"),
        ("deployments.apps/seat-map", None),
        ("Deployment halls/seat-map", "halls"),
        ("Job/seat-map-29100200", None),
    ],
)
def test_a_kubernetes_object_names_the_service_and_the_earlier_name_is_kept(reference, namespace):
    for alert, former in (
        (read(OPSGENIE, message="Crashing", entity=reference), reference),
        (read(OPSGENIE, message=reference), ""),
        (read(PAGERDUTY, summary="Crashing", component=reference), reference),
        (read(PAGERDUTY, summary="Crashing", group=reference), ""),
        (read(GENERIC, name="Crashing", service=reference), reference),
        (read(GENERIC, title=f"Upgrade failed: {reference} is not ready."), ""),
    ):
        assert (alert.service, alert.namespace, alert.labels["former_service"]) == ("seat-map", namespace, former)


@pytest.mark.parametrize(
    ("endpoint", "fields"),
    [
        (
            GENERIC,
            {"title": "Slow", "commonLabels": {"service": "lifts", "namespace": "halls", "severity": "critical"}},
        ),
        (GENERIC, {"title": "Slow", "group_labels": "app=lifts, namespace=halls, severity=critical"}),
        (GENERIC, {"title": "Slow", "data": {"Labels": {"app": "lifts", "namespace": "halls", "priority": "P1"}}}),
        (
            GENERIC,
            {
                "message": "Slow",
                "level": "fatal",
                "involvedObject": {"kind": "HelmRelease", "name": "lifts", "namespace": "halls"},
            },
        ),
        (
            OPSGENIE,
            {"message": "Slow", "description": "It is slow.\nService: lifts\n- namespace=halls\nSeverity: critical"},
        ),
        (OPSGENIE, {"message": "Slow", "priority": "P1", "entity": "halls/lifts", "details": {"Namespace": "halls"}}),
        (OPSGENIE, {"message": "Slow", "priority": "P1", "entity": "lifts.halls.svc.cluster.local"}),
        (OPSGENIE, {"message": "Crashing pod lifts-6d5f8c7b94-k2x9p in namespace halls", "priority": "P1"}),
        (
            PAGERDUTY,
            {
                "summary": "Slow",
                "custom_details": {"labels": {"app": "lifts", "namespace": "halls", "severity": "critical"}},
            },
        ),
    ],
)
def test_the_service_namespace_and_severity_are_read_where_the_sender_put_them(endpoint, fields):
    alert = read(endpoint, **fields)
    assert (alert.service, alert.namespace, alert.severity) == ("lifts", "halls", "critical")


@pytest.mark.parametrize(
    "message", ["Service unavailable/timeout", "Expected application/json", "GET https://a.example/pod/status failed"]
)
def test_ordinary_text_names_no_service(message):
    alert = read(OPSGENIE, message=message)
    assert (alert.service, "former_service" in alert.labels) == (None, False)


def test_a_newly_read_namespace_is_routed_but_does_not_match_an_existing_mute():
    body = {"message": "Crashing", "entity": "halls/Deployment/seat-map", "details": {"cluster": "lon1"}}
    alert = read_alert(body, "key", NOON, [])
    for place, notify, matches in (("halls", "ana", True), ("halls", (), False), ("lon1", (), True)):
        assert Route(environments=place, notify=notify).covers(RouteCriteria.of(alert), NOON) == matches


def test_a_service_in_the_usual_place_takes_precedence():
    alert = read(GENERIC, name="Deployment/seat-map", app="lifts", commonLabels={"service": "cloakroom"})
    assert (alert.service, "former_service" in alert.labels) == ("lifts", False)
    assert read(OPSGENIE, message="Slow", entity="halls/lifts").service == "halls/lifts"


@pytest.mark.parametrize(
    ("endpoint", "fields", "name"),
    [
        (OPSGENIE, {"message": "", "description": "a\nb", "details": {"alertname": "TapeFull"}}, "TapeFull"),
        (OPSGENIE, {"description": "\nThe tape is full.\nChange it."}, "The tape is full."),
        (OPSGENIE, {"message": " ", "entity": "archive"}, "unnamed alert"),
        (PAGERDUTY, {"summary": "", "custom_details": {"alertname": "TapeFull"}}, "TapeFull"),
        (PAGERDUTY, {"custom_details": {"firing": [{"labels": {"alertname": "TapeFull"}}]}}, "TapeFull"),
        (PAGERDUTY, {"summary": "", "custom_details": "The tape is full."}, "The tape is full."),
        (GENERIC, {"title": "", "commonLabels": {"alertname": "TapeFull"}}, "TapeFull"),
        (GENERIC, {"name": "", "description": "The tape is full."}, "The tape is full."),
        (GENERIC, {"annotations": {"summary": "The tape is full."}}, "The tape is full."),
        (GENERIC, {"labels": {"service": "archive"}}, "unnamed alert"),
    ],
)
def test_an_alert_without_a_name_is_named_after_its_labels_or_description(endpoint, fields, name):
    assert read(endpoint, **fields).title == name


@pytest.mark.parametrize("endpoint", [OPSGENIE, PAGERDUTY, GENERIC])
def test_an_alert_that_says_nothing_is_refused(endpoint):
    assert parsed(endpoint, {"message": "", "summary": "", "severity": "critical"}).rejected


def test_stated_labels_do_not_change_the_fingerprint():
    before, after = (
        parse_generic({"title": "Slow", **more}, NOON).alerts[0] for more in ({}, {"commonLabels": {"app": "lifts"}})
    )
    assert (after.service, after.fingerprint) == ("lifts", before.fingerprint)


@pytest.mark.parametrize(
    ("body", "role"),
    [({"service": "halls/Deployment/lifts"}, "halls/deployment/lifts"), ({"commonLabels": {"app": "lifts"}}, None)],
)
async def test_a_role_covers_a_renamed_service_as_it_did_before(tmp_path, body, role):
    async with opened(tmp_path) as database:
        bench = IntakeBench(database)

        async def covering():
            async with database.read() as unit:
                names = ("halls/deployment/lifts", "lifts")
                return [name for name in names if await unit.incidents.page(limit=1, within=(name,))]

        await bench.send({"name": "Slow", **body})
        (incident,) = await bench.incidents()
        assert incident.services == ("lifts",)
        assert await covering() == [name.lower() for name in incident.established_services] == ([role] if role else [])
        await bench.send({"name": "Down", "service": "lifts"})
        assert "lifts" in await covering()
