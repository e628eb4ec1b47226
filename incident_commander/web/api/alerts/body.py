"""Reads a request's JSON body and enforces the size limit as the data arrives."""

import asyncio
import inspect
import json
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from email.message import Message
from functools import cache, partial, wraps
from typing import Any, ClassVar
from urllib.parse import unquote_to_bytes

from fastapi import APIRouter, Request
from pydantic import BaseModel, JsonValue, ValidationError
from starlette.requests import ClientDisconnect

from incident_commander.alerts import MAX_BODY_BYTES, Overloaded
from incident_commander.core.utilities.json_schema import inline_references
from incident_commander.core.utilities.json_texts import parse_shallow_json

from ..problems import BodyTooLarge, Refused
from .forms import parse_form
from .json_size import SLICE_BYTES, TooManyValues, ValueCounter
from .json_steps import parse_json_in_steps

MAX_OWN_BYTES = 4 * 1024 * 1024
"""The maximum request body size for endpoints other than the alert endpoints."""

MAX_DRAINED_BYTES = 3 * MAX_BODY_BYTES
"""The number of bytes beyond the size limit that are read and discarded.

Some senders read the response only after they have sent the whole body.
"""

MAX_HELD_BYTES = 3 * MAX_BODY_BYTES
"""The maximum total size of the request bodies in memory. Further requests get a 503 response and can be retried."""

LARGE_BYTES = 128 * 1024
"""Bodies of this size or larger are parsed in a thread, because parsing them takes longer than a millisecond."""

_TURN_SECONDS = 0.001
"""The maximum time spent counting JSON values before yielding to the event loop."""

_FORM_FIELD = b"payload="
"""The prefix of a form body that has the JSON in one field. GitHub's webhooks use this format by default."""

ACCEPTS_FORMS = "incident_commander.accepts_forms"
"""The ASGI scope key with which a route accepts a form, or an empty body, as an object."""

_READ = "incident_commander.body"
"""The ASGI scope key that holds the body if the request gate has already read it."""

_parser = ThreadPoolExecutor(1, "large-body")
"""The thread that parses large bodies.

It parses one body at a time, because parsing needs several times the body's size in memory.
"""

_plugin_parsers = ThreadPoolExecutor(8, "plugin-body")


async def read_bytes(request: Request) -> bytes:
    """Return the raw body of a request to a non-alert endpoint.

    Raises:
        Refused: The body is too large or incomplete.
    """
    with _Memory() as memory:
        raw = request.scope[_READ] = bytes(await _read_bytes(request, MAX_OWN_BYTES, memory))
    return raw


async def read_json(request: Request, empty: JsonValue = None) -> JsonValue:
    """Return the JSON body of a request to a non-alert endpoint.

    If the body is empty and `empty` is given, return `empty`.

    Raises:
        Refused: The body is too large or has too many values (413), is compressed (415), or is not JSON (400).
    """
    raw = await read_bytes(request)
    if len(raw) >= LARGE_BYTES:
        return await asyncio.get_running_loop().run_in_executor(_parser, _decode, raw, request)
    return empty if not raw and empty is not None else _decode(raw, request)


async def read_parsed[T](request: Request, parse: Callable[[JsonValue], T], *, may_block: bool = False) -> T:
    """Parse the body of an alert request with `parse`.

    Large bodies are parsed in a thread, so that they do not block other requests.

    Args:
        may_block: Whether `parse` may wait for a plugin. If true, `parse` runs in separate threads that the built-in
            endpoints do not use.

    Raises:
        Refused: The body is rejected for one of the reasons that `read_json` lists.
        Overloaded: Too many other bodies are in memory. The request can be retried later.
        Exception: Any exception that `parse` raises.
    """
    with _Memory() as memory:
        raw = await _read_bytes(request, MAX_BODY_BYTES, memory, count_values=True)
        if may_block:
            loop, decode = asyncio.get_running_loop(), partial(_decode, raw, request)
            body = decode() if len(raw) < LARGE_BYTES else await loop.run_in_executor(_parser, decode)
            return await loop.run_in_executor(_plugin_parsers, parse, body)
        if len(raw) < LARGE_BYTES:
            return parse(_decode(raw, request))
        return await asyncio.get_running_loop().run_in_executor(_parser, lambda: parse(_decode(raw, request)))


