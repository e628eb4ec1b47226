"""A past is replayed by the product's own stages, without its future and without acting."""

import asyncio
import shutil
from dataclasses import replace
from datetime import timedelta
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from incident_commander.core.event import Event
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.telemetry import Gap
from incident_commander.fixes.consensus.rule import load_quorum_rule
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.incidents.backtest.folder import BacktestRequest, Backtests, Folder, UnknownBacktest
from incident_commander.incidents.backtest.past import BacktestStopped
from incident_commander.incidents.backtest.service import import_outcome_sheet, load_backtest_report
from incident_commander.incidents.backtest.teaching import create_backtest_labels
from incident_commander.incidents.learning.service import Learning
from incident_commander.web.views.pages.incident.data import IncidentData
from incident_commander.web.views.pages.incident.page import build_incident_header, build_incident_tab
from tests.core.store.databases import opened
from tests.web.views.addresses import INCIDENT_VIEWS

from .pasts import Shop, at, backtested, firing, new_folder

pytestmark = pytest.mark.usefixtures("long_computation")

OUTAGE = (firing(2, 22),)


async def events_in(folder: Folder) -> tuple[Event, ...]:
    async with folder.database() as database, database.read() as unit:
        assert (await unit.ledger.verify()).valid
        return await unit.ledger.after(0, 100_000)


@pytest.fixture(scope="module")
def replayed(tmp_path_factory: pytest.TempPathFactory) -> tuple[Folder, Shop, AsyncMock]:
    folder, shop, outside = new_folder(tmp_path_factory.mktemp("data")), Shop(), AsyncMock()
    subject = shop.subject(OUTAGE)
    armed = replace(subject.environment, executor=outside, approver=outside)
    asyncio.run(backtested(folder, replace(subject, environment=armed)))
    return folder, shop, outside


def test_it_names_the_cause_and_agrees_with_the_rollback_that_a_person_made_later(replayed) -> None:
    _, report = load_backtest_report(replayed[0])
    (row,) = report.rows
    assert (row.episode.cause.words, row.episode.action.name) == ("bad deploy of orders", "rollback")
    assert (row.episode.paged_at, row.episode.ended_at, row.outcome.fixed_at) == (at(2), at(22), at(20))
    assert (row.agreed, row.harm, row.named) == ("yes", "no", "not known")
    assert 0 < row.minutes_saved.low < row.minutes_saved.high < 18


async def test_it_investigates_when_a_live_server_would_and_reads_each_window_once(replayed) -> None:
    folder, shop, _ = replayed
    made = [each.occurred_at for each in await events_in(folder) if each.kind == "diagnosis.made"]
    assert made == [at(2 + minutes) for minutes in (0, 1, 2, 5, 10)]
    assert [each.end for each in shop.asked] == [*made, at(22)]


async def test_nothing_of_the_future_reaches_the_agents_even_if_a_source_answers_with_it(replayed) -> None:
    events = await events_in(replayed[0])
    anomalies = [one for each in events if each.kind == "anomalies.detected" for one in each.payload["anomalies"]]
    assert anomalies
    assert all(each["ongoing"] for each in anomalies if each["metric"] == "error_ratio")
    assert not any("Roll back orders to 1.0" in each.model_dump_json() for each in events if each.occurred_at < at(20))


async def test_it_neither_acts_nor_asks_nor_notifies_even_if_its_environment_could(replayed) -> None:
    folder, _, outside = replayed
    kinds = {each.kind for each in await events_in(folder)}
    assert "quorum.reached" in kinds
    assert not outside.mock_calls
    assert not kinds & {"approval.requested", "action.requested", "checks.registered", "update.published"}


async def test_a_row_opens_as_an_incident_up_to_its_decision(replayed) -> None:
    backtest, backtests = replayed[0].backtest(), Backtests(replayed[0].path.parent.parent)
    (episode,) = backtest.episodes
    data = await IncidentData.of_backtest(f"backtest-{backtest.id}-{episode.name}", backtests)
    assert build_incident_header(data, at(0)).about.kind == "backtest"
    tabs = {tab: build_incident_tab(data, tab, load_quorum_rule()) for tab in INCIDENT_VIEWS}
    assert tabs["now"].plots
    assert tabs["why"].hypotheses[0].service == "orders"
    assert tabs["why"].action.text.startswith("Roll back release")
    assert max(each.occurred_at for each in data.record.events) == episode.at
    for name in (f"backtest-{backtest.id}-inc-0-1", "backtest-..-x", "backtest-nothing"):
        with pytest.raises(UnknownBacktest):
            await IncidentData.of_backtest(name, backtests)


