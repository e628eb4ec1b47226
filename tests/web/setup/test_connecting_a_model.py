"""An admin tests, connects, replaces and disconnects a language model while the server runs."""

import json
from pathlib import Path
from unittest.mock import AsyncMock, Mock

import pytest
from typer.testing import CliRunner

from incident_commander.core.entries import NotSaved
from incident_commander.core.settings import Settings
from incident_commander.server.cli import build_command_line
from incident_commander.server.composition import build_commander
from incident_commander.web.setup import model_terms as terms
from incident_commander.web.setup.model_entry import ModelForm, validate_model_entry
from incident_commander.web.setup.saved import SAVED_MODEL, SAVED_TEXT_IN_MESSAGES, SavedModel, load_saved
from incident_commander.web.views.setup.checklist import build_setup_view
from tests.core.access.team import team_in
from tests.llm.endpoints import turn
from tests.llm.model_server import MODEL, HttpError, model_server
from tests.llm.scripted import answer, reading_the_changes, undecided

pytestmark = pytest.mark.usefixtures("long_computation")

KEY = "saved-key-123456"


def keys_sent(server):
    return {each.headers.get("authorization") for each in server.requests}


async def test_a_model_is_tested_used_by_every_worker_and_disconnected_without_a_restart(tmp_path):
    (tmp_path / "errors.md").write_text("# HighErrorRate of orders\n\nOur private runbook.\n")
    report = AsyncMock()
    with model_server(reading_the_changes()) as server:
        async with team_in(tmp_path / "data", runbooks_dir=tmp_path) as team:
            commander, operations = team.commander, team.commander.operations
            other_worker = build_commander(commander.settings)
            assert (await build_setup_view(operations)).ai.state == "todo"

            result = await operations.setup.connect_model(
                "Ada", ModelForm("openai", server.url, MODEL, KEY), True, report
            )
            await other_worker.database.open()
            await other_worker.sources.reload()
            await other_worker.database.close()
            other_text = other_worker.notifications.message_text
            view, usage = await build_setup_view(operations), await operations.usage.report()
            assert (other_worker.model.services.endpoint.endpoint.model, other_text.may_quote_model) == (MODEL, True)
            assert None not in (operations.conversations.model, commander.stages.models.investigations)
            assert [row.result for row in await operations.health() if row.name == "models"] == ["ok"]

            services, requests = commander.model.services, len(server.requests)
            await operations.setup.changes.disconnect_model("Ada")
            await commander.sources.reload()
            assert "disconnected" in (await turn(services)).fell_back
            assert (operations.conversations.model, commander.stages.models.investigations) == (None, None)
            async with commander.database.read() as unit:
                changes = await unit.ledger.recent("settings.changed", 10)

    assert result.startswith("scripted got it right: the cause was a bad deployment of orders. The test took")
    assert f"1 tool call and {usage.day_tokens.used:,} tokens. The model's price is not known," in result
    assert any("It called read_changes" in call.args[0] for call in report.call_args_list)
    assert (len(server.requests), keys_sent(server)) == (requests, {f"Bearer {KEY}"})
    assert ("orders 2.0" in server.sent[0].text, "private runbook" in str(server.sent)) == (False, False)
    assert (view.ai.state, view.model.openai.has_key, view.model.text_answer) == ("done", True, "yes")
    assert KEY not in f"{view}{changes}{commander.model.saved}"
    assert all(KEY.encode() not in each.read_bytes() for each in (tmp_path / "data").glob("*.db*"))


async def test_a_wrong_answer_is_saved_with_a_warning_and_a_refused_second_turn_is_not(tmp_path):
    def refusing_tool_results(request):
        if any(each["role"] == "tool" for each in request.body["messages"]):
            raise HttpError(402, "Payment required")

    async def connect(script):
        server.script = script
        return await setup.connect_model("Ada", ModelForm("openai", server.url, MODEL), False, AsyncMock())

    guess = answer("cause", "HighErrorRate of orders fires", component="orders", kind="bad_deploy")
    with model_server(undecided, check=refusing_tool_results) as server:
        async with team_in(tmp_path) as team:
            setup = team.commander.operations.setup
            with pytest.raises(NotSaved, match=r"The model was not saved\. The account has no credit left"):
                await connect(reading_the_changes())
            assert setup.model.services is None
            server.check = lambda request: None
            assert "It called no tool" in await connect(lambda sent: guess)
            assert "got it wrong. It blamed orders (memory leak)" in await connect(reading_the_changes("memory_leak"))
            assert setup.model.services is not None


