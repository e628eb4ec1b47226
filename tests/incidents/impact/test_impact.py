"""The cost of an incident follows what was measured, and what was not measured widens the range."""

from dataclasses import replace
from math import nan

from hypothesis import given, settings
from hypothesis import strategies as st

from incident_commander.core.impact import NOTHING, Costs, Price, Range
from incident_commander.core.telemetry import MetricSeries, Window
from incident_commander.incidents.impact.cost_file import read_costs
from incident_commander.incidents.impact.impact import Concurrent, Fix, Outage, assess_outage_cost

from .ledgers import COST_FILE, COSTS, at, series

FAST = series("checkout", "latency_p99_ms", 100)


def outage(*metrics: MetricSeries, alerting: str = "checkout", **more) -> Outage:
    return Outage([Window(start=at(0), end=at(10))], frozenset({alerting}), metrics=metrics, **more)


def lost(case: Outage) -> dict[str, Range]:
    return {each.service: each.lost_minutes for each in assess_outage_cost(case, COSTS).services}


def test_the_cost_follows_the_curve_from_before_the_alert() -> None:
    found = assess_outage_cost(outage(FAST, series("checkout", "error_ratio", 0, (-2, 2, 0.5), (2, 7, 0.2))), COSTS)
    assert found.began_at == at(-2)
    (checkout,) = found.services
    assert (checkout.lost_minutes, checkout.cost_usd, checkout.worst_share) == (
        Range.of(3, 3),
        Range.of(2400, 3900),
        0.5,
    )
    assert (found.people_usd, found.cost_usd) == (Range.of(9 * 2, 12 * 4), Range.of(2418, 3948))
    assert found.avoided_usd is None


def test_the_loss_is_told_as_downtime_in_ordinary_durations() -> None:
    failing = series("checkout", "error_ratio", 0, (0, 1, 0.5))
    measured, without_latency = (assess_outage_cost(case, COSTS) for case in (outage(FAST, failing), outage(failing)))
    assert "The impact adds up to 30 s of full downtime." in " ".join(measured.sentences())
    assert "adds up to between 30 s and 10 min of full downtime." in " ".join(without_latency.sentences())


def test_usual_failures_cost_nothing_but_a_long_outage_is_not_usual() -> None:
    assert lost(outage(FAST, series("checkout", "error_ratio", 0.005))) == {"checkout": NOTHING}
    assert lost(outage(FAST, series("checkout", "error_ratio", 0.51))) == {"checkout": Range.of(20, 20)}


def test_what_was_not_measured_may_have_been_a_total_outage() -> None:
    assert lost(outage()) == {"checkout": Range.of(0, 10)}
    assert lost(outage(series("checkout", "error_ratio", 0))) == {"checkout": Range.of(0, 10)}
    found = assess_outage_cost(outage(FAST, series("checkout", "error_ratio", 0, (2, 8.25, nan))), COSTS)
    assert found.services[0].lost_minutes == Range.of(0, 6)
    assert "Where nothing was measured" in found.notes[0]


def test_slow_requests_and_missing_traffic_raise_only_the_upper_bound() -> None:
    healthy, tail = series("checkout", "error_ratio", 0), series("checkout", "latency_p99_ms", 100, (0, 4, 900))
    assert lost(outage(healthy, tail, series("checkout", "latency_p50_ms", 20))) == {"checkout": Range.of(0, 2)}
    assert lost(outage(healthy, tail)) == {"checkout": Range.of(0, 4)}
    gone = series("checkout", "request_rate", 50, (0, 10, 5))
    assert lost(outage(healthy, FAST, gone)) == {"checkout": Range.of(0, 9)}


def test_services_that_did_not_alert_count_if_they_depend_on_it_or_fail() -> None:
    failing = series("Search", "error_ratio", 0, (0, 10, 0.3))
    assert lost(outage(alerting="db")).keys() == {"db"}
    found = assess_outage_cost(outage(failing, alerting="db", callers=frozenset({"checkout"})), COSTS)
    costs = {each.service: each.cost_usd for each in found.services}
    assert costs == {"checkout": Range.of(0, 13000), "db": NOTHING, "search": Range.of(30, 60)}
    assert "The cost file has no price for db." in found.notes


def test_two_incidents_of_the_same_time_do_not_count_a_loss_twice() -> None:
    first = outage(FAST, series("checkout", "error_ratio", 0, (0, 15, 1)))
    second = replace(first, spans=[Window(start=at(5), end=at(15))], earlier=[assess_outage_cost(first, COSTS)])
    assert (lost(first), lost(second)) == ({"checkout": Range.of(10, 10)}, {"checkout": Range.of(5, 5)})


