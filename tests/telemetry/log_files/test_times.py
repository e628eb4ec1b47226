"""The time of a log line is right, or a gap says that it is in doubt."""

import gzip
import json
import math
import os
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from pathlib import Path
from zoneinfo import ZoneInfo, available_timezones

import pytest

from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.settings import Settings
from incident_commander.core.telemetry import Window
from incident_commander.server.cli.checks.sources import check_sources_and_queues
from incident_commander.telemetry.log_files.dates import USUAL_STYLE, TimeStyle, compute_unix_time
from incident_commander.telemetry.log_files.lines import parse_log_line
from incident_commander.telemetry.log_files.service_logs import LogScan
from incident_commander.telemetry.log_files.source import LogFilesSource
from incident_commander.telemetry.log_files.time_formats import KnownFormat, compile_time_format, load_time_formats
from incident_commander.telemetry.log_files.time_zones import ABBREVIATIONS
from incident_commander.telemetry.topology_file import ServiceFacts

from ..test_topology_file import file
from .logs import AT, WINDOW, reasons

SetZone = Callable[[str], None]
NOW = AT.timestamp()
MOMENTS = [AT - timedelta(minutes=minutes) for minutes in (6, 3, 0)]
PLAIN = "%Y-%m-%d %H:%M:%S up"


def lines(template: str, zone: str = "UTC", moments: list[datetime] = MOMENTS) -> str:
    return "".join(f"{moment.astimezone(ZoneInfo(zone)):{template}}\n" for moment in moments)


def write(path: Path, content: str | bytes, modified: float = NOW + 30) -> None:
    path.write_bytes(content.encode() if isinstance(content, str) else content)
    os.utime(path, (modified, modified))


async def times(folder: Path, window: Window = WINDOW, **stated: str) -> tuple[list[datetime], str]:
    """Return the times of the entries of `web.log`, and the reasons of the gaps."""
    facts = ServiceFacts.model_validate({"logs": ["*.log", {"path": "web.log", **stated}]})
    records = await LogFilesSource({"web": facts}, folder).logs(window)
    return [record.at.replace(microsecond=0) for record in records], "; ".join(reasons(records))


@pytest.mark.parametrize("known", load_time_formats(), ids=lambda known: known.format)
def test_the_example_of_each_format_is_read(known: KnownFormat) -> None:
    style = TimeStyle(last_written=NOW)
    match = compile_time_format(known.format).fullmatch(known.example)
    line = parse_log_line(f"{known.example} up", NOW, style)
    assert match
    assert (line.at, line.text) == (compute_unix_time(match, NOW, style), "up")
    assert int(line.at or 0) == NOW - (0 if "%R" not in known.format else 5)


def test_every_abbreviation_of_the_time_zone_database_is_known() -> None:
    zones = [ZoneInfo(name) for name in available_timezones() if "/" in name]
    for moment in (datetime(2026, month, 15, tzinfo=zone) for zone in zones for month in (1, 7)):
        if (name := moment.tzname() or "").isalpha() and name not in ("UTC", "GMT"):
            assert moment.utcoffset() in [zone.utcoffset(None) for zone in ABBREVIATIONS[name]], moment.tzinfo


