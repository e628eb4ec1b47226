"""The event handlers of backtests in Settings."""

import asyncio

from incident_commander.core.access import validate_reason
from incident_commander.core.fixes.plan import TRUST_LEVEL_WORDS
from incident_commander.core.texts.wording import format_as_label, format_count
from incident_commander.incidents.backtest.service import import_outcome_sheet
from incident_commander.web.views.operations import Operations

from ..operator import Form, OperatorState, handle_form
from ..services import get_running_services

DEMO_INCIDENTS = 6


class BacktestState(OperatorState):
    @handle_form("backtest")
    async def start(self, operations: Operations, by: str, form: Form) -> str:
        """Start a backtest, or continue an interrupted one."""
        written = form["days"].strip()[:40]
        try:
            days = float(written.replace(",", "."))
        except ValueError as error:
            raise ValueError(f"{written!r} is not a number of days; enter a number, such as 90") from error
        await operations.backtesting.start(days, DEMO_INCIDENTS if form.get("past") == "practice" else 0)
        get_running_services().live.notify(frozenset())
        return ""

    @handle_form("sheet")
    async def fill_in(self, operations: Operations, by: str, form: Form) -> str:
        """Import a pasted sheet that records what actually happened in each incident."""
        folder = operations.backtesting.backtests.folder(form["backtest"])
        rows = await asyncio.to_thread(import_outcome_sheet, folder, form["sheet"].encode(errors="replace"))
        get_running_services().live.notify(frozenset())
        return f"Read {format_count(rows, 'filled-in row')}."

    @handle_form("confirm-backtest")
    async def confirm(self, operations: Operations, by: str, form: Form) -> str:
        """Confirm the report that the viewer sees."""
        id, seen, reason = (form[name] for name in ("backtest", "report", "reason"))
        changes = (await operations.backtesting.confirm(id, seen, by, validate_reason(reason))).changes
        moved = (
            f"{format_as_label(change.action)} changed from {TRUST_LEVEL_WORDS[change.before]} "
            f"to {TRUST_LEVEL_WORDS[change.after]}."
            for change in changes
            if change.before != change.after
        )
        return " ".join(moved) or "The backtest is confirmed. The allowed fixes stay the same."
