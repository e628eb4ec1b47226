"""A real service fails for a reason that no rule knows. A model suggests the cause, and a person orders the fix."""

from contextlib import ExitStack
from pathlib import Path

import pytest

from incident_commander.core.llm.investigation import ModelInvestigation, extract_model_investigations
from incident_commander.web.api.incidents.routes import IncidentPage

from .. import http_client
from ..llm.model_server import hanging, model_server
from ..llm.scripted import Sent, answer, undecided
from ..running import free_port, wait_until
from .installation import installation, processes
from .monitoring import Rule, alertmanager, prometheus
from .test_real_service import TOKEN, runbook, settings, team, the_incident, timeline

pytestmark = [pytest.mark.loopback, pytest.mark.full]

OPERATOR = {"Authorization": f"Bearer {TOKEN}", "Incident-Commander-Operator": "Ada"}
ERRORS = Rule(
    "ManyErrors",
    'sum by (job) (rate(http_requests_total{job="front",status=~"5.."}[15s])) > 1',
    "45s",
    {"severity": "critical"},
    {"summary": "Customers get errors."},
)


def reading_the_help_text(sent: Sent):
    found = [line for line in sent.lines("changed metrics") if "stopped turning" in line]
    return answer("cause", found[0]) if found else undecided()


def suggesting(url: str) -> ModelInvestigation | None:
    (incident,) = IncidentPage.model_validate(http_client.get(f"{url}/api/incidents").json()).incidents
    return next((each for each in extract_model_investigations(timeline(url, incident)) if each.suggestions), None)


def test_it_is_suggested_after_a_crash_ordered_fixed_and_verified(tmp_path: Path) -> None:
    port = free_port()
    url = f"http://127.0.0.1:{port}"
    with ExitStack() as stack:
        running = stack.enter_context(team(tmp_path / "team"))
        notifier = stack.enter_context(alertmanager(tmp_path / "alertmanager", f"{url}/api/alerts/alertmanager"))
        jobs = {name: f"127.0.0.1:{each}" for name, each in running.ports.items()}
        metrics = stack.enter_context(
            prometheus(
                tmp_path / "prometheus", jobs=jobs, rules=[ERRORS], alertmanagers=[notifier.url], history=running.past()
            )
        )
        model = stack.enter_context(model_server(hanging))
        told = settings(tmp_path / "team", metrics.url, stack.enter_context(runbook(running))) | model.variables
        with processes(tmp_path / "commander", port=port, **told) as (_, server):
            http_client.get(f"http://{jobs['orders']}/jam")
            wait_until(lambda: model.sent, 240, "a question to the model")
            server.kill()
        model.script = reading_the_help_text
        stack.enter_context(installation(tmp_path / "commander", port=port, **told))
        (cause,) = wait_until(lambda: suggesting(url), 240, "a suggestion").suggestions
        incident = wait_until(lambda: the_incident(url, "escalated"), 120, "the escalation")
        assert (incident.verdict, cause.service, running.restarts) == ("inconclusive", "orders", [])
        assert "rose from 0 to 12. Help text: Spindles" in cause.citations[0].line
        (offered,) = cause.actions
        order = {"action": offered.name, "target": offered.target, "reason": "the spindles are wedged"}
        given = http_client.post(f"{url}/api/incidents/{incident.id}/orders", json=order, headers=OPERATOR)
        assert given.is_success, given.text
        happened = timeline(url, wait_until(lambda: the_incident(url, "resolved"), 400, "the end of the incident"))
    assert len(running.restarts) == 1
    assert {event.payload["met"] for event in happened if event.kind == "check.judged"} == {True}
