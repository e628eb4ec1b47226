"""The newest event of each kind, of all incidents or of the real ones of some services."""

from incident_commander.core.store import Database

from .databases import incident, new_event


async def test_only_later_events_and_only_real_incidents_of_the_services_count(database: Database) -> None:
    async with database.write() as unit:
        for name, service, run in (("own", "Cart", None), ("drill", "cart", "run-1"), ("other", "billing", None)):
            await unit.incidents.add(incident(name, services=(service,), practice_run=run))
            kind = (await unit.ledger.append(new_event(name, incident_id=name))).kind
    async with database.read() as unit:
        newest, kinds = unit.ledger.newest_by_kind, (kind, "ballot.cast")
        assert await newest(kinds, 0) == {kind: (3, "other")}
        assert await newest(kinds, 0, ("cart",)) == {kind: (1, "own")}
        assert [await newest(kinds, 3), await newest(kinds, 1, ("cart",)), await newest(kinds, 0, ())] == [{}] * 3
