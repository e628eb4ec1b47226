"""Maps exceptions to the API's error responses, all of the form `{"error": {field, value, problem, remedy}}`."""

import logging
from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial

from fastapi import FastAPI, Request
from fastapi.exceptions import RequestValidationError
from fastapi.responses import JSONResponse
from pydantic import BaseModel
from sqlalchemy.exc import SQLAlchemyError
from starlette.exceptions import HTTPException
from starlette.routing import compile_path

from incident_commander.alerts import (
    BadAlert,
    CannotRegroup,
    Overloaded,
    SnsUnavailable,
    TooManyAlerts,
    Unverified,
    format_rejected_value,
)
from incident_commander.alerts.parsing.bad_alert import WrongContentType
from incident_commander.core.access import TokenUnusable, TooManyAttempts, Unauthenticated
from incident_commander.core.access.accounts import BadAccount
from incident_commander.core.access.identity import find_client_address
from incident_commander.core.access.passwords import BadPassword
from incident_commander.core.access.rights import BadRole, Forbidden
from incident_commander.core.access.senders import UnknownSender
from incident_commander.core.ports import UnknownDemoRun
from incident_commander.core.store import DatabaseClosed, DatabaseLost, DatabaseUnusable, LedgerBroken, UnknownIncident
from incident_commander.core.store.manual_changes import NotPossible, WrongIncidentState
from incident_commander.fixes.catalogue import OutOfBounds
from incident_commander.fixes.policy.trust import BeyondTrust
from incident_commander.incidents.fixing.approvals import CannotRunNow, NotAwaiting, NotPermitted
from incident_commander.incidents.fixing.trust import NotAdvised
from incident_commander.incidents.learning.memory import NotRemembered
from incident_commander.incidents.people.permission import RUNS_SECONDS, TooManyRuns
from incident_commander.incidents.voting.quarantine import NotQuarantined
from incident_commander.oncall.pager_testing import TooManyTests

from .openapi import load_openapi

RETRY_AFTER_SECONDS = 5
"""The retry delay that is sent with a 503 response.

The delay is long enough for a database lock to clear, and shorter than the retry period of any sender.
"""

_log = logging.getLogger(__name__)


class Fault(BaseModel):
    """The details of an error in a request, including how to fix it.

    Attributes:
        field: The path of the field, such as `alerts[3].startsAt`, or `body` if the error applies to the whole body.
        value: The value of the field, shortened and limited to ASCII characters.
        problem: A description of the error.
        remedy: What to send instead.
    """

    field: str
    value: str
    problem: str
    remedy: str


class Problem(BaseModel):
    """The body of all error responses."""

    error: Fault


class Refused(Exception):
    """Raised when a request is invalid or not allowed. `status` is the HTTP status of the response."""

    def __init__(self, status: int, field: str, value: object, problem: str, remedy: str) -> None:
        self.status = status
        self.fault = Fault(field=field, value=format_rejected_value(value), problem=problem, remedy=remedy)
        super().__init__(f"{field}: {problem}")


class BodyTooLarge(Refused):
    """Raised when a request body is larger than `most` bytes."""

    def __init__(self, most: int) -> None:
        remedy = f"send at most {most} bytes in one request; Alertmanager's setting is `max_alerts`"
        super().__init__(413, "body", f"more than {most} bytes", "the body is too large", remedy)


@dataclass(frozen=True, slots=True)
class _Refusal:
    """The error response for an exception. The exception's message is used as the `problem`."""

    status: int
    field: str
    remedy: str

    async def respond(self, _: Request, error: Exception) -> JSONResponse:
        """Return the response for a request that raised the exception."""
        return build_error_response(
            self.status, Fault(field=self.field, value="", problem=str(error), remedy=self.remedy)
        )


