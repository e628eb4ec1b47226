"""Turning on the AI services in one step, on the Setup page and with `setup aws --apply`."""

import json
import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from datetime import timedelta
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from incident_commander.core.entries import NotSaved
from incident_commander.core.llm.requests import Asked
from incident_commander.core.settings import Settings
from incident_commander.llm.models import load_models
from incident_commander.server.composition.commander import Commander
from incident_commander.web.setup.aws_ai import AiSetupResult, AwsAiSetup
from incident_commander.web.setup.knowledge_uploads import check_knowledge_uploads
from incident_commander.web.setup.model_entry import ModelForm
from tests.core.access.team import team_in
from tests.core.store.databases import incident
from tests.forked import ForkedGroup
from tests.running import wait_until
from tests.server.cli.test_mistakes import run

from ..cases import ACCOUNT
from ..client import REGION
from ..front import Front
from ..new_account import NewAccount, open_new_account
from ..protocol import Answer, Refusal
from .test_setup import at_once, changes

pytestmark = pytest.mark.loopback
ONE_OF_EACH = (1, 1, 1, 1, 1, 1)
SECRET = "AKIAIOSFODNN7EXAMPLE"
GUARDRAIL, MEMORY, BASE = "gr0000000000:1", "incident_commander-AbCdEf0000", "MANAGED001"


@pytest.fixture
def account(front: Front) -> NewAccount:
    return open_new_account(front)


@pytest.fixture
def runbooks(tmp_path: Path) -> Path:
    folder = tmp_path / "runbooks"
    folder.mkdir()
    (folder / "disk.md").write_text(f"# Full disk\n\nDelete the old snapshots with the key {SECRET}\n")
    (folder / "empty.md").write_text("\n")
    return folder


@asynccontextmanager
async def on_bedrock(folder: Path, region: str = REGION, **settings: object) -> AsyncIterator[Commander]:
    """A worker of an installation to which an admin has connected Bedrock."""
    async with team_in(folder / "data", **settings) as team:
        commander: Commander = team.commander
        await commander.operations.setup.changes.connect_model("Ada", ModelForm("aws", region=region), None, None)
        await commander.sources.reload()
        try:
            yield commander
        finally:
            commander.model.close()


async def turn_on(commander: Commander) -> AiSetupResult:
    result = await AwsAiSetup(commander.model.settings, commander.database, pause=at_once).apply("Ada", AsyncMock())
    await commander.sources.reload()
    return result


def in_use(commander: Commander) -> tuple[str, ...]:
    settings = commander.model.settings
    return settings.ai_guardrail, settings.agentcore_memory_id, settings.knowledge_base_id


def states(result: AiSetupResult) -> dict[str, str]:
    return {step.part: step.state for step in result.steps}


def allowed(policy: str) -> dict[str, list[str]]:
    return {action: it["Resource"] for it in json.loads(policy)["Statement"] for action in it["Action"]}


async def test_one_step_creates_fills_tests_and_saves_everything_and_can_be_repeated(
    account: NewAccount, tmp_path: Path, runbooks: Path
) -> None:
    account.control.slowly = 2
    async with on_bedrock(tmp_path, runbooks_dir=runbooks) as commander:
        async with commander.database.write() as unit:
            for number in range(11):
                await unit.incidents.add(incident(f"inc-{number}", status="closed", ended_at=commander.database.now()))
        model = commander.model.saved
        plan = await AwsAiSetup(commander.model.settings, commander.database).plan()
        assert (set(states(plan).values()), changes(account.front)) == ({"missing"}, [])

        result = await turn_on(commander)
        assert states(result) == {"guardrail": "made", "memory": "made", "knowledge": "made"}
        tested = {row.name: row.state for row in result.tests}
        names = (f"Guardrails {GUARDRAIL}", f"Agent memory {MEMORY}", f"Knowledge Bases {BASE}")
        assert ([tested[name] for name in names], result.is_complete, result.policy) == (["ok"] * 3, True, "")
        assert (in_use(commander), commander.model.saved) == ((GUARDRAIL, MEMORY, BASE), model)
        assert (len(account.knowledge.names), SECRET in str(account.knowledge.documents)) == (12, False)

        services = commander.model.services
        assert services is not None
        before = account.front.calls.count("bedrock-agent-runtime:Retrieve")
        found = await services.retriever.retrieve(Asked("diagnosis"), "snapshots", 3)
        answered = await services.organisation.ask(Asked("diagnosis"), "old snapshots")
        assert [found.value[0].title, answered.value.passages[0].title] == ["disk.md", "disk.md"]
        assert account.front.calls.count("bedrock-agent-runtime:Retrieve") == before + 3, "only the first is refused"

        assert set(states(await turn_on(commander)).values()) == {"there"}
        assert (account.counts, account.front.calls.count("bedrock-agent:IngestKnowledgeBaseDocuments")) == (
            ONE_OF_EACH,
            2,
        )
        async with commander.database.read() as unit:
            audit = await unit.ledger.recent("settings.changed", 20)
        assert all(word in str(audit) for word in ("Ada", "started the setup", GUARDRAIL, MEMORY, BASE))


