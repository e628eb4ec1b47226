"""Routes for health checks: the state of all dependencies, and the verification of the ledger."""

import asyncio
from typing import Literal

from fastapi import APIRouter, Request, Response
from pydantic import BaseModel, Field
from sqlalchemy.exc import SQLAlchemyError

from incident_commander.core.access.identity import Identity
from incident_commander.core.health import HealthRow
from incident_commander.core.release import RELEASE
from incident_commander.core.store import DatabaseClosed, LedgerReport
from incident_commander.core.store.upkeep.readiness import DatabaseReadiness

from .problems import Problem
from .services import ApiServices

PATIENCE_SECONDS = 5.0
"""Timeout for reading the state of the dependencies. Health probes usually time out after ten seconds."""

Status = Literal["ok", "degraded"]


class Health(BaseModel):
    """The health of the server.

    It is `degraded` if a configured dependency is not working. Disabled dependencies are ignored.
    """

    status: Status
    dependencies: tuple[HealthRow, ...]
    oldest_undelivered_page_seconds: float | None = Field(
        default=None, description="0 if no page is waiting; null if that is unknown or you may not read it."
    )
    version: str | None = Field(default=None, description="The server's version; null if you may not read it.")
    commit: str | None = Field(
        default=None, description="The server's git commit; null outside a checkout, or if you may not read it."
    )


def build_health_router(services: ApiServices, identity: Identity) -> APIRouter:
    """Create the routes `GET /health` and `GET /api/ledger/verify`."""
    router = APIRouter(tags=["operations"])
    readiness = DatabaseReadiness(services.database)

    @router.get("/health", summary="200 while the process serves")
    async def health(request: Request) -> Health:
        page_age, unwritable = None, await readiness.problem()
        try:
            async with asyncio.timeout(PATIENCE_SECONDS):
                page_age = await services.notifications.oldest_page_seconds() if services.notifications else None
                dependencies = await services.operations.health()
        except (SQLAlchemyError, DatabaseClosed, OSError, TimeoutError) as error:
            detail = f"the dependencies could not be checked: {type(error).__name__}; see the server's log"
            dependencies = (HealthRow(name="database", state="down", detail=detail),)
        if unwritable:
            down = HealthRow(name="database", state="down", detail=f"Alerts cannot be stored: {unwritable}.")
            dependencies = tuple(down if (row.name, row.state) == ("database", "ok") else row for row in dependencies)
        well = all(row.state in ("ok", "off") for row in dependencies)
        status: Status = "ok" if well else "degraded"
        if not (identity.nobody.rights.has("read") or (await identity.or_nobody(request)).rights.has("read")):
            return Health(status=status, dependencies=())
        return Health(
            status=status,
            dependencies=dependencies,
            oldest_undelivered_page_seconds=page_age,
            version=RELEASE.version,
            commit=RELEASE.commit,
        )

    @router.get(
        "/api/ledger/verify", responses={503: {"model": Problem}}, summary="Check the ledger since its checkpoint"
    )
    async def verify(response: Response) -> LedgerReport:
        """The check covers the signed head and the events from `checked_from`; `ledger verify` covers all events.

        A slow check is not repeated for every request. The header `Age` is the result's age in seconds.
        """
        verification = await services.operations.ledger_verifier.verify_on_request()
        response.headers["Age"] = str(int(verification.age_seconds))
        return verification.report

    return router
