"""Requests that arrive together share a transaction, and none of them suffers by another."""

import asyncio
import sqlite3
from collections.abc import AsyncIterator
from contextlib import closing
from pathlib import Path

import pytest
from sqlalchemy import Engine, event

from incident_commander.alerts import Intake, Overloaded
from incident_commander.alerts.grouping import correlation
from incident_commander.core.base import Fingerprint
from incident_commander.core.store import Database, DatabaseClosed

from ..core.store.databases import opened
from .intake_bench import IntakeBench
from .test_intake import alert
from .worlds import Worlds


@pytest.fixture
async def database(tmp_path: Path) -> AsyncIterator[Database]:
    async with opened(tmp_path) as database:
        yield database


def _intake(database: Database) -> Intake:
    async def respond(_: str) -> None:
        return None

    return Intake(database, Worlds(), respond)


async def test_requests_that_arrive_together_share_a_transaction(database: Database) -> None:
    commits: list[frozenset[str]] = []
    database.subscribe(commits.append)
    intake = _intake(database)
    taken = await asyncio.gather(*(intake.accept([alert(instance=f"i{number}")]) for number in range(60)))
    assert sum(outcome.became == "grouped" for acceptance in taken for outcome in acceptance.outcomes) == 59
    assert len(commits) <= 3


async def test_a_batch_is_stored_in_the_same_form_as_single_alerts(database: Database) -> None:
    intake, alerts = _intake(database), [alert(instance=f"i{number}") for number in range(202)]
    await intake.accept(alerts[:1])
    await intake.accept(alerts[1:])
    async with database.read() as unit:
        assert [each.alert.labels for each in await unit.alerts.recent(999)] == [each.labels for each in alerts[::-1]]
        assert (await unit.ledger.verify()).valid
    with closing(sqlite3.connect(database.file)) as connection:
        assert connection.execute("SELECT count(DISTINCT starts_at) FROM alerts").fetchone() == (1,)


async def test_an_alert_that_cannot_be_stored_fails_alone(database: Database) -> None:
    bad = alert(instance="bad").model_copy(update={"fingerprint": Fingerprint("f" * 300)})
    intake = _intake(database)
    one, other = await asyncio.gather(
        intake.accept([alert(instance="a"), bad, alert(instance="b")]), intake.accept([alert(instance="c")])
    )
    assert [outcome.became for outcome in one.outcomes] == ["opened", "failed", "grouped"]
    assert [outcome.became for outcome in other.outcomes] == ["grouped"]
    async with database.read() as unit:
        (incident,) = await unit.incidents.recent(9)
        assert (await unit.alerts.counts([incident.id]))[incident.id].total == 3
        assert (await unit.ledger.verify()).valid


async def test_every_request_fails_when_the_database_rejects_writes(database: Database) -> None:
    intake = _intake(database)
    await database.close()
    answers = await asyncio.gather(*(intake.accept([alert()]) for _ in range(3)), return_exceptions=True)
    assert [type(answer) for answer in answers] == [DatabaseClosed] * 3
    await database.open()
    assert [outcome.became for outcome in (await intake.accept([alert()])).outcomes] == ["opened"]


