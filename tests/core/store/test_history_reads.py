"""The stored counts and the bounded reads give the answers that reading all history would give."""

import asyncio
from dataclasses import replace
from datetime import timedelta

from incident_commander.core.store import Database
from incident_commander.core.store.migrations import downgrade_schema, upgrade_schema
from incident_commander.core.store.repositories.alerts import MAX_LATEST_COPIES
from incident_commander.core.store.repositories.incident_list import Filters, ListingMoment
from incident_commander.incidents.follow_up import note_missing_postmortems
from incident_commander.incidents.people.edits import record_note
from incident_commander.web.views.pages.address import PageAddress
from incident_commander.web.views.pages.ended_matches import EndedMatchesCache
from incident_commander.web.views.pages.incident_list import build_incident_list

from .databases import NOON, Home, alert, incident, new_event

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


async def test_a_cached_search_follows_incidents_that_end_get_a_note_reopen_and_are_archived(
    database: Database,
) -> None:
    cache, address = EndedMatchesCache(), PageAddress.of("/ops", {"q": "cart"})

    async def search(within: tuple[str, ...] | None = None) -> dict[str, str]:
        async with database.read() as unit:
            listed = await build_incident_list(unit, replace(address, within=within), ListingMoment(NOON), None, cache)
        assert sum(group.total for group in listed.groups) == len(listed.rows)
        return {row.id: row.group for row in listed.rows}

    async with database.write() as unit:
        await unit.incidents.add(incident("a", services=("cart",)))
        await unit.incidents.add(incident("b", **ENDED))
    assert await search() == {"a": "needs_you"}
    async with database.write() as unit:
        await unit.incidents.update(incident("a", services=("cart",), **ENDED))
    assert await search() == {"a": "over"}
    async with database.write() as unit:
        await record_note(unit, "b", "Ada", {"text": "The cart was affected too."})
    assert await search() == {"a": "over", "b": "over"}
    assert await search(within=("cart",)) == {"a": "over"}
    async with database.write() as unit:
        await unit.incidents.update(incident("a", services=("cart",)))
    assert await search() == {"a": "needs_you", "b": "over"}
    async with database.write() as unit:
        await unit.archive.remove(["b"])
    assert await search() == {"a": "needs_you"}


async def test_events_are_read_newest_first_across_batches(database: Database, monkeypatch) -> None:
    monkeypatch.setattr("incident_commander.core.store.ledger._EVENTS_AT_ONCE", 2)
    kinds = ["cause.labelled"] * 3 + ["label.withdrawn", "alert.resent", "cause.labelled"]
    async with database.write() as unit:
        await unit.ledger.append_all([new_event(str(key)).updated({"kind": kind}) for key, kind in enumerate(kinds)])
        events = unit.ledger.iterate_newest_first(("label.withdrawn", "cause.labelled"))
        assert [event.key async for event in events] == ["5", "3", "2", "1", "0"]


async def test_a_value_from_before_the_upgrade_is_found_by_its_incident(database: Database, home: Home) -> None:
    async with database.write() as unit:
        await unit.values.put("slack/thread/C1/1.5/inc-1", {})
    await asyncio.to_thread(downgrade_schema, home.url, "0020")
    await asyncio.to_thread(upgrade_schema, home.url)
    async with database.read() as unit:
        assert await unit.values.list_names_of_incident("inc-1", "slack/") == ["slack/thread/C1/1.5/inc-1"]
