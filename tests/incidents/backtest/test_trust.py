"""Trust starts from a confirmed backtest; the shadow report says what `observe` would have done."""

from collections.abc import AsyncIterator
from datetime import timedelta
from pathlib import Path
from unittest.mock import Mock

import pytest

from incident_commander.core.fixes.plan import Action
from incident_commander.core.store import Database
from incident_commander.core.traits import LIVE
from incident_commander.demo.runs.trust import load_installed_ladder
from incident_commander.fixes.catalogue import load_catalogue
from incident_commander.incidents.backtest.confirming import Confirmation, NotConfirmed, confirm_backtest
from incident_commander.incidents.backtest.folder import Backtest, BacktestRequest
from incident_commander.incidents.backtest.outcomes import EpisodeOutcome
from incident_commander.incidents.backtest.report import build_backtest_report
from incident_commander.incidents.backtest.shadow import build_shadow_report, send_weekly
from incident_commander.incidents.fixing.trust import TrustStore
from incident_commander.oncall.routes.routing import Routing
from incident_commander.oncall.service import Notifications
from tests.core.store.databases import sqlite_home

from .pasts import DAY, NOON, ORDERS, Shop, at, backtested, episode, firing, new_folder

LADDER = load_installed_ladder(load_catalogue())
RIGHT = ["right"] * 5


@pytest.fixture
async def database(tmp_path: Path) -> AsyncIterator[Database]:
    home = sqlite_home(tmp_path)
    database = Database(home.url, home.key)
    await database.open()
    yield database
    await database.close()


async def confirmed(database: Database, ratings, id="one", practice=0, seen="", **fields: object) -> Confirmation:
    episodes = [episode(number, **fields).updated({"number": number}) for number in range(len(ratings))]
    stated = [
        EpisodeOutcome(source="person", episode=each.name, rating=rating, fixed_at=at(60 * number + 10))
        for number, (each, rating) in enumerate(zip(episodes, ratings, strict=True))
    ]
    report = build_backtest_report(DAY, episodes, [], stated)
    backtest = Backtest(id=id, request=BacktestRequest(practice=practice), window=DAY, finished_at=NOON)
    return await confirm_backtest(
        database, LADDER, backtest, report, seen or report.content_digest(), "Ada", "I checked it"
    )


async def standing(database: Database, action="rollback", world="live") -> tuple[str, int]:
    async with database.read() as unit:
        found = await LADDER.read_trust(unit, action, world)
    return found.level, found.agreements


@pytest.mark.parametrize(
    ("ratings", "after"),
    [
        (RIGHT, ("auto", 0)),
        (RIGHT[:3], ("approve", 3)),
        ([*RIGHT, None], ("approve", 0)),
        ([*RIGHT, "harmful"], ("advise", 0)),
    ],
)
async def test_agreements_count_harm_demotes_and_an_unrated_action_blocks(database, ratings, after) -> None:
    await confirmed(database, ratings)
    assert await standing(database) == after
    async with database.read() as unit:
        (event,) = await unit.ledger.of_kinds(("backtest.confirmed",))
        assert (event.actor, event.payload["reason"], (await unit.ledger.verify()).valid) == (
            "Ada",
            "I checked it",
            True,
        )


async def test_it_raises_one_step_and_the_same_period_counts_once(database: Database) -> None:
    await TrustStore(database, LADDER).put("rollback", "live", "observe", "Ada", "new")
    await confirmed(database, RIGHT * 2)
    with pytest.raises(NotConfirmed, match="Ada confirmed this backtest"):
        await confirmed(database, RIGHT * 2)
    assert (await confirmed(database, RIGHT * 2, id="two")).changes == ()
    assert await standing(database) == ("advise", 0)


async def test_what_cannot_be_undone_stays_with_a_person(database: Database) -> None:
    await confirmed(database, RIGHT, action=Action(name="restart", target=ORDERS))
    assert (await standing(database, "restart"))[0] == "approve"


async def test_the_practice_company_gives_no_trust_in_real_incidents(database: Database) -> None:
    await confirmed(database, RIGHT, practice=5)
    assert await standing(database) == ("approve", 0)


async def test_one_flapping_incident_counts_once(database: Database) -> None:
    assert (await confirmed(database, RIGHT, incident="inc-same")).evidence[0].agreed == 1


async def test_an_action_after_peoples_own_is_no_evidence(database: Database) -> None:
    assert (await confirmed(database, RIGHT, at=at(600))).evidence[0].agreed == 0


async def test_the_time_before_a_failure_earns_no_trust(database: Database) -> None:
    async with database.write() as unit:
        await LADDER.record_failure(unit, Mock(id="inc-x", traits=LIVE), "0" * 64, "rollback", "it made things worse")
    await confirmed(database, RIGHT, paged_at=NOON.replace(year=2020))
    assert await standing(database) == ("approve", 0)


async def test_only_the_report_that_was_seen_is_confirmed(database: Database) -> None:
    with pytest.raises(NotConfirmed, match="has changed since you viewed it"):
        await confirmed(database, RIGHT, seen="0123456789ab")
    assert await standing(database) == ("approve", 0)


async def test_the_shadow_report_has_what_was_observed_and_is_sent_once_a_week_but_not_to_a_pager(tmp_path) -> None:
    folder = new_folder(tmp_path)  # its ledger is that of a server at the level `observe`
    await backtested(folder, Shop().subject([firing(2, 3.5)]))
    chat, pager, now = Mock(keeps_incidents=False), Mock(keeps_incidents=True), NOON
    chat.name, pager.name = "chat", "pager"
    async with folder.database(lambda: now) as database:
        (row,) = (await build_shadow_report(database, DAY)).rows
        assert (row.episode.action.name, row.agreed) == ("rollback", "not known")
        notifications = Notifications(database, Routing([chat, pager]), "http://ic.example/ops")
        for days in (0, 7, 8, 14):
            now = NOON + timedelta(days=days)
            await send_weekly(database, notifications)
        async with database.read() as unit:
            (sent,) = (await unit.outbox.waiting()).values()
        assert [each.channel for each in sent.deliveries] == ["chat"]
        assert sent.subject == "Shadow report: the agents would have acted in 1 incident"
        assert "Roll back release" in sent.body
        assert sent.body.endswith("http://ic.example/ops/settings?tab=dry-runs")
        await TrustStore(database, LADDER).report(row.episode.incident, True, "Ada", "did it by hand")
        assert (await build_shadow_report(database, DAY)).rows[0].agreed == "yes"
