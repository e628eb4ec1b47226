"""Defines the usage records of AI services, which hold the duration, tokens and cost of each call."""

from decimal import Decimal
from typing import Annotated, Literal, Self, get_args

from pydantic import Field, PlainSerializer, model_validator

from ..base import IncidentId, UtcDatetime, Value
from ..provenance import Provenance

ReasoningTask = Literal[
    "classify", "match", "analyse", "investigate", "draft", "embed", "retrieve", "ask", "remember", "recall", "guard",
    "answer",
]  # fmt: skip
AiService = Literal[
    "Claude",
    "Nova",
    "Titan embeddings",
    "Knowledge Bases",
    "Guardrails",
    "Q Business",
    "Agent memory",
    "Strands",
]
"""The supported AWS AI services. An answer is labelled with a service's name only if that service produced it."""
EndpointService = Literal["OpenAI-compatible", "Anthropic API"]
"""The kinds of model endpoint that are supported outside AWS."""
ENDPOINT_SERVICES: tuple[EndpointService, ...] = get_args(EndpointService)
ENDPOINT_KINDS: dict[str, str] = {
    "OpenAI-compatible": "OpenAI-compatible endpoint",
    "Anthropic API": "endpoint with Anthropic's API",
}
"""What the pages call each kind of model endpoint."""
Price = Literal["listed", "assumed", "unpriced", "free"]
"""The source of a call's price.

A `listed` price comes from a stored price list, and an `assumed` price comes from a dated file of assumptions.
`unpriced` means that the price is unknown, and `free` means that the call cost nothing.
"""

Usd = Annotated[Decimal, PlainSerializer(lambda usd: f"{usd:f}", return_type=str, when_used="json")]
"""An amount in US dollars. It is serialised as a string without an exponent, because a token can cost less than a
millionth of a dollar.
"""


class Cost(Value):
    """The cost of a call to an AI service.

    Attributes:
        usd: The amount, or None if it is unknown.
        basis: The list or the document that the price was taken from.
    """

    usd: Usd | None = Field(default=None, ge=0)
    price: Price = "unpriced"
    basis: str = ""

    @model_validator(mode="after")
    def _known_or_not(self) -> Self:
        if (self.usd is None) != (self.price == "unpriced"):
            raise ValueError(f"a cost of {self.usd} cannot be {self.price!r}; only an unpriced call has no amount")
        return self


FREE = Cost(usd=Decimal(0), price="free")
UNPRICED = Cost()


class Usage(Value):
    """One call to an AI service.

    Attributes:
        agent: The caller, which is an agent's name or `response`.
        service: The AI service, or None if the answer was computed locally.
        provenance: The source of the answer: `local`, `loopback`, AWS, or an endpoint's host. If there was no answer,
            this field gives the reason.
        model: The model's ID. Empty if no model was used.
        latency_ms: The wall-clock time from the request to the complete answer.
        input_tokens, output_tokens: The token counts that the service reported, or None if it reports none.
        requests: The number of HTTP requests, which is usually one.
        request_id: The request ID that AWS assigned.
        cached: Whether an earlier answer was reused instead of making a call.
        fell_back: Why this service or model was used instead of the preferred one. Empty if no fallback was needed.
        error: Why the call failed. Empty if it succeeded.
        intervened: Whether a guardrail changed or blocked the question or the answer.
    """

    task: ReasoningTask
    agent: str
    incident_id: IncidentId | None = None
    service: AiService | EndpointService | None = None
    provenance: Provenance
    model: str = ""
    region: str = ""
    at: UtcDatetime
    latency_ms: float = Field(ge=0)
    input_tokens: int | None = Field(default=None, ge=0)
    output_tokens: int | None = Field(default=None, ge=0)
    cost: Cost = Cost()
    requests: int = Field(default=1, ge=0)
    request_id: str = ""
    cached: bool = False
    fell_back: str = ""
    error: str = ""
    intervened: bool = False

    @property
    def is_stand_in(self) -> bool:
        """Whether the call went to a local stand-in server instead of the AWS service."""
        return self.service is not None and self.provenance.source == "loopback"