async def test_another_worker_follows_without_a_restart_and_turning_off_deletes_nothing(
    account: NewAccount, tmp_path: Path
) -> None:
    async with on_bedrock(tmp_path) as first, team_in(tmp_path / "data") as team:
        second, setup = team.commander, team.commander.operations.setup
        await turn_on(first)
        await second.sources.reload()
        assert in_use(second) == (GUARDRAIL, MEMORY, BASE)
        await second.model.services.guard.check(Asked("diagnosis"), "The disk is full.", "input")
        assert "The disk is full." in str(account.services.requests("ApplyGuardrail")[-1])
        with pytest.raises(NotSaved, match=f"are in {REGION}. Turn them off"):
            await setup.connect_model("Ada", ModelForm("aws", region="us-west-2"), None, AsyncMock())

        await setup.changes.remove_ai_resources("Ada")
        await first.sources.reload()
        assert (in_use(first), first.model.settings.ai, account.counts) == (("", "", ""), "aws", ONE_OF_EACH)
        assert states(await turn_on(first)) == {"guardrail": "there", "memory": "there", "knowledge": "there"}
        assert in_use(first) == (GUARDRAIL, MEMORY, BASE)
        second.model.close()


async def test_the_server_uploads_what_changes_and_leaves_other_documents_alone(
    account: NewAccount, tmp_path: Path, runbooks: Path
) -> None:
    knowledge = account.knowledge
    async with on_bedrock(tmp_path, runbooks_dir=runbooks) as commander:
        upload = commander.operations.setup.upload_knowledge
        await upload()
        assert account.front.calls == []
        (runbooks / "pool.md").write_text("Raise the pool.")
        await turn_on(commander)
        knowledge.documents["wiki/1/runbooks/theirs.md"] = "Not ours."
        (runbooks / "disk.md").write_text("Grow the volume.")
        (runbooks / "pool.md").unlink()
        async with commander.database.write() as unit:
            await unit.incidents.add(
                incident("inc-1", status="closed", ended_at=commander.database.now() - timedelta(hours=1))
            )
        await upload()
        assert knowledge.names == ["inc-1.md", "runbooks/disk.md", "runbooks/theirs.md"]
        assert "Grow the volume." in knowledge.documents.values()

        knowledge.unparsable = "Grow"
        await upload()
        assert "could not process runbooks/disk.md" in await read_upload_problem(commander)


async def read_upload_problem(commander: Commander) -> str:
    rows = [row for row in await commander.operations.health() if row.name == "knowledge base uploads"]
    assert all(row.state == "degraded" for row in rows)
    return " ".join(row.detail for row in rows)


@pytest.mark.parametrize("remedy", ["the next upload", "the setup", "turning off"])
async def test_every_worker_shows_a_failed_upload_until_it_is_remedied(
    account: NewAccount, tmp_path: Path, runbooks: Path, remedy: str
) -> None:
    async with on_bedrock(tmp_path, runbooks_dir=runbooks) as commander:
        await turn_on(commander)
        (runbooks / "pool.md").write_text("Raise the pool.")
        account.front.trouble("bedrock-agent:IngestKnowledgeBaseDocuments", "deny")
        await commander.operations.setup.upload_knowledge()
        problem = await read_upload_problem(commander)
        assert "IngestKnowledgeBaseDocuments" in problem
        assert "doctor --iam" in problem
        async with commander.database.read() as unit:  # This is all that another worker has.
            assert await check_knowledge_uploads(unit, commander.model.settings)

        if remedy == "the next upload":
            await commander.operations.setup.upload_knowledge()
        elif remedy == "the setup":
            await turn_on(commander)
        else:
            await commander.operations.setup.changes.remove_ai_resources("Ada")
            await commander.sources.reload()
        assert await read_upload_problem(commander) == ""


async def test_a_missing_permission_gives_the_whole_policy_and_keeps_what_succeeded(
    account: NewAccount, tmp_path: Path
) -> None:
    account.front.trouble("iam:CreateRole", "deny")
    account.front.trouble("bedrock-runtime:ApplyGuardrail", "deny")
    async with on_bedrock(tmp_path) as commander:
        result = await turn_on(commander)
        assert states(result) == {"guardrail": "failed", "memory": "made", "knowledge": "failed"}
        assert in_use(commander) == ("", MEMORY, ""), "a guardrail that cannot be applied would stop the models"
        policy = allowed(result.policy)
        assert policy["iam:CreateRole"] == [f"arn:aws:iam::{ACCOUNT}:role/incident-commander-knowledge-base"]
        assert policy["bedrock:ApplyGuardrail"] == [f"arn:aws:bedrock:{REGION}:{ACCOUNT}:guardrail/gr0000000000"]

        assert (await turn_on(commander)).is_complete
        assert (in_use(commander), account.counts) == ((GUARDRAIL, MEMORY, BASE), ONE_OF_EACH)
    prefixes = {
        "iam": "iam",
        "bedrock-agentcore": "bedrock-agentcore",
        "bedrock-agentcore-control": "bedrock-agentcore",
    }
    calls = (call.split(":") for call in account.front.calls if not call.endswith(("GetCallerIdentity", "Converse")))
    assert {f"{prefixes.get(service, 'bedrock')}:{operation}" for service, operation in calls} <= set(policy)


