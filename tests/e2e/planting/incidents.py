"""Plants text in real incidents and in demo incidents."""

import hmac
import json
from datetime import UTC, datetime

import httpx

from tests.loopback import slack
from tests.running import wait_until

from .alerts import plant_alerts
from .installation import REASON, get_later
from .planter import COLLEAGUE, PERSON, PLANTED, PUBLISHED, SERVICE, TEXT, Planter
from .shop_plugin import REFERENCE
from .surroundings import PAGERDUTY_SECRET, Surroundings

_INCIDENT = "POST /api/incidents/{incident_id}"
_CAUSE = {"service": TEXT, "fault": "overload"}
_COORDINATION = (
    ("updates", {"text": TEXT, "channel": SERVICE}),
    ("take", REASON | {"by": PERSON}),
    ("release", REASON),
    ("hand-over", REASON | {"to": COLLEAGUE}),
    ("responders", {"name": PERSON, "message": TEXT}),
    ("edit", {"title": TEXT}),
    ("notes", {"text": TEXT}),
    ("roles", {"person": COLLEAGUE, "role": TEXT}),
    ("call", {"link": f"https://meet.example.com/{TEXT}"}),
    ("action-items", {"text": TEXT, "owner": COLLEAGUE}),
    ("hints", {"kind": "look_at", "subject": TEXT}),
    ("investigate", REASON),
)


def begin_outage(planter: Planter) -> str:
    """Open an incident of `SERVICE`, in whose vote an agent contradicts itself."""
    planter.send("PUT /api/faults/{voter}", REASON | {"fault": "equivocate"}, voter="prediction")
    return plant_alerts(planter, SERVICE)


def plant_fix(planter: Planter, incident: str) -> str:
    """Deny the proposed fix, and order it anyway. Return its plan, which then cannot be verified."""
    (request,) = wait_until(lambda: planter.read("/api/approvals")["approvals"], 120, "a request for approval")
    planter.send("PUT /api/faults/{voter}", REASON | {"fault": None}, voter="prediction")
    planter.send("POST /api/agents/{voter}/release", REASON, voter="prediction")
    for change, body in (
        ("confirm", REASON),
        ("withdraw", REASON),
        ("correct", REASON | _CAUSE | {"link_to": TEXT, "second_service": TEXT}),
    ):
        planter.send(f"POST /api/learning/{{incident_id}}/{change}", body, incident_id=incident)
    planter.send(f"{_INCIDENT}/approval", REASON | {"plan": request["plan"], "answer": "denied"}, incident_id=incident)
    order = REASON | {"action": "rollback", "target": SERVICE, "arguments": {"reference": REFERENCE}}
    planter.send(f"{_INCIDENT}/orders", order, incident_id=incident)
    planter.wait_for_event(incident, "action.received")
    events = planter.read(f"/api/incidents/{incident}/timeline?limit=1000")["events"]
    return next(event["payload"]["plan"] for event in events if event["kind"] == "action.requested")


def plant_undo(planter: Planter, incident: str, plan: str) -> None:
    planter.wait_for_event(incident, '"setback"')
    planter.send(f"{_INCIDENT}/undo", REASON | {"plan": plan}, incident_id=incident)


def plant_coordination(planter: Planter, incident: str) -> None:
    """Work on an open incident in every way that takes text."""
    for change, body in _COORDINATION:
        planter.send(f"{_INCIDENT}/{change}", body, incident_id=incident)
    item = planter.read(f"/api/incidents/{incident}/action-items")["action_items"][-1]["id"]
    ids = {"incident_id": incident, "item_id": item}
    planter.send(f"{_INCIDENT}/action-items/{{item_id}}/issue", query={"label": TEXT, "assignee": TEXT}, **ids)
    planter.send(f"{_INCIDENT}/action-items/{{item_id}}", {"state": "done", "url": f"https://{TEXT}.example"}, **ids)
    planter.submit(f"/ops/incidents/{incident}", ("AskState.ask", {"incident": incident, "question": TEXT}))
    proposal = {"incident_id": incident, "action": "restart", "target": TEXT, "reason": TEXT}
    call = {
        "jsonrpc": "2.0",
        "id": 1,
        "method": "tools/call",
        "params": {"name": "propose_action", "arguments": proposal},
    }
    assert not planter.send("POST /api/mcp", call)["result"].get("isError")


def plant_status_page(planter: Planter, incident: str) -> None:
    """Publish updates. Those with a planted word are then withdrawn or corrected."""

    def publish(text: str, **fields: str) -> str:
        update = planter.fill("a public update that was taken back", {"text": text, "public": True}) | fields
        digest = planter.send(f"{_INCIDENT}/updates/preview", update, incident_id=incident)["digest"]
        planter.send(f"{_INCIDENT}/updates", update | {"preview": digest}, incident_id=incident)
        updates = planter.read(f"/api/incidents/{incident}/updates")["updates"]
        return next(sent["id"] for sent in updates if sent["text"] == update["text"])

    publish(PUBLISHED, corrects=publish(TEXT))
    planter.send(
        "DELETE /api/incidents/{incident_id}/updates/{update_id}", incident_id=incident, update_id=publish(TEXT)
    )


