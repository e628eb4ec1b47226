"""Absences: who is on call, who is told, and that this holds for any sequence of changes."""

import asyncio
from collections import Counter
from contextlib import suppress
from datetime import UTC, datetime
from random import Random

import pytest

from incident_commander.core.access.rights import Forbidden
from incident_commander.oncall.duty.absences.requests import AbsenceAsked, AlreadyCovered, BadAbsence
from incident_commander.oncall.duty.changes import Unconfirmed
from incident_commander.web.views.card.cover import render_cover_page
from incident_commander.web.views.on_call.absences import build_decided_absence_overview
from tests.core.store.databases import sqlite_home
from tests.oncall.team import PEOPLE, team

from .away import AwayTeam, day, own, rotation, routes

pytestmark = pytest.mark.usefixtures("long_computation")
SHOP = rotation("shop", "ana", "ben", "cy")
"""Ben is the backup in the first week, is on call in the second, and is free in the third."""


@pytest.fixture
async def crew(tmp_path):
    async with team(tmp_path, routes(SHOP), kind=AwayTeam) as made:
        yield made


async def test_a_person_stays_on_call_until_a_colleague_accepts(crew):
    crew.edit(routes(SHOP, rotation("db", "dba")))
    await crew.override("ben", "db", 9, 10)
    absence = await crew.go_away("ben", 5, 12, reason="surgery")
    assert crew.shifts(absence) == [("backup", 5, ""), ("shop", 7, ""), ("db", 9, "")]
    sent = await crew.messages()
    assert "You stay on call for these shifts until somebody accepts" in sent["ben"]
    assert all("Can you cover for ben?" in sent[name] and "/api/cover/" in sent[name] for name in ("ana", "cy", "dba"))
    assert crew.who("shop", 8) == ["ben"]
    await crew.accept("dba", absence, "db")
    assert (await crew.messages()).keys() == {"ben", "dba"}
    await crew.accept("cy", absence)
    assert crew.shifts(absence) == [("backup", 5, "cy"), ("shop", 7, "cy"), ("db", 9, "dba")]
    assert "No more cover is needed" in (await crew.messages())["ana"]
    await crew.wait(8 * 86400)
    assert await crew.fire("down") == ["cy: CRITICAL, needs you"]
    async with crew.database.read() as unit:
        recorded = str(await unit.ledger.of_incident("installation"))
    assert "absence.covered" in recorded
    assert "surgery" not in recorded + str(crew.attempts)
    assert "/api/cover/" not in recorded


async def test_a_named_colleague_is_only_asked_and_others_are_asked_if_they_decline(crew):
    asked = AbsenceAsked(ends_at=day(7), cover="dba")
    absence = (await crew.absences.add(own("ana"), asked)).absence.id
    sent = await crew.messages()
    assert (sent.keys(), crew.who("shop", 1)) == ({"ana", "dba"}, ["ana"])
    assert ("You stay on call" in sent["ana"], "dba has been asked" in sent["ana"]) == (True, True)
    assert sent["dba"].startswith("Can you cover for ana?")

    await crew.absences.withdraw(own("dba"), absence, None, ())
    sent = await crew.messages(days=0.01)
    assert (sent.keys(), crew.who("shop", 1)) == ({"ana", "ben", "cy"}, ["ana"])
    assert sent["ana"].startswith("dba declined to cover for ana")
    assert "ben and cy have been asked" in sent["ana"]
    for colleague in ("ben", "cy"):
        await crew.absences.withdraw(own(colleague), absence, None, ())
        sent = await crew.messages(days=0.01)
        assert (sent.keys(), "You stay on call" in sent["ana"]) == ({"ana"}, True)


async def test_whoever_covers_can_give_the_shifts_back(crew):
    absence = await crew.go_away("ana", 0, 7)
    await crew.accept("cy", absence)
    await crew.messages()
    with pytest.raises(Forbidden):
        await crew.absences.withdraw(own("ben"), absence, "cy")
    with pytest.raises(BadAbsence, match="dba does not cover for ana"):
        await crew.absences.withdraw(own("dba"), absence, None)
    with pytest.raises(Unconfirmed, match=r"ana would be on call for shop .* although they are away"):
        await crew.absences.withdraw(own("cy"), absence, None, ())
    await crew.absences.withdraw(own("cy"), absence, None)
    sent = await crew.messages(days=0.01)
    assert crew.who("shop", 1) == ["ana"]
    assert sent["ana"].startswith("cy no longer covers for ana. You still have uncovered shifts")
    assert ["Can you cover for ana?" in sent[name] for name in ("ben", "cy")] == [True, False]


