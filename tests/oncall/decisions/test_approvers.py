"""An approval request goes to somebody who can answer it."""

from datetime import timedelta

import pytest

from incident_commander.core.fixes.plan import ApprovalRequest
from incident_commander.core.store.manual_changes import record_manual_change

from ...web.views.pages.written_fixes import offer_fix, write_fix
from ..duty.away import AwayTeam
from ..outage import SCALE
from ..team import team

ROUTES = 'routes = [{ services = "db", notify = "dba" }, { notify = "ana", then = "ben" }]'
WAITING = "ana: CRITICAL, waiting for an approver"


def asked(name):
    return f"{name}: CRITICAL, needs your approval"


async def request_approval(shop):
    incident = await shop.incident("Errors")
    request = ApprovalRequest(plan=SCALE.digest, expires_at=shop.now + timedelta(hours=1), reason="policy asks")
    async with shop.database.write() as unit:
        await unit.incidents.update(incident.updated({"status": "awaiting_approval"}))
        for kind, payload in (
            ("plans.proposed", {"plans": [SCALE.model_dump(mode="json")]}),
            ("approval.requested", request.model_dump(mode="json")),
            ("incident.status_changed", {"from": incident.status, "to": "awaiting_approval", "reason": "so"}),
        ):
            await record_manual_change(unit, incident.id, kind, "response", payload)
    return await shop.settle()


@pytest.mark.parametrize(
    ("roles", "expected"),
    [
        ({}, [asked("ana")]),
        ({"ana": "approver", "ben": "approver"}, [asked("ana")]),
        ({"ana": "responder", "ben": "approver", "dba": "approver"}, [WAITING, asked("ben")]),
        ({"ana": "approver:db", "dba": "approver:checkout", "cy": "admin"}, [WAITING, asked("dba")]),
        ({"ana": "responder", "ben": "approver:db", "cy": "admin"}, [WAITING, asked("cy")]),
    ],
)
async def test_the_nearest_approver_is_asked_once_if_the_person_on_call_may_not_approve(tmp_path, roles, expected):
    async with team(tmp_path, ROUTES) as shop:
        await shop.give_roles(**roles)
        await shop.fire("Errors")
        await shop.acknowledge("Errors")
        assert await request_approval(shop) == expected
        body = [each for each in shop.attempts if each.to == "ana"][-1].message.body
        assert ("the request was also sent to" in body) == (len(expected) > 1)
        assert await shop.wait(600) == []


@pytest.mark.parametrize(("away", "expected"), [(["cy"], ["dba"]), (["cy", "dba"], ["cy", "dba"])])
async def test_an_approver_who_is_away_is_asked_only_if_all_are(tmp_path, away, expected):
    async with team(tmp_path, 'routes = [{ notify = "ana" }]', kind=AwayTeam) as shop:
        await shop.give_roles(ana="responder", cy="approver", dba="approver")
        for name in away:
            await shop.go_away(name, 0, 3)
        await shop.fire("Errors")
        assert sorted(await request_approval(shop)) == [WAITING, *map(asked, expected)]


@pytest.mark.parametrize("always", [(), ("json://chat.example",)])
async def test_an_approver_is_asked_when_the_first_step_stops_waiting(tmp_path, always):
    routes = 'routes = [{ notify = "ana", steps = [{ number = 1, wait_minutes = 30 }] }]'
    async with team(tmp_path, routes, always=always) as shop:
        await shop.give_roles(ana="responder", cy="approver")
        await shop.fire("Errors")
        assert asked("cy") not in await request_approval(shop)
        assert asked("cy") in await shop.wait(1800)
        assert asked("cy") not in await shop.wait(600)


async def test_a_written_fix_is_sent_to_an_approver_who_may_read_all_of_it(tmp_path):
    async with team(tmp_path, ROUTES) as shop:
        await shop.give_roles(ana="approver:app, responder:checkout", ben="approver:app", cy="approver")
        await shop.fire("Errors")
        await offer_fix(shop.database, *write_fix((await shop.incident("Errors")).id, "rm /var/lib/app/lock"))
        assert await shop.settle() == [WAITING, asked("cy")]


async def test_somebody_who_is_paged_beside_an_approver_is_not_asked_for_what_they_cannot_approve(tmp_path):
    routes = 'routes = [{ notify = ["ana", "cy"], then = "ben", take_within_minutes = 5 }]'
    async with team(tmp_path, routes) as shop:
        await shop.give_roles(ana="approver:app, responder:checkout", ben="approver:app", cy="approver")
        await shop.fire("Errors")
        await offer_fix(shop.database, *write_fix((await shop.incident("Errors")).id, "rm /var/lib/app/lock"))
        assert await shop.settle() == [WAITING, asked("cy")]
        await shop.wait(300)
        assert shop.attempts[-1].to == "ben"
        assert "the request was also sent to cy." in shop.attempts[-1].message.body
