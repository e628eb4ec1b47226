"""Lists the Kubernetes checks in order of precedence. The first check that explains a failing pod is used.

Each check is also an evidence rule with the same name.
"""

from collections.abc import Callable, Iterable

from incident_commander.diagnosis.defects.detected import DetectedDefect

from ..view import InspectedCluster
from .admission import refused_pods
from .autoscalers import limited_autoscaler
from .control_plane import stalled_control_plane
from .crashes import crashing_container, failed_job, stuck_pod
from .dependencies import wrong_address
from .images import unavailable_image
from .ingresses import broken_ingress
from .network_policies import blocking_policy
from .nodes import failed_node
from .operators import failing_operator
from .probes import failing_probe
from .removals import blocked_removal
from .runtime import container_cannot_run
from .scheduling import unschedulable_pods
from .services import broken_service
from .volumes import unusable_volume

Check = Callable[[InspectedCluster], Iterable[DetectedDefect]]

CHECKS: tuple[Check, ...] = (
    failed_node,
    stalled_control_plane,
    refused_pods,
    unusable_volume,
    unschedulable_pods,
    unavailable_image,
    container_cannot_run,
    failing_probe,
    crashing_container,
    stuck_pod,
    broken_service,
    wrong_address,
    broken_ingress,
    blocking_policy,
    limited_autoscaler,
    failed_job,
    blocked_removal,
    failing_operator,
)
