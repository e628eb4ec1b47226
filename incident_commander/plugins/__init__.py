"""Exports everything that a plugin needs to import. These names are stable; see `docs/development/plugins.md`."""

from incident_commander.core.base import JsonObject
from incident_commander.core.extensions.contracts import (
    ActionExecutor,
    AlertSource,
    Controller,
    EvidenceRule,
    Finding,
    IncomingAlert,
    InvalidRequest,
    Options,
    TelemetrySource,
)
from incident_commander.core.fixes.plan import Action
from incident_commander.core.ports import ActionFailed
from incident_commander.core.telemetry import (
    AlertSignal,
    Change,
    LogRecord,
    MetricSeries,
    Observations,
    Service,
    Span,
    Topology,
    Window,
)

__all__ = [
    "Action",
    "ActionExecutor",
    "ActionFailed",
    "AlertSignal",
    "AlertSource",
    "Change",
    "Controller",
    "EvidenceRule",
    "Finding",
    "IncomingAlert",
    "InvalidRequest",
    "JsonObject",
    "LogRecord",
    "MetricSeries",
    "Observations",
    "Options",
    "Service",
    "Span",
    "TelemetrySource",
    "Topology",
    "Window",
]
