"""Many simulations delay other work no more than one does."""

import asyncio

from incident_commander.demo.simulator.clock import yield_to_event_loop


async def test_other_work_runs_between_any_two_steps_of_twenty_simulations():
    order = []

    async def work(mark, steps, pause):
        for _ in range(steps):
            await pause()
            order.append(mark)

    await asyncio.gather(
        work(".", 200, lambda: asyncio.sleep(0)), *(work("s", 3, yield_to_event_loop) for _ in range(20))
    )
    assert order.count("s") == 60
    assert "ss" not in "".join(order)
