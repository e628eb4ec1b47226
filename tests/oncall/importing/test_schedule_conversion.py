"""Imported schedules put the same people on call as a minute-by-minute reading of the old tool's rules."""

import tomllib
from datetime import UTC, datetime, timedelta
from pathlib import Path
from zoneinfo import ZoneInfo

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from incident_commander.oncall.duty.roster import OnCall
from incident_commander.oncall.importing import model
from incident_commander.oncall.importing.comparison import compare_schedule
from incident_commander.oncall.importing.conversion.schedules import convert_schedule, is_imported
from incident_commander.oncall.importing.conversion.schedules_readings import (
    choose_rotation_readings,
    list_rotation_shifts,
)
from incident_commander.oncall.routes.documents import build_routes_document, format_routes_toml, parse_routes_document

pytestmark = pytest.mark.usefixtures("long_computation")

NOW = datetime(2027, 3, 8, tzinfo=UTC)
HOUR, DAY, WEEK = timedelta(hours=1), timedelta(days=1), timedelta(weeks=1)
PEOPLE = {"A": "ana", "B": "ben", "C": "cleo", "D": "dev"}
ZONES = ("UTC", "Europe/Berlin", "America/New_York", "Australia/Sydney", "Asia/Kolkata")


def rotation(*turns, **changes):
    usual = {"name": "Main", "turn_length": WEEK, "first_turn_at": NOW, "time_zone": "UTC"}
    return model.ImportedRotation(turns=tuple(map(tuple, turns)), **usual | changes)


def schedule(*rotations, **changes):
    return model.ImportedSchedule(id="S", name="Shop", time_zone="Europe/Berlin", rotations=rotations, **changes)


def routes_with(document):
    people = {name: {"notify": f"ntfys://ntfy.example.com/{name}"} for name in PEOPLE.values()}
    return parse_routes_document({"people": people, "schedules": {"shop": document}, "routes": [{"notify": "shop"}]})


def on_call_of(converted):
    routes = parse_routes_document(
        tomllib.loads(format_routes_toml(build_routes_document(routes_with(converted.document))))
    )
    on_call = OnCall(routes.schedules, routes.people, Path())
    on_call.set_overrides(converted.overrides)
    return on_call


def in_window(window, moment):
    local = moment.astimezone(ZoneInfo(window.time_zone))
    minute = local.weekday() * 1440 + local.hour * 60 + local.minute
    return (minute - window.start_minute) % (7 * 1440) < window.end_minute - window.start_minute


