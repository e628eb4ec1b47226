"""What the name of a CloudWatch metric says about its condition, and about the statistic to read."""

import pytest

from incident_commander.diagnosis.meaning.conditions import (
    choose_metric_statistic,
    infer_measure_from_name,
    infer_metric_condition,
)

EXPECTED = {
    ("credits", "lowest"): "BurstCreditBalance CPUCreditBalance EBSIOBalance%",
    ("borrowed_credits", "mean"): "CPUSurplusCreditBalance",
    ("headroom", "lowest"): "FreeStorageCapacity FreeableMemory RabbitMQDiskFree AuroraVolumeBytesLeftTotal",
    ("fullness", "highest"): "PercentIOLimit KafkaDataLogsDiskUsed JVMMemoryPressure disk_used_percent",
    ("throttling", "total"): "ExecutionThrottled ReadThrottleEvents WriteProvisionedThroughputExceeded",
    ("throttling", "highest"): "VolumeIOPSExceededCheck",
    ("rejections", "total"): "RejectedConnectionCount ThreadpoolWriteRejected",
    ("port_errors", "total"): "ErrorPortAllocation PortAllocationErrorCount",
    ("failed_check", "highest"): "StatusCheckFailed_System",
    ("blocked_writes", "highest"): "ClusterIndexWritesBlocked",
    ("bad_state", "highest"): "ClusterStatus.red OfflinePartitionsCount KMSKeyInaccessible",
    ("good_state", "lowest"): "TunnelState MasterReachableFromNode",
    (None, "total"): "ExecutionsFailed ExecutionsStarted InvocationServerErrors NumberOfMessagesDeleted Count",
    (None, "mean"): "CPUUtilization MemoryFree ReadIOPS 5xxErrorRate MaxOffsetLag HealthCheckStatus ClientConnections",
}


@pytest.mark.parametrize("expected", EXPECTED)
def test_a_name_gives_its_condition_and_its_statistic(expected):
    measures = {name: infer_measure_from_name(name) for name in EXPECTED[expected].split()}
    read = {
        name: (infer_metric_condition(measure), choose_metric_statistic(measure)) for name, measure in measures.items()
    }
    assert read == dict.fromkeys(measures, expected)
