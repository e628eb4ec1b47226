"""Setting up an account: a plan that makes nothing, then each thing once, and what an account may not have is told."""

import json
import os
import subprocess
from collections.abc import Sequence
from datetime import timedelta
from pathlib import Path

import pytest

from incident_commander.core.aws.sdk import Aws
from incident_commander.core.settings import Settings
from incident_commander.llm.models import load_models
from incident_commander.llm.setup import KnowledgeArticle, SetupPart, SetupStep, load_wanted, run_setup_steps
from incident_commander.llm.setup.agent import DiagnosisAgent
from incident_commander.llm.setup.guardrail import GuardrailSetup
from incident_commander.llm.setup.knowledge_source import KnowledgeSource
from incident_commander.llm.setup.memory import MemorySetup
from incident_commander.llm.setup.q_business import Application
from tests.core.store.databases import NOON, Home, incident, opened, url_of
from tests.server.cli.test_mistakes import run

from ..client import REGION, client_of
from ..control import BASE, BUCKET, Control
from ..front import Front, Trouble
from ..knowledge_bases import describe_connector
from ..protocol import Refusal
from ..services import Services

pytestmark = pytest.mark.loopback
ROLE = "arn:aws:iam::123456789012:role/agent"
ARTICLES = (KnowledgeArticle("inc-1.md", "# One\n"), KnowledgeArticle("inc-2.md", "# Two\n"))
CHANGES = ("Create", "Prepare", "Start", "Put", "Delete", "Update")
WANTED, MODELS = load_wanted(), load_models()


async def at_once() -> None:
    """No pause between two looks."""


@pytest.fixture
def control(front: Front) -> Control:
    """An account with nothing in it but a knowledge base whose source is an empty bucket."""
    storage = client_of("s3", front.moto)
    if not storage.list_buckets().get("Buckets"):
        storage.create_bucket(Bucket=BUCKET, CreateBucketConfiguration={"LocationConstraint": REGION})
    for key in keys(front):
        storage.delete_object(Bucket=BUCKET, Key=key)
    Services(front)
    return Control(front)


def keys(front: Front) -> list[str]:
    listed: dict[str, object] = {**client_of("s3", front.moto).list_objects_v2(Bucket=BUCKET)}
    found = listed.get("Contents", [])
    assert isinstance(found, list)
    return [each["Key"] for each in found]


def parts(
    aws: Aws, *, base: str = BASE, role: str = ROLE, articles: Sequence[KnowledgeArticle] = ARTICLES
) -> list[SetupPart]:
    return [
        GuardrailSetup(aws, WANTED, at_once),
        MemorySetup(aws, WANTED, at_once),
        KnowledgeSource(aws, WANTED, base, articles),
        DiagnosisAgent(aws, WANTED, MODELS, role, at_once),
    ]


def changes(front: Front) -> list[str]:
    return [call for call in front.calls if call.partition(":")[2].startswith(CHANGES)]


def by_part(steps: Sequence[SetupStep]) -> dict[str, SetupStep]:
    return {step.part: step for step in steps}


async def test_a_plan_says_what_would_be_made_and_makes_nothing(control: Control, aws: Aws, front: Front) -> None:
    steps = await run_setup_steps(parts(aws), apply=False)
    assert {step.state for step in steps} == {"missing"}
    told = by_part(steps)["knowledge"].detail
    assert "2 document(s) to add to s3://knowledge-of-the-shop/docs/incident-commander/" in told
    assert changes(front) == []


async def test_everything_is_made_once_and_a_second_run_makes_nothing_new(
    control: Control, aws: Aws, front: Front
) -> None:
    control.slowly = 2
    made = await run_setup_steps(parts(aws), apply=True)
    assert {step.state for step in made} == {"made"}
    first = changes(front)
    assert first == [
        "bedrock:CreateGuardrail", "bedrock:CreateGuardrailVersion", "bedrock-agentcore-control:CreateMemory",
        "s3:PutObject", "s3:PutObject", "bedrock-agent:StartIngestionJob", "bedrock-agent:CreateAgent",
        "bedrock-agent:PrepareAgent", "bedrock-agent:CreateAgentAlias",
    ]  # fmt: skip
    again = await run_setup_steps(parts(aws), apply=True)
    assert {step.state for step in again} == {"there"}
    assert changes(front) == first
    assert [step.settings for step in again] == [step.settings for step in made]


