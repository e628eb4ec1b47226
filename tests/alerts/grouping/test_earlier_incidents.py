"""Incidents that an earlier version opened take new alerts of the same trouble, and keep their titles to themselves."""

from pathlib import Path

from sqlalchemy import text

from incident_commander.core.store import upgrade_schema
from incident_commander.core.store.migrations import downgrade_schema
from tests.core.store.databases import Home, connected, opened, url_of

from ..intake_bench import IntakeBench

ERRORS = {"alertname": "ManyErrors", "service": "seats"}


async def test_an_open_incident_of_an_earlier_version_is_joined(tmp_path: Path) -> None:
    home = Home(url_of(tmp_path / "old.db"), tmp_path / "key")
    upgrade_schema(home.url)
    async with opened(home) as database:
        await IntakeBench(database).fire(ERRORS)
    with connected(home) as connection:
        connection.execute(text("DELETE FROM incident_ties"))
    downgrade_schema(home.url, "0011")
    upgrade_schema(home.url)
    async with opened(home) as database:
        bench = IntakeBench(database)
        await bench.intake.expire()
        await bench.fire({"alertname": "SlowAnswers", "service": "seats"}, minute=3)
        (incident,) = await bench.incidents()
        async with database.read() as unit:
            assert await unit.incidents.is_titled(incident.title, None)
