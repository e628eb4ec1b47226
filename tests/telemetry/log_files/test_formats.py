"""The time, level and message of an entry are found in the formats that common programs write."""

import json
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from incident_commander.core.telemetry import Window
from incident_commander.telemetry.log_files.entries import group_log_entries
from incident_commander.telemetry.log_files.lines import MAX_ENTRY_LENGTH, parse_log_line

from .logs import AT, line, messages, read, reasons

CASES = [case.splitlines() for case in Path(__file__).with_name("formats.txt").read_text().split("\n\n")[1:]]
ODD = '0139 :/-+.[]<>{}"=ZTE\0\u0663\u00b2'
BERLIN = "CET-1CEST,M3.5.0,M10.5.0/3"
TRACEBACK = ["Traceback (most recent call last):", '  File "cart.py", line 3, in add', "    stock[item]", "KeyError: 7"]


@pytest.mark.parametrize(("expected", "written"), [case[1:] for case in CASES], ids=[case[0] for case in CASES])
async def test_a_line_has_its_time_level_and_message(tmp_path: Path, expected: str, written: str) -> None:
    (record,) = await read(tmp_path, written)
    assert record.at.replace(microsecond=0) == AT
    assert f"{record.level} {record.message}".startswith(expected)
    assert (record.service, record.source) == ("web", "log files")


@pytest.mark.parametrize(
    "written",
    [
        "2024-03-07 10:30:05 up",
        "2024-03-07 10:30:05 CET [7] LOG:  up",
        "Mar  7 10:30:05 mx1 app: up",
        '{"time": "2024-03-07T10:30:05", "msg": "up"}',
        "2024-03-07 09:30:05 UTC up",
    ],
)
async def test_a_time_without_a_zone_is_local(tmp_path: Path, set_zone: Callable[[str], None], written: str) -> None:
    set_zone(BERLIN)
    assert [record.at for record in await read(tmp_path, written)] == [AT]


@pytest.mark.parametrize("hour", [0, 1])
async def test_the_hour_that_repeats_in_autumn_is_read_both_times(
    tmp_path: Path, set_zone: Callable[[str], None], hour: int
) -> None:
    set_zone(BERLIN)
    at = datetime(2024, 10, 27, hour, 30, tzinfo=UTC)
    window = Window(start=at - timedelta(minutes=10), end=at + timedelta(minutes=10))
    assert [record.at for record in await read(tmp_path, "2024-10-27 02:30:00 up", window)] == [at]


async def test_a_missing_year_comes_from_the_window(tmp_path: Path) -> None:
    midnight = datetime(2020, 1, 1, tzinfo=UTC)
    window = Window(start=midnight - timedelta(hours=1), end=midnight + timedelta(hours=1))
    days = ["Jun  1 23:59:59"] * 500 + ["Dec 31 23:59:59", "Jan  1 00:00:01"] + ["Feb 29 00:00:01"] * 500
    records = await read(tmp_path, "".join(f"{day} mx1 app: up\n" for day in days), window)
    assert [(record.at - midnight).total_seconds() for record in records] == [-1, 1]


async def test_postgresql_details_belong_to_their_error(tmp_path: Path) -> None:
    prefix = "2024-03-07 09:30:05.123 UTC [7] app@shop "
    error, routine = await read(
        tmp_path,
        f"{prefix}ERROR:  deadlock detected\n{prefix}DETAIL:  Process 7 waits for ShareLock.\n"
        f"{prefix}STATEMENT:  UPDATE orders\n\tSET at = '2020-01-01 00:00:00'\n{prefix}LOG:  checkpoint starting\n",
    )
    assert (error.level, routine.level) == ("ERROR", "INFO")
    assert "Process 7 waits" in error.message
    assert error.message.endswith("SET at = '2020-01-01 00:00:00'")


@pytest.mark.parametrize(
    "wrapped",
    [
        str,
        lambda text: f"Mar  7 09:30:05 mx1 app[7]: {text}",
        lambda text: f"2024-03-07T09:30:05.1Z stderr F {text}",
        lambda text: json.dumps({"log": f"{text}\n", "stream": "stderr", "time": "2024-03-07T09:30:05.1Z"}),
    ],
    ids=["plain", "syslog", "CRI", "Docker"],
)
@pytest.mark.parametrize("level", ["ERROR", "INFO"])
async def test_a_python_traceback_is_one_error(tmp_path: Path, wrapped: Callable[[str], str], level: str) -> None:
    lines = [f"2024-03-07 09:30:05,100 {level} adding", *TRACEBACK, "2024-03-07 09:30:05,200 INFO done"]
    records = await read(tmp_path, "\n".join(map(wrapped, lines)))
    (error,) = (record for record in records if record.level != "INFO")
    assert error.message.endswith("\n".join(TRACEBACK))
    assert ("adding" in error.message) == (level == "ERROR")
    assert len(records) == (2 if level == "ERROR" else 3)


async def test_a_long_java_stack_trace_begins_with_its_root_cause(tmp_path: Path) -> None:
    frames = b"\tat shop.Cart.add(Cart.java:12)\n" * 5000
    cause = b"Caused by: java.sql.SQLException: locked since [2020-01-01 00:00:00]\n\t... 12 more\n"
    (record,) = await read(tmp_path, line("ERROR failed") + b"java.lang.IllegalStateException: no\n" + frames + cause)
    assert record.message.startswith("Caused by: java.sql.SQLException: locked since")


async def test_bad_bytes_a_bom_crlf_colours_and_nul_runs_are_tolerated(tmp_path: Path) -> None:
    content = b"\xef\xbb\xbf" + line("one\r") + b"\0" * 9000 + line("two", 1) + line("\x1b[31mthree\x1b[0m", 2)
    records = await read(tmp_path, content + line("four", 3)[:-1] + b" \xff\xfe")
    assert messages(records) == ["one", "two", "three", "four \ufffd\ufffd"]
    assert not reasons(records)


async def test_a_very_long_line_is_cut_and_hides_no_other(tmp_path: Path) -> None:
    long = json.dumps({"time": AT.isoformat(), "level": "error", "msg": "word " * MAX_ENTRY_LENGTH}).encode()
    first, second = await read(tmp_path, long + b"\n" + line("next", 1))
    assert (first.level, second.message) == ("ERROR", "next")
    assert len(first.message) <= MAX_ENTRY_LENGTH


@given(st.sampled_from([case[2] for case in CASES]), st.integers(0, 60), st.integers(0, 4), st.text(ODD, max_size=4))
def test_a_damaged_line_raises_no_error(written: str, at: int, removed: int, inserted: str) -> None:
    damaged = parse_log_line(written[:at] + inserted + written[at + removed :], AT.timestamp())
    assert len(list(group_log_entries([damaged], 0, 1e10))) == bool(damaged.at and damaged.text)
