"""Provides the steps that all alert endpoints share: reading alerts, storing them and building the response."""

import logging
from collections.abc import Callable, Sequence
from dataclasses import replace

from fastapi import Request, Response
from pydantic import BaseModel, JsonValue
from starlette.requests import ClientDisconnect

from incident_commander.alerts import AlertOutcome, BadAlert, Parsed, TooManyAlerts, format_rejected_value
from incident_commander.alerts.grafana_oncall.resolved_groups import expire_rest_of_group
from incident_commander.alerts.intake import IntakeResult
from incident_commander.alerts.truncated import record_truncated
from incident_commander.core.alert import Alert

from ..guards.sender_check import SEND_SECRET, UNPROVEN, build_unverified_refusal, is_unverified_sender
from ..guards.sender_watch import PARTLY_REFUSED, PROOF_FAILED
from ..problems import BodyTooLarge, Fault, Problem, Refused, convert_bad_alert
from ..services import ApiServices
from .body import read_parsed
from .json_size import TooManyValues

MAX_NOTES = 100
"""The maximum number of notes in one response."""
_END_AN_ALERT = "end an alert or send a heartbeat"
_NOT_KNOWN = f"this sender is not known, so it may only start alerts; {SEND_SECRET}"
_READ_AFTER_ROUTING_KEY = ("event_action", "dedup_key", "payload")

_log = logging.getLogger(__name__)


class AlertsAnswer(BaseModel):
    """The result for each alert of a request.

    Valid alerts are accepted even if other alerts in the request are invalid, because senders do not retry a request
    that was rejected.

    Attributes:
        accepted: How many alerts were stored.
        changes: How many new change events, such as deployments, were stored.
        notes: Notes about accepted alerts, for example that a text was truncated.
        outcomes: The outcome of each accepted alert.
        rejected: The error for each rejected alert.
    """

    accepted: int
    outcomes: tuple[AlertOutcome, ...]
    changes: int = 0
    notes: tuple[str, ...] = ()
    rejected: tuple[Fault, ...] = ()


class AlertsRefused(Problem):
    """The response to a request that contains no valid alert.

    `error` is the first entry of `rejected`, or describes a problem with the whole body.
    """

    rejected: tuple[Fault, ...] = ()


REFUSALS: dict[int | str, dict[str, object]] = {
    400: {"model": Problem, "description": "The body is not JSON."},
    413: {"model": Problem, "description": "The request is too large. People are notified that its alerts are lost."},
    415: {"model": Problem, "description": "The body is compressed."},
    422: {"model": AlertsRefused, "description": "No alert in the request is valid."},
    503: {"model": Problem, "description": "Send the request again after `Retry-After` seconds."},
}
"""The OpenAPI definitions of the error responses that alert endpoints return."""


def build_alert_body_schema(what: str, schema: JsonValue, *also: str) -> dict[str, object]:
    """Return the OpenAPI description of a JSON body that one of the alert parsers reads.

    Args:
        also: Content types that senders use in addition to `application/json`.
    """
    content = {kind: {"schema": schema} for kind in ("application/json", *also)}
    return {"requestBody": {"required": True, "description": what, "content": content}}


async def receive_alerts(
    request: Request, services: ApiServices, parse: Callable[[JsonValue], Parsed], *, may_block: bool = False
) -> Response:
    """Read a request's alerts, store them and return the response."""
    return build_intake_response(
        await take_in(request, services, await read_alerts(request, services, parse, may_block=may_block))
    )


async def read_alerts[T](
    request: Request, services: ApiServices, parse: Callable[[JsonValue], T], *, may_block: bool = False
) -> T:
    """Parse the body with `parse`. People are notified if alerts are lost because the body is refused."""
    try:
        return await read_parsed(request, parse, may_block=may_block)
    except (BadAlert, Refused) as error:
        sender = get_sender_address(request)
        _log.warning(
            "path=<%s> sender=<%s> | a request was refused: %s", format_rejected_value(request.url.path), sender, error
        )
        if _loses_alerts(request, error):
            report_refusal(request, services, error.fault if isinstance(error, Refused) else convert_bad_alert(error))
        elif isinstance(error, BodyTooLarge | TooManyValues) or (
            isinstance(error, BadAlert) and error.field == "routing_key"
        ):
            request.scope[PROOF_FAILED] = True
        raise


def report_refusal(request: Request, services: ApiServices, fault: Fault) -> None:
    """Notify people that an endpoint refused alerts. The refused value is left out, because it may be a secret."""
    problem = f"{fault.field}: {fault.problem}"
    services.lost_alerts.report(request.scope["path"], get_sender_address(request), problem, fault.remedy)


def report_unstored_alerts(request: Request, services: ApiServices, failed: Sequence[AlertOutcome]) -> None:
    """Notify people if valid alerts could not be stored."""
    if failed:
        report_refusal(request, services, _not_stored(failed[0].updated({"reason": "it could not be stored"})))


