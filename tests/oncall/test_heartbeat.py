"""The heartbeat URL is called only while alerts are stored and pages are delivered."""

from pydantic import SecretStr

from incident_commander.oncall.heartbeat import LeaderHeartbeat

from ..telemetry.json_server import Reply, json_server
from .team import team


async def test_it_stops_while_a_page_and_its_fallback_fail_or_the_database_is_away(tmp_path):
    with json_server() as monitor:
        monitor.answer = lambda _: Reply({})
        async with team(tmp_path, '[[routes]]\nnotify = "ana"') as shop:
            rows = {}
            heartbeat = LeaderHeartbeat(
                SecretStr(f"{monitor.url}/s3cret"), shop.intake, shop.notifications.problem, rows
            )

            async def beats():
                before = len(monitor.requests)
                await heartbeat.beat()
                return len(monitor.requests) - before, rows["heartbeat"].state

            assert await beats() == await beats() == (1, "ok")
            assert await shop.settle() == []
            shop.down = {"ana", "ben", "cy", "dba"}
            await shop.fire("Errors")
            assert await beats() == (1, "ok"), "the fallback has not been tried yet"
            await shop.wait(20)
            assert await beats() == (0, "degraded")
            assert "ana: json://ana.example has not accepted" in rows["heartbeat"].detail
            shop.down = set()
            await shop.wait(20)
            monitor.answer = lambda _: Reply(status=404)
            assert await beats() == (1, "degraded")
            assert "s3cret" not in rows["heartbeat"].detail
            await shop.database.close()
            assert await beats() == (0, "degraded")
