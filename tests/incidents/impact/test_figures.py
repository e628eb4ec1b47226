"""The metrics: from ledger events alone, practice never added to real, nothing invented."""

from typing import get_args

import pytest

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Prediction
from incident_commander.core.event import INSTALLATION, NewEvent
from incident_commander.core.impact import Costs, Range
from incident_commander.incidents.impact.facts import Amounts
from incident_commander.incidents.impact.periods import BadPeriod, parse_reporting_period
from incident_commander.incidents.impact.results import EnvironmentResults, LedgerResults
from incident_commander.web.views.results import build_trend_rows
from tests.core.store.databases import Home, opened

from .ledgers import START, at, compared, costs_set, event, incident, priced, results, status, write

DAY = 24 * 60


def values(found: EnvironmentResults) -> dict[str, float | None]:
    return {key: figure.value for key, figure in found.figures.items()}


def live(*events: NewEvent, window: str = "2026-11") -> dict[str, float | None]:
    return values(results(*events, window=window).live)


def scored(outcomes: dict[float, str], happened: bool = False, basis: str = "") -> list[NewEvent]:
    """Predictions by their deadline in minutes, each with its outcome."""
    made = {
        Prediction(
            service=ServiceName("search"), metric="memory_utilization", unit="percent", direction="above",
            threshold=90.0, by=at(minutes), probability=0.8, usd_per_minute=None, basis=basis,
        ): outcome
        for minutes, outcome in outcomes.items()
    }  # fmt: skip
    scores = {
        "outcomes": [{"prediction": p.reference(), "outcome": outcome, "reason": ""} for p, outcome in made.items()],
        "happened": [p.reference() for p in made if happened],
    }
    return [
        event("drill", "predictions.made", 2, {"predictions": [p.model_dump(mode="json") for p in made]}),
        event("drill", "predictions.scored", 11, scores),
    ]


def test_an_incident_that_paged_nobody_in_trial_mode_has_no_time_to_acknowledge() -> None:
    found = live(
        *incident("a", 0, None),
        status("a", "escalated", 2),
        event("a", "page.withheld", 2),
        event("a", "incident.taken", 600),
    )
    assert (found["mtta"], found["time_to_person"]) == (None, None)


def test_durations_and_counts_of_real_incidents() -> None:
    found = live(
        *incident("a", 0, 10, alerts=5),
        *incident("b", 5, 20, alerts=3),
        *incident("c", 85, 60, "closed"),
        *incident("d", 265, None),
        status("d", "escalated", 270),
        event("d", "incident.taken", 274),
    )
    assert found == {
        "mttd": 60, "mtta": 480, "mttr": 1800, "mttr_all": 1800, "time_to_person": 240, "mtbf": 5400, "handled": 3,
        "efficiency": 2 / 3, "prevented": None, "noise_reduction": 0.6, "cost": None, "cost_avoided": None,
        "ai_spend": None, "infrastructure_spend": None, "recovery": None,
    }  # fmt: skip


def test_with_no_incident_nothing_is_known() -> None:
    assert {key: value for key, value in live().items() if value is not None} == {"handled": 0}


def test_practice_and_real_incidents_have_figures_of_their_own() -> None:
    found = results(*incident("drill", 0, 10), compared("drill", 80, 20.5), *incident("a", 0, 30), priced("a", 0, 5, 9))
    assert [values(found.practice)[key] for key in ("mttr", "cost", "cost_avoided")] == [600, 80, -59.5]
    assert [values(found.live)[key] for key in ("mttr", "cost", "cost_avoided")] == [1800, 5, None]


def test_an_incident_counts_in_the_period_in_which_it_was_opened() -> None:
    events = [*incident("october", -2 * DAY, 3 * DAY), *incident("monday", 0, 10), *incident("later", 7 * DAY, 10)]
    handled = {window: live(*events, window=window)["handled"] for window in ("2026-Q4", "month", "week", "last-month")}
    assert handled == {"2026-Q4": 3, "month": 2, "week": 1, "last-month": 1}


def test_durations_run_from_the_first_failures_once_those_are_measured() -> None:
    found = live(*incident("a", 0, 10), priced("a", -4, 1, 1))
    assert (found["mttd"], found["mttr"]) == (300, 840)


def test_a_reopened_incident_is_open_and_not_resolved() -> None:
    found = results(*incident("a", 0, 10), status("a", "open", 12)).live
    assert (found.open, values(found)["mttr"], values(found)["handled"]) == (1, None, 0)


def test_merged_incidents_count_once_and_false_alarms_are_no_outages() -> None:
    found = live(
        *incident("a", 0, 10, alerts=4),
        *incident("merged", 1, None),
        status("merged", "closed", 3, key="regrouped/now"),
        *incident("false", 50, None),
        status("false", "closed", 500, closure="false_alarm"),
    )
    assert (found["handled"], found["mttr_all"], found["mtbf"], found["noise_reduction"]) == (2, 600, None, 0.6)


def test_archived_incidents_leave_the_figures_and_that_is_said() -> None:
    archive = {"file": "f", "sha256": "0", "incidents": ["a"], "gaps": []}
    found = results(*incident("a", 0, 10), event(INSTALLATION, "incidents.archived", DAY, archive))
    assert (found.live.incidents, found.archived) == (0, True)


