"""OpenSearch's lines are read page by page, and what could not be read is a gap with its remedy."""

import time
from collections.abc import AsyncIterator, Iterator
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from incident_commander.domain.ports import SourceUnavailable
from incident_commander.domain.telemetry import Gap, Incomplete, Window
from incident_commander.telemetry.opensearch import OpenSearchAt, OpenSearchSource
from incident_commander.telemetry.source import SourceMisconfigured

from ..json_server import JsonServer, Reply, Request, json_server


def window() -> Window:
    now = datetime.now(UTC)
    return Window(start=now - timedelta(minutes=30), end=now)


class Cluster:
    """Documents by their time in Unix milliseconds, which it searches as documented."""

    def __init__(self) -> None:
        self.times: list[int] = []
        self.quiet = 0
        """Lines that are no errors."""

    def answer(self, request: Request) -> Reply:
        """The answer to a search."""
        assert request.path == "/logs-*,app/_search"
        within = request.body["query"]["bool"]["filter"][0]["range"]["@timestamp"]
        hits = [self.hit(number, at) for number, at in enumerate(self.times) if within["gte"] <= at < within["lt"]]
        hits.sort(key=lambda hit: -hit["sort"][0])
        total = {"value": len(hits) + self.quiet, "relation": "eq"}
        return found(hits[: request.body["size"]], total)

    def hit(self, number: int, at: int) -> dict[str, Any]:
        """One document."""
        source = {"@timestamp": at, "message": f"line {number}", "log": {"level": "error"}, "service": {"name": "a"}}
        return {"_index": "logs-app", "_id": str(number), "_score": None, "_source": source, "sort": [at]}


def found(hits: list[dict[str, Any]], total: object = None, **more: object) -> Reply:
    """The answer to a search."""
    shards = {"total": 2, "successful": 2, "skipped": 0, "failed": 0}
    return Reply({"took": 3, "timed_out": False, "_shards": shards, "hits": {"total": total, "hits": hits}, **more})


@pytest.fixture
def cluster(server: JsonServer) -> Cluster:
    known = Cluster()
    server.answer = known.answer
    return known


@pytest.fixture
def server() -> Iterator[JsonServer]:
    with json_server() as listening:
        yield listening


@pytest.fixture
async def source(server: JsonServer) -> AsyncIterator[OpenSearchSource]:
    source = OpenSearchSource(OpenSearchAt(server.url, "logs-*,app"))
    yield source
    await source.close()


async def gap_of(source: OpenSearchSource) -> Gap:
    with pytest.raises(SourceUnavailable) as caught:
        await source.logs(window())
    assert len(caught.value.gaps) == 1
    assert caught.value.gap.signal == "logs"
    return caught.value.gap


