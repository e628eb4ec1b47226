"""An installation with a model outside AWS: what doctor, the Setup page, the health and the usage say about it."""

from unittest.mock import AsyncMock

from incident_commander.core.llm.requests import Asked
from incident_commander.core.settings import Settings
from incident_commander.llm.chat import ANSWER, ToolUse
from incident_commander.llm.costs.usage_ledger import UsageLedger
from incident_commander.server.cli.checks.ai import check_ai_configuration
from incident_commander.server.cli.checks.iam import print_policy
from incident_commander.web.views.ai import AiState, build_ai_view
from incident_commander.web.views.dashboard.tiles import AiWork, build_ai_tiles
from incident_commander.web.views.setup.checklist import build_setup_view
from tests.core.access.team import team_in
from tests.llm.endpoints import turn
from tests.llm.model_server import HttpError, model_server
from tests.llm.scripted import reading_the_changes

READY = ToolUse(name=ANSWER, input={"ready": True})
KEY = "own-key-123456"


async def test_the_model_is_untested_until_it_answers_and_never_appears_as_aws(tmp_path):
    async def health():
        return next(row for row in await operations.health() if row.name == "models")

    def refusing(sent):
        raise HttpError(401, f"Incorrect API key provided: {KEY}")

    with model_server(lambda sent: READY) as server:
        async with team_in(tmp_path, **server.settings, ai_api_key=KEY) as team:
            operations, database = team.commander.operations, team.commander.database
            assert ((await health()).result, (await build_setup_view(operations)).ai.state) == ("untested", "todo")
            server.script = reading_the_changes()
            assert (await operations.setup.test_model(AsyncMock())).state == "ok"
            tested = sum(each.input_tokens + each.output_tokens for each in await UsageLedger(database).latest(10))
            assert ((await health()).result, (await build_setup_view(operations)).ai.state) == ("ok", "done")

            server.script = lambda sent: READY
            (call,) = (await turn(team.commander.model.services)).used
            usage, reported = await operations.usage.report(), (await team.operator.get("/api/usage")).json()
            tile = build_ai_tiles(AiWork(operations.ai_services, (), usage, ()))[-1]
            page = build_ai_view(AiState(operations.ai_services, (), usage))

            server.script = refusing
            await turn(team.commander.model.services)
            failing = await health()

    tokens = tested + call.input_tokens + call.output_tokens
    assert reported["day_tokens"] == {"limit": 2_000_000, "used": tokens}
    assert [row["service"] for row in reported["figures"]["worlds"][0]["calls"]] == ["OpenAI-compatible"]
    assert (tile.name, tile.source, tile.value) == ("bedrock", "Endpoint", f"{tokens:,} tokens today")
    assert [row.name for row in page.services if row.state == "ok"] == ["OpenAI-compatible"]
    assert ([row.model for row in page.worlds[0].models], page.models_how) == (["scripted"], "")
    assert (failing.state, "Check IC_AI_API_KEY." in failing.detail, KEY in failing.detail) == ("degraded", True, False)


async def test_runbooks_are_searched_locally_even_if_aws_services_are_set(tmp_path):
    (tmp_path / "disk.md").write_text("# Full disk\n\nDelete the old snapshots of the volume.\n")
    aws = {"knowledge_base_id": "ABCDEFGHIJ", "ai_guardrail": "abc:1"}
    with model_server(lambda sent: READY) as server:
        async with team_in(tmp_path / "data", **server.settings, **aws, runbooks_dir=tmp_path) as team:
            services = team.commander.model.services
            found = await services.retriever.retrieve(Asked("diagnosis"), "full disk snapshots", 1)
            checked = await services.guard.check(Asked("diagnosis"), "The disk is full.", "input")
            assert team.commander.model.end_of_life is None
    assert "old snapshots" in found.value[0].text
    assert [each.service for each in (*found.used, *checked.used)] == [None, None]


def test_doctor_asks_the_model_once_and_wants_no_permission_for_bedrock(tmp_path, capsys):
    with model_server(lambda sent: READY) as server:
        settings = Settings(**server.settings, data_dir=tmp_path, aws_regions=["eu-west-1"])
        assert [(row.name, row.result) for row in check_ai_configuration(settings)] == [("models", "ok")]
    assert len(server.requests) == 1
    print_policy(settings, "")
    policy = capsys.readouterr().out
    assert ("cloudwatch:" in policy, "bedrock" in policy) == (True, False)
