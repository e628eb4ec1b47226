"""What is read of a Loki's logs, and which service each line belongs to."""

import time
from collections import Counter
from datetime import UTC, datetime, timedelta

import pytest

from incident_commander.bench.performance.sources import LONG_LINES
from incident_commander.core.telemetry import Incomplete, Suspect, Window
from incident_commander.telemetry.log_parsing.records import parse_line_fields
from incident_commander.telemetry.loki import LokiAt, LokiSource

from ..json_server import Reply
from .server import FakeLoki

pytestmark = pytest.mark.usefixtures("long_computation")


def window(minutes: float = 60) -> Window:
    now = datetime.now(UTC)
    return Window(start=now - timedelta(minutes=minutes), end=now)


def ago(minutes: float) -> float:
    return time.time() - 60 * minutes


async def test_json_logfmt_and_text_give_level_message_and_trace(loki: FakeLoki, source: LokiSource) -> None:
    loki.push(ago(9), '{"level":"error","msg":"pool exhausted","trace_id":"a1"}', app="cart")
    loki.push(ago(8), r'ts=2026-01-01T00:00:00Z level=warn msg="slow \"disk\"" traceID=b2', app="cart")
    loki.push(ago(7), "2026-01-01 FATAL: out of memory", app="cart")
    found = await source.logs(window())
    assert [(each.service, each.level, each.message) for each in found] == [
        ("cart", "ERROR", "pool exhausted"),
        ("cart", "WARN", 'slow "disk"'),
        ("cart", "FATAL", "2026-01-01 FATAL: out of memory"),
    ]
    assert ("trace_id", "a1") in found[0].attributes
    assert ("traceID", "b2") in found[1].attributes
    assert {each.source for each in found} == {f"Loki {loki.url.removeprefix('http://')}"}
    assert source.get_state().state == "ok"


async def test_the_level_and_trace_of_opentelemetry_are_beside_the_line(loki: FakeLoki, source: LokiSource) -> None:
    metadata = {"severity_text": "ERROR", "trace_id": "c3", "detected_level": "error"}
    loki.push(ago(5), "card was not charged", metadata, service_name="payment")
    loki.push(ago(4), "card was charged", {"detected_level": "critical"}, service_name="payment")
    found = await source.logs(window())
    assert [each.level for each in found] == ["ERROR", "FATAL"]
    assert ("trace_id", "c3") in found[0].attributes


async def test_an_exception_in_the_metadata_is_read_and_a_guessed_level_yields(
    loki: FakeLoki, source: LokiSource
) -> None:
    metadata = {"severity_text": "ERROR", "exception_type": "PoolTimeout", "exception_message": "none is free"}
    loki.push(ago(5), "card was not charged", metadata, service_name="payment")
    loki.push(ago(4), '{"level":40,"msg":"error page served"}', {"detected_level": "error"}, service_name="payment")
    assert [(each.level, each.message) for each in await source.logs(window())] == [
        ("ERROR", "card was not charged: PoolTimeout: none is free"),
        ("WARN", "error page served"),
    ]


@pytest.mark.parametrize(
    ("labels", "service"),
    [
        ({"service": "a", "app": "b"}, "a"),
        ({"job": "shop/cart", "service_name": "shop/cart"}, "cart"),
        ({"deployment": "cart", "container": "server", "service_name": "server"}, "cart"),
        ({"container_name": "cart", "service_name": "cart"}, "cart"),
        ({"app": "cart", "service_name": "unknown_service"}, "cart"),
        ({"app": "shop", "service_name": "checkout"}, "checkout"),
        ({"app": 'sh"op\\é😀'}, 'sh"op\\é😀'),
        ({"filename": "/var/log/syslog", "service_name": "unknown_service"}, None),
    ],
)
async def test_a_service_has_the_name_that_it_has_in_prometheus(
    loki: FakeLoki, source: LokiSource, labels: dict[str, str], service: str | None
) -> None:
    loki.push(ago(5), "error: refused", **labels)
    loki.push(ago(5), "error: refused", app="other")
    assert {each.service for each in await source.logs(window())} == {"other", *([service] if service else [])}


@pytest.mark.parametrize(
    "spell",
    [
        lambda at: str(int(at * 1e9)),
        lambda at: int(at * 1e9),
        lambda at: at,
        lambda at: f"{at:.3f}",
        lambda at: datetime.fromtimestamp(at, UTC).strftime("%Y-%m-%dT%H:%M:%S.%f789Z"),
        lambda at: datetime.fromtimestamp(at, UTC).astimezone().isoformat(),
    ],
)
async def test_every_spelling_of_a_time_is_read(loki: FakeLoki, source: LokiSource, spell: object) -> None:
    at = ago(5)
    loki.spell = spell  # type: ignore[assignment]
    loki.push(at, "error", app="cart")
    (found,) = await source.logs(window())
    assert abs(found.at.timestamp() - at) < 0.002


