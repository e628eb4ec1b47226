"""What visitors may read without signing in. tests/e2e/test_visitor.py searches everything for leaks."""

from datetime import UTC, datetime

import pytest

from incident_commander.core.access.visitors import check_visitor_access
from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.llm.requests import AiAnswers, Knowledge, Passage, SeverityOpinion
from incident_commander.core.privacy.log_access import limit_logs_to
from incident_commander.core.settings import Settings
from incident_commander.core.store.manual_changes import record_manual_change
from incident_commander.incidents.stage_context import load_record
from incident_commander.web.views.limited import redact_events
from tests.web.ui import story

from ..store.databases import incident
from .team import team_in

DEFAULT = Settings.model_fields["anonymous"].default
QUOTING = Diagnosis(verdict="inconclusive", headline='cart logged "disk is full" at 10:00 UTC').model_dump(mode="json")


@pytest.mark.parametrize(
    ("settings", "status"),
    [
        ({"anonymous": DEFAULT}, 401),
        ({"anonymous": DEFAULT, "host": "0.0.0.0"}, 401),
        ({"anonymous": "public"}, 401),
        ({"anonymous": "none"}, 401),
        ({"anonymous": "viewer", "host": "0.0.0.0"}, 200),
    ],
)
async def test_a_visitor_reads_a_real_incident_only_if_an_admin_chose_that(tmp_path, settings, status):
    async with team_in(tmp_path, **settings) as team:
        at = f"/api/incidents/{await team.incident('cart')}"
        async with team.commander.database.write() as unit:
            await record_manual_change(unit, at.rpartition("/")[2], "diagnosis.made", "diagnosis", QUOTING)
        for path in (at, f"{at}/timeline", "/api/incidents", "/api/on-call", "/metrics"):
            assert (await team.visitor().get(path)).status_code == status, path
        assert ("disk is full" in (await team.visitor().get(at)).text) == (status == 200)
        assert (await team.visitor().get("/health")).status_code == 200
        assert check_visitor_access(team.commander.settings).state == "ok"


async def start_demo(team, client, **options):
    """Start a demo run, give it an incident that quotes a log and has a note, and return their addresses."""
    run = (await client.post("/api/incidents/demo", json=options)).raise_for_status().json()["run_id"]
    key = f"inc-{run[4:]}"
    async with team.commander.database.write() as unit:
        await unit.incidents.add(incident(key, practice_run=run, clock="simulated"))
        await record_manual_change(unit, key, "diagnosis.made", "diagnosis", QUOTING, simulated_at=datetime.now(UTC))
    (await team.operator.post(f"/api/incidents/{key}/notes", json={"text": "call Ana"})).raise_for_status()
    return f"/api/incidents/{key}/timeline", f"/api/practice/{run}", f"/api/incidents?practice_run={run}"


async def test_a_visitor_watches_a_visitors_demo_without_its_notes_but_not_the_teams_rehearsal(tmp_path, processes):
    async with team_in(tmp_path, anonymous=DEFAULT) as team:
        visitor = team.visitor()
        timeline, report, listed = await start_demo(team, visitor, scenario="memory_leak", seed=3)
        shown = (await visitor.get(timeline)).raise_for_status().text
        assert ("disk is full" in shown, "call Ana" in shown) == (True, False)
        assert "call Ana" in (await team.operator.get(timeline)).text
        assert (await visitor.get(report)).status_code == 202
        for search in ("", "&q=Ana", "&q=Ben"):  # A search would tell what the note says.
            assert (await visitor.get(listed + search)).json()["total"] == 1

        for path in await start_demo(team, team.operator, scenario="memory_leak", seed=3):
            assert (await visitor.get(path)).status_code == 401


@pytest.mark.parametrize("options", [{"approver": "person"}, {"external_alerting": True, "pace": 10}])
async def test_a_visitor_cannot_start_a_demo_that_involves_the_team(tmp_path, options):
    async with team_in(tmp_path, anonymous=DEFAULT) as team:
        assert (await team.visitor().post("/api/incidents/demo", json=options)).status_code == 401


def test_a_visitor_sees_nothing_that_ai_services_found_in_the_teams_documents_for_a_demo():
    found = Knowledge(text="Call Ana", passages=(Passage(title="Ana's outage", text="Ana restarted it", where="Ana"),))
    answers = AiAnswers(
        severity=SeverityOpinion(severity="high"), knowledge=found, guidance=found, similar=found.passages,
        remembered="Ana's memory", trouble="Ana's role was refused",
    )  # fmt: skip
    event = story.events(("counsel.given", "response", answers.model_dump(mode="json"), 0))[0]
    (shown,) = redact_events([event.updated({"clock": "simulated"})], ())
    assert "Ana" not in shown.model_dump_json()
    assert shown.payload["severity"] == {"severity": "high"}


async def test_a_plan_that_quotes_a_log_keeps_its_digest_but_is_hidden_in_the_timeline(tmp_path):
    plan = story.RAISE_POOL.updated({"rationale": QUOTING["headline"]})
    async with team_in(tmp_path, anonymous=DEFAULT) as team:
        key, database = await team.incident("cart"), team.commander.database
        async with database.write() as unit:
            await record_manual_change(unit, key, "plans.proposed", "resolution", {"plans": [story.json(plan)]})
        await team.operator.post(f"/api/incidents/{key}/edit", json={"public": True})
        with limit_logs_to(()):
            assert [shown.digest for shown in (await load_record(database, key)).plans] == [plan.digest]
        assert 'cart logged \\"[hidden]' in (await team.visitor().get(f"/api/incidents/{key}/timeline")).text


async def test_a_token_reads_the_log_lines_of_its_owners_services_only_with_the_scope_to_read(tmp_path):
    async with team_in(tmp_path, anonymous=DEFAULT) as team:
        key, owner = await team.incident("cart"), await team.member("responder:cart")
        async with team.commander.database.write() as unit:
            await record_manual_change(unit, key, "diagnosis.made", "diagnosis", QUOTING)
        for scope in ("read", "respond"):
            token = (await owner.post("/api/account/tokens", json={"label": "a", "scopes": [scope]})).json()["token"]
            answer = await team.visitor(Authorization=f"Bearer {token}").get(f"/api/incidents/{key}")
            assert ("disk is full" in answer.text) == (scope == "read")
