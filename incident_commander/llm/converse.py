"""Asks Claude and Nova through Bedrock's Converse API, for text or a structured answer, and validates the answer."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from decimal import Decimal
from typing import Any

from pydantic import AliasPath, BaseModel, Field, JsonValue, TypeAdapter, ValidationError

from incident_commander.core.aws.sdk import Aws, AwsError, AwsResponse, Camel, Denied, Rejected
from incident_commander.core.base import JsonObject, get_utc_now
from incident_commander.core.llm.usage import AiService, Cost
from incident_commander.core.utilities.json_texts import map_json_texts
from incident_commander.core.utilities.shortening import shorten_text

from .answer_cache import AnswerCache
from .chat import (
    ANSWER,
    CUT_REASONS,
    EMPTY_ANSWER,
    MALFORMED_CALL,
    UNPARSED_CALL,
    ChatTurn,
    ToolUse,
    TurnRequest,
    compute_cache_key,
)
from .costs.funds import TokenPrice, count_saved_tokens
from .costs.prices import Prices
from .endpoints.call_variants import normalise_tool_use
from .endpoints.dialect import Dialect, build_verbatim_messages
from .endpoints.reasoning_blocks import decode_redacted_thinking
from .masking import Masks
from .models import Model, Models, ModelTask
from .prompts import Prompt
from .reasoner import CandidateCall, Counted, Reply, Slip, UnusableAnswer
from .router import Latencies, ModelChoice, rank_model_choices
from .schemas import inline_schema_references

type _Read[T] = Callable[[_Response, Dialect, str, TurnRequest], T]

CONTEXT_TOKENS = 128_000
"""The context size of Nova Micro, which has the smallest context of the models in models.toml."""
VIA = "bedrock-runtime"
INTERVENED = "guardrail_intervened"
THINKING_TOKENS = 4_000
"""The minimum output limit for a model that refuses `temperature`. Such models think first, within the same limit."""


@dataclass(frozen=True, slots=True)
class Guardrail:
    """A guardrail in the AWS account."""

    id: str
    version: str


class Converse:
    """Creates the candidate calls for a prompt to a language model, in the order in which they are tried.

    Args:
        latencies: The measured latencies.
        guardrail: The Bedrock guardrail to apply to every prompt and answer, if any.
        parameters: Fields for the model's own API. They are sent only in conversations, and only to the model that
            investigates, because the other models would refuse them.
    """

    def __init__(
        self,
        aws: Aws,
        models: Models,
        prices: Prices,
        latencies: Latencies,
        guardrail: Guardrail | None = None,
        parameters: Mapping[str, JsonValue] | None = None,
    ) -> None:
        self._aws = aws
        self._models = models
        self._prices = prices
        self._latencies = latencies
        self._guardrail = guardrail
        self._parameters = dict(parameters or {})
        self._cache: AnswerCache[tuple[_Response, Dialect]] = AnswerCache()
        self._dialects: dict[str, Dialect] = {}

    async def in_form[A: BaseModel, T](
        self, task: ModelTask, prompt: Prompt, form: type[A], read: Callable[[A], T], left_usd: Decimal | None
    ) -> tuple[CandidateCall[T], ...]:
        """Return the candidate calls that ask for a structured answer.

        Args:
            read: A function that converts the model's answer, and raises Unusable if the answer is not valid.
            left_usd: The remaining budget, or None if there is no limit.
        """
        tool: JsonObject = {
            "name": ANSWER,
            "description": "Give your answer. Call it exactly once.",
            "inputSchema": {"json": inline_schema_references(form.model_json_schema())},
        }
        request = replace(self._request(task, prompt), tools=[tool], must_use=ANSWER)
        return await self._candidates(request, lambda said, *_: read(_in_form(said, form, prompt)), left_usd)

    async def context_tokens(self) -> int:
        """Return the context size in tokens that all Bedrock models support."""
        return CONTEXT_TOKENS

    async def price(self, task: ModelTask) -> TokenPrice:
        return self._price_of(self._preferred(task).id_in(await self._region()))

    def _price_of(self, id: str) -> TokenPrice:
        return lambda inputs, outputs, cached: self._prices.of_tokens(id, inputs, outputs, get_utc_now(), cached=cached)

    async def turn(self, request: TurnRequest, left_usd: Decimal | None) -> tuple[CandidateCall[ChatTurn], ...]:
        """Return the candidate calls for one turn. They count as usage of `Strands`, which runs the conversation."""

        def read(said: _Response, dialect: Dialect, id: str, sent: TurnRequest) -> ChatTurn:
            saved_tokens = count_saved_tokens(self._price_of(id), said.usage.cache_read_input_tokens)
            return _turn(sent, said, dialect, id).model_copy(update={"saved_tokens": saved_tokens})

        # After one repeat, the next model takes over.
        return await self._candidates(replace(request, repeats=min(request.repeats // 2, 1)), read, left_usd, "Strands")

    async def in_words[T](
        self, task: ModelTask, prompt: Prompt, read: Callable[[str], T], left_usd: Decimal | None
    ) -> tuple[CandidateCall[T], ...]:
        """Return the candidate calls that ask for a text answer. See `in_form` for the arguments."""
        request = self._request(task, prompt)
        return await self._candidates(request, lambda said, *_: read(_in_words(said, prompt)), left_usd)

    def _preferred(self, task: ModelTask) -> Model:
        return self._models.models[self._models.tasks[task].models[0]]

    def _request(self, task: ModelTask, prompt: Prompt) -> TurnRequest:
        rules = self._models.tasks[task]
        message: JsonObject = {"role": "user", "content": [{"text": prompt.text}]}
        return TurnRequest(task, prompt.system, [message], (), rules.max_tokens, rules.seconds, repeats=0)

    async def _candidates[T](
        self, request: TurnRequest, read: _Read[T], left_usd: Decimal | None, service: AiService | None = None
    ) -> tuple[CandidateCall[T], ...]:
        rules, region = self._models.tasks[request.task], await self._region()
        found: dict[str, CandidateCall[T]] = {}
        choices: dict[str, ModelChoice] = {}
        for model in (self._models.models[name] for name in rules.models):
            id = model.id_in(region)
            # A conversation sets its own limit, and the built-in models, which list their regions, do not think.
            limit = request.max_tokens if service or model.regions else max(request.max_tokens, THINKING_TOKENS)
            parameters = self._parameters if service and id == self._preferred("investigate").id_in(region) else {}
            found[id] = self._candidate(id, service or model.service, request, read, limit, parameters)
            usd = self._compute_max_cost(id, request, request.max_tokens).usd
            choices[id] = ModelChoice(id, usd, self._latencies.typical_ms(request.task, id))
        return tuple(
            found[each.model] for each in rank_model_choices(choices.values(), rules.prefer, rules.goal_ms, left_usd)
        )

    async def _region(self) -> str:
        """Return the region, which determines the inference profile. If it is empty, the call fails and says why."""
        try:
            return (await self._aws.place(VIA)).region
        except AwsError:
            return ""

    def _compute_max_cost(self, id: str, request: TurnRequest, output_tokens: int) -> Cost:
        """Return the cost of a request if nothing can be read from the prompt cache."""
        tokens = request.input_tokens()
        written = tokens if Dialect(has_tool_choice=False).caches(request) else 0
        return self._prices.of_tokens(id, tokens, output_tokens, get_utc_now(), cached=(0, written))

    def _candidate[T](
        self,
        id: str,
        service: AiService,
        request: TurnRequest,
        read: _Read[T],
        thinking_limit: int,
        parameters: JsonObject,
    ) -> CandidateCall[T]:
        key = compute_cache_key(
            id, request.system, request.messages, request.tools, request.must_use, request.max_tokens
        )
        seconds = self._models.tasks[request.task].seconds
        tried: list[Dialect] = []

        async def call() -> Reply[T]:
            tried[:] = [self._dialects.get(id, Dialect())]
            while True:
                try:
                    body = self._body(id, request, tried[-1], thinking_limit, parameters)
                    said = await self._aws.read(_Response, VIA, "Converse", body)
                except AwsError as error:
                    tried.append(_adapt_dialect(tried[-1], error, request))
                else:
                    self._dialects[id] = replace(tried[-1], has_thinking=True)
                    return reply(said, tried[-1])

        def reply(said: _Response, dialect: Dialect) -> Reply[T]:
            def read_and_keep() -> T:
                answer = read(said, dialect, id, request)
                self._cache[key] = said, dialect
                return answer

            usage = said.usage
            cached = usage.cache_read_input_tokens, usage.cache_write_input_tokens
            tokens = usage.input_tokens + sum(cached), usage.output_tokens
            cost = self._prices.of_tokens(id, *tokens, get_utc_now(), cached=cached)
            return Reply(read_and_keep, cost, *tokens, said.request_id, intervened=said.stop_reason == INTERVENED)

        def repeat(reason: str) -> CandidateCall[T] | None:
            if request.repeats <= 0:
                return None
            return self._candidate(id, service, request.as_repeat(reason), read, thinking_limit, parameters)

        return CandidateCall(
            service=service,
            via=VIA,
            aws=self._aws,
            call=call,
            seconds=min(seconds, request.seconds),
            hurried=request.seconds < seconds,
            model=id,
            max_cost=self._compute_max_cost(id, request, thinking_limit),
            max_total_tokens=request.input_tokens() + thinking_limit,
            kept=lambda: reply(*kept) if (kept := self._cache.get(key)) else None,
            sent=lambda: len(tried),
            after_slip=repeat,
        )

    def _body(
        self, id: str, request: TurnRequest, dialect: Dialect, thinking_limit: int, parameters: JsonObject
    ) -> dict[str, object]:
        usual = {"maxTokens": dialect.output_tokens(request.max_tokens), "temperature": 0.0}
        body: dict[str, Any] = {
            "modelId": id,
            "system": [{"text": request.system}],
            "messages": [*map(decode_redacted_thinking, dialect.messages(request, id))],
            "inferenceConfig": usual
            if dialect.has_temperature
            else {"maxTokens": dialect.output_tokens(thinking_limit)},
        }
        if parameters:
            body["additionalModelRequestFields"] = parameters
        if request.tools:
            choice = {"tool": {"name": request.must_use}} if request.must_use else {"auto": {}}
            tools = {"tools": [{"toolSpec": each} for each in request.tools]}
            body["toolConfig"] = tools | ({"toolChoice": choice} if dialect.has_tool_choice else {})
        if guardrail := self._guardrail:
            body["guardrailConfig"] = {"guardrailIdentifier": guardrail.id, "guardrailVersion": guardrail.version}
        return body


def _adapt_dialect(dialect: Dialect, error: AwsError, request: TurnRequest) -> Dialect:
    """Return the dialect to try after a refusal. Raises the refusal, or Slip, if there is none."""
    if "invalid sequence as part of tooluse" in str(error).lower():
        raise Slip(UNPARSED_CALL) from error
    if not isinstance(error, (Rejected, Denied)):  # A model without a prompt cache denies access.
        raise error
    other = dialect.with_shorter_output(str(error), request) or dialect.after_refusal(str(error), may_drop_tools=False)
    if other is None:
        raise error
    return other


class _ToolUse(Camel):
    tool_use_id: str = ""
    name: str
    input: JsonValue = None


class _Block(Camel):
    text: str | None = None
    tool_use: _ToolUse | None = None
    reasoning_content: dict[str, Any] | None = None


class _Output(Camel):
    content: tuple[_Block, ...] = Field(default=(), validation_alias=AliasPath("message", "content"))


class Tokens(Camel):
    """The token counts of a response. `input_tokens` excludes the tokens read from or written to the cache."""

    input_tokens: Counted
    output_tokens: Counted
    cache_read_input_tokens: Counted = 0
    cache_write_input_tokens: Counted = 0


class _Response(AwsResponse):
    output: _Output
    stop_reason: str
    usage: Tokens


_STOPPED = {
    "max_tokens": "it reached its limit of output tokens",
    INTERVENED: "a guardrail intervened",
    "content_filtered": "a content filter blocked it",
    "model_context_window_exceeded": "the prompt is too long for the model",
}


def _require_complete_answer(said: _Response, *well: str) -> None:
    """Raise Unusable if an answer is incomplete."""
    if said.stop_reason not in well:
        raise UnusableAnswer(_STOPPED.get(said.stop_reason, f"it stopped with {said.stop_reason!r}"))


def _in_form[A: BaseModel](said: _Response, form: type[A], prompt: Prompt) -> A:
    _require_complete_answer(said, "tool_use", "end_turn")
    used = [block.tool_use for block in said.output.content if block.tool_use is not None]
    if len(used) != 1 or used[0].name != ANSWER:
        called = ", ".join(repr(each.name) for each in used) or "nothing"
        raise UnusableAnswer(f"it must call {ANSWER!r} once, but called {called}")
    return filled_in(form, used[0].input, prompt.masks)


def filled_in[A: BaseModel](form: type[A], said: JsonValue, masks: Masks) -> A:
    """Validate a model's structured answer, and replace its placeholders with the original values.

    Raises:
        Unusable: the answer is not valid.
    """
    try:
        answer = form.model_validate(said, strict=False)
    except ValidationError as error:
        first = error.errors()[0]
        shown = shorten_text(repr(first["input"]), 80, "...")
        raise UnusableAnswer(f"{_where(first['loc'])} is {shown}: {first['msg']}") from error
    # Placeholders may be anywhere in the JSON; they are replaced only after the answer is known to be valid.
    undone = map_json_texts(
        TypeAdapter(JsonValue).validate_python(answer.model_dump(mode="json")), masks.unmask, in_keys=True
    )
    try:
        return form.model_validate(undone)
    except ValidationError as error:
        # The message may be sent to a model, so it must not contain the value, which is unmasked here.
        first = error.errors()[0]
        raise UnusableAnswer(f"{_where(first['loc'])}, after unmasking: {first['msg']}") from error


def _turn(request: TurnRequest, said: _Response, dialect: Dialect, id: str) -> ChatTurn:
    if said.stop_reason in CUT_REASONS:
        return ChatTurn(is_cut=True)
    if said.stop_reason in (MALFORMED_CALL, "malformed_model_output"):
        raise Slip(UNPARSED_CALL)
    _require_complete_answer(said, "tool_use", "end_turn", "stop_sequence")
    content = said.output.content
    texts = tuple(block.text for block in content if block.text and block.text.strip())
    written = (ToolUse(name=use.name, input=use.input) for block in content if (use := block.tool_use))
    uses = tuple(normalise_tool_use(use, request.tools) for use in written)
    if not texts and not uses:
        raise Slip(EMPTY_ANSWER)
    kept = (block for block in content if block.text in texts or block.tool_use or block.reasoning_content)
    blocks = [block.model_dump(by_alias=True, exclude_none=True) for block in kept]
    return ChatTurn(
        texts=texts, uses=uses, verbatim=build_verbatim_messages(dialect.messages(request, id)[-1], blocks, id)
    )


def _in_words(said: _Response, prompt: Prompt) -> str:
    _require_complete_answer(said, "end_turn", "stop_sequence")
    text = "".join(block.text or "" for block in said.output.content).strip()
    if not text:
        raise UnusableAnswer("it said nothing")
    return prompt.masks.unmask(text)


def _where(place: tuple[int | str, ...]) -> str:
    return ".".join(str(part) for part in place) or "its answer"
