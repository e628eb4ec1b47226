"""Reads a risk again from its source: before the agents vote on its fix, and afterwards to verify the fix."""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from datetime import datetime, timedelta

import numpy as np

from incident_commander.core.diagnosis.findings import Defect
from incident_commander.core.diagnosis.risk import HISTORY, Capacity, CapacityPort, Risk, apply_stored_risk_ids
from incident_commander.core.fixes.plan import Check, CheckOutcome, Receipt
from incident_commander.core.incident import Incident
from incident_commander.core.ports import Environment, SourceUnavailable
from incident_commander.core.telemetry import Gap, Window
from incident_commander.diagnosis.risks import assess_capacity_risk, build_defect_risk, is_clear
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.catalogue import ActionSpec

from ..collecting.observe import collect_telemetry
from ..stage_context import StageContext

FORECAST_SECONDS, DEFECT_SECONDS = 7200.0, 2100.0
"""The time allowed for a risk to go away after its action. A forecast needs enough new samples to show a trend."""
DEFECT_QUERIES = 500
"""The budget of queries for finding out whether a defect is still there."""
_LAST_LOOKS, _OVERLAP = timedelta(minutes=5), timedelta(minutes=5)


class Unread(Exception):
    """The state of a risk is unknown. The message says why, as a sentence."""


def build_risk_check(risk: Risk, spec: ActionSpec) -> Check:
    """Return the check that a risk is gone after an action."""
    return Check(
        service=risk.service,
        metric=risk.metric,
        direction="below" if risk.direction == "above" else "above",
        threshold=risk.limit or 0.0,
        deadline_seconds=spec.takes_seconds + (DEFECT_SECONDS if risk.defect else FORECAST_SECONDS),
        unit=risk.unit,
        risk="defect" if risk.defect else "forecast",
        resource=risk.kind,
    )


async def build_risk_case(incident: Incident, risk: Risk, environment: Environment, now: datetime) -> Case:
    """Return the data that the agents see about a risk, as of `now`."""
    observations, impact = await collect_telemetry(environment, now, now)
    try:
        read = _defect(risk, environment, now) if risk.defect else _capacity(risk, environment, now - HISTORY, now)
        at_risk = await read
    except Unread:
        at_risk = None  # the agents say so, and vote against the fix
    return Case(incident, (), observations, impact, now, environment.policy.notices(now), at_risk=at_risk)


async def judge_risk(context: StageContext, check: Check, receipt: Receipt, now: datetime) -> CheckOutcome | None:
    """Return whether the risk has gone since the action, or None while that is undecided. Missing data never passes."""
    risk, since = context.incident.risk, receipt.completed_at
    if risk is None:
        raise LookupError(f"{context.incident.id!r} has no risk to check")
    left = since + timedelta(seconds=check.deadline_seconds) - now
    if risk.defect is not None and left > _LAST_LOOKS:
        return None  # a source reports a defect only once it has lasted, so one that came back would be missed
    try:
        clear, observed, reason = await _is_gone(risk, context.environment, since, now)
    except Unread as error:
        clear, observed, reason = None, None, str(error)
    if not clear and left > timedelta():
        return None
    return CheckOutcome(
        check=check, met=bool(clear), observed=observed, judged_at=now, reason=reason, seen=clear is not None
    )


async def _is_gone(
    risk: Risk, environment: Environment, since: datetime, now: datetime
) -> tuple[bool | None, float | None, str]:
    """Return whether a risk is gone, the resource's last value, and the reason. Raises Unread."""
    if risk.defect is not None:
        found = await _defect(risk, environment, now)
        return found is None, None, f"The defect is still there: {found.what}" if found else "The defect is gone."
    # The history has the growth to compare with, but is too coarse to show the minutes since the action.
    old = (await _capacity(risk, environment, since - HISTORY, since)).series
    new = await _capacity(risk, environment, min(since, now) - _OVERLAP, now)
    before, after = old.timestamps <= since.timestamp(), new.series.timestamps > since.timestamp()
    times = np.concatenate((old.timestamps[before], new.series.timestamps[after]))
    values = np.concatenate((old.values[before], new.series.values[after]))
    whole = replace(new, series=replace(new.series, timestamps=times, values=values))
    clear = is_clear(whole, since, now)
    if clear is None:
        return None, None, "There is too little data since the action for a forecast."
    if clear and assess_capacity_risk(whole, now) is None:
        return True, float(values[-1]), "The forecast no longer crosses the limit."
    return False, float(values[-1]), "The forecast still crosses the limit."


async def _capacity(risk: Risk, environment: Environment, start: datetime, end: datetime) -> Capacity:
    with _source(risk, environment) as port:
        found = await port.capacities_of((risk.locator,), Window(start=start, end=end))
    if (own := next((each for each in apply_stored_risk_ids(found, (risk,)) if each.id == risk.id), None)) is None:
        raise Unread(f"{risk.source} no longer reports this resource.")
    return own


async def _defect(risk: Risk, environment: Environment, now: datetime) -> Defect | None:
    """Return a risk's defect as it is now, or None if a complete reading of its source does not have it."""
    cursor, gaps = "", list[Gap]()
    while True:
        with _source(risk, environment) as port:
            read = await port.capacities(Window(start=now - _OVERLAP, end=now), DEFECT_QUERIES, cursor)
        if own := [each for each in read.defects if build_defect_risk(each, risk.source, now).id == risk.id]:
            return own[0]
        gaps += read.gaps
        if not (cursor := read.cursor):
            break
    if gaps:
        raise Unread(f"{risk.source} could not be read completely: {gaps[0].reason}.")
    return None


@contextmanager
def _source(risk: Risk, environment: Environment) -> Iterator[CapacityPort]:
    port = next((each for each in environment.capacities if each.scan_name == risk.source), None)
    if port is None:
        raise Unread(f"{risk.source} is no longer connected.")
    try:
        yield port
    except SourceUnavailable as error:
        raise Unread(f"{risk.source} could not be read: {error}") from error
