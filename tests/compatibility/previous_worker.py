"""A worker of the previous release that starts an action, an approval request and an escalation, and then waits.

It is run with that version's package, so it uses that version's names.
"""

import asyncio
import os

import httpx

from incident_commander.core.settings import Settings
from incident_commander.demo.simulator.simulation_requests import SimulationQueue
from incident_commander.server.composition import build_commander, open_worker


def hold_actions(is_running: asyncio.Event) -> None:
    """Let an action reach the simulated company, and never report its result."""
    execute = SimulationQueue.execute

    async def execute_forever(executor, action, key):
        await execute(executor, action, key)
        is_running.set()
        await asyncio.Event().wait()

    SimulationQueue.execute = execute_forever


async def send_alert(api) -> None:
    labels = {"alertname": "unanswered", "service": "unanswered", "severity": "critical"}
    headers = {"Authorization": f"Bearer {os.environ['IC_OPERATOR_TOKEN']}"}
    async with httpx.AsyncClient(transport=httpx.ASGITransport(api), base_url="http://127.0.0.1") as client:
        (await client.post("/api/v2/alerts", json=[{"labels": labels}], headers=headers)).raise_for_status()


async def main() -> None:
    is_running = asyncio.Event()
    hold_actions(is_running)
    async with open_worker(build_commander(Settings())) as commander:
        operations = commander.operations
        await operations.start_scenario("storage_failure", 1, approver="person")
        acting = await operations.start_scenario("database_cascade", 2)
        await is_running.wait()
        while not await operations.approvals.pending():  # noqa: ASYNC110 - there is no event to wait for
            await asyncio.sleep(0.1)
        incident = await operations.incident_of(acting.id)
        await send_alert(commander.api)
        print(f"acting on {incident.id}", flush=True)
        await asyncio.Event().wait()


if __name__ == "__main__":
    asyncio.run(main())
