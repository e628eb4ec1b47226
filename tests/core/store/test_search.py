"""The full-text search, with the same results on both databases."""

import asyncio

import pytest
from hypothesis import given
from hypothesis import strategies as st
from sqlalchemy import Engine, event, select

from incident_commander.core.store.migrations import downgrade_schema, upgrade_schema
from incident_commander.core.store.repositories.incident_list import Filters, ListingMoment
from incident_commander.core.store.search import finding
from incident_commander.core.store.search.index import TEXTS
from incident_commander.core.store.search.words import build_index_text, build_search_terms, hash_label
from incident_commander.incidents.people.edits import record_note

from .databases import NOON, Home, alert, connected, copy_database, incident, opened, url_of

ALERTS = {
    "queue": {
        "name": "RabbitmqNodeDown",
        "annotations": {"summary": "RabbitMQ has no running node", "description": "Requests fail → 5 % are lost."},
    },
    "pods": {"name": "KubePodCrashLooping", "labels": {"pod": "payments-api-7d9f", "instance": "10.0.3.7:9100"}},
    "world": {"annotations": {"summary": "Le café: Straße gesperrt, ОЧЕРЕДЬ полна, 数据库连接失败, डेटाबेस बंद"}},
}
FOUND = {
    "queue": (
        "rabbitmq", "RabbitmqNodeDown", "node down", "NODEDOWN", "runn", '"no running node"', "fail → 5 % are", "%",
        "4812", "inc-4812", "rabbitmq 4812", "pool_size=20", "ueu", "rabbitmq\0",
    ),
    "pods": (
        "crash loop", "crashloop", "payments-api", "10.0.3", "10.0.3.7:9100", "pod=payments-api-7d9f", "Zurich",
        'POD="Payments-API-7d9f"', "name=KubePodCrashLooping", "fingerprint=pods", "status=firing crash",
    ),
    "world": ("CAFE", "café", "strasse", "очередь", "连接", "数据库", "败", "डेटा"),
    "": (
        "abbitmq", "rabbitmq crash", "10.0.7.3", "rabbitmq OR crash", "rabbitmq NOT x", "NEAR(a", "_", "*", '"', "'",
        "\\", "z:*&!q", "连库", "pool_size=2",
        "pod=payments-api", "pods=payments-api-7d9f", "status=resolved", "\N{COMBINING ACUTE ACCENT}",
    ),
}  # fmt: skip


@pytest.fixture
async def database(database):
    async with database.write() as unit:
        for name, fields in ALERTS.items():
            await unit.incidents.add(incident(name, title="Zürich" if name == "pods" else "Outage", services=(name,)))
            await unit.alerts.save(alert(name).updated(fields), name)
    async with database.write() as unit:
        await record_note(unit, "queue", "Ada", {"text": "See INC-4812, and try pool_size=20."})
    return database


async def found(database, search, **filters):
    async with database.read() as unit:
        ids = sorted(each.id for each in await unit.incidents.page(limit=10, search=search, **filters))
        assert await unit.incidents.count(search=search, **filters) == len(ids)
        listed = await unit.incident_list.page(
            Filters(text=search, **filters), ListingMoment(NOON), "needs_you", "newest", 10
        )
        assert sorted(each.id for each in listed) == ids
    return " ".join(ids)


async def finds_everything(database):
    expected = {search: key for key, searches in FOUND.items() for search in searches}
    assert {search: await found(database, search) for search in expected} == expected


@pytest.mark.usefixtures("long_computation")
async def test_alerts_and_notes_are_found_also_in_earlier_data_and_after_a_restore(database, home, tmp_path):
    await finds_everything(database)
    assert await found(database, "rabbitmq", within=("pods",)) == ""

    await database.close()
    await asyncio.to_thread(downgrade_schema, home.url, "0016")
    await asyncio.to_thread(upgrade_schema, home.url)
    await database.open()
    await finds_everything(database)

    copy = Home(url_of(tmp_path / "copy.db"), home.key)
    copy_database(home.url, copy.url)
    async with opened(copy) as restored:
        await finds_everything(restored)


