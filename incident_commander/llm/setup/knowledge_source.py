"""Uploads runbooks and articles to a data source of an existing knowledge base, which may be managed."""

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime

from pydantic import AliasPath, Field, Json

from incident_commander.core.aws.permission import IamStatement, Where
from incident_commander.core.aws.sdk import Aws, AwsResponse, Camel, Denied, Pascal, Rejected
from incident_commander.core.llm.usage import AiService

from .direct_upload import DirectUpload
from .parts import KnowledgeArticle, SetupStep, StepState, build_setup_step, compute_idempotency_token, is_removed
from .wanted import Wanted

_VIA = "bedrock-agent"
_S3_ACTIONS = ("s3:ListBucket", "s3:GetObject", "s3:PutObject", "s3:DeleteObject")


@dataclass(frozen=True, slots=True)
class KnowledgeSource:
    """The setup step that uploads changed documents. It prefers a data source in S3 to a custom one.

    Attributes:
        id: The ID of the knowledge base.
        forgotten: Names of documents to delete.
    """

    aws: Aws
    wanted: Wanted
    id: str
    documents: Sequence[KnowledgeArticle]
    forgotten: frozenset[str] = frozenset()
    name: str = "knowledge"
    service: AiService = "Knowledge Bases"

    async def step(self, *, apply: bool) -> SetupStep:
        """Return the state of the documents, and upload them if `apply` is set."""
        sources = await self._list_sources()
        for described in sources:
            if in_s3 := described.locate_in_s3(self.wanted.knowledge.folder):
                return await self._upload_or_explain(in_s3, apply=apply)
        for described in sources:
            if described.is_custom:
                upload = DirectUpload(self.aws, self.wanted.knowledge.folder, self.id, described.data_source_id)
                return self._step(*await upload.run(self.documents, self.forgotten, apply=apply))
        detail = f"nothing can be uploaded to the knowledge base {self.id}, because it has no S3 or custom data source"
        return self._step("cannot", detail)

    async def _upload_or_explain(self, source: _Source, *, apply: bool) -> SetupStep:
        try:
            return await self._upload_to_s3(source, apply=apply)
        except Denied as error:
            if not error.call.startswith("s3:"):
                raise
            bucket = Where(region=(await self.aws.place("s3")).region).fill("arn:{partition}:s3:::") + source.bucket
            statement = IamStatement(
                sid="UploadToBucket", actions=_S3_ACTIONS, resources=(bucket, f"{bucket}/{source.prefix}*")
            )
            return self._step("failed", str(error)).updated({"statement": statement})

    async def _upload_to_s3(self, source: _Source, *, apply: bool) -> SetupStep:
        there = await self._there(source)
        news = await self._news(source, there)
        names = sorted(key.removeprefix(source.prefix) for key in there)
        gone = [name for name in names if is_removed(name, self.documents, self.forgotten)]
        where = f"s3://{source.bucket}/{source.prefix}"
        waiting = bool(there) and await self._waiting(source, there)
        if not news and not gone and not waiting:
            return self._step("there", f"{len(self.documents)} document(s) in {where}, all up to date")
        told = f"{len(news)} document(s) to add to {where}, {len(gone)} to delete, and an ingestion job"
        if not apply:
            return self._step("missing", told)
        for each in news:
            request = {"Bucket": source.bucket, "Key": source.key(each.name), "Body": each.text.encode()}
            await self.aws.read(AwsResponse, "s3", "PutObject", {**request, "ContentType": "text/markdown"})
        for name in gone:
            await self.aws.read(AwsResponse, "s3", "DeleteObject", {"Bucket": source.bucket, "Key": source.key(name)})
        return self._step("made", f"{told}: {await self._ingest(source)}")

    def _step(self, state: StepState, detail: str) -> SetupStep:
        settings = {"IC_KNOWLEDGE_BASE_ID": self.id} if state in ("there", "made") else {}
        return build_setup_step(self, state, detail, **settings)

    async def _list_sources(self) -> list[_DataSource]:
        listed = await self.aws.read_all(_Sources, _VIA, "ListDataSources", {"knowledgeBaseId": self.id})
        sources = []
        for summary in listed.data_source_summaries:
            asked = {"knowledgeBaseId": self.id, "dataSourceId": summary.data_source_id}
            sources.append((await self.aws.read(_Described, _VIA, "GetDataSource", asked)).data_source)
        return sources

    async def _there(self, source: _Source) -> dict[str, _Listed]:
        """Return the objects in the source's folder, by key."""
        asked = {"Bucket": source.bucket, "Prefix": source.prefix}
        listed = await self.aws.read_all(_Objects, "s3", "ListObjectsV2", asked)
        return {each.key: each for each in listed.contents}

    async def _waiting(self, source: _Source, there: dict[str, _Listed]) -> bool:
        """Return whether any uploaded object is still awaiting ingestion."""
        last = await self._last_job(source)
        if last is None or last.status in ("FAILED", "STOPPED"):
            return True
        # S3 has times in whole seconds, so an upload in the second of the job's start counts as not ingested.
        return max(each.last_modified for each in there.values()) >= last.started_at.replace(microsecond=0)

    async def _last_job(self, source: _Source) -> _JobSummary | None:
        asked = {"knowledgeBaseId": self.id, "dataSourceId": source.id, "maxResults": 1}
        newest_first = {"attribute": "STARTED_AT", "order": "DESCENDING"}
        jobs = await self.aws.read(_Jobs, _VIA, "ListIngestionJobs", {**asked, "sortBy": newest_first})
        return jobs.ingestion_job_summaries[0] if jobs.ingestion_job_summaries else None

    async def _news(self, source: _Source, there: dict[str, _Listed]) -> list[KnowledgeArticle]:
        async def is_new(each: KnowledgeArticle) -> bool:
            key, content = source.key(each.name), each.text.encode()
            if key not in there or there[key].size != len(content):
                return True
            kept = await self.aws.read(_Object, "s3", "GetObject", {"Bucket": source.bucket, "Key": key})
            return kept.body != content

        new = await asyncio.gather(*(is_new(each) for each in self.documents))
        return [each for each, is_it in zip(self.documents, new, strict=True) if is_it]

    async def _ingest(self, source: _Source) -> str:
        asked = {"knowledgeBaseId": self.id, "dataSourceId": source.id}
        last = await self._last_job(source)
        after = {**asked, "after": last.ingestion_job_id if last is not None else ""}
        try:
            job = await self.aws.read(
                _Job, _VIA, "StartIngestionJob", {**asked, "clientToken": compute_idempotency_token(after)}
            )
        except Rejected as error:
            if error.code != "ConflictException":
                raise
            return "another one is running, so run this again once it has ended"
        return f"job {job.ingestion_job.ingestion_job_id}"


