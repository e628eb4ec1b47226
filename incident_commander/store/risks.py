"""Stores risks as named values: the open ones in full, and only the outcomes of those that were scored."""

from datetime import datetime
from typing import Literal

from ..domain.risk import RiskScore, TrackedRisk
from .values import Values

Outcome = Literal["prevented", "came_true", "false_warning"]
"""How a forecast counts. `came_true` and `false_warning` are for forecasts that nobody acted on."""

_OPEN, _SCORED = "risk/open/", "risk/scored/"


async def open_risks(values: Values) -> list[TrackedRisk]:
    """Return the risks that are listed now, the soonest first. Snoozed and dismissed ones are included."""
    return [each for each in await unscored_risks(values) if each.is_listed]


async def unscored_risks(values: Values) -> list[TrackedRisk]:
    """Return the risks that have not been scored yet, the soonest first, including those that have left the list."""
    stored = [await values.get(name) for name in await values.names(_OPEN)]
    return sorted((TrackedRisk.model_validate(each) for each in stored if each), key=lambda each: each.expected_at)


async def open_risk(values: Values, risk_id: str) -> TrackedRisk | None:
    """Return a risk that has not been scored yet, or None if there is none with this ID."""
    stored = await values.get(_OPEN + risk_id) if risk_id.isprintable() else None
    return None if stored is None else TrackedRisk.model_validate(stored)


async def put_risk(values: Values, risk: TrackedRisk) -> None:
    await values.put(_OPEN + risk.id, risk.model_dump(mode="json"))


async def delete_risk(values: Values, risk_id: str) -> None:
    await values.delete(_OPEN + risk_id)


async def add_outcome(values: Values, risk_id: str, outcome: Outcome, at: datetime) -> None:
    """Store how a forecast turned out. The outcomes of one day share a value."""
    name = f"{_SCORED}{at.date()}"
    await values.put(name, {**(await values.get(name) or {}), f"{at.isoformat()} {risk_id}": outcome})


async def forget_outcomes(values: Values, before: datetime) -> None:
    """Remove the outcomes of the days before a time."""
    for name in await values.names(_SCORED):
        if name < f"{_SCORED}{before.date()}":
            await values.delete(name)


async def score(values: Values, start: datetime, end: datetime) -> RiskScore:
    """Count the outcomes of the forecasts that were scored in a period, whose times are in UTC."""
    days = (
        name for name in await values.names(_SCORED) if str(start.date()) <= name[len(_SCORED) :] <= str(end.date())
    )
    stored = [each for name in days for each in (await values.get(name) or {}).items()]
    outcomes = [outcome for key, outcome in stored if start <= datetime.fromisoformat(key.split()[0]) < end]
    prevented = outcomes.count("prevented")
    return RiskScore(prevented=prevented, unattended=len(outcomes) - prevented, came_true=outcomes.count("came_true"))