async def read_as[M: BaseModel](model: type[M], request: Request, empty: JsonValue = None) -> M:
    """Return the body as a pydantic model.

    Raises:
        Refused: The body is rejected for one of the reasons that `read_json` lists, or does not match the model (422).
    """
    try:
        return model.model_validate(await read_json(request, empty))
    except ValidationError as error:
        first = error.errors()[0]
        field = ascii(".".join(str(part) for part in first["loc"]) or "body")[1:-1][:120]
        remedy = f"send {', '.join(model.model_fields)} as /docs shows"
        raise Refused(422, field, first["input"], first["msg"], remedy) from error


@cache
def build_model_body_schema(model: type[BaseModel], *, required: bool = True) -> dict[str, object]:
    """Return the OpenAPI definition of a request body that is parsed by `read_as`."""
    schema = inline_references(model.model_json_schema())
    return {"requestBody": {"required": required, "content": {"application/json": {"schema": schema}}}}


class JsonBodyRouter(APIRouter):
    """A router whose endpoints take their JSON body as the parameter `asked`, annotated with its pydantic model.

    The body is read with `read_as` after the gate and the other parameters have been checked. FastAPI's own parser
    would read it before that, and without a size limit. An endpoint that needs the request names it `request`.
    """

    def add_api_route(self, path: str, endpoint: Callable[..., Any], **options: Any) -> None:  # noqa: ANN401
        if asked := inspect.signature(endpoint).parameters.get("asked"):
            endpoint = _supply_body(endpoint, asked.annotation)
            options["openapi_extra"] = build_model_body_schema(asked.annotation)
        super().add_api_route(path, endpoint, **options)


def _supply_body(endpoint: Callable[..., Any], model: type[BaseModel]) -> Callable[..., Any]:
    """Wrap an endpoint so that FastAPI passes it the request, from which the parameter `asked` is read."""
    signature = inspect.signature(endpoint)

    @wraps(endpoint)
    async def call_with_body(request: Request, **arguments: object) -> object:
        if "request" in signature.parameters:
            arguments["request"] = request
        return await endpoint(asked=await read_as(model, request), **arguments)

    others = [parameter for name, parameter in signature.parameters.items() if name not in ("asked", "request")]
    request = inspect.Parameter("request", inspect.Parameter.POSITIONAL_OR_KEYWORD, annotation=Request)
    call_with_body.__signature__ = signature.replace(parameters=[request, *others])  # type: ignore[attr-defined]
    return call_with_body


class _Memory:
    """Counts a body's size towards the total size of all bodies in memory for the duration of a `with` block."""

    held: ClassVar[int] = 0

    def __init__(self) -> None:
        self._own = 0

    def __enter__(self) -> _Memory:
        return self

    def add(self, size: int) -> None:
        if _Memory.held + size > MAX_HELD_BYTES:
            raise Overloaded(f"other requests of {_Memory.held} bytes are being read; send this one again")
        self._own += size
        _Memory.held += size

    def release(self) -> None:
        _Memory.held -= self._own
        self._own = 0

    def __exit__(self, *_: object) -> None:
        self.release()


