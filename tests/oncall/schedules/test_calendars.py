"""Calendars as Google, Outlook, PagerDuty, Opsgenie and Grafana OnCall write them, and as people fill them in."""

from datetime import timedelta

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from incident_commander.oncall.schedules.ical_events import read_calendar_shifts
from incident_commander.oncall.schedules.ical_text import split_calendar
from incident_commander.oncall.schedules.matching import match_shifts_to_people
from incident_commander.oncall.schedules.shifts import CalendarUnreadable
from incident_commander.oncall.schedules.turns import compute_turns

from .teams import ALWAYS, event, ics, utc

PEOPLE = {"ana": ("Ana Lopez", "ana@shop.example"), "ben": ("Ben Okafor", "ben@shop.example"), "cleo": ("Cléo Marsh",)}
PEOPLE |= {"dev": (), "silva": ("Ana Silva",)}
NOW = "2026-07-15 12:00"


def read(calendar: str | bytes, at: str = NOW, zone: str | None = None) -> tuple[str, str]:
    """Who is on call, and the problems."""
    now, raw = utc(at), calendar if isinstance(calendar, bytes) else calendar.encode()
    reading = read_calendar_shifts(split_calendar(raw, None, "host"), zone, now)
    found = match_shifts_to_people(reading.shifts, PEOPLE, "shop")
    turn = compute_turns(found.covers, now, now + timedelta(seconds=1), tuple(PEOPLE))[0]
    return " ".join(turn.people), " ".join((*reading.problems, *found.problems(now)))


@pytest.mark.parametrize(
    ("title", "people"),
    [
        ("ben", "ben"),
        ("On call: ana", "ana"),
        ("ANA ON CALL", "ana"),
        ("Ana Primary", "ana"),
        ("Shop Ben", "ben"),
        ("Ana's week.", "ana"),
        ("ana handles the pager", "ana"),
        ("Primary on-call for Ana", "ana"),
        ("Cover for Ana", ""),
        ("ana+ben", "ana ben"),
        ("@ben", "ben"),
        ("Ana\\, Ben", "ana ben"),
        ("Ana Lopez / Ben", "ana ben"),
        ("Primary: Ana - Secondary: Ben", "ana ben"),
        ("Okafor\\, Ben", "ben"),
        ("Ben O.", "ben"),
        ("Ana M. Lopez", "ana"),
        ("Cleo  Marsh", "cleo"),
        ("Ana Silva", "silva"),
        ("Dev Patel", "dev"),
        ("Ana covering for Ben", "ana"),
        ("Ben Okafor (covered by Ana)", "ana"),
        ("Ana (Ben is on vacation)", "ana"),
        ("Ben -> Ana", "ana"),
        ("Ben - OOO", ""),
        ("Canceled: Ben", ""),
        ("On Call - Ana Lopez - Ben's team", "ana"),
        ("On Call - Payments - Ana", "ana"),
        ("Ben Okafor (user) is on call for schedule: Ana team.", "ben"),
        ("Weekdays - ben@shop.example", "ben"),
    ],
)
def test_a_title_names_people(title: str, people: str) -> None:
    assert read(ics(event(title))) == (people, "")


@pytest.mark.parametrize(
    "title",
    [
        "Ben Adler", "ben adler on call", "BEN ADLER", "Adler\\, Ben", "Ben A.", "Ben van Dyke", "Mary Ana",
        "Ana Lopez-Ruiz",
        "ben.adler", "ben.adler@shop.example", "ben@shop.example.org", "Benjamin", "On call: Ben Adler (primary)",
    ],
)  # fmt: skip
def test_a_namesake_is_not_paged_and_is_reported(title: str) -> None:
    people, problems = read(ics(event(title)))
    assert people == ""
    assert f"{title.replace(chr(92), '')!r} is not in the routes file" in problems


def test_a_namesake_is_reported_also_next_to_a_known_person() -> None:
    people, problems = read(ics(event("Ben Adler / Ana")))
    assert (people, "'Ben Adler / Ana' is not in the routes file" in problems) == ("ana", True)


def test_in_an_export_a_longer_name_is_another_person() -> None:
    assert read(ics(event("On Call - Ana Lopez Ruiz - Shop")))[0] == ""


