"""The watcher notices every delivery, because the wait for the next escalation step starts with it."""

from unittest.mock import patch

from incident_commander.oncall.decisions.histories import Histories

from ..team import team
from .test_step_options import names

ROUTE = '[[routes]]\nnotify = "ana"\nthen = "ben"\ntake_within_minutes = 5'


async def test_a_page_that_is_delivered_while_the_watcher_reads_still_escalates(tmp_path, home):
    async with team(tmp_path, ROUTE, home=home) as shop:
        watcher, courier, follow = shop.notifications.watcher, shop.notifications.courier, Histories.follow

        async def follow_and_deliver(*arguments):
            events = await follow(*arguments)  # This query fixes the snapshot that the watcher sees.
            await courier.deliver()
            return events

        await shop.post("Down")
        with patch.object(courier, "deliver", return_value=False):
            assert await shop.settle() == []
        with patch.object(Histories, "follow", follow_and_deliver):
            await watcher.look()
        assert [attempt.to for attempt in shop.attempts] == ["ana"]
        assert names(await shop.wait(300)) == ["ben"]


async def test_a_page_whose_delivery_a_former_leader_has_recorded_still_escalates(tmp_path):
    async with team(tmp_path, ROUTE) as shop:
        former = shop.notifications.courier
        shop.start()
        await shop.post("Down")
        with patch.object(shop.notifications.courier, "deliver", return_value=False):
            assert await shop.settle() == []
        await former.deliver()
        assert [attempt.to for attempt in shop.attempts] == ["ana"]
        assert names(await shop.wait(300)) == ["ben"]


async def test_a_page_that_fails_while_the_watcher_reads_escalates_at_once(tmp_path):
    async with team(tmp_path, ROUTE) as shop:
        courier, follow = shop.notifications.courier, Histories.follow

        async def follow_and_deliver(*arguments):
            events = await follow(*arguments)
            await courier.deliver()
            return events

        shop.down.add("ana")
        await shop.post("Down")
        with patch.object(courier, "deliver", return_value=False):
            assert await shop.settle() == []
        with patch.object(Histories, "follow", follow_and_deliver):
            await shop.notifications.watcher.look()
        await shop.settle()
        assert "ben" in [attempt.to for attempt in shop.attempts]
