"""A service that has a problem of its own does not undo a fix, and every other guard does."""

from dataclasses import replace

import numpy as np
import pytest

from incident_commander.fixes.verification.guards import was_already_failing
from tests.fixes.verification.test_verification import DONE, before

from ..scripted import GATEWAY, ORDERS, Calls, scripted_incident
from .test_acting import reason


async def test_a_working_fix_stays_if_a_failing_service_without_a_link_gets_worse(tmp_path):
    async with scripted_incident(tmp_path) as world:
        world.topology = Calls(((GATEWAY, "thumbnails"),))
        world.gauges.errors = (0.4, lambda _: 0.9)
        record = await world.run()
        assert (record.incident.status, record.latest("rollback.requested")) == ("escalated", None)
        assert (await reason(world)).startswith(
            "The fix could not be verified. Error ratio of gateway got worse and did not stay below 60%. Before the "
            "action it was 40%. The fix may not be the cause, because gateway was already failing and has no known "
            "link to it. The fix was not undone."
        )


@pytest.mark.parametrize(
    ("calls", "errors_before", "latency_after", "why"),
    [
        ((), 0.001, 50.0, "A safety check failed."),
        (((GATEWAY, "cart"), ("cart", ORDERS)), 0.4, 50.0, "A safety check failed."),
        (((ORDERS, GATEWAY),), 0.4, 50.0, "A safety check failed."),
        ((), 0.4, 400.0, "The fix did not work."),
    ],
)
async def test_a_fix_is_undone_if_it_harms_a_healthy_or_linked_service_or_does_not_work(
    tmp_path, calls, errors_before, latency_after, why
):
    async with scripted_incident(tmp_path) as world:
        world.topology = Calls(calls)
        world.gauges.errors = (errors_before, lambda _: 0.9)
        world.gauges.latency = (400.0, lambda _: latency_after)
        record = await world.run()
        assert record.latest("rollback.requested") is not None
        assert (await reason(world)).startswith(why)


@pytest.mark.parametrize(
    ("metric", "unit", "usual", "latest", "is_failing"),
    [
        ("error_ratio", "ratio", 0.03, 0.03, False),
        ("error_ratio", "ratio", 0.0, 0.03, True),
        ("error_ratio", "percent", 40.0, 40.0, True),
        ("latency_p99_ms", "ms", 900.0, 1000.0, False),
        ("latency_p99_ms", "ms", 40.0, 900.0, True),
    ],
)
def test_a_service_is_failing_if_it_is_much_worse_than_usual_or_has_many_errors(
    metric, unit, usual, latest, is_failing
):
    series = replace(before(np.repeat([usual, latest], [40, 10]).tolist(), GATEWAY, metric), unit=unit)
    assert was_already_failing(series, latest, DONE.timestamp()) == is_failing
