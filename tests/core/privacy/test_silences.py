"""A silence keeps the values that it matches, but its readers see them masked."""

from datetime import UTC, datetime, timedelta

from incident_commander.web.views.pages.address import PageAddress
from incident_commander.web.views.pages.loading import Pages
from tests.web.api.acting import ACTING

from ..access.team import team_in
from .lines import PASSWORD

OWNER = "ana@example.com"


async def test_nobody_sees_a_silences_secrets_and_only_responders_see_its_email_addresses(tmp_path):
    body = {
        "matchers": [f'dsn="postgres://app:{PASSWORD}@db/shop"', f'owner="{OWNER}"'],
        "reason": f"rotating password={PASSWORD}",
        "ends_at": (datetime.now(UTC) + timedelta(hours=1)).isoformat(),
    }
    async with team_in(tmp_path) as team:
        client = team.visitor()
        (await client.post("/api/silences", json=body, headers=ACTING)).raise_for_status()
        for_visitor = (await client.get("/api/silences")).text
        for_responder = (await client.get("/api/silences", headers=ACTING)).text
        page = str(await Pages(team.commander.operations, None).page(PageAddress("silences")))
    shown = [(PASSWORD in text, OWNER in text, "@db/shop" in text) for text in (for_visitor, page, for_responder)]
    assert shown == [(False, False, True), (False, False, True), (False, True, True)]
