"""The routes under `/v2/alerts`."""

import uuid
from collections.abc import Callable
from datetime import UTC, datetime
from typing import Annotated

from fastapi import APIRouter, Path, Query, Request
from fastapi.responses import JSONResponse
from pydantic import JsonValue

from incident_commander.alerts import BadAlert
from incident_commander.alerts.opsgenie.actions import IdentifierType, OwnAlerts, build_opsgenie_id
from incident_commander.alerts.opsgenie.alerts import ALIAS, build_opsgenie_fields, compute_tiny_id, read_alert
from incident_commander.alerts.parsing.fields import convert_json_to_text, read_object
from incident_commander.core.alert import Alert, Severity
from incident_commander.core.base import Fingerprint, JsonObject
from incident_commander.core.store import StoredAlert

from ..alerts.body import read_json
from ..alerts.requests import build_alert_body_schema, read_alerts, store_alerts
from ..guards.sender_check import build_unverified_refusal, is_unverified_sender, require_verified_sender
from ..problems import Refused
from ..services import ApiServices
from .protocol import (
    RESPONSES,
    OpsgenieAnswer,
    build_opsgenie_response,
    build_unsupported_error,
    decode_path_parameter,
    find_key_team,
    hash_caller_key,
)
from .request_ids import ACTIONS, NO_ALERT, RESULTS, RequestId

_POSTED = ("close", "acknowledge", "notes", "tags", "details")
_PUT = ("message", "description", "priority")
_PRIORITIES: dict[Severity, str] = {"critical": "P1", "high": "P2", "medium": "P3", "low": "P4"}
_IDENTIFIER_TYPES: dict[str, IdentifierType] = {"": "id", "id": "id", "alias": "alias", "tiny": "tiny"}

_Type = Annotated[str, Query(alias="identifierType", json_schema_extra={"enum": ["id", "alias", "tiny"]})]
_Posted = Annotated[str, Path(json_schema_extra={"enum": list(_POSTED)})]
_Put = Annotated[str, Path(json_schema_extra={"enum": list(_PUT)})]

_TEXT: JsonValue = {"type": "string"}
_FIELDS: JsonObject = {
    **dict.fromkeys(("message", "description", "priority", "note", "user"), _TEXT),
    "tags": {"type": "array", "items": _TEXT},
    "details": {"type": "object"},
}
_ALERT: JsonValue = {
    "type": "object",
    "properties": {
        **_FIELDS,
        **dict.fromkeys(("alias", "entity", "source"), _TEXT),
        "responders": {"type": "array", "items": {"type": "object"}},
    },
    "example": {"message": "One checkout in ten fails", "alias": "checkout/errors", "entity": "checkout"},
}
_ACTION = build_alert_body_schema(
    "The field that the action needs, and a `note`.", {"type": "object", "properties": _FIELDS}
)


def build_opsgenie_alerts_router(services: ApiServices) -> APIRouter:
    """Create the routes that create, read and update the alerts that belong to the caller's API key."""
    router = APIRouter(prefix="/v2/alerts", tags=["Opsgenie"], responses=RESPONSES)

    def own(request: Request) -> OwnAlerts:
        return OwnAlerts(services.intake, services.database, hash_caller_key(request), is_unverified_sender(request))

    @router.post(
        "", status_code=202, response_model=OpsgenieAnswer, openapi_extra=build_alert_body_schema("An alert.", _ALERT)
    )
    async def create_alert(request: Request) -> JSONResponse:
        """Create an alert, or update the open alert that has the same alias."""
        notes: list[str] = []

        def parse(body: JsonValue) -> Alert:
            fields = read_object(body, "body")
            alias = convert_json_to_text(fields.get("alias")).strip() or str(uuid.uuid4())
            return read_alert(
                fields | {"alias": alias}, hash_caller_key(request), datetime.now(UTC), notes, find_key_team(request)
            )

        alert = await read_alerts(request, services, parse)
        if failed := (await store_alerts(request, services, (alert,))).failed:
            raise BadAlert("body", alert.name, failed[0].reason, "report this error with the server's log")
        return _build_accepted_response(request, alert.fingerprint, "create", "done", *notes)

    @router.get("/requests/{request_id}", response_model=OpsgenieAnswer)
    async def request_status(request: Request, request_id: str) -> JSONResponse:
        """Get the result of a request and the ID of its alert."""
        asked = RequestId.parse(request_id)
        stored = await own(request).latest(asked.alert) if asked else None
        if asked is None or (stored is None and asked.alert != NO_ALERT):
            remedy = "send the requestId of a response to the same API key"
            raise Refused(404, "requestId", request_id, "there is no such request", remedy)
        data: JsonObject = {
            **dict.fromkeys(("success", "isSuccess"), RESULTS[asked.result].success),
            "action": ACTIONS[asked.action][0],
            "status": asked.status,
            "processedAt": _time(asked.at),
            "integrationId": hash_caller_key(request)[:12],
            "alertId": build_opsgenie_id(stored.alert) if stored else "",
            "alias": stored.alert.as_sent.annotations[ALIAS] if stored else "",
        }
        return build_opsgenie_response(request, 200, data=data)

    @router.get("/{identifier:path}", response_model=OpsgenieAnswer)
    async def get_alert(request: Request, identifier: str, kind: _Type = "id") -> JSONResponse:
        """Get an alert. A lookup by alias or tiny ID finds only open alerts."""
        stored = await own(request).find(decode_path_parameter(identifier), _identifier_type(kind))
        if stored is None:
            remedy = "use the API key that created the alert, and identifierType=alias for an alias"
            raise Refused(404, "identifier", decode_path_parameter(identifier), "there is no such alert", remedy)
        async with services.database.read() as unit:
            incident = await unit.incidents.find(stored.incident_id) if stored.incident_id else None
        return build_opsgenie_response(
            request, 200, data=_shown(stored, acknowledged=bool(incident and incident.taken_by))
        )

    @router.post("/{identifier:path}/{action}", status_code=202, response_model=OpsgenieAnswer, openapi_extra=_ACTION)
    async def act_on_alert(request: Request, identifier: str, action: _Posted, kind: _Type = "id") -> JSONResponse:
        """Close or acknowledge an alert, or add a note, tags or details."""
        if action not in _POSTED:
            raise build_unsupported_error(request)
        return await _act(request, own(request), identifier, _identifier_type(kind), action)

    @router.put("/{identifier:path}/{action}", status_code=202, response_model=OpsgenieAnswer, openapi_extra=_ACTION)
    async def update_alert(request: Request, identifier: str, action: _Put, kind: _Type = "id") -> JSONResponse:
        """Replace the message, description or priority of an alert."""
        if action not in _PUT:
            raise build_unsupported_error(request)
        return await _act(request, own(request), identifier, _identifier_type(kind), action)

    return router


