"""Rotations in the routes file: turns, layers, daylight saving, and mistakes."""

import re
from datetime import UTC, date, datetime, time, timedelta
from pathlib import Path
from zoneinfo import ZoneInfo

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from incident_commander.oncall.duty.roster import OnCall
from incident_commander.oncall.routes.routing_file import NotifiedPerson, RoutingError, load_routing
from incident_commander.oncall.schedules.model import Layer, Schedule

from .teams import WEEKLY, on_call_of, routes_file, utc

NIGHTS = """
[[schedules.shop.layers]]
people = "cleo"
start = 2026-03-16
end = 2026-03-20
hours = "Mon-Fri 22:00-06:00 America/New_York"
"""


def test_the_handover_stays_at_nine_when_summer_time_begins(tmp_path: Path) -> None:
    turns = on_call_of(tmp_path).turns("shop", utc("2026-03-15"), utc("2026-04-01"))
    assert [(turn.start, turn.people) for turn in turns] == [
        (utc("2026-03-15"), ()),
        (utc("2026-03-16 08:00"), ("ana",)),
        (utc("2026-03-23 08:00"), ("ben",)),
        (utc("2026-03-30 07:00"), ("ana",)),
    ]


@pytest.mark.parametrize(
    ("at", "people", "until"),
    [
        ("2026-03-16 12:00", ("ana",), "2026-03-17 02:00"),
        ("2026-03-17 02:00", ("cleo",), "2026-03-17 10:00"),
        ("2026-03-20 03:00", ("cleo",), "2026-03-20 08:00"),
        ("2026-03-21 03:00", ("ana",), "2026-03-23 08:00"),
        ("2025-06-01 00:00", (), "2026-03-16 08:00"),
    ],
)
def test_a_later_layer_is_used_in_its_hours_until_it_ends(
    tmp_path: Path, at: str, people: tuple[str, ...], until: str
) -> None:
    on_call = on_call_of(tmp_path, WEEKLY + NIGHTS)
    assert (on_call.people_of("shop", utc(at)), on_call.next_change("shop", utc(at))) == (people, utc(until))


def test_people_can_share_a_shift_and_a_single_person_is_always_on_call(tmp_path: Path) -> None:
    on_call = on_call_of(tmp_path, WEEKLY.replace('["ana", "ben"]', '[["ben", "ana"]]'))
    now = utc("2026-05-01")
    assert (on_call.people_of("shop", now), on_call.next_change("shop", now)) == (("ana", "ben"), None)


def test_new_schedules_replace_the_old_ones_in_place(tmp_path: Path) -> None:
    on_call, now = OnCall({}, {}, tmp_path), utc("2026-03-17")
    assert (on_call.people_of("shop", now), on_call.next_change("shop", now)) == ((), None)
    before, file = on_call.revision, load_routing(routes_file(tmp_path))
    on_call.configure(file.schedules, file.people)
    assert on_call.people_of("shop", now) == ("ana",)
    assert on_call.revision > before


@pytest.mark.parametrize(
    ("old", "new", "says"),
    [
        ('"ana", "ben"', '"ana", "bne"', r":22: .*'bne' is not under \[people\]; do you mean 'ben'"),
        ('people = "cleo"', 'people = "chat"', r":28: .*'chat' is not under \[people\]"),
        ('["ana", "ben"]', "[]", r":22: .*list the people"),
        ('"weekly"', '"monthly"', r":23: .*write 'hourly', 'daily' or 'weekly'"),
        ('rotation = "weekly"', "every = 0", r":23: .*greater than or equal to 1"),
        ('rotation = "weekly"', "every = 100", r":21: .*lower 'every'"),
        ("handover =", "handoff =", r":25: .*unknown key; do you mean 'handover'"),
        ('"09:00"', '"Mon 09:00"', r":25: .*The weekday is taken from 'start'"),
        ("2026-03-16", "2026-03-16T09:00:00", r":24: .*write only the date, 2026-03-16"),
        ("2026-03-16", '"16.3.2026"', r":24: .*write it as 2026-01-05"),
        ("start = 2026-03-16", "", r":21: .*start"),
        ("2026-03-20", "2026-03-01", r":27: .*'end' \(2026-03-01\) is not after"),
        ("Europe/Berlin", "Berlin", r":19: .*'Berlin' is not a known time zone"),
        ('time_zone = "Europe/Berlin"', "", r":18: .*a rotation needs a time zone"),
        ('time_zone = "Europe/Berlin"', 'pagerduty = "P1"', r":18: .*exactly one of"),
        ("Mon-Fri 22", "Mon-Fry 22", r":31: .*'Fry' is not a day"),
    ],
)
def test_a_mistake_is_refused_with_its_line_and_a_remedy(tmp_path: Path, old: str, new: str, says: str) -> None:
    with pytest.raises(RoutingError, match=rf"notify\.toml{says}"):
        on_call_of(tmp_path, (WEEKLY + NIGHTS).replace(old, new, 1))


