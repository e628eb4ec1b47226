"""What is read for an incident, and who is named for it."""

import asyncio
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from unittest.mock import AsyncMock

import numpy as np

from incident_commander.core.base import ServiceName
from incident_commander.core.fixes.self_test import SELF_TEST_NAME
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.provenance import Provenance
from incident_commander.core.telemetry import Change, Gap, Incomplete, MetricSeries, Topology, Window
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.incidents.collecting.observe import collect_telemetry
from incident_commander.telemetry.unconfigured import build_live_environment

NOON = datetime(2026, 3, 1, 12, tzinfo=UTC)
PART = Gap(signal="metrics", reason="two of three answered", remedy="see to the third")
LOST = Gap(signal="topology", reason="half of it is unknown", remedy="ask somebody")
CART, MAIL = ServiceName("cart"), ServiceName("mail")


class Partly:
    """Metrics of two services from three sources, and half a topology."""

    async def metrics(self, window: Window) -> tuple[MetricSeries, ...]:
        def series(service: ServiceName, metric: str, source: str) -> MetricSeries:
            return MetricSeries(service, metric, "count", np.array([NOON.timestamp()]), np.array([1.0]), source)

        read = (
            series(CART, "a", "one"),
            series(CART, "b", "two"),
            series(CART, "c", "one"),
            series(MAIL, "a", "three"),
            series(SELF_TEST_NAME, "errors", "one"),
        )
        return Incomplete(read, (PART, PART))

    async def topology(self) -> Topology:
        return Topology(calls=((CART, MAIL),), gaps=(LOST,), source="a map")


async def test_a_part_that_is_missing_is_a_gap_once_and_every_statement_names_its_source() -> None:
    environment = replace(build_live_environment(DenyAll()), metrics=Partly(), topology=Partly())
    seen, impact = await collect_telemetry(environment, NOON, NOON + timedelta(minutes=5))
    assert impact is None
    assert [gap for gap in seen.gaps if gap.signal in ("metrics", "topology")] == [PART, LOST]
    assert {gap.signal for gap in seen.gaps} == {"metrics", "topology", "logs", "traces", "changes", "impact"}
    assert seen.provenance_of("metrics", CART) == Provenance(kind="live", source="one; two")
    assert seen.provenance_of("metrics", MAIL).source == "three"
    assert seen.provenance_of("metrics").source == "one; two; three"
    assert seen.provenance_of("topology", CART).source == "a map"
    assert seen.provenance_of("logs", CART) == seen.provenance


async def test_other_incidents_do_not_see_the_function_that_a_self_test_breaks() -> None:
    environment = replace(build_live_environment(DenyAll()), metrics=Partly())
    seen, _ = await collect_telemetry(environment, NOON, NOON + timedelta(minutes=5))
    assert {series.service for series in seen.metrics} == {CART, MAIL}


async def test_a_cluster_is_read_at_the_same_time_as_the_metrics_and_its_failure_is_a_gap() -> None:
    both_asked = asyncio.Barrier(2)
    refused = Gap(signal="cluster", reason="it refused the request", remedy="renew the token")

    class Waiting:
        async def metrics(self, window: Window) -> tuple[MetricSeries, ...]:
            await both_asked.wait()
            return ()

        async def cluster(self) -> None:
            await both_asked.wait()
            raise SourceUnavailable(refused)

    environment = replace(build_live_environment(DenyAll()), metrics=Waiting(), clusters=(Waiting(),))
    seen, _ = await collect_telemetry(environment, NOON, NOON + timedelta(minutes=5))
    assert refused in seen.gaps


async def test_a_reported_change_is_not_attributed_to_the_source_of_another_services_changes() -> None:
    reported = Change(at=NOON, service=CART, kind="deploy", reference="1.1", summary="Deploy cart 1.1")
    changes = AsyncMock()
    changes.changes.return_value = (reported, reported.updated({"service": MAIL, "source": "the probe on web-1"}))
    seen, _ = await collect_telemetry(replace(build_live_environment(DenyAll()), changes=changes), NOON, NOON)
    assert seen.provenance_of("changes", CART).source == "the reported changes"
