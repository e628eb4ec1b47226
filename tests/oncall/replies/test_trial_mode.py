"""Pages that are sent in trial mode can be answered, whatever real alerts their incident has."""

import pytest

from incident_commander.core.alert import DECLARED_SOURCE

from ..test_trial_mode import DAY, start
from .conftest import ANA
from .test_answers import TWO_TEAMS, names


@pytest.mark.parametrize(("word", "result", "paged"), [("ack", "acknowledged", []), ("esc", "escalated", ["ben"])])
async def test_a_worse_alert_that_pages_nobody_does_not_make_a_page_unanswerable(shop, word, result, paged):
    await start(shop)
    await shop.fire("Errors", "critical")
    await shop.fire("Declared", "high", source=DECLARED_SOURCE)
    assert f"You have {result}" in await shop.texts(ANA, f"{word} {shop.last(ANA).code}")
    assert names(await shop.settle()) == paged


async def test_a_reply_does_not_acknowledge_the_alert_of_a_team_that_trial_mode_has_not_paged(phoned):
    shop = await phoned(TWO_TEAMS)
    await start(shop)
    await shop.fire("Lag", team="data")
    await shop.fire("Declared", source=DECLARED_SOURCE)
    assert "You have acknowledged" in await shop.texts(ANA, shop.last(ANA).code)
    await shop.settle()
    assert "ben: CRITICAL, needs you" in await shop.wait(10 * DAY)