async def test_a_key_is_sent_only_to_its_own_url(tmp_path):
    with model_server(lambda sent: undecided()) as first, model_server(lambda sent: undecided()) as second:
        async with team_in(tmp_path, ai_api_key="key-from-the-environment") as team:
            for server, key in ((first, KEY), (first, ""), (second, "")):
                form = ModelForm("openai", f"{server.url}/", MODEL, key)
                await team.commander.operations.setup.connect_model("Ada", form, None, AsyncMock())
            await turn(team.commander.model.services)
    assert (keys_sent(first), keys_sent(second)) == ({f"Bearer {KEY}"}, {None})


def test_a_key_is_not_kept_for_another_provider_and_a_query_is_kept_apart_from_the_url():
    before = validate_model_entry(ModelForm("openai", "http://gpu/api?code=s3cret", "m", KEY), None, Settings())
    assert (before.url, "s3cret" in repr(before)) == ("http://gpu/api", False)
    again = validate_model_entry(ModelForm("openai", before.url, "other"), before, Settings())
    assert (again.key, again.apply_to(Settings()).ai_base_url) == (KEY, "http://gpu/api?code=s3cret")
    assert validate_model_entry(ModelForm("anthropic", before.url), before, Settings()).key == ""


@pytest.mark.parametrize(
    ("form", "message"),
    [
        (ModelForm("gemini"), "Choose one of these providers"),
        (ModelForm("anthropic"), "api.anthropic.com needs an API key. Set the key .on the Setup page"),
        (ModelForm("openai", "http://ada:s3cret@gpu/v1", "m"), "without a user name or a password"),
        (ModelForm("openai", "http://gpu/v1"), "Enter the name that the server uses"),
        (ModelForm("openai", "http://gpu/v1", "m", "s3cret key"), "contains a space"),
        (ModelForm("aws", region="Ireland"), "Enter an AWS region"),
        (ModelForm("aws", region="us-east-1"), "set by IC_AI_REGION"),
    ],
)
def test_a_mistake_in_the_form_says_what_to_enter(form, message):
    with pytest.raises(NotSaved, match=message) as refused:
        validate_model_entry(form, None, Settings(ai_region="eu-west-1"))
    assert "s3cret" not in str(refused.value)


async def test_the_environment_takes_precedence_even_if_it_says_off(tmp_path):
    form = ModelForm("openai", "http://gpu/v1", MODEL)
    async with team_in(tmp_path) as team:
        assert SAVED_TEXT_IN_MESSAGES.find(await load_saved(team.commander.database, Settings())) is None
        await team.commander.operations.setup.changes.connect_model("Ada", form, True, None)
        saved = await load_saved(team.commander.database, Settings(ai="off", ai_text_in_messages=False))
    assert (SAVED_MODEL.find(saved), SAVED_TEXT_IN_MESSAGES.find(saved)) == (None, None)
    async with team_in(tmp_path / "locked", ai="off") as team:
        assert (await build_setup_view(team.commander.operations)).model.is_locked
        with pytest.raises(NotSaved, match="set by IC_AI"):
            await team.commander.operations.setup.changes.connect_model("Ada", form, None, None)


async def test_a_missing_package_is_explained_and_does_not_stop_a_worker(tmp_path, monkeypatch):
    monkeypatch.setattr("incident_commander.llm.endpoints.endpoint.find_spec", lambda name: None)
    async with team_in(tmp_path) as team:
        async with team.commander.database.write() as unit:
            await SAVED_MODEL.write(team.commander.database, unit, SavedModel("openai", "http://gpu/v1", MODEL))
        await team.commander.sources.reload()
        view = await build_setup_view(team.commander.operations)
    assert view.ai.state == "problem"
    assert all("scripts/setup server ai" in each for each in (view.ai.status, view.model.aws.missing))