def test_a_word_next_to_several_people_is_no_surname() -> None:
    later = event("Ben Payments", "DTSTART:20260720T000000Z", "DURATION:P7D")
    assert read(ics(event("Ana Payments"), later)) == ("ana", "")


def test_another_event_during_a_shift_is_no_problem() -> None:
    assert read(ics(event("ana"), event("Team lunch", "DTSTART:20260715T113000Z", "DURATION:PT1H"))) == ("ana", "")


ANA, BEN = "mailto:ana@shop.example", "MAILTO:Ben@shop.example"


@pytest.mark.parametrize(
    ("title", "lines", "people"),
    [
        ("On call", [f"ATTENDEE:{ANA}", f"ATTENDEE;PARTSTAT=NEEDS-ACTION:{BEN}"], "ana ben"),
        ("On call", [f"ATTENDEE:{ANA}", f"ATTENDEE;PARTSTAT=DECLINED:{BEN}"], "ana"),
        ("On call", [f"ATTENDEE:{ANA}", f"ATTENDEE;ROLE=OPT-PARTICIPANT:{BEN}"], "ana"),
        ("On call", [f"ORGANIZER:{BEN}", f"ATTENDEE:{ANA}", f"ATTENDEE:{BEN}"], "ana"),
        ("On call", [f"ORGANIZER:{BEN}", f"ATTENDEE:{BEN}"], "ben"),
        ("On call", ['ATTENDEE;CN="Marsh, Cleo":mailto:cm@shop.example'], "cleo"),
        ("On call", ["ATTENDEE;CN=Ben:mailto:ben.adler@shop.example"], ""),
        ("Ana", [f"ATTENDEE:{ANA}", f"ATTENDEE:{BEN}"], "ana"),
        ("Ben", [f"ATTENDEE:{ANA}", f"ATTENDEE;PARTSTAT=DELEGATED:{BEN}"], "ana"),
        ("Ben", [f"ATTENDEE;PARTSTAT=DECLINED:{BEN}"], ""),
        ("Ben", ["ATTENDEE;CN=Ben Adler:mailto:badler@shop.example"], ""),
        ("On Call - Benjamin O - Shop", ["ATTENDEE:ben@shop.example"], "ben"),
        ("Shift", ["BEGIN:VALARM", f"ATTENDEE:{BEN}", "END:VALARM", f"ATTENDEE:{ANA}"], "ana"),
    ],
)
def test_attendees_are_on_call_if_the_title_names_nobody(title: str, lines: list[str], people: str) -> None:
    assert read(ics(event(title, *ALWAYS, *lines)))[0] == people


@pytest.mark.parametrize(
    ("events", "people"),
    [
        ([event("[L1] ben"), event("[L2] ana")], "ana"),
        ([event("[L10] ben"), event("[L9] ana"), event("[L10] cleo")], "ben cleo"),
        ([event("ben"), event("[L1] ana@shop.example")], "ana"),
        ([event("[L2] ben"), event("Override: ana")], "ana"),
        ([event("Ana / Ben"), event("Override: Cleo covering for Ana")], "ben cleo"),
        ([event("Ana / Ben"), event("Override: Cleo for Ana"), event("Override: Dev for Ben")], "cleo dev"),
        ([event("Ana / Ben"), event("Override: Cleo")], "cleo"),
        ([event("Ben"), event("Override: Cleo covering for Ana")], "cleo"),
        ([event("[L2] ben"), event("ana", *ALWAYS, "PRIORITY:1")], "ana"),
        ([event("[L1] ben"), event("[L2] ana", *ALWAYS, "STATUS:CANCELLED")], "ben"),
    ],
)
def test_the_highest_layer_is_on_call(events: list[str], people: str) -> None:
    assert read(ics("PRODID:-//Grafana Labs//Grafana On-Call//", *events)) == (people, "")


def test_a_stranger_in_a_higher_layer_is_reported_and_hides_nobody() -> None:
    people, problems = read(ics(event("[L1] ben"), event("[L2] zoe")))
    assert (people, "'zoe' is not in the routes file" in problems) == ("ben", True)


