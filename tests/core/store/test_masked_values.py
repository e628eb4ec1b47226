"""The values that were masked in an alert are stored with it, and leave the database with its last incident."""

from incident_commander.core.store.masked_values import PREFIX

from .databases import alert, incident

OWNER = {"owner": "ana@example.com"}


async def test_masked_values_stay_until_the_last_incident_of_their_alert_is_archived(database):
    async with database.write() as unit:
        masked = unit.masked_values.mask(alert("quota").updated({"labels": OWNER}))
        for name in ("earlier", "later"):
            await unit.incidents.add(incident(name))
            await unit.alerts.save(masked, name)
    async with database.write() as unit:
        await unit.archive.remove(["earlier"])
    async with database.write() as unit:
        (stored,) = await unit.alerts.of_incident("later")
        assert (stored.labels != OWNER, stored.as_sent.labels) == (True, OWNER)
        await unit.archive.remove(["later"])
        assert await unit.values.names(PREFIX) == []