def test_a_loss_goes_to_the_incident_of_the_service_whichever_ends_first() -> None:
    metrics = FAST, series("checkout", "error_ratio", 0, (0, 10, 1))
    own = Concurrent(Window(start=at(0), end=at(10)), frozenset({"checkout"}), "high")
    others = (
        outage(*metrics, alerting="db", callers=frozenset({"checkout"}), concurrent=[own]),
        outage(*metrics, severity="low", concurrent=[own]),
        replace(outage(*metrics, severity="medium"), alerting=frozenset()),
    )
    for costs in (COSTS, Costs()):
        earlier = [assess_outage_cost(each, costs) for each in others]
        assert [each.cost_usd.low for each in earlier] == [0, 0, 0]
        assert [each.cost_usd for each in earlier[1:]] == [NOTHING, NOTHING]
        assert assess_outage_cost(outage(*metrics, earlier=earlier), costs) == assess_outage_cost(
            outage(*metrics), costs
        )


def test_an_amount_is_stated_only_for_measured_impact_and_default_prices_only_on_request() -> None:
    measured = outage(FAST, series("checkout", "error_ratio", 0, (0, 10, 0.5)))
    by_default = assess_outage_cost(measured, Costs())

    assert assess_outage_cost(outage(), COSTS).sentences(estimate=True) == ("Impact was not measured.",)
    assert (
        assess_outage_cost(measured, COSTS).sentences()[0]
        == "The incident cost $4,020 to $6,540, at the prices of the cost file."
    )
    assert "$" not in " ".join(by_default.sentences())
    assert by_default.sentences(estimate=True)[0] == "The estimated cost is $685 to $2,135, at industry default prices."


def test_without_a_cost_file_the_cited_default_applies_once() -> None:
    case = replace(outage(), alerting=frozenset({"checkout", "search"}))
    found = assess_outage_cost(case, Costs())
    assert (found.cost_usd, found.provenance.kind) == (Range.of(0, 4270), "assumed")
    assert "IDC" in found.provenance.reason


def test_the_rows_for_any_service_fill_in_what_an_alerting_one_lacks() -> None:
    costs = read_costs(f"{COST_FILE}*,revenue,1,1,,x\n*,users,5,5,,x".encode())
    found = assess_outage_cost(replace(outage(), alerting=frozenset({"search", "db"})), costs)
    assert {each.service: each.cost_usd.high for each in found.services} == {"db": 60, "search": 250}


def test_a_fix_avoids_the_last_loss_until_an_engineer_would_have_acted() -> None:
    failing, fix = series("checkout", "error_ratio", 0, (0, 4, 0.5)), Fix(at(4), (600, 1800))
    assert assess_outage_cost(outage(FAST, failing, fix=fix), COSTS).avoided_usd == Range.of(3 * 800, 13 * 1300)
    assert assess_outage_cost(outage(FAST, failing, fix=Fix(at(4), (60, 120))), COSTS).avoided_usd == NOTHING
    assert assess_outage_cost(outage(fix=fix), COSTS).avoided_usd == NOTHING


VALUES = st.floats(-1, 2) | st.just(nan)
CHANGES = st.lists(st.tuples(st.integers(-60, 10), st.integers(-5, 30), VALUES), max_size=4)


@settings(max_examples=60)
@given(CHANGES, CHANGES, st.floats(0, 10), st.lists(st.decimals(0, 10**7, places=3), min_size=2, max_size=2))
def test_the_benefit_is_never_above_the_cost_without_us(errors, slowness, fixed, amounts) -> None:
    price = Price(service="checkout", item="revenue", amount=Range(low=min(amounts), high=max(amounts)), source="")
    latency = series("checkout", "latency_p99_ms", 100, *((a, b, 2000 * c) for a, b, c in slowness))
    case = outage(series("checkout", "error_ratio", 0, *errors), latency, fix=Fix(at(fixed), (600, 1800)))
    found = assess_outage_cost(case, Costs(prices=(price,)))
    avoided, without_us = found.avoided_usd, found.without_us_usd
    assert avoided is not None
    assert 0 <= avoided.low <= without_us.low
    assert avoided.high <= without_us.high
    # Nor is the cost without us above a total outage for as long as it would have lasted.
    minutes = (at(10) - found.began_at).total_seconds() / 60 + 30 - fixed
    assert float(without_us.high) <= float(price.amount.high) * (minutes + 0.001) + 0.02
