"""Reads a risk again from its source: before the agents vote on its fix, and afterwards to verify the fix."""

from datetime import datetime, timedelta

from ..actions.catalogue import ActionSpec
from ..agents.case import Case
from ..analysis.risks import is_clear, risk_of_defect
from ..domain.findings import Defect
from ..domain.incident import Incident
from ..domain.plan import Check, CheckOutcome, Receipt
from ..domain.ports import Environment, SourceUnavailable
from ..domain.risk import Capacity, Risk
from ..domain.telemetry import Window
from .observe import observe
from .stage_context import StageContext

HISTORY = timedelta(days=14)
"""How much history the agents see. It is as much as a scan reads."""
FORECAST_SECONDS, DEFECT_SECONDS = 7200.0, 900.0
"""The time allowed for a risk to go away after its action. A forecast needs enough new samples to show a trend."""
DEFECT_QUERIES = 100
"""The budget of queries for finding out whether a defect is still there."""


class Unread(Exception):
    """The state of a risk is unknown. The message says why, as a sentence."""


def risk_check(risk: Risk, spec: ActionSpec) -> Check:
    """Return the check that a risk is gone after an action."""
    return Check(
        service=risk.service,
        metric=risk.metric,
        direction="below" if risk.direction == "above" else "above",
        threshold=risk.limit or 0.0,
        deadline_seconds=spec.takes_seconds + (DEFECT_SECONDS if risk.defect else FORECAST_SECONDS),
        unit=risk.unit,
        risk="defect" if risk.defect else "forecast",
    )


async def risk_case(incident: Incident, risk: Risk, environment: Environment, now: datetime) -> Case:
    """Return the data that the agents see about a risk, as of `now`."""
    observations, impact = await observe(environment, now, now)
    try:
        at_risk = await _read(risk, environment, Window(start=now - HISTORY, end=now))
    except Unread:
        at_risk = None  # the agents say so, and vote against the fix
    return Case(incident, (), observations, impact, now, environment.policy.notices(now), at_risk=at_risk)


async def judge_risk(context: StageContext, check: Check, receipt: Receipt, now: datetime) -> CheckOutcome | None:
    """Return whether the risk has gone since the action, or None while that is undecided. Missing data never passes."""
    risk, since = context.incident.risk, receipt.completed_at
    if risk is None:
        raise LookupError(f"{context.incident.id!r} has no risk to check")
    observed, clear = None, None
    try:
        found = await _read(risk, context.environment, Window(start=since - _lead(since, now), end=now))
    except Unread as error:
        reason = str(error)
    else:
        if isinstance(found, Capacity):
            clear = is_clear(found, since, now)
            observed = float(found.series.values[-1]) if clear is not None else None
            reason = _FORECAST[clear]
        else:
            clear, reason = (
                found is None,
                f"The defect is still there: {found.what}" if found else "The defect is gone.",
            )
    if not clear and now < since + timedelta(seconds=check.deadline_seconds):
        return None
    return CheckOutcome(
        check=check, met=bool(clear), observed=observed, judged_at=now, reason=reason, seen=clear is not None
    )


_FORECAST = {
    True: "The forecast no longer crosses the limit.",
    False: "The forecast still crosses the limit.",
    None: "There is too little data since the action for a forecast.",
}


def _lead(since: datetime, now: datetime) -> timedelta:
    """Return how much to read from before the action. A short window gets a fine resolution from the source."""
    return max(abs(now - since), timedelta(minutes=10))


async def _read(risk: Risk, environment: Environment, window: Window) -> Capacity | Defect | None:
    """Return a risk's resource or defect as it is now, or None if the defect is gone. Raises Unread."""
    port = next((each for each in environment.capacities if each.scan_name == risk.source), None)
    if port is None:
        raise Unread(f"{risk.source} is no longer connected.")
    try:
        if risk.defect is None:
            for found in await port.capacities_of((risk.locator,), window):
                if found.id == risk.id:
                    return found
            raise Unread(f"{risk.source} no longer reports this resource.")
        read = await port.capacities(window, DEFECT_QUERIES)
    except SourceUnavailable as error:
        raise Unread(f"{risk.source} could not be read: {error}") from error
    defect = next((each for each in read.defects if risk_of_defect(each, risk.source, window.end).id == risk.id), None)
    if defect is None and read.gaps:
        raise Unread(f"{risk.source} could not be read completely: {read.gaps[0].reason}.")
    return defect
