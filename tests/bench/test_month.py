"""The paired month: what counts as an outage, as repaired and as prevented, and what the tables claim."""

import json
import subprocess
import sys
from datetime import UTC, datetime, timedelta

import pytest
from typer.testing import CliRunner

from incident_commander.bench import app
from incident_commander.bench.month.problems import ActionTaken, Damage, MonthProblem, damage, draw_month
from incident_commander.bench.month.scores import score_month
from incident_commander.bench.month.tables import format_month_scores
from incident_commander.core.demo import Course, Courses, Flow
from incident_commander.demo.simulator import load_assumptions

START = datetime(2026, 3, 2, tzinfo=UTC)
QUIET = Damage(outage=False, repair_seconds=0, requests=0, cost_usd=0)


def damage_of(failed, *, exposed=()):
    """Of 100 requests a second, scraped every 15 s for an hour, with an alert after one minute."""

    def flow(name, price, rates):
        return Flow(name=name, price=price, per_second=(*rates, *[0.0] * (240 - len(rates))))

    course = Course(
        name="ours",
        requests_per_second=(100.0,) * 240,
        flows=(
            flow("failed requests", "usd_per_failed_request", failed),
            flow("exposed records", "usd_per_exposed_record", exposed),
        ),
    )
    alerted_at = START + timedelta(minutes=1)
    courses = Courses(start=START, interval_seconds=15, alerted_at=alerted_at, ours=course, human=course, nobody=course)
    return damage(courses, course, load_assumptions())


def outage(seconds, usd=100.0):
    return Damage(outage=True, repair_seconds=seconds, requests=864, cost_usd=usd)


def problem(commander, engineer, nobody=None, *, fault="overload", **action):
    taken = {"name": "scale_out", "target": "search", "after_seconds": 47, "takes_seconds": 150}
    return MonthProblem(
        scenario="api_overload",
        seed=1,
        service="search" if fault else None,
        fault=fault,
        alerted=True,
        agreed=True,
        handed_over=False,
        action=ActionTaken(**taken, **{"harmful": False, "false": False, **action}),
        commander=commander,
        engineer=engineer,
        nobody=nobody or outage(None),
    )


def month(*problems):
    return score_month(problems, [True, False], seed=1, days=1, services=16, demand_rps=1.0)


def test_repair_runs_from_the_alert_to_the_last_affected_scrape_even_after_a_relapse():
    found = damage_of([20.0] * 8 + [0.0] * 4 + [20.0] * 4)
    assert found == Damage(outage=True, repair_seconds=180, requests=3600, cost_usd=72)


def test_one_slightly_bad_scrape_is_no_outage():
    assert not damage_of([0.0, 2.0]).outage


def test_an_intruder_is_an_outage_although_no_request_fails():
    found = damage_of([], exposed=[5.0] * 10)
    assert (found.outage, found.repair_seconds, found.requests) == (True, 90, 0)


def test_an_outage_without_an_end_has_no_time_to_repair():
    assert damage_of([20.0] * 240).repair_seconds is None
    assert damage_of([20.0] * 8 + [0.0] * 170 + [20.0] * 8).repair_seconds is None


def test_only_what_happens_without_us_and_not_with_us_is_prevented():
    scores = month(
        problem(QUIET, outage(1900)),
        problem(QUIET, QUIET),
        problem(QUIET, outage(1900), nobody=QUIET),
        problem(outage(200), outage(1900)),
        problem(outage(60), QUIET),
    )
    assert (scores.prevented.value, scores.caused) == (1, 1)


def test_the_median_counts_endless_outages_but_neither_prevented_nor_passing_ones():
    scores = month(
        problem(outage(200), outage(2000)),
        problem(outage(300), outage(2000)),
        problem(outage(None), outage(None)),
        problem(QUIET, outage(2000)),
        problem(outage(10), outage(10), fault=None),
    )
    mttr = scores.commander.median_mttr_seconds
    assert (scores.paired_outages, mttr.value, mttr.low, mttr.high) == (3, 300, 200, None)
    assert scores.mttr_ratio.value == 0.15
    assert scores.nobody.median_mttr_seconds.value is None


def test_a_loss_lowers_the_cost_avoided_and_affected_requests_the_availability():
    scores = month(problem(outage(200, usd=10), outage(2000, usd=500)), problem(outage(60, usd=90), QUIET))
    avoided = scores.cost_avoided_usd
    assert avoided.low < 0 < avoided.value == 400 < avoided.high
    assert scores.commander.availability.value == pytest.approx(0.98)
    assert scores.engineer.availability.value == pytest.approx(0.99)


def test_the_tables_say_what_is_missed_and_which_duration_stands_in_the_way():
    text = format_month_scores(month(problem(outage(240), outage(2000), harmful=True, false=True)))
    lines = {line.split("  ")[0]: line for line in text.splitlines()}
    for missed in ("median MTTR at most 0.1 of the engineer's", "no harmful action", "MTTR from 30 to 2.5 minutes"):
        assert lines[missed].endswith("MISSED")
    assert lines["consensus above 95%"].endswith("met, but not surely")
    assert "ready at 1 of 2 probes" in text
    assert "by their assumed durations, in 1 of 1 outages: scale_out." in text


def test_a_month_without_problems_claims_nothing():
    scores = month()
    assert (scores.commander.availability.value, scores.mttr_ratio, scores.agreement) == (1, None, None)
    assert "not measured" in format_month_scores(scores)


def test_the_seed_decides_the_month_and_the_size_its_length():
    assert draw_month(1, 30, 50) == draw_month(1, 30, 50) != draw_month(2, 30, 50)
    assert sum(len(draw_month(seed, 30, 50)) for seed in range(40)) / 40 == pytest.approx(50, abs=4)


def test_an_impossible_size_is_refused():
    result = CliRunner().invoke(app, ["month", "--services", "5"])
    assert result.exit_code == 2
    assert "16 to 100" in result.output


@pytest.mark.full
@pytest.mark.usefixtures("processes")
def test_some_days_of_two_brands_are_the_same_each_time_and_better_with_the_commander():
    options = ["--seed=100", "--days=3", "--services=30", "--json"]
    command = [sys.executable, "-m", "incident_commander", "bench", "month", *options]
    first, second = (json.loads(subprocess.check_output(command)) for _ in range(2))
    assert first["problems"] == second["problems"]
    assert first["actions"] > 0
    assert first["commander"]["cost_usd"]["value"] < first["engineer"]["cost_usd"]["value"]
