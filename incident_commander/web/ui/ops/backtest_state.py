"""The event handlers of the Backtest tab."""

import asyncio

import reflex as rx

from incident_commander.core.access import validate_reason
from incident_commander.core.texts.wording import format_count
from incident_commander.incidents.backtest.service import import_outcome_sheet
from incident_commander.web.views.operations import Operations

from ..operator import OperatorState, run_control
from ..services import get_running_services

DEMO_INCIDENTS = 6


class BacktestState(OperatorState):
    @rx.event(background=True)
    async def start(self, form: dict[str, str]) -> None:
        """Start a backtest, or continue an interrupted one."""

        async def work(operations: Operations, by: str) -> str:
            written = str(form.get("days") or "").strip()[:40]
            try:
                days = float(written.replace(",", "."))
            except ValueError as error:
                raise ValueError(f"{written!r} is not a number of days; enter a number, such as 90") from error
            await operations.backtesting.start(days, DEMO_INCIDENTS if form.get("past") == "practice" else 0)
            get_running_services().live.notify(frozenset())
            return ""

        await run_control(self, "backtest", work)

    @rx.event(background=True)
    async def fill_in(self, form: dict[str, str]) -> None:
        """Import a pasted sheet that records what actually happened in each incident."""

        async def work(operations: Operations, by: str) -> str:
            folder = operations.backtesting.backtests.folder(str(form.get("backtest") or ""))
            rows = await asyncio.to_thread(
                import_outcome_sheet, folder, str(form.get("sheet") or "").encode(errors="replace")
            )
            get_running_services().live.notify(frozenset())
            return f"Read {format_count(rows, 'filled-in row')}."

        await run_control(self, "sheet", work)

    @rx.event(background=True)
    async def confirm(self, form: dict[str, str]) -> None:
        """Confirm the report that the viewer sees."""

        async def work(operations: Operations, by: str) -> str:
            id, seen, reason = (str(form.get(name) or "") for name in ("backtest", "report", "reason"))
            changes = (await operations.backtesting.confirm(id, seen, by, validate_reason(reason))).changes
            moved = (
                f"The trust level of {each.action} changed from {each.before} to {each.after}."
                for each in changes
                if each.before != each.after
            )
            return " ".join(moved) or "The backtest is confirmed. No trust level changed."

        await run_control(self, "confirm-backtest", work)
