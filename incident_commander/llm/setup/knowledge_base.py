"""Sets up a managed Bedrock knowledge base, which needs neither a vector store nor a bucket."""

import json
from collections.abc import Sequence
from dataclasses import dataclass

from pydantic import AliasChoices, AliasPath, Field

from incident_commander.core.aws.permission import Where
from incident_commander.core.aws.sdk import Aws, AwsResponse, Camel, NotFound, Rejected
from incident_commander.core.llm.usage import AiService
from incident_commander.core.texts.wording import format_count, join_with_and

from .knowledge_source import KnowledgeSource
from .parts import KnowledgeArticle, Pause, SetupStep, build_setup_step, run_setup_steps, wait_until_ready
from .wanted import Wanted

_VIA = "bedrock-agent"
MAX_ROLE_ATTEMPTS = 15
"""How often the creation is tried while Bedrock cannot assume the role. A new role takes seconds to become usable."""


@dataclass(frozen=True, slots=True)
class KnowledgeBaseSetup:
    """The setup step that creates the knowledge base, its role and its data source, and uploads the documents.

    Each resource is found by its name, which AWS keeps unique, so an interrupted run creates nothing twice.
    """

    aws: Aws
    wanted: Wanted
    where: Where
    documents: Sequence[KnowledgeArticle]
    forgotten: frozenset[str]
    pause: Pause
    name: str = "knowledge"
    service: AiService = "Knowledge Bases"

    async def step(self, *, apply: bool) -> SetupStep:
        """Return the knowledge base's state. If `apply` is set, create what is missing."""
        base = await self._find("ListKnowledgeBases", {})
        source = base and await self._find("ListDataSources", {"knowledgeBaseId": base.id})
        if source is None and not apply:
            what = f"the data source of {base.id}" if base else "a managed knowledge base and its IAM role"
            return build_setup_step(self, "missing", f"{what}, with {format_count(len(self.documents), 'document')}")
        try:
            base = base or await self._create_base(await self._provide_role())
        except (Rejected, NotFound) as error:
            if self.where.region in self.wanted.knowledge.regions:
                raise
            regions = join_with_and(self.wanted.knowledge.regions)
            offer = f"AWS offers managed knowledge bases in {regions}, but not in {self.where.region}"
            return build_setup_step(self, "cannot", f"{offer}, so runbooks are searched locally ({error})")
        place = {"knowledgeBaseId": base.id}
        if apply:
            await self._wait(f"the knowledge base {base.id}", "GetKnowledgeBase", place, "ACTIVE")
        is_new = source is None
        source = source or await self._create_source(base.id)
        if apply:
            await self._wait(
                f"the data source {source.id}", "GetDataSource", place | {"dataSourceId": source.id}, "AVAILABLE"
            )
        upload = KnowledgeSource(self.aws, self.wanted, base.id, self.documents, self.forgotten)
        (step,) = await run_setup_steps([upload], apply=apply)
        # The knowledge base is worth keeping even if the upload has failed, because the server repeats the upload.
        settings = {"IC_KNOWLEDGE_BASE_ID": base.id, "IC_KNOWLEDGE_SOURCE_ID": source.id}
        return step.updated({"settings": settings, "state": "made" if is_new and step.state == "there" else step.state})

    async def _find(self, operation: str, request: dict[str, str]) -> _Resource | None:
        listed = await self.aws.read_all(_Resources, _VIA, operation, request)
        return next((resource for resource in listed.resources if resource.name == self.wanted.knowledge.name), None)

    async def _wait(self, what: str, operation: str, request: dict[str, str], ready: str) -> None:
        async def read_status() -> str:
            return (await self.aws.read(_Described, _VIA, operation, request)).resource.status

        await wait_until_ready(what, read_status, frozenset({ready}), self.pause)

    async def _provide_role(self) -> str:
        """Return the ARN of the service role, which is created without permissions if it is missing."""
        request: dict[str, object] = {"RoleName": self.wanted.knowledge.role}
        try:
            return (await self.aws.read(_Role, "iam", "GetRole", request)).arn
        except NotFound:
            request["Tags"] = [{"Key": key, "Value": value} for key, value in self.wanted.tags.items()]
        trust = {
            "Effect": "Allow",
            "Principal": {"Service": "bedrock.amazonaws.com"},
            "Action": "sts:AssumeRole",
            "Condition": {
                "StringEquals": {"aws:SourceAccount": self.where.account},
                # A role is global, so it serves the knowledge bases of every region.
                "ArnLike": {"aws:SourceArn": self.where.fill("arn:{partition}:bedrock:*:{account}:knowledge-base/*")},
            },
        }
        request["AssumeRolePolicyDocument"] = json.dumps({"Version": "2012-10-17", "Statement": [trust]})
        return (await self.aws.write_and_read(_Role, "iam", "CreateRole", request)).arn

    async def _create_base(self, role: str, attempt: int = 1) -> _Resource:
        request = {
            "name": self.wanted.knowledge.name,
            "description": self.wanted.knowledge.description,
            "roleArn": role,
            "knowledgeBaseConfiguration": {
                "type": "MANAGED",
                "managedKnowledgeBaseConfiguration": {"embeddingModelType": "MANAGED"},
            },
            "tags": dict(self.wanted.tags),
        }
        try:
            # `read` repeats an unanswered call, with the idempotency token that the AWS client adds.
            return (await self.aws.read(_Described, _VIA, "CreateKnowledgeBase", request)).resource
        except Rejected as error:
            if "assume" not in str(error) or attempt == MAX_ROLE_ATTEMPTS:
                raise
        await self.pause()
        return await self._create_base(role, attempt + 1)

    async def _create_source(self, base_id: str) -> _Resource:
        request = {
            "knowledgeBaseId": base_id,
            "name": self.wanted.knowledge.name,
            "dataSourceConfiguration": {
                "type": "MANAGED_KNOWLEDGE_BASE_CONNECTOR",
                "managedKnowledgeBaseConnectorConfiguration": {
                    "connectorParameters": {"type": "CUSTOM", "version": "1", "aclEnabled": False}
                },
            },
        }
        return (await self.aws.read(_Described, _VIA, "CreateDataSource", request)).resource


class _Resource(Camel):
    """A data source or a knowledge base."""

    id: str = Field(validation_alias=AliasChoices("dataSourceId", "knowledgeBaseId"))
    name: str
    status: str


class _Resources(AwsResponse):
    resources: tuple[_Resource, ...] = Field(
        default=(), validation_alias=AliasChoices("dataSourceSummaries", "knowledgeBaseSummaries")
    )


class _Described(AwsResponse):
    resource: _Resource = Field(validation_alias=AliasChoices("dataSource", "knowledgeBase"))


class _Role(AwsResponse):
    arn: str = Field(validation_alias=AliasPath("Role", "Arn"))