DAILY = ("UID:a", "DTSTART;TZID=Europe/Berlin:20260101T090000", "DURATION:PT8H", "RRULE:FREQ=DAILY")
TODAY = ("UID:a", "RECURRENCE-ID;TZID=Europe/Berlin:20260715T090000")
TOMORROW = ("DTSTART:20260716T000000Z", "DURATION:P1D")
MORNING = ("DTSTART:20260715T070000Z", "DTEND:20260715T150000Z")


@pytest.mark.parametrize(
    ("events", "today", "tomorrow"),
    [
        ([event("ana", *DAILY, "STATUS:cancelled"), event("ben", *TODAY, *MORNING)], "", ""),
        ([event("ana", *DAILY), event("ana", *TODAY, *MORNING, "STATUS:CANCELLED")], "", "ana"),
        ([event("ana", *DAILY), event("", *TODAY, "STATUS:CANCELLED")], "", "ana"),
        ([event("ana", *DAILY, "EXDATE:20260715T090000")], "", "ana"),
        ([event("ana", *DAILY, "SEQUENCE:3"), event("ben", *TODAY, *MORNING)], "ben", "ana"),
        ([event("ana", *DAILY), event("ben", *DAILY, "SEQUENCE:1")], "ben", "ben"),
        ([event("ana", "UID:a", *MORNING), event("ben", "UID:a", *TOMORROW)], "ana", "ben"),
    ],
)  # fmt: skip
def test_cancelled_and_changed_shifts_are_followed(events: list[str], today: str, tomorrow: str) -> None:
    assert (read(ics(*events)), read(ics(*events), "2026-07-16 12:00")) == ((today, ""), (tomorrow, ""))


def own_zone(name: str, winter: str, summer: str) -> str:
    return (
        f"BEGIN:VTIMEZONE\nTZID:{name}\nBEGIN:STANDARD\nDTSTART:16010101T030000\nTZOFFSETFROM:{summer}\n"
        f"TZOFFSETTO:{winter}\nRRULE:FREQ=YEARLY;BYDAY=-1SU;BYMONTH=10\nEND:STANDARD\nBEGIN:DAYLIGHT\n"
        f"DTSTART:16010101T020000\nTZOFFSETFROM:{winter}\nTZOFFSETTO:{summer}\n"
        "RRULE:FREQ=YEARLY;BYDAY=-1SU;BYMONTH=3\nEND:DAYLIGHT\nEND:VTIMEZONE"
    )


DAY, NINE = "DTSTART;VALUE=DATE:20260107", "DTSTART{}:20260107T090000"
CUSTOM = NINE.format(";TZID=Customized Time Zone")


@pytest.mark.parametrize(
    ("head", "start", "zone", "begins", "says"),
    [
        ("X-WR-TIMEZONE:America/Los_Angeles", DAY, None, "07:00", ""),
        ("X-WR-TIMEZONE:Pacific Standard Time", DAY, None, "07:00", ""),
        ("X-WR-TIMEZONE:UTC", DAY, "America/New_York", "04:00", ""),
        (own_zone("Ours", "-0300", "-0200"), DAY, None, "02:00", ""),
        ("X-WR-TIMEZONE:Asia/Tokyo", NINE.format(""), None, "00:00", ""),
        ("", NINE.format(";TZID=W. Europe Standard Time"), None, "07:00", ""),
        ("", NINE.format(";TZID=europe/berlin"), None, "07:00", ""),
        ("", NINE.format(";TZID=/mozilla.org/20050126_1/Europe/Berlin"), None, "07:00", ""),
        ("", NINE.format(';TZID="GMT+03:00"'), None, "06:00", ""),
        (own_zone("Customized Time Zone", "+0100", "+0200"), CUSTOM, None, "07:00", ""),
        (own_zone("Customized Time Zone", "+0400", "+0500"), CUSTOM, None, "04:00", ""),
        (own_zone("(UTC+1:00) A\\, B", "+0100", "+0200"), NINE.format(';TZID="(UTC+1:00) A, B"'), None, "07:00", ""),
        ("", CUSTOM, "Europe/Berlin", "07:00", ""),
        ("", CUSTOM, None, "09:00", "The time zone 'Customized Time Zone' is unknown"),
        ("BEGIN:VTIMEZONE\nTZID:Customized Time Zone\nEND:VTIMEZONE", CUSTOM, None, "09:00", "is unknown"),
        ("X-WR-TIMEZONE:Mars/Olympus", DAY, None, "00:00", "The time zone 'Mars/Olympus' is unknown"),
        ("", DAY, None, "00:00", "without a time zone"),
        ("", NINE.format(""), None, "09:00", "without a time zone"),
    ],
)  # fmt: skip
def test_a_shift_begins_in_its_zone(head: str, start: str, zone: str | None, begins: str, says: str) -> None:
    calendar = ics(head, event("ana", start, "DURATION:P1D", "RRULE:FREQ=WEEKLY"))
    people, problems = read(calendar, f"2026-07-15 {begins}", zone)
    before = utc(f"2026-07-15 {begins}") - timedelta(minutes=1)
    assert (read(calendar, f"{before:%F %R}", zone)[0], people) == ("", "ana")
    assert says in problems if says else not problems


