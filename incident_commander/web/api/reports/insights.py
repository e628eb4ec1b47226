"""The route that delivers a table of Insights as a CSV file."""

import asyncio
from datetime import UTC, datetime
from typing import Annotated

from fastapi import APIRouter, Query, Request, Response

from incident_commander.core.access import Operator, Unauthenticated
from incident_commander.incidents.insights.staff import load_team
from incident_commander.incidents.insights.tables import TableName, load_insights
from incident_commander.web.views.insights.tables import CSV_PATH, build_sheet_reader, write_table_sheet

from ..problems import Problem, Refused
from ..results import WindowQuery, ZoneQuery, parse_requested_period
from ..services import ApiServices
from .downloads import build_attachment_headers

_TeamQuery = Annotated[str, Query(max_length=200, description="A team of IC_TEAMS or of the routes.")]


def build_insights_router(services: ApiServices) -> APIRouter:
    """Create the route `GET /api/reports/insights`."""
    router = APIRouter(tags=["results"], responses={status: {"model": Problem} for status in (401, 422, 503)})

    @router.get(
        CSV_PATH,
        response_class=Response,
        responses={200: {"content": {"text/csv": {}}}},
        summary="A table of Insights as CSV; the table of people needs a sign-in",
    )
    async def insights(
        request: Request,
        table: TableName = "alerts",
        window: WindowQuery = "30d",
        team: _TeamQuery = "",
        zone: ZoneQuery = "UTC",
    ) -> Response:
        who: Operator = request.scope["user"]
        if table == "people" and not who.is_signed_in:
            raise Unauthenticated("token", "figures about people need a sign-in", "sign in, or send a token")
        operations, now = services.operations, datetime.now(UTC)
        period = parse_requested_period(window, zone)
        routing = operations.notifications.routing
        readable = routing if who.is_signed_in else None
        scope = await load_team(services.database, team, operations.teams, readable, period, now) if team else None
        if team and scope is None:
            raise Refused(422, "team", team, "there is no such team", "name a team of IC_TEAMS or of the routes")
        reader = build_sheet_reader(who, period.time_zone)
        await operations.results.count_all()
        tables = (
            await load_insights(services.database, operations.results, routing, period, now, reader, scope)
        ).tables
        sheet = await asyncio.to_thread(write_table_sheet, tables[table])
        return Response(sheet, media_type="text/csv", headers=build_attachment_headers(f"{table}-{period.name}", "csv"))

    return router
