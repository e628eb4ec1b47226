"""Stores risks as named values: the open ones in full, and only the outcomes of those that were scored."""

import asyncio
from collections.abc import AsyncIterator
from datetime import datetime
from typing import Literal

from incident_commander.core.diagnosis.risk import RiskScore, TrackedRisk
from incident_commander.core.utilities.time_slices import PAUSE_SECONDS, iterate_in_time_slices

from ..keys import KeyFamily, NoneIfDamaged
from ..values import Values

Outcome = Literal["prevented", "came_true", "false_warning"]
"""How a forecast counts. `came_true` and `false_warning` are for forecasts that nobody acted on."""

_OPEN = KeyFamily("risk/open/{}", TrackedRisk)
_SCORED = KeyFamily("risk/scored/{}", dict[str, NoneIfDamaged[Outcome]])
_ROWS_AT_ONCE = 200

_parsed: dict[str, TrackedRisk] = {}
"""The risks of the last read by their JSON text. Most are unchanged at the next read, and parsing is the main cost."""


async def read_open_risks(values: Values) -> list[TrackedRisk]:
    """Return the risks that are listed now, the soonest first. Snoozed and dismissed ones are included."""
    return [each for each in await load_unscored_risks(values) if each.is_listed]


async def load_unscored_risks(values: Values) -> list[TrackedRisk]:
    """Return the risks that have not been scored yet, the soonest first, including those that have left the list."""
    found: dict[str, TrackedRisk] = {}
    async for document in _documents(values):
        found[document] = _parsed[document] = _parsed.get(document) or _OPEN.parse(document)
    for outdated in _parsed.keys() - found.keys():
        del _parsed[outdated]
    return sorted(found.values(), key=lambda each: each.expected_at)


async def read_open_risk(values: Values, risk_id: str) -> TrackedRisk | None:
    """Return a risk that has not been scored yet, or None if there is none with this ID."""
    return await values.get(_OPEN.of(risk_id)) if risk_id.isprintable() else None


async def put_risk(values: Values, risk: TrackedRisk) -> None:
    await values.put(_OPEN.of(risk.id), risk)


async def delete_risk(values: Values, risk_id: str) -> None:
    await values.delete(_OPEN.of(risk_id))


async def add_outcome(values: Values, risk_id: str, outcome: Outcome, at: datetime) -> None:
    """Store how a forecast turned out. The outcomes of one day share a value."""
    key = _SCORED.of(str(at.date()))
    await values.put(key, {**(await values.get(key) or {}), f"{at.isoformat()} {risk_id}": outcome})


async def forget_outcomes(values: Values, before: datetime) -> None:
    """Remove the outcomes of the days before a time."""
    for name in await values.names(_SCORED.prefix):
        if name.removeprefix(_SCORED.prefix) < str(before.date()):
            await values.delete(_SCORED.with_name(name))


async def count_risk_outcomes(values: Values, start: datetime, end: datetime) -> RiskScore:
    """Count the outcomes of the forecasts that were scored in a period, whose times are in UTC."""
    stored: list[tuple[str, Outcome | None]] = []
    async for name in iterate_in_time_slices(await values.names(_SCORED.prefix)):
        if str(start.date()) <= name.removeprefix(_SCORED.prefix) <= str(end.date()):
            stored += (await values.get(_SCORED.with_name(name)) or {}).items()
    outcomes = [
        outcome
        async for key, outcome in iterate_in_time_slices(stored)
        if start <= datetime.fromisoformat(key.split()[0]) < end
    ]
    prevented = outcomes.count("prevented")
    return RiskScore(prevented=prevented, unattended=len(outcomes) - prevented, came_true=outcomes.count("came_true"))


async def _documents(values: Values) -> AsyncIterator[str]:
    """Yield the JSON text of each unscored risk, and let other tasks run meanwhile."""
    after = ""
    while True:
        documents = await values.documents(_OPEN.prefix, after, _ROWS_AT_ONCE)
        async for document in iterate_in_time_slices(documents.values()):
            yield document
        if len(documents) < _ROWS_AT_ONCE:
            return
        after = next(reversed(documents))
        await asyncio.sleep(PAUSE_SECONDS)
