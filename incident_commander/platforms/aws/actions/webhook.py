"""Runs a custom runbook through a signed webhook, for actions that no AWS API call can perform.

The request is `POST url` with `{action, target, arguments, idempotency_key, service}` as JSON. The run's status is
polled with `GET url` and the same key. Both requests carry `Idempotency-Key` and `Incident-Commander-Signature:
t=SECONDS,v1=HEX`, where HEX is the HMAC-SHA256 of `SECONDS.METHOD.KEY.BODY`, keyed with the shared secret. The response
to both is `{"status": "unknown" | "running" | "succeeded" | "failed", "detail": "..."}`. The receiver must run the
runbook only once per key, even if the request is repeated. A runbook with parameters also gets `parameters`, an object
with their values.
"""

import hashlib
import hmac
import time
from collections.abc import Mapping
from typing import ClassVar, Literal, NamedTuple

import httpx
from pydantic import BaseModel, Field, SecretStr, ValidationError

from incident_commander.core.aws.sdk import (
    AwsError,
    BadAnswer,
    Denied,
    NoAnswer,
    NotFound,
    Rejected,
    ServerFault,
    Throttled,
    Unreachable,
)
from incident_commander.core.base import JsonObject, encode_canonical_json
from incident_commander.core.fixes.plan import Action, ActionName
from incident_commander.core.privacy.webhook_urls import hide_webhook_url, shorten_webhook_url
from incident_commander.core.utilities.http import HttpFailed, guard_http_call, read_limited_body
from incident_commander.fixes.actions.kind import select_action_names

from .operation import Impossible, MutatingCall, Name, Operations, Progress
from .runbook_entries import ParameterEntry, ParameterName, RunbookEntry, SafeUrl

KEY_HEADER = "Idempotency-Key"
SIGNATURE_HEADER = "Incident-Commander-Signature"
TOLERANCE_SECONDS = 300
"""The maximum difference between a signature's timestamp and the current time."""
_MAX_RESPONSE_BYTES = 65_536
_TIMEOUT_SECONDS = 20.0
_STATES = {"unknown": "untouched", "running": "working", "succeeded": "done", "failed": "failed"}


class RunbookWebhook(RunbookEntry):
    """A custom runbook that is started by a signed webhook.

    `secret` is the name of a key in IC_RUNBOOK_SECRETS.
    """

    type: Literal["webhook"]
    url: SafeUrl
    secret: Name
    actions: tuple[ActionName, ...] = Field(min_length=1)
    wait_seconds: float = Field(default=900, gt=0)
    parameters: dict[ParameterName, ParameterEntry] = {}

    id_format = "{url}"

    @property
    def id(self) -> str:
        return self.exact_id.replace(self.url, shorten_webhook_url(self.url), 1)

    @property
    def exact_id(self) -> str:
        return super().id

    @property
    def open_parameters(self) -> Mapping[str, ParameterEntry]:
        return self.parameters

    @classmethod
    def operations(cls) -> Operations:
        return dict.fromkeys(
            select_action_names(lambda kind: not (kind.restores_value or kind.spec.opt_in)), RunWebhook
        )


class NoSecret(ValueError):
    """A webhook's secret is missing."""


class BadSignature(ValueError):
    """A request's signature is not valid for this secret, or its timestamp is too far from the current time."""


def sign(secret: SecretStr, method: str, key: str, body: bytes, at: int) -> str:
    """Return the signature header of a request sent at `at`, in seconds since the epoch."""
    return f"t={at},v1={_mac(secret, method, key, body, at)}"


def verify_webhook_signature(secret: SecretStr, method: str, key: str, body: bytes, header: str, now: float) -> None:
    """Verify the signature of a request. A receiver must call this before it processes the request.

    Raises:
        BadSignature: The header is malformed, its timestamp is too far from the current time, or the signature does not
            match this secret and request.
    """
    stamp, _, mac = header.removeprefix("t=").partition(",v1=")
    if not header.startswith("t=") or not stamp.isdecimal() or not stamp.isascii():
        raise BadSignature(f"the signature {header[:100]!r} is not of the form t=SECONDS,v1=HEX")
    if abs(now - int(stamp)) > TOLERANCE_SECONDS:
        raise BadSignature(
            f"the signature's timestamp is {stamp}, but the time is {now:.0f}; check both clocks, or it is a replay"
        )
    if not hmac.compare_digest(mac.encode(), _mac(secret, method, key, body, int(stamp)).encode()):
        raise BadSignature("the signature was made with another secret or for another request")


def _mac(secret: SecretStr, method: str, key: str, body: bytes, at: int) -> str:
    text = f"{at}.{method}.{key}.".encode() + body
    return hmac.new(secret.get_secret_value().encode(), text, hashlib.sha256).hexdigest()


class _WebhookStatus(BaseModel):
    status: Literal["unknown", "running", "succeeded", "failed"]
    detail: str = Field(default="", max_length=10_000)


