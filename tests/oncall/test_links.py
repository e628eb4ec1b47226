"""The link in a message lets its person acknowledge without signing in, and nothing else."""

import re
from datetime import timedelta
from html import unescape

import httpx
import pytest
from apprise import Apprise

from incident_commander.incidents.people.assignment import record_handover
from incident_commander.incidents.people.responders import ResponderAsked, add_responder
from incident_commander.oncall.channels.message import fit_message_to_service
from incident_commander.oncall.routes.routing_file import load_routing
from incident_commander.web.api import ApiServices, build_api

from ..conclusions import HOST, TITLE, UNMONITORED, WORDS, cause, conclude, diagnose, has_model_text
from ..web.api.acting import ACTING, authenticator
from ..web.api.operations import MockedOperations
from ..web.api.served import on_trusted_network
from ..web.ui import story
from .team import team

pytestmark = pytest.mark.usefixtures("long_computation")

ROUTES = '[[routes]]\nnotify = ["ana", "chat"]\nthen = "ben"\ntake_within_minutes = 1\n'
FORM = {"Origin": "null", "Content-Type": "application/x-www-form-urlencoded"}


@pytest.fixture
async def shop(tmp_path):
    async with team(tmp_path, ROUTES) as made:
        services = ApiServices(
            made.intake,
            made.database,
            MockedOperations(made.database),
            authenticator(),
            notifications=made.notifications,
            permission=on_trusted_network(made.database),
        )
        async with httpx.AsyncClient(
            transport=httpx.ASGITransport(build_api(services)), base_url="http://localhost"
        ) as made.client:
            yield made


def link_of(shop, person):
    return next(each.message.footer for each in shop.attempts if each.to == person).removeprefix("Acknowledge: ")


async def confirm(shop, link, shown):
    (action,) = re.findall(r'action="([^"]*)"', shown.text)
    return await shop.client.post(link + unescape(action), headers=FORM)


async def test_opening_the_link_changes_nothing_and_confirming_acknowledges_as_its_person(shop):
    await shop.fire("<b>Errors")
    shown = await shop.client.get(link_of(shop, "ana"))
    assert "&lt;b&gt;Errors on checkout" in shown.text
    assert await shop.wait(60) == ["ben: CRITICAL, not acknowledged"]
    assert "You have acknowledged" in (await confirm(shop, link_of(shop, "ana"), shown)).text
    assert (await shop.wait(600), (await shop.incident("<b>Errors")).taken_by) == ([], "ana")
    assert "Take over as ben" in (await shop.client.get(link_of(shop, "ben"))).text


async def test_neither_a_shared_channel_nor_the_timeline_gets_a_link(shop):
    await shop.fire("Errors")
    assert "/api/ack/" in link_of(shop, "ana")
    assert "/api/ack/" not in str([each.message for each in shop.attempts if each.to == "chat"])
    async with shop.database.read() as unit:
        assert "/api/ack/" not in str(await unit.ledger.recent(None, 100))


async def test_a_confirmation_does_not_cover_what_happened_after_the_page_was_shown(shop):
    await shop.fire("Slow", "high")
    link = link_of(shop, "ana")
    shown = await shop.client.get(link)
    await shop.fire("Errors")
    again = await confirm(shop, link, shown)
    assert "The incident has changed" in again.text
    assert await shop.wait(60) == ["ben: CRITICAL, not acknowledged"]
    assert "You have acknowledged" in (await confirm(shop, link, again)).text


async def test_a_made_up_sequence_number_does_not_cover_future_alerts(shop):
    await shop.fire("Slow", "high")
    await shop.client.post(link_of(shop, "ana"), params={"seen": 10**9})
    await shop.fire("Errors")
    assert await shop.wait(60) == ["ben: CRITICAL, not acknowledged"]


async def test_a_changed_foreign_or_expired_link_is_refused(shop):
    await shop.fire("Errors")
    link, own, other = (
        link_of(shop, "ana"),
        (await shop.incident("Errors")).id,
        await shop.post("Full", "high", "search"),
    )
    for wrong in (link[:-1], link[:-4] + "AAAA", link.replace(own, other), f"{link[:-24]}%C3%A4"):
        assert (await shop.client.post(wrong)).status_code == 403
    shop.clock.at += timedelta(hours=24, seconds=1)
    expired = await shop.client.post(link)
    assert (expired.status_code, "has expired" in expired.text) == (403, True)
    assert (await shop.incident("Errors")).taken_by == (await shop.incident("Full")).taken_by == ""