@dataclass(frozen=True, slots=True)
class _Source:
    id: str
    bucket: str
    prefix: str

    def key(self, name: str) -> str:
        return f"{self.prefix}{name}"


class _SourceSummary(Camel):
    data_source_id: str


class _Sources(AwsResponse):
    data_source_summaries: tuple[_SourceSummary, ...] = ()


class _InS3(Camel):
    bucket_arn: str
    inclusion_prefixes: tuple[str, ...] = ()


class _Connector(Camel):
    """The data source of a managed knowledge base."""

    type: str = ""
    bucket: str = Field(default="", validation_alias=AliasPath("connectionConfiguration", "bucketName"))
    prefixes: tuple[str, ...] = Field(
        default=(), validation_alias=AliasPath("filterConfiguration", "inclusionPrefixes")
    )


class _Configuration(Camel):
    type: str
    s3_configuration: _InS3 | None = None
    # AWS accepts these parameters as an object, but returns them as a string with JSON.
    connector: _Connector | Json[_Connector] = Field(
        default=_Connector(),
        validation_alias=AliasPath("managedKnowledgeBaseConnectorConfiguration", "connectorParameters"),
    )


class _DataSource(_SourceSummary):
    data_source_configuration: _Configuration

    @property
    def is_custom(self) -> bool:
        """Whether documents are sent to the data source directly."""
        return "CUSTOM" in (self.data_source_configuration.type, self.data_source_configuration.connector.type)

    def locate_in_s3(self, folder: str) -> _Source | None:
        """Return the place of our folder, or None if the data source is not in S3."""
        connector = self.data_source_configuration.connector
        bucket, prefixes = connector.bucket, connector.prefixes
        if in_s3 := self.data_source_configuration.s3_configuration:
            bucket, prefixes = in_s3.bucket_arn.rpartition(":")[2], in_s3.inclusion_prefixes
        prefix = f"{prefixes[0].rstrip('/')}/{folder}/" if prefixes else f"{folder}/"
        return _Source(self.data_source_id, bucket, prefix.lstrip("/")) if bucket else None


class _Described(AwsResponse):
    data_source: _DataSource


class _Listed(Pascal):
    key: str
    size: int = 0
    last_modified: datetime


class _Objects(Pascal):
    contents: tuple[_Listed, ...] = ()


class _Object(Pascal):
    body: bytes = Field(default=b"")


class _JobId(Camel):
    ingestion_job_id: str


class _Job(AwsResponse):
    ingestion_job: _JobId


class _JobSummary(_JobId):
    status: str
    started_at: datetime


class _Jobs(AwsResponse):
    ingestion_job_summaries: tuple[_JobSummary, ...] = ()