class RunWebhook:
    """The Task that runs a webhook's runbook.

    The task's state is the status that the webhook reports, and its goal is the request to send.
    """

    permissions: ClassVar[tuple[str, ...]] = ()
    reversible: ClassVar[bool] = False
    repeatable: ClassVar[bool] = True

    def __init__(self, http: httpx.AsyncClient, resource: RunbookWebhook, secret: SecretStr) -> None:
        self._http = http
        self._resource = resource
        self._secret = secret

    def longest_wait(self) -> float:
        return self._resource.wait_seconds

    def source(self) -> str:
        return "webhook"

    async def observed(self, token: str, goal: JsonObject | None) -> JsonObject:
        """Return the webhook's status for the token."""
        answer = await self._ask("GET", token, b"")
        return {"status": answer.status, "detail": hide_webhook_url(answer.detail, self._resource.url)}

    def compute_goal(self, start: JsonObject, action: Action) -> JsonObject:
        """Return the request to send."""
        request: JsonObject = {"action": action.name, "target": action.listed_target, "arguments": {**action.arguments}}
        if values := self._resource.read_values(action):
            entries = self._resource.parameters
            request["parameters"] = {name: int(text) if entries[name].range else text for name, text in values.items()}
        return request

    def compute_undo_goal(self, start: JsonObject) -> JsonObject:
        """Raise an error, because a runbook cannot be undone."""
        raise Impossible(f"what {self._resource.id} did cannot be undone; a person must decide what to do")

    def build_call(self, now: JsonObject, goal: JsonObject, token: str) -> MutatingCall:
        """Return the request, formatted for display."""
        parameters = {**goal, "idempotency_key": token}
        return MutatingCall(
            service="webhook", operation=f"POST {shorten_webhook_url(self._resource.url)}", parameters=parameters
        )

    def judged(self, start: JsonObject, goal: JsonObject, now: JsonObject) -> Progress:
        """Convert the webhook's status to a `Progress` value."""
        answer = _WebhookStatus.model_validate(now)
        seen = f"the webhook says {answer.status}: {_shown(answer.detail)}"
        return Progress(state=_STATES[answer.status], detail=seen)

    async def sent(self, now: JsonObject, goal: JsonObject, token: str) -> str:
        """Post the request."""
        body = {**goal, "service": self._resource.service, "idempotency_key": token}
        await self._ask("POST", token, encode_canonical_json(body))
        return token

    async def _ask(self, method: str, key: str, body: bytes) -> _WebhookStatus:
        request = SignedRequest(method, self._resource.url, key, body, _TIMEOUT_SECONDS)
        return await send_signed_request(self._http, request, self._secret, _WebhookStatus)


class SignedRequest(NamedTuple):
    """A request to a webhook, or to the list of a runbook's parameter."""

    method: str
    url: str
    key: str
    body: bytes
    timeout_seconds: float


async def send_signed_request[Answer: BaseModel](
    http: httpx.AsyncClient, request: SignedRequest, secret: SecretStr, form: type[Answer]
) -> Answer:
    """Send a request, and return its answer. Raises AwsError."""
    method, url, key, body, timeout_seconds = request
    call = f"webhook:{method}"
    where = f"{method} {shorten_webhook_url(url)}"
    headers = {KEY_HEADER: key, SIGNATURE_HEADER: sign(secret, method, key, body, int(time.time()))}
    if body:
        headers["Content-Type"] = "application/json"
    try:
        async with (
            guard_http_call(),
            http.stream(
                method,
                url,
                headers=headers,
                content=body,
                timeout=timeout_seconds,
                follow_redirects=False,
            ) as response,
        ):
            said = await read_limited_body(response, _MAX_RESPONSE_BYTES, truncate=True)
    except HttpFailed as failure:
        cause = str(failure) if failure.is_explained else hide_webhook_url(repr(failure.error), url)
        if failure.may_have_arrived:
            reason = f"{where} gave no answer: {cause}; it will be asked again with the same key"
            raise NoAnswer(call, "", reason) from failure
        reason = f"{where} could not be reached: {cause}; check the address"
        raise Unreachable(call, "", reason) from failure
    quoted = _shown(hide_webhook_url(said.decode(errors="replace"), url))
    if not response.is_success:
        raise _build_refusal_error(call, where, response.status_code, quoted)
    try:
        return form.model_validate_json(said)
    except ValidationError as error:
        wrong = error.errors()[0]["msg"]
        raise BadAnswer(call, "", f"{where} answered {quoted}: {wrong}") from error


def _build_refusal_error(call: str, where: str, status: int, quoted: str) -> AwsError:
    code, what = str(status), f"{where} answered {status}: {quoted}"
    if status >= 500 or status == 408:
        return ServerFault(call, code, f"{what}; it will be asked again with the same key")
    if status == 429:
        return Throttled(call, code, f"{what}; wait")
    if status in (401, 403):
        return Denied(call, code, f"{what}; check the secret that both sides share", "the shared secret")
    if status == 404:
        return NotFound(call, code, f"{what}; check the address in the resources file")
    return Rejected(call, code, f"{what}; check what the webhook expects")


def _shown(text: str) -> str:
    """Shorten external text and put it on one line."""
    return "".join(letter if letter.isprintable() else " " for letter in text)[:300]
