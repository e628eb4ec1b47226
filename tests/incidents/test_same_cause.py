"""Two real incidents with the same cause become one."""

from datetime import timedelta
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from incident_commander.alerts.declared import build_declared_alert
from incident_commander.core.base import IncidentId, ServiceName
from incident_commander.core.diagnosis.findings import Diagnosis, FaultKind, Hypothesis
from incident_commander.core.store.manual_changes import record_manual_change
from incident_commander.incidents.same_cause import SameCause

from ..core.store.databases import NOON, alert, incident, new_event, opened
from .fixing.test_other_fixes import order_of
from .scripted import plan


def diagnosis(service: str, fault: FaultKind = "memory_leak") -> Diagnosis:
    """A diagnosis that names one cause."""
    cause = Hypothesis(rank=1, service=ServiceName(service), fault=fault, probability=0.8)
    return Diagnosis(verdict="likely", hypotheses=(cause,))


@pytest.mark.parametrize(
    ("older", "found", "merged"),
    [
        ({}, diagnosis("orders"), True),
        ({}, diagnosis("orders", "overload"), False),
        ({}, diagnosis("search"), False),
        ({}, diagnosis("orders").model_copy(update={"verdict": "inconclusive"}), False),
        ({}, diagnosis("orders").updated({"has_path": False}), False),
        ({"environment": "staging"}, diagnosis("orders"), False),
        ({"status": "closed", "ended_at": NOON + timedelta(minutes=5)}, diagnosis("orders"), False),
    ],
)
async def test_an_incident_joins_an_older_one_that_has_its_cause(
    tmp_path: Path, older: dict[str, object], found: Diagnosis, merged: bool
) -> None:
    joined = []

    async def merge(into: IncidentId, other: IncidentId, reason: str) -> None:
        joined.append((into, other, reason))

    newer = incident("inc-2", environment="production")
    async with opened(tmp_path) as database:
        async with database.write() as unit:
            await unit.incidents.add(incident("inc-1", verdict="likely", **older))
            made = new_event("inc-1/diagnosis", diagnosis("orders").model_dump(mode="json"))
            await unit.ledger.append(made.model_copy(update={"kind": "diagnosis.made"}))
        async with database.write() as unit:
            await unit.incidents.add(newer)
        assert await SameCause(database, merge).merge(newer, found) is merged
    assert joined == ([("inc-1", "inc-2", "both have the same cause: orders is leaking memory")] if merged else [])


@pytest.mark.parametrize(("severity", "pair"), [("critical", ("inc-1", "inc-0")), ("medium", ("inc-0", "inc-1"))])
async def test_an_incident_joins_a_newer_one_that_was_investigated_first_for_its_severity(
    tmp_path: Path, severity: str, pair: tuple[str, str]
) -> None:
    older = incident("inc-0", severity="medium")
    async with opened(tmp_path) as database:
        async with database.write() as unit:
            await unit.incidents.add(older)
            await unit.incidents.add(incident("inc-1", verdict="likely", severity=severity))
            made = new_event("inc-1/diagnosis", diagnosis("orders").model_dump(mode="json"))
            await unit.ledger.append(made.model_copy(update={"kind": "diagnosis.made"}))
        merge = AsyncMock()
        await SameCause(database, merge).merge(older, diagnosis("orders"))
    assert merge.call_args.args[:2] == pair


async def test_an_incident_does_not_join_one_whose_alerts_have_no_path_to_the_cause(tmp_path: Path) -> None:
    newer = incident("inc-2")
    async with opened(tmp_path) as database:
        async with database.write() as unit:
            await unit.incidents.add(incident("inc-1", verdict="likely"))
            await unit.incidents.add(newer)
            made = new_event(
                "inc-1/diagnosis", diagnosis("orders").updated({"has_path": False}).model_dump(mode="json")
            )
            await unit.ledger.append(made.model_copy(update={"kind": "diagnosis.made"}))
        assert await SameCause(database, AsyncMock()).other(newer, diagnosis("orders")) is None


@pytest.mark.parametrize("unread", ["inc-1", "inc-2"])
@pytest.mark.parametrize(
    "kind", [{"name": "UnreadableAlert"}, {"labels": {"alertname": "TestAlert", "instance": "Grafana"}}]
)
async def test_an_unreadable_request_or_a_test_stays_an_incident_of_its_own(
    tmp_path: Path, unread: str, kind: dict[str, object]
) -> None:
    newer = incident("inc-2")
    async with opened(tmp_path) as database:
        async with database.write() as unit:
            await unit.incidents.add(incident("inc-1", verdict="likely"))
            await unit.incidents.add(newer)
            made = new_event("inc-1/diagnosis", diagnosis("orders").model_dump(mode="json"))
            await unit.ledger.append(made.model_copy(update={"kind": "diagnosis.made"}))
        same_cause = SameCause(database, AsyncMock())
        assert await same_cause.other(newer, diagnosis("orders")) == "inc-1"
        async with database.write() as unit:
            await unit.alerts.save(alert().model_copy(update=kind), IncidentId(unread))
        assert await same_cause.other(newer, diagnosis("orders")) is None


@pytest.mark.parametrize("declared", ["inc-1", "inc-2"])
@pytest.mark.parametrize("is_limited", [False, True])
async def test_an_incident_that_a_limited_role_declared_is_never_merged(tmp_path, declared, is_limited):
    older, newer = incident("inc-1", verdict="likely", sources=("declared",)), incident("inc-2", sources=("declared",))
    async with opened(tmp_path) as database:
        async with database.write() as unit:
            for stored in (older, newer):
                await unit.incidents.add(stored)
                limited = is_limited and stored.id == declared
                await unit.alerts.save(
                    build_declared_alert("Slow", stored.id, "low", "", "cy", NOON, is_limited=limited), stored.id
                )
            made = new_event("inc-1/diagnosis", diagnosis("orders").model_dump(mode="json"))
            await unit.ledger.append(made.model_copy(update={"kind": "diagnosis.made"}))
        assert await SameCause(database, AsyncMock()).merge(newer, diagnosis("orders")) is not is_limited


@pytest.mark.parametrize(("ordered", "merges"), [((), [(1, 2)]), ((1,), [(1, 2)]), ((2,), [(2, 1)]), ((1, 2), [])])
@pytest.mark.parametrize("diagnosed_last", [1, 2])
async def test_the_incident_with_a_fix_stays_open_whichever_is_diagnosed_last(
    tmp_path, diagnosed_last, ordered, merges
):
    incidents, merge = {number: incident(f"inc-{number}", verdict="likely") for number in (1, 2)}, AsyncMock()
    async with opened(tmp_path) as database:
        for number, stored in incidents.items():
            async with database.write() as unit:
                await unit.incidents.add(stored)
                made = diagnosis("orders").model_dump(mode="json")
                await record_manual_change(unit, stored.id, "diagnosis.made", "diagnosis", made)
                if number in ordered:
                    await record_manual_change(unit, stored.id, "order.given", "Ada", order_of(stored.id, plan()))
        has_ended = await SameCause(database, merge).merge(incidents[diagnosed_last], diagnosis("orders"))
    assert [call.args[:2] for call in merge.call_args_list] == [(f"inc-{a}", f"inc-{b}") for a, b in merges]
    assert has_ended is any(merged == diagnosed_last for _, merged in merges)