async def test_the_bucket_of_a_managed_knowledge_base_gets_the_documents(
    control: Control, aws: Aws, front: Front
) -> None:
    place = {"connectionConfiguration": {"bucketName": BUCKET}, "filterConfiguration": {"inclusionPrefixes": ["wiki/"]}}
    control.source = describe_connector({"type": "S3", "version": "1", **place})
    runbooks = [KnowledgeArticle(f"runbooks/{name}.md", name) for name in ("disk", "pool")]
    for documents in (runbooks, runbooks[:1], []):
        await run_setup_steps([KnowledgeSource(aws, WANTED, BASE, documents)], apply=True)
    assert (keys(front), len(control.jobs)) == (["wiki/incident-commander/runbooks/disk.md"], 2)


async def test_the_settings_that_are_printed_are_taken(
    control: Control, aws: Aws, monkeypatch: pytest.MonkeyPatch
) -> None:
    for step in await run_setup_steps(parts(aws), apply=True):
        for name, value in step.settings.items():
            monkeypatch.setenv(name, value)
    settings = Settings(_env_file=None)
    assert (settings.ai_guardrail, settings.knowledge_base_id) == ("gr0000000000:1", BASE)
    assert (settings.agentcore_memory_id, settings.agentcore_namespace) == (
        "incident_commander-AbCdEf0000",
        Settings.model_fields["agentcore_namespace"].default,
    )
    assert (settings.diagnosis_agent_id, settings.diagnosis_agent_alias) == ("AGENT00000", "ALIAS00000")


async def test_the_guardrail_checks_attacks_personal_data_and_grounding(control: Control, aws: Aws) -> None:
    await run_setup_steps([GuardrailSetup(aws, WANTED, at_once)], apply=True)
    (asked,) = control.of("guardrails asked")
    assert asked["contentPolicyConfig"] == {
        "filtersConfig": [{"type": "PROMPT_ATTACK", "inputStrength": "HIGH", "outputStrength": "NONE"}]
    }
    assert asked["contextualGroundingPolicyConfig"] == {"filtersConfig": [{"type": "GROUNDING", "threshold": 0.7}]}
    assert "ANONYMIZE" in json.dumps(asked["sensitiveInformationPolicyConfig"])


async def test_the_memory_keeps_what_it_extracts_where_it_is_looked_for(control: Control, aws: Aws) -> None:
    (step,) = await run_setup_steps([MemorySetup(aws, WANTED)], apply=True)
    (asked,) = control.of("memories asked")
    assert step.settings["IC_AGENTCORE_NAMESPACE"] in json.dumps(asked["memoryStrategies"])


async def test_the_agent_remembers_summaries_and_is_prepared(control: Control, aws: Aws) -> None:
    await run_setup_steps([DiagnosisAgent(aws, WANTED, MODELS, ROLE, at_once)], apply=True)
    (agent,) = control.of("agents")
    assert agent["memoryConfiguration"] == {"enabledMemoryTypes": ["SESSION_SUMMARY"], "storageDays": 30}
    assert (agent["agentStatus"], agent["foundationModel"]) == ("PREPARED", "eu.amazon.nova-lite-v1:0")


async def test_what_was_begun_and_broke_off_is_taken_up_where_it_was(control: Control, aws: Aws, front: Front) -> None:
    for call in ("bedrock:CreateGuardrailVersion", "bedrock-agent:CreateAgentAlias"):
        front.trouble(call, "deny")
    first = by_part(await run_setup_steps(parts(aws), apply=True))
    assert [name for name, step in first.items() if step.state == "failed"] == ["guardrail", "agent"]
    again = by_part(await run_setup_steps(parts(aws), apply=True))
    assert {step.state for step in again.values()} == {"made", "there"}
    made = [call.partition(":")[2] for call in front.carried_out if "Create" in call and "s3" not in call]
    assert len(made) == len(set(made)) == 5


async def test_an_article_that_changed_is_uploaded_and_one_that_was_forgotten_goes(
    control: Control, aws: Aws, front: Front
) -> None:
    await run_setup_steps([KnowledgeSource(aws, WANTED, BASE, ARTICLES)], apply=True)
    before = len(changes(front))
    newer = (KnowledgeArticle("inc-1.md", "# One\n"), KnowledgeArticle("inc-3.md", "# Three\n"))
    (step,) = await run_setup_steps([KnowledgeSource(aws, WANTED, BASE, newer, frozenset({"inc-2.md"}))], apply=True)
    assert step.detail.startswith("1 document(s) to add to s3://")
    assert changes(front)[before:] == ["s3:PutObject", "s3:DeleteObject", "bedrock-agent:StartIngestionJob"]
    assert keys(front) == ["docs/incident-commander/inc-1.md", "docs/incident-commander/inc-3.md"]
    same_length = (KnowledgeArticle("inc-1.md", "# Uno\n"),)
    (step,) = await run_setup_steps([KnowledgeSource(aws, WANTED, BASE, same_length)], apply=True)
    assert step.state == "made"