def turn_at(each, moment):
    if not (each.starts_at or each.first_turn_at) <= moment < (each.ends_at or moment + HOUR):
        return None
    if each.windows and not any(in_window(window, moment) for window in each.windows):
        return None
    zone = ZoneInfo(each.time_zone)
    elapsed = moment.astimezone(zone) - each.first_turn_at.astimezone(zone)  # on the local clock
    return set(each.turns[elapsed // each.turn_length % len(each.turns)])


def expected_at(old, moment):
    places = [(each, people) for each in old.rotations if (people := turn_at(each, moment)) is not None]
    places = places or [(rotation(name="none"), set())]
    for override in (each for each in old.overrides if each.starts_at <= moment < each.ends_at):
        for each, people in places:
            if (not override.rotations or each.name in override.rotations) and override.replaces in (None, *people):
                people -= {override.replaces} if override.replaces else set(people)
                people |= set(override.people)
    known = [(each.level, PEOPLE[person]) for each, people in places for person in people if person in PEOPLE]
    return {name for level, name in known if level == max(known)[0]}


def is_near_clock_change(moment):
    zones = map(ZoneInfo, ZONES)
    return any((moment - HOUR).astimezone(z).utcoffset() != (moment + HOUR).astimezone(z).utcoffset() for z in zones)


moments = st.integers(-30 * 48, 35 * 48).map(lambda halves: NOW + halves * HOUR / 2)
settled_moments = moments.filter(lambda moment: not is_near_clock_change(moment))
groups = st.lists(st.sampled_from("ABCDX"), max_size=2, unique=True).map(tuple)
windows = st.builds(
    lambda start, length, zone: model.WeeklyWindow(
        start_minute=start * 30, end_minute=(start + length) * 30, time_zone=zone
    ),
    st.integers(0, 335),
    st.integers(1, 336) | st.just(48),
    st.sampled_from(ZONES),
)
rotations = st.builds(
    model.ImportedRotation,
    name=st.sampled_from(("one", "two")),
    level=st.integers(0, 2),
    turns=st.lists(groups, min_size=1, max_size=4).filter(any).map(tuple),
    turn_length=st.sampled_from((1, 5, 12, 24, 36, 72, 168, 336)).map(HOUR.__mul__),
    first_turn_at=settled_moments,
    starts_at=st.none() | moments,
    ends_at=st.none() | moments,
    time_zone=st.sampled_from(ZONES),
    windows=st.lists(windows, max_size=3).map(tuple),
    skips_uncovered_days=st.just(False),
)
overrides = st.builds(
    lambda start, hours, **rest: model.ImportedOverride(starts_at=start, ends_at=start + hours * HOUR, **rest),
    moments,
    st.integers(1, 400),
    people=groups,
    replaces=st.none() | st.sampled_from("ABX"),
    rotations=st.sampled_from(((), (), ("one",))),
)


@settings(deadline=None, max_examples=60)
@given(st.lists(rotations, min_size=1, max_size=4), st.lists(overrides, max_size=3))
def test_the_same_people_are_on_call_unless_an_override_is_reported(some_rotations, some_overrides):
    old = schedule(*some_rotations, overrides=tuple(some_overrides))
    converted = convert_schedule(old, "shop", PEOPLE, NOW)
    if converted.document is None:
        assert converted.findings
        return
    is_reported = any(each.problem.startswith("The override") for each in converted.findings)
    on_call = on_call_of(converted)
    for moment in (NOW + step * 2.5 * HOUR for step in range(340)):  # the clocks change in all three regions
        is_overridden = any(each.starts_at <= moment < each.ends_at for each in old.overrides)
        if not is_near_clock_change(moment) and not (is_reported and is_overridden):
            assert set(on_call.people_of("shop", moment)) == expected_at(old, moment), moment


def weekdays(start_hour, end_hour):
    days = range(0, 5 * 1440, 1440)
    return tuple(
        model.WeeklyWindow(start_minute=day + start_hour * 60, end_minute=day + end_hour * 60, time_zone="UTC")
        for day in days
    )


def test_a_rotation_of_working_days_stays_readable_and_skips_weekends():
    first = NOW + 2 * WEEK + 9 * HOUR
    days = {"turn_length": DAY, "windows": weekdays(9, 17), "skips_uncovered_days": True}
    old = schedule(rotation("A", "B", "C", first_turn_at=first, starts_at=NOW - WEEK, **days))
    converted = convert_schedule(old, "shop", PEOPLE, NOW)

    assert converted.document["layers"][0]["hours"] == ["Mon-Fri 09:00-17:00 UTC"]
    assert converted.document["warn_of_gaps"] is False
    on_call = on_call_of(converted)
    people = [on_call.people_of("shop", first + day * DAY) for day in (-3, 0, 4, 5, 7)]
    assert people == [("cleo",), ("ana",), ("ben",), (), ("cleo",)]


def test_a_deleted_user_is_reported_and_their_gap_is_warned_of():
    converted = convert_schedule(schedule(rotation("A", "X")), "shop", PEOPLE, NOW)

    assert converted.document["layers"][0]["people"] == ["ana", []]
    assert "warn_of_gaps" not in converted.document
    assert "leaves 6 gaps in the next 90 days" in converted.findings[0].problem
    assert converted.findings[0].affects_paging


def test_a_deleted_user_does_not_affect_paging_if_a_lower_layer_covers_their_turns():
    converted = convert_schedule(schedule(rotation("B"), rotation("A", "X", level=1)), "shop", PEOPLE, NOW)

    assert [each.affects_paging for each in converted.findings] == [False]


def final_shifts_of(truth, days):
    covers = list_rotation_shifts(truth, NOW, NOW + days * DAY)
    return tuple(model.ImportedShift(person=each.people[0], starts_at=each.start, ends_at=each.end) for each in covers)


@pytest.mark.parametrize(
    ("turn_length", "truth"),
    [(4 * HOUR, {}), (4 * HOUR, {"time_zone": "UTC"}), (DAY, {}), (DAY, {"skips_uncovered_days": True})],
)
def test_the_final_schedule_decides_how_a_restricted_rotation_counts_its_turns(turn_length, truth):
    stated = rotation("A", "B", "C", turn_length=turn_length, windows=weekdays(8, 20), time_zone="Europe/Berlin")
    final = final_shifts_of(stated.updated(truth), 240)

    assert choose_rotation_readings([stated], final, NOW) == [stated.updated(truth)]


@pytest.mark.parametrize(("days", "is_reported"), [(3, True), (240, False)])
def test_hourly_turns_are_reported_if_no_clock_change_was_compared(days, is_reported):
    stated = rotation("A", "B", turn_length=12 * HOUR, time_zone="Europe/Berlin", first_turn_at=NOW)
    converted = convert_schedule(schedule(stated, final_shifts=final_shifts_of(stated, days)), "shop", PEOPLE, NOW)

    assert any("clocks change" in each.problem for each in converted.findings) == is_reported


def test_overrides_keep_their_ids_in_a_later_import():
    old = schedule(rotation("A"), overrides=(model.ImportedOverride(people=("B",), starts_at=NOW, ends_at=NOW + WEEK),))
    first, second = (convert_schedule(old, "shop", PEOPLE, now).overrides for now in (NOW, NOW + DAY))

    assert first == second
    assert [is_imported(each) for each in first] == [True]


def compared(old):
    converted = convert_schedule(old, "shop", PEOPLE, NOW)
    routes = routes_with(converted.document)
    return compare_schedule(old, "shop", PEOPLE, routes, converted.overrides, NOW, NOW + 3 * WEEK)


def shift(person, first_day, last_day, name=""):
    return model.ImportedShift(person=person, name=name, starts_at=NOW + first_day * DAY, ends_at=NOW + last_day * DAY)


def test_the_comparison_counts_shifts_and_explains_a_deleted_user():
    final = (shift("A", -2, 3), shift("A", 3, 7), shift("X", 7, 14, "Xavier"), shift("B", 14, 30))
    result = compared(schedule(rotation("A", "X", "B"), final_shifts=final))

    assert (result.shifts, result.identical, bool(result.differences)) == (3, 2, True)
    [difference] = result.differences
    assert (difference.starts_at, difference.there, difference.here) == (NOW + WEEK, ("Xavier (not imported)",), ())
    assert "deleted" in difference.cause


def test_a_shift_that_exists_only_here_is_a_difference():
    result = compared(schedule(rotation("A"), final_shifts=(shift("A", 0, 20),)))

    assert (result.shifts, result.identical) == (2, 1)
    assert [(each.there, each.here) for each in result.differences] == [((), ("ana",))]


def test_what_was_not_compared_is_not_identical():
    for old in (schedule(rotation("A")), schedule(ical="https://calendar.example.com/a.ics", final_shifts=())):
        result = compared(old)
        assert result.not_compared
        assert result.identical == 0
