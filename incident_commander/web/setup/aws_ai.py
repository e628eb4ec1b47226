"""Turns on the AWS AI services, for the Setup page and for `setup aws`: it creates, tests and saves their resources."""

import asyncio
import contextlib
import logging
from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta

from incident_commander.core.aws.permission import Where
from incident_commander.core.aws.sdk import Aws, AwsCallLimits, AwsError, Denied
from incident_commander.core.base import Value
from incident_commander.core.entries import NotSaved
from incident_commander.core.health import HealthRow
from incident_commander.core.settings import Settings, get_setting_variable
from incident_commander.core.store import Database
from incident_commander.core.store.manual_changes import record_settings_change
from incident_commander.core.texts.messages import format_as_sentence
from incident_commander.incidents.learning.knowledge import build_knowledge_articles, load_runbook_articles
from incident_commander.llm.models import load_models
from incident_commander.llm.permissions import format_setup_policy
from incident_commander.llm.services_check import ServicesCheck, check_ai_services
from incident_commander.llm.setup import KnowledgeArticle, SetupPart, SetupStep, load_wanted, run_setup_steps
from incident_commander.llm.setup.agent import DiagnosisAgent
from incident_commander.llm.setup.direct_upload import DirectUpload
from incident_commander.llm.setup.guardrail import GuardrailSetup
from incident_commander.llm.setup.knowledge_base import KnowledgeBaseSetup
from incident_commander.llm.setup.knowledge_source import KnowledgeSource
from incident_commander.llm.setup.memory import MemorySetup
from incident_commander.llm.setup.parts import Pause, build_setup_step, wait_two_seconds
from incident_commander.llm.setup.q_business import Application

from .changes import SettingsEditor
from .knowledge_uploads import clear_upload_failure, record_upload_failure
from .model_check import Report
from .model_entry import ModelForm
from .model_terms import DEFAULT_AI_PARTS
from .saved import AI_RESOURCE_SETTINGS, SAVED_MODEL, load_saved, switch_to_saved_model

RECENT = timedelta(days=30)
"""How long after its end the server keeps an incident's article up to date. Setting up again uploads all of them."""
_log = logging.getLogger(__name__)
_LIMITS = AwsCallLimits(read_seconds=60)
# If one of these is set, no second resource is created.
_SETTINGS_OF_PARTS = {"guardrail": "ai_guardrail", "memory": "agentcore_memory_id"}
_MODEL_IS_MISSING = SetupStep(
    part="model",
    service=None,
    state="missing",
    detail="a connection to Amazon Bedrock, whose models receive the masked alerts and telemetry of real incidents",
)
_MODEL_IS_KEPT = SetupStep(
    part="model",
    service=None,
    state="cannot",
    detail="your language model was not changed; the other AI services are used only while Amazon Bedrock is "
    "connected; you can connect it on the Setup page",
)


class AiSetupResult(Value):
    """What the setup found, or what it did.

    Attributes:
        tests: The result of calling each service. A plan has none.
        policy: The IAM policy that is needed, as JSON. It is empty unless AWS denied a call.
    """

    steps: tuple[SetupStep, ...]
    tests: tuple[HealthRow, ...] = ()
    policy: str = ""

    @property
    def is_complete(self) -> bool:
        """Whether nothing has failed, and nothing is still being created."""
        has_failed = any(step.state in ("failed", "pending") for step in self.steps)
        return not has_failed and all(row.state != "down" for row in self.tests)