async def test_a_loud_service_hides_no_other(loki: FakeLoki, source: LokiSource) -> None:
    for number in range(9000):
        loki.push(ago(60 - number / 150), f"error {number}", app="loud")
    for minute in range(2, 60, 2):
        loki.push(ago(minute), "warning: queue is long", app="quiet")
    found = await source.logs(window())
    sizes = Counter(each.service for each in found)
    assert sizes["quiet"] == 29
    assert 5000 < sizes["loud"] < 6500
    assert isinstance(found, Incomplete)
    assert "too many errors and warnings from loud to" in found.gaps[0].reason
    assert source.get_state().state == "degraded"


async def test_other_lines_are_sampled_for_affected_services_only(loki: FakeLoki, source: LokiSource) -> None:
    for second in range(1, 3600):
        for app in ("cart", "calm"):
            loki.push(time.time() - second, "served", app=app)
    loki.push(ago(5), "error: refused", app="cart")
    found = await source.logs(window())
    sizes = Counter((each.service, each.level) for each in found)
    assert sizes["cart", "ERROR"] == 1
    assert 100 <= sizes["cart", "INFO"] <= 121
    assert sizes["calm", "INFO"] == 0
    assert not isinstance(found, Incomplete)


async def test_without_errors_every_service_is_sampled(loki: FakeLoki, source: LokiSource) -> None:
    for second in range(1, 3600):
        loki.push(time.time() - second, "served", app="cart")
    assert 100 <= len(await source.logs(window())) <= 121


async def test_only_what_matches_is_read_and_never_a_practice_run(loki: FakeLoki) -> None:
    loki.push(ago(5), "error 1", app="cart", cluster="prod")
    loki.push(ago(5), "error 2", app="cart", cluster="test")
    loki.push(ago(5), "error 3", app="cart", cluster="prod", practice_run="x")
    for match in ('cluster="prod"', '{cluster="prod"}'):
        source = LokiSource(LokiAt(loki.url, match=match))
        assert [each.message for each in await source.logs(window())] == ["error 1"]
        await source.close()


async def test_stages_that_ask_within_a_minute_share_a_reading(loki: FakeLoki, source: LokiSource) -> None:
    loki.push(ago(5), "error", app="cart")
    seen = window()
    await source.logs(seen)
    asked = len(loki.asked)
    assert len(await source.logs(seen)) == 1
    assert len(loki.asked) == asked <= 40


async def test_no_line_of_a_short_window_is_read_twice(loki: FakeLoki, source: LokiSource) -> None:
    for second in range(1, 40):
        loki.push(time.time() - second, f"served {second}", app="cart")
    messages = [each.message for each in await source.logs(window(0.5))]
    assert 28 <= len(messages) == len(set(messages)) <= 30


async def test_lines_of_many_services_are_cut_alike(loki: FakeLoki, source: LokiSource) -> None:
    for number in range(2400):
        loki.push(ago(59) + number / 8, f"error {number}", app=f"app-{number % 50}")
    found = await source.logs(window())
    assert len(found) == 1000
    assert isinstance(found, Incomplete)
    assert "app-0, app-1, app-10 and 47 more" in found.gaps[0].reason


async def test_lines_that_were_read_count_if_the_rest_fails(loki: FakeLoki, source: LokiSource) -> None:
    for number in range(1500):
        loki.push(ago(5), f"error {number}", app="loud" if number % 10 else "quiet")
    loki.answer = lambda asked: Reply("", 500) if '!="loud"' in asked.parameters.get("query", "") else None
    found = await source.logs(window())
    assert Counter(each.service for each in found) == {"loud": 900, "quiet": 100}
    assert isinstance(found, Incomplete)
    assert "from loud, quiet to read them all" in found.gaps[0].reason


@pytest.mark.parametrize("line", LONG_LINES, ids=range(len(LONG_LINES)))
def test_a_long_line_that_is_not_logfmt_is_plain_text(line: str) -> None:
    assert parse_line_fields(line) is None


async def test_the_routine_lines_of_a_service_without_errors_can_be_read(loki: FakeLoki, source: LokiSource) -> None:
    loki.push(ago(9), "ERROR pool exhausted", app="cart")
    loki.push(time.time() - 5, "cart served", app="cart")
    loki.push(ago(8), "index refreshed", app="search-v2")
    usual = await source.logs(window())
    assert [(each.message, each.is_sampled) for each in usual] == [
        ("ERROR pool exhausted", False),
        ("cart served", True),
    ]
    (line,) = await source.routine_logs(Suspect("search", aliases=("search-v2",)), window())
    assert (line.service, line.message, line.is_sampled) == ("search", "index refreshed", False)
    assert await source.routine_logs(Suspect("nobody"), window()) == ()