def plant_regrouping(planter: Planter) -> str:
    """Declare, split, merge and close incidents, and return one that has a postmortem."""
    planter.send("POST /api/incidents", {"title": TEXT, "service": TEXT, "severity": "high", "description": TEXT})
    incident = plant_alerts(planter, f"{PLANTED}-search", count=3)
    first, second, _ = (entry["alert"]["fingerprint"] for entry in planter.read(f"/api/incidents/{incident}")["alerts"])
    split = planter.send(f"{_INCIDENT}/split", REASON | {"alerts": [first]}, incident_id=incident)["id"]
    move = f"{_INCIDENT}/alerts/{{fingerprint}}/move"
    planter.send(move, REASON | {"to": split}, incident_id=incident, fingerprint=second)
    for change, body in (
        ("merge", REASON | {"incident_id": split}),
        ("silence", REASON | get_later()),
        ("close", REASON | {"closure": "fixed_by_hand", "alerts_ended": True}),
    ):
        planter.send(f"{_INCIDENT}/{change}", body, incident_id=incident)
    return incident


def plant_postmortem(planter: Planter, incident: str) -> None:
    """Edit the postmortem of a closed incident, publish one and replace it, and reopen the incident."""
    planter.wait_for_event(incident, "postmortem.written")
    for change, body in (
        ("postmortem", {"markdown": f"# {TEXT}"}),
        ("postmortem/public", {"markdown": f"# {TEXT}"}),
        ("postmortem/public", {"markdown": f"# {PUBLISHED}"}),
        ("reopen", REASON),
    ):
        planter.send(f"{_INCIDENT}/{change}", body, incident_id=incident)


def plant_from_other_tools(planter: Planter, around: Surroundings, incident: str) -> None:
    """Write in Slack, and acknowledge in PagerDuty."""
    name = planter.fill("a user's name in Slack", TEXT)
    for command in (f"declare {TEXT} high {TEXT} | {TEXT}", f"page {incident} {COLLEAGUE} {TEXT}"):
        answer = planter.forward(slack.signed_command(planter.fill(f"Slack {command.split()[0]}", command), name=name))
        assert "Nothing was done" not in answer["text"]

    def find_message() -> int | None:
        return next((at for at, sent in enumerate(around.slack.messages) if '"take"' in json.dumps(sent)), None)

    wait_until(lambda: find_message() is not None, 120, "a message with buttons in Slack")
    place = find_message()
    press = around.slack.press(around.slack.messages[place], "take", planter.fill("Slack reason", TEXT), name=name)
    assert planter.forward(press)["answered"]
    question = slack.mention(planter.fill("Slack question", TEXT), "1800000000.000001", slack.ts_of(place))
    assert planter.forward(slack.signed_event(question))["queued"]

    event = {"id": "1", "event_type": "incident.acknowledged", "occurred_at": datetime.now(UTC).isoformat()}
    event["agent"] = planter.fill("PagerDuty user", {"id": TEXT, "type": "user", "summary": TEXT})
    body = json.dumps({"event": event | {"data": {"id": "1", "incident_key": incident}}}).encode()
    signature = {"X-PagerDuty-Signature": f"v1={hmac.digest(PAGERDUTY_SECRET.encode(), body, 'sha256').hex()}"}
    answer = planter.forward(httpx.Request("POST", "/api/pagerduty/webhook", content=body, headers=signature))
    assert answer["outcome"] == f"took {incident}"


def plant_demo(planter: Planter, demo: str) -> None:
    """Write whatever is accepted for a visitor's demo that has ended, and let no more demos run a fix."""
    for change, body in (*_COORDINATION, ("postmortem", {"markdown": TEXT}), ("postmortem/public", {"markdown": TEXT})):
        assert planter.request(f"{_INCIDENT}/{change}", body, incident_id=demo).status_code in (200, 201, 202, 409)
    planter.submit(f"/ops/incidents/{demo}", ("AskState.ask", {"incident": demo, "question": TEXT}))
    planter.send("POST /api/memory/{incident_id}/correct", REASON | _CAUSE, incident_id=demo)
    for action in ("rollback", "rate_limit", "block_sources"):
        planter.send("PUT /api/trust/{action}", REASON | {"level": "advise", "world": "practice"}, action=action)


def plant_advised_demo(planter: Planter, demo: str) -> None:
    """Rate the fix that a demo only recommended, and remove the demo from memory."""
    planter.send(f"{_INCIDENT}/advice", REASON | {"right": False}, incident_id=demo)
    planter.send("POST /api/memory/{incident_id}/forget", REASON, incident_id=demo)