async def test_a_source_that_fails_stops_it_and_it_continues_to_the_same_result(replayed, tmp_path: Path) -> None:
    def fail(reads: int) -> None:
        if reads == 2:
            raise SourceUnavailable(Gap(signal="metrics", reason="Prometheus did not answer", remedy="start it"))

    folder = new_folder(tmp_path)
    with pytest.raises(BacktestStopped, match="Prometheus did not answer; start it"):
        await backtested(folder, Shop(before_metrics=fail).subject(OUTAGE))
    assert "did not answer" in folder.backtest().problem
    assert Backtests(tmp_path).find_unfinished(BacktestRequest(days=1)) == folder
    assert Backtests(tmp_path).find_unfinished(BacktestRequest(days=2)) is None
    shop = Shop()
    await backtested(folder, shop.subject(()))
    assert shop.asked[0].end == at(4)
    again, first = [[e for e in await events_in(each) if e.kind != "trust.changed"] for each in (folder, replayed[0])]
    assert [(each.kind, each.occurred_at) for each in again] == [(each.kind, each.occurred_at) for each in first]


async def test_an_incident_that_pages_again_has_a_row_for_each_page_and_policy_still_refuses(tmp_path: Path) -> None:
    subject = Shop().subject((firing(2, 2.5), firing(9, 9.5)), DenyAll())
    first, second = (await backtested(new_folder(tmp_path), subject)).episodes
    assert (first.incident, first.number, second.number, second.paged_at) == (second.incident, 1, 2, at(9))
    assert second.action is None
    assert "is refused by 'no-policy'" in second.held


async def test_a_stage_that_fails_costs_one_incident_and_is_said(tmp_path: Path) -> None:
    def fail(reads: int) -> None:
        raise KeyError("a bug")

    (episode,) = (await backtested(new_folder(tmp_path), Shop(before_metrics=fail).subject([firing(2, 2.5)]))).episodes
    assert episode.held.startswith("The automatic response stopped because of an internal error")
    assert "a bug" in episode.held


async def test_an_alert_that_never_ends_is_followed_for_two_hours_and_missing_metrics_are_said(tmp_path: Path) -> None:
    shop, folder = Shop(), new_folder(tmp_path)
    shop.metrics = AsyncMock(return_value=())
    backtest = await backtested(folder, shop.subject((firing(0, None),)))
    (episode,) = backtest.episodes
    assert (episode.cause, episode.ended_at) == (None, None)
    assert episode.at - episode.paged_at <= timedelta(hours=2)
    assert "Metrics: missing or incomplete in 1 of 1 incident." in backtest.notes


def test_one_backtest_runs_at_a_time(tmp_path: Path) -> None:
    backtests = Backtests(tmp_path)
    with backtests.hold_lock():
        assert backtests.is_running()
        with pytest.raises(BacktestStopped, match="another backtest"), backtests.hold_lock():
            pass
    assert not backtests.is_running()


async def test_the_causes_in_a_sheet_teach_the_weights_only_on_request_and_only_once(replayed, tmp_path: Path) -> None:
    folder = Folder(Path(shutil.copytree(replayed[0].path, tmp_path / replayed[0].path.name)))
    (episode,) = folder.backtest().episodes
    async with opened(tmp_path) as database:
        learning = Learning(database)
        import_outcome_sheet(folder, f"incident,paged_at,cause_service\n{episode.name},,none\n".encode())
        assert (await learning.fit_weights()).labels == ()
        for _ in range(2):
            await create_backtest_labels(database, folder, "Ada")
        learned = await learning.fit_weights()
        assert [(each.service, each.unusable) for each in learned.labels] == [(None, "")]
        assert learned.weights[0].taught_by == (f"backtest-{folder.path.name}-{episode.name}",)
        import_outcome_sheet(folder, f"incident,paged_at,cause_service,fix\n{episode.name},,,rollback\n".encode())
        await create_backtest_labels(database, folder, "Ada")
        assert (await learning.fit_weights()).weights == ()
        folder.save(folder.backtest().updated({"request": BacktestRequest(practice=1)}))
        with pytest.raises(BacktestStopped, match="only from real incidents"):
            await create_backtest_labels(database, folder, "Ada")
