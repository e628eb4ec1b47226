"""Converts texts to vectors, with Titan Text Embeddings v2 or a local hash of their words."""

import asyncio
import hashlib
import json
from collections.abc import Callable, Sequence
from typing import Literal

import numpy as np
from pydantic import BaseModel, Field, ValidationError

from incident_commander.core.aws.sdk import Aws, AwsResponse
from incident_commander.core.base import get_utc_now
from incident_commander.core.llm.requests import Asked, MeteredAnswer
from incident_commander.core.texts.messages import format_validation_error

from ..answer_cache import AnswerCache
from ..costs.prices import Prices
from ..masking import Masks
from ..reasoner import CandidateCall, Counted, Reasoner, Reply, UnusableAnswer
from .vectors import Vectors, compute_hashed_vectors

TITAN = "amazon.titan-embed-text-v2:0"
Dimensions = Literal[1024, 512, 256]
VIA = "bedrock-runtime"
MAX_TEXT_LENGTH = 20_000
"""The maximum length of one text in characters. The model accepts 8,192 tokens and at most 50,000 characters."""
SECONDS = 15.0


class Embedding:
    """Converts all texts of a call to vectors of the same space. If one text fails, the whole call fails.

    Args:
        aws: The AWS client, or None if Titan is not configured.
    """

    def __init__(self, reasoner: Reasoner, prices: Prices, aws: Aws | None, dimensions: Dimensions = 512) -> None:
        self._reasoner = reasoner
        self._prices = prices
        self._aws = aws
        self._dimensions = dimensions
        self._cache: AnswerCache[EmbeddingResponse] = AnswerCache()

    async def embed(self, asked: Asked, texts: Sequence[str]) -> MeteredAnswer[Vectors]:
        """Convert texts to vectors, in the same order."""

        async def local() -> Vectors:
            return await asyncio.to_thread(compute_hashed_vectors, tuple(texts))

        candidates = () if self._aws is None or not texts else (self._titan(self._aws, texts),)
        return await self._reasoner.ask("embed", asked, candidates, local)

    def _titan(self, aws: Aws, texts: Sequence[str]) -> CandidateCall[Vectors]:
        # The service rejects an empty text.
        masked = [Masks().mask(text)[:MAX_TEXT_LENGTH] or "-" for text in texts]
        keys = [hashlib.sha256(f"{TITAN}/{self._dimensions}/{text}".encode()).hexdigest() for text in masked]

        sent: list[str] = []

        async def one(text: str) -> EmbeddingResponse:
            sent.append(text)
            body = json.dumps({"inputText": text, "dimensions": self._dimensions, "normalize": True})
            request = {"modelId": TITAN, "body": body, "contentType": "application/json"}
            return await aws.read(EmbeddingResponse, VIA, "InvokeModel", {**request, "accept": "application/json"})

        async def call() -> Reply[Vectors]:
            answers = await asyncio.gather(*(one(text) for text in masked))

            def read() -> Vectors:
                vectors = self._vectors(answers)
                self._cache.update(zip(keys, answers, strict=True))
                return vectors

            return self._reply(answers, read)

        def kept() -> Reply[Vectors] | None:
            answers = [answer for key in keys if (answer := self._cache.get(key)) is not None]
            return self._reply(answers, lambda: self._vectors(answers)) if len(answers) == len(keys) else None

        max_tokens = sum(len(text.encode()) for text in masked)
        return CandidateCall(
            service="Titan embeddings",
            via=VIA,
            aws=aws,
            call=call,
            seconds=SECONDS,
            model=TITAN,
            max_cost=self._prices.of_tokens(TITAN, max_tokens, 0, get_utc_now()),
            kept=kept,
            sent=lambda: len(sent),
        )

    def _reply(self, answers: Sequence[EmbeddingResponse], read: Callable[[], Vectors]) -> Reply[Vectors]:
        tokens = sum(_read_token_count(answer) for answer in answers)
        return Reply(
            read=read,
            cost=self._prices.of_tokens(TITAN, tokens, 0, get_utc_now()),
            input_tokens=tokens,
            request_id=" ".join(answer.request_id for answer in answers),
        )

    def _vectors(self, answers: Sequence[EmbeddingResponse]) -> Vectors:
        rows = [_vector(answer, self._dimensions) for answer in answers]
        return Vectors(f"{TITAN}/{self._dimensions}", np.array(rows, dtype=np.float64))


class EmbeddingResponse(AwsResponse):
    body: bytes


class _Body(BaseModel):
    embedding: list[float]
    tokens: Counted = Field(alias="inputTextTokenCount")


class _Counted(BaseModel):
    tokens: Counted = Field(default=0, alias="inputTextTokenCount")


def _read_token_count(answer: EmbeddingResponse) -> int:
    """Return the token count in a response, even if the rest of the response is not valid."""
    try:
        return _Counted.model_validate_json(answer.body).tokens
    except ValidationError:
        return 0


def _vector(answer: EmbeddingResponse, dimensions: int) -> list[float]:
    try:
        vector = _Body.model_validate_json(answer.body).embedding
    except ValidationError as error:
        raise UnusableAnswer(format_validation_error(error, "its answer")) from error
    if len(vector) != dimensions:
        raise UnusableAnswer(f"its vector has {len(vector)} dimensions, not {dimensions}")
    if not np.all(np.isfinite(vector)) or not np.any(vector):
        raise UnusableAnswer("its vector is zero or not finite")
    return vector
