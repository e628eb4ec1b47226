"""In a live incident, the tools query the sources for any component and an earlier time, within a budget."""

import asyncio
from dataclasses import replace
from datetime import timedelta

import numpy as np
import pytest

from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.telemetry import Details, Gap, LogRecord, MetricSeries
from incident_commander.core.traits import PRACTICE
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.incidents.model import wider_telemetry
from incident_commander.incidents.model.tools import build_incident_tools
from incident_commander.llm.investigation import source_queries
from incident_commander.llm.investigation.source_queries import MAX_QUERIES, MAX_RANGE_MINUTES
from incident_commander.llm.investigation.tools import ToolError
from incident_commander.telemetry.unconfigured import build_live_environment
from tests.fixes.agents.shop import BROKE, CHECKOUT, SEARCH, Shop, deploy
from tests.llm.incident import SEEN, investigated
from tests.llm.scripted import undecided

CASE = replace(Shop().case(), observations=SEEN)
LONG_AGO = BROKE - timedelta(hours=5)


class Source:
    """A source of every signal, which has a little data from five hours before the incident."""

    def __init__(self):
        self.windows, self.suspects = [], []

    def _past(self, window, *items):
        self.windows.append(window)
        return items if window.start <= LONG_AGO < window.end else ()

    async def logs(self, window):
        lines = (LogRecord(LONG_AGO, each, "ERROR", f"{each} lost its torque") for each in (SEARCH, CHECKOUT))
        return self._past(window, *lines)

    async def routine_logs(self, suspect, window):
        return (LogRecord(BROKE, suspect.service, "INFO", "index refreshed"),)

    async def changes(self, window):
        return self._past(window, deploy(SEARCH, LONG_AGO, "release 11"))

    async def metrics(self, window):
        times = np.array([LONG_AGO.timestamp()])
        return self._past(window, MetricSeries(SEARCH, "error_ratio", "ratio", times, np.array([0.9])))

    async def details(self, suspects, window):
        self.suspects += suspects
        times = np.array([window.start.timestamp(), window.end.timestamp() - 1])
        return Details(constant=(MetricSeries(suspects[0].service, "max_spindles", "count", times, np.full(2, 40.0)),))


def environment_of(source):
    environment = build_live_environment(DenyAll(), source, metrics=source, logs=source)
    return replace(environment, details=(source,), routine_logs=(source,))


def tools(source, **options):
    return {each.name: each for each in build_incident_tools(CASE, environment_of(source), BROKE, **options)}


async def text_of(tool, **arguments):
    section = await tool.run(arguments)
    return "\n".join((*section.notes, *section.lines))


@pytest.mark.parametrize(
    ("name", "found"),
    [
        ("search_logs", "search lost its torque"),
        ("search_logs", "index refreshed"),
        ("read_changes", "release 11"),
        ("list_metrics", "to 90%) before"),
        ("list_metrics", "max_spindles unchanged at 40"),
        ("read_metric", "04:52:00 90%"),
    ],
)
async def test_a_tool_reads_what_was_not_collected(name, found):
    text = await text_of(tools(Source())[name], component="Search", minutes=360)
    assert found in text
    assert f"Queries left: {MAX_QUERIES - 1}." in text


async def test_without_minutes_no_source_is_queried_and_an_empty_result_says_how_to():
    source = Source()
    assert "Set `minutes` to query the source." in await text_of(tools(source)["read_changes"])
    assert source.windows == []


async def test_the_range_and_the_number_of_queries_are_limited_and_the_model_is_told():
    source = Source()
    offered = tools(source)
    for _ in range(MAX_QUERIES):
        assert f"the limit of {MAX_RANGE_MINUTES} minutes" in await text_of(offered["read_changes"], minutes=10**20)
    assert {each.start for each in source.windows} == {BROKE - timedelta(minutes=MAX_RANGE_MINUTES)}
    with pytest.raises(ToolError, match="are used up"):
        await text_of(offered["search_logs"], minutes=5)
    assert "spindle wedged" in await text_of(offered["search_logs"])


async def test_the_size_of_a_query_is_limited_and_the_model_is_told(monkeypatch):
    monkeypatch.setattr(wider_telemetry, "MAX_QUERIED_ITEMS", 1)
    text = await text_of(tools(Source())["search_logs"], containing="torque", minutes=360)
    assert "only the newest 1 are used" in text
    assert text.count("lost its torque") == 1


async def test_a_source_that_hangs_is_given_up(monkeypatch):
    monkeypatch.setattr(source_queries, "MAX_QUERY_SECONDS", 0.01)
    source = Source()
    source.logs = lambda window: asyncio.Event().wait()
    with pytest.raises(ToolError, match="did not answer within"):
        await text_of(tools(source)["search_logs"], minutes=360)


async def test_only_the_names_of_known_components_reach_a_source():
    source = Source()
    with pytest.raises(ToolError, match="There are no metrics of that component"):
        await text_of(tools(source)["list_metrics"], component='search"} or {job=~".+', minutes=5)
    assert source.suspects == []


async def test_a_limited_person_gets_nothing_of_other_services_from_a_query():
    async def failing(window):
        raise SourceUnavailable(Gap(signal="metrics", reason="checkout has too many series", remedy=""))

    source = Source()
    source.metrics = failing
    offered = tools(source, within=[SEARCH])
    for name in ("search_logs", "list_metrics"):
        assert CHECKOUT not in await text_of(offered[name], minutes=360)
        with pytest.raises(ToolError):
            await text_of(offered[name], component=CHECKOUT, minutes=360)
    assert source.suspects == []
    assert "checkout has too many series" in await text_of(tools(source)["list_metrics"], minutes=360)


async def test_earlier_changes_pass_the_guardrail():
    async def blocking(case):
        return replace(case, observations=replace(case.observations, changes=()))

    text = await text_of(tools(Source(), screen=blocking)["read_changes"], minutes=360)
    assert "release 11" not in text
    assert "a guardrail blocked" in text


def test_a_practice_incident_queries_no_source():
    offered = build_incident_tools(CASE, replace(environment_of(Source()), traits=PRACTICE), BROKE)
    assert not any("minutes" in each.schema["properties"] for each in offered)


async def test_a_model_with_a_small_context_still_gets_tools():
    _, chat = await investigated(lambda sent: undecided(), tools=[*tools(Source()).values()], context=8192)
    assert {"search_logs", "list_metrics", "read_metric"} <= set(chat.sent[0].tools)
