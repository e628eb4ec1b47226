"""Routes to confirm or correct an incident's cause, and to read or reset the evidence weights learned from that
feedback.
"""

from fastapi import APIRouter, Request
from pydantic import BaseModel, ConfigDict, Field

from ..domain.base import IncidentId
from ..domain.labels import CauseLabel, LocalWeights
from .body import body_of, read_as
from .controls import Reason
from .incidents import IncidentKey
from .manual import ReasonGiven
from .memory import CorrectionAsked
from .operators import GUARDED, Acting, incident_refusals
from .problems import Problem
from .services import ApiServices


class ConfirmationAsked(BaseModel):
    """A request to confirm the diagnosed cause, with the reason."""

    model_config = ConfigDict(extra="forbid", strict=True)

    reason: Reason
    diagnosis: str = Field(
        default="",
        max_length=64,
        description="The `diagnosis_digest` that you read. Send it to avoid confirming a newer diagnosis by accident.",
    )


def learning_router(services: ApiServices) -> APIRouter:
    """Create the routes under `/api/learning`."""
    router = APIRouter(tags=["learning"])
    learning = services.operations.learning
    refusals = incident_refusals("It is a practice incident, or has nothing to confirm or withdraw.")

    @router.get(
        "/api/learning",
        responses={503: {"model": Problem}},
        summary="List the learned weights and the labels that they were learned from",
    )
    async def learned() -> LocalWeights:
        return await learning.learned()

    @router.post(
        "/api/learning/{incident_id}/confirm",
        responses=refusals,
        summary="Confirm the diagnosed cause of an incident",
        openapi_extra=body_of(ConfirmationAsked),
    )
    async def confirm(incident_id: IncidentKey, request: Request, operator: Acting) -> CauseLabel:
        asked = await read_as(ConfirmationAsked, request)
        return await learning.confirm(IncidentId(incident_id), operator.name, asked.reason, asked.diagnosis)

    @router.post(
        "/api/learning/{incident_id}/correct",
        responses=refusals,
        summary="State the cause of an incident",
        openapi_extra=body_of(CorrectionAsked),
    )
    async def correct(incident_id: IncidentKey, request: Request, operator: Acting) -> CauseLabel:
        asked = await read_as(CorrectionAsked, request)
        return await learning.correct(IncidentId(incident_id), asked.cause, operator.name, asked.reason)

    @router.post(
        "/api/learning/{incident_id}/withdraw",
        responses=refusals,
        summary="Withdraw the label of an incident",
        openapi_extra=body_of(ReasonGiven),
    )
    async def withdraw(incident_id: IncidentKey, request: Request, operator: Acting) -> LocalWeights:
        await learning.withdraw(incident_id, operator.name, (await read_as(ReasonGiven, request)).reason)
        return await learning.learned()

    @router.post(
        "/api/learning/reset",
        responses=GUARDED,
        summary="Restore the default weights",
        openapi_extra=body_of(ReasonGiven),
    )
    async def reset(request: Request, operator: Acting) -> LocalWeights:
        await learning.reset(operator.name, (await read_as(ReasonGiven, request)).reason)
        return await learning.learned()

    return router