async def _read_bytes(request: Request, most: int, memory: _Memory, *, count_values: bool = False) -> bytearray:
    """Receive the body of a request.

    If `count_values` is true, a body with too many JSON values is rejected before it has been fully loaded into memory.
    """
    if _READ in request.scope:
        return bytearray(request.scope[_READ])
    declared = request.headers.get("content-length", "")
    if declared.isdecimal() and int(declared) > most and request.headers.get("expect"):
        raise BodyTooLarge(most)  # the sender waits for a response before it sends the body
    body, size, counted = bytearray(), 0, 0
    counter: ValueCounter | None = None
    refusal: Refused | None = None
    try:
        async for chunk in request.stream():
            size += len(chunk)
            if size > most + MAX_DRAINED_BYTES:
                break
            if size > most or refusal:
                body.clear()
                memory.release()
                continue
            memory.add(len(chunk))
            body += chunk
            if size >= LARGE_BYTES and count_values and not _compression(request):
                counter = counter or ValueCounter(json.detect_encoding(body))
                refusal, counted = await _count(counter, body, counted), size
    except ClientDisconnect as error:
        raise Refused(
            400, "body", f"{size} bytes", "the connection ended before the end of the body", "send it again"
        ) from error
    if size > most:
        raise BodyTooLarge(most)
    if refusal:
        raise refusal
    return body


async def _count(counter: ValueCounter, body: bytearray, start: int) -> TooManyValues | None:
    """Count the JSON values in the body from the offset `start`, yielding regularly so that other requests can run.

    Return the error if there are too many values, and None otherwise.
    """
    resumed = time.monotonic()
    for at in range(start, len(body), SLICE_BYTES):
        try:
            counter.add(bytes(body[at : at + SLICE_BYTES]))
        except TooManyValues as refusal:
            body.clear()
            return refusal
        if time.monotonic() - resumed > _TURN_SECONDS:
            await asyncio.sleep(0)
            resumed = time.monotonic()
    return None


def _compression(request: Request) -> str:
    named = request.headers.get("content-encoding", "").strip().lower()
    return "" if named == "identity" else named


def _decode(raw: bytes | bytearray, request: Request) -> JsonValue:
    if compressed := _compression(request):
        remedy = "send the same JSON uncompressed, without this header"
        raise Refused(415, "Content-Encoding", compressed, "compressed bodies are not supported", remedy)
    if (
        request.scope.get(ACCEPTS_FORMS)
        and (form := parse_form(raw, request.headers.get("content-type", ""))) is not None
    ):
        return form
    if raw.startswith(_FORM_FIELD):
        raw = unquote_to_bytes(bytes(raw[len(_FORM_FIELD) :]).partition(b"&")[0].replace(b"+", b" "))
    text = _text(raw, request)
    try:
        return parse_shallow_json(text, json.loads if len(raw) < LARGE_BYTES else _load_large)
    except json.JSONDecodeError as error:
        where = f"line {error.lineno}, column {error.colno}"
        raise Refused(400, "body", text[:80], f"this is not JSON: {error.msg} at {where}", "send JSON") from error
    except (ValueError, RecursionError) as error:
        raise Refused(
            400,
            "body",
            text[:80],
            "the JSON is nested too deeply or has a number that is too long",
            "send simpler JSON",
        ) from error


def _load_large(text: str) -> JsonValue:
    # A signed body, or one in a charset that its header names, was not counted while it was received.
    counter = ValueCounter()
    for at in range(0, len(text), SLICE_BYTES):
        counter.add(text[at : at + SLICE_BYTES].encode("ascii", "replace"))
    return parse_json_in_steps(text)


def _text(raw: bytes | bytearray, request: Request) -> str:
    """Decode a body to text.

    The first bytes determine whether it is UTF-8, UTF-16 or UTF-32. The charset in Content-Type is the fallback.
    """
    encoding = json.detect_encoding(raw)
    try:
        return raw.decode(encoding)
    except UnicodeDecodeError as error:
        header = Message()
        header["Content-Type"] = request.headers.get("content-type", "")
        try:
            return raw.decode(header.get_content_charset(encoding))
        except UnicodeError, LookupError:
            remedy = "send JSON in UTF-8, or name the encoding: `Content-Type: application/json; charset=...`"
            problem = f"byte {error.start} is not {encoding.upper()}"
            raise Refused(400, "body", bytes(raw[:40]), problem, remedy) from error
