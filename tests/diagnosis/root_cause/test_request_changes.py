"""Where requests became slower or end early, read from their spans."""

from collections.abc import Iterator
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import numpy as np
import pytest

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import Span
from incident_commander.diagnosis.root_cause.traces.request_changes import find_request_changes

START = datetime(2026, 5, 4, 12, tzinfo=UTC)
CHANGED = START + timedelta(minutes=10)


def requests(
    *, on_the_way_to: dict[str, float] | None = None, inside: dict[str, float] | None = None, ends_early: float = 0.0
) -> Iterator[Span]:
    """Requests of 15 minutes: shop calls cart and stock, and stock calls prices. Extra milliseconds come after 10."""
    noise = np.random.default_rng(4)
    for number in range(300):
        at = START + timedelta(seconds=3 * number)
        late = at >= CHANGED
        way, own = (on_the_way_to or {}) if late else {}, (inside or {}) if late else {}
        early = late and noise.random() < ends_early

        def span(name: str, parent: str | None, service: str, ms: float, at=at, number=number) -> Span:
            return Span(f"t{number}", name, parent, ServiceName(service), name, at, ms, error=False)

        prices = 4.0 + noise.random() + own.get("prices", 0.0)
        to_prices = prices + 1.0 + way.get("prices", 0.0) + way.get("stock", 0.0)
        stock = to_prices + 3.0 + noise.random() + own.get("stock", 0.0)
        to_stock = stock + 1.0 + way.get("stock", 0.0)
        cart = 5.0 + noise.random() + own.get("cart", 0.0)
        to_cart = cart + 1.0 + way.get("cart", 0.0)
        yield span("buy", None, "shop", 8.0 + noise.random() + (0.0 if early else to_stock + to_cart))
        if not early:
            yield span("ask stock", "buy", "shop", to_stock)
            yield span("stock", "ask stock", "stock", stock)
            yield span("ask prices", "stock", "stock", to_prices)
            yield span("prices", "ask prices", "prices", prices)
            yield span("ask cart", "buy", "shop", to_cart)
            yield span("cart", "ask cart", "cart", cart)


@pytest.mark.parametrize("service", ["prices", "cart", "stock"])
def test_the_service_that_takes_longer_explains_the_added_time(service: str) -> None:
    found = find_request_changes(requests(inside={service: 40.0}), CHANGED.timestamp())
    assert found.growth > 0.5
    assert found.added[ServiceName(service)] > 0.9
    assert found.suspects() == (service,)


def test_a_slow_network_is_that_of_the_service_all_of_whose_calls_are_slower() -> None:
    found = find_request_changes(requests(on_the_way_to={"stock": 40.0}), CHANGED.timestamp())
    assert max(found.added, key=lambda service: found.added[service]) == "stock"


def test_requests_that_end_early_are_found_where_the_calls_are_missing() -> None:
    found = find_request_changes(requests(ends_early=0.7), CHANGED.timestamp())
    assert found.diverted.keys() == {"shop"}
    assert found.diverted[ServiceName("shop")].strength > 0.9
    assert found.suspects() == ("shop",)


def test_the_moment_of_the_change_is_read_from_the_requests_themselves() -> None:
    too_early = (START + timedelta(minutes=2)).timestamp()
    assert find_request_changes(requests(inside={"cart": 40.0}), too_early).suspects() == ("cart",)


def test_ordinary_requests_and_none_at_all_accuse_nobody() -> None:
    assert find_request_changes(requests(), CHANGED.timestamp()).suspects() == ()
    assert find_request_changes((), CHANGED.timestamp()).suspects() == ()


def test_three_stalled_calls_are_enough_and_name_the_way_to_the_callee():
    spans = [span for span in requests(on_the_way_to={"cart": 600.0}) if span.start < CHANGED + timedelta(seconds=9)]
    found = find_request_changes(spans, CHANGED.timestamp())
    assert found.suspects() == ("cart",)
    assert found.on_the_way == {"cart"}


def test_calls_that_fail_without_an_answer_count_for_the_callee():
    spans = [
        replace(span, error=span.start >= CHANGED and span.name in ("buy", "ask cart"))
        for span in requests()
        if span.start < CHANGED or span.name != "cart"
    ]
    assert find_request_changes(spans, CHANGED.timestamp()).suspects() == ("cart",)


def test_failures_that_were_always_there_accuse_nobody():
    spans = [replace(span, error=span.name == "prices" and span.trace_id.endswith("7")) for span in requests()]
    assert find_request_changes(spans, CHANGED.timestamp()).suspects() == ()


def test_identifiers_in_the_names_of_spans_change_nothing():
    spans = [replace(span, name=f"{span.name}/{span.trace_id}") for span in requests(inside={"cart": 40.0})]
    assert find_request_changes(spans, CHANGED.timestamp()).suspects() == ("cart",)


def test_a_slow_call_is_found_among_calls_of_the_same_name_to_other_services():
    spans = [
        replace(span, name="HTTP GET") if span.name.startswith("ask") else span
        for span in requests(on_the_way_to={"cart": 600.0})
    ]
    assert find_request_changes(spans, CHANGED.timestamp()).suspects() == ("cart",)


def test_a_handler_that_only_waits_for_its_sibling_adds_no_time():
    spans = [replace(span, start=span.start + timedelta(milliseconds=1)) for span in requests(inside={"prices": 40.0})]
    handlers = [
        replace(span, span_id="handle", name="handle", duration_ms=span.duration_ms + 0.5)
        for span in spans
        if span.name == "ask stock"
    ]
    assert find_request_changes((*handlers, *spans), CHANGED.timestamp()).suspects() == ("prices",)