def test_prevented_counts_what_came_true_with_nobody_and_was_resolved_here_before() -> None:
    def prevented(ends: str, *events: NewEvent) -> float | None:
        return values(results(*incident("drill", 0, 10, ends), *events).practice)["prevented"]

    assert prevented("resolved", *scored({30: "hit", 5: "hit", 31: "miss"})) == 1
    assert prevented("escalated", *scored({30: "hit"})) == 0
    assert prevented("resolved", *scored({30: "hit"}, happened=True)) == 0
    assert prevented("resolved", *scored({30: "hit"}, basis="Memory rose. It has not recovered.")) == 0
    assert prevented("resolved", *scored({30: "unscored"})) is None


def test_efficiency_is_the_share_closed_verified_without_a_person() -> None:
    found = live(
        *incident("alone", 0, 10),
        status("alone", "closed", 11),
        *incident("approved", 0, 10),
        event("approved", "approval.answered", 5, {"answer": "approved"}),
    )
    assert found["efficiency"] == 0.5


def test_costs_add_up_as_ranges_next_to_the_spend() -> None:
    found = results(
        costs_set(),
        *incident("a", 0, 10),
        priced("a", 0, 1000, 2000, Range.of(100, 700)),
        *incident("b", 60, 10),
        priced("b", 60, 0.1, 3000.2),
    )
    money = {key: (figure.value, figure.high) for key, figure in found.live.figures.items() if figure.unit == "USD"}
    assert money == {
        "cost": (1000.1, 5000.2), "cost_avoided": (100, 700), "ai_spend": (0.5, 0.5),
        "infrastructure_spend": (300, 450),
    }  # fmt: skip
    assert [each.id for each in found.live.most_expensive] == ["a", "b"]
    (budget,) = found.error_budgets
    assert (budget.allowed_minutes, budget.used) == (43.2, Range.of(10 / 43.2, 50 / 43.2, 4))


def test_amounts_need_measured_impact_and_default_prices_are_an_estimate_on_request() -> None:
    events = [
        *(each for name in "abc" for each in incident(name, 0, 10)),
        priced("a", 0, 1, 2),
        priced("b", 0, 10, 20, source="industry default"),
        priced("c", 0, 0, 500_000, measured=0),
        *incident("warning", 0, 10, severity="medium", service=""),
        priced("warning", 0, 0, 3000),
    ]
    costs = {amounts: results(*events, amounts=amounts).live.figures["cost"] for amounts in get_args(Amounts)}

    assert {amounts: each.high for amounts, each in costs.items()} == {"measured": 2, "estimated": 22, "all": 503_022}
    assert "This is an estimate" in costs["estimated"].detail
    assert [each.id for each in results(*events).live.most_expensive] == ["a"]


def test_warnings_count_as_incidents_but_not_as_outages() -> None:
    found = results(*incident("a", 0, 10), *incident("warning", 20, 50, "closed", severity="low")).live
    assert (found.outages, [each.id for each in found.longest_outages]) == (1, ["a"])
    assert [values(found)[key] for key in ("mttr", "mttr_all", "mtbf")] == [1800, 600, None]


async def test_a_running_period_is_compared_with_as_many_days_of_the_one_before(home: Home) -> None:
    async with opened(home) as database:
        await write(
            database,
            *incident("1 October", -32 * DAY, 40),
            *incident("30 October", -3 * DAY, 500),
            *incident("2 November", 0, 10),
            *incident("search", 0, 50, service="search"),
        )
        ledger, month = LedgerResults(database), parse_reporting_period("month", START)
        rows = build_trend_rows(await ledger.trend(month, at(DAY)))
        own = build_trend_rows(await ledger.trend(month, at(DAY), within=("search",)))

    mttr = rows["mttr"]
    assert (mttr.text, mttr.before, mttr.change, mttr.tone) == ("30 min", "40 min", "Down 25%", "better")
    assert (mttr.history, rows["handled"].change) == ((None, 1800, None), "Up 1")
    assert (own["mttr"].text, own["mttr"].before, own["handled"].history) == ("50 min", "", (0, 1, 0))


def test_a_later_cost_file_does_not_change_a_period_that_is_over() -> None:
    events = [costs_set(), *incident("a", 0, 10), priced("a", 0, 1, 2), *incident("next", 31 * DAY, 10)]
    assert results(*events, event(INSTALLATION, "costs.set", 32 * DAY, Costs())) == results(*events)


@pytest.mark.parametrize(
    ("written", "name", "before"),
    [
        ("", "all", None), ("Week", "2026-W45", "2026-W44"), ("last-quarter", "2026-Q3", "2026-Q2"),
        ("2027-1", "2027-01", "2026-12"), ("2027 w1", "2027-W01", "2026-W53"),
        ("7d", "2026-10-27..2026-11-02", "2026-10-20..2026-10-26"),
        ("2026-11-02", "2026-11-02..2026-11-02", "2026-11-01..2026-11-01"),
        ("2026-11-02T10:00+01:00..2026-11-02T10:00", "2026-11-02T09:00:00..2026-11-02T10:00:00",
         "2026-11-02T08:00:00..2026-11-02T09:00:00"),
    ],
)  # fmt: skip
def test_a_period_has_a_name_that_means_the_same_on_any_day(written: str, name: str, before: str | None) -> None:
    period = parse_reporting_period(written, START)
    earlier = period.before()
    assert (period.name, earlier.name if earlier else None) == (name, before)
    assert parse_reporting_period(name, START) == period


@pytest.mark.parametrize(
    "written", ["0d", "2026-13", "2026-W54", "2026-11-05..2026-11-01", "9999-12-31", "0001-01", "x"]
)
def test_what_is_no_period_is_refused_with_examples(written: str) -> None:
    with pytest.raises(BadPeriod, match="is not a period; write one such as all, 7d"):
        parse_reporting_period(written, START)
