"""Plants text through the routes that take alerts, changes and heartbeats."""

from datetime import UTC, datetime

from tests.alerts.sources import sns_sender

from .planter import TEXT, Planter
from .surroundings import INTEGRATION_TOKEN


def build_alert(service: str, name: str = TEXT) -> dict:
    """Return a critical alert in the format of Prometheus."""
    return {
        "status": "firing",
        "labels": {"alertname": name, "service": service, "severity": "critical", "env": service, TEXT: TEXT},
        "annotations": {"summary": TEXT, "description": TEXT, "runbook_url": f"https://{TEXT}.example"},
        "generatorURL": f"https://{TEXT}.example",
    }


def plant_alerts(planter: Planter, service: str, count: int = 1) -> str:
    """Send alerts for a service, and return their incident."""
    alerts = [build_alert(service) for _ in range(count)]
    return planter.send("POST /api/alerts/alertmanager", {"alerts": alerts})["outcomes"][0]["incident_id"]


def plant_senders(planter: Planter, service: str) -> None:
    """Send something in every other format. The alerts join the open incident of a service."""
    for route in ("POST /api/v1/alerts", "POST /api/v2/alerts"):
        planter.send(route, [build_alert(service)])
    generic = {"id": TEXT, "source": TEXT, "type": TEXT, "service": service, "env": service, "description": TEXT}
    planter.send("POST /api/alerts/generic", generic)
    event = {"id": TEXT, "detail-type": "CloudWatch Alarm State Change", "source": "aws.cloudwatch", "account": TEXT}
    alarm = {"alarmName": TEXT, "state": {"value": "ALARM", "reason": TEXT}, "configuration": {"description": TEXT}}
    event |= {"region": TEXT, "resources": [TEXT], "time": datetime.now(UTC).isoformat(), "detail": alarm}
    planter.send("POST /api/alerts/eventbridge", event)
    message = f"{TEXT} is down"
    envelope = planter.fill(
        "POST /api/alerts/sns",
        {"message": message, "MessageId": TEXT, "Subject": TEXT, "TopicArn": f"{sns_sender.TOPIC}-{TEXT}"},
    )
    planter.send("POST /api/alerts/sns", sns_sender.envelope(**envelope))
    planter.send(
        "POST /integrations/v1/{type}/{token}",
        {"title": TEXT, "message": TEXT, "service": service},
        type="webhook",
        token=INTEGRATION_TOKEN,
    )

    payload = {"summary": TEXT, "source": TEXT, "component": service, "custom_details": {TEXT: TEXT}}
    event = {"routing_key": TEXT + "0" * 20, "links": [{"href": f"https://{TEXT}.example"}]}
    alert = {"event_action": "trigger", "dedup_key": TEXT, "images": [{"src": f"https://{TEXT}.example"}]}
    planter.send("POST /v2/enqueue", event | alert | {"payload": payload | {"severity": "critical"}})
    planter.send("POST /v2/change/enqueue", event | {"payload": payload | {"component": "gateway"}})

    alias, by_alias = planter.fill("POST /v2/alerts alias", TEXT), {"identifierType": "alias"}
    texts = {"message": TEXT, "description": TEXT, "note": TEXT, "user": TEXT, "tags": [TEXT], "details": {TEXT: TEXT}}
    texts["priority"] = TEXT
    alert = {"alias": alias, "entity": service, "source": TEXT, "responders": [{"type": "team", "name": TEXT}]}
    planter.send("POST /v2/alerts", texts | alert)
    for action in ("tags", "details", "message", "description", "priority"):
        method = "POST" if action in ("tags", "details") else "PUT"
        body = {field: texts[field] for field in (action, "note", "user")}
        planter.send(
            f"{method} /v2/alerts/{{identifier}}/{{action}}", body, query=by_alias, identifier=alias, action=action
        )

    name = planter.fill("POST /v2/heartbeats name", TEXT)
    heartbeat = {"name": name, "description": TEXT, "alertMessage": TEXT, "alertTags": [TEXT]}
    planter.send("POST /v2/heartbeats", heartbeat | {"interval": 1, "intervalUnit": "days", "enabled": True})
    planter.send("PATCH /v2/heartbeats/{name}", heartbeat, name=name)
    for route in (f"{method} /v2/heartbeats/{{name}}/ping" for method in ("POST", "PUT", "PATCH")):
        planter.send(route, name=planter.fill(route, TEXT))  # A ping creates its heartbeat.
