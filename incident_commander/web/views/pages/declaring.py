"""Provides what the dialog for declaring an incident shows: the known services, and who would be paged."""

from pydantic import ValidationError

from incident_commander.alerts.declared import build_declared_alert
from incident_commander.core.alert import URGENT, is_worse
from incident_commander.core.incident import IncidentStatus
from incident_commander.incidents.people.declaring import Declaration
from incident_commander.oncall.predictions.outlook import PagingOutlook, predict_new_alert_paging
from incident_commander.oncall.silences import list_active_silences

from ..limited import Within
from ..operations import Operations

MAX_SUGGESTIONS = 500
_RECENT_INCIDENTS = 200
"""The number of incidents whose services are suggested."""
_OPEN: tuple[IncidentStatus, ...] = ("open", "escalated", "awaiting_approval")
NO_SERVICE = PagingOutlook(True, "Enter a service to see who will be paged.")


async def list_known_services(operations: Operations, within: Within) -> list[str]:
    """Return the services of the topology, the routes and recent incidents, or those that a role is limited to."""
    if within is not None:
        return list(within[:MAX_SUGGESTIONS])
    names: set[str] = {each.name for each in (await operations.intake.live_context()).topology.services}
    async with operations.database.read() as unit:
        recent = await unit.incidents.page(limit=_RECENT_INCIDENTS, practice=False)
    names.update(name for each in recent for name in each.services)
    file = operations.notifications.routing.file
    patterns = (name for route in (file.routes if file else ()) for name in route.services or ())
    names.update(name for name in patterns if "*" not in name and "?" not in name)
    return sorted(names, key=str.casefold)[:MAX_SUGGESTIONS]


async def preview_declaration(operations: Operations, by: str, typed: dict[str, str], within: Within) -> PagingOutlook:
    """Return who would be paged for the values in the form, which may be incomplete."""
    try:
        asked = Declaration.model_validate({**typed, "title": typed["title"].strip() or "Incident"})
    except ValidationError:
        return NO_SERVICE
    if within is not None and asked.service.lower() not in within:
        return PagingOutlook(
            False, f"Your role does not cover {asked.service}, so you cannot declare an incident for it."
        )
    database, routing = operations.database, operations.notifications.routing
    now = database.now()
    async with database.read() as unit:
        silences = await list_active_silences(unit, now)
        related = await unit.incidents.page(limit=1, statuses=_OPEN, practice=False, within=(asked.service.lower(),))
    alert = build_declared_alert(asked.title, asked.service, asked.severity, "", by, now)
    outlook = predict_new_alert_paging(alert, routing, silences, now)
    if not related or not outlook.pages:
        return outlook
    title, holder = related[0].title, related[0].taken_by
    if holder and not is_worse(asked.severity, related[0].severity):
        is_urgent = asked.severity in URGENT
        result = "it does not escalate" if is_urgent else "nobody is paged"
        joins = f"If it is added to “{title}”, which {holder} has acknowledged, {result}."
        return PagingOutlook(is_urgent, f"{outlook.sentence.removesuffix('.')} if it opens a new incident. {joins}")
    return PagingOutlook(True, f"{outlook.sentence} It may be added to the open incident “{title}”.")
