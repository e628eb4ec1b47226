"""Routes to read what was learned from past incidents, and to correct or remove it."""

from typing import Annotated, Self

from pydantic import AfterValidator, BaseModel, Field, model_validator

from incident_commander.core.base import IncidentId, ServiceName
from incident_commander.core.diagnosis.findings import FaultKind
from incident_commander.core.diagnosis.memory import Cause, Memory
from incident_commander.core.privacy.concealment import conceal_memory
from incident_commander.core.privacy.log_access import limit_logs_to
from incident_commander.incidents.learning.memory import Learned

from ..alerts.body import JsonBodyRouter
from ..controls import ReasonGiven
from ..operators import GUARDED, Acting
from ..problems import Problem
from ..services import ApiServices
from .routes import IncidentKey


def _printable(written: str) -> str:
    if not written.isprintable():
        raise ValueError("the name has characters that cannot be printed; use the service's name in alerts")
    return written


ServiceAsked = Annotated[str, AfterValidator(_printable), Field(min_length=1, max_length=128)]


class ForgettingAsked(ReasonGiven):
    """A request to remove an incident from memory, with the reason."""


class CorrectionAsked(ForgettingAsked):
    """A correction of an incident's cause.

    It specifies the service and the kind of fault. Set both to null if nothing was wrong.
    """

    service: ServiceAsked | None
    fault: FaultKind | None

    @model_validator(mode="after")
    def _both_or_none(self) -> Self:
        if (self.service is None) != (self.fault is None):
            raise ValueError("give the service and the kind of fault, or null for both if nothing was wrong")
        return self

    @property
    def cause(self) -> Cause | None:
        """The correct cause, or None if nothing was wrong."""
        if self.service is None or self.fault is None:
            return None
        return Cause(service=ServiceName(self.service), fault=self.fault)


class Memories(BaseModel):
    """The knowledge gained from past incidents, listed separately for real incidents and demo runs."""

    learned: tuple[Learned, ...]


def build_memory_router(services: ApiServices) -> JsonBodyRouter:
    """Create the routes under `/api/memory`."""
    router = JsonBodyRouter(tags=["memory"])
    memories = services.operations.memory
    missing: dict[int | str, dict[str, object]] = {
        **GUARDED,
        409: {"model": Problem, "description": "The incident is not in memory."},
    }

    @router.get(
        "/api/memory",
        responses={503: {"model": Problem}},
        summary="What was learned: patterns with their success rate, accuracy of votes, calibration over time",
    )
    async def memory() -> Memories:
        return Memories(learned=await memories.summarise_memories())

    @router.post(
        "/api/memory/{incident_id}/correct",
        responses=missing,
        summary="Correct the cause of an incident, overriding the diagnosis",
    )
    async def correct(incident_id: IncidentKey, asked: CorrectionAsked, operator: Acting) -> Memory:
        corrected = await memories.correct(IncidentId(incident_id), asked.cause, operator.name, asked.reason)
        with limit_logs_to(operator.log_access):
            return conceal_memory(corrected)

    @router.post(
        "/api/memory/{incident_id}/forget",
        responses=missing,
        summary="Remove an incident from memory; the ledger records by whom and why",
    )
    async def forget(incident_id: IncidentKey, asked: ForgettingAsked, operator: Acting) -> Memories:
        await memories.forget(IncidentId(incident_id), operator.name, asked.reason)
        with limit_logs_to(operator.log_access):
            return await memory()

    return router
