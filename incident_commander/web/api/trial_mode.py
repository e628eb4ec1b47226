"""The routes that show, start and end trial mode."""

from datetime import timedelta
from typing import Annotated, Self

from pydantic import AfterValidator, BaseModel, ConfigDict, Field, model_validator

from incident_commander.core.access import validate_reason
from incident_commander.core.access.reason import MAX_REASON_LENGTH
from incident_commander.core.base import UtcDatetime
from incident_commander.core.oncall.trial_mode import MAX_DAYS, TrialMode
from incident_commander.oncall.trial_mode.switch import BadEnd, TrialModeSwitch

from .alerts.body import JsonBodyRouter
from .operators import GUARDED, Acting
from .problems import Problem, Refused

PATH = "/api/trial-mode"


class TrialModeAsked(BaseModel):
    """A request to start trial mode or to change its end. It has either `days` or `ends_at`."""

    model_config = ConfigDict(extra="forbid")

    days: int | None = Field(
        default=None, ge=1, le=MAX_DAYS, strict=True, description="The number of days until trial mode ends."
    )
    ends_at: UtcDatetime | None = None
    reason: Annotated[str, AfterValidator(lambda reason: validate_reason(reason, required=False))] = Field(
        default="", max_length=MAX_REASON_LENGTH, description="The reason, which is recorded in the ledger."
    )

    @model_validator(mode="after")
    def _has_one_end(self) -> Self:
        if (self.days is None) == (self.ends_at is None):
            raise ValueError("give either days or ends_at")
        return self


class TrialModeStatus(BaseModel):
    """Whether trial mode is on. The other fields are null while it is off."""

    on: bool
    started_at: UtcDatetime | None = None
    ends_at: UtcDatetime | None = Field(default=None, description="When paging resumes automatically.")
    latest_end: UtcDatetime | None = Field(default=None, description="The limit for extending trial mode.")
    by: str | None = Field(default=None, description="Who started trial mode or last changed its end.")
    reason: str | None = None


def build_trial_mode_router(switch: TrialModeSwitch) -> JsonBodyRouter:
    """Create the routes under `/api/trial-mode`."""
    router = JsonBodyRouter(tags=["on call"])

    @router.get(PATH, responses={503: {"model": Problem}}, summary="Whether trial mode has turned paging off")
    async def trial_mode() -> TrialModeStatus:
        return _status(await switch.active())

    @router.put(
        PATH, responses=GUARDED, summary="Start trial mode, in which real alerts page nobody, or change its end"
    )
    async def start_trial_mode(asked: TrialModeAsked, operator: Acting) -> TrialModeStatus:
        until = asked.ends_at or timedelta(days=asked.days or 0)
        try:
            return _status(await switch.turn_on(until, operator.name, asked.reason))
        except BadEnd as error:
            field, value = ("ends_at", asked.ends_at.isoformat()) if asked.ends_at else ("days", str(asked.days))
            raise Refused(422, field, value, str(error), f"choose an end within the {MAX_DAYS} days") from error

    @router.delete(PATH, responses=GUARDED, summary="End trial mode, so that paging resumes now")
    async def end_trial_mode(operator: Acting) -> TrialModeStatus:
        await switch.turn_off(operator.name)
        return _status(None)

    return router


def _status(trial: TrialMode | None) -> TrialModeStatus:
    if trial is None:
        return TrialModeStatus(on=False)
    return TrialModeStatus(on=True, **trial.model_dump(include=set(TrialModeStatus.model_fields)))