PEOPLE = {name: NotifiedPerson(notify=("json://127.0.0.1:9",)) for name in "abcdefg"}
ZONES = st.sampled_from(["UTC", "Europe/Berlin", "America/Santiago", "Australia/Lord_Howe", "Pacific/Kiritimati"])
MOMENTS = st.datetimes(datetime(2026, 1, 1), datetime(2027, 1, 1), timezones=st.just(UTC))  # noqa: DTZ001
HOURS = st.sampled_from(["Mon-Fri 09:00-17:00", "Sat,Sun 20:00-06:00", "Fri 18:00-Mon 09:00"])
LAYERS = st.builds(
    Layer,
    people=st.lists(st.sampled_from("abcd"), min_size=1, max_size=4),
    rotation=st.sampled_from(["daily", "weekly"]),
    every=st.integers(1, 3),
    start=st.dates(date(2025, 1, 1), date(2026, 6, 1)),
    end=st.none() | st.dates(date(2026, 6, 2), date(2027, 1, 1)),
    handover=st.builds(time, st.integers(0, 23), st.sampled_from([0, 30])),
    time_zone=ZONES,
    hours=st.none() | st.builds("{} {}".format, HOURS, ZONES),
)


def counted(layers: list[Layer], moment: datetime) -> tuple[str, ...]:
    """Who is on call, found by counting the days on which the handover time has passed."""
    for layer in reversed(layers):
        zone = ZoneInfo(layer.time_zone or "")
        day = moment.date() + timedelta(days=2)
        while datetime.combine(day, layer.handover, zone).timestamp() > moment.timestamp():
            day -= timedelta(days=1)
        if layer.start <= day < (layer.end or date.max) and (not layer.hours or moment in layer.hours[0]):
            return layer.people[(day - layer.start).days // layer.turn_days % len(layer.people)]
    return ()


@settings(derandomize=True, max_examples=100, deadline=None)
@given(st.lists(LAYERS, min_size=1, max_size=3), MOMENTS)
def test_the_person_on_call_matches_a_count_of_days_until_the_next_change(layers: list[Layer], at: datetime) -> None:
    on_call = OnCall({"shop": Schedule(layers=tuple(layers))}, PEOPLE, Path())
    people, change = on_call.people_of("shop", at), on_call.next_change("shop", at)
    assert people == counted(layers, at)
    last = (change or at + timedelta(days=365)) - timedelta(microseconds=1)
    assert {counted(layers, at + (last - at) * step / 20) for step in range(21)} == {people}
    assert change is None or on_call.people_of("shop", change) == counted(layers, change) != people


@settings(derandomize=True, max_examples=25, deadline=None)
@given(ZONES, st.sampled_from(["00:00", "00:30", "02:00", "02:30", "23:30"]))
def test_day_and_night_layers_leave_no_gap_in_a_year(zone: str, change: str) -> None:
    layers = tuple(
        Layer.model_validate({"people": who, "start": "2025-01-01", "hours": f"Mon-Sun {hours} {zone}"})
        for who, hours in (("a", f"{change}-14:00"), ("b", f"14:00-{change}"))
    )
    on_call = OnCall({"shop": Schedule(layers=layers, time_zone=zone)}, PEOPLE, Path())
    turns = list(on_call.turns("shop", utc("2026-01-01"), utc("2027-01-01")))
    assert len(turns) >= 2 * 365
    assert all(turn.people for turn in turns)


def daily(*layers: dict[str, object]) -> OnCall:
    """A schedule whose layers default to a daily rotation of seven people on working days, from Monday 1 June 2026."""
    usual = {"people": list("abcdefg"), "rotation": "daily", "start": "2026-06-01", "hours": "Mon-Fri 09:00-17:00 UTC"}
    schedule = {"time_zone": "UTC", "warn_of_gaps": False, "layers": [usual | layer for layer in layers]}
    return OnCall({"shop": Schedule.model_validate(schedule)}, PEOPLE, Path())


WEEKEND = {"hours": "Sat,Sun 09:00-17:00 UTC"}


@pytest.mark.parametrize(
    ("layers", "fortnight"),
    [
        ([{}], "abcde--fgabc--"),
        ([{"count_days": "all"}], "abcde--abcde--"),
        ([{"people": list("abc")}], "abcab--bcabc--"),
        ([{"people": list("abc"), "count_days": "covered"}], "abcab--cabca--"),
        ([{"count_days": "covered", "every": 3}], "aaabb--bcccd--"),
        ([{"count_days": "covered", "rotation": "weekly"}], "aaaaa--bbbbb--"),
        ([{"hours": "Mon-Fri 08:00-18:00 UTC"}], "abcde--fgabc--"),
        ([{"hours": "Sat 09:00-Mon 09:00 UTC"}], "-----ab-----cd"),
        ([{}, WEEKEND], "abcdefgabcdefg"),
    ],
)
def test_covered_days_are_counted_if_asked_or_if_somebody_would_have_no_shift(layers: list, fortnight: str) -> None:
    on_call = daily(*layers)
    noons = (utc("2026-06-01 12:00") + timedelta(days=day) for day in range(14))
    assert "".join("".join(on_call.people_of("shop", noon)) or "-" for noon in noons) == fortnight


@settings(derandomize=True, max_examples=25, deadline=None)
@given(ZONES, ZONES, st.sampled_from(["10:00-18:00", "22:00-06:00"]), st.integers(0, 6), st.integers(2, 400))
def test_covered_days_give_everybody_shifts_whenever_the_lookup_begins(
    zone: str, hours_zone: str, hours: str, weekday: int, days: int
) -> None:
    start = date(2026, 6, 1) + timedelta(weekday)
    on_call = daily(
        {"count_days": "covered", "start": start, "time_zone": zone, "hours": f"Mon-Fri {hours} {hours_zone}"}
    )
    begin = utc("2026-06-08") + timedelta(days)
    end = begin + timedelta(weeks=2)
    late = on_call.turns("shop", begin, end)[1:]
    assert {person for turn in late for person in turn.people} == set(PEOPLE)
    assert on_call.turns("shop", utc("2026-05-01"), end)[-len(late) :] == late


@pytest.mark.parametrize(
    ("layers", "says"),
    [
        ([{"count_days": "all"}], "Layer 1 never puts f and g on call, .* Set count_days = 'covered'"),
        (
            [{"hours": None}, WEEKEND | {"people": "a", "hours": "Sat 09:00-Mon 09:00 UTC"}],
            ".* f and g .* later layers.*",
        ),
        ([WEEKEND | {"people": "a"}, {"people": "b", "hours": None}], "Layer 1 never puts a on call, .* order .*"),
        ([{}], ""),
        ([{"rotation": "weekly", "every": 8}], ""),
        ([{"count_days": "all", "end": "2026-06-20"}], ""),
        ([{"people": "a"}, {"people": "b", "end": "2029-01-01"}], ""),
        ([{"people": "a"}, {"people": "b", "start": "2026-08-01"}], ""),
    ],
)
def test_a_person_who_never_has_a_shift_is_reported(layers: list, says: str) -> None:
    problems = daily(*layers).problems("shop", utc("2026-07-01"))
    assert len(problems) == bool(says)
    assert re.match(says, "".join(problems))