async def test_what_was_uploaded_and_not_taken_in_is_taken_in_by_the_next_run(
    control: Control, aws: Aws, front: Front
) -> None:
    front.trouble("bedrock-agent:StartIngestionJob", "deny")
    source = KnowledgeSource(aws, WANTED, BASE, ARTICLES)
    (first,) = await run_setup_steps([source], apply=True)
    (again,) = await run_setup_steps([source], apply=True)
    assert (first.state, again.state, len(control.jobs)) == ("failed", "made", 1)
    assert front.calls.count("s3:PutObject") == 2


async def test_a_job_under_way_is_told_and_not_failed(control: Control, aws: Aws) -> None:
    source = KnowledgeSource(aws, WANTED, BASE, ARTICLES)
    await run_setup_steps([source], apply=True)
    control.jobs[-1]["status"] = "IN_PROGRESS"
    (step,) = await run_setup_steps(
        [KnowledgeSource(aws, WANTED, BASE, (*ARTICLES, KnowledgeArticle("x.md", "x")))], apply=True
    )
    assert step.state == "made"
    assert "another one is running" in step.detail


@pytest.mark.parametrize(
    ("code", "message"),
    [
        ("AccessDeniedException", "Bedrock Agents is no longer open to new customers."),
        ("ValidationException", "This service is not available to new accounts."),
    ],
)
async def test_what_is_closed_to_new_customers_is_told_and_does_not_fail(
    control: Control, aws: Aws, front: Front, code: str, message: str
) -> None:
    def closed(asked: dict[str, object]) -> dict[str, object]:
        raise Refusal(code, message, 403 if code.startswith("Access") else 400)

    front.serve("bedrock-agent", {"CreateAgent": closed})
    steps = by_part(await run_setup_steps(parts(aws), apply=True))
    assert [name for name, step in steps.items() if step.state == "cannot"] == ["agent"]
    assert message in steps["agent"].detail
    assert {steps[name].state for name in ("guardrail", "memory", "knowledge")} == {"made"}


async def test_what_is_not_for_us_to_make_says_who_does_it(control: Control, aws: Aws) -> None:
    steps = by_part(await run_setup_steps(parts(aws, role=""), apply=True))
    assert steps["agent"].state == "cannot"
    assert "--agent-role" in steps["agent"].detail


async def test_a_source_that_takes_no_uploads_and_an_agent_without_memory_are_left_alone(
    control: Control, aws: Aws, front: Front
) -> None:
    await run_setup_steps(parts(aws), apply=True)
    control.source = describe_connector({"type": "CONFLUENCE", "version": "1"})
    del control.of("agents")[0]["memoryConfiguration"]
    before = changes(front)
    steps = by_part(await run_setup_steps(parts(aws), apply=True))
    assert [name for name, step in steps.items() if step.state == "cannot"] == ["knowledge", "agent"]
    assert changes(front) == before


async def test_what_fails_to_come_up_is_said_and_not_called_made(control: Control, aws: Aws) -> None:
    control.slowly = 1000
    (step,) = await run_setup_steps([GuardrailSetup(aws, WANTED, at_once)], apply=True)
    assert (step.state, step.settings) == ("pending", {})
    assert "is still CREATING" in step.detail


@pytest.mark.parametrize("trouble", ["throttle", "fail", "drop_after"])
async def test_a_call_that_is_sent_again_makes_one_thing(
    control: Control, aws: Aws, front: Front, trouble: Trouble
) -> None:
    for call in ("bedrock:CreateGuardrail", "bedrock-agentcore-control:CreateMemory", "bedrock-agent:CreateAgent"):
        front.trouble(call, trouble)
    steps = await run_setup_steps(parts(aws), apply=True)
    assert {step.state for step in steps} == {"made"}
    assert {len(control.of(kind)) for kind in ("guardrails", "memories", "agents")} == {1}


async def test_a_denied_call_prints_the_statement_that_is_missing(control: Control, aws: Aws, front: Front) -> None:
    front.trouble("bedrock-agentcore-control:CreateMemory", "deny")
    front.trouble("s3:ListObjectsV2", "deny")
    steps = by_part(await run_setup_steps(parts(aws), apply=True))
    missing = {name: step.statement.actions for name, step in steps.items() if step.statement is not None}
    bucket = ("s3:ListBucket", "s3:GetObject", "s3:PutObject", "s3:DeleteObject")
    assert missing == {"memory": ("bedrock-agentcore:CreateMemory",), "knowledge": bucket}
    assert f"arn:aws:s3:::{BUCKET}/docs/incident-commander/*" in str(steps["knowledge"].statement)


