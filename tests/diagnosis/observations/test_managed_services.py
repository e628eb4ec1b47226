"""A decisive metric of a managed service becomes the stated cause, and routine movement does not."""

from datetime import UTC, datetime, timedelta

import numpy as np
import pytest

from incident_commander.core.aws.cloudwatch_names import build_cloudwatch_help
from incident_commander.core.telemetry import AlertSignal, MetricSeries, Observations, Window
from incident_commander.diagnosis.root_cause.pipeline import analyse_incident
from incident_commander.platforms.aws.telemetry.metrics.readings import convert_to_snake_case
from incident_commander.platforms.aws.telemetry.metrics.statistics import infer_metric_definition

FIRED = datetime(2026, 3, 4, 12, tzinfo=UTC)


def diagnosis(period=60, **metrics):
    """Diagnose an alarm on `store`. Each metric has one value until seven minutes before it, and then another."""
    seconds = np.arange(-2100.0, -179.0, period)
    discovered = tuple(
        MetricSeries(
            service="store",
            metric=convert_to_snake_case(name),
            unit=infer_metric_definition(name).unit,
            timestamps=FIRED.timestamp() + seconds,
            values=np.where(seconds < -420, float(before), after),
            reach=period,
            help=build_cloudwatch_help(name, "AWS/Any", "on average"),
        )
        for name, (before, after) in metrics.items()
    )
    window = Window(start=FIRED - timedelta(hours=1), end=FIRED + timedelta(minutes=1))
    telemetry = Observations(window, FIRED, alerts=(AlertSignal("alarm", "store", FIRED),), discovered=discovered)
    return analyse_incident(telemetry, {"store": FIRED}).diagnosis


@pytest.mark.parametrize("period", [60, 300])
@pytest.mark.parametrize(
    ("name", "values", "fault"),
    [
        ("FreeStorageSpace", (9000, 0), "disk_full"),
        ("KafkaDataLogsDiskUsed", (99.5, 100), "disk_full"),
        ("BurstCreditBalance", (40, 0.2), "quota_exhaustion"),
        ("PercentIOLimit", (30, 100), "quota_exhaustion"),
        ("ExecutionThrottled", (0, 3), "quota_exhaustion"),
        ("ErrorPortAllocation", (0, 3), "quota_exhaustion"),
        ("StatusCheckFailed_System", (0, 1), "node_failure"),
        ("OfflinePartitionsCount", (0, 12), "service_down"),
        ("TunnelState", (1, 0), "service_down"),
    ],
)
def test_a_decisive_metric_is_the_stated_cause(name, values, fault, period):
    result = diagnosis(period, **{name: values})
    assert (result.verdict, result.hypotheses[0].fault) == ("likely", fault)
    assert f"{name} of store" in result.headline


@pytest.mark.parametrize(
    "metrics",
    [
        {"FreeStorageSpace": (9000, 6000), "BurstCreditBalance": (100, 40), "PercentIOLimit": (30, 80)},
        {"ThrottledRequests": (0, 0.1)},
        {"MemoryFree": (9000, 10), "MemoryUsed": (4e9, 9e9)},
        {"CPUCreditBalance": (40, 0), "CPUSurplusCreditBalance": (0, 3)},
        {"CPUCreditBalance": (40, 0), "CPUUtilization": (60, 60.5)},
    ],
)
def test_routine_movement_is_no_cause(metrics):
    assert diagnosis(**metrics).verdict == "inconclusive"
