"""The errors that each collector stored are found and read, in answers that were recorded from a real OpenSearch.

tests/loopback/test_opensearch.py runs the same tests against the server itself.
"""

from collections.abc import Iterator
from datetime import timedelta
from pathlib import Path

import pytest

from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.settings import Settings
from incident_commander.core.telemetry import Incomplete, LogRecord, Window
from incident_commander.telemetry.opensearch import OpenSearchAt, OpenSearchSource
from incident_commander.telemetry.source import SourceState

from ..recorded import replaying
from .collectors import BY_LEVEL, COLLECTORS, NOW, PROBLEMS

RECORDING = Path(__file__).with_name("answers.json.gz")
WINDOW = Window(start=NOW - timedelta(minutes=15), end=NOW)


@pytest.fixture(scope="module")
def url() -> Iterator[str]:
    with replaying(RECORDING) as recorded:
        yield recorded


async def read(url: str, index: str) -> tuple[tuple[LogRecord, ...], SourceState]:
    """The lines of an index, and what `doctor` says about it."""
    source = OpenSearchSource(OpenSearchAt(url, index), seconds=60, now=NOW.timestamp)
    try:
        return await source.logs(WINDOW), await source.check()
    finally:
        await source.close()


@pytest.mark.parametrize("index", COLLECTORS)
async def test_errors_are_found_with_and_without_a_level(url: str, index: str) -> None:
    records, state = await read(url, index)
    assert getattr(records, "gaps", ()) == ()
    assert [each.level for each in records] == [*PROBLEMS.values(), "ERROR"]
    assert [each.message for each in records] == [*list(PROBLEMS)[:4], "scale is offline", "scale is slow", BY_LEVEL]
    assert {each.service for each in records} == {"parcels"}
    assert records[-1].at == NOW - timedelta(seconds=291)
    assert (state.state, state.detail.partition(" (")[0]) == ("ok", "10 lines in the last 15 minutes")


async def test_the_default_indexes_cover_all_collectors_and_no_line_is_read_twice(url: str) -> None:
    records, state = await read(url, Settings.model_fields["opensearch_index"].default)
    assert getattr(records, "gaps", ()) == ()
    assert len(records) == len(COLLECTORS) * (len(PROBLEMS) + 1)
    assert state.state == "ok"


@pytest.mark.parametrize(
    ("index", "reason"),
    [
        ("fluent-bit,time-as-text", "1 of 2 shards failed (time-as-text: "),
        ("fluent-bit,unassigned", "1 of 2 shards"),
        ("fluent-bit,nameless", "1 lines have no time or name no service"),
    ],
)
async def test_a_partial_answer_is_used_and_is_a_gap(url: str, index: str, reason: str) -> None:
    records, state = await read(url, index)
    assert len(records) == len(PROBLEMS) + 1
    assert isinstance(records, Incomplete)
    assert [reason in gap.reason for gap in records.gaps] == [True]
    assert state.state == "degraded"
    assert reason in state.detail


async def test_lines_without_errors_are_no_gap_but_no_lines_are(url: str) -> None:
    records, state = await read(url, "quiet")
    assert (records, getattr(records, "gaps", ()), state.state) == ((), (), "ok")
    records, state = await read(url, "last-year")
    assert isinstance(records, Incomplete)
    assert "no log lines with @timestamp" in records.gaps[0].reason
    assert "IC_OPENSEARCH_INDEX" in records.gaps[0].remedy
    assert state.state == "degraded"


@pytest.mark.parametrize(("index", "reason"), [("none-*", "has no index none-*"), ("time-as-text", "Text fields")])
async def test_an_index_that_cannot_be_searched_is_not_ok(url: str, index: str, reason: str) -> None:
    source = OpenSearchSource(OpenSearchAt(url, index), seconds=60, now=NOW.timestamp)
    with pytest.raises(SourceUnavailable) as caught:
        await source.logs(WINDOW)
    state = await source.check()
    await source.close()
    assert reason in caught.value.gap.reason
    assert "IC_OPENSEARCH_INDEX" in caught.value.gap.remedy
    assert state.state == "down"
