"""An alert that exceeds a limit is truncated, and keeps what identifies, routes and rates it."""

import pytest

from incident_commander.alerts.parsing.limits import MAX_LABELS

from ..served import CHECKOUT, webhook

FILLER = {f"a{number}": "x" for number in range(MAX_LABELS + 50)}
LABELS = FILLER | CHECKOUT | {"team": "payments", "zone_owner": "east"}
EVENT = {"routing_key": "k" * 32, "event_action": "trigger", "dedup_key": "k" * 300}
METRIC = {"namespace": "AWS/Lambda", "name": "Errors", "dimensions": FILLER}
ALARM = {
    "source": "aws.cloudwatch",
    "detail-type": "CloudWatch Alarm State Change",
    "id": "1",
    "account": "111122223333",
    "region": "eu-west-1",
    "time": "2026-01-31T12:00:00Z",
    "detail": {
        "alarmName": "n" * 5000,
        "state": {"value": "ALARM"},
        "configuration": {"metrics": [{"id": "m1", "metricStat": {"metric": METRIC}}]},
        "alarmTags": LABELS,
    },
}


async def list_firing(served):
    async with served.database.read() as unit:
        incidents = await unit.incidents.unfinished(practice=False)
        return [stored.alert for incident in incidents for stored in await unit.alerts.firing_of(incident.id)]


@pytest.mark.parametrize(
    ("path", "body"),
    [
        ("/api/alerts/alertmanager", webhook(LABELS)),
        ("/api/v2/alerts", [{"labels": LABELS}]),
        ("/api/alerts/generic", {"labels": LABELS}),
        ("/api/alerts/eventbridge", ALARM),
        ("/v2/enqueue", EVENT | {"payload": {"summary": "Down", "source": "db", "custom_details": LABELS}}),
        ("/v2/alerts", {"message": "Down", "details": LABELS}),
    ],
)
async def test_an_alert_with_too_many_labels_keeps_its_service_and_severity(served, path, body):
    answer = await served.client.post(path, json=body)
    assert answer.is_success, answer.text
    (alert,) = await list_firing(served)
    assert (alert.service, alert.severity) == ("checkout", "critical")
    if path != "/api/alerts/eventbridge":  # Only some of an alarm's tags become labels.
        assert (alert.labels["team"], alert.labels["zone_owner"]) == ("payments", "east")
        assert "were kept" in " ".join(answer.json()["notes"])


async def test_alerts_that_differ_only_in_an_omitted_label_stay_apart_and_each_can_be_resolved(served):
    path, other = "/api/alerts/alertmanager", LABELS | {"a99": "y"}
    await served.client.post(path, json=webhook(LABELS, other))
    assert [(len(alert.labels), "a99" in alert.labels) for alert in await list_firing(served)] == [
        (MAX_LABELS, False)
    ] * 2
    await served.client.post(path, json=webhook(dict(reversed(other.items())), status="resolved"))
    assert len(await list_firing(served)) == 1
