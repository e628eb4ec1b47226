"""Logs are read from a real OpenSearch, with the mappings that it derives from the documents."""

from collections.abc import Iterator

import httpx
import pytest

from incident_commander.core.telemetry import Incomplete

from ..telemetry.opensearch import test_collectors
from ..telemetry.opensearch.collectors import COLLECTORS, NOW, PROBLEMS, ROUTINE, documents
from ..telemetry.opensearch.test_collectors import RECORDING, read
from ..telemetry.recorded import recording
from .opensearch import opensearch, put, store

pytestmark = pytest.mark.full
globals().update({name: test for name, test in vars(test_collectors).items() if name.startswith("test_")})

LATELY = int(NOW.timestamp() * 1000) - 5000
DATED = {"mappings": {"properties": {"@timestamp": {"type": "date"}}}}


@pytest.fixture(scope="module")
def server() -> Iterator[httpx.Client]:
    with opensearch() as client:
        yield client


@pytest.fixture(scope="module")
def url(server: httpx.Client) -> Iterator[str]:
    """The server with the indexes of the tests that also run on its recorded answers."""
    for index in COLLECTORS:
        store(server, index, documents(index))
    at = "2026-05-01T11:59:00Z"
    store(server, "quiet", [{"@timestamp": at, "app": "depot", "message": ROUTINE[0]}])
    store(server, "nameless", [{"@timestamp": at, "message": "error"}])
    store(server, "last-year", [{"@timestamp": "2025-05-01T11:59:00Z", "app": "depot", "message": "error"}])
    store(server, "time-as-text", [{"@timestamp": "1777 May", "app": "depot", "message": "error"}])
    nowhere = {"settings": {"index.routing.allocation.require._name": "no-such-node"}}
    put(server, "unassigned?wait_for_active_shards=0", nowhere)
    with recording(str(server.base_url), RECORDING) as proxy:
        yield proxy


def store_errors(server: httpx.Client, index: str, times: list[int]) -> None:
    put(server, index, DATED)
    lines = ({"@timestamp": at, "message": f"line {n}", "level": "error", "app": "depot"} for n, at in enumerate(times))
    store(server, index, lines)


async def test_every_line_is_read_once_also_where_pages_meet(server: httpx.Client) -> None:
    store_errors(server, "pages", [LATELY - number // 7 * 10 for number in range(2500)])
    records, _ = await read(str(server.base_url), "pages")
    assert sorted(each.message for each in records) == sorted(f"line {number}" for number in range(2500))
    assert [each.at for each in records] == sorted(each.at for each in records)
    assert not isinstance(records, Incomplete)


async def test_a_flood_of_lines_is_read_up_to_a_limit(server: httpx.Client) -> None:
    store_errors(server, "flood", [LATELY - number for number in range(11_000)])
    records, state = await read(str(server.base_url), "flood")
    assert 2990 < len(records) <= 3000
    assert isinstance(records, Incomplete)
    assert "has more lines" in records.gaps[0].reason
    assert state.detail.startswith("over 10,000 lines")


async def test_many_lines_in_one_millisecond_do_not_hide_earlier_ones(server: httpx.Client) -> None:
    store_errors(server, "burst", [LATELY] * 1800 + [LATELY - 60_000])
    records, _ = await read(str(server.base_url), "burst")
    assert (records[0].message, len(records)) == ("line 1800", 1001)
    assert isinstance(records, Incomplete)
    assert "in one millisecond" in records.gaps[0].reason


@pytest.mark.parametrize(("kind", "found"), [("match_only_text", 7), ("keyword", 4)])
async def test_errors_are_found_in_the_mappings_of_templates(server: httpx.Client, kind: str, found: int) -> None:
    """A keyword is not split into words, so only `error` and `exception` are found inside it."""
    mappings = {"properties": {"@timestamp": {"type": "date_nanos"}, "message": {"type": kind}}}
    put(server, f"as-{kind}", {"mappings": mappings})
    store(server, f"as-{kind}", documents("filebeat-2026.05.01"))
    records, state = await read(str(server.base_url), f"as-{kind}")
    assert len(records) == found
    assert state.state == "ok"


async def test_fields_with_known_names_and_other_types_do_no_harm(server: httpx.Client) -> None:
    odd = {"time": 1.5, "timestamp": True, "level": True, "error": False, "severity": 2.5, "body": {"size": 3}}
    store(server, "odd", [{**each, **odd} for each in documents("filebeat-2026.05.01")])
    records, state = await read(str(server.base_url), "odd")
    assert len(records) == len(PROBLEMS) + 1
    assert state.state == "ok"


async def test_a_server_that_forbids_expensive_queries_is_searched_for_whole_words(server: httpx.Client) -> None:
    store(server, "frugal", documents("fluent-bit"))
    setting = "search.allow_expensive_queries"
    put(server, "_cluster/settings", {"transient": {setting: False}})
    try:
        records, state = await read(str(server.base_url), "frugal")
    finally:
        put(server, "_cluster/settings", {"transient": {setting: None}})
    assert len(records) == len(PROBLEMS) - 1
    assert isinstance(records, Incomplete)
    assert "only for whole words" in records.gaps[0].reason
    assert state.state == "degraded"
    assert setting in state.detail
