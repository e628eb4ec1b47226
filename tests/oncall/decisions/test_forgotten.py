"""An acknowledgement expires after the time that its route sets, and the steps start again if alerts still fire."""

from incident_commander.incidents.people.assignment import record_acknowledgement

from ..team import team

ROUTE = '[[routes]]\nnotify = "ana"\nthen = "ben"\nrepeat = false\npage_again_after_minutes = 30\n'
DATABASES = '[[routes]]\nservices = "db-*"\nnotify = "dba"\nrepeat = false\n'
AGAIN = ["ana: CRITICAL, still firing, acknowledgement expired"]


async def releases(shop, key):
    incident = await shop.incident(key)
    async with shop.database.read() as unit:
        events = await unit.ledger.of_incident(incident.id)
    return [(event.payload["by"], event.payload["reason"]) for event in events if event.kind == "incident.released"]


async def test_each_acknowledgement_expires_once_also_after_a_restart_and_says_why(tmp_path):
    async with team(tmp_path, ROUTE) as shop:
        await shop.fire("Errors")
        for _ in range(2):
            await shop.acknowledge("Errors")
            assert await shop.wait(1799) == []
            shop.start()
            assert await shop.wait(1) == AGAIN
            assert shop.attempts[-1].message.body.startswith("You are paged because the acknowledgement has expired")
            assert (await shop.incident("Errors")).taken_by == ""
            shop.start()
            assert await shop.wait(600) == ["ben: CRITICAL, not acknowledged"]
        assert await releases(shop, "Errors") == [("ana", "it expired after 30 min, and alerts are still firing")] * 2


async def test_it_expires_only_on_its_own_route_and_only_while_that_route_has_alerts(tmp_path):
    async with team(tmp_path, DATABASES + ROUTE) as shop:
        await shop.fire("Errors")
        await shop.fire("Locks", "critical", "db-orders")
        await shop.merge("Errors", "Locks")
        await shop.acknowledge("Errors")
        assert await shop.wait(1800) == AGAIN
        await shop.acknowledge_for_team("Errors", "ana")
        await shop.resolve("Errors")
        assert await shop.wait(86400) == []


async def test_a_route_that_shares_its_steps_with_another_keeps_its_own_time(tmp_path):
    lasting = '[[routes]]\nservices = "search"\nnotify = "ana"\nthen = "ben"\n'
    async with team(tmp_path, lasting + ROUTE) as shop:
        await shop.fire("Slow", "critical", "search")
        await shop.fire("Errors")
        await shop.merge("Slow", "Errors")
        await shop.acknowledge("Slow")
        assert await shop.wait(1800) == AGAIN


async def test_a_snooze_delays_the_page(tmp_path):
    async with team(tmp_path, ROUTE) as shop:
        await shop.fire("Errors")
        await shop.acknowledge("Errors")
        await shop.pause("Errors", "snooze", "ana", 60)
        assert await shop.wait(3599) == []
        assert await shop.wait(1) == AGAIN


async def test_an_alert_that_returns_pages_after_an_answer_to_the_new_page(tmp_path):
    async with team(tmp_path, ROUTE) as shop:
        await shop.fire("Errors")
        await shop.fire("Note", "low")
        await shop.acknowledge("Errors")
        async with shop.database.read() as unit:
            seen = await unit.paging.newest_sequence()
        await shop.wait(1800)
        await shop.wait(600)
        await record_acknowledgement(shop.database, (await shop.incident("Errors")).id, "ana", "ana", seen=seen)
        assert await shop.wait(1200) == []
        await shop.resolve("Errors")
        assert any(message.startswith("ana: CRITICAL") for message in await shop.fire("Errors"))
        assert await shop.wait(600) == ["ben: CRITICAL, not acknowledged"]
