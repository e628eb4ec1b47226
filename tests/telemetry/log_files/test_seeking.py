"""A window is found in a large file without reading the rest, and a window that is too large is sampled."""

import os
import random
from collections import Counter
from collections.abc import Callable
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from incident_commander.telemetry.log_files import seeking
from incident_commander.telemetry.log_files import service_logs as reading
from incident_commander.telemetry.log_files.entries import group_log_entries
from incident_commander.telemetry.log_files.seeking import DISORDER_SECONDS, Log

from .logs import AT, WINDOW, line, messages, read, reasons, source

NOW = AT.timestamp()


def texts_in(log: Log, start: float, end: float) -> list[str]:
    spans, is_sampled = log.spans(start, end)
    assert not is_sampled
    return [entry.text for span in reversed(spans) for entry in group_log_entries(log.lines(*span), start, end)]


@settings(max_examples=40)
@given(st.integers(0, 2**32))
def test_the_search_finds_exactly_the_entries_of_the_window(seed: int) -> None:
    chance = random.Random(seed)
    written, entries = 0, list[tuple[int, str]]()
    for number in range(chance.choice([0, 1, 6, 300, 600])):
        written += chance.choice([0, 0, 1, 5, 60]) if chance.random() < 0.99 else 7200
        late = chance.choice([0, 0, chance.randrange(DISORDER_SECONDS)]) if number % 50 else 86400
        frames = "\n\tat shop.Cart.add(Cart.java:12)" * chance.choices([0, 3, 300], [90, 9, 1])[0]
        entries.append((written - late, f"ERROR {number} {'x' * chance.randrange(1, 200)}{frames}"))
    data = b"\0" * chance.choice([0, 0, 70_000]) + b"".join(line(text, at) for at, text in entries)
    start = chance.randint(-100, written + 100)
    end = start + chance.choice([1, 60, 3600])
    log = Log(lambda length, offset: data[offset : offset + length], len(data), NOW + end)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(seeking, "_SPAN", 2**15)  # so that a window has several ranges
        assert texts_in(log, NOW + start, NOW + end) == [text for at, text in entries if start <= at < end]


def test_ten_gigabytes_cost_about_as_many_bytes_as_one_megabyte() -> None:
    def cost(size: int) -> int:
        """Read an hour from the middle of a generated log that has a line of 1,000 bytes every 10 seconds."""
        lengths = []

        def generated(length: int, offset: int) -> bytes:
            lengths.append(length)
            numbers = range(offset // 1000, min(size, offset + length + 999) // 1000)
            return b"".join(line("x" * 978, 10 * (each - size // 2000)) for each in numbers)[offset % 1000 :][:length]

        assert len(texts_in(Log(generated, size, NOW), NOW - 1800, NOW + 1800)) == 360
        return sum(lengths)

    assert cost(10**10) < cost(10**6) + 400_000 < 1_200_000


async def test_the_hole_that_copytruncate_leaves_is_not_read(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with (tmp_path / "web.log").open("wb") as file:
        file.seek(10**10)
        file.write(b"".join(line("up", second) for second in range(100)))
    lengths: list[int] = []
    pread: Callable[[int, int, int], bytes] = os.pread
    monkeypatch.setattr(os, "pread", lambda file, length, offset: lengths.append(length) or pread(file, length, offset))
    records = await source(tmp_path).logs(WINDOW)
    (tmp_path / "web.log").unlink()
    assert (len(records), reasons(records)) == (100, [])
    assert 0 < sum(lengths) < 400_000


async def test_a_file_of_ten_gigabytes_is_examined_and_read_at_little_more_cost(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    pread: Callable[[int, int, int], bytes] = os.pread
    lengths: list[int] = []
    monkeypatch.setattr(os, "pread", lambda file, length, offset: lengths.append(length) or pread(file, length, offset))

    async def cost(hole: int) -> int:
        lengths.clear()
        with (tmp_path / "web.log").open("wb") as file:
            file.write(b"".join(line("x" * 200, second) for second in range(-90_000, -89_000)))
            file.seek(hole, os.SEEK_CUR)
            file.write(b"".join(line("x" * 200, second) for second in range(-9000, 0, 10)))
        records = await source(tmp_path).logs(WINDOW)
        (tmp_path / "web.log").unlink()
        assert (len(records), reasons(records)) == (180, [])
        return sum(lengths)

    assert await cost(10**10) < await cost(0) + 200_000 < 600_000


async def test_a_flood_is_sampled_without_hiding_the_time_before_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(seeking, "MAX_WINDOW_BYTES", 240_000)
    before = b"".join(line("ERROR usual", second) for second in range(-1800, 0, 60))
    flood = b"".join(line(f"ERROR flood {number} {'x' * 200}", 1500 + number // 20) for number in range(4000))
    records = await read(tmp_path, before + flood)
    assert "so it was sampled" in reasons(records)[0]
    assert messages(records).count("ERROR usual") == 30
    numbers = [int(message.split()[2]) for message in messages(records)[30:]]
    assert {0, 3999} <= set(numbers)
    assert len(numbers) == len(set(numbers)) < 240_000 / 200


async def test_a_sample_keeps_proportions_and_rare_errors(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(reading, "MAX_WARNINGS_AND_ERRORS", 200)
    monkeypatch.setattr(reading, "MAX_OTHER_ENTRIES", 50)
    lines = [line(f"{level} order {at}", at) for at in range(-300, 900) for level in ("ERROR", "INFO")]
    lines.insert(701, line("FATAL disk is full", 50))
    records = await read(tmp_path, b"".join(lines))
    counts = Counter((record.level, record.at >= AT) for record in records)
    assert reasons(records) == ["web logged 1,201 warnings and errors, so they were sampled"]
    assert all(record.is_sampled for record in records)
    assert counts["FATAL", True] == 1
    assert counts["ERROR", True] == pytest.approx(3 * counts["ERROR", False], rel=0.1)
    assert 200 < len(records) <= 250