@pytest.mark.parametrize(
    ("lines", "why"),
    [
        (["UID:x"], "it has no start date"),
        (["DTSTART:tomorrow"], "its DTSTART is invalid"),
        (["DTSTART:20260715T000000Z", "DTEND:20260714T000000Z"], "its end time is missing or is not after"),
        (["DTSTART:20260715T000000Z"], "its end time is missing or is not after"),
        ([*ALWAYS, "RRULE:FREQ=SOMETIMES"], "is invalid"),
        ([*ALWAYS, "RRULE:FREQ=HOURLY;BYSETPOS=5"], "BYSETPOS is not supported"),
        ([*ALWAYS, "RRULE:FREQ=SECONDLY"], "it repeats more often"),
        ([*ALWAYS, "RRULE:FREQ=DAILY;INTERVAL=0"], "it repeats more often"),
    ],
)
def test_a_bad_event_is_named_and_skipped(lines: list[str], why: str) -> None:
    people, problems = read(ics(event("Draft for ben", *lines), event("ana")))
    assert people == "ana"
    assert problems.startswith("The event 'Draft for ben' is skipped because")
    assert why in problems


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "cp1252"])
def test_common_encodings_are_read(encoding: str) -> None:
    assert read(ics(event("Cléo Mar\r\n sh")).encode(encoding)) == ("cleo", "")


def test_a_line_may_be_folded_within_a_character() -> None:
    assert read(ics(event("Cléo Marsh")).encode().replace(b"\xc3", b"\xc3\r\n ")) == ("cleo", "")


@pytest.mark.parametrize(
    ("body", "says"),
    [
        ("\n<!DOCTYPE html><title>Sign in</title>", "a web page, such as a sign-in page"),
        ('{"detail": "Invalid token"}', "is not a calendar"),
        ("", "is not a calendar"),
        (ics(event("ana"))[:-30], "is cut off"),
        (ics(event("ana", "UID:x")), "no shift that can be read"),
    ],
)
def test_what_is_no_usable_calendar_is_refused(body: str, says: str) -> None:
    with pytest.raises(CalendarUnreadable, match=says):
        read(body)


LINES = st.builds(
    "{}{}:{}".format,
    st.sampled_from(["DTSTART", "DTEND", "DURATION", "RRULE", "RDATE", "EXDATE", "RECURRENCE-ID", "ATTENDEE", "UID"]),
    st.sampled_from(["", ";VALUE=DATE", ";VALUE=PERIOD", ";VALUE=TEXT", ";TZID=Asia/Tokyo", ";TZID=", ";CN=a,b", ";x"]),
    st.sampled_from([
        "20260715", "20260715T100000", "20260716T100000Z", "99991231T235959Z", "00010101", "P1D", "-PT1H", "100000",
        "FREQ=WEEKLY;UNTIL=2026", "FREQ=YEARLY", "COUNT=2", "20260715T100000Z/PT1H", "", "é",
    ]),
)  # fmt: skip


@settings(derandomize=True, max_examples=100, deadline=None)
@given(st.lists(LINES, max_size=4), st.booleans())
def test_no_event_spoils_the_others(lines: list[str], with_times: bool) -> None:
    assert read(ics(event("Draft", *lines, *(MORNING if with_times else ["UID:x"])), event("ana")))[0] == "ana"
