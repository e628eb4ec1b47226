"""A model's conclusion is sent once, as an update, to those who were paged. It never changes who is paged or when."""

from unittest.mock import Mock

import pytest

from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.llm.investigation import Citation, ModelFix
from incident_commander.core.store.manual_changes import record_manual_change
from incident_commander.core.store.written_fixes import store_written_fix
from incident_commander.incidents.proposals.requests import change_status
from incident_commander.incidents.stage_context import read_incident_record
from incident_commander.oncall.incident_text.loading import MAX_EVENTS

from ..conclusions import (
    FOUND_BY_MODEL,
    IN_ITS_WORDS,
    TITLE,
    UNMONITORED,
    WORDS,
    cause,
    conclude,
    diagnose,
    has_model_text,
)
from ..incidents.scripted import plan, vote_for
from ..web.ui import story
from ..web.views.pages.written_fixes import write_fix
from .team import team
from .test_paging import ANA, BEN, CHAIN, CY, DATABASES, STEPS

pytestmark = pytest.mark.usefixtures("long_computation")

TO_ANA, TO_BEN = (f"{name}: CRITICAL, the model's conclusion" for name in ("ana", "ben"))


async def concludes(shop, *found, **how):
    await conclude(shop.database, (await shop.incident("Errors")).id, *found, at=shop.now, **how)
    return await shop.settle()


async def test_each_conclusion_is_sent_once_to_those_who_were_paged(tmp_path):
    async with team(tmp_path, CHAIN) as shop:
        assert [await shop.fire("Errors"), await shop.wait(60)] == [ANA, BEN]
        assert await concludes(shop, "cannot_tell") == []
        assert await concludes(shop, cause()) == [TO_ANA, TO_BEN]
        message = shop.attempts[-1].message
        assert FOUND_BY_MODEL in message.body
        assert not message.urgent
        shop.start()
        assert await shop.settle() == await concludes(shop, cause(), confidence="low") == []
        assert await concludes(shop, UNMONITORED) == [TO_ANA, TO_BEN]
        assert await concludes(shop, cause()) == []
        assert not has_model_text(str(shop.attempts))


async def test_a_conclusion_that_was_recorded_just_before_a_crash_is_sent_after_the_restart(tmp_path):
    async with team(tmp_path, CHAIN) as shop:
        await shop.fire("Errors")
        await conclude(shop.database, (await shop.incident("Errors")).id, cause(), at=shop.now)
        shop.start()
        await shop.notifications.watcher.look()
        shop.start()
        assert await shop.settle() == [TO_ANA]


async def test_nothing_is_wrong_neither_ends_the_incident_nor_stops_or_delays_its_pages(tmp_path):
    async with team(tmp_path, CHAIN) as shop:
        await shop.fire("Errors")
        await shop.wait(30)
        assert await concludes(shop, "nothing_wrong") == [TO_ANA]
        assert [await shop.wait(30), await shop.wait(60)] == [BEN, CY]
        assert "The model concludes that nothing is wrong." in shop.attempts[-1].message.body
        assert (await shop.incident("Errors")).status == "escalated"


async def test_a_page_that_includes_the_conclusion_is_not_followed_by_an_update(tmp_path):
    async with team(tmp_path, CHAIN) as shop:
        await shop.post("Errors")
        assert await concludes(shop, cause()) == ANA
        assert FOUND_BY_MODEL in shop.attempts[-1].message.body
        assert await shop.wait(30) == []


async def test_an_update_does_not_go_to_the_phone_that_is_only_for_unanswered_pages(tmp_path):
    async with team(tmp_path, '[[routes]]\nnotify = "ana"', people=STEPS) as shop:
        await shop.fire("Errors")
        assert await shop.wait(120) == ["sms: CRITICAL, not acknowledged"]
        await shop.acknowledge("Errors")
        assert await concludes(shop, cause()) == [TO_ANA]


async def test_no_update_is_sent_about_a_silenced_or_ended_incident(tmp_path):
    async with team(tmp_path, CHAIN) as shop:
        await shop.fire("Errors")
        await shop.silence(30, alert="Errors")
        assert await concludes(shop, cause()) == []
        await shop.resolve("Errors")
        assert await concludes(shop, "faulty_alert") == await shop.wait(3600) == []


async def test_a_team_whose_alerts_are_silenced_gets_no_update(tmp_path):
    async with team(tmp_path, DATABASES + CHAIN) as shop:
        await shop.fire("Errors")
        await shop.post("Locks", "critical", "db-orders")
        await shop.merge("Errors", "Locks")
        await shop.silence(30, alert="Locks")
        assert await concludes(shop, cause()) == [TO_ANA]