async def test_an_ended_incident_is_not_acknowledged(shop):
    await shop.fire("Errors")
    await shop.resolve("Errors")
    assert "nothing to acknowledge" in (await shop.client.post(link_of(shop, "ana"))).text
    assert (await shop.incident("Errors")).taken_by == ""


async def test_a_test_page_is_sent_and_its_result_reported_and_recorded(shop):
    async def send(name):
        return await shop.client.post("/api/notify/test", json={"name": name}, headers=ACTING)

    shop.down = {"ben"}
    assert (await send("Ana")).json() == {
        "delivered": True,
        "channels": [{"channel": "ana: json://ana.example", "failure": ""}],
    }
    assert (await send("ben")).json()["delivered"] is False
    assert "do you mean 'ana'" in (await send("anna")).json()["error"]["problem"]
    assert [each.to for each in shop.attempts] == ["ana", "ben"]
    async with shop.database.read() as unit:
        assert [len(each.payload["failures"]) for each in await unit.ledger.recent("update.published", 5)] == [1, 0]
    answers = [await send("ana") for _ in range(3)]
    assert [(each.status_code, each.headers.get("retry-after")) for each in answers[1:]] == [(200, None), (429, "300")]


async def test_health_and_metrics_report_the_age_of_the_oldest_undelivered_page(shop):
    assert (await shop.client.get("/health")).json()["oldest_undelivered_page_seconds"] == 0
    shop.down = {"ana"}
    await shop.fire("Errors")
    await shop.wait(45)
    assert (await shop.client.get("/health")).json()["oldest_undelivered_page_seconds"] == 45
    assert "\nic_oldest_undelivered_page_seconds 45.0\n" in (await shop.client.get("/metrics")).text


async def test_a_paged_person_chooses_between_their_own_team_and_all_teams(shop):
    shop.file.write_text(
        shop.file.read_text().replace("[[routes]]", '[[routes]]\nlabels.team = "db"\nnotify = "dba"\n[[routes]]')
    )
    await shop.notifications.routing.replace(load_routing(shop.file))
    await shop.fire("Errors")
    await shop.fire("Locks", team="db")
    link = link_of(shop, "ana")
    own, _ = re.findall(r'action="([^"]*)"', (await shop.client.get(link)).text)
    confirmed = await shop.client.post(link + own, headers=FORM)
    assert "You have acknowledged for your team" in confirmed.text
    assert await shop.wait(600) == ["dba: CRITICAL, not acknowledged"]
    assert "You have acknowledged this incident" in (await confirm(shop, link, confirmed)).text
    assert (await shop.wait(600), (await shop.incident("Errors")).taken_by) == ([], "ana")


async def test_the_link_comes_before_the_other_links_of_a_message(shop):
    await shop.fire("Errors")
    message = next(each.message for each in shop.attempts if each.to == "ana")
    _, body = fit_message_to_service(message, Apprise.instantiate("json://localhost"))
    assert re.findall(r"http\S+", body)[0] == link_of(shop, "ana")


async def test_the_card_says_who_is_paged_next_and_when(shop):
    await shop.fire("Errors")
    await shop.wait(20)
    card = (await shop.client.get(link_of(shop, "ana"), headers={"Host": "localhost"})).text
    assert re.search(r"Escalates to ben at <time[^>]*>12:01&nbsp;UTC", card)
    assert "Escalates" not in (await shop.client.post(link_of(shop, "ana"))).text


async def test_the_card_does_not_present_a_page_to_a_responder_as_the_next_step(shop):
    await shop.fire("Errors")
    incident = await shop.incident("Errors")
    await add_responder(shop.database, shop.notifications.routing, incident.id, "ana", ResponderAsked(name="dba"))
    card = (await shop.client.get(link_of(shop, "ana"), headers={"Host": "localhost"})).text
    assert "Escalates to ben at" in card


async def test_the_card_has_the_models_headline_as_the_messages_have_it(shop):
    await shop.fire("Errors")
    await conclude(shop.database, (await shop.incident("Errors")).id, UNMONITORED)
    card = (await shop.client.get(link_of(shop, "ana"))).text
    assert "Likely: an external failure at a component without telemetry." in card
    assert (HOST in card, has_model_text(card)) == (False, False)


async def test_an_unknown_host_name_gets_only_what_the_link_grants(shop):
    await shop.fire("Errors")
    card = (await shop.client.get(link_of(shop, "ana"), headers={"Host": "other.example"})).text
    assert ("Escalates at" in card, "Escalates to" in card) == (True, False)


