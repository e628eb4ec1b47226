"""Scripted answers to people's questions, and log lines for the tools to read."""

from dataclasses import replace
from unittest.mock import patch

from incident_commander.core.telemetry import Change, LogRecord
from incident_commander.incidents.stages import Stages
from incident_commander.llm.chat import ANSWER, ToolUse

ALERT = "The alert ordersDown on orders is firing"
LINE = "ledger checksum differs in segment 41"


def statements(*said: tuple[str, ...]) -> ToolUse:
    """An answer. Each statement is its text, followed by its quotations."""
    return ToolUse(name=ANSWER, input={"statements": [{"evidence": quotes, "text": text} for text, *quotes in said]})


def with_logs():
    """Adds a log line of `orders`, one of `payroll`, and a change of no known service to every incident."""
    case_at = Stages.case_at

    async def read(self, record, environment, now, reading=None):
        case = await case_at(self, record, environment, now, reading)
        logs = (
            LogRecord(now, "orders", "ERROR", f"{LINE} for ana@example.com"),
            LogRecord(now, "payroll", "ERROR", "salary export failed"),
        )
        changes = (Change(kind="deploy", service=None, at=now, reference="r1", summary="salary tables"),)
        return replace(case, observations=replace(case.observations, logs=logs, changes=changes))

    return patch.object(Stages, "case_at", read)