async def test_the_index_follows_moved_reworded_and_archived_alerts(database):
    moved = alert("queue").updated(ALERTS["queue"])
    async with database.write() as unit:
        await unit.alerts.remove("queue", "queue")
        await unit.alerts.save(moved, "pods")
    assert await found(database, "rabbitmq running") == "pods"
    async with database.write() as unit:
        await unit.alerts.save(moved.updated({"annotations": {"summary": "Partitioned"}}), "pods")
    assert (await found(database, "running"), await found(database, "partition")) == ("", "pods")
    async with database.write() as unit:
        await unit.archive.remove(["pods"])
        await unit.incidents.add(incident("pods"))
    assert await found(database, "partition") == ""


@pytest.mark.parametrize("few", [0, finding._FEW], ids=["from the index", "from the rows"])
async def test_words_that_alerts_repeat_are_indexed_once_and_found_while_any_alert_has_them(
    database, home, monkeypatch, few
):
    monkeypatch.setattr(finding, "_FEW", few)
    for name, summary in (("one", "Replica lagging"), ("two", "Replica stopped"), ("three", "Primary stopped")):
        async with database.write() as unit:
            await unit.alerts.save(saying(name, summary), "world")

    async def finds(*searches):
        return [await found(database, search) == "world" for search in searches]

    async def is_indexed_once():
        with connected(home) as connection:
            words = " ".join(connection.scalars(select(TEXTS.c.words))).split()
        assert words.count("replica") == words.count(hash_label("team", "data")) == 1
        assert all(await finds("team=data", "replica-stopped", "primary-stopped", "lagging primary"))
        assert not any(await finds("primary-lagging", "outage primary-lagging", "owner=data"))

    await is_indexed_once()
    await asyncio.to_thread(downgrade_schema, home.url, "0018")
    await asyncio.to_thread(upgrade_schema, home.url)
    await is_indexed_once()

    for name, expected in (("one", [True, True, False]), ("two", [False, True, False]), ("three", [False] * 3)):
        async with database.write() as unit:
            await unit.alerts.remove(name, "world")
        assert await finds("replica", "team=data", "lagging") == expected
    async with database.write() as unit:
        await unit.alerts.save(saying("four", "Replica lagging"), "world")
    assert all(await finds("replica", "team=data", "lagging"))


async def test_words_are_indexed_again_after_a_rollback(database):
    async def fail():
        async with database.write() as unit:
            await unit.alerts.save(saying("one", "Replica lagging"), "world")
            await unit.flush()
            raise TimeoutError

    with pytest.raises(TimeoutError):
        await fail()
    async with database.write() as unit:
        await unit.alerts.save(saying("one", "Replica lagging"), "world")
    assert await found(database, "replica") == await found(database, "team=data") == "world"


async def test_a_word_that_begins_a_different_value_in_most_alerts_is_found(database):
    async with database.write() as unit:
        for number in range(20):
            await unit.alerts.save(saying(f"host-{number}", f"192.168.0.{number} is down"), "world")
    assert await found(database, "192.168") == "world"


def saying(fingerprint, summary):
    return alert(fingerprint).updated({"labels": {"team": "data"}, "annotations": {"summary": summary}})


async def test_a_repeated_alert_does_not_write_to_the_index(database):
    statements = []

    def record(connection, cursor, statement, *_):
        statements.append(statement)

    annotations = ALERTS["queue"]["annotations"] | {"description": "Requests fail → 7.5 % are lost."}
    event.listen(Engine, "before_cursor_execute", record)
    try:
        async with database.write() as unit:
            again = alert("queue", status="resolved").updated(ALERTS["queue"] | {"annotations": annotations})
            await unit.alerts.save(again, "queue")
    finally:
        event.remove(Engine, "before_cursor_execute", record)
    assert any(each.startswith("UPDATE alerts") for each in statements)
    assert not any("search" in each for each in statements)


@given(st.text())
def test_every_word_of_a_text_finds_it_and_is_never_query_syntax(text):
    words = build_index_text([text]).split(" ")
    for term in (term for word in text.split() for term in build_search_terms(word)):
        assert term.word in words
        assert term.word
        assert all(each.isalnum() or not each.isascii() for each in term.word)
