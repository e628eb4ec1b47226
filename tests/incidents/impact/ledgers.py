"""Ledgers of incidents that are written event by event, at given times."""

from datetime import UTC, datetime, timedelta
from itertools import count

import numpy as np

from incident_commander.core.base import IncidentId, JsonObject, ServiceName, Value
from incident_commander.core.event import INSTALLATION, EventKind, NewEvent
from incident_commander.core.impact import Assessment, Range, ServiceImpact
from incident_commander.core.provenance import Provenance
from incident_commander.core.record import Comparison
from incident_commander.core.store import Database
from incident_commander.core.store.repositories.milestones import Milestone
from incident_commander.core.telemetry import MetricSeries, Window
from incident_commander.incidents.impact.cost_file import read_costs
from incident_commander.incidents.impact.facts import Amounts, ImpactHistory
from incident_commander.incidents.impact.periods import parse_reporting_period
from incident_commander.incidents.impact.results import Results, _compute_results, _sum_period

START = datetime(2026, 11, 2, 9, 0, tzinfo=UTC)
COST_FILE = """service,item,low,high,currency,source
checkout,revenue,800,1200.5,USD,"Finance, third quarter"
checkout,sla_credits,0,99.5,USD,Contracts
checkout,people,2,4,USD,Payroll
checkout,slo,99.9,,,Terms of service
search,revenue,10,20,USD,Finance
*,infrastructure,300,450,USD,AWS bill
"""
COSTS = read_costs(COST_FILE.encode())
_NUMBERS = count()


def at(minutes: float) -> datetime:
    return START + timedelta(minutes=minutes)


def event(name: str, kind: EventKind, minutes: float, payload: JsonObject | Value | None = None, key="") -> NewEvent:
    return NewEvent(
        key=f"{name}/{key or next(_NUMBERS)}",
        incident_id=IncidentId(name),
        kind=kind,
        actor="test",
        clock="simulated" if name.startswith("drill") else "wall",
        occurred_at=at(minutes),
        payload=payload.model_dump(mode="json") if isinstance(payload, Value) else payload or {},
    )


def status(name: str, to: str, minutes: float, key: str = "", **more: str) -> NewEvent:
    return event(name, "incident.status_changed", minutes, {"from": "open", "to": to, "reason": "", **more}, key)


def incident(
    name: str, began: float, lasts: float | None, ends="resolved", alerts=1, title="", **more
) -> list[NewEvent]:
    """One that is opened a minute after it began. Its name begins with `drill` if it is a practice incident."""
    run = "run-1" if name.startswith("drill") else None
    opened = {"title": title or name, "practice_run": run, "began_at": at(began).isoformat()}
    opened |= {"severity": "high", "service": "checkout"} | more
    return [
        event(name, "incident.opened", began + 1, opened),
        *(event(name, "alert.grouped", began + 1) for _ in range(alerts)),
        event(name, "stage.started", began + 1.5, key="detect/stage.started/1"),
        *([status(name, ends, began + lasts)] if lasts is not None else []),
    ]


def priced(
    name: str, began: float, low: float, high: float, avoided: Range | None = None, source="cost file", measured=1
) -> NewEvent:
    """An assessment in which checkout loses a minute for each 100 USD."""
    cost, lost = Range.of(low, high), Range.of(low / 100, high / 100)
    found = Assessment(
        spans=(Window(start=at(began), end=at(began + 5)),),
        services=(
            ServiceImpact(
                service="checkout",
                lost_minutes=lost,
                worst_share=1,
                measured_share=measured,
                cost_usd=cost,
                prices=COSTS.prices[:1],
            ),
        ),
        cost_usd=cost,
        avoided_usd=avoided,
        ai_usd=0.25,
        provenance=Provenance(kind="assumed", source=source),
    )
    return event(name, "impact.assessed", began + 5, found)


def compared(name: str, ours: float, human: float) -> NewEvent:
    comparison = Comparison(
        ours_usd=ours, human_usd=human, nobody_usd=human, mttd_seconds=60, mttr_seconds=None,
        baseline_mttr_seconds=None, provenance=Provenance(kind="simulated", source="practice company"),
    )  # fmt: skip
    return event(name, "impact.compared", 0, comparison)


def costs_set(minutes: float = -60 * 24 * 40) -> NewEvent:
    return event(INSTALLATION, "costs.set", minutes, COSTS)


def results(*events: NewEvent, window: str = "2026-11", amounts: Amounts = "measured") -> Results:
    history = ImpactHistory()
    for number, e in enumerate(events):
        history.add(Milestone(number, e.key, e.incident_id, e.kind, e.occurred_at, e.occurred_at, e.payload))
    period = parse_reporting_period(window, START)
    return _compute_results(history, _sum_period(history, period, None, None, {}), period, None, amounts)


async def write(database: Database, *events: NewEvent) -> None:
    async with database.write() as unit:
        await unit.ledger.append_all(events)


def series(service: str, metric: str, usual: float, *changes: tuple[float, float, float]) -> MetricSeries:
    """A sample every 15 s from an hour before START to an hour after; a change is (from, to) in minutes and a value."""
    minutes = np.arange(-60, 60.25, 0.25)
    values = np.full(minutes.shape, usual, dtype=float)
    for since, until, value in changes:
        values[(minutes > since) & (minutes <= until)] = value
    known = ~np.isnan(values)
    return MetricSeries(ServiceName(service), metric, "", START.timestamp() + minutes[known] * 60, values[known])
