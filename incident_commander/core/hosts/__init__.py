"""Defines what the host probe reports. `platforms/hosts/probe/` produces these values.

Everything in a report is untrusted input, and says something only about the host that sent it.
"""

from .answers import ActionStatus, HostReport, HostSample, InspectionAnswer, LogsAnswer, ProbeAnswer
from .disks import DISPOSABLE_PATH, Disk, DiskSample, FileGrowth, FileWriter
from .events import (
    FileChange,
    HostEvent,
    HostRelease,
    LimitChange,
    PackageChange,
    Permissions,
    ProbeEvent,
    Restore,
    ServiceEvent,
)
from .fields import (
    MAX_ITEMS,
    MAX_NAME_CHARACTERS,
    MAX_TEXT_CHARACTERS,
    Amount,
    Count,
    Name,
    OptionalName,
    Port,
    Reported,
    Seconds,
    Text,
)
from .firewall import Firewall, FirewallChange, FirewallRule, FirewallSet, FirewallUndo
from .logs import JOURNAL, KERNEL_JOURNAL, MAX_CHUNK_LINES, HostLog, LogChunk, LogLines
from .permits import PROBE_POLICY_FILE, CommandLimits, HostSection, Permit
from .runaways import RunawayFile, RunawayProcess
from .services import (
    BlockingSession,
    ConfiguredLimit,
    HostCertificate,
    HostConnection,
    HostService,
    Listener,
    ObservedEndpoint,
    ServiceSample,
)
from .state import HostState, WriteFailure, WriteProblem

__all__ = [
    "DISPOSABLE_PATH",
    "JOURNAL",
    "KERNEL_JOURNAL",
    "MAX_CHUNK_LINES",
    "MAX_ITEMS",
    "MAX_NAME_CHARACTERS",
    "MAX_TEXT_CHARACTERS",
    "PROBE_POLICY_FILE",
    "ActionStatus",
    "Amount",
    "BlockingSession",
    "CommandLimits",
    "ConfiguredLimit",
    "Count",
    "Disk",
    "DiskSample",
    "FileChange",
    "FileGrowth",
    "FileWriter",
    "Firewall",
    "FirewallChange",
    "FirewallRule",
    "FirewallSet",
    "FirewallUndo",
    "HostCertificate",
    "HostConnection",
    "HostEvent",
    "HostLog",
    "HostRelease",
    "HostReport",
    "HostSample",
    "HostSection",
    "HostService",
    "HostState",
    "InspectionAnswer",
    "LimitChange",
    "Listener",
    "LogChunk",
    "LogLines",
    "LogsAnswer",
    "Name",
    "ObservedEndpoint",
    "OptionalName",
    "PackageChange",
    "Permissions",
    "Permit",
    "Port",
    "ProbeAnswer",
    "ProbeEvent",
    "Reported",
    "Restore",
    "RunawayFile",
    "RunawayProcess",
    "Seconds",
    "ServiceEvent",
    "ServiceSample",
    "Text",
    "WriteFailure",
    "WriteProblem",
]