_REFUSALS: dict[type[Exception], _Refusal] = {
    Forbidden: _Refusal(403, "role", "ask an admin for access; a token also needs the scope"),
    BadRole: _Refusal(422, "roles", "write roles as viewer, responder:SERVICE or approver:@TEAM"),
    BadPassword: _Refusal(422, "password", "a few unrelated words make a good password"),
    BadAccount: _Refusal(422, "body", "correct it and send the request again"),
    NotAwaiting: _Refusal(409, "plan", "GET /api/approvals lists the open approval requests"),
    CannotRunNow: _Refusal(409, "plan", "the request stays open, so approve it again when the action may run"),
    NotPermitted: _Refusal(403, "operator", "ask an approver to answer on the incident's page"),
    OutOfBounds: _Refusal(422, "arguments", "GET /api/approvals lists the arguments with their bounds"),
    BeyondTrust: _Refusal(422, "level", "GET /api/trust lists the highest level of each class"),
    NotQuarantined: _Refusal(409, "voter", "GET /api/agents/quarantined lists the quarantined agents"),
    NotRemembered: _Refusal(409, "incident_id", "GET /api/memory lists the newest incidents in memory"),
    CannotRegroup: _Refusal(409, "incident_id", "GET /api/incidents/{id} lists an incident's alerts"),
    WrongIncidentState: _Refusal(409, "incident_id", "GET /api/incidents lists the status of each incident"),
    NotPossible: _Refusal(409, "request", "do not repeat the request until the problem described here is solved"),
    NotAdvised: _Refusal(409, "incident_id", "choose an incident whose authorisation is `observe` or `advise`"),
}


def convert_bad_alert(bad: BadAlert) -> Fault:
    """Return the error for an invalid alert."""
    return Fault(field=bad.field, value=bad.value, problem=bad.problem, remedy=bad.remedy)


def build_error_response(status: int, fault: Fault, headers: dict[str, str] | None = None) -> JSONResponse:
    return JSONResponse(Problem(error=fault).model_dump(), status_code=status, headers=headers)


