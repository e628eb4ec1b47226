"""Checks the origin, identity and permissions of every request before its route runs."""

from collections.abc import AsyncIterator, Sequence
from functools import partial

import httpx
from fastapi import Request
from starlette.types import ASGIApp

from incident_commander.alerts.sources import ENDPOINTS, AlertEndpoint
from incident_commander.alerts.sources.pagerduty import ROUTING_KEY_CHARACTERS
from incident_commander.core.access import Operator
from incident_commander.core.access.identity import find_client_address, get_session_cookie_name
from incident_commander.core.access.origins import Origins, explain_how_to_allow_host
from incident_commander.core.access.rights import Forbidden
from incident_commander.core.access.rules import AccessRule, load_access_rules
from incident_commander.core.access.senders import SenderAuthenticator, UnknownSender, read_opsgenie_api_key
from incident_commander.core.base import Digest
from incident_commander.core.privacy.log_access import limit_logs_to
from incident_commander.incidents.fixing.approvers import list_option_approvers
from incident_commander.incidents.people.permission import Fields, Permission
from incident_commander.web.setup.known_senders import KnownSenders

from ..alerts.body import MAX_OWN_BYTES, read_bytes, read_json
from ..problems import Refused

_IN_PROCESS = "incident_commander.in_process"
"""The ASGI scope key that marks a request as an internal call within this process. External requests cannot set it."""

KEY_NAME = "incident_commander.key_name"
"""The ASGI scope key that holds the name of a sender's API key in IC_ALERT_SECRETS."""
HAS_SECRET = "incident_commander.has_secret"
"""The ASGI scope key that records whether the sender of a change event presented a valid secret.

If routing keys are required, this value authenticates senders that do not have a routing key.
"""

UNPROVEN = "incident_commander.unproven"
"""The ASGI scope key that marks a request whose credentials are in its body, and have therefore not been checked."""
SENDER_SECRET = "incident_commander.sender_secret"
"""The ASGI scope key that marks a sender's request. It holds the sender's valid secret, or no bytes."""

_SOURCES = frozenset(endpoint.path for endpoint in ENDPOINTS)
_ANY_SOURCE = "/api/alerts/{source}"
_APPROVAL = "/api/incidents/{incident_id}/approval"
_BY_ANY_NAME = frozenset((
    "/health/live", "/health/ready", "/ping", "/_health", "/docs", "/openapi.json", "/status", "/status/",
    "/status/{name}",
))  # fmt: skip
"""The paths that are served under any host name.

These paths cover the probes, the API reference and the status page, which may have its own domain.
"""
_BY_ANY_NAME_ON_NETWORK = frozenset(("/health", "/metrics", "/api/session"))
"""The additional paths that are served under any host name if the server listens on a network address.

Monitoring systems and proxies may use host names that the server does not know. These paths expose no incident data.
"""
_SET_ADDRESS = "set IC_PUBLIC_URL to the address of the pages, or add it to IC_ALLOWED_ORIGINS"