async def test_the_card_shows_a_handover_with_its_reason(shop):
    await shop.fire("Errors")
    key = (await shop.incident("Errors")).id
    await record_handover(shop.database, shop.notifications.routing, key, "ben", "ana", "It is the <b>database")
    shown = (await shop.client.get(link_of(shop, "ana"))).text
    assert "ana handed this incident over to ben" in shown
    assert "It is the &lt;b&gt;database" in shown


async def test_the_card_shows_the_summary_of_the_alert_while_the_cause_is_unknown(shop):
    await shop.fire("Errors")
    await shop.intake.accept([shop.alerts["Errors"].updated({"annotations": {"summary": "42 % of payments fail"}})])
    card = (await shop.client.get(link_of(shop, "ana"))).text
    assert "42 % of payments fail" in card
    assert '?tab=investigate">Investigate</a>' in card


async def test_the_card_has_the_models_title_only_if_a_message_to_its_owner_may_have_it(shop):
    await shop.fire("Errors")
    link = link_of(shop, "ana")
    await conclude(shop.database, (await shop.incident("Errors")).id, cause(), at=shop.now, **WORDS)
    assert TITLE not in (await shop.client.get(link)).text
    shop.notifications.message_text.may_quote_model = True
    shown = re.sub("(<[^>]+>)+", " ", (await shop.client.get(link)).text)
    assert f"Likely: {TITLE}. Found by the model." in shown
    await shop.give_roles(ana="responder:checkout")
    assert TITLE not in (await shop.client.get(link)).text


async def test_the_card_quotes_to_a_limited_role_no_log_of_another_service(shop):
    await shop.fire("Errors")
    quoting = story.DIAGNOSIS.updated({"title": "cart fails", "quotations": ('cart logged "no shard" at 10:00 UTC',)})
    await diagnose(shop.database, (await shop.incident("Errors")).id, quoting)
    assert "no shard" in (await shop.client.get(link_of(shop, "ana"))).text
    await shop.give_roles(ana="responder:checkout")
    assert "no shard" not in (await shop.client.get(link_of(shop, "ana"))).text


async def test_the_card_has_only_our_sentence_about_a_conclusion_that_is_not_the_cause(shop):
    await shop.fire("Errors")
    shop.notifications.message_text.may_quote_model = True
    await conclude(shop.database, (await shop.incident("Errors")).id, "nothing_wrong", at=shop.now, **WORDS)
    shown = (await shop.client.get(link_of(shop, "ana"))).text
    assert ("The model concludes that nothing is wrong." in shown, has_model_text(shown)) == (True, False)


async def test_an_admin_controls_trial_mode_through_the_api_and_the_card_shows_it(shop):
    await shop.fire("Errors")
    link = link_of(shop, "ana")
    assert (await shop.client.put("/api/trial-mode", json={"days": 5})).status_code == 401
    ends = ("2079-12-31T00:00:00Z", "2080-02-01T00:00:00Z", "2080-01-05T00:00:00", "9999-12-31T23:59:59-12:00")
    for body in ({}, {"days": 31}, {"days": "5"}, *({"ends_at": each} for each in ends)):
        assert (await shop.client.put("/api/trial-mode", json=body, headers=ACTING)).status_code == 422, body
    started = await shop.client.put("/api/trial-mode", json={"days": 5, "reason": "moving"}, headers=ACTING)
    assert (started.json()["ends_at"], started.json()["by"]) == ("2080-01-06T12:00:00Z", "Ada Lovelace")
    moved = await shop.client.put("/api/trial-mode", json={"ends_at": "2080-01-09T13:00:00+01:00"}, headers=ACTING)
    assert (await shop.client.get("/api/trial-mode")).json() == moved.json()
    card = re.sub("<[^>]*>", "", (await shop.client.get(link)).text)
    assert "Trial mode is on: paging is off until 09 Jan 12:00" in card
    assert "Escalates" not in card
    assert (await shop.client.delete("/api/trial-mode", headers=ACTING)).json()["on"] is False
    assert "Trial mode" not in (await shop.client.get(link)).text


async def test_the_card_of_a_person_who_has_not_been_paged_yet_says_that_they_are_next(shop):
    await shop.fire("Errors")
    link = shop.notifications.links.link((await shop.incident("Errors")).id, person="ben", now=shop.now)
    card = (await shop.client.get(link, headers={"Host": "localhost"})).text
    assert re.search(r"Escalates to ben at <time[^>]*>12:01&nbsp;UTC", card)
