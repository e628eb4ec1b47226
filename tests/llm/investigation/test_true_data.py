"""The overview and the tools say what the data shows, what it lacks, and nothing that is not true."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta

import numpy as np
import pytest

from incident_commander.core.aws.account import ApiCall
from incident_commander.core.provenance import Provenance
from incident_commander.core.telemetry import AlertSignal, Change, Gap, LogRecord, MetricSeries, mark_logs_as_sample
from incident_commander.llm.investigation.briefing.overview import build_incident_overview
from incident_commander.llm.investigation.citations import Section, Shown
from incident_commander.llm.investigation.telemetry_tools import build_telemetry_tools
from incident_commander.llm.investigation.tools import ToolError
from incident_commander.llm.masking import Masks
from tests.fixes.agents.shop import BROKE, CHECKOUT, GATEWAY, SEARCH, deploy

from ..incident import ALERTING, OVERVIEW, SEEN
from .test_overview import TIMES, lines_of

SECONDS = TIMES - BROKE.timestamp()
STARTED = LogRecord(BROKE - timedelta(minutes=40), SEARCH, "INFO", "index loaded")


def logged(level, message, seconds, service=SEARCH):
    text = message if callable(message) else lambda second: message
    return tuple(LogRecord(BROKE + timedelta(seconds=each), service, level, text(each)) for each in seconds)


def stepping(metric, unit, before, since, service=SEARCH, **more):
    return MetricSeries(service, metric, unit, TIMES, np.where(SECONDS >= 0, since, before).astype(float), **more)


async def result(name, seen, room=3500, **arguments):
    (tool,) = (each for each in build_telemetry_tools(seen, OVERVIEW.onset) if each.name == name)
    return Shown(Masks()).show([await tool.run(arguments)], room)


def test_the_onset_is_after_an_earlier_episode_of_the_alerts_metric():
    values = np.where((SECONDS >= 0) | ((SECONDS >= -420) & (SECONDS < -75)), 0.4, 0.001)
    series = MetricSeries(GATEWAY, "error_ratio", "ratio", TIMES, values)
    fired = BROKE + timedelta(minutes=1)
    alert = AlertSignal("Errors", GATEWAY, fired, series=series, threshold=0.05, direction="above")
    seen = replace(SEEN, alerts=(alert,), metrics=(series,), logs=())
    assert BROKE - timedelta(seconds=60) <= build_incident_overview(seen, {GATEWAY: fired}).onset <= BROKE
    assert lines_of("earlier episodes", seen, {GATEWAY: fired}) == [
        "gateway: error_ratio was abnormal from 09:45:00 to 09:50:45, and reached 40%."
    ]


def test_errors_of_an_earlier_episode_are_named_as_such_and_do_not_hide_their_return():
    earlier = range(-600, -300, 2)
    logs = (
        STARTED,
        *logged("ERROR", "disk is full", earlier),
        *logged("INFO", "retrying the write", earlier),
        *logged("ERROR", "index is gone", (*earlier, *range(0, 470, 20))),
    )
    seen = replace(SEEN, logs=logs, metrics=())
    assert build_incident_overview(seen, ALERTING).onset > BROKE - timedelta(minutes=3)
    (stale,) = lines_of("earlier episodes", seen)
    assert "(150 before, all in an earlier episode that ended at 09:46:58, 0 since;" in stale
    (current,) = lines_of("errors", seen)
    assert current.endswith("again from 09:52:00) index is gone")
    assert "search (api): rising errors" in lines_of("components", seen)
    assert lines_of("other log lines", seen) == []


@pytest.mark.parametrize("pause", [-2900, -300])
def test_a_pause_in_a_constant_warning_is_no_episode(pause):
    logs = logged("WARN", "slow client", (*range(-3000, pause, 8), *range(pause + 150, 470, 8)))
    assert "episode" not in lines_of("errors", replace(SEEN, logs=logs))[0]


def test_a_group_shows_the_values_that_shifted_at_the_onset():
    def request(second):
        host, took = ("store-b", 4000) if second >= 0 else (f"store-{'ab'[second % 20 > 0]}", 10)
        return f"request {second + 900} to 10.0.0.{ord(host[-1])}:80 took {took + second % 7}ms"

    _, values = lines_of("other log lines", replace(SEEN, logs=logged("INFO", request, range(-800, 470, 10))))
    assert "a number whose median is 13ms before and 4003ms since" in values
    assert "10.0.0.97:80 in 39 before and 1 since" in values


async def test_a_secret_is_not_shown_among_the_values_of_a_group():
    logs = logged("ERROR", lambda at: f"login failed with password: hunter{at % 2} on db{at % 3}", range(30))
    text = await result("search_logs", replace(SEEN, logs=logs))
    assert "db1 in 0 before and 10 since" in text
    assert "hunter" not in text


@pytest.mark.parametrize("separator", ["\n\tat ", " at "])
async def test_a_search_shows_the_part_of_a_long_line_that_matched(separator):
    frames = "".join(f"{separator}mill.Spindle.turn(Spindle.java:{number})" for number in range(40))
    message = f"The request failed{frames}{separator}Caused by: no torque{frames}\nCaused by: gave up{frames}"
    assert "Caused by: no torque" in await result(
        "search_logs", replace(SEEN, logs=logged("ERROR", message, [1])), containing="torque"
    )


async def test_a_search_shows_the_part_of_a_long_diff_that_matched():
    detail = "\n".join(f"+setting_{number} = {'torque' if number == 350 else 'other'}" for number in range(400))
    change = Change(at=BROKE, service=SEARCH, kind="commit", reference="c0ffee", summary="Tune", detail=detail)
    text = await result("read_changes", replace(SEEN, changes=(change,)), containing="torque")
    assert "+setting_350 = torque" in text
    assert "[393 more lines were left out]" in text


async def test_sampled_and_incomplete_results_say_so_even_if_they_are_cut():
    lines = [line for each in range(60) for line in logged("INFO", "served", range(-50, 50, 25), f"service-{each}")]
    gap = Gap(signal="logs", reason="Loki answered in part", remedy="")
    text = await result("search_logs", replace(SEEN, logs=tuple(mark_logs_as_sample(lines)), gaps=(gap,)), room=1000)
    assert "[Counts marked 'in a sample' are lower than the true counts" in text
    assert "[Incomplete: Loki answered in part.]" in text
    assert "INFO (in a sample: " in text
    assert "more lines were left out]" in text


def test_a_note_is_no_evidence():
    shown = Shown(Masks())
    shown.show([Section("logs", ["mill: all is well"], notes=["Incomplete: the mill did not answer."])], 1000)
    checked = shown.check(["the mill did not answer"], "")
    assert (len(checked.citations), checked.evidence) == (1, ())


def test_a_component_that_still_logs_is_not_said_to_have_stopped():
    logs = (*logged("INFO", "query served", range(-900, 0, 60)), *logged("INFO", "ping", range(-900, 470, 60)))
    logs = (*logs, *logged("INFO", "index refreshed", range(-900, -50, 10)))
    assert "search (api): changed log lines" in lines_of("components", replace(SEEN, logs=logs))


def test_a_component_without_data_is_not_said_to_be_unchanged():
    seen = replace(SEEN, metrics=tuple(each for each in SEEN.metrics if each.service != SEARCH), traces=())
    assert "search (api): no metrics or logs collected" in lines_of("components", seen)


def test_a_deployed_component_is_not_said_to_be_unchanged():
    seen = replace(SEEN, changes=(deploy(SEARCH, BROKE, "release 12"),))
    assert "search (api): listed under changes" in lines_of("components", seen)


@pytest.mark.parametrize("reason", ["no source of logs is configured", "there is no logs.ndjson: no log lines"])
def test_logs_are_not_said_to_be_missing_if_another_source_has_provided_some(reason):
    seen = replace(SEEN, gaps=(Gap(signal="logs", reason=reason, remedy=""),))
    assert f"logs: {reason}" not in lines_of("not monitored", seen)
    assert f"logs: {reason}" in lines_of("not monitored", replace(seen, logs=()))


@pytest.mark.parametrize(("started", "has_restarted"), [(BROKE.timestamp(), True), (1.7e9 + 1, False)])
def test_only_a_start_time_that_moved_to_the_present_is_a_restart(started, has_restarted):
    seen = replace(SEEN, discovered=(stepping("process_start_time_seconds", "seconds", 1.7e9, started),))
    text = "\n".join(line for section in build_incident_overview(seen, ALERTING).sections for line in section.lines)
    assert "2023-11-14 22:13:20 before" in text
    assert ("restarted at 09:52:00" in text, "restarted" in text) == (has_restarted, has_restarted)


async def test_dates_and_time_spent_have_their_true_units():
    expiry = datetime(2027, 3, 4, 5, 6, 7, tzinfo=UTC).timestamp()
    seen = replace(
        SEEN,
        constant=(stepping("probe_ssl_earliest_cert_expiry", "count", expiry, expiry),),
        discovered=(stepping("lock_wait_seconds_total", "ratio", 0, 0.875), stepping("cache_limit", "count", 2e9, 2e9)),
    )
    text = await result("list_metrics", seen, component=SEARCH)
    assert "probe_ssl_earliest_cert_expiry unchanged at 2027-03-04 05:06:07" in text
    assert "0.875 s per second" in text
    assert "cache_limit unchanged at 2,000,000,000" in text
    assert "not collected" not in text
    assert any("0.875 s per second" in line for line in lines_of("changed metrics", seen))


async def test_metrics_that_were_not_collected_are_not_taken_for_unchanged():
    seen = replace(SEEN, discovered=(stepping("spindles", "count", 1, 9),))
    assert "constant, such as settings, dates and probes, were not collected" in await result(
        "list_metrics", seen, component=SEARCH, containing="cert"
    )
    assert "Only the standard metrics of this component" in await result("list_metrics", seen, component=CHECKOUT)


def test_a_slight_change_is_listed_apart():
    slight, large = stepping("connect_seconds", "seconds", 0.001, 0.004), stepping("spindles", "count", 1, 9, CHECKOUT)
    seen = replace(SEEN, discovered=(slight, large))
    assert not any("onnect" in line for line in lines_of("changed metrics", seen))
    assert ["onnect" in line for line in lines_of("slight", seen)] == [True]
    assert "search (api): slight or older changes in metrics" in lines_of("components", seen)


def test_a_call_that_failed_ranks_below_a_deployment():
    denied = deploy(SEARCH, BROKE + timedelta(minutes=1), "tagging").updated({"call": ApiCall(error="AccessDenied")})
    changes = (denied, deploy(CHECKOUT, BROKE - timedelta(minutes=6), "release 12", "b2"))
    assert "release 12" in lines_of("changes", replace(SEEN, changes=changes))[0]


async def test_a_recorded_case_says_that_it_has_nothing_beyond_its_window():
    seen = replace(SEEN, provenance=Provenance(kind="recorded", source="local"))
    assert "This is a recorded case, and the tools have nothing beyond its data." in lines_of("times", seen)[0]
    assert not any("minutes" in each.schema["properties"] for each in build_telemetry_tools(seen, BROKE))
    assert "UTC, and no more can be read.]" in await result("search_logs", seen, minutes=600)
    with pytest.raises(ToolError, match="says nothing about its health"):
        await result("search_logs", seen, component=CHECKOUT)


@pytest.mark.parametrize(
    ("line", "statement", "invented"),
    [
        ("2026-12-28T08:59:13.120Z failed", "It failed at 08:59:13, or at 8:59.", ()),
        ("[28/Dec/2026:08:59:13 +0000] failed", "It failed at 08:59:13.", ()),
        ("2026-12-28 08:59:13,120 failed", "It failed at 08:59:13, and not at 08:59:14.", ("08:59:14",)),
        ("dial 10.30.0.21:8080 failed", "10.30.0.21 is down, and so is 10.30.0.2.", ("10.30.0.2",)),
        ("pool_usage 0.875 since", "The pool is 87.5% full, or 88%, but not 78.5%.", ("78.5",)),
        ("errors 0.875% since", "87.5% of the requests fail.", ("87.5",)),
        ("latency 1,960 ms and 0.25 s", "It took 1.96 s and 250 ms, not 196 ms.", ("196",)),
    ],
)
def test_a_time_an_address_or_a_value_in_another_unit_is_not_invented(line, statement, invented):
    shown = Shown(Masks())
    shown.show([Section("logs", [line])], 1000)
    assert shown.check([], statement).invented == invented
