"""Weekly hours hold by the clocks of their own time zone, past midnight and past the days on which clocks change."""

import re
from datetime import UTC, datetime, timedelta

import pytest
from hypothesis import assume, given
from hypothesis import strategies as st

from incident_commander.core.utilities.hours import parse_weekly_hours

MONDAY = datetime(2026, 11, 23, tzinfo=UTC)


def at(day: int, hour: int, minute: int = 0) -> datetime:
    """A UTC time of the week that begins on MONDAY."""
    return MONDAY + timedelta(days=day, hours=hour, minutes=minute)


@pytest.mark.parametrize(
    ("written", "inside", "outside"),
    [
        ("Mon-Fri 09:00-17:00 UTC", [at(0, 9), at(4, 16, 59)], [at(0, 8, 59), at(4, 17), at(5, 12)]),
        ("Mon-Fri 09:00-17:00 Europe/Berlin", [at(0, 8), at(0, 15, 59)], [at(0, 7, 59), at(0, 16)]),
        ("Mon-Fri 09:00-17:00 Asia/Tokyo", [at(0, 0), at(6, 0) + timedelta(days=1)], [at(0, 8), at(6, 0)]),
        ("Fri 22:00-06:00 UTC", [at(4, 22), at(5, 5, 59)], [at(5, 22), at(4, 5), at(5, 6)]),
        ("Sun 22:00-02:00 UTC", [at(6, 23), at(0, 1), at(7, 1)], [at(6, 1), at(7, 2)]),
        ("Sat-Mon 00:00-24:00 UTC", [at(5, 0), at(6, 12), at(0, 23, 59)], [at(1, 0), at(4, 23, 59)]),
        ("Tue,Thu 10:00-11:00 UTC", [at(1, 10), at(3, 10)], [at(2, 10), at(4, 10)]),
        ("Fri-Mon 18:00-09:00 UTC", [at(4, 18), at(7, 20)], [at(5, 12)]),
        ("Fri 18:00-Mon 09:00 UTC", [at(4, 18), at(5, 12), at(6, 12), at(0, 8, 59)], [at(4, 17, 59), at(0, 9)]),
        ("Fri 18:00-Fri 09:00 UTC", [at(4, 18), at(2, 12), at(4, 8, 59)], [at(4, 9), at(4, 17, 59)]),
        ("Mon 09:00-Mon 17:00 UTC", [at(0, 9)], [at(0, 17), at(1, 12)]),
        ("Mon 09:00-Mon 09:00 UTC", [at(0, 8, 59), at(0, 9), at(3, 0)], []),
        ("Sat 00:00-Sun 24:00 UTC", [at(5, 0), at(6, 23, 59)], [at(4, 23, 59), at(7, 0)]),
    ],
)
def test_a_time_is_inside_by_the_zones_own_clock(written: str, inside: list[datetime], outside: list[datetime]) -> None:
    hours = parse_weekly_hours(written)
    assert [moment in hours for moment in inside] == [True] * len(inside)
    assert [moment in hours for moment in outside] == [False] * len(outside)


def test_the_same_hour_holds_in_summer_and_in_winter() -> None:
    hours = parse_weekly_hours("Mon-Fri 09:00-17:00 Europe/Berlin")
    assert datetime(2026, 7, 6, 7, 0, tzinfo=UTC) in hours
    assert datetime(2026, 11, 23, 7, 0, tzinfo=UTC) not in hours


@pytest.mark.parametrize(
    "written",
    ["", "always", "Mon-Fri", "09:00-17:00 UTC", "Mon-Fri 09:00-17:00", "Fri,Sat 18:00-Mon 09:00 UTC",
     "Mo-Fr 09:00-17:00 UTC", "Mon-Fri 09:00-09:00 UTC", "Mon-Fri 24:00-09:00 UTC", "Mon-Fri 09:60-17:00 UTC",
     "Mon-Fri 09:00-17:00 Mars/Olympus", "Mon-Fri 09:00-17:00 ../../etc/passwd", "Mon,, 09:00-17:00 UTC"],
)  # fmt: skip
def test_what_names_no_hours_is_refused_with_the_text(written: str) -> None:
    with pytest.raises(ValueError, match=re.escape(repr(written))):
        parse_weekly_hours(written)


@given(
    st.sampled_from(["Europe/Berlin", "America/New_York", "Australia/Lord_Howe", "UTC"]),
    st.integers(0, 23),
    st.integers(1, 24),
    st.integers(0, 2 * 365 * 24 * 60).map(lambda minutes: MONDAY + timedelta(minutes=minutes)),
)
def test_they_end_later_than_any_moment_inside_and_within_a_day_and_an_hour(
    zone: str, start: int, end: int, moment: datetime
) -> None:
    assume(start not in (end, end % 24))
    hours = parse_weekly_hours(f"Mon-Sun {start:02}:00-{end:02}:00 {zone}")
    until = hours.until(moment)
    assert (until is not None) == (moment in hours)
    if until is not None:
        assert moment < until <= moment + timedelta(hours=25)
        assert until in hours or until.astimezone(hours.zone).hour in (end % 24, (end + 1) % 24)


@pytest.mark.parametrize(
    ("written", "plain"),
    [
        ("friday 18:00 to MONDAY 9:00 america/new_york", "Fri 18:00-Mon 09:00 America/New_York"),
        ("Fri 6pm \u2013 Mon 9:30 AM Etc/GMT-5", "Fri 18:00-Mon 09:30 Etc/GMT-5"),
        ("Tues, Thurs to Saturday  12am - 12pm utc", "Tue,Thu-Sat 00:00-12:00 UTC"),
    ],
)
def test_other_spellings_mean_the_same(written: str, plain: str) -> None:
    assert parse_weekly_hours(written).model_copy(update={"written": plain}) == parse_weekly_hours(plain)


@pytest.mark.parametrize(
    ("written", "says"),
    [
        ("Fri 18:00-Mon 09:00", "no time zone; add yours, as in 'Fri 18:00-Mon 09:00 Europe/Berlin'"),
        ("weekends", "'Fri 18:00-Mon 09:00 Europe/Berlin' for one continuous range"),
        ("Fri 18:00-Mnd 09:00 UTC", "'Mnd' is not a day"),
        ("Fri 18:00-Mon 09:00 Berlin", "use a name such as 'Europe/Berlin'"),
    ],
)
def test_a_refusal_says_what_to_write(written: str, says: str) -> None:
    with pytest.raises(ValueError, match=says):
        parse_weekly_hours(written)


@pytest.mark.parametrize(("friday", "length_hours"), [("2027-03-12T18:00-05:00", 62), ("2027-11-05T18:00-04:00", 64)])
def test_a_weekend_ends_at_its_local_time_when_the_clocks_change(friday: str, length_hours: int) -> None:
    start = datetime.fromisoformat(friday)
    hours = parse_weekly_hours("Fri 18:00-Mon 09:00 America/New_York")
    ends = {hours.until(start + timedelta(hours=passed)) for passed in range(length_hours)}
    assert ends == {start + timedelta(hours=length_hours)}