async def test_a_disagreement_is_sent_with_both_causes_and_an_agreement_is_not_sent(tmp_path):
    async with team(tmp_path, CHAIN) as shop:
        await diagnose(shop.database, await shop.post("Errors"), story.DIAGNOSIS)
        await shop.settle()
        assert await concludes(shop, cause(story.DATABASE, "disk_full")) == []
        assert await concludes(shop, cause()) == [TO_ANA]
        lines = shop.attempts[-1].message.body.splitlines()
        other = "The built-in checks point to another cause: the connection pool of orders-db is exhausted."
        assert lines[0] == f"{FOUND_BY_MODEL} {other}"
        await diagnose(shop.database, (await shop.incident("Errors")).id, Diagnosis(verdict="inconclusive"))
        assert await shop.settle() == []


async def test_the_models_words_are_sent_only_while_the_setting_is_on_and_then_also_if_the_checks_agree(tmp_path):
    agreeing = cause(story.DATABASE, "connection_pool_exhaustion")
    async with team(tmp_path, CHAIN) as shop:
        await diagnose(shop.database, await shop.post("Errors"), story.DIAGNOSIS)
        await shop.settle()
        assert await concludes(shop, cause(), **WORDS) == [TO_ANA]
        assert not has_model_text(str(shop.attempts))
        shop.message_text.may_quote_model = True
        assert await concludes(shop, agreeing, **WORDS) == [TO_ANA]
        agreed = f"Likely: {TITLE}. Found by the model, and the built-in checks agree.\n{IN_ITS_WORDS}\n"
        assert shop.attempts[-1].message.body.startswith(agreed)
        assert await concludes(shop, agreeing, title="The pool is full", continues=2) == []
        assert await concludes(shop, agreeing, cause(is_simultaneous=True), **WORDS) == [TO_ANA]
        assert "2 simultaneous faults" in shop.attempts[-1].message.body
        assert await concludes(shop, cause("search"), title=TITLE, summary="Call Bob about it.") == [TO_ANA]
        body = shop.attempts[-1].message.body
        assert body.startswith(FOUND_BY_MODEL.replace("cart", "search"))
        assert (TITLE in body, "Bob" in body) == (False, False)


async def test_a_page_quotes_to_a_limited_role_only_the_logs_of_its_own_services(tmp_path):
    quoting = story.DIAGNOSIS.updated({"title": "cart fails", "quotations": ('cart logged "no shard" at 10:00 UTC',)})
    async with team(tmp_path, CHAIN) as shop:
        await shop.give_roles(ana="responder", ben="responder:checkout", cy="responder:cart")
        await shop.post("Errors")
        await diagnose(shop.database, (await shop.incident("Errors")).id, quoting)
        assert [await shop.settle(), await shop.wait(60), await shop.wait(60)] == [ANA, BEN, CY]
        bodies = {attempt.to: attempt.message.body for attempt in shop.attempts}
        assert {name for name, body in bodies.items() if "no shard" in body} == {"ana", "cy"}
        assert 'cart logged "[hidden]" at' in bodies["ben"]


async def test_the_line_that_the_model_cites_goes_only_to_those_who_may_read_the_logs_of_its_service(
    tmp_path, monkeypatch
):
    line = "cart: ERROR (0 before, 9 since; 10:00:00) no shard"
    cited = Citation(quote=line, line=line, source="errors and warnings", service="cart")
    monkeypatch.setattr("tests.conclusions.CITED", (cited,))
    async with team(tmp_path, CHAIN) as shop:
        await shop.give_roles(ana="responder", ben="responder:checkout", cy="responder:cart")
        assert [await shop.fire("Errors"), await shop.wait(60), await shop.wait(60)] == [ANA, BEN, CY]
        assert len(await concludes(shop, cause())) == 3
        assert {attempt.to for attempt in shop.attempts if "no shard" in str(attempt.message)} == {"ana", "cy"}


async def test_a_person_with_a_limited_role_and_the_timeline_get_the_fixed_sentence(tmp_path):
    async with team(tmp_path, CHAIN) as shop:
        shop.message_text.may_quote_model = True
        await shop.give_roles(ana="responder", ben="responder:checkout", cy="responder:checkout")
        assert [await shop.fire("Errors"), await shop.wait(60)] == [ANA, BEN]
        assert await concludes(shop, cause(), **WORDS) == [TO_ANA, TO_BEN]
        assert await shop.wait(60) == CY
        bodies = {each.to: each.message.body for each in shop.attempts}
        assert f"Likely: {TITLE}. Found by the model.\n{IN_ITS_WORDS}" in bodies["ana"]
        for limited in ("ben", "cy"):
            assert FOUND_BY_MODEL in bodies[limited]
            assert not has_model_text(bodies[limited])
        async with shop.database.read() as unit:
            sent = await unit.ledger.newest_of((await shop.incident("Errors")).id, ("update.published",), 20)
        assert not has_model_text(str(sent))
        assert sum("also had the model's own title" in each.payload["body"] for each in sent) == 1


