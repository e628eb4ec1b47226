"""Explains why a request to an endpoint failed, and what to do about it."""

import json
import re
from contextlib import suppress
from dataclasses import dataclass, field

from incident_commander.core.utilities.http import describe_http_failure

from ..investigation.citations import remove_control_characters
from ..masking import Masks
from ..reasoner import EndpointCallFailed
from .account_limits import AccountLimit, detect_account_limit
from .endpoint import WORKSPACE_HEADER, ModelEndpoint

_OVERFLOW = re.compile(
    r"context[ _](length|size|window|limit)|max_model_len|maximum model length|(prompt|input) is too long", re.I
)
_CONTEXT_SIZE = re.compile(r"(?:n_ctx\W+|context length (?:is|of) (?:only )?|model length of |tokens > )(\d{3,8})\b")
_UNKNOWN_MODEL = re.compile(r"model|deployment", re.I)
_INVALID_MODEL = re.compile(r"invalid model|model_not_found", re.I)
_NOT_PULLED = re.compile(r"try pulling it|model \W.+\W not found", re.I)
_REGION = re.compile(r"unsupported_country|country, region, or territory|request not allowed", re.I)
_FIREWALL = re.compile(r"virtual network|firewall rules|public access is disabled", re.I)
_OVERLOADED = re.compile(r"overloaded", re.I)
_OUT_OF_MEMORY = re.compile(r"requires more system memory|out of memory", re.I)
_LOADING = re.compile(r"loading model", re.I)
_UNPARSED_OUTPUT = re.compile(
    r"tool_use_failed|json_validate_failed|output_parse_failed|failed_generation|malformed.(function|tool).(call|use)"
    r"|(error|fail\w*|not|unable)\W[^.]{0,20}(pars|decod|extract)\w+[^.]{0,30}((tool|function).call|model.{0,3}output)"
    r"|(tool|function).call[^.]{0,30}((pars|validat)\w+ (error|fail)|not be parsed)"
    r"|failed to (call a function|parse input at)"
    r"|(generated|produced|returned) (an )?invalid (tool|function|json|sequence)|while expecting start token",
    re.I,
)
"""Matches the errors with which servers report that they could not parse what their model wrote."""
_RESPONSES_ONLY = re.compile(r"only (supported|available) (in|on|with|through).{0,12}responses", re.I)
_PARAMETER = re.compile(r"""\bparam\\?['"]: ?\\?['"](\w+)\\?['"]""")
_REASON_KEYS = ("error", "message", "detail", "errors")
_MAX_QUOTE_LENGTH = 300
_MAX_NESTING = 12
"""How deep a reason is searched for. Each gateway between us and the model adds up to three levels."""
_LIMIT_REMEDIES: dict[AccountLimit, str] = {
    "spending": "The account has reached its spend limit. Raise it in the vendor's console, or wait until it resets.",
    "credit": "The account has no credit left. Add credit or a payment method in the vendor's billing settings.",
    "daily_quota": "The account has used its daily quota. Raise it in the vendor's console, or wait until tomorrow.",
    "request_size": "The request has more tokens than the account may use in a minute. Raise that limit in the "
    "vendor's console, or set IC_AI_CONTEXT_TOKENS below it.",
}


class BrokenAnswer(EndpointCallFailed):
    """A server's answer was incomplete, or did not follow the protocol."""


@dataclass
class EndpointRefused(Exception):
    """A server answered with an error.

    Attributes:
        status: The HTTP status. It is 200 if the error arrived in the middle of a streamed response.
        message: The server's own explanation.
        body: The whole body of the response.
        headers: The headers of the response, with names in lower case.
    """

    status: int
    message: str
    body: str = ""
    headers: dict[str, str] = field(default_factory=dict, repr=False)

    def says(self, pattern: re.Pattern[str]) -> bool:
        """Return whether the server's explanation, or the rest of its response, matches a pattern."""
        return bool(pattern.search(f"{self.message} {self.body}"))

    @property
    def reason(self) -> str:
        """The server's explanation, with the parameter that it refused if the response names one."""
        parameter = _PARAMETER.search(self.body)
        return f"{self.message} (parameter {parameter[1]})" if parameter else self.message

    @property
    def is_slip(self) -> bool:
        """Whether the request was accepted, but the server could not parse what the model wrote."""
        return self.says(_UNPARSED_OUTPUT)

    @property
    def account_limit(self) -> AccountLimit | None:
        """The limit of the account that was reached, if a retry does not help against it."""
        limit = detect_account_limit(f"{self.message} {self.body}")
        if self.status == 402:
            return limit or "credit"
        # A proxy also says that a request is too large, but it means the size in bytes.
        is_about_bytes = limit == "request_size" and self.status != 429 and "token" not in self.message.lower()
        return None if is_about_bytes else limit

    @property
    def is_about_request(self) -> bool:
        """Whether the server might accept a modified version of the request.

        This can be true for status 500, which llama.cpp uses for unsupported features.
        """
        return self.status in (200, 400, 404, 422, 500, 501) and not self.is_overflow

    @property
    def is_overflow(self) -> bool:
        """Whether the request was too long for the model."""
        return self.status != 429 and self.says(_OVERFLOW)

    @property
    def context_tokens(self) -> int | None:
        """The model's context size, if the error gives it."""
        found = _CONTEXT_SIZE.search(f"{self.message} {self.body}")
        return int(found[1]) if found else None