@dataclass(frozen=True, slots=True)
class AwsAiSetup:
    """Sets up the AI services with this process's AWS credentials. A setting that has a value is never replaced.

    Attributes:
        settings: The settings in effect, with the saved model.
        database: The installation's database. Without one, nothing is saved and no incident is uploaded.
        only: The parts to set up. If there are none, the usual ones are set up, and so is Bedrock if there is no model.
    """

    settings: Settings
    database: Database | None
    only: Sequence[str] = ()
    agent_role: str = ""
    pause: Pause = wait_two_seconds

    async def plan(self) -> AiSetupResult:
        """Return what exists and what is missing, without changing anything."""
        where, steps = await self._run_parts(apply=False)
        return self._build_result(where, [*self._plan_model(), *steps], ServicesCheck(checks=()))

    async def apply(self, by: str, report: Report) -> AiSetupResult:
        """Create what is missing, test each service, and save the resources that pass. Raises NotSaved."""
        if self.database is not None:
            # This comes first, so that the ledger also explains what an interrupted run has left in AWS.
            async with self.database.write() as unit:
                await record_settings_change(
                    unit, by, f"started the setup of AWS AI services: {', '.join(self._names)}"
                )
        await report("Creating what is missing. AWS needs up to five minutes for a new memory or knowledge base.")
        where, steps = await self._run_parts(apply=True)
        is_uploaded = any(step.part == "knowledge" and step.state in ("there", "made") for step in steps)
        if self.database is not None and is_uploaded:
            await clear_upload_failure(self.database)
        if where.account == "*":
            return self._build_result(where, steps, ServicesCheck(checks=()))
        settings, model_steps = await self._connect_bedrock(by, where.region, report)
        await report("Testing each service.")
        new = {name: value for step in steps for name, value in self._list_new_settings(step).items()}
        # With another provider's model, the AWS services are tested as they would run with Bedrock.
        tested = settings.model_copy(update=new | {"ai": "aws"})
        check = await check_ai_services(tested, only=[step.service for step in steps if step.service and self.only])
        # Every call to a model names the guardrail, so saving one that cannot be used would stop the models too.
        down = {result.service for result in check.checks if result.state == "down"}
        for step in steps:
            if self.database is not None and step.service not in down:
                await SettingsEditor(self.database, settings).save_ai_resources(by, self._list_new_settings(step))
        steps = [self._note_unsaved(step) if step.service in down else step for step in steps]
        return replace(self, settings=tested)._build_result(where, [*model_steps, *steps], check)

    @property
    def _names(self) -> Sequence[str]:
        return self.only or ((*DEFAULT_AI_PARTS, "agent") if self.agent_role else DEFAULT_AI_PARTS)

    async def _run_parts(self, *, apply: bool) -> tuple[Where, list[SetupStep]]:
        """Run the parts at the same time. If there are no usable credentials, the account is `*`."""
        with contextlib.closing(Aws(self.settings.ai_region or None, _LIMITS)) as aws:
            try:
                where = Where(
                    region=(await aws.place("bedrock-runtime")).region, account=(await aws.identity()).account
                )
            except AwsError as error:
                return Where(), [SetupStep(part="credentials", service=None, state="failed", detail=str(error))]
            parts = await self._create_parts(aws, where)
            return where, list(await asyncio.gather(*(self._run_part(part, apply=apply) for part in parts)))

    async def _run_part(self, part: SetupPart, *, apply: bool) -> SetupStep:
        setting = _SETTINGS_OF_PARTS.get(part.name)
        if setting and (id := getattr(self.settings, setting)):
            return build_setup_step(part, "there", f"the {part.name} {id}", **{get_setting_variable(setting): id})
        return (await run_setup_steps([part], apply=apply))[0]

    async def _create_parts(self, aws: Aws, where: Where) -> list[SetupPart]:
        settings, wanted = self.settings, load_wanted()
        documents = (
            await _load_documents(self.database, settings) if "knowledge" in self._names else ([], frozenset[str]())
        )
        parts: list[SetupPart] = [
            GuardrailSetup(aws, wanted, self.pause),
            MemorySetup(aws, wanted, self.pause),
            KnowledgeSource(aws, wanted, settings.knowledge_base_id, *documents)
            if settings.knowledge_base_id
            else KnowledgeBaseSetup(aws, wanted, where, *documents, self.pause),
            Application(aws, wanted, self.pause),
            DiagnosisAgent(aws, wanted, load_models().with_ids(settings.model_ids), self.agent_role, self.pause),
        ]
        return [part for part in parts if part.name in self._names]

    def _plan_model(self) -> list[SetupStep]:
        """Return a step if Bedrock is not connected. It is `missing` only if no admin has made another choice."""
        settings = self.settings
        if self.only or settings.ai == "aws":
            return []
        is_chosen = settings.is_given("ai") or settings.ai != "off" or SAVED_MODEL.is_unreadable(settings)
        return [_MODEL_IS_KEPT if is_chosen or self.database is None else _MODEL_IS_MISSING]

    async def _connect_bedrock(self, by: str, region: str, report: Report) -> tuple[Settings, list[SetupStep]]:
        """Connect Bedrock if that is planned. Return the settings with the model, and the step if there is one."""
        if self.database is None or self._plan_model() != [_MODEL_IS_MISSING]:
            return self.settings, self._plan_model()
        try:
            await SettingsEditor(self.database, self.settings).connect_model(
                by, ModelForm("aws", region=region), None, report
            )
        except NotSaved as error:
            return self.settings, [_MODEL_IS_MISSING.updated({"state": "failed", "detail": str(error)})]
        connected = switch_to_saved_model(await load_saved(self.database, self.settings, [SAVED_MODEL]))
        return connected, [_MODEL_IS_MISSING.updated({"state": "made"})]

    def _list_new_settings(self, step: SetupStep) -> dict[str, str]:
        values = {variable.removeprefix("IC_").lower(): value for variable, value in step.settings.items()}
        return {
            name: values[name] for name in AI_RESOURCE_SETTINGS if name in values and not getattr(self.settings, name)
        }

    def _note_unsaved(self, step: SetupStep) -> SetupStep:
        if not self._list_new_settings(step):
            return step
        detail = f"{step.detail}; it is not used yet, because its test failed, so correct that and run this again"
        return step.updated({"state": "failed", "detail": detail})

    def _build_result(self, where: Where, steps: Sequence[SetupStep], check: ServicesCheck) -> AiSetupResult:
        denied = [step.statement for step in steps if step.statement]
        denied += [result.statement for result in check.checks if result.statement]
        return AiSetupResult(
            steps=tuple(steps),
            tests=build_test_rows(check),
            policy=format_setup_policy(self.settings, self._names, where, denied) if denied else "",
        )


