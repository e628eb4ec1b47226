"""Routes for operators' controls: kill switch, trust levels, fault injection and quarantine of voters."""

from typing import Annotated

from pydantic import AfterValidator, BaseModel, ConfigDict, Field

from incident_commander.core.access import validate_reason
from incident_commander.core.access.reason import MAX_REASON_LENGTH
from incident_commander.core.base import IncidentId
from incident_commander.core.fixes.ballot import Quarantined, Voter
from incident_commander.core.fixes.operator import KillSwitch, TrustChange, TrustRow
from incident_commander.core.fixes.plan import ActionName, TrustLevel
from incident_commander.core.fixes.voter_faults import VoterFault
from incident_commander.core.store import Unit
from incident_commander.core.traits import World

from ..views.operator import describe_trust_raise
from .alerts.body import JsonBodyRouter
from .incidents.routes import IncidentKey
from .operators import GUARDED, Acting, build_incident_error_docs
from .problems import Problem
from .services import ApiServices

Reason = Annotated[
    str,
    AfterValidator(validate_reason),
    Field(min_length=1, max_length=MAX_REASON_LENGTH, description="The reason, which is recorded in the ledger."),
]


class ReasonGiven(BaseModel):
    """The reason for the request."""

    model_config = ConfigDict(extra="forbid", strict=True)

    reason: Reason


class KillSwitchAsked(ReasonGiven):
    """A request to turn the kill switch on or off."""

    on: bool


class TrustAsked(ReasonGiven):
    """The new trust level of a class of actions."""

    level: TrustLevel
    world: World = "live"


class FaultAsked(ReasonGiven):
    """The fault to inject into a live voter. Set it to null to remove the current fault."""

    fault: VoterFault | None


class AdviceAsked(ReasonGiven):
    """A person's assessment of the correctness of a plan that was recorded or recommended but not run."""

    right: bool


class QuarantineReleaseAsked(ReasonGiven):
    """A request to release an agent from quarantine, with the reason."""


class QuarantinedVoters(BaseModel):
    """The voting agents that are quarantined for real incidents, with the reason for each quarantine, oldest first."""

    quarantined: tuple[Quarantined, ...]


class Trust(BaseModel):
    """The trust level of each class of actions, with its history."""

    trust: tuple[TrustRow, ...]


class Faults(BaseModel):
    """The faults injected into live voters."""

    faults: dict[Voter, VoterFault]


class AdviceCounted(BaseModel):
    """The effect of an assessment on the trust level or its success count.

    `change` is null if the assessment has no effect or was already submitted.
    """

    change: TrustChange | None


def build_controls_router(services: ApiServices) -> JsonBodyRouter:
    """Create the routes for the operators' controls.

    The routes are under `/api/kill-switch`, `/api/trust`, `/api/faults` and `/api/agents`. Each incident also has an
    `/advice` route.
    """
    router = JsonBodyRouter(tags=["controls"])
    operations = services.operations
    unavailable: dict[int | str, dict[str, object]] = {503: {"model": Problem}}

    @router.get("/api/kill-switch", responses=unavailable, summary="The state of the kill switch")
    async def kill_switch() -> KillSwitch:
        return await operations.trust.kill_switch()

    @router.put(
        "/api/kill-switch", responses=GUARDED, summary="Switch the kill switch on or off, at once for all workers"
    )
    async def throw_kill_switch(asked: KillSwitchAsked, operator: Acting) -> KillSwitch:
        return await operations.trust.throw_kill_switch(asked.on, operator.name, asked.reason)

    @router.get("/api/trust", responses=unavailable, summary="The trust level of each action")
    async def trust() -> Trust:
        return Trust(trust=await operations.trust.rows())

    @router.put("/api/trust/{action}", responses=GUARDED, summary="Set the trust level of an action")
    async def set_trust(action: ActionName, asked: TrustAsked, operator: Acting) -> TrustChange:

        async def announce(unit: Unit, change: TrustChange) -> None:
            await operations.setup.sections.announce_widening(unit, operator.name, describe_trust_raise(change))

        return await operations.trust.put(
            action, asked.world, asked.level, operator.name, asked.reason, on_raise=announce
        )

    @router.post(
        "/api/incidents/{incident_id}/advice",
        responses=build_incident_error_docs("The incident has no fix that was only recorded or recommended."),
        summary="Say whether a fix that was only recorded or recommended was right",
    )
    async def advice(incident_id: IncidentKey, asked: AdviceAsked, operator: Acting) -> AdviceCounted:
        change = await operations.trust.report(IncidentId(incident_id), asked.right, operator.name, asked.reason)
        return AdviceCounted(change=change)

    @router.get("/api/faults", responses=unavailable, summary="The faults injected into live voters")
    async def faults() -> Faults:
        return Faults(faults=dict(await operations.faults.list_active()))

    @router.put("/api/faults/{voter}", responses=GUARDED, summary="Inject a fault into a live voter, or remove it")
    async def inject_fault(voter: Voter, asked: FaultAsked, operator: Acting) -> Faults:
        await operations.faults.inject(voter, asked.fault, operator.name, asked.reason)
        return Faults(faults=dict(await operations.faults.list_active()))

    @router.get("/api/agents/quarantined", responses=unavailable, summary="The quarantined voters")
    async def quarantined() -> QuarantinedVoters:
        return QuarantinedVoters(quarantined=await operations.quarantine.list_active())

    @router.post(
        "/api/agents/{voter}/release",
        responses={**GUARDED, 409: {"model": Problem, "description": "The agent is not quarantined."}},
        summary="Release a voter from quarantine",
    )
    async def release(voter: Voter, asked: QuarantineReleaseAsked, operator: Acting) -> QuarantinedVoters:
        await operations.quarantine.release(voter, operator.name, asked.reason)
        return QuarantinedVoters(quarantined=await operations.quarantine.list_active())

    return router
