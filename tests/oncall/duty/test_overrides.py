"""Overrides: through the API, in other workers, in `doctor` and in the ledger."""

import asyncio
from datetime import timedelta
from pathlib import Path

import httpx
import pytest

from incident_commander.core.base import get_utc_now
from incident_commander.incidents.event_text import describe_ledger_event
from incident_commander.oncall.duty import stored_overrides
from incident_commander.oncall.duty.overrides import load_overrides
from incident_commander.server.cli.checks.notifications import check_notifications
from tests.core.access.team import Team, team_in
from tests.oncall.schedules.teams import on_call_of, routes_file
from tests.web.api.served import assert_refused

from .conftest import PAIR, ROTATION

PATH = "/api/on-call/overrides"


def hours(number: float) -> str:
    return (get_utc_now() + timedelta(hours=number)).isoformat()


async def add(client: httpx.AsyncClient, **fields: str) -> httpx.Response:
    return await client.post(PATH, json={"schedule": "shop", "person": "cleo", "ends_at": hours(4)} | fields)


async def test_the_newest_override_is_used_by_every_worker_until_it_is_removed(team: Team, tmp_path: Path) -> None:
    other = on_call_of(tmp_path, ROTATION.replace('["ana", "ben"]', '"ana"'))
    first = (await add(team.operator, person="CLEO")).json()
    await add(team.operator, person="ben", starts_at=hours(1), ends_at=hours(2))
    await load_overrides(team.commander.database, other)
    now, revision = get_utc_now(), other.revision
    assert [turn.people[0] for turn in other.turns("shop", now, now + timedelta(1))] == ["cleo", "ben", "cleo", "ana"]
    removed = (await team.operator.delete(f"{PATH}/{first['id']}")).json()
    assert removed | {"warnings": []} == first | {"warnings": []}
    await load_overrides(team.commander.database, other)
    assert (other.people_of("shop", now), other.revision) == (("ana",), revision + 1)
    assert_refused(await team.operator.delete(f"{PATH}/{first['id']}"), 404, "override_id")


async def test_adding_and_removing_are_recorded_in_the_ledger(team: Team) -> None:
    client = await team.member("responder")
    await client.delete(f"{PATH}/{(await add(client, reason='Ana is ill')).json()['id']}")
    async with team.commander.database.read() as unit:
        events = await unit.ledger.of_kinds(("override.set", "override.removed"))
    texts = [describe_ledger_event(event) for event in events]
    assert [text.title for text in texts] == ["Grace added an override", "Grace removed an override"]
    assert texts[1].detail.startswith("cleo is on call for shop from ")
    assert texts[1].detail.endswith(" UTC")
    assert "Ana is ill" not in str(events)


async def test_doctor_and_health_follow_an_override(team: Team) -> None:
    await add(team.operator)
    doctor = await asyncio.to_thread(check_notifications, team.commander.settings)
    for rows in (doctor, await team.commander.notifications.state()):
        assert "would notify cleo" in next(row.detail for row in rows if row.name == "on call")


async def test_an_override_of_somebody_who_has_left_is_ignored_and_reported(team: Team, tmp_path: Path) -> None:
    await add(team.operator)
    on_call = on_call_of(tmp_path, ROTATION)
    await load_overrides(team.commander.database, on_call)
    on_call.configure(on_call.schedules, {name: each for name, each in on_call.people.items() if name != "cleo"})
    assert on_call.people_of("shop", get_utc_now()) in (("ana",), ("ben",))
    assert "'cleo' is no longer in the routes file" in on_call.problems("shop", get_utc_now())[0]


async def test_a_bad_override_is_refused_with_the_field_and_a_remedy(team: Team, monkeypatch: pytest.MonkeyPatch):
    assert "do you mean 'cleo'" in assert_refused(await add(team.operator, person="cloe"), 422, "person")["remedy"]
    for field, value in (
        ("schedule", "ana"), ("ends_at", hours(-1)), ("ends_at", hours(24 * 400)), ("ends_at", "2030-01-01T00:00"),
        ("starts_at", hours(5)), ("reason", "x" * 301),
    ):  # fmt: skip
        assert_refused(await add(team.operator, **{field: value}), 422, field)
    monkeypatch.setattr(stored_overrides, "MAX_OVERRIDES", 1)
    assert (await add(team.operator)).status_code == 200
    assert "the limit" in assert_refused(await add(team.operator), 422, "request")["problem"]


async def test_a_responder_for_one_service_cannot_add_an_override(team: Team) -> None:
    assert (await add(await team.member("responder:checkout"))).status_code == 403


async def test_an_override_can_replace_one_of_a_pair(tmp_path: Path) -> None:
    async with team_in(tmp_path / "data", notify_file=routes_file(tmp_path, PAIR)) as team:
        for person, replaces, says in (
            ("ana", "cleo", "cleo is not on call in that period, which is covered by ana and ben"),
            ("ana", "ana", "cannot replace themselves"),
            ("cleo", "anna", "there is no person 'anna'"),
        ):
            refused = await add(team.operator, person=person, replaces=replaces)
            assert says in assert_refused(refused, 422, "replaces")["problem"]
        await add(team.operator, starts_at=hours(6), ends_at=hours(7))
        assert (await add(team.operator, replaces="Ana")).json()["replaces"] == "ana"
        found = (await team.operator.get("/api/on-call")).json()
        week = [" ".join(turn["people"]) for turn in found["schedules"][0]["week"]]
        assert week == ["ben cleo", "ana ben", "cleo", "ana ben"]
        assert found["changes"][0]["detail"].startswith("cleo is on call for shop in place of ana from ")
        exported = await team.operator.get("/api/on-call/calendar.ics?person=ben")
        assert exported.text.count("BEGIN:VEVENT") == 2


async def test_an_override_for_one_person_applies_only_to_their_shifts(team: Team) -> None:
    await add(team.operator, replaces="ana", ends_at=hours(24 * 30))
    turns = team.commander.notifications.routing.on_call.turns(
        "shop", get_utc_now(), get_utc_now() + timedelta(days=29)
    )
    assert {(turn.people, turn.overridden) for turn in turns} == {(("cleo",), True), (("ben",), False)}
