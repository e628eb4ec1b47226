"""Checks the origin, identity and permissions of every request before its route runs."""

from collections.abc import AsyncIterator, Sequence
from functools import partial

import httpx
from fastapi import Request
from starlette.types import ASGIApp

from incident_commander.alerts.sources import ENDPOINTS, AlertEndpoint
from incident_commander.core.access import Operator
from incident_commander.core.access.identity import find_client_address, get_session_cookie_name
from incident_commander.core.access.origins import Origins, explain_how_to_allow_host
from incident_commander.core.access.rights import Forbidden
from incident_commander.core.access.rules import AccessRule, load_access_rules
from incident_commander.core.access.senders import read_opsgenie_api_key
from incident_commander.core.base import Digest
from incident_commander.core.privacy.log_access import limit_logs_to
from incident_commander.incidents.fixing.approvers import list_option_approvers
from incident_commander.incidents.people.permission import Fields, Permission
from incident_commander.web.setup.known_senders import KnownSenders

from ..alerts.body import read_json
from ..problems import Refused
from .sender_check import SENDER_SECRET, SenderCheck

_IN_PROCESS = "incident_commander.in_process"
"""The ASGI scope key that marks a request as an internal call within this process. External requests cannot set it."""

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
        self._sources = _SOURCES | {endpoint.path for endpoint in plugins}
        self._permission, self._identity = permission, permission.identity
        self._origins = Origins(self._identity.settings)
        self.senders = SenderCheck(self._identity, known)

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
            await self.senders.admit(request, path)
        elif rule.needs not in ("nothing", "signature"):
            await self._check_caller(request, rule, route)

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
        "run": named.get("run_id", request.query_params.get("practice_run")),
        "risk": named.get("risk_id"),
        "other": body.get("to" if "fingerprint" in named else "incident_id"),
        "class": body.get("scope") == "class" or None,
        "turn": "on" if body.get("on") is True else "off",
        **{name: body.get(name) for name in ("plan", "target", "service", "matchers")},
    }
