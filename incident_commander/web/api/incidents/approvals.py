"""Routes to list and answer approval requests."""

from typing import Literal, Self

from fastapi import Request
from pydantic import BaseModel, ConfigDict, Field, model_validator

from incident_commander.core.access import validate_reason
from incident_commander.core.base import Digest, IncidentId
from incident_commander.core.fixes.drill import is_drill_id
from incident_commander.core.fixes.plan import Argument
from incident_commander.incidents.fixing.pending_approval import PendingApproval

from ..alerts.body import JsonBodyRouter
from ..drill import is_phone_request
from ..operators import GUARDED, NO_INCIDENT, Acting, build_approver
from ..problems import Problem
from ..services import ApiServices
from .routes import IncidentKey

MAX_ARGUMENTS = 20
"""The maximum number of arguments in an answer. No action in the catalogue has this many."""


class Pending(BaseModel):
    """The open approval requests of the incidents that the caller may read, the oldest first."""

    approvals: tuple[PendingApproval, ...]


class ApprovalBody(BaseModel):
    """A person's answer to an approval request.

    Attributes:
        plan: The digest of the plan. It ensures that people approve only the plan that they saw. If the request has
            `alternatives`, it also says which option is answered.
        reason: The reason for the answer, required for a denial. It is stored, and is shown if the same plan is
            proposed again.
        scope: If set to `class`, the approval also covers later plans that use the same action in this incident.
        arguments: New values for arguments of the action. The agents vote on the changed plan in a new round. The
            arguments of a model's proposal cannot be changed, and its approval never covers a class.
        shown: The `disagreement_key` of the request that the person read. If it is given, an approval is refused if a
            model has disagreed with the built-in checks since then.
        steps: The number of the request's `steps`, if it has several. An approval is refused without it, so that a
            program that reads only `action` cannot approve more than it has seen.
    """

    model_config = ConfigDict(title="Answer", extra="forbid", strict=True, allow_inf_nan=False)

    plan: Digest = Field(pattern="^[0-9a-f]{64}$")
    answer: Literal["approved", "denied"]
    reason: str = ""
    scope: Literal["plan", "class"] = "plan"
    arguments: dict[str, Argument] = Field(default={}, max_length=MAX_ARGUMENTS)
    shown: str | None = Field(default=None, max_length=2000)
    steps: int = Field(default=1, ge=1)

    @model_validator(mode="after")
    def _whole(self) -> Self:
        denied = self.answer == "denied"
        self.reason = validate_reason(self.reason, required=denied)
        if denied and (self.arguments or self.scope != "plan"):
            raise ValueError("a denial cannot have arguments or a scope; leave them out")
        return self


class Answered(BaseModel):
    """Confirms that the answer was stored and that the incident response continues."""

    incident_id: str
    plan: str
    answer: Literal["approved", "denied"]
    by: str
    timeline_url: str


def build_approvals_router(services: ApiServices) -> JsonBodyRouter:
    """Create the routes `GET /api/approvals` and `POST /api/incidents/{incident_id}/approval`."""
    router = JsonBodyRouter(tags=["approvals"])

    @router.get("/api/approvals", responses={503: {"model": Problem}}, summary="The open approval requests")
    async def approvals(request: Request) -> Pending:
        return Pending(approvals=await services.operations.approvals.pending(request.user.rights.within("read")))

    @router.post(
        "/api/incidents/{incident_id}/approval",
        status_code=202,
        responses={
            **GUARDED,
            403: {"model": Problem, "description": "The policy does not allow this operator to answer."},
            **NO_INCIDENT,
            409: {"model": Problem, "description": "There is no open approval request for this fix."},
        },
        summary="Answer an approval request",
    )
    async def answer(incident_id: IncidentKey, request: Request, asked: ApprovalBody, operator: Acting) -> Answered:
        if is_drill_id(incident_id):
            drills, is_phone = services.operations.drills, is_phone_request(request)
            await drills.answer(incident_id, asked.plan, asked.answer, operator, is_phone=is_phone)
        else:
            await services.operations.approvals.answer(
                IncidentId(incident_id),
                asked.plan,
                asked.answer,
                operator.name,
                asked.reason,
                asked.scope,
                asked.arguments or None,
                shown=asked.shown,
                steps=asked.steps,
                responder=build_approver(services, operator, request),
            )
        return Answered(
            incident_id=incident_id,
            plan=asked.plan,
            answer=asked.answer,
            by=operator.name,
            timeline_url=f"/api/incidents/{incident_id}/timeline",
        )

    return router