@pytest.mark.parametrize(
    "written",
    [
        "2024-03-07 10:30:05.123 CET [7] LOG:  up",
        "2024-03-07 04:30:05 EST up",
        "2024-03-07 10:30:05.1 +0100 CET up",
        "2024-03-07T10:30:05+01:00[Europe/Paris] up",
        "2024-03-07 09:30:05 PM +12:00 up",
        "2024-03-07 12:30:05 a.m. -09:00 up",
        "[GIN] 2024/03/07 - 09:30:05 | 200 |",
        "raft2024/03/07 09:30:05 INFO: up",
        "[webhook] 2024/03/07 09:30:05 up",
        "[Nest] 7  - 03/07/2024, 9:30:05\u202fAM     LOG up",
        "E, [2024-03-07T09:30:05.123456 #7] ERROR -- : up",
        "=ERROR REPORT==== 7-Mar-2024::09:30:05 ===",
        " INFO 2024-03-07 09:30:05 up",
        "web-1  | 2024-03-07 09:30:05 up",
        "Time: 09:30:05 UTC 03/07/2024",
        "[3/7/24 10:30:05:123 CET] 0000001a up",
        "24/03/07 09:30:05 INFO up",
        "03-07 09:30:05.123 up",
        "März 07, 2024 9:30:05 VORM. shop.Cart add",
        "3月 07, 2024 9:30:05 午前 shop.Cart add",
        "мар. 07, 2024 9:30:05 AM shop.Cart add",
        "jeu. 07 mars 2024 10:30:05 CET up",
        '"2024-03-07","09:30:05","up"',
        "type=AVC msg=audit(1709803805.123:45): up",
        "expires=2030-01-01T00:00:00Z logged_at=2024-03-07T09:30:05Z msg=up",
        '{"time": 1234567, "StartUTC": "2024-03-07T09:30:05"}',
        '{"date": "2024-03-07", "time": "09:30:05"}',
        '{"expires_at": "2030-01-01T00:00:00Z", "eventTime": 1709803805123456789}',
        '{"T": "07/Mar/2024:09:30:05 +0000"}',
    ],
)
def test_a_timestamp_is_found(written: str) -> None:
    assert int(parse_log_line(written, NOW).at or 0) == NOW


@pytest.mark.parametrize(
    "written",
    [
        "WHERE created > '2024-03-07 09:30:05'",
        "Date: Thu, 07 Mar 2024 09:30:05 GMT",
        "  2024-03-07 09:30:05",
        "java.io.IOException: locked since [2024-03-07 09:30:05]",
        "09:30:05 elapsed",
        '{"date": "2024-03-07"}',
    ],
)
def test_a_time_that_is_only_data_is_no_timestamp(written: str) -> None:
    assert parse_log_line(written, NOW).at is None


@pytest.mark.parametrize("piece", ["1", "1:", "[", "a ", "09:30:05 ", "Mar 7 ", "1-1-", "a=1709803805 ", "( ", "é"])
def test_a_hostile_line_is_parsed(piece: str) -> None:
    for style in (USUAL_STYLE, TimeStyle(is_anywhere=True, format="%b %d %H:%M")):
        assert parse_log_line(piece * 65_536 + "0:00", NOW, style).text


@pytest.mark.parametrize(
    ("zone", "server", "modified", "stated"),
    [
        ("Asia/Kolkata", "UTC", 30, {}),
        ("Asia/Jerusalem", "Asia/Kolkata", 30, {}),
        ("Asia/Shanghai", "UTC", 30, {}),
        ("Asia/Shanghai", "Asia/Shanghai", 10**6, {}),
        ("Asia/Shanghai", "America/Chicago", 10**6, {"time_zone": "Asia/Taipei"}),
    ],
)
async def test_an_ambiguous_abbreviation_is_decided(
    tmp_path: Path, set_zone: SetZone, zone: str, server: str, modified: int, stated: dict[str, str]
) -> None:
    set_zone(server)
    write(tmp_path / "web.log", lines("%Y-%m-%d %H:%M:%S %Z up", zone), NOW + modified)
    assert await times(tmp_path, **stated) == (MOMENTS, "")


async def test_doctor_has_a_row_for_an_empty_log_and_doubts_a_wrong_stated_zone(tmp_path: Path) -> None:
    write(tmp_path / "empty.log", "")
    write(tmp_path / "web.log", lines(PLAIN))
    facts = ServiceFacts.model_validate({"logs": ["empty.log", {"path": "web.log", "time_zone": "Asia/Tokyo"}]})
    scan = LogScan("web", [each.updated({"path": str(tmp_path / each.path)}) for each in facts.logs], (), math.inf)
    list(scan.check())
    assert [row.state for row in scan.newest] == ["degraded", "ok"]
    assert scan.newest[1].detail.endswith("empty.log (web): it is empty")
    assert "9 h before" in scan.gaps[0].reason


async def test_an_abbreviation_that_nothing_decides_is_reported(tmp_path: Path) -> None:
    write(tmp_path / "web.log", lines("%Y-%m-%d %H:%M:%S %Z up", "Asia/Shanghai"), NOW + 10**6)
    assert "the zone CST in" in (await times(tmp_path))[1]