async def test_every_line_is_read_once_also_where_pages_meet(cluster: Cluster, source: OpenSearchSource) -> None:
    now = int(time.time() * 1000) - 5000
    cluster.times = [now - number // 7 * 10 for number in range(2500)]
    read = await source.logs(window())
    assert sorted(each.message for each in read) == sorted(f"line {number}" for number in range(2500))
    assert [each.at for each in read] == sorted(each.at for each in read)
    assert not isinstance(read, Incomplete)
    assert source.seen().state == "ok"


async def test_a_flood_of_lines_is_read_up_to_a_limit(
    cluster: Cluster, server: JsonServer, source: OpenSearchSource
) -> None:
    now = int(time.time() * 1000) - 5000
    cluster.times = [now - number for number in range(9000)]
    read = await source.logs(window())
    assert 2990 < len(read) <= 3000
    assert isinstance(read, Incomplete)
    assert "has more lines" in read.gaps[0].reason
    assert len(server.requests) == 3


async def test_many_lines_in_one_millisecond_do_not_hide_earlier_ones(
    cluster: Cluster, source: OpenSearchSource
) -> None:
    now = int(time.time() * 1000) - 5000
    cluster.times = [now] * 1800 + [now - 60_000]
    read = await source.logs(window())
    assert read[0].message == "line 1800"
    assert len(read) == 1001
    assert isinstance(read, Incomplete)
    assert "in one millisecond" in read.gaps[0].reason


async def test_no_errors_are_no_gap_if_there_are_other_lines(cluster: Cluster, source: OpenSearchSource) -> None:
    cluster.quiet = 40
    assert await source.logs(window()) == ()
    assert source.seen().state == "ok"


async def test_no_lines_at_all_are_a_gap(cluster: Cluster, source: OpenSearchSource) -> None:
    read = await source.logs(window())
    assert isinstance(read, Incomplete)
    assert "no log lines with @timestamp" in read.gaps[0].reason
    assert "IC_OPENSEARCH_INDEX" in read.gaps[0].remedy


NO_INDEX = {"error": {"type": "index_not_found_exception", "reason": "no such index [logs]"}, "status": 404}
DENIED = {"error": {"root_cause": [], "type": "security_exception", "reason": "no permissions"}, "status": 403}


@pytest.mark.parametrize(
    ("reply", "reason", "remedy"),
    [
        (Reply("Unauthorized", status=401), "status 401", "IC_OPENSEARCH_BASIC_AUTH"),
        (Reply(DENIED, status=403), "security_exception: no permissions", "allow the user"),
        (Reply(NO_INDEX, status=404), "no such index [logs]", "IC_OPENSEARCH_INDEX"),
        (Reply({"error": "unsupported", "status": 500}, status=500), "status 500: unsupported", "check the server"),
        (Reply("<html>Kibana</html>"), "does not match its API", "IC_OPENSEARCH_URL"),
        (Reply({}), "does not match its API", "IC_OPENSEARCH_URL"),
        (Reply('{"took": 3,', cut=True), "did not answer", "IC_OPENSEARCH_URL"),
        (Reply(b"[" + b"0," * (9 * 2**20)), "larger than 16 MiB", "IC_OPENSEARCH_INDEX"),
        (
            found([], _shards={"total": 0, "successful": 0, "failed": 0}),
            "has no index logs-*,app",
            "IC_OPENSEARCH_INDEX",
        ),
    ],
)
async def test_a_bad_answer_is_one_gap_with_its_remedy(
    server: JsonServer, source: OpenSearchSource, reply: Reply, reason: str, remedy: str
) -> None:
    server.answer = lambda request: reply
    gap = await gap_of(source)
    assert reason in gap.reason
    assert remedy in gap.remedy
    assert source.seen().state == "down"
    assert (await source.check()).state != "ok"


async def test_failed_shards_and_a_search_that_timed_out_are_gaps(
    cluster: Cluster, server: JsonServer, source: OpenSearchSource
) -> None:
    at = int(time.time() * 1000) - 5000
    failure = {"shard": 0, "index": "logs-old", "reason": {"type": "query_shard_exception", "reason": "no mapping"}}
    shards = {"total": 3, "successful": 2, "failed": 1, "failures": [failure]}
    server.answer = lambda request: found([cluster.hit(1, at)], _shards=shards)
    read = await source.logs(window())
    assert len(read) == 1
    assert isinstance(read, Incomplete)
    assert "1 of 3 shards failed (logs-old: query_shard_exception: no mapping)" in read.gaps[0].reason

    server.answer = lambda request: found([cluster.hit(1, at)], timed_out=True)
    earlier = Window(start=window().start - timedelta(hours=1), end=window().end)
    read = await source.logs(earlier)
    assert isinstance(read, Incomplete)
    assert "the search timed out" in read.gaps[0].reason


async def test_a_busy_cluster_is_asked_again(cluster: Cluster, server: JsonServer, source: OpenSearchSource) -> None:
    cluster.times = [int(time.time() * 1000) - 5000]
    busy = {"error": {"type": "es_rejected_execution_exception", "reason": "queue full"}, "status": 429}
    server.answer = lambda request: (
        Reply(busy, status=429, headers={"Retry-After": "1"}) if len(server.requests) == 1 else cluster.answer(request)
    )
    assert len(await source.logs(window())) == 1


async def test_the_check_counts_the_latest_lines(cluster: Cluster, source: OpenSearchSource) -> None:
    cluster.quiet = 1200
    state = await source.check()
    assert (state.state, state.detail.partition(" (")[0]) == ("ok", "1,200 lines in the last 15 minutes")


@pytest.mark.parametrize(
    ("credentials", "header"),
    [
        ({"basic_auth": "ada:se:cret"}, "Basic YWRhOnNlOmNyZXQ="),
        ({"api_key": "id:key"}, "ApiKey aWQ6a2V5"),
        ({"api_key": "aWQ6a2V5\n"}, "ApiKey aWQ6a2V5"),
        ({}, None),
    ],
)
async def test_credentials_are_sent(server: JsonServer, credentials: dict[str, str], header: str | None) -> None:
    source = OpenSearchSource(OpenSearchAt(server.url, "logs", **credentials))
    await source.check()
    await source.close()
    assert server.requests[0].headers.get("authorization") == header


@pytest.mark.parametrize(
    ("at", "said"),
    [
        (OpenSearchAt("localhost:9200", "logs"), "such as https://127.0.0.1:9200"),
        (OpenSearchAt("https://ada:secret@x", "logs"), "holds a user"),
        (OpenSearchAt("https://x", "logs/_delete"), "IC_OPENSEARCH_INDEX"),
        (OpenSearchAt("https://x", ""), "IC_OPENSEARCH_INDEX"),
        (OpenSearchAt("https://x", "logs", basic_auth="secret"), "not user:password"),
        (OpenSearchAt("https://x", "logs", basic_auth="a:secret", api_key="secret"), "keep one"),
    ],
)
def test_a_wrong_setting_is_named_without_the_secret(at: OpenSearchAt, said: str) -> None:
    with pytest.raises(SourceMisconfigured) as caught:
        OpenSearchSource(at)
    assert said in str(caught.value)
    assert "secret" not in str(caught.value)