async def _act(request: Request, own: OwnAlerts, identifier: str, kind: IdentifierType, action: str) -> JSONResponse:
    body = read_object(await read_json(request, {}) or {}, "body")
    user, note = convert_json_to_text(body.get("user")), convert_json_to_text(body.get("note")).strip()
    needed = "note" if action == "notes" else action
    if needed in ("note", "tags", "details", "message", "priority") and not body.get(needed):
        raise BadAlert(needed, body.get(needed), "this is missing", "send a value that is not empty")
    if action in ("acknowledge", "notes"):
        require_verified_sender(request, "acknowledge an alert or add a note")
    stored = await own.find(decode_path_parameter(identifier), kind)
    if stored is None:
        return _build_accepted_response(request, NO_ALERT, action, "noalias" if kind == "alias" else "unknown")
    if stored.alert.status != "firing" and action != "notes":
        return _build_accepted_response(request, stored.alert.fingerprint, action, "closed")
    result = await _apply_action(own, stored, action, body.get(action), user)
    if note and not own.is_unverified:
        await own.note(stored, user, note)
    return _build_accepted_response(request, stored.alert.fingerprint, action, result)


async def _apply_action(own: OwnAlerts, stored: StoredAlert, action: str, value: JsonValue, user: str) -> str:
    """Apply an action to an alert, and return the name of its result."""
    if action == "acknowledge":
        return "done" if await own.acknowledge(stored, user) else "noted"
    if action == "close":
        if not await own.close(stored):
            raise build_unverified_refusal("end an alert")
    elif action != "notes":
        await own.change(stored, _setting(action, value))
    return "done"


def _setting(field: str, value: JsonValue) -> Callable[[JsonObject], JsonObject]:
    """Return a function that applies a request's change.

    Tags and details are added to the existing ones, and text fields are replaced.
    """

    def changed(fields: JsonObject) -> JsonObject:
        match fields[field]:
            case list() as tags:
                return {field: [*tags, *(value if isinstance(value, list) else [value])]}
            case dict() as details:
                return {field: details | read_object(value, field)}
        return {field: value}

    return changed


def _build_accepted_response(
    request: Request, alert: Fingerprint, action: str, result: str, *notes: str
) -> JSONResponse:
    """Return a 202 response.

    As in Opsgenie, the status is 202 even if the alert is unknown. The failure is reported only when the client asks
    for the status of the request.
    """
    done = RequestId(alert, action, result, datetime.now(UTC))
    remarks: list[JsonValue] = [*notes] if result == "done" else [done.status]
    return build_opsgenie_response(request, 202, result="Request will be processed", requestId=str(done), notes=remarks)


def _identifier_type(sent: str) -> IdentifierType:
    if (kind := _IDENTIFIER_TYPES.get(sent.lower())) is None:
        raise BadAlert("identifierType", sent, "this is not a type of identifier", "send id, alias or tiny")
    return kind


def _shown(stored: StoredAlert, *, acknowledged: bool) -> JsonObject:
    alert, fields = stored.alert, build_opsgenie_fields(stored.alert)
    updated = _time(max(report.last_received_at for report in stored.doors))
    priority = convert_json_to_text(fields["priority"]).upper()
    responders = fields["responders"] if isinstance(fields["responders"], list) else []
    return {
        **{name: value for name, value in fields.items() if name != "note"},
        "id": build_opsgenie_id(alert),
        "tinyId": compute_tiny_id(alert.fingerprint),
        "status": "open" if alert.status == "firing" else "closed",
        "acknowledged": acknowledged,
        "isSeen": acknowledged,
        "snoozed": False,
        "count": sum(report.deliveries for report in stored.doors),
        "priority": "P5" if priority == "P5" else _PRIORITIES[alert.severity],
        "responders": [_responder(each) for each in responders if isinstance(each, dict)],
        "createdAt": _time(alert.starts_at),
        "updatedAt": updated,
        "lastOccurredAt": updated,
    }


def _responder(sent: JsonObject) -> JsonObject:
    """Return a responder with the type and the ID that Opsgenie's clients require."""
    kind = sent["type"] if sent.get("type") in ("user", "escalation", "schedule") else "team"
    return {"id": sent.get("name") or sent.get("username"), **sent, "type": kind}


def _time(moment: datetime) -> str:
    return moment.isoformat(timespec="milliseconds").replace("+00:00", "Z")
