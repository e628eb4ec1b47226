"""The status band, the large card, folded warnings and the Mine filter, over a real database."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from incident_commander.core.oncall.notification import NotifiedState
from incident_commander.incidents.people.assignment import record_acknowledgement, record_handover
from incident_commander.oncall.decisions.histories import load_paging_state
from incident_commander.web.views.pages.address import PageAddress
from incident_commander.web.views.pages.loading import Pages
from tests.core.access.team import team_in
from tests.core.store.databases import incident
from tests.web.ui import story

from .test_loading import close, respond

ROUTES = """
[people.Ana]
notify = "json://127.0.0.1:9/ana"
account = "ana@shop.example"
then = [{ notify = "json://127.0.0.1:9/ana-sms", after_minutes = 2 }]

[people.Ben]
notify = "json://127.0.0.1:9/ben"

[[routes]]
notify = "Ana"
then = ["Ben"]
"""


@pytest.fixture
async def team(tmp_path):
    (tmp_path / "routes.toml").write_text(ROUTES)
    async with team_in(tmp_path / "data", notify_file=tmp_path / "routes.toml") as team:
        yield team


async def edit(team, key, **fields):
    async with team.commander.database.write() as unit:
        await unit.incidents.update((await unit.incidents.get(key)).updated(fields))


async def page_for(team, key):
    """Escalate an incident, and record its first page as queued."""
    await edit(team, key, status="escalated")
    _, plan, _ = await load_paging_state(team.commander.database, team.commander.operations.notifications.routing, key)
    channels = tuple(each.channel for each in plan.due)
    known = NotifiedState(phase="needs_person", severity="critical", channels=channels, paged=plan.paged)
    async with team.commander.database.write() as unit:
        await unit.outbox.remember(key, known)


async def test_the_band_follows_an_outage_from_the_first_page_to_its_end(team):
    pages = Pages(team.commander.operations, None)
    band = (await pages.dashboard()).band
    assert (band.tone, band.headline, band.people) == ("calm", "No urgent incidents", "Ana is on call.")

    key = await team.incident("cart")
    await page_for(team, key)
    view = await pages.dashboard()
    assert (view.band.tone, view.outage.id) == ("critical", key)
    assert view.band.headline == "1 critical incident, 1 min, not acknowledged"
    assert view.band.people == "Ana is on call. Ben is paged in 10 min."

    await record_acknowledgement(team.commander.database, key, "Ana", "Ana")
    band = (await pages.dashboard()).band
    assert (band.headline, band.people) == ("1 critical incident, 1 min, acknowledged by Ana", "Ana is on call.")

    await edit(team, key, snoozed_until=datetime.now(UTC) + timedelta(hours=1))
    view = await pages.dashboard()
    assert (view.band.tone, view.band.headline, view.outage.id) == (
        "warning",
        "1 critical incident, 1 min, silenced",
        "",
    )

    await close(team, key)
    assert (await pages.dashboard()).band.tone == "calm"


async def test_the_agents_and_the_band_follow_the_most_urgent_incident_that_the_viewer_may_see(team):
    outage, warning = await team.incident("cart"), await team.incident("billing")
    await edit(team, warning, severity="medium")
    for key in (outage, warning):
        await respond(team, key)
    pages = Pages(team.commander.operations, None)
    everything, limited = await pages.dashboard(), await pages.dashboard(("billing",))
    assert {card.incident.id for card in everything.cards} == {everything.vote.incident.id} == {outage}
    assert everything.outage.basis == "Found by the built-in checks."
    assert (limited.band.tone, limited.outage.id) == ("calm", "")
    assert outage not in limited.model_dump_json()

    await edit(team, warning, severity="critical", taken_by="Ben")
    view = await pages.dashboard()
    assert (view.outage.id, view.band.headline) == (
        outage,
        "2 critical incidents. Most urgent: 1 min, not acknowledged",
    )


async def test_the_band_counts_silenced_critical_incidents(team):
    first, second = await team.incident("cart"), await team.incident("billing")
    pages, later = Pages(team.commander.operations, None), datetime.now(UTC) + timedelta(hours=1)
    for key, change, headline in (
        (first, {"snoozed_until": later}, "2 critical incidents (1 silenced). Most urgent: 1 min, not acknowledged"),
        (
            second,
            {"severity": "high"},
            "1 high-severity incident, 1 min, not acknowledged. Also open: 1 silenced critical incident",
        ),
        (second, {"severity": "critical", "snoozed_until": later}, "2 critical incidents, all silenced"),
    ):
        await edit(team, key, **change)
        assert (await pages.dashboard()).band.headline == headline


async def test_the_cards_and_the_vote_show_no_practice_while_a_real_outage_is_open_even_if_it_is_silenced(team):
    async with team.commander.database.write() as unit:
        await unit.incidents.add(story.incident(stage=None))
    await respond(team, story.ID)
    pages = Pages(team.commander.operations, None)

    async def shows_practice():
        view = await pages.dashboard()
        return {any(card.incident.practice for card in view.cards), view.vote.incident.practice}

    assert await shows_practice() == {True}
    outage = await team.incident("cart")
    assert await shows_practice() == {False}
    await edit(team, outage, snoozed_until=datetime.now(UTC) + timedelta(hours=1))
    assert await shows_practice() == {False}


async def test_only_old_unacknowledged_warnings_are_folded_and_only_without_a_filter(team):
    now, old = datetime.now(UTC), datetime.now(UTC) - timedelta(hours=17)
    async with team.commander.database.write() as unit:
        for name, severity, began, more in (
            ("old", "medium", old, {}), ("new", "medium", now, {}), ("outage", "high", old, {}),
            ("held", "medium", old, {"taken_by": "Ana"}), ("asks", "low", old, {"status": "awaiting_approval"}),
        ):  # fmt: skip
            fields = {"status": "escalated", "severity": severity, "began_at": began, "opened_at": began, **more}
            await unit.incidents.add(incident(name).updated(fields))
    pages = Pages(team.commander.operations, None)
    for query, folded in (({}, ["old"]), ({"status": "needs_you"}, [])):
        assert [row.id for row in (await pages.page(PageAddress.of("/ops", query))).incidents if row.folded] == folded


async def test_mine_keeps_an_old_warning_folded(team):
    warning = await team.incident("cart")
    await page_for(team, warning)
    await edit(
        team, warning, severity="medium", began_at=(old := datetime.now(UTC) - timedelta(hours=17)), opened_at=old
    )
    view = await Pages(team.commander.operations, None).page(
        replace(PageAddress.of("/ops", {"mine": "1"}), viewer="ana@shop.example")
    )
    assert [(row.id, row.folded) for row in view.incidents] == [(warning, True)]


async def test_mine_lists_what_the_viewer_holds_or_was_paged_for(team):
    paged, held, _ = [await team.incident(name) for name in ("cart", "billing", "search")]
    await page_for(team, paged)
    await record_acknowledgement(team.commander.database, held, "Ben", "Ben")
    pages, mine = Pages(team.commander.operations, None), PageAddress.of("/ops", {"mine": "1"})
    for viewer, expected in {"ANA@shop.example": [paged], "ben": [held], "Ana": [], "Grace": [], "": []}.items():
        assert [row.id for row in (await pages.page(replace(mine, viewer=viewer))).incidents] == expected, viewer


async def test_the_band_names_the_person_to_whom_an_incident_was_handed_over(team):
    database, operations = team.commander.database, team.commander.operations
    pages, key = Pages(operations, None), await team.incident("cart")
    await record_acknowledgement(database, key, "Ana", "Ana")
    await pages.dashboard()
    await record_handover(database, operations.notifications.routing, key, "Ben", "Ana")
    assert (await pages.dashboard()).band.headline.endswith("handed over to Ben, who has not acknowledged it")
    await record_acknowledgement(database, key, "Ben", "Ben")
    assert (await pages.dashboard()).band.headline.endswith("acknowledged by Ben")