@pytest.mark.parametrize(
    ("zone", "server", "named"), [("UTC", "Asia/Kolkata", "UTC"), ("Asia/Tokyo", "UTC", "UTC+09:00")]
)
async def test_an_unambiguous_shift_is_corrected_and_reported(
    tmp_path: Path, set_zone: SetZone, zone: str, server: str, named: str
) -> None:
    set_zone(server)
    write(tmp_path / "web.log", lines(PLAIN, zone, MOMENTS[1:]))
    write(tmp_path / "web.log.1.gz", gzip.compress(lines(PLAIN, zone, MOMENTS[:1]).encode()))
    reason = f"the times in {tmp_path}/web.log have no zone, and were read as {named} to match its modification time"
    assert await times(tmp_path) == (MOMENTS, reason)
    assert await times(tmp_path, time_zone=zone) == (MOMENTS, "")


@pytest.mark.parametrize(
    ("template", "modified", "said"),
    [
        (PLAIN, 3 * 3600 + 60, "3 h before"),  # it was touched, or is written further west
        (PLAIN, 6000, "1 h 40 min before"),
        (PLAIN, -1200, "20 min after"),
        ("%Y-%m-%dT%H:%M:%SZ up", -3600, "1 h after"),  # a local time that claims to be UTC
    ],
)
async def test_any_other_shift_is_only_reported(tmp_path: Path, template: str, modified: int, said: str) -> None:
    write(tmp_path / "web.log", lines(template), NOW + modified)
    found, reason = await times(tmp_path)
    assert found == MOMENTS
    assert f"its newest line is {said} its last modification" in reason


async def test_quiet_rotated_and_archived_files_are_no_shift(tmp_path: Path, set_zone: SetZone) -> None:
    set_zone("Europe/Berlin")
    write(tmp_path / "web.log", lines(PLAIN, "Europe/Berlin", MOMENTS[1:]))
    write(tmp_path / "web.log.1", lines(PLAIN, "Europe/Berlin", MOMENTS[:1]), MOMENTS[0].timestamp() + 3600)
    write(tmp_path / "quiet.log", lines(PLAIN, "Europe/Berlin", [AT - timedelta(hours=5)]), NOW - 5 * 3600)
    write(tmp_path / "banner.log", "The server has started.\n", NOW - 5 * 3600)
    assert await times(tmp_path) == (MOMENTS, "")


async def test_a_file_that_changed_without_a_new_time_is_reported(tmp_path: Path) -> None:
    write(tmp_path / "web.log", "2024-02-01T00:00:00Z up\npanic: no luck\n")
    assert "may be wrong" in (await times(tmp_path))[1]


@pytest.mark.parametrize("date", ["%d/%m/%Y", "%m/%d/%Y", "%y/%m/%d", "%d.%m.%y"])
async def test_a_file_has_one_order_of_day_and_month(tmp_path: Path, date: str) -> None:
    july = AT.replace(month=7, day=3)
    write(tmp_path / "web.log", lines(f"{date} %H:%M:%S up", moments=[AT, july]), july.timestamp())
    assert await times(tmp_path, Window(start=july - timedelta(hours=1), end=july + timedelta(hours=1))) == ([july], "")


async def test_times_without_a_date_are_those_of_the_last_day(tmp_path: Path) -> None:
    moments = [AT - timedelta(minutes=minutes) for minutes in range(3000, -1, -10)]
    write(tmp_path / "web.log", lines(f"%H:%M:%S.123 [main] INFO {'x' * 200}", moments=moments))
    found, reason = await times(tmp_path)
    assert found == moments[-4:]
    assert "have no date" in reason


@pytest.mark.parametrize(
    "template",
    ["web,7,%Y-%m-%d %H:%M:%S,up", "https %Y-%m-%dT%H:%M:%SZ app/web", '{"zeit": "%Y-%m-%d %H:%M:%S", "msg": "up"}'],
)
async def test_a_time_may_be_anywhere_if_most_lines_have_one(tmp_path: Path, template: str) -> None:
    write(tmp_path / "web.log", lines(template))
    assert await times(tmp_path) == (MOMENTS, "")