def build_test_rows(check: ServicesCheck) -> tuple[HealthRow, ...]:
    """Return a row for each service that was tested."""
    rows = (
        [HealthRow(name="Credentials", state="down", detail=format_as_sentence(check.trouble))] if check.trouble else []
    )
    for result in (result for result in check.checks if result.state != "off"):
        detail = " ".join(format_as_sentence(part) for part in (result.detail, result.remedy) if part)
        rows.append(HealthRow(name=f"{result.service} {result.subject}".strip(), state=result.state, detail=detail))
    return tuple(rows)


async def upload_recent_documents(database: Database, settings: Settings) -> None:
    """Upload the runbooks and recent articles that have changed, and store a failure for the health check."""
    try:
        await _upload_changes(database, settings)
    except (AwsError, NotSaved) as error:
        _log.warning("error=<%s> | the knowledge base could not be updated", error)
        remedy = "Correct that"
        if isinstance(error, Denied):
            remedy = "Give the server the policy that `incident-commander doctor --iam` prints"
        await record_upload_failure(database, settings, str(error), remedy)
    else:
        await clear_upload_failure(database)


async def _upload_changes(database: Database, settings: Settings) -> None:
    documents = await _load_documents(database, settings, database.now() - RECENT)
    with contextlib.closing(Aws(settings.ai_region or None, _LIMITS)) as aws:
        upload = DirectUpload(
            aws, load_wanted().knowledge.folder, settings.knowledge_base_id, settings.knowledge_source_id
        )
        state, detail = await upload.run(*documents, apply=True)
    if state == "failed":
        raise NotSaved(detail)


async def _load_documents(
    database: Database | None, settings: Settings, since: datetime | None = None
) -> tuple[list[KnowledgeArticle], frozenset[str]]:
    """Return the runbooks and the articles about ended incidents, and the names of the articles to delete."""
    try:
        runbooks = (
            await asyncio.to_thread(load_runbook_articles, settings.runbooks_dir) if settings.runbooks_dir else []
        )
    except OSError as error:
        raise NotSaved(f"The runbook {error.filename} in IC_RUNBOOKS_DIR cannot be read: {error.strerror}.") from None
    if database is None:
        return runbooks, frozenset()
    articles, forgotten = await build_knowledge_articles(database, "live", since)
    return [*runbooks, *articles], forgotten
