"""When visitors lose the log lines, and how an admin hears that anybody can read incidents."""

import re

import pytest

from incident_commander.core.access.open_reading import check_visitor_access, warn_of_open_reading
from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.privacy.log_access import limit_logs_to
from incident_commander.core.settings import Settings
from incident_commander.core.store.manual_changes import record_manual_change
from incident_commander.incidents.stage_context import load_record
from tests.running import REPOSITORY
from tests.web.ui import story

from ..store.databases import incident
from .team import team_in

QUOTING = Diagnosis(verdict="inconclusive", headline='cart logged "disk is full" at 10:00 UTC').model_dump(mode="json")


@pytest.mark.parametrize(
    ("settings", "is_hidden"),
    [
        ({}, False),
        ({"public_url": "http://127.0.0.1:8000"}, False),
        ({"public_url": "https://ic.example.com"}, True),
        ({"host": "0.0.0.0"}, True),
        ({"host": "0.0.0.0", "anonymous": "viewer"}, False),
    ],
)
async def test_log_lines_are_hidden_from_visitors_exactly_if_there_is_a_warning(tmp_path, settings, is_hidden):
    async with team_in(tmp_path, **settings) as team:
        at = f"/api/incidents/{await team.incident('cart')}"
        async with team.commander.database.write() as unit:
            await record_manual_change(unit, at.rpartition("/")[2], "diagnosis.made", "diagnosis", QUOTING)
        assert ("disk is full" not in (await team.visitor().get(at)).raise_for_status().text) == is_hidden
        assert "disk is full" in (await team.operator.get(at)).text
        assert bool(warn_of_open_reading(team.commander.settings)) == is_hidden


def test_the_warning_says_how_to_require_a_sign_in():
    row = check_visitor_access(Settings(public_url="https://ic.example.com"))
    assert row.state == "degraded"
    assert re.search("anybody .* at ic.example.com can read incidents.* set IC_ANONYMOUS=none", row.detail)


async def test_a_practice_incident_keeps_its_log_lines(tmp_path):
    async with team_in(tmp_path, host="0.0.0.0") as team:
        async with team.commander.database.write() as unit:
            await unit.incidents.add(incident("inc-1", practice_run="run-1"))
            await record_manual_change(unit, "inc-1", "diagnosis.made", "diagnosis", QUOTING)
        assert "disk is full" in (await team.visitor().get("/api/incidents/inc-1/timeline")).text


async def test_a_plan_that_quotes_a_log_keeps_its_digest_but_is_hidden_in_the_timeline(tmp_path):
    plan = story.RAISE_POOL.updated({"rationale": QUOTING["headline"]})
    async with team_in(tmp_path, host="0.0.0.0") as team:
        key, database = await team.incident("cart"), team.commander.database
        async with database.write() as unit:
            await record_manual_change(unit, key, "plans.proposed", "resolution", {"plans": [story.json(plan)]})
        with limit_logs_to(()):
            assert [shown.digest for shown in (await load_record(database, key)).plans] == [plan.digest]
        assert 'cart logged \\"[hidden]' in (await team.visitor().get(f"/api/incidents/{key}/timeline")).text


async def test_a_token_reads_the_log_lines_of_its_owners_services_only_with_the_scope_to_read(tmp_path):
    async with team_in(tmp_path, host="0.0.0.0") as team:
        key, owner = await team.incident("cart"), await team.member("responder:cart")
        async with team.commander.database.write() as unit:
            await record_manual_change(unit, key, "diagnosis.made", "diagnosis", QUOTING)
        for scope in ("read", "respond"):
            token = (await owner.post("/api/account/tokens", json={"label": "a", "scopes": [scope]})).json()["token"]
            answer = await team.visitor(Authorization=f"Bearer {token}").get(f"/api/incidents/{key}")
            assert ("disk is full" in answer.raise_for_status().text) == (scope == "read")


def test_each_way_to_install_requires_a_sign_in_in_a_file_that_an_upgrade_does_not_replace():
    sections = re.split(r"\n#+ ", (REPOSITORY / "docs/running/install.md").read_text())
    recipes = [section for section in sections if "```" in section]
    assert len(recipes) == 5
    assert all("IC_ANONYMOUS=none" in recipe for recipe in recipes)
    for path in (REPOSITORY / "packaging").rglob("*"):
        assert not (path.is_file() and re.search(r"(?m)^[^#\n]*IC_ANONYMOUS", path.read_text())), path
