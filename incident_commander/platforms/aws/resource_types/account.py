"""Describes the metrics, limits and log groups that belong to no type of resource."""

from .metric_sets import Ratio, Set, define_gauge, define_latencies, define_rate
from .resource_type import ResourceLimit

APPLICATION_METRIC_SETS = (
    Set(
        namespace="ApplicationSignals",
        dimensions=("Environment", "Service"),
        service="Service",
        metrics=(
            define_rate("Latency", "request_rate", stat="SampleCount"),
            define_gauge("Fault", "Average", "error_ratio", "ratio"),
            define_gauge("Error", "Average", "client_error_ratio", "ratio"),
            *define_latencies("Latency"),
        ),
    ),
)
"""The metrics that applications report about themselves. They take precedence over those of resources."""

RATIOS = (
    # A load balancer counts only requests for which it found a target, and DynamoDB only those that succeeded.
    Ratio(
        metric="error_ratio",
        part=("_errors", "_errors_of_its_own", "_uncounted_errors"),
        whole=("request_rate", "_without_target", "_uncounted_errors"),
    ),
    Ratio(metric="client_error_ratio", part=("_client_errors",), whole=("request_rate",)),
    Ratio(metric="cache_hit_ratio", part=("_hits",), whole=("_hits", "_misses")),
)
"""The metrics that are computed from those of any type."""

OTHER_LOG_GROUP_PREFIXES = ("/aws/apprunner/",)
"""What precedes a service's name in the log groups of the AWS services whose resources are not read."""


def _vcpu_quota(service: str, instance_class: str) -> ResourceLimit:
    dimensions = {"Service": service, "Type": "Resource", "Resource": "vCPU", "Class": instance_class}
    return ResourceLimit("quota", "AWS/Usage", dimensions, {"ResourceCount": "vcpus"})


QUOTAS = (
    ResourceLimit("quota", "AWS/Lambda", {}, {"ConcurrentExecutions": "concurrent_executions"}),
    _vcpu_quota("EC2", "Standard/OnDemand"),
    _vcpu_quota("EC2", "Standard/Spot"),
    _vcpu_quota("EC2", "G/OnDemand"),
    _vcpu_quota("Fargate", "Standard/OnDemand"),
    _vcpu_quota("Fargate", "Standard/Spot"),
)
"""The service quotas of the whole account that the scan for risks watches."""