def get_sender_address(request: Request) -> str:
    """Return the address that a request came from."""
    return request.client.host if request.client else "an unknown sender"


def _loses_alerts(request: Request, error: BadAlert | Refused) -> bool:
    """Return whether to report a refusal. A sender without credentials must not be able to page people."""
    if isinstance(error, BodyTooLarge | TooManyValues | TooManyAlerts):
        return not request.scope.get(UNPROVEN)
    if request.scope["path"] == "/v2/change/enqueue" or isinstance(error.__cause__, ClientDisconnect):
        return False  # changes are not alerts, and a sender retries if its connection breaks
    is_proven = isinstance(error, BadAlert) and error.field.startswith(_READ_AFTER_ROUTING_KEY)
    return is_proven or not request.scope.get(UNPROVEN)


async def take_in(request: Request, services: ApiServices, parsed: Parsed) -> AlertsAnswer | AlertsRefused:
    """Store the parsed alerts and changes of a request."""
    rejected = tuple(convert_bad_alert(bad) for bad in parsed.bad)
    if rejected:
        counts = len(rejected), len(rejected) + len(parsed.alerts)
        _log.warning(
            "path=<%s> | %d of %d alerts refused: %s", format_rejected_value(request.url.path), *counts, parsed.bad[0]
        )
        report_refusal(request, services, rejected[0])
    if rejected and not parsed.alerts and not parsed.changes:
        return AlertsRefused(error=rejected[0], rejected=rejected)
    if is_unverified_sender(request):
        parsed = _remove_changes(request, parsed)
    acceptance = await store_alerts(request, services, parsed.alerts)
    rejected += tuple(_not_known(outcome) for outcome in acceptance.refused)
    rejected += tuple(_not_stored(outcome) for outcome in acceptance.failed)
    if parsed.alerts and len(acceptance.failed) == len(parsed.alerts) and not parsed.changes:
        return AlertsRefused(error=rejected[0], rejected=rejected)
    await services.intake.unmute_alarms(parsed.deleted_mute_rules)
    if parsed.resolved_group:
        await expire_rest_of_group(services.intake, parsed.resolved_group, acceptance.outcomes)
    notes = parsed.notes[:MAX_NOTES]
    if len(parsed.notes) > MAX_NOTES:
        notes += (f"and {len(parsed.notes) - MAX_NOTES} more notes",)
    if parsed.truncated:
        incidents = {outcome.incident_id for outcome in acceptance.outcomes if outcome.incident_id is not None}
        notes += (await record_truncated(services.database, incidents, parsed.truncated),)
    return AlertsAnswer(
        accepted=len(parsed.alerts) - len(acceptance.failed) - len(acceptance.refused),
        outcomes=acceptance.outcomes,
        changes=sum(await services.intake.record_changes(parsed.changes)) if parsed.changes else 0,
        notes=notes,
        rejected=rejected,
    )


async def store_alerts(request: Request, services: ApiServices, alerts: Sequence[Alert]) -> IntakeResult:
    """Store a request's alerts, as far as its sender may send them. People are notified of any that fail.

    Raises:
        UnknownSender: The sender may only start alerts, and none of these does.
    """
    if is_unverified_sender(request):
        alerts = [alert.updated({"is_unverified": True}) for alert in alerts]
    acceptance = await services.intake.accept(alerts)
    report_unstored_alerts(request, services, acceptance.failed)
    if refused := acceptance.refused:
        if len(refused) == len(alerts):
            raise build_unverified_refusal(_END_AN_ALERT)
        request.scope[PARTLY_REFUSED] = True
    return acceptance


def _remove_changes(request: Request, parsed: Parsed) -> Parsed:
    """Return only the alerts of a sender that is not known. A forged deployment could lead to a rollback."""
    if parsed.changes:
        if not parsed.alerts:
            raise build_unverified_refusal("report a change")
        request.scope[PARTLY_REFUSED] = True
    return replace(parsed, changes=(), resolved_group=None, notes=(_NOT_KNOWN, *parsed.notes))


def _not_known(outcome: AlertOutcome) -> Fault:
    refusal = build_unverified_refusal(_END_AN_ALERT)
    return Fault(field="alert", value=outcome.fingerprint, problem=str(refusal), remedy=refusal.remedy)


def _not_stored(outcome: AlertOutcome) -> Fault:
    remedy = "report this error with the server's log: the alert itself is valid"
    return Fault(field="alert", value=outcome.fingerprint, problem=outcome.reason, remedy=remedy)


def build_intake_response(taken: AlertsAnswer | AlertsRefused) -> Response:
    """Return the HTTP response with the result for each alert."""
    status = 200 if isinstance(taken, AlertsAnswer) else 422
    return Response(taken.model_dump_json(), status, media_type="application/json")