async def test_what_is_still_being_created_is_finished_by_the_next_run(
    account: NewAccount, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("incident_commander.llm.setup.parts.MAX_POLLS", 3)
    account.knowledge.slowly = 100
    async with on_bedrock(tmp_path) as commander:
        result = await turn_on(commander)
        assert (states(result)["knowledge"], result.is_complete) == ("pending", False)
        assert "is still CREATING; run this again" in result.steps[-1].detail
        assert in_use(commander) == (GUARDRAIL, MEMORY, "")
        account.knowledge.slowly = 0
        assert ((await turn_on(commander)).is_complete, account.counts) == (True, ONE_OF_EACH)


async def test_a_region_without_managed_knowledge_bases_keeps_the_other_services(
    account: NewAccount, tmp_path: Path
) -> None:
    def refuse(asked: dict[str, object]) -> Answer:
        raise Refusal("ValidationException", "The knowledge base type MANAGED is not supported.")

    account.front.serve("bedrock-agent", {"CreateKnowledgeBase": refuse})
    async with on_bedrock(tmp_path, "eu-north-1") as commander:
        result = await turn_on(commander)
        assert (states(result)["knowledge"], in_use(commander)) == ("cannot", (GUARDRAIL, MEMORY, ""))
        assert "and ap-southeast-2, but not in eu-north-1" in result.steps[-1].detail


async def test_the_resources_and_the_model_that_an_admin_chose_are_kept(account: NewAccount, tmp_path: Path) -> None:
    async with on_bedrock(tmp_path, ai_guardrail="own:7") as commander:
        editor = commander.operations.setup.changes
        await editor.connect_model("Ada", ModelForm("openai", "http://127.0.0.1:9/v1", "own-model"), None, None)
        await commander.sources.reload()
        with pytest.raises(NotSaved, match="Connect Amazon Bedrock first"):
            await commander.operations.setup.turn_on_aws_ai("Ada", AsyncMock())
        settings = commander.model.settings.model_copy(update={"ai_region": REGION})
        result = await AwsAiSetup(settings, commander.database, pause=at_once).apply("Ada", AsyncMock())
        await commander.sources.reload()
        assert (states(result)["model"], commander.model.settings.ai_model) == ("cannot", "own-model")
        assert (in_use(commander), account.control.of("guardrails")) == (("own:7", MEMORY, BASE), [])


async def test_refused_credentials_are_reported_once(account: NewAccount) -> None:
    account.front.trouble("sts:GetCallerIdentity", "expire", times=100)  # botocore tries again
    result = await AwsAiSetup(Settings(ai_region=REGION), None).apply("Ada", AsyncMock())
    assert (states(result), set(account.front.calls)) == ({"credentials": "failed"}, {"sts:GetCallerIdentity"})


def test_the_command_resumes_after_kill_9_and_saves_what_doctor_then_uses(account: NewAccount, tmp_path: Path) -> None:
    account.knowledge.slowly = account.knowledge.role_delay = 0
    reach = {name: value for name, value in os.environ.items() if name.startswith("AWS_")}
    reach["AWS_DEFAULT_REGION"] = REGION
    assert run(tmp_path, "migrate").returncode == 0
    account.front.trouble("bedrock-agent:CreateKnowledgeBase", "stall_after")
    log, env = tmp_path / "log", {"PATH": os.environ["PATH"], "HOME": str(tmp_path), **reach}
    killed = ForkedGroup(["incident_commander", "setup", "aws", "--apply"], log=log, env=env, cwd=tmp_path)
    try:
        wait_until(account.front.stalled.is_set, 120, "the creation of the knowledge base")
    finally:
        killed.kill()
    assert all(told in log.read_text() for told in ("a month for 30 incidents", "missing  model"))

    done = run(tmp_path, "setup", "aws", "--apply", **reach)
    assert (done.returncode, account.counts) == (0, ONE_OF_EACH), done.stdout + done.stderr
    assert (f"ok       Knowledge Bases {BASE}" in done.stdout, "IC_AI=" in done.stdout) == (True, False)
    assert load_models().list_newer_ids(REGION)["claude-sonnet"] in done.stdout
    assert BASE in run(tmp_path, "doctor", "--aws", **reach).stdout
    policy = allowed(run(tmp_path, "doctor", "--iam", **reach).stdout)
    assert policy["bedrock:IngestKnowledgeBaseDocuments"] == [
        f"arn:aws:bedrock:{REGION}:{ACCOUNT}:knowledge-base/{BASE}"
    ]
