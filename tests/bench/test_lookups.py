"""Lookups and the updates of a filtered list do the same work, however many old incidents there are."""

from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from datetime import timedelta
from pathlib import Path

import pytest
from sqlalchemy import Engine, event

from incident_commander.alerts.grouping.closing import find_resolving_senders
from incident_commander.core.diagnosis.labels import CauseLabel
from incident_commander.core.oncall.notification import NotifiedState
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.repositories.incident_list import ListedResponder, ListingMoment
from incident_commander.core.store.upkeep.newest_archived import find_newest_archived_event, store_newest_archived_event
from incident_commander.incidents.learning.labels import read_label, read_training_labels
from incident_commander.incidents.learning.memory import read_memory_corrections
from incident_commander.incidents.slack.threads import find_first_thread, link_thread
from incident_commander.oncall.channels.slack import Posted
from incident_commander.web.views.pages.address import PageAddress
from incident_commander.web.views.pages.ended_matches import EndedMatchesCache
from incident_commander.web.views.pages.incident_list import build_incident_list
from tests.core.store.databases import NOON, alert, incident, new_event, opened

pytestmark = pytest.mark.usefixtures("long_computation")

FEW, MANY = 110, 440
"""Both are more than a batch of events."""
MAX_EXTRA_INSTRUCTIONS = MANY - FEW
"""Reading one more row takes at least three instructions."""
STEP = 10
ADA = ListedResponder(("Ada",), "ada")
GENERIC = alert(source="generic")


@contextmanager
def count_instructions() -> Iterator[list[int]]:
    """Collect numbers whose sum is the number of instructions that SQLite runs."""
    steps: list[int] = []

    def start(_connection, cursor, *_) -> None:
        cursor.connection.set_progress_handler(lambda: steps.append(STEP), STEP)

    event.listen(Engine, "before_cursor_execute", start)
    try:
        yield steps
    finally:
        event.remove(Engine, "before_cursor_execute", start)


async def add_old_incident(unit: Unit, number: int) -> None:
    name = f"inc-{number}"
    label = CauseLabel(incident=name, title="", service="cart", kinds=(), confirms=False, by="Ada", reason="", at=NOON)
    payloads = {
        "cause.labelled": label.model_dump(mode="json"),
        "alert.resolved": {"source": "alertmanager", "fingerprint": name},
        "incidents.archived": {"file": "a", "sha256": "", "incidents": [], "gaps": [[number, number, "0" * 64]]},
    }
    unit.incidents.queue(incident(name, status="closed", ended_at=NOON - timedelta(days=9, minutes=number)))
    await unit.alerts.save(alert(name, status="resolved").updated({"annotations": {"summary": "Lagging"}}), name)
    await unit.flush()
    await unit.outbox.remember(name, NotifiedState.model_construct(channels=("ada: phone",)))
    await link_thread(unit, Posted("C1", f"{number}.5"), name)
    for kind, payload in payloads.items():
        unit.ledger.queue(new_event(f"{name}/{kind}", payload, name).updated({"kind": kind}))


def list_lookups(count: int) -> dict[str, Callable[[Unit], Awaitable[bool]]]:
    """Return functions that each look something up, and return whether the result is right."""
    cache = EndedMatchesCache()

    def lists_all(query: dict[str, str], responder: ListedResponder | None = None):
        async def check(unit: Unit) -> bool:
            address = PageAddress.of("/ops", query)
            listed = await build_incident_list(unit, address, ListingMoment(NOON), responder, cache)
            return sum(group.total for group in listed.groups) == count + 1

        return check

    def returns(expected: object, read, convert=lambda result: result):
        async def check(unit: Unit) -> bool:
            return convert(await read(unit)) == expected

        return check

    return {
        "a search for a part of a title": lists_all({"q": "ERRORr"}),
        "a search for a word of alerts": lists_all({"q": "lagging checkout"}),
        "Mine": lists_all({"mine": "1"}, ADA),
        "a thread": returns("7.5", lambda unit: find_first_thread(unit, "inc-7")),
        "the values to archive": returns(1, lambda unit: unit.archive.hash_values("inc-7"), len),
        "a label": returns("inc-7", lambda unit: read_label(unit, "inc-7"), lambda label: label.incident),
        "the newest labels": returns(5, lambda unit: read_training_labels(unit, 5), len),
        "a correction": returns({"inc-7"}, lambda unit: read_memory_corrections(unit, ["inc-7"]), lambda r: set(r[0])),
        "the newest archived event": returns(count - 1, find_newest_archived_event),
        "a sender that never resolves": returns(set(), lambda unit: find_resolving_senders(unit, [GENERIC])),
    }


async def measure(database: Database, count: int) -> dict[str, int]:
    """Return the instructions of each lookup when it is repeated after an open incident has changed."""
    async with database.write() as unit:
        for number in range(count):
            await add_old_incident(unit, number)
        await unit.incidents.add(incident("open", taken_by="Ada"))
        await unit.alerts.save(alert().updated({"annotations": {"summary": "Lagging"}}), "open")
    await store_newest_archived_event(database)
    work = {}
    for name, is_right in list_lookups(count).items():
        async with database.write() as unit:
            assert await is_right(unit), name
            await unit.ledger.append(new_event(name, incident_id="open"))
        with count_instructions() as steps:
            async with database.read() as unit:
                assert await is_right(unit), name
            work[name] = sum(steps)
    return work


async def test_four_times_the_history_makes_no_lookup_do_more_work(tmp_path: Path) -> None:
    work = {}
    for count in (FEW, MANY):
        (tmp_path / str(count)).mkdir()
        async with opened(tmp_path / str(count)) as database:
            work[count] = await measure(database, count)
    grown = {name: (few, work[MANY][name]) for name, few in work[FEW].items()}
    assert not {name: (few, many) for name, (few, many) in grown.items() if many > few + MAX_EXTRA_INSTRUCTIONS}
