"""What the page of a real incident says about its alerts, and what closing, merging and ordering do."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from incident_commander.core.fixes.plan import Action
from incident_commander.fixes.policy.policy import FilePolicy
from incident_commander.fixes.policy.rules import Rule
from incident_commander.web.ui.ops.incident.commands import read_order_form, run_incident_command
from incident_commander.web.views.pages.address import PageAddress
from incident_commander.web.views.pages.candidates import find_target_incidents
from incident_commander.web.views.pages.incident.page import build_incident_header
from incident_commander.web.views.pages.incident.questions import search_incident_facts
from incident_commander.web.views.pages.loading import Pages
from tests.core.access.team import team_in


@pytest.fixture
async def team(tmp_path):
    async with team_in(tmp_path) as team:
        yield team


def alert(name, service, severity="critical", *, hours_ago=0.5, annotations=None, **labels):
    return {
        "status": "firing",
        "labels": {"alertname": name, "service": service, "severity": severity, "cluster": "eu", **labels},
        "annotations": annotations or {},
        "startsAt": (datetime.now(UTC) - timedelta(hours=hours_ago)).isoformat(),
    }


async def fire(team, *alerts):
    answer = await team.visitor().post("/api/alerts/alertmanager", json={"version": "4", "alerts": alerts})
    (incident,) = {each["incident_id"] for each in answer.json()["outcomes"]}
    return incident


def pages(team):
    return Pages(team.commander.operations, None)


async def page(team, incident, tab="now"):
    return await pages(team).page(PageAddress("incident", incident, tab))


async def run(team, do, incident, **fields):
    return await run_incident_command(team.commander.operations, "Ada", {"do": do, "incident": incident, **fields})


async def test_the_overview_shows_what_the_alerts_say_and_the_labels_that_tell_them_apart(team):
    said = {"summary": "No node runs.", "description": "Requests fail.", "runbook_url": "https://wiki.example/down"}
    down = alert("RabbitmqNodeDown", "shop", annotations={**said, "dashboard_url": "javascript:alert(1)"})
    pods = [alert("PodNotReady", "shop", "warning", job="kube", pod=f"shop-{n}") for n in range(2)]
    view = await page(team, await fire(team, *pods, down))
    assert "No node runs." in f"{view.head.title}. {view.about.symptom}"
    assert (view.firing.title, view.firing.labels) == ("3 firing alerts", ("cluster=eu", "service=shop"))
    first, second = view.rules
    assert (first.summary, first.description) == ("No node runs.", "Requests fail.")
    assert [link.href for link in first.links] == ["https://wiki.example/down"]
    assert (second.labels, [each.labels for each in second.instances]) == (
        ("job=kube",),
        [("pod=shop-0",), ("pod=shop-1",)],
    )


async def test_many_labels_can_be_read_up_to_a_limit(team):
    few = await fire(team, alert("Down", "shop", **{f"label{n:02}": "x" for n in range(40)}))
    (rule,) = (await page(team, few)).rules
    assert (len(rule.labels), rule.labels[-2]) == (42, "label39=x")
    many = await fire(team, alert("Full", "disk", cluster="us", **{f"other{n}": "y" * 150 for n in range(150)}))
    (rule,) = [each for each in (await page(team, many)).rules if each.name == "Full"]
    assert rule.labels[-1].endswith(" more")
    assert sum(map(len, rule.labels)) < 7000


async def test_500_alerts_are_all_counted_and_the_page_stays_small(team):
    incident = await fire(team, *(alert("PodNotReady", "shop", pod=f"shop-{n}") for n in range(500)))
    view = await page(team, incident)
    (rule,) = view.rules
    assert (view.firing.title, rule.total, len(rule.instances), rule.more) == ("500 firing alerts", 500, 5, 495)
    assert len(rule.model_dump_json()) < 2000
    assert (await page(team, incident, "why")).firing.more == "200 of 500 alerts are shown."


async def test_without_telemetry_a_question_is_answered_from_the_alerts(team):
    data = await pages(team).incident(await fire(team, alert("PostgresDown", "orders")))
    assert build_incident_header(data, datetime.now(UTC)).about.blind.href == "/ops/setup#metrics"
    assert search_incident_facts("Is the database ok?", data).text == "orders has 1 firing alert."
    assert search_incident_facts("Is the cache ok?", data).text.startswith("This is not known.")


@pytest.mark.parametrize(("fields", "is_ended"), [({}, True), ({"resolves": False}, True), ({"resolves": True}, False)])
async def test_the_dialog_says_in_advance_that_closing_may_end_an_alert_instead_of_silencing_it(team, fields, is_ended):
    sent = {"id": "a1", "source": "cron", "name": "JobFailed", "service": "billing", "severity": "critical", **fields}
    answer = await team.visitor().post("/api/alerts/generic", json=sent)
    incident = answer.json()["outcomes"][0]["incident_id"]
    assert (await page(team, incident)).about.alerts_may_end == is_ended
    await run(team, "close", incident, closure="false_alarm")
    assert (await page(team, incident)).about.firing == (0 if is_ended else 1)


async def test_closing_needs_a_reason_and_the_page_then_warns_that_an_alert_fires(team):
    incident = await fire(team, alert("Down", "shop"))
    about = (await page(team, incident)).about
    assert (about.firing, about.close_waits, about.resolve_waits) == (1, "4 h", "15 min")
    assert not about.alerts_may_end
    with pytest.raises(ValueError, match="Choose a reason"):
        await run(team, "close", incident)
    await run(team, "close", incident, closure="false_alarm")
    view = await page(team, incident)
    assert view.overview.warning.startswith("1 alert is still firing.")
    assert "the incident reopens" in view.fix.next_step
    assert "false alarm" in view.fix.summary


async def test_a_resolved_incident_reopens_after_15_minutes_if_its_alert_keeps_firing(team, monkeypatch):
    firing = alert("Down", "shop")
    incident = await fire(team, firing)
    await run(team, "resolve", incident)
    assert await fire(team, firing) == incident
    assert (await page(team, incident)).head.state == "Resolved"
    monkeypatch.setattr(team.commander.database, "now", lambda: datetime.now(UTC) + timedelta(minutes=16))
    assert await fire(team, firing) == incident
    assert not (await page(team, incident)).about.ended


async def test_the_picker_suggests_related_incidents_that_the_viewer_may_change_and_previews_the_merge(team):
    old = await fire(team, alert("Throttled", "shop", "info", hours_ago=20))
    unrelated = await fire(team, alert("TapeFull", "archive", "warning", hours_ago=5))
    outage = await fire(team, alert("Down", "shop"))

    async def found(own, search="", within=None):
        async with team.commander.database.read() as unit:
            return await find_target_incidents(
                unit, await unit.incidents.get(own), search, "", within, datetime.now(UTC)
            )

    first, second = await found(outage)
    assert ((first.id, first.why), (second.id, second.why)) == ((old, "Same service"), (unrelated, ""))
    assert "The start of this incident stays at" in first.preview
    assert "becomes 30 min instead of 20 h. Its severity rises to critical." in (await found(old))[0].preview
    assert "they move to a separate incident" in first.preview
    for written in ("tapefull", f"https://ic.example/ops/incidents/{unrelated}?tab=now"):
        assert [each.id for each in await found(outage, written)] == [unrelated]
        assert await found(outage, written, within=("shop",)) == []
    await run(team, "merge", outage, other=old)
    assert (await page(team, old)).fix.successor == f"/ops/incidents/{outage}"


async def test_only_actions_that_are_set_up_and_allowed_are_offered(team):
    data = await pages(team).incident(await fire(team, alert("Down", "shop")))
    assert build_incident_header(data, datetime.now(UTC)).about.actions == ()
    live = replace(data.live, executor=object(), offers=lambda action: action == Action(name="restart", target="shop"))
    assert build_incident_header(replace(data, live=live), datetime.now(UTC)).about.actions == ()  # no policy
    policy = FilePolicy(name="ours", rules=(Rule(id="restarts", decision="allow", actions=("restart", "scale_out")),))
    about = build_incident_header(replace(data, live=replace(live, policy=policy)), datetime.now(UTC)).about
    assert (about.actions, about.irreversible) == (("restart",), ("restart",))


def test_an_order_takes_the_fields_of_its_own_action_only():
    form = {"plan": "", "action": "scale_out", "target": "shop", "reason": "load", "argument:rollback:reference": "v2"}
    assert read_order_form({**form, "argument:scale_out:factor": "3"}).arguments == {"factor": 3.0}
    with pytest.raises(ValueError, match="Factor must be a number"):
        read_order_form({**form, "argument:scale_out:factor": "many"})
