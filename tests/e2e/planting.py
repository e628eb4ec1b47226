"""Fills an installation with real incidents, people and configuration, with one word in every text."""

from datetime import UTC, datetime, timedelta
from functools import partial

from tests import http_client
from tests.running import wait_until
from tests.web.api.acting import TOKEN

PLANTED = "zqplanted"
"""The word that no visitor may find, in any letter case."""
PUBLISHED = "We are looking into it."
"""What customers are told on the status page."""
PERSON, COLLEAGUE, SERVICE = f"{PLANTED}-ana", f"{PLANTED}-ben", f"{PLANTED}-shop"
ADMIN = {"Authorization": f"Bearer {TOKEN}", "Incident-Commander-Operator": PERSON}
_CONFIGURATION = f"""
[status]
title = "Example status"
environments = ["*"]
[status.components]
Shop = "{SERVICE}"

[routes.people.{PERSON}]
notify = "json://INBOX/{PERSON}"
[routes.people.{COLLEAGUE}]
notify = "json://INBOX/{COLLEAGUE}"
[routes.schedules.{PLANTED}-rotation]
time_zone = "UTC"
[[routes.schedules.{PLANTED}-rotation.layers]]
people = ["{PERSON}", "{COLLEAGUE}"]
rotation = "weekly"
start = 2026-01-05
handover = "09:00"
[[routes.routes]]
notify = "{PLANTED}-rotation"
"""


class Planter:
    """Writes as an admin, and remembers the routes that it has used."""

    def __init__(self, url: str) -> None:
        self._url = url
        self.used: set[str] = set()

    def send(self, route: str, body: object, **path: str):
        method, _, template = route.partition(" ")
        answer = http_client.request(method, self._url + template.format(**path), json=body, headers=ADMIN)
        assert answer.is_success, f"{route}: {answer.text}"
        self.used.add(route)
        return answer.json() if answer.content else None

    def plant_team(self, inbox: str) -> None:
        """Save people, their channels and their schedule. `inbox` is the host and port that their pages go to."""
        self.send("POST /api/configuration", {"text": _CONFIGURATION.replace("INBOX", inbox), "file_name": PLANTED})
        self.send("POST /api/people", {"name": f"{PLANTED}@example.com", "roles": [f"approver:{SERVICE}"]})

    def plant_alert(self, service: str) -> str:
        """Send a critical alert, and return its incident."""
        alert = {
            "status": "firing",
            "labels": {"alertname": f"{PLANTED}Down", "service": service, "severity": "critical", "env": service},
            "annotations": {"summary": PLANTED, "description": PLANTED, "runbook_url": f"https://{PLANTED}.example"},
        }
        return self.send("POST /api/alerts/alertmanager", {"alerts": [alert]})["outcomes"][0]["incident_id"]

    def plant_incident(self) -> str:
        """Work on a real outage in every way that takes text, and return it while it is still open."""
        incident, other = self.plant_alert(SERVICE), self.plant_alert(f"{PLANTED}-search")
        declared = {"title": f"{PLANTED} declared", "service": PLANTED, "severity": "high", "description": PLANTED}
        self.send("POST /api/incidents", declared)
        reason, later = {"reason": PLANTED}, (datetime.now(UTC) + timedelta(hours=1)).isoformat()
        update = {"text": PUBLISHED, "public": True}
        preview = self.send("POST /api/incidents/{incident_id}/updates/preview", update, incident_id=incident)
        for key, change, body in (
            (incident, "updates", update | {"preview": preview["digest"]}),
            (incident, "updates", {"text": PLANTED}),
            (incident, "take", reason),
            (incident, "hand-over", reason | {"to": COLLEAGUE}),
            (incident, "responders", {"name": COLLEAGUE, "message": PLANTED}),
            (incident, "edit", {"title": f"{PLANTED} outage"}),
            (incident, "hints", {"kind": "look_at", "subject": SERVICE}),
            (incident, "notes", {"text": PLANTED}),
            (incident, "roles", {"person": COLLEAGUE, "role": PLANTED}),
            (incident, "call", {"link": f"https://meet.example.com/{PLANTED}"}),
            (incident, "action-items", {"text": PLANTED, "owner": COLLEAGUE}),
            (other, "take", reason),
            (other, "release", reason),
            (other, "silence", reason | {"ends_at": later}),
            (other, "close", reason | {"closure": "fixed_by_hand"}),
            (other, "postmortem", {"markdown": f"# {PLANTED}"}),
            (other, "reopen", reason),
            (other, "merge", reason | {"incident_id": self.plant_alert(f"{PLANTED}-mail")}),
        ):
            if change == "postmortem":
                wait_until(partial(self._has_postmortem, key), 120, "a postmortem to edit")
            self.send(f"POST /api/incidents/{{incident_id}}/{change}", body, incident_id=key)
        return incident

    def _has_postmortem(self, incident: str) -> bool:
        return (
            "postmortem.written"
            in http_client.get(f"{self._url}/api/incidents/{incident}/timeline", headers=ADMIN).text
        )

    def plant_installation(self) -> None:
        """Change everything else that records a reason. This turns the kill switch on."""
        reason, later = {"reason": PLANTED}, (datetime.now(UTC) + timedelta(hours=1)).isoformat()
        override = {"schedule": f"{PLANTED}-rotation", "person": COLLEAGUE, "ends_at": later}
        self.send("POST /api/on-call/overrides", reason | override)
        self.send("POST /api/on-call/absences", reason | {"person": PERSON, "ends_at": later, "cover": COLLEAGUE})
        self.send("POST /api/silences", reason | {"alert": PLANTED, "matchers": [f"a={PLANTED}"], "ends_at": later})
        self.send("POST /api/reports/executive", {"markdown": f"# {PLANTED}"})
        self.send("POST /api/learning/reset", reason)
        self.send("PUT /api/faults/{voter}", reason | {"fault": "silent"}, voter="prediction")
        self.send("PUT /api/trial-mode", reason | {"days": 1})
        self.send("PUT /api/kill-switch", reason | {"on": True})

    def plant_demo(self, demo: str) -> None:
        """Write what people can write about a demo incident that has ended, and about demos in general."""
        reason = {"reason": PLANTED}
        self.send("POST /api/incidents/{incident_id}/notes", {"text": PLANTED}, incident_id=demo)
        cause = {"service": "accounts", "fault": "overload"}
        self.send("POST /api/memory/{incident_id}/correct", reason | cause, incident_id=demo)
        for action in ("rollback", "rate_limit", "block_sources"):
            self.send("PUT /api/trust/{action}", reason | {"level": "advise", "world": "practice"}, action=action)
