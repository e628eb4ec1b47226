"""Measures searches in a year of incidents: `python -m tests.core.store.large_search DATABASE_URL`.

An empty database is filled and migrated first, which takes a few minutes. The figures are the CPU seconds of this
process and the elapsed seconds. Only the second figure includes the work of a PostgreSQL server.
"""

import asyncio
import json
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import timedelta
from pathlib import Path
from random import Random

from sqlalchemy import MetaData, inspect

from incident_commander.core.store import Database, upgrade_schema
from incident_commander.core.store.repositories.incident_list import ListingMoment
from incident_commander.core.store.search.index import create_index, drop_index
from incident_commander.core.store.search.words import build_index_text, list_searchable_texts
from incident_commander.web.views.pages.address import PageAddress
from incident_commander.web.views.pages.incident_list import build_incident_list

from .databases import NOON, Home, alert, connected, incident

INCIDENTS, ALERTS_EACH, AT_ONCE, OPEN = 20_000, 50, 10, 300
RULES = {
    "HighErrorRatio": "The error ratio of {service} is {value} percent",
    "KubePodCrashLooping": "Pod {pod} is restarting {value} times in five minutes",
    "HighLatency": "The 99th percentile of the latency of {service} is {value} ms",
    "DiskFillingUp": "The disk of {instance} is predicted to fill up in {value} hours",
}
SEARCHES = (
    "team=payments", "teams=payments", "region=eu", "status=resolved", "payments", "restarting", "nowhere",
    "service-17", "10.0.3.7:9100", "crash loop eu", "payments error ratio percent pod latency disk hours",
    "10.0", "a", "1", "p",
)  # fmt: skip


def fill(home: Home) -> None:
    """Store the incidents and alerts in the schema of revision 0018."""
    upgrade_schema(home.url, "0018")
    random, tables = Random(1), MetaData()
    with connected(home) as connection:
        drop_index(connection)
        tables.reflect(connection)
        for first in range(0, INCIDENTS, AT_ONCE):
            incidents = {number: _incident(number, random) for number in range(first, first + AT_ONCE)}
            pairs = [
                _alert(key, row["id"], each, random) for each in range(ALERTS_EACH) for key, row in incidents.items()
            ]
            alerts, texts = zip(*pairs, strict=True)
            for name, rows in (("incidents", incidents.values()), ("alerts", alerts), ("search_texts", texts)):
                connection.execute(tables.tables[name].insert(), list(rows))
        create_index(connection)


def _incident(number: int, random: Random) -> dict[str, object]:
    at, service = NOON - timedelta(minutes=26 * (INCIDENTS - number)), f"service-{number % 200}"
    ended = at + timedelta(minutes=20) if number < INCIDENTS - OPEN else None
    found = incident(
        f"inc-{random.getrandbits(48):012x}", title=f"HighErrorRatio on {service}", services=(service,),
        status="closed" if ended else "escalated", began_at=at, opened_at=at, ended_at=ended,
    )  # fmt: skip
    return found.model_dump(include={"id", "title", "status", "severity", "opened_at", "ended_at"}) | {
        "recorded_at": at, "services": f"\n{service}\n", "document": found.model_dump_json(),
        "words": f"{found.id} {found.title} {service}".lower(),
    }  # fmt: skip


_TEMPLATE = alert(status="resolved").model_dump(mode="json")


def _alert(number: int, incident_id: object, place: int, random: Random) -> tuple[dict[str, object], dict[str, object]]:
    name, service = list(RULES)[place % (1 + number % len(RULES))], f"service-{number % 200}"
    labels = {
        "alertname": name, "service": service, "team": "payments", "region": ("eu", "us")[number // 4 % 2],
        "namespace": "production", "severity": "critical", "pod": f"{service}-{random.getrandbits(24):06x}",
        "instance": f"10.0.{random.randrange(40)}.{random.randrange(250)}:9100",
    }  # fmt: skip
    annotations = {"summary": RULES[name].format(value=random.randrange(100), **labels)}
    own = {"fingerprint": f"{random.getrandbits(64):016x}", "name": name, "service": service}
    document = json.dumps(_TEMPLATE | own | {"labels": labels, "annotations": annotations}, separators=(",", ":"))
    words = build_index_text(list_searchable_texts(name, service, labels, annotations))
    return (
        own
        | {"incident_id": incident_id, "status": "resolved", "starts_at": NOON, "document": document, "doors": "[]"},
        {"incident_id": incident_id, "source": own["fingerprint"], "words": words},
    )


async def measure(home: Home) -> None:
    """Run each search as `GET /api/incidents` and as the list on /ops do, with and without a filter."""
    database = Database(home.url, home.key)
    await database.open()
    for search in SEARCHES:
        async with database.read() as unit:
            with _timed(f"{search:54} API"):
                await unit.incidents.page(limit=50, search=search)
                total = await unit.incidents.count(search=search)
        async with database.read() as unit:
            with _timed("/ops"):
                await build_incident_list(unit, PageAddress.of("/ops", {"q": search}), ListingMoment(NOON))
        async with database.read() as unit:
            with _timed("filtered"):
                await build_incident_list(
                    unit, PageAddress.of("/ops", {"q": search, "service": "service-4"}), ListingMoment(NOON)
                )
        print(f"{total:,} incidents")
    await database.close()


@contextmanager
def _timed(name: str) -> Iterator[None]:
    cpu, began = time.process_time(), time.monotonic()
    yield
    print(f"{name} {time.process_time() - cpu:.2f} CPU s, {time.monotonic() - began:.2f} s", end=" | ", flush=True)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        large = Home(sys.argv[1], Path(folder) / "ledger.key")
        with connected(large) as probe:
            is_empty = not inspect(probe).get_table_names()
        if is_empty:
            fill(large)
        with _timed("migration"):
            upgrade_schema(large.url)
        print()
        asyncio.run(measure(large))
