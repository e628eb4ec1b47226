"""Lists the checks of an AWS account. Of two equally certain defects in a service, that of the earlier check is used.

Each check is also an evidence rule with the same name.
"""

from collections.abc import Callable, Iterable

from incident_commander.diagnosis.defects.detected import DetectedDefect

from ..view import InspectedAccount
from .changes import changed_setting
from .network import blocked_path
from .permissions import denied_permission
from .problems import broken_resource
from .refusals import refused_request
from .states import bad_state, reached_limit, stated_failure

CHECKS: tuple[Callable[[InspectedAccount], Iterable[DetectedDefect]], ...] = (
    bad_state,
    blocked_path,
    denied_permission,
    stated_failure,
    reached_limit,
    broken_resource,
    changed_setting,
    refused_request,
)
