"""Searches documents: in a Bedrock knowledge base, in Amazon Q Business, or locally in runbooks and past incidents."""

from collections.abc import Callable, Sequence

from pydantic import AliasPath, Field, JsonValue

from incident_commander.core.aws.sdk import Aws, AwsResponse, Camel, Rejected
from incident_commander.core.base import UtcDatetime
from incident_commander.core.llm.requests import Asked, Knowledge, MeteredAnswer, Passage

from ..masking import Masks
from ..reasoner import CandidateCall, Reasoner, Reply, UnusableAnswer
from .library import Documents, rank_passages

MAX_QUERY_LENGTH = 1_000
"""The maximum length of a search query in characters. It is enough for a question, but not for a report."""
MAX_PASSAGE_LENGTH = 4_000
SIMILAR = 5
SECONDS = 20.0
_MANAGED_SEARCH = "managedSearchConfiguration"


class KnowledgeBaseSearch:
    """Sends queries to a Bedrock knowledge base, whether it is managed or has its own vector store.

    Each kind rejects the other's search configuration. The kind is learned from AWS's first refusal, because looking
    it up would need a permission that existing roles do not have.
    """

    def __init__(self, id: str) -> None:
        self._id = id
        self._configuration = "vectorSearchConfiguration"

    async def send(self, aws: Aws, query: str, limit: int) -> _Retrieved:
        """Return AWS's response to a query. Raises AwsError."""
        configuration = self._configuration
        request = {
            "knowledgeBaseId": self._id,
            "retrievalQuery": {"text": query},
            "retrievalConfiguration": {configuration: {"numberOfResults": limit}},
        }
        try:
            return await aws.read(_Retrieved, "bedrock-agent-runtime", "Retrieve", request)
        except Rejected as error:
            if configuration == _MANAGED_SEARCH or "managed" not in str(error).lower():
                raise
        self._configuration = _MANAGED_SEARCH
        return await self.send(aws, query, limit)


class KnowledgeBase:
    """A `Retriever` that uses Knowledge Bases for Amazon Bedrock.

    Args:
        aws, id: The AWS client and the knowledge base's ID. If no knowledge base is configured, `aws` is None and `id`
            is empty.
        documents: The documents for the local search.
    """

    def __init__(self, reasoner: Reasoner, aws: Aws | None, id: str, documents: Documents) -> None:
        self._reasoner = reasoner
        self._aws = aws
        self._id = id
        self._search = KnowledgeBaseSearch(id)
        self._documents = documents

    async def retrieve(self, asked: Asked, query: str, limit: int) -> MeteredAnswer[tuple[Passage, ...]]:
        """Return the passages that are relevant to a query. The local fallback ranks them by shared words."""

        async def local() -> tuple[Passage, ...]:
            return rank_passages(query, await self._documents(asked), limit)

        return await self._reasoner.ask("retrieve", asked, self.candidates(query, limit, lambda found: found), local)

    def candidates[T](
        self, query: str, limit: int, read: Callable[[tuple[Passage, ...]], T]
    ) -> tuple[CandidateCall[T], ...]:
        """Return the call to the knowledge base, if one is configured."""
        aws = self._aws
        if aws is None or not self._id:
            return ()

        async def call() -> Reply[T]:
            answer = await self._search.send(aws, Masks().mask(query)[:MAX_QUERY_LENGTH], limit)
            passages = [_passage(result) for result in answer.retrieval_results[:limit]]
            found = tuple(each for each in passages if each.text)
            return Reply(read=lambda: read(found), request_id=answer.request_id)

        return (CandidateCall("Knowledge Bases", "bedrock-agent-runtime", aws, call, SECONDS, model=self._id),)


class AskOrganisation:
    """Answers questions with Amazon Q Business if it is available, and with a Bedrock knowledge base otherwise.

    Knowledge bases replace Q Business in new AWS accounts.

    Args:
        aws, application: The AWS client and the application's ID. If Q Business is not configured, `aws` is None and
            `application` is empty.
    """

    def __init__(
        self, reasoner: Reasoner, aws: Aws | None, application: str, successor: KnowledgeBase, documents: Documents
    ) -> None:
        self._reasoner = reasoner
        self._aws = aws
        self._application = application
        self._successor = successor
        self._documents = documents

    async def ask(self, asked: Asked, question: str) -> MeteredAnswer[Knowledge]:
        """Answer a question from the organisation's documents. The local fallback returns only passages."""

        async def local() -> Knowledge:
            return _only(rank_passages(question, await self._documents(asked), SIMILAR))

        candidates = (*self._q_business(question), *self._successor.candidates(question, SIMILAR, _only))
        return await self._reasoner.ask("ask", asked, candidates, local)

    def _q_business(self, question: str) -> Sequence[CandidateCall[Knowledge]]:
        aws = self._aws
        if aws is None or not self._application:
            return ()
        masks = Masks()
        request = {"applicationId": self._application, "userMessage": masks.mask(question)[:MAX_QUERY_LENGTH]}

        async def call() -> Reply[Knowledge]:
            answer = await aws.read(_Chat, "qbusiness", "ChatSync", {**request, "chatMode": "RETRIEVAL_MODE"})
            return Reply(read=lambda: _said(answer, masks), request_id=answer.request_id)

        return (CandidateCall("Q Business", "qbusiness", aws, call, SECONDS, model=self._application),)


class _Result(Camel):
    text: str = Field(default="", validation_alias=AliasPath("content", "text"))
    location: dict[str, JsonValue] = {}
    score: float | None = Field(default=None, allow_inf_nan=False)


class _Retrieved(AwsResponse):
    retrieval_results: tuple[_Result, ...]


class _Source(Camel):
    title: str = ""
    snippet: str = ""
    url: str = ""
    updated_at: UtcDatetime | None = None


class _Chat(AwsResponse):
    system_message: str = ""
    source_attributions: tuple[_Source, ...] = ()
    auth_challenge_request: dict[str, JsonValue] | None = None


def _passage(result: _Result) -> Passage:
    """Convert a search result to a passage, without unmasking its text.

    Any placeholders in the text belong to the stored document and not to the query.
    """
    where = next(
        (
            str(value)
            for part in result.location.values()
            if isinstance(part, dict)
            for name, value in part.items()
            if name in ("uri", "url", "id")
        ),
        "",
    )
    text, title = result.text[:MAX_PASSAGE_LENGTH], where.rpartition("/")[2] or "a passage"
    return Passage(title=title, text=text, where=where, score=result.score)


def _said(answer: _Chat, masks: Masks) -> Knowledge:
    """Convert a response from Q Business to an answer.

    The answer is usable only if it has a source that a person can open.
    """
    if answer.auth_challenge_request is not None:
        raise UnusableAnswer("it asks a person to sign in; use an application whose identity type is ANONYMOUS")
    text = masks.unmask(answer.system_message).strip()
    passages = tuple(
        Passage(title=each.title or "a document", text=each.snippet, where=each.url, updated_at=each.updated_at)
        for each in answer.source_attributions
    )
    if not text:
        raise UnusableAnswer("it said nothing")
    if not passages:
        raise UnusableAnswer("it names no source")
    return Knowledge(text=text, passages=passages[:SIMILAR])


def _only(passages: tuple[Passage, ...]) -> Knowledge:
    return Knowledge(text="", passages=passages)
