"""Who is paged where a route or a team names an absent person."""

import pytest

from incident_commander.alerts.sources.alertmanager import parse_alertmanager
from incident_commander.oncall.duty.changes import Unconfirmed
from incident_commander.oncall.predictions.explaining import simulate_alert_paging
from incident_commander.oncall.predictions.outlook import predict_new_alert_paging
from incident_commander.oncall.routes.routing import RouteCriteria
from tests.oncall.team import team

from .away import AwayTeam, day, own, rotation

TEAMS = 'teams.leads = ["cy"]\nteams.managers = ["leads"]\n'


def paging(name, then=""):
    steps = f'notify = "{name}"\n' + (f'then = "{then}"\n' if then else "")
    return f"{TEAMS}{rotation('shop', 'ana', 'cy', 'dba')}[[routes]]\n{steps}"


@pytest.fixture
async def crew(tmp_path):
    async with team(tmp_path, paging("leads"), kind=AwayTeam) as made:
        yield made


def first_paged(crew, *days):
    routing = crew.notifications.routing
    chains = (routing.chain(routing.route_for(RouteCriteria("critical"), day(number)), day(number)) for number in days)
    return [" ".join(recipient.name for recipient in chain.steps[0]) for chain in chains]


@pytest.mark.parametrize("name", ["cy", "leads", "managers"])
async def test_the_absent_person_is_paged_and_warned_until_a_colleague_covers(crew, name):
    crew.edit(paging(name))
    absence = await crew.go_away("cy", 0, 3)
    sent = await crew.messages()
    assert "You stay on call for these shifts until somebody accepts them:\n- direct pages from now" in sent["cy"]
    assert "Route 1 pages cy directly" in sent["cy"]
    assert sent["dba"].startswith("Can you cover for cy?")
    assert await crew.fire("down") == ["cy: CRITICAL, needs you"]

    decision = await crew.accept("dba", absence)
    await crew.settle()
    assert any(attempt.to == "dba" and attempt.message.urgent for attempt in crew.attempts)
    assert (crew.shifts(absence), decision.warnings) == ([("direct pages", 0, "dba")], [])
    assert first_paged(crew, 1, 3) == ["dba", "cy"]
    await crew.absences.cancel(own("cy"), absence)
    assert first_paged(crew, 1) == ["cy"]


async def test_predictions_name_the_cover_and_a_test_page_still_reaches_the_absent_person(crew):
    await crew.accept("dba", await crew.go_away("cy", 0, 3))
    routing, labels = crew.notifications.routing, {"alertname": "Down", "severity": "critical"}
    (alert,) = parse_alertmanager({"alerts": [{"status": "firing", "labels": labels}]}, crew.now).alerts
    _, (period,) = simulate_alert_paging(alert, routing, (), crew.now)
    assert {routing.channels[due.channel].person for _, due in period.pages} == {"dba"}
    assert predict_new_alert_paging(alert, routing, (), crew.now).sentence == "This pages dba."
    assert [routing.resolve_chosen_name(name, crew.now) for name in ("cy", "leads")] == [("cy",), ("dba",)]


async def test_cover_for_one_schedule_does_not_include_the_direct_pages(crew):
    absence = await crew.go_away("cy", 7, 10)
    await crew.accept("dba", absence, "shop")
    assert (crew.shifts(absence), first_paged(crew, 8)) == ([("shop", 7, "dba"), ("direct pages", 7, "")], ["cy"])
    await crew.accept("ana", absence, "direct pages")
    assert (crew.who("shop", 8), first_paged(crew, 8)) == (["dba"], ["ana"])


async def test_direct_pages_become_part_of_the_absence_of_the_colleague_who_covers(crew):
    await crew.accept("dba", await crew.go_away("cy", 0, 5))
    second = await crew.go_away("dba", 2, 9)
    assert (crew.shifts(second), first_paged(crew, 3)) == ([("direct pages", 2, "")], ["dba"])
    await crew.accept("ana", second)
    assert first_paged(crew, 1, 3, 6) == ["dba", "ana", "cy"]


async def test_a_cover_who_is_also_the_next_step_needs_a_confirmation(crew):
    crew.edit(paging("managers", then="dba"))
    absence = await crew.go_away("cy", 1, 3)
    with pytest.raises(Unconfirmed, match="dba would be both on call and the backup"):
        await crew.accept("dba", absence, confirmed=())
