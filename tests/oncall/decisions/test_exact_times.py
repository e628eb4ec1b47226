"""A route with exact times pages every step and repeats on time, whoever the earlier steps have paged."""

import pytest

from tests.oncall.team import team

ANA = """
people.ana.notify = "json://ana.example"
people.ana.then = [{ after_minutes = 2, notify = "json://later.example" }]
"""
ROUTE = '[[routes]]\nnotify = "ana"\nthen = "ana"\ntake_within_minutes = [3, 4]\nrepeat = 1\nexact_times = {}'


@pytest.mark.parametrize(("exact_times", "minutes"), [("true", [0, 3, 7, 10]), ("false", [0, 5])])
async def test_a_step_pages_the_same_person_again_only_with_exact_times(tmp_path, exact_times, minutes):
    async with team(tmp_path, ROUTE.format(exact_times), people=ANA) as on_call:
        start = on_call.now
        await on_call.fire("Down")
        for _ in range(12):
            await on_call.wait(60)

    pages = [attempt for attempt in on_call.attempts if attempt.to == "ana" and attempt.message.urgent]
    assert [(page.at - start).total_seconds() / 60 for page in pages] == minutes