def extract_refusal_reason(body: object, depth: int = 0) -> str:
    """Return the explanation in an error response, including that of the provider behind a gateway."""
    if depth > _MAX_NESTING:
        return ""
    if isinstance(body, str) and body.lstrip().startswith(("{", "[")):
        with suppress(ValueError, RecursionError):
            body = json.loads(body)
    if isinstance(body, list) and body and isinstance(body[0], dict) and body[0].keys() & {"error", "message"}:
        body = body[0]
    if not isinstance(body, dict):
        return str(body or "")
    own = next((body[key] for key in _REASON_KEYS if body.get(key)), None)
    metadata = body.get("metadata")
    inner = (metadata.get("raw") if isinstance(metadata, dict) else None) or body.get("innererror")
    if isinstance(own, str) and own == body.get("error"):  # This is often only the name of the status.
        inner = inner or body.get("message") or body.get("detail")
    reasons = (extract_refusal_reason(part, depth + 1) for part in (own, inner))
    return ": ".join(dict.fromkeys(filter(None, reasons))) or str(body or "")


def explain_endpoint_refusal(refused: EndpointRefused, endpoint: ModelEndpoint) -> EndpointCallFailed:
    """Convert a server's error response to a failure that says what to do."""
    if refused.status == 401 and not refused.is_overflow:
        # Servers quote a part of the key in this error.
        what = "rejected the API key. Check" if endpoint.key else "needs an API key. Set"
        return EndpointCallFailed(f"The server {what} {endpoint.setting('key')}.")
    problem, is_down = _problem(refused, endpoint)
    said = "" if refused.message.lstrip().startswith("<") else quote_server_text(refused.message, endpoint).rstrip(".")
    return EndpointCallFailed(f'{problem} It said: "{said}".' if said else problem, is_down=is_down)


def _problem(refused: EndpointRefused, endpoint: ModelEndpoint) -> tuple[str, bool]:
    """Return the problem with its remedy, and whether the next call is likely to fail too."""
    if refused.is_overflow:
        return "The request was too long for the model. Give it a larger context on the server.", False
    if known := _account_problem(refused, endpoint) or _server_problem(refused, endpoint):
        return known, True
    if 400 <= refused.status < 500:
        return f"The server refused the request with HTTP {refused.status}.", False
    failed = f"The server failed{'' if refused.status == 200 else f' with HTTP {refused.status}'}."
    remedy = "Try again later, and check the vendor's status page." if endpoint.vendor else "Check its log."
    return f"{failed} {remedy}", True


def _account_problem(refused: EndpointRefused, endpoint: ModelEndpoint) -> str:
    """Explain a refusal that concerns the account. Vendors use different statuses for these, so the words decide."""
    if limit := refused.account_limit:
        return _LIMIT_REMEDIES[limit]
    if WORKSPACE_HEADER in refused.message:
        return (
            "The key needs a valid workspace. Use a key that belongs to one workspace, or set "
            f"{endpoint.setting('URL')} to {endpoint.url}?{WORKSPACE_HEADER}=ID, with the ID from the Claude Console."
        )
    if refused.status == 429:
        return "The server's rate limit or quota was reached. Wait a minute, or raise the limits of your account."
    if refused.status != 403:
        return ""
    if refused.says(_REGION):
        return "The vendor does not serve the country or region of this server. Use another provider."
    if refused.says(_FIREWALL):
        return "The resource's network rules block this server. Allow its address, or use a private endpoint."
    return f"The server denied access. Check that {endpoint.setting('key')} may use this model."


def _server_problem(refused: EndpointRefused, endpoint: ModelEndpoint) -> str:
    """Explain a refusal that concerns the model or the server."""
    status, model = refused.status, endpoint.model
    if status == 529 or refused.says(_OVERLOADED):
        return "The model is overloaded, which is not a problem with your settings. Try again in a few minutes."
    if refused.says(_RESPONSES_ONLY):
        return f"{model} works only with OpenAI's Responses API, which is not supported. Choose another model."
    if refused.says(_OUT_OF_MEMORY):
        return "The model does not fit into the server's memory. Choose a smaller model or a smaller context."
    if status == 503 and refused.says(_LOADING):
        return "The server is still loading the model. Try again in a minute."
    if (status == 404 and _UNKNOWN_MODEL.search(refused.message)) or refused.says(_INVALID_MODEL):
        check = f"The server has no model named {model}. Check {endpoint.setting('model')}."
        if refused.says(_NOT_PULLED):
            return f"{check} On Ollama, download the model with `ollama pull {model}`."
        return f"{check} On Azure, it is the name of the deployment." if endpoint.vendor == "azure" else check
    if status in (404, 405) or 300 <= status < 400:
        return f"There is no model API at {endpoint.url} (HTTP {status}). Check {endpoint.setting('URL')}."
    return ""


def build_connection_failure(error: BaseException, endpoint: ModelEndpoint) -> EndpointCallFailed:
    """Return the error for a failed connection."""
    reason = describe_http_failure(error, quote_server_text(str(error), endpoint))
    remedy = f"Check {endpoint.setting('URL')}, and that the server is running."
    return EndpointCallFailed(f"The connection to {endpoint.host} failed ({reason}). {remedy}", sent=False)


def build_protocol_failure(endpoint: ModelEndpoint) -> BrokenAnswer:
    """Return the failure for an answer that does not follow the protocol."""
    check = f"{'the provider' if endpoint.is_saved else 'IC_AI'} and {endpoint.setting('URL')}"
    return BrokenAnswer(f"The answer from {endpoint.url} is incomplete or is not from a model API. Check {check}.")


def quote_server_text(text: str, endpoint: ModelEndpoint) -> str:
    """Shorten a server's text to one line, and remove secrets from it."""
    for secret in (endpoint.key, *(value for name, value in endpoint.query.items() if name != "api-version")):
        text = text.replace(secret, "***") if secret else text
    return Masks().hide(" ".join(remove_control_characters(text[: 10 * _MAX_QUOTE_LENGTH]).split()))[:_MAX_QUOTE_LENGTH]
