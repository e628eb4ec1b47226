"""Background jobs that can catch up later give way to more urgent work."""

from incident_commander.server.operating.jobs import skip_while


async def test_a_step_is_skipped_only_while_the_worker_is_busy():
    is_busy, runs = True, []

    async def store_totals():
        runs.append(is_busy)

    step = skip_while(lambda: is_busy, store_totals)
    await step()
    is_busy = False
    await step()

    assert runs == [False]
