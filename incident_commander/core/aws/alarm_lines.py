"""Recognises the log lines that record the state changes of CloudWatch alarms."""

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import LogRecord

ALARM_WRITER = ServiceName("cloudwatch")
"""The service name under which alarm changes are logged. It is not one of the monitored services."""


def remove_alarm_lines(logs: tuple[LogRecord, ...]) -> tuple[LogRecord, ...]:
    """Return the log lines that are not from the history of the alarms."""
    return tuple(line for line in logs if not (line.service == ALARM_WRITER and line.message.startswith("alarm ")))
