"""Lists the kinds of fault that a diagnosis can name."""

from typing import Literal, get_args

FaultKind = Literal[
    "connection_pool_exhaustion",
    "memory_leak",
    "overload",
    "bad_deploy",
    "disk_full",
    "node_failure",
    "dependency_failure",
    "attack_traffic",
    "credential_compromise",
    "certificate_expiry",
    "noisy_neighbour",
    "bad_data",
    "quota_exhaustion",
    "service_down",
    "network_fault",
    "bad_config",
    "lock_contention",
    "slow_queries",
    "queue_backlog",
    "slow_instance",
    "resource_leak",
    "cache_failure",
    "authentication_failure",
    "clock_skew",
    "unschedulable",
    "image_pull_failure",
    "probe_failure",
    "out_of_memory",
    "routing_misconfiguration",
    "volume_failure",
    "control_plane_failure",
    "unknown",
]
FAULTS: dict[str, FaultKind] = {kind: kind for kind in get_args(FaultKind)}