async def test_saving_bedrock_switches_its_services_on(tmp_path):
    async with team_in(tmp_path) as team:
        commander = team.commander
        await commander.operations.setup.changes.connect_model("Ada", ModelForm("aws", region="eu-west-1"), None, None)
        await commander.sources.reload()
        view = await build_setup_view(commander.operations)
        commander.model.close()
    assert commander.stages.advisor is not None
    assert "4 of 8 AWS AI services" in view.ai.status
    assert view.model.price.startswith("At the list price of eu.anthropic.claude-sonnet")


def test_the_cost_of_an_incident_comes_from_the_benchmark_and_the_price_list():
    benchmarks = (Path(__file__).parents[3] / "docs/development/benchmarks.md").read_text()
    assert all(f"{tokens:,}" in benchmarks for tokens in (terms.MEDIAN_TOKENS, terms.MAX_TOKENS_USED))
    assert f"output was {terms.MEDIAN_OUTPUT_TOKENS} tokens" in benchmarks
    assert "the median investigation costs $0.07" in terms.describe_default_price("anthropic", Settings())
    assert "is not known" in terms.price_text("gpt-4o", "http://gpu/v1")


def test_init_connects_a_model_that_doctor_then_uses(tmp_path, monkeypatch):
    def run(*words, typed=""):
        return CliRunner().invoke(build_command_line([words[0]]), words, input=typed)

    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("IC_DATA_DIR", raising=False)
    monkeypatch.setattr("incident_commander.server.cli.init_model.is_interactive", lambda: True)
    with model_server(reading_the_changes()) as server:
        done = run("init", typed="\n".join(("", "openai", server.url, MODEL, KEY, "y", "", "")))
        tested = run("doctor", "--test-model", "--json")
        again = run("init", "--no-model-text")
    listed = run("settings").stdout
    assert ("IC_AI = openai (saved in the database)" in listed, KEY in listed) == (True, False)
    assert (done.exit_code, KEY in done.output) == (0, False)
    assert all(each in done.stdout for each in (terms.WHAT_IS_SENT, terms.TEXT_QUESTION, "scripted got it right"))
    assert [each["result"] for each in json.loads(tested.stdout)["checks"]] == ["ok"]
    assert ("do not contain the model's own text" in again.stdout, keys_sent(server)) == (True, {f"Bearer {KEY}"})


@pytest.mark.parametrize("is_key_right", [True, False])
def test_init_with_only_a_models_options_does_nothing_else(tmp_path, monkeypatch, is_key_right):
    def check(request):
        if not is_key_right:
            raise HttpError(401, "invalid key")

    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("IC_DATA_DIR", raising=False)
    with model_server(reading_the_changes(), check=check) as server:
        words = ["init", "--model-provider", "openai", "--model-url", server.url, "--model", MODEL, "--model-key", KEY]
        done = CliRunner().invoke(build_command_line(["init"]), words)
    assert (done.exit_code, list(tmp_path.glob("*.toml"))) == (0 if is_key_right else 1, [])
    assert "alertmanager" not in done.output.lower()
    terms_shown = [each in done.stdout for each in (terms.WHAT_IS_SENT, "The budgets are", f"The price of {MODEL}")]
    assert terms_shown == [is_key_right] * 3
    assert ("The model was not saved" in done.stderr) != is_key_right


def test_record_scenarios_uses_the_saved_model(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("IC_DATA_DIR", raising=False)
    runs = Mock()
    monkeypatch.setattr("incident_commander.server.cli.demo.recordings.DemoRuns", runs)
    monkeypatch.setattr("incident_commander.server.cli.demo.recordings._record_all", AsyncMock(return_value=[]))
    for words in (
        ["init", "--model-provider", "anthropic", "--model-key", KEY, "--no-test"],
        ["record-scenarios", "--with", "model"],
    ):
        assert CliRunner().invoke(build_command_line(words[:1]), words).exit_code == 0
    variables = runs.call_args.kwargs["services"]
    assert (variables["IC_AI"], variables["IC_AI_API_KEY"]) == ("anthropic", KEY)