async def test_a_time_on_a_line_of_its_own_belongs_to_the_next_line(tmp_path: Path) -> None:
    write(tmp_path / "web.log", lines("%Y-%m-%dT%H:%M:%S+00:00\nThread 1 advanced"))
    assert await times(tmp_path) == (MOMENTS, "")


async def test_the_topology_file_can_state_a_format(tmp_path: Path) -> None:
    write(tmp_path / "web.log", lines("web %j/%Y %Hh%Mm%S up", "America/Lima"))
    with pytest.raises(SourceUnavailable, match="are not understood"):
        await times(tmp_path)
    assert await times(tmp_path, time_format="%j/%Y %Hh%Mm%S", time_zone="America/Lima") == (MOMENTS, "")


async def test_a_w3c_log_is_in_utc(tmp_path: Path, set_zone: SetZone) -> None:
    set_zone("America/Denver")
    write(
        tmp_path / "web.log",
        "#Date: 2024-03-07 09:00:00\n#Fields: date time cs-method\n" + lines("%Y-%m-%d %H:%M:%S GET"),
    )
    assert await times(tmp_path) == (MOMENTS, "")


@pytest.mark.parametrize("encoding", ["utf-16", "utf-16-le", "utf-16-be", "utf-8-sig"])
async def test_a_window_is_found_in_any_unicode_encoding(tmp_path: Path, encoding: str) -> None:
    earlier = [AT - timedelta(minutes=minutes) for minutes in range(700, 100, -1)]
    write(tmp_path / "web.log", lines(PLAIN + " \u4e00\r", moments=earlier + MOMENTS).encode(encoding))
    assert await times(tmp_path) == (MOMENTS, "")


@pytest.mark.parametrize(
    ("more", "said"),
    [
        ("17 Ventose 232, 09:31:00 no luck\n", "mixes formats"),
        ("INFO:     127.0.0.1 - GET /\n" * 9, "most entries"),
        (json.dumps({"msg": "up"}).join("\n\n") * 9, "most entries"),
        ("2024-03-07 04:30:05 up\n2024-03-07 09:30:05 up\n", "jump backwards"),
        ("panic: no luck\n\ngoroutine 1 [running]:\n" + "main.add(0x1)\n\t/src/main.go:7\n" * 50, ""),
    ],
)
async def test_lines_with_a_doubtful_time_are_reported(tmp_path: Path, more: str, said: str) -> None:
    write(tmp_path / "web.log", lines(PLAIN) + more)
    reason = (await times(tmp_path))[1]
    assert said in reason if said else not reason


@pytest.mark.parametrize(("template", "is_sure"), [(PLAIN, False), ("%Y-%m-%d %H:%M:%S %Z up", True)])
async def test_the_hour_that_occurs_twice_needs_a_zone(tmp_path: Path, template: str, is_sure: bool) -> None:
    moments = [datetime(2024, 11, 3, hour, 30, tzinfo=UTC) for hour in (6, 7)]
    write(tmp_path / "web.log", lines(template, "America/Chicago", moments), moments[1].timestamp())
    window = Window(start=moments[0], end=moments[1] + timedelta(minutes=1))
    found, reason = await times(tmp_path, window, time_zone="America/Chicago")
    assert (found, reason) == (moments, "") if is_sure else "daylight saving time ended" in reason


def test_doctor_shows_the_newest_entry_of_each_log_without_secrets(tmp_path: Path) -> None:
    write(tmp_path / "db.log", lines("%Y-%m-%d %H:%M:%S %Z FATAL: no postgres://shop:hunter22@db", "Europe/Berlin"))
    write(tmp_path / "web.log", lines(PLAIN))
    settings = Settings(topology_file=file(tmp_path, '[services.web]\nlogs = "*.log"'))
    database, web = (row.detail for row in check_sources_and_queues(settings) if row.name == "log")
    assert database.startswith(
        f"{tmp_path}/db.log (web): the newest entry is from 2024-03-07 09:30:05 UTC (written in CET), "
        "has the level FATAL, and says: FATAL: no postgres://"
    )
    assert "hunter22" not in database
    assert "(read in the server's zone, UTC)" in web
