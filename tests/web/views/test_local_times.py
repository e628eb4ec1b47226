"""Stored sentences are shown in the reader's time zone, and quoted text is not."""

from datetime import UTC, datetime
from zoneinfo import ZoneInfo

import pytest

from incident_commander.core.base import Value
from incident_commander.core.texts.reader_zone import find_time_zone, parse_typed_time, use_reader_zone
from incident_commander.core.texts.wording import format_utc_date_time, format_utc_time
from incident_commander.web.views.local_times import (
    Verbatim,
    localise_model_text_times,
    localise_text_times,
    localise_view_times,
    split_at_times,
)

NEAR = datetime(2026, 11, 23, 14, tzinfo=UTC)


def shown(sentence, zone="Asia/Kolkata", near=NEAR, verbatim=()):
    with use_reader_zone(ZoneInfo(zone)):
        once = localise_text_times(sentence, near, verbatim)
        assert localise_text_times(once, near, verbatim) == once, "a second conversion changes nothing"
    return once


@pytest.mark.parametrize(
    ("stored", "expected"),
    [
        ("It rose at 14:03:22 UTC, from 1%.", "It rose at 19:33:22 IST, from 1%."),
        ("cart's errors and shop's began at 14:03 UTC", "cart's errors and shop's began at 19:33 IST"),
        ("2026-12-31 23:03 UTC", "2027-01-01 04:33 IST"),
        ("on 30 Nov at 23:03 UTC", "on 1 Dec at 04:33 IST"),
        ("since 05 Nov 2026, 20:00 UTC", "since 06 Nov 2026, 01:30 IST"),
        ("Until Mon 23 Nov 21:00 UTC", "Until Tue 24 Nov 02:30 IST"),
        ("between 14:00:01 and 14:02:00 UTC", "between 19:30:01 and 19:32:00 IST"),
        ("14:00-14:02 UTC", "19:30-19:32 IST"),
        ("23 Nov 10:00 to 24 Nov 20:00 UTC", "23 Nov 15:30 to 25 Nov 01:30 IST"),
        ("from 2026-11-23 18:00 to 19:00 UTC", "from 2026-11-23 23:30 to 2026-11-24 00:30 IST"),
        ('It logged "down at 14:00 UTC" at 14:01 UTC.', 'It logged "down at 14:00 UTC" at 19:31 IST.'),
    ],
)
def test_a_time_keeps_its_format_and_gets_the_readers_date_and_zone(stored, expected):
    assert shown(stored) == expected


@pytest.mark.parametrize(
    "stored",
    [
        'It logged "cannot parse "2026-11-23 14:03:22 UTC" as a date".',
        'It logged "{"time":"2026-11-23 14:03:22 UTC"}".',
        'It logged "a line that was cut at 14:03 UTC…',
        "Run `journalctl --since 14:03 UTC`.",
        "journalctl --since '2026-11-23 14:03:22 UTC'",
        "at 25:61 UTC, on 31 Feb 10:00 UTC, in 9999-12-31 23:59 UTC",
        "14:03 UTC+2, 14:03 CET and 14:03",
    ],
)
def test_quotations_and_anything_that_is_not_a_utc_time_stay_as_they_are(stored):
    assert shown(stored) == stored


def test_daylight_saving_time_follows_from_the_nearest_date():
    change = datetime(2026, 10, 25, 0, 10, tzinfo=UTC)
    assert shown("at 23:50 UTC", "Europe/Berlin", change) == "at 01:50 CEST"
    assert shown("between 00:30 and 01:30 UTC", "Europe/Berlin", change) == "between 02:30 CEST and 02:30 CET"
    assert shown("29 Feb 23:30 UTC", "Europe/Berlin", datetime(2028, 3, 5, tzinfo=UTC)) == "1 Mar 00:30 CET"
    assert shown("at 14:00 UTC", "America/Sao_Paulo") == "at 11:00 UTC-03:00"


def test_a_models_times_are_converted_even_without_a_zone_but_its_commands_are_not():
    kept = (
        'It logged "stop at 14:00", at 15:00 CET, at 2:00:00 pm and after 14:00:00.5. Run journalctl --since 14:00:00.'
    )
    with use_reader_zone(ZoneInfo("Asia/Kolkata")):
        said = localise_model_text_times(f"At 14:03:00, and between 14:04 and 14:05 UTC. {kept}", NEAR)
        assert said == f"At 19:33:00 IST, and between 19:34 and 19:35 IST. {kept}"
        assert localise_model_text_times(said, NEAR) == said


def test_the_card_gets_each_time_with_its_date_and_no_quoted_one():
    parts = split_at_times('"At 10:00 UTC" came between 23:50 and 00:10 UTC, not on 1 Dec 08:00 UTC.', NEAR)
    marked = (each if isinstance(each, str) else f"[{each.moment:%d %H:%M} {each.has_date}]" for each in parts)
    assert "".join(marked) == (
        '"At 10:00 UTC" came between [23 23:50 False] and [24 00:10 False], not on [01 08:00 True].'
    )


def test_a_view_is_converted_except_for_what_people_wrote():
    class Row(Value):
        said: tuple[str, ...]
        note: Verbatim

    row = Row(said=("at 14:00 UTC",), note="at 14:00 UTC")
    assert localise_view_times([row], NEAR) == [row]
    with use_reader_zone(ZoneInfo("Asia/Kolkata")):
        assert localise_view_times([row], NEAR) == [Row(said=("at 19:30 IST",), note="at 14:00 UTC")]
    assert shown("Done at 14:00 UTC until 15:00 UTC", verbatim=["done at 14:00 UTC"]).endswith("UTC until 20:30 IST")


@pytest.mark.parametrize("name", [None, 5, [], "", "Mars/Olympus", "Asia", "../Asia/Kolkata", "localtime", "x" * 9999])
def test_an_unknown_zone_is_utc(name):
    assert find_time_zone(name) is UTC


def test_a_typed_time_is_in_the_readers_zone_and_must_exist():
    berlin = find_time_zone("Europe/Berlin")
    assert parse_typed_time("2026-10-25T02:30", berlin) == datetime(2026, 10, 25, 0, 30, tzinfo=UTC)
    assert parse_typed_time("", berlin) is None
    with pytest.raises(ValueError, match="02:30 does not exist on that day in Europe/Berlin"):
        parse_typed_time("2026-03-29T02:30", berlin)
    for written in ("soon", "0001-01-01T00:00"):
        with pytest.raises(ValueError, match="is not a date with a time"):
            parse_typed_time(written, berlin)


@pytest.mark.parametrize("sentence", ["It began at {} UTC.", "{} UTC saw the first error", "(start: {} UTC)"])
@pytest.mark.parametrize("formatter", [format_utc_time, format_utc_date_time])
def test_a_formatted_time_is_converted_whatever_the_words_around_it(formatter, sentence):
    expected = sentence.format(formatter(NEAR)).replace("14:00", "19:30").replace("UTC", "IST")
    assert shown(sentence.format(formatter(NEAR))) == expected
