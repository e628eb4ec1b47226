"""Routes to confirm or correct an incident's cause, and to read or reset the evidence weights learned from that
feedback.
"""

from typing import Self

from pydantic import Field, model_validator

from incident_commander.core.base import IncidentId, ServiceName
from incident_commander.core.diagnosis.findings import FaultKind
from incident_commander.core.diagnosis.labels import CauseLabel, LocalWeights
from incident_commander.core.diagnosis.memory import Cause

from ..alerts.body import JsonBodyRouter
from ..controls import ReasonGiven
from ..operators import GUARDED, Acting, build_incident_error_docs
from ..problems import Problem
from ..services import ApiServices
from .memory import CorrectionAsked, ServiceAsked
from .routes import IncidentKey


class ConfirmationAsked(ReasonGiven):
    """A request to confirm the diagnosed cause or a model's conclusion, with the reason."""

    diagnosis: str = Field(
        default="",
        max_length=64,
        description="The `diagnosis_digest` that you read. Send it to avoid confirming a newer diagnosis by accident.",
    )
    model_investigation: int | None = Field(
        default=None,
        ge=1,
        description="To confirm a model's conclusion instead of the diagnosis, the `number` of its investigation.",
    )


class CauseAsked(CorrectionAsked):
    """The true cause of an incident, which can be a broken link or two faults.

    Set `service` and `fault` to null if nothing was wrong.
    """

    link_to: ServiceAsked | None = Field(default=None, description="The service at the other end of a broken link.")
    second_service: ServiceAsked | None = Field(default=None, description="The service that had a second fault.")
    second_fault: FaultKind = Field(default="unknown", description="The kind of the second fault.")

    @model_validator(mode="after")
    def _nothing_more_without_a_fault(self) -> Self:
        if self.service is None and (self.link_to or self.second_service):
            raise ValueError("a link or a second fault needs a first fault; give the service and the kind of fault")
        return self

    @property
    def second(self) -> Cause | None:
        """The second fault, or None if there was only one."""
        return Cause(service=ServiceName(self.second_service), fault=self.second_fault) if self.second_service else None


def build_learning_router(services: ApiServices) -> JsonBodyRouter:
    """Create the routes under `/api/learning`."""
    router = JsonBodyRouter(tags=["learning"])
    learning = services.operations.learning
    refusals = build_incident_error_docs("It is a demo incident, or has nothing to confirm or withdraw.")

    @router.get(
        "/api/learning",
        responses={503: {"model": Problem}},
        summary="List the learned weights and the labels that they were learned from",
    )
    async def learned() -> LocalWeights:
        return await learning.fit_weights()

    @router.post(
        "/api/learning/{incident_id}/confirm",
        responses=refusals,
        summary="Confirm the diagnosed cause of an incident, or a model's conclusion",
    )
    async def confirm(incident_id: IncidentKey, asked: ConfirmationAsked, operator: Acting) -> CauseLabel:
        if (number := asked.model_investigation) is not None:
            return await learning.confirm_model(IncidentId(incident_id), operator.name, asked.reason, number)
        return await learning.confirm(IncidentId(incident_id), operator.name, asked.reason, asked.diagnosis)

    @router.post("/api/learning/{incident_id}/correct", responses=refusals, summary="State the cause of an incident")
    async def correct(incident_id: IncidentKey, asked: CauseAsked, operator: Acting) -> CauseLabel:
        link_to = ServiceName(asked.link_to) if asked.link_to else None
        return await learning.correct(
            IncidentId(incident_id), asked.cause, operator.name, asked.reason, link_to=link_to, second=asked.second
        )

    @router.post(
        "/api/learning/{incident_id}/withdraw", responses=refusals, summary="Withdraw the label of an incident"
    )
    async def withdraw(incident_id: IncidentKey, asked: ReasonGiven, operator: Acting) -> LocalWeights:
        await learning.withdraw(incident_id, operator.name, asked.reason)
        return await learning.fit_weights()

    @router.post("/api/learning/reset", responses=GUARDED, summary="Restore the default weights")
    async def reset(asked: ReasonGiven, operator: Acting) -> LocalWeights:
        await learning.reset(operator.name, asked.reason)
        return await learning.fit_weights()

    return router
