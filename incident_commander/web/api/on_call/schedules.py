"""Routes that return the on-call schedules in JSON and calendar formats."""

from functools import partial
from typing import Annotated

from fastapi import APIRouter, Query, Response

from incident_commander.core.base import get_utc_now
from incident_commander.core.store import Database
from incident_commander.oncall.duty.absences.requests import Actor
from incident_commander.oncall.duty.subscriptions import grants_calendar_access, reset_subscriptions
from incident_commander.oncall.duty.threads import compute_in_thread
from incident_commander.oncall.service import Notifications
from incident_commander.web.views.on_call.export import export_shift_calendar
from incident_commander.web.views.on_call.overview import (
    MAX_LISTED,
    SUBSCRIPTION_PATH,
    OnCallOverview,
    build_on_call_overview,
)

from ..operators import GUARDED, Acting
from ..problems import Problem, Refused
from .answers import build_json_response

_Schedule = Annotated[str, Query(max_length=300, description="Only the shifts of this schedule")]
_Person = Annotated[str, Query(max_length=300, description="Only the shifts of this person")]
_Subscriber = Annotated[str, Query(max_length=300, description="The account for which the key was made")]
_Offset = Annotated[int, Query(ge=0, description="How many schedules, people and shared channels to skip")]
_Limit = Annotated[int, Query(ge=1, le=MAX_LISTED, description="How many of each to return")]
_CALENDAR: dict[int | str, dict[str, object]] = {
    200: {"content": {"text/calendar": {}}},
    404: {"model": Problem, "description": "There is no such schedule or person."},
}


def build_schedules_router(database: Database, notifications: Notifications, server: str) -> APIRouter:
    """Create the routes `GET /api/on-call` and its calendars.

    `server` is the URL at which calendar apps reach the API.
    """
    router = APIRouter(tags=["on call"], responses=GUARDED)

    @router.get(
        "/api/on-call", summary="Who is on call now, next and in the coming week", response_model=OnCallOverview
    )
    async def on_call(operator: Acting, offset: _Offset = 0, limit: _Limit = MAX_LISTED) -> Response:
        reader, part = Actor.of(operator, notifications.routing), slice(offset, offset + limit)
        found = await build_on_call_overview(database, notifications, server, get_utc_now(), part, reader)
        return await build_json_response(found, for_viewer=True)

    @router.get(
        "/api/on-call/calendar.ics", summary="Shifts as iCalendar", response_class=Response, responses=_CALENDAR
    )
    async def calendar(schedule: _Schedule = "", person: _Person = "") -> Response:
        known = notifications.routing.on_call
        if known is None or notifications.routing.file is None:
            raise Refused(404, "schedule", schedule, "there are no schedules", "add one on /ops/on-call")
        for field, name, names in (("schedule", schedule, known.schedules), ("person", person, known.people)):
            if name and name not in names:
                raise Refused(404, field, name, f"there is no such {field}", "GET /api/on-call lists them")
        headers = {"Cache-Control": "no-store", "Content-Disposition": 'attachment; filename="on-call.ics"'}
        revoked = notifications.routing.directory.revoked
        written = await compute_in_thread(
            partial(export_shift_calendar, known.snapshot(), schedule, person, get_utc_now(), revoked), for_viewer=True
        )
        return Response(written, headers=headers, media_type="text/calendar")

    @router.get(
        SUBSCRIPTION_PATH,
        summary="Get shifts for a calendar app, authenticated with a key",
        response_class=Response,
        responses=_CALENDAR,
    )
    async def subscription(
        key: Annotated[str, Query(max_length=64)] = "",
        schedule: _Schedule = "",
        person: _Person = "",
        subscriber: _Subscriber = "",
    ) -> Response:
        if not await grants_calendar_access(database, key, schedule, person, subscriber):
            raise Refused(403, "key", "", "the key is wrong or was reset", "copy the address from /ops/on-call again")
        return await calendar(schedule, person)

    @router.post("/api/on-call/subscriptions/reset", status_code=204, summary="End all calendar subscriptions")
    async def reset(operator: Acting) -> None:
        await reset_subscriptions(database, operator.name)

    return router