async def test_the_first_acceptance_wins_with_two_workers(tmp_path):
    home = sqlite_home(tmp_path)
    async with (
        team(tmp_path, routes(SHOP), kind=AwayTeam, home=home) as one,
        team(tmp_path, routes(SHOP), kind=AwayTeam, home=home) as other,
    ):
        absence = await one.go_away("ben", 7, 14)
        results = await asyncio.gather(one.accept("ana", absence), other.accept("cy", absence), return_exceptions=True)
        (winner,) = (each.absence.covers for each in results if not isinstance(each, AlreadyCovered))
        await asyncio.gather(one.overrides.load(), other.overrides.load())
        assert one.who("shop", 8) == other.who("shop", 8) == [each.person for each in winner]


async def test_the_person_is_reminded_once_even_across_a_restart(crew):
    await crew.go_away("ben", 7, 14)
    await crew.messages()
    assert await crew.messages(days=5.9) == {}
    (reminder,) = (await crew.messages(days=0.2)).values()
    assert reminder.startswith("Reminder: nobody has taken your shift yet")
    crew.start()
    assert [await crew.messages(days=0.5) for _ in range(4)] == [{}] * 4


async def test_cancelling_an_absence_that_has_begun_restores_only_the_remaining_shifts(crew):
    absence = await crew.go_away("ana", -3, 7, cover="dba")
    await crew.messages(days=2)
    with pytest.raises(Forbidden):
        await crew.absences.cancel(own("dba"), absence)
    with pytest.raises(Unconfirmed, match="ana would be on call for shop immediately, instead of dba"):
        await crew.absences.cancel(own("ana"), absence, ())
    await crew.absences.cancel(own("ana"), absence)
    assert crew.who("shop", 1, 3) == ["dba", "ana"]
    assert "You are no longer on call for shop from now" in (await crew.messages())["dba"]


async def test_shifts_that_are_gained_later_go_to_the_cover_or_are_asked_for(crew):
    await crew.go_away("ben", 14, 21, cover="dba")
    uncovered = await crew.go_away("cy", 1, 6)
    await crew.messages()
    crew.edit(routes(SHOP, rotation("db", "ben"), rotation("web", "cy", "dba")))
    await crew.override("ben", "shop", 15, 16)
    assert crew.who("db", 13, 15) + crew.who("shop", 15.5) == ["ben", "dba", "dba"]
    assert crew.shifts(uncovered) == [("web", 1, "")]
    sent = await crew.messages()
    assert sent["cy"].startswith("You have an uncovered shift while you are away")
    assert sent["dba"].startswith("Can you cover for cy?")
    await crew.override("cy", "shop", 1, 2)
    await crew.messages()
    await crew.override("cy", "shop", 2, 4)
    assert "shop from Tue 2 Jan 12:00 UTC until Fri 5 Jan 12:00 UTC" in (await crew.messages())["cy"]


async def test_becoming_the_backup_through_another_absence_is_announced(crew):
    absence = await crew.go_away("cy", 1, 6)
    with pytest.raises(Unconfirmed, match=r"cy would be on call for backup .* although they are away"):
        await crew.go_away("ana", 1, 6, confirmed=(), cover="ben")
    await crew.go_away("ana", 1, 6, cover="ben")
    assert crew.shifts(absence) == [("backup", 1, "")]
    assert "You stay on call" in (await crew.messages())["cy"]
    with pytest.raises(BadAbsence, match="ben is already on call during these shifts"):
        await crew.accept("ben", absence)
    with pytest.raises(BadAbsence, match="during the absence of ana"):
        await crew.accept("ana", absence)


async def test_a_colleague_who_accepts_can_go_away_be_overridden_or_be_removed(crew):
    await crew.go_away("ana", 0, 7, cover="dba")
    second = await crew.go_away("dba", 2, 4)
    assert crew.shifts(second) == [("shop", 2, "")]
    await crew.accept("cy", second)
    await crew.override("ben", "shop", 5, 6, replaces="dba")
    assert crew.who("shop", 1, 3, 4, 5) == ["dba", "cy", "dba", "ben"]
    await crew.messages()
    crew.edit(routes(SHOP), PEOPLE.replace("people.dba", "people.dave"))
    assert crew.who("shop", 1, 3) == ["ana", "ana"]
    assert {"ana", "ben", "cy"} <= (await crew.messages()).keys()


async def test_cover_for_a_renamed_schedule_is_asked_for_again(crew):
    crew.edit(routes(SHOP, rotation("db", "dba", "cy")))
    absence = await crew.go_away("dba", 1, 5)
    await crew.accept("cy", absence, "db")
    await crew.messages()
    crew.edit(routes(SHOP, rotation("data", "dba", "cy")))
    assert crew.shifts(absence) == [("data", 1, "")]
    assert (await crew.messages()).keys() == {"dba", "cy"}


