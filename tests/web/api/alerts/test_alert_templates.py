"""The documented templates for Datadog, Zabbix and Icinga give each host its own alert, and end the right one."""

import json
import re

import pytest

from tests.loopback.template_senders import ODD_TEXT, RECORDING, template, templates_digest

from ..served import Served

RECORDED = json.loads(RECORDING.read_text())


def from_datadog(number, transition, **changes):
    """The payload with the variables of https://docs.datadoghq.com/integrations/webhooks/, escaped for JSON."""
    variables = {
        "ALERT_CYCLE_KEY": f"710000000000000000{number}",
        "EVENT_TITLE": f"[P1] [{transition} on {{host:hall-{number}}}] disk",
        "ALERT_TRANSITION": transition,
        "ALERT_PRIORITY": "P1",
        "TEXT_ONLY_MSG": ODD_TEXT,
        "LINK": "https://app.datadoghq.example/event/event?id=7",
        "ALERT_SCOPE": f"host:hall-{number}",
        "TAGS": f"env:staging,host:hall-{number},monitor,service:seats",
        **changes,
    }
    return json.loads(re.sub(r"\$([A-Z_]+)", lambda name: json.dumps(variables[name[1]])[1:-1], template("json")))


def datadog_outage(**changes):
    return [from_datadog(*each, **changes) for each in ((1, "Triggered"), (2, "Warn"), (2, "Recovered"))]


async def firing_after(served: Served, bodies):
    for body in bodies:
        answer = await served.client.post("/api/alerts/generic", json=body)
        assert answer.status_code == 200, answer.text
        assert "is not a field" not in answer.text
    async with served.database.read() as unit:
        return [each.alert for each in await unit.alerts.recent(10) if each.alert.status == "firing"]


def test_the_recordings_are_of_the_templates_in_the_docs():
    assert RECORDED["templates"] == templates_digest(), "run python -m tests.loopback.template_senders"


@pytest.mark.parametrize(
    "bodies",
    [
        pytest.param(datadog_outage(), id="datadog"),
        pytest.param(datadog_outage(ALERT_CYCLE_KEY="$ALERT_CYCLE_KEY", ALERT_PRIORITY=""), id="datadog, unfilled"),
        pytest.param(RECORDED["zabbix"], id="zabbix"),
        pytest.param(RECORDED["icinga"][:3], id="icinga"),
    ],
)
async def test_the_recovery_of_one_host_leaves_the_other_firing(served: Served, bodies):
    (alert,) = await firing_after(served, bodies)
    assert (alert.name, alert.labels["host"], alert.severity) == ("disk", "hall-1", "critical")
    assert (alert.service, alert.environment, alert.resolves) == ("seats", "staging", True)
    assert alert.annotations["summary"] == ODD_TEXT


async def test_a_host_without_variables_is_reported_as_down(served: Served):
    (alert,) = await firing_after(served, RECORDED["icinga"][3:])
    assert (alert.name, alert.labels["host"], alert.severity) == ("Host is down", "hall-3", "critical")
    assert (alert.service, alert.environment) == (None, None)