def command(folder: Path, front: Front, *arguments: str) -> subprocess.CompletedProcess[str]:
    reach = {name: value for name, value in os.environ.items() if name.startswith("AWS_")}
    return run(folder, "setup", "aws", *arguments, **reach, IC_AI_REGION=REGION, IC_KNOWLEDGE_BASE_ID=BASE)


def test_the_command_shows_a_plan_and_makes_only_what_is_asked_for(
    control: Control, front: Front, tmp_path: Path
) -> None:
    plan = command(tmp_path, front)
    assert (plan.returncode, changes(front)) == (0, [])
    assert "run this again with --apply" in plan.stdout
    done = command(tmp_path, front, "--apply", "--only", "guardrail", "--only", "memory")
    assert done.returncode == 0, done.stderr
    assert "IC_AI_GUARDRAIL=gr0000000000:1\nIC_AGENTCORE_MEMORY_ID=incident_commander-AbCdEf0000" in done.stdout
    assert done.stdout.index("Plan:") < done.stdout.index("Created:")
    assert {call for call in changes(front) if "Create" in call} == {
        "bedrock:CreateGuardrail", "bedrock:CreateGuardrailVersion", "bedrock-agentcore-control:CreateMemory",
    }  # fmt: skip


def test_the_q_business_index_is_created_only_if_it_is_named_and_its_bill_is_stated(
    control: Control, front: Front, tmp_path: Path
) -> None:
    warning = "is billed by the hour even while it is empty"
    assert "q-business" not in command(tmp_path, front).stdout
    planned = command(tmp_path, front, "--only", "q-business")
    assert (warning in " ".join(planned.stdout.split()), changes(front)) == (True, [])
    done = command(tmp_path, front, "--apply", "--only", "q-business")
    assert done.returncode == 0, done.stdout
    assert warning in " ".join(done.stdout.split())
    assert "IC_Q_BUSINESS_APP_ID=a1b2c3d4-" in done.stdout
    assert changes(front) == ["qbusiness:CreateApplication", "qbusiness:CreateIndex", "qbusiness:CreateRetriever"]


async def test_a_q_business_application_is_completed_after_an_interruption(
    control: Control, aws: Aws, front: Front
) -> None:
    front.trouble("qbusiness:CreateIndex", "deny")
    states = [(await run_setup_steps([Application(aws, WANTED, at_once)], apply=True))[0].state for _ in range(3)]
    assert states == ["failed", "made", "there"]
    assert [len(control.of(kind)) for kind in ("applications", "indices", "retrievers")] == [1, 1, 1]


async def test_a_q_business_application_that_requires_a_sign_in_is_left_alone(control: Control, aws: Aws) -> None:
    await run_setup_steps([Application(aws, WANTED, at_once)], apply=True)
    control.of("applications")[0]["identityType"] = "AWS_IAM_IDC"
    (step,) = await run_setup_steps([Application(aws, WANTED, at_once)], apply=True)
    assert (step.state, step.settings) == ("cannot", {})


def test_the_command_exits_1_where_something_failed_and_2_for_a_part_that_is_none(
    control: Control, front: Front, tmp_path: Path
) -> None:
    front.trouble("bedrock:ListGuardrails", "deny", times=10)
    assert command(tmp_path, front, "--only", "guardrail").returncode == 1
    wrong = command(tmp_path, front, "--only", "everything")
    assert wrong.returncode == 2
    assert "--only takes guardrail, memory, knowledge, q-business, agent" in wrong.stderr


async def test_the_command_uploads_the_articles_of_ended_incidents_once(
    control: Control, front: Front, tmp_path: Path
) -> None:
    assert run(tmp_path, "migrate").returncode == 0
    home = Home(url_of(tmp_path / ".data" / "incident-commander.db"), tmp_path / ".data" / "keys" / "ledger.pem")
    async with opened(home) as database, database.write() as unit:
        await unit.incidents.add(incident("inc-77", status="closed", ended_at=NOON + timedelta(minutes=9)))
        await unit.incidents.add(incident("inc-78"))
    done = command(tmp_path, front, "--apply", "--only", "knowledge")
    assert done.returncode == 0, done.stderr
    assert keys(front) == ["docs/incident-commander/inc-77.md"]
    again = command(tmp_path, front, "--apply", "--only", "knowledge")
    assert "1 document(s) in s3://" in again.stdout
    assert front.calls.count("s3:PutObject") == len(control.jobs) == 1