def map_errors(app: FastAPI) -> None:
    """Register the error responses for all exceptions."""

    @app.exception_handler(Refused)
    async def refused(_: Request, error: Refused) -> JSONResponse:
        retry = {"Retry-After": str(RETRY_AFTER_SECONDS)} if error.status == 503 else None
        return build_error_response(error.status, error.fault, retry)

    for fault_type, status in ((BadAlert, 422), (TooManyAlerts, 413), (WrongContentType, 415), (Unverified, 403)):
        app.exception_handler(fault_type)(partial(_bad_alert, status))

    @app.exception_handler(Unauthenticated)
    async def unauthenticated(request: Request, error: Unauthenticated) -> JSONResponse:
        fault = Fault(field=error.field, value="", problem=str(error), remedy=error.remedy)
        if isinstance(error, UnknownSender):
            _log.warning(
                "path=<%s> sender=<%s> | %s",
                format_rejected_value(request.url.path),
                find_client_address(request),
                error,
            )
            return build_error_response(
                401, fault, {"WWW-Authenticate": 'Basic realm="alerts"'}
            )  # SNS waits for this challenge
        return build_error_response(401, fault, {"WWW-Authenticate": "Bearer"})

    @app.exception_handler(TooManyRuns)
    async def too_many_runs(_: Request, error: TooManyRuns) -> JSONResponse:
        fault = Fault(field="request", value="", problem=str(error), remedy="try again later")
        return build_error_response(429, fault, {"Retry-After": str(RUNS_SECONDS)})

    @app.exception_handler(TooManyTests)
    async def too_many_tests(_: Request, error: TooManyTests) -> JSONResponse:
        fault = Fault(field="name", value="", problem=str(error), remedy="try again later")
        return build_error_response(429, fault, {"Retry-After": str(error.retry_after_seconds)})

    @app.exception_handler(TooManyAttempts)
    async def too_many(_: Request, error: TooManyAttempts) -> JSONResponse:
        remedy = f"wait {error.retry_after_seconds} seconds; make sure that it is correct"
        fault = Fault(field="token", value="", problem=str(error), remedy=remedy)
        return build_error_response(429, fault, {"Retry-After": str(error.retry_after_seconds)})

    @app.exception_handler(TokenUnusable)
    async def token_unusable(_: Request, error: TokenUnusable) -> JSONResponse:
        _log.error("the operator token cannot be used: %s", error)
        return _later("token", str(error), RETRY_AFTER_SECONDS)

    @app.exception_handler(RequestValidationError)
    async def invalid(_: Request, error: RequestValidationError) -> JSONResponse:
        first = error.errors()[0]
        field = _field(first["loc"])
        remedy = "see /docs for the valid parameters"
        return build_error_response(
            422,
            Fault(
                field=field, value=format_rejected_value(first.get("input")), problem=str(first["msg"]), remedy=remedy
            ),
        )

    @app.exception_handler(UnknownIncident)
    async def unknown_incident(request: Request, error: UnknownIncident) -> JSONResponse:
        value = format_rejected_value(request.path_params.get("incident_id"))
        remedy = "GET /api/incidents lists all incidents"
        return build_error_response(404, Fault(field="incident_id", value=value, problem=str(error), remedy=remedy))

    for kind, refusal in _REFUSALS.items():
        app.add_exception_handler(kind, refusal.respond)

    @app.exception_handler(UnknownDemoRun)
    async def unknown_run(request: Request, error: UnknownDemoRun) -> JSONResponse:
        value = format_rejected_value(request.path_params.get("run_id"))
        remedy = "POST /api/incidents/demo starts a demo run and answers with its id"
        return build_error_response(
            404, Fault(field="run_id", value=value, problem="there is no such demo run", remedy=remedy)
        )

    @app.exception_handler(HTTPException)
    async def http(request: Request, error: HTTPException) -> JSONResponse:
        value = format_rejected_value(f"{request.method} {request.url.path}")
        headers = dict(error.headers) if error.headers else None
        if error.status_code == 405:
            headers = {"Allow": await _list_allowed_methods(app, request.url.path)}
        fault = Fault(field="request", value=value, problem=str(error.detail), remedy="see /docs for all endpoints")
        return build_error_response(error.status_code, fault, headers)

    @app.exception_handler(Overloaded)
    @app.exception_handler(SnsUnavailable)
    async def not_now(_: Request, error: Overloaded | SnsUnavailable) -> JSONResponse:
        return _later("request", str(error), error.retry_after_seconds)

    @app.exception_handler(SQLAlchemyError)
    @app.exception_handler(DatabaseClosed)
    @app.exception_handler(DatabaseUnusable)
    @app.exception_handler(LedgerBroken)
    async def store_down(request: Request, error: Exception) -> JSONResponse:
        _log.error("path=<%s> | the database could not answer: %r", format_rejected_value(request.url.path), error)
        is_public = isinstance(error, LedgerBroken | DatabaseLost)
        what = str(error) if is_public else f"the database could not answer: {type(error).__name__}"
        return _later("database", what, RETRY_AFTER_SECONDS)

    @app.exception_handler(Exception)
    async def unforeseen(request: Request, error: Exception) -> JSONResponse:
        _log.error("path=<%s> | unexpected error: %r", format_rejected_value(request.url.path), error)
        fault = Fault(
            field="request",
            value=format_rejected_value(request.url.path),
            problem=f"internal error: {type(error).__name__}",
            remedy="the request is not the cause; the server's log has the details",
        )
        return build_error_response(500, fault)


async def _bad_alert(status: int, _: Request, error: BadAlert) -> JSONResponse:
    return build_error_response(status, convert_bad_alert(error))


async def _list_allowed_methods(app: FastAPI, path: str) -> str:
    """Return all HTTP methods that are allowed on a path. Starlette reports the methods of only one matching route."""
    document = await load_openapi(app)
    found = [
        (len(convertors), operations.keys() & {"get", "put", "post", "delete", "patch"})
        for template, operations in document["paths"].items()
        for pattern, _, convertors in [compile_path(template)]
        if pattern.match(path)
    ]
    _, methods = min(found, key=lambda each: each[0], default=(0, set[str]()))
    return ", ".join(sorted(method.upper() for method in methods))


def _later(field: str, problem: str, seconds: int) -> JSONResponse:
    fault = Fault(field=field, value="", problem=problem[:500], remedy=f"send the request again in {seconds} seconds")
    return build_error_response(503, fault, {"Retry-After": str(seconds)})


def _field(location: Sequence[int | str]) -> str:
    """Return the path of a field: `("query", "limit")` becomes `limit`, `("body", "a", 3)` becomes `a[3]`."""
    parts = location[1:] if len(location) > 1 else location
    path = "".join(f"[{part}]" if isinstance(part, int) else f".{part}" for part in parts).lstrip(".")
    return ascii(path)[1:-1][:120]