async def test_lost_backups_and_routes_that_name_the_person_need_a_confirmation(crew):
    named = '[[routes]]\nservices = "db"\nnotify = "ana"\n[[routes]]'
    crew.edit(routes(rotation("shop", "ana", "ben")).replace("[[routes]]", named))
    with pytest.raises(Unconfirmed, match="Route 1 pages ana directly"):
        await crew.go_away("ana", 1, 5, confirmed=())
    with pytest.raises(Unconfirmed, match="ben would have no backup"):
        await crew.go_away("ana", 1, 5, confirmed=(), cover="ben")
    assert (crew.on_call.away, await crew.messages()) == ((), {})


def test_whole_days_end_at_local_midnight_when_the_clocks_change():
    asked = AbsenceAsked(first_day="2027-03-27", last_day="2027-03-28", time_zone="Europe/Berlin")
    period = asked.period(datetime(2027, 1, 1, tzinfo=UTC))
    assert period == (datetime(2027, 3, 26, 23, tzinfo=UTC), datetime(2027, 3, 28, 22, tzinfo=UTC))


NAMES = ["ana", "ben", "cy", "dba"]
DAYS = [number + 0.5 for number in range(20)]


async def random_change(crew, random):
    person, other = random.sample(NAMES, 2)
    first = random.randrange(16)
    last, schedule = first + random.randint(1, 4), random.choice(("shop", "db", "backup"))
    current = [each for each in crew.on_call.away if each.ends_at > crew.now]
    kind = random.choice(
        ("ask", "name", "override", "edit", *(("accept", "accept", "withdraw", "cancel") if current else ()))
    )
    match kind:
        case "ask" | "name":
            await crew.go_away(person, first, last, cover=other if kind == "name" else None)
        case "override":
            await crew.override(person, schedule, first, last, random.choice((None, other)))
        case "edit":
            shop, db = (random.sample(NAMES, random.randint(2, 4)) for _ in range(2))
            crew.edit(routes(rotation("shop", *shop, turns="daily"), rotation("db", *db)))
        case "accept":
            await crew.accept(person, random.choice(current).id, random.choice((None, schedule)))
        case "withdraw":
            await crew.absences.withdraw(own(person), random.choice(current).id, None)
        case "cancel":
            absence = random.choice(current)
            await crew.absences.cancel(own(absence.person), absence.id)
    return kind


def check_moment(crew, at):
    away = {each.person: each for each in crew.on_call.away if each.starts_at <= at < each.ends_at}
    on_call = {name: crew.on_call.people_of(name, at) for name in ("shop", "db", "backup")}
    assert len(on_call["shop"]) == len(on_call["db"]) == 1
    assert on_call["shop"] != on_call["backup"]
    for schedule, people in on_call.items():
        for absence in (away[each] for each in people if each in away):
            assert any(each.schedule == schedule and each.start <= at < each.end for each in absence.announced)
            covers = {each.person for each in absence.covers if each.schedule in (None, schedule)}
            assert covers <= {*away, *(on_call["shop"] if schedule == "backup" else ())}


@pytest.mark.parametrize("seed", [1, 2, *(pytest.param(each, marks=pytest.mark.full) for each in range(3, 12))])
async def test_no_sequence_of_changes_leaves_a_gap_or_pages_an_absent_person_unannounced(crew, seed):
    """An absent person is on call only if they were told, and if none of those who cover for them is available."""
    random, made = Random(seed), Counter()
    crew.edit(routes(SHOP, rotation("db", "dba", "cy")))
    for _ in range(70):
        with suppress(BadAbsence, AlreadyCovered, Forbidden):
            made[await random_change(crew, random)] += 1
        await crew.messages(days=0.001)
        await crew.overrides.load()
        for number in DAYS:
            check_moment(crew, day(number))
    assert made.keys() >= {"ask", "name", "override", "edit", "cancel"}, made


async def test_each_person_reads_what_has_changed_for_them(crew):
    absence = await crew.go_away("ana", 0, 7)
    await crew.messages()
    decision = await crew.accept("ben", absence)
    subjects = {name: text.partition("\n")[0] for name, text in (await crew.messages(days=0.01)).items()}
    assert subjects["ana"].startswith("ben covers for ana in shop")
    assert subjects["ben"].startswith("You gain shifts in shop and lose shifts in backup, because ana is away")
    assert subjects["cy"].startswith("You are on call for backup from now until Mon 8 Jan 12:00 UTC, because ana is")
    assert "You are covering for ana in shop." in render_cover_page(
        build_decided_absence_overview(decision, own("ben")), "ben"
    )


async def test_the_card_does_not_say_that_the_next_backup_has_agreed_to_cover(crew):
    decision = await crew.accept("cy", await crew.go_away("ana", 0, 21))
    card = render_cover_page(build_decided_absence_overview(decision, own("ben")), "ben")
    assert ("You are covering" in card, "you are on call for backup as listed" in card) == (False, True)