async def test_a_page_reports_no_disagreement_if_the_agents_voted_for_the_models_fix(tmp_path):
    async with team(tmp_path, CHAIN) as shop:
        await shop.fire("Errors")
        incident = (await shop.incident("Errors")).id
        await diagnose(shop.database, incident, story.DIAGNOSIS)
        await concludes(shop, cause(), fix=ModelFix(plan=plan(), reason=""))
        assert "The built-in checks point to another cause" in shop.attempts[-1].message.body
        async with shop.database.write() as unit:
            await record_manual_change(unit, incident, "plans.proposed", "resolution", {"plans": [story.json(plan())]})
            await record_manual_change(unit, incident, "quorum.reached", "consensus", story.json(vote_for(plan())))
        await shop.wait(60)
        assert f"{FOUND_BY_MODEL}\n" in shop.attempts[-1].message.body


async def test_an_update_about_a_conclusion_that_is_not_the_cause_still_states_it(tmp_path):
    async with team(tmp_path, CHAIN) as shop:
        shop.message_text.may_quote_model = True
        await diagnose(shop.database, await shop.post("Errors"), story.DIAGNOSIS)
        await shop.settle()
        assert await concludes(shop, cause(story.DATABASE, "disk_full"), confidence="low", **WORDS) == [TO_ANA]
        lines = shop.attempts[-1].message.body.splitlines()
        assert lines[0].endswith("is exhausted. Found by the built-in checks.")
        assert lines[1].startswith(f"In the model's words: {TITLE}.")


async def test_a_page_still_has_the_models_cause_after_many_later_investigations(tmp_path):
    async with team(tmp_path, CHAIN) as shop:
        await shop.fire("Errors")
        await concludes(shop, cause())
        incident, finished = (await shop.incident("Errors")).id, {"stage": "detect", "next": "go_on"}
        async with shop.database.write() as unit:
            for _ in range(MAX_EVENTS):
                await record_manual_change(unit, incident, "stage.finished", "response", finished)
        assert await shop.wait(60) == BEN
        assert FOUND_BY_MODEL in shop.attempts[-1].message.body


async def test_a_page_goes_out_even_if_the_story_cannot_be_built(tmp_path, monkeypatch, caplog):
    monkeypatch.setattr("incident_commander.core.story.building.build_fix", Mock(side_effect=KeyError("plan")))
    async with team(tmp_path, CHAIN) as shop:
        assert await shop.fire("Errors") == ANA
        assert "Open the incident to see its cause and its fix." in shop.attempts[-1].message.body
    assert "the story could not be built" in caplog.text


@pytest.mark.parametrize("is_remembered", [False, True])
async def test_a_command_to_copy_is_announced_once_although_the_cause_is_no_news(tmp_path, is_remembered):
    async with team(tmp_path, CHAIN) as shop:
        await diagnose(shop.database, incident := await shop.post("Errors"), story.DIAGNOSIS)
        await shop.settle()
        await shop.wait(30)
        written = write_fix(incident, "rm /run/queue.lock", limits=None, number=None if is_remembered else 1)
        await store_written_fix(shop.database, *written)
        sent = await shop.settle(), await concludes(shop, cause(story.DATABASE, "disk_full"))
        announced = ["ana: CRITICAL, a command is ready for review"]
        assert sent == ((announced, []) if is_remembered else ([], announced))
        assert "A command is ready for review on the incident's page." in shop.attempts[-1].message.body
        assert "queue.lock" not in str(shop.attempts)
        shop.start()
        assert await shop.settle() == []


async def test_a_remembered_command_is_announced_only_when_the_message_can_refer_to_it(tmp_path):
    async with team(tmp_path, CHAIN) as shop:
        await shop.fire("Errors")
        incident = await shop.incident("Errors")
        async with shop.database.write() as unit:
            await change_status(unit, await read_incident_record(unit, incident.id), "open", "The agents look again.")
        await store_written_fix(shop.database, *write_fix(incident.id, "rm /run/lock", limits=None, number=None))
        await shop.notifications.watcher.look()
        assert not await shop.notifications.courier.deliver()
        assert await shop.settle() == ["ana: CRITICAL, a command is ready for review"]
