"""Keeps the documents in a knowledge base's custom data source up to date. No bucket or ingestion job is needed."""

import hashlib
from collections.abc import Sequence
from dataclasses import dataclass

from pydantic import AliasPath, Field

from incident_commander.core.aws.sdk import Aws, AwsResponse, Camel
from incident_commander.core.texts.wording import format_count

from .parts import KnowledgeArticle, StepState, is_removed

MAX_BATCH_DOCUMENTS = 10  # AWS's limit for one request
_REFUSED = frozenset({"FAILED", "IGNORED"})
_DELETED = frozenset({"NOT_FOUND", "DELETING", "DELETE_IN_PROGRESS"})


@dataclass(frozen=True, slots=True)
class DirectUpload:
    """Uploads to one data source.

    A document's ID is `FOLDER/DIGEST/NAME`. The list of IDs therefore shows what has changed, even after a crash.
    Documents outside the folder are never changed.
    """

    aws: Aws
    folder: str
    base_id: str
    source_id: str

    async def run(
        self, documents: Sequence[KnowledgeArticle], forgotten: frozenset[str], *, apply: bool
    ) -> tuple[StepState, str]:
        """Return the state of the documents and its description. If `apply` is set, upload the changes first."""
        listed = await self.aws.read_all(_Documents, "bedrock-agent", "ListKnowledgeBaseDocuments", self._place)
        ours = [item for item in listed.document_details if item.id.startswith(f"{self.folder}/")]
        stored = {item.id: item for item in ours if item.status not in _DELETED}
        texts = {self._build_id(document): document.text for document in documents}
        names = {document.name for document in documents}
        new = [id for id in texts if id not in stored or stored[id].status in _REFUSED]
        outdated = [
            id
            for id, item in stored.items()
            if id not in texts and (item.name in names or is_removed(item.name, documents, forgotten))
        ]
        base = f"the knowledge base {self.base_id}"
        if not new and not outdated:
            return "there", f"{base}, with {format_count(len(stored), 'document')}, is up to date"
        if not apply:
            return "missing", f"{base} has {format_count(len(new), 'document')} to upload and {len(outdated)} to delete"
        refused = [item for item in stored.values() if item.id in texts and item.status in _REFUSED]
        refused += await self._send("IngestKnowledgeBaseDocuments", "documents", [_inline(id, texts[id]) for id in new])
        identifiers = [{"dataSourceType": "CUSTOM", "custom": {"id": id}} for id in outdated]
        refused += await self._send("DeleteKnowledgeBaseDocuments", "documentIdentifiers", identifiers)
        done = f"{base} received {format_count(len(new), 'document')}, which AWS indexes in the background"
        if refused:
            reason = refused[0].status_reason or refused[0].status
            return "failed", f"{done}, but AWS could not process {refused[0].name}: {reason}"
        return "made", f"{done}; outdated documents deleted: {len(outdated)}" if outdated else done

    @property
    def _place(self) -> dict[str, object]:
        return {"knowledgeBaseId": self.base_id, "dataSourceId": self.source_id}

    def _build_id(self, document: KnowledgeArticle) -> str:
        return f"{self.folder}/{hashlib.sha256(document.text.encode()).hexdigest()[:12]}/{document.name}"

    async def _send(self, operation: str, key: str, items: Sequence[object]) -> list[_Document]:
        """Send items in batches, and return the documents that AWS refused."""
        refused = []
        for start in range(0, len(items), MAX_BATCH_DOCUMENTS):
            request = self._place | {key: items[start : start + MAX_BATCH_DOCUMENTS]}
            answer = await self.aws.read(_Documents, "bedrock-agent", operation, request)
            refused += [item for item in answer.document_details if item.status in _REFUSED]
        return refused


def _inline(id: str, text: str) -> dict[str, object]:
    content = {"type": "TEXT", "textContent": {"data": text}}
    custom = {"customDocumentIdentifier": {"id": id}, "sourceType": "IN_LINE", "inlineContent": content}
    return {"content": {"dataSourceType": "CUSTOM", "custom": custom}}


class _Document(Camel):
    id: str = Field(default="", validation_alias=AliasPath("identifier", "custom", "id"))
    status: str
    status_reason: str = ""

    @property
    def name(self) -> str:
        return self.id.split("/", 2)[-1]


class _Documents(AwsResponse):
    document_details: tuple[_Document, ...] = ()