class RequestGate:
    """The FastAPI dependency that authorises every request. It stores the caller in the ASGI scope as `user`."""

    def __init__(
        self, permission: Permission, plugins: Sequence[AlertEndpoint] = (), known: KnownSenders | None = None
    ) -> None:
        self._known = known
        self._sources = _SOURCES | {endpoint.path for endpoint in plugins}
        self._permission, self._identity = permission, permission.identity
        settings = self._identity.settings
        self._origins, self._senders = Origins(settings), SenderAuthenticator(settings.alert_secrets)
        self._has_configured_secrets = bool(settings.alert_secrets)
        self._checks_its_senders = {
            "/api/alerts/sns": bool(settings.sns_topics),
            **dict.fromkeys(("/v2/enqueue", "/v2/change/enqueue"), bool(settings.pagerduty_routing_keys)),
        }
        keys = (key for key in settings.pagerduty_routing_keys if len(key.get_secret_value()) == ROUTING_KEY_CHARACTERS)
        secrets = {f"sender {at}": key for at, key in enumerate((*keys, *settings.alert_secrets.values()))}
        self._deployers = SenderAuthenticator(secrets)

    async def __call__(self, request: Request) -> None:
        """Authorise the request, or raise an exception that `problems` converts to an error response."""
        path = request.scope["path"]
        route = _ANY_SOURCE if path in self._sources else request.scope["route"].path_format
        rule = rule_of(request.method, route)
        if rule is None:
            raise Forbidden("this route has no row in the table of rights")
        if request.scope.get(_IN_PROCESS):
            request.scope["user"] = Operator("this process", Digest(""))
            return
        if route.startswith("/integrations/"):
            request.scope[SENDER_SECRET] = b""
        if rule.needs == "link":
            return  # the link is the proof, so no other site or name can misuse the request
        if request.method not in ("GET", "HEAD"):
            self._check_site(request, rule)
        elif rule.needs == "sender":
            self._check_read_by_sender(request)
        elif not self._origins.admits_read(request):
            await self._check_read_by_other_name(request, route)
        if rule.needs == "sender":
            await self._check_sender(request, path)
        elif rule.needs not in ("nothing", "signature"):
            await self._check_caller(request, rule, route)

    async def has_sender_secret(self, request: Request) -> bool:
        """Return whether a request's headers or URL have the secret that alerts need, if they need one."""
        secret, is_required = await self._read_saved_secret()
        has_secret = bool(await self._senders.find_secret(request, _no_body, secret))
        return "origin" not in request.headers and (has_secret or not is_required)

    async def _read_saved_secret(self) -> tuple[str, bool]:
        """Return Setup's secret, and whether Setup or IC_ALERT_SECRETS requires a secret."""
        if self._known is None:
            return "", self._has_configured_secrets
        if not self._known.secret.is_loaded:
            await self._known.load()  # Otherwise, a worker that has just started would admit anybody.
        return self._known.secret.value, self._has_configured_secrets or self._known.secret.is_required

    def _check_site(self, request: Request, rule: AccessRule) -> None:
        headers = request.headers
        host, origin = headers.get("host", ""), headers.get("origin")
        from_browser = origin is not None or get_session_cookie_name(request) in request.cookies
        # Programs with a proof of their own reach a server by any name, such as that of a cluster's service.
        by_any_name = not from_browser and (rule.needs in ("sender", "signature") or "authorization" in headers)
        if origin is not None and not self._origins.is_our_page(origin, host):
            raise Refused(403, "Origin", origin, "pages of this address may not use this server", _SET_ADDRESS)
        if origin is None and not by_any_name and not self._origins.is_our_host(host):
            raise _unknown_host(host)
        kind = headers.get("content-type", "")
        if from_browser and kind.partition(";")[0].strip().lower() != "application/json":
            problem = "a request with an Origin or a session must be JSON"
            raise Refused(415, "Content-Type", kind, problem, "send Content-Type: application/json")

    def _check_read_by_sender(self, request: Request) -> None:
        # A ping changes something although it is a GET, which any page can cause with an image.
        if (site := request.headers.get("sec-fetch-site", "none")) not in ("none", "same-origin"):
            raise Refused(403, "Sec-Fetch-Site", site, "other pages may not use this route", "call it from a program")
        if not read_opsgenie_api_key(request) and not self._origins.admits_read(request):
            raise _unknown_host(request.headers["host"])

    async def _check_read_by_other_name(self, request: Request, route: str) -> None:
        if route in _BY_ANY_NAME or (self._origins.on_network and route in _BY_ANY_NAME_ON_NETWORK):
            return
        if route == "/health" and not (await self._identity.or_nobody(request)).rights.has("read"):
            return  # it gives this caller no details
        # A foreign page can send any header, even that of a proxy, but has no valid token or session.
        if not (await self._identity.of(request)).proof:
            raise _unknown_host(request.headers["host"])

    async def _check_sender(self, request: Request, path: str) -> None:
        body = partial(read_bytes, request)
        secret, is_required = await self._read_saved_secret()
        request.scope[SENDER_SECRET] = b""
        if self._checks_its_senders.get(path):
            request.scope[UNPROVEN] = True
            if path == "/v2/change/enqueue":
                request.scope[HAS_SECRET] = bool(await self._deployers.find_secret(request, body, secret))
            return
        length = request.headers.get("content-length", "")
        # Reading a large body for its signature would refuse a sender that needs no secret.
        may_read = is_required or (length.isdecimal() and float(length) <= MAX_OWN_BYTES)
        request.scope[SENDER_SECRET] = await self._senders.find_secret(request, body if may_read else _no_body, secret)
        if request.scope[SENDER_SECRET] or not is_required:
            request.scope[KEY_NAME] = self._senders.name_of(read_opsgenie_api_key(request))
            return
        remedy = (
            "send the secret from Setup or one of IC_ALERT_SECRETS as a bearer token, an API key or a password, "
            "or sign the body with it"
        )
        raise UnknownSender("Authorization", "alerts need the secret of their source", remedy)

    async def _check_caller(self, request: Request, rule: AccessRule, route: str) -> None:
        who = request.scope["user"] = await self._caller(request, rule)
        try:
            await self._permission.require(who, rule, partial(_fields, request), find_client_address(request))
        except Forbidden as refusal:
            if route != _APPROVAL:
                raise
            found = await list_option_approvers(self._identity.accounts, who, request.path_params["incident_id"])
            refused = next((each for each in found if not each.may_answer), None)
            if refused is None:
                raise
            raise Forbidden(f"{refusal}. {refused.advice}") from refusal

    async def _caller(self, request: Request, rule: AccessRule) -> Operator:
        if (rule.needs, None) not in self._identity.nobody.rights.held:
            return await self._identity.of(request)
        # What is open to everybody is also open to a program with an outdated token.
        if rule.limited or rule.personal:
            return await self._identity.or_nobody(request)
        return await self._identity.find_reader(request)


