"""The stored counts and the bounded reads give the answers that reading all history would give."""

from datetime import timedelta

from incident_commander.core.store import Database
from incident_commander.core.store.repositories.alerts import MAX_LATEST_COPIES
from incident_commander.core.store.repositories.incident_list import Filters, ListingMoment
from incident_commander.incidents.follow_up import note_missing_postmortems

from .databases import NOON, alert, incident, new_event

ENDED = {"status": "closed", "ended_at": NOON + timedelta(hours=1)}


async def test_ended_incidents_are_counted_as_they_end_change_reopen_and_are_archived(database: Database) -> None:
    storm = tuple(f"service-{number * 7919:x}" for number in range(1000))
    filters = Filters(), Filters(within=("cart",)), Filters(severity="low"), Filters(practice=True)

    async def count() -> list[int]:
        async with database.read() as unit:
            counts = [(await unit.incident_list.counts(chosen, ListingMoment(NOON)))["over"] for chosen in filters]
            return [*counts, await unit.incidents.count(), await unit.incidents.count(statuses=("closed",))]

    async with database.write() as unit:
        await unit.incidents.add(incident("open"))
        await unit.incidents.add(incident("cart", services=("cart",), **ENDED))
        await unit.incidents.add(incident("storm", services=storm, **ENDED))
        await unit.incidents.add(incident("demo", practice_run="run-1", **ENDED))
        await unit.incidents.add(incident("fix-1", **ENDED))
    assert await count() == [2, 1, 0, 1, 4, 3]
    async with database.write() as unit:
        await unit.incidents.update(incident("open", services=("cart",), **ENDED))
        await unit.incidents.update(incident("cart", services=("cart",), severity="low", **ENDED))
        await unit.incidents.update(incident("storm", services=storm))
    assert await count() == [2, 2, 1, 1, 4, 3]
    async with database.write() as unit:
        await unit.archive.remove(["cart"])
    assert await count() == [1, 1, 0, 1, 3, 2]


async def test_a_noisy_alert_loads_its_latest_copies_and_can_still_change_an_old_one(database: Database) -> None:
    names = [f"inc-{number}" for number in range(MAX_LATEST_COPIES + 3)]
    async with database.write() as unit:
        for name in names:
            await unit.incidents.add(incident(name, **ENDED))
            await unit.alerts.save(alert(status="firing" if name == "inc-0" else "resolved"), name)
    async with database.write() as unit:
        latest = [stored.incident_id for stored in await unit.alerts.list_latest_copies("f1")]
        assert latest == [*reversed(names[-MAX_LATEST_COPIES:]), "inc-0"]
        await unit.alerts.save(alert(status="expired"), "inc-1")
        assert (await unit.alerts.list_latest_copies("f1"))[0].incident_id == names[-1]
    async with database.read() as unit:
        assert [stored.incident_id for stored in await unit.alerts.by_fingerprint("f1")] == names[::-1]
        assert (await unit.alerts.find_copy("f1", "inc-1")).alert.status == "expired"


async def test_a_missing_postmortem_is_found_however_long_ago_it_was_noted(database: Database) -> None:
    async def record(name: str, kind: str) -> list[str]:
        async with database.write() as unit:
            if await unit.incidents.find(name) is None:
                await unit.incidents.add(incident(name, **ENDED))
            await unit.ledger.append(new_event(f"{name}/{kind}", incident_id=name).updated({"kind": kind}))
        async with database.read() as unit:
            missing = sorted(await unit.backlog.without_postmortem())
        await note_missing_postmortems(database)
        return missing

    assert await record("a", "incident.status_changed") == ["a"]
    assert await record("b", "incident.status_changed") == ["a", "b"]
    assert await record("b", "postmortem.written") == ["a"]
