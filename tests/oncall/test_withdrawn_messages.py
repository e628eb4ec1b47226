"""SQLite reuses the number of a withdrawn message, such as a drill's page. The next message must still be sent."""

from unittest.mock import patch

from incident_commander.oncall.delivery.publishing import build_installation_notice

from .team import team

ROUTE = '[[routes]]\nnotify = "ana"'


async def queue_drill(shop):
    """Queue a message about the installation for Ana, and return a function that withdraws it."""
    message = build_installation_notice(
        "Drill", "Open the link.", "critical", shop.notifications.routing.channels_of("ana"), shop.now
    )
    async with shop.database.write() as unit:
        number = await unit.outbox.add(message)

    async def withdraw():
        async with shop.database.write() as unit:
            await unit.outbox.update(number, message.updated({"deliveries": ()}))

    return withdraw


def list_delivered_to_ana(shop):
    return [attempt.message.subject for attempt in shop.attempts if attempt.to == "ana" and not attempt.failed]


async def test_a_page_is_sent_after_a_failed_message_was_withdrawn(tmp_path):
    async with team(tmp_path, ROUTE) as shop:
        withdraw = await queue_drill(shop)
        shop.down.add("ana")
        await shop.settle()
        await withdraw()
        shop.down.clear()
        await shop.fire("Down")
        await shop.wait(30)
    assert list_delivered_to_ana(shop) == ["CRITICAL, needs you: Down on checkout"]


async def test_a_page_is_sent_after_a_message_was_withdrawn_during_its_delivery(tmp_path):
    async with team(tmp_path, ROUTE) as shop:
        withdraw, send, courier = await queue_drill(shop), shop.send, shop.notifications.courier

        async def send_slowly(channel, message):
            if "Drill" in message.subject:
                await withdraw()
                with patch.object(courier, "deliver", return_value=False):
                    await shop.fire("Down")
            return await send(channel, message)

        with patch.object(shop, "send", send_slowly):
            await shop.settle()
            await shop.wait(30)
    assert list_delivered_to_ana(shop)[1:] == ["CRITICAL, needs you: Down on checkout"]