async def limit_to_reader(request: Request) -> AsyncIterator[None]:
    """Hide the log lines, diffs and model's text that the caller of a reading route may not see.

    This dependency must follow the gate. Other requests act on the whole data, and may start work that outlives them.
    """
    reader: Operator | None = request.scope.get("user")
    with limit_logs_to(reader.log_access if reader and request.method in ("GET", "HEAD") else None):
        yield


def create_in_process_transport(api: ASGIApp) -> httpx.ASGITransport:
    """Return the transport through which this process calls its own API. Such requests need no credentials."""
    return httpx.ASGITransport(lambda scope, receive, send: api({**scope, _IN_PROCESS: True}, receive, send))


def rule_of(method: str, path: str) -> AccessRule | None:
    """Return the access rule of a route, given the route's declared path."""
    path = _ANY_SOURCE if path in _SOURCES else path
    return load_access_rules().get(f"{'GET' if method == 'HEAD' else method} {path}")


async def _no_body() -> bytes:
    return b""


def _unknown_host(host: str) -> Refused:
    return Refused(403, "Host", host, "this is not a name of this server", explain_how_to_allow_host(host))


async def _fields(request: Request) -> Fields:
    """Return the request fields that the permission check needs, such as the incident and the service.

    Each route rejects request bodies that contain unexpected fields.
    """
    named = request.path_params
    if "silence_id" in named:
        return {"do": "end-silence", "silence": named["silence_id"]}
    sent = {} if request.method in ("GET", "HEAD") else await read_json(request, {})
    body = sent if isinstance(sent, dict) else {}
    return {
        "incident": named.get("incident_id"),
        "risk": named.get("risk_id"),
        "other": body.get("to" if "fingerprint" in named else "incident_id"),
        "class": body.get("scope") == "class" or None,
        "turn": "on" if body.get("on") is True else "off",
        **{name: body.get(name) for name in ("plan", "target", "service", "matchers")},
    }
