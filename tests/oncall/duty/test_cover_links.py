"""A colleague takes shifts from the link in their message, without signing in."""

import html
import re
from datetime import timedelta
from types import SimpleNamespace

import httpx
import pytest
from fastapi import FastAPI

from incident_commander.oncall.trial_mode.switch import TrialModeSwitch
from incident_commander.web.api.on_call.cover_links import build_cover_links_router
from tests.oncall.team import team

from .away import AwayTeam, own, rotation, routes


@pytest.fixture
async def crew(tmp_path):
    """A team in which Ben is away for the week of his shift. `links` has the link that each colleague received."""
    async with team(tmp_path, routes(rotation("shop", "ana", "ben", "cy")), kind=AwayTeam) as made:
        made.absence = await made.go_away("ben", 7, 14)
        found = {name: re.search(r"/api/cover/\S+", text) for name, text in (await made.messages()).items()}
        made.links = {name: link[0] for name, link in found.items() if link}
        app = FastAPI()
        operations = SimpleNamespace(database=made.database, notifications=made.notifications, absences=made.absences)
        app.include_router(build_cover_links_router(operations))
        async with httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url="http://test") as made.client:
            yield made


async def test_opening_a_link_changes_nothing_and_only_the_first_colleague_gets_the_shifts(crew):
    assert "Can you cover for ben?" in (await crew.client.get(crew.links["ana"])).text
    assert crew.who("shop", 8) == ["ben"]
    assert "You are covering for ben in shop." in (await crew.client.post(crew.links["ana"])).text
    late = await crew.client.post(crew.links["cy"])
    assert (late.status_code, "already covered by ana" in late.text) == (409, True)
    assert crew.who("shop", 8) == ["ana"]


async def test_a_colleague_declines_and_changes_their_mind_from_their_link(crew):
    link = crew.links["ana"]
    assert 'action="?decline=true"' in (await crew.client.get(link)).text
    assert "You are not covering for ben." in (await crew.client.post(f"{link}?decline=true")).text
    assert (await crew.messages(days=0.01))["ben"].startswith("ana declined to cover for ben")
    assert "Give the shifts back" in (await crew.client.post(link)).text
    assert crew.who("shop", 8) == ["ana"]


async def test_a_colleague_whom_a_responder_chose_gets_a_link_to_give_the_shifts_back(crew):
    await crew.go_away("cy", 14, 21, cover="dba")
    link = re.search(r"/api/cover/\S+", (await crew.messages(days=0.01))["dba"])[0]
    asked = (await crew.client.post(f"{link}?decline=true")).text
    assert ("Give them back anyway" in asked, crew.who("shop", 15)) == (True, ["dba"])
    await crew.client.post(link + html.unescape(re.search(r'action="([^"]+)"', asked)[1]))
    assert crew.who("shop", 15) == ["cy"]


async def test_an_altered_link_and_the_link_of_a_cancelled_absence_change_nothing(crew):
    address, _, token = crew.links["ana"].rpartition("/")
    assert (await crew.client.post(f"{address}/{token[::-1]}")).status_code == 403
    await crew.absences.cancel(own("ben"), crew.absence)
    assert (await crew.client.post(crew.links["ana"])).status_code == 404
    assert crew.who("shop", 8) == ["ben"]


async def test_the_page_says_that_paging_is_off_in_trial_mode(crew):
    assert "paging is off" not in (await crew.client.get(crew.links["ana"])).text
    await TrialModeSwitch(crew.database, crew.notifications).turn_on(timedelta(days=5), "admin")
    assert "paging is off" in (await crew.client.get(crew.links["ana"])).text