async def test_a_single_alert_does_not_wait_for_all_of_a_large_request(
    database: Database, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("incident_commander.alerts.group_commit.MAX_ALERTS_PER_TRANSACTION", 10)
    intake, answered = _intake(database), []

    async def send(name: str, alerts: int) -> None:
        await intake.accept([alert(instance=f"{name}{number}") for number in range(alerts)])
        answered.append(name)

    await asyncio.gather(send("large", 60), send("single", 1))
    assert answered == ["single", "large"]


def _warnings(services: range) -> list[dict[str, str]]:
    return [
        {"alertname": "Slow", "service": f"svc-{n:04}", "namespace": "shop", "severity": "warning"} for n in services
    ]


CRITICAL = {"alertname": "Down", "service": "checkout", "severity": "critical"}


@pytest.fixture
def bench(database: Database, monkeypatch: pytest.MonkeyPatch) -> IntakeBench:
    monkeypatch.setattr("incident_commander.alerts.group_commit.MAX_ALERTS_PER_TRANSACTION", 10)
    return IntakeBench(database)


async def test_a_critical_alert_at_the_end_of_a_large_request_is_in_its_first_transaction(bench: IntakeBench) -> None:
    commits: list[frozenset[str]] = []
    bench.database.subscribe(commits.append)
    outcomes = await bench.fire(*_warnings(range(40)), CRITICAL)
    assert outcomes[-1].incident_id in commits[0]
    services = {incident.id: incident.services for incident in await bench.incidents()}
    assert [services[each.incident_id] for each in outcomes] == [(f"svc-{n:04}",) for n in range(40)] + [("checkout",)]


async def test_a_critical_alert_goes_before_earlier_requests(bench: IntakeBench) -> None:
    commits: list[frozenset[str]] = []
    bench.database.subscribe(commits.append)
    earlier = [bench.fire(*_warnings(range(first, first + 10))) for first in range(0, 40, 10)]
    *_, (critical,) = await asyncio.gather(*earlier, bench.fire(CRITICAL))
    assert critical.incident_id in commits[0]


async def test_deliveries_of_one_alert_keep_their_order_when_it_gets_more_severe(bench: IntakeBench) -> None:
    mild = alert(instance="a").model_copy(update={"severity": "low"})
    others = [alert(instance=f"i{number}").model_copy(update={"severity": "medium"}) for number in range(30)]
    first, second = await asyncio.gather(
        bench.intake.accept([*others, mild]), bench.intake.accept([mild.model_copy(update={"severity": "critical"})])
    )
    assert (first.outcomes[-1].became, second.outcomes[0].became) == ("grouped", "resent")
    async with bench.database.read() as unit:
        (stored,) = await unit.alerts.by_fingerprint(mild.fingerprint)
    assert stored.alert.severity == "critical"


async def test_a_critical_alert_is_admitted_while_warnings_are_refused(bench: IntakeBench, monkeypatch) -> None:
    monkeypatch.setattr("incident_commander.alerts.intake.MAX_WAITING", 5)
    _, refused, (critical,) = await asyncio.gather(
        bench.fire(*_warnings(range(5))), bench.fire(*_warnings(range(5, 6))), bench.fire(CRITICAL),
        return_exceptions=True,
    )  # fmt: skip
    assert isinstance(refused, Overloaded)
    assert critical.became == "opened"


async def test_an_alert_does_not_wait_behind_queued_writers(bench: IntakeBench) -> None:
    stored = asyncio.Event()

    async def investigate() -> None:
        async with bench.database.write():
            await stored.wait()

    async with bench.database.write():
        investigation, sent = asyncio.create_task(investigate()), asyncio.create_task(bench.fire(CRITICAL))
        for _ in range(20):
            await asyncio.sleep(0)
    await sent
    assert len(await bench.incidents()) == 1
    assert not investigation.done()
    stored.set()
    await investigation


async def test_an_alert_is_not_compared_with_incidents_that_share_only_common_values(database, monkeypatch) -> None:
    bench, compared = IntakeBench(database), []
    await bench.fire(*_warnings(range(60)))
    weighing = correlation._Weighing
    monkeypatch.setattr(correlation, "_Weighing", lambda *arguments: compared.append(1) or weighing(*arguments))
    unrelated, related = await bench.fire(*_warnings(range(60, 61)), _warnings(range(1))[0] | {"alertname": "Down"})
    assert (unrelated.became, related.became, len(compared)) == ("opened", "grouped", 1)


async def test_many_new_incidents_take_as_few_statements_as_a_few(database: Database) -> None:
    bench, statements = IntakeBench(database), []

    def note(*_: object) -> None:
        statements[-1] += 1

    await bench.fire(*_warnings(range(30)))
    event.listen(Engine, "before_cursor_execute", note)
    try:
        for services in (range(30, 32), range(32, 62)):
            statements.append(0)
            await bench.fire(*_warnings(services))
    finally:
        event.remove(Engine, "before_cursor_execute", note)
    assert statements[0] == statements[1]


async def test_incidents_of_one_transaction_get_different_titles(database: Database) -> None:
    bench = IntakeBench(database)
    await bench.fire(CRITICAL | {"cluster": "a"}, CRITICAL | {"cluster": "b"})
    await bench.fire(CRITICAL | {"cluster": "c"})
    assert len({incident.title for incident in await bench.incidents()}) == 3


async def test_alerts_that_share_a_transaction_are_stored_whole_in_each_database(home) -> None:
    note = 'a "quote", a \\ and 100 % of 数据 🔥\n\t{"rows": null}'
    async with opened(home) as database:
        bench = IntakeBench(database)
        outcomes = await bench.fire(*_warnings(range(3)), CRITICAL, minute=0.123456, description=note)
        async with database.read() as unit:
            stored = (await unit.alerts.recent(9))[::-1]
            assert (await unit.ledger.verify()).valid
            assert await unit.incidents.count(statuses=("open",), practice=False) == 4
        (joined,) = await IntakeBench(database).fire(CRITICAL | {"alertname": "Slow"}, minute=1)
    assert [each.incident_id for each in stored] == [each.incident_id for each in outcomes]
    assert {each.alert.annotations["description"] for each in stored} == {note}
    assert joined.incident_id == outcomes[-1].incident_id
