"""Nobody is left believing that an incident has ended after it has come back."""

from .decisions.test_step_options import route
from .team import team


def list_messages(shop, to):
    return [attempt.message for attempt in shop.attempts if attempt.to == to and not attempt.failed]


async def test_a_waiting_all_clear_is_dropped_when_the_incident_comes_back(tmp_path):
    async with team(tmp_path, route()) as shop:
        await shop.fire("Errors")
        await shop.hand_over("Errors", "cy", "ana")
        shop.down = {"cy"}
        await shop.resolve("Errors")
        await shop.fire("Errors")
        shop.down = set()
        await shop.wait(30)
        assert not [message.subject for message in list_messages(shop, "cy") if "closed" in message.subject]
        async with shop.database.read() as unit:
            assert not await unit.outbox.waiting()


async def test_an_all_clear_waits_for_the_end_of_a_recurrence_that_is_not_announced(tmp_path):
    async with team(tmp_path, route()) as shop:
        await shop.fire("Errors")
        shop.down = {"ana"}
        await shop.resolve("Errors")
        await shop.silence(60, services=("checkout",))
        await shop.fire("Errors")
        shop.down = set()
        assert await shop.wait(30) == await shop.wait(30) == []
        assert await shop.resolve("Errors") + await shop.wait(30) == ["ana: CRITICAL, closed"]


async def test_an_all_clear_is_checked_even_if_it_has_not_waited(tmp_path):
    async with team(tmp_path, route()) as shop:
        await shop.fire("Errors")

        async def recur_once():
            del shop.looked
            await shop.post("Errors")

        shop.looked = recur_once
        assert await shop.resolve("Errors") == ["ana: CRITICAL, back, needs you"]


async def test_everybody_who_heard_of_the_end_hears_of_the_recurrence(tmp_path):
    async with team(tmp_path, route()) as shop:
        await shop.fire("Errors")
        await shop.wait(300)
        await shop.hand_over("Errors", "cy", "ana")
        await shop.resolve("Errors")
        await shop.fire("Errors")
        last = {name: list_messages(shop, name)[-1] for name in ("ana", "ben", "cy")}
        assert all(message.subject.startswith("CRITICAL, back") for message in last.values())
        assert [name for name, message in last.items() if message.urgent] == ["ana"]
        assert "handing over" not in last["ana"].body
