"""The event handlers of the table of allowed fixes."""

import reflex as rx

from incident_commander.core.entries import NotSaved
from incident_commander.core.fixes.policy import FIX_LEVELS
from incident_commander.web.views.allowed_fixes import (
    AllowedFixesView,
    build_allowed_fixes_view,
    identify_fix_rows,
    list_fix_rows,
)
from incident_commander.web.views.operations import Operations
from incident_commander.web.views.pages.address import MAX_PARAMETER_LENGTH

from ..operator import (
    CALLER,
    TOAST,
    Form,
    OperatorState,
    assign_changed_vars,
    localise_for_viewer,
    run_control,
    show_trouble,
)
from ..services import get_access_service, get_running_services

SET_LEVEL = f"{TOAST}fix "
"""The name of the control that sets a level, which is followed by the ID of the cell or the rows."""
CHECK_AGAIN = f"{TOAST}check fixes"
MAX_CHECK_SECONDS = 20.0
"""How long "Check again" waits. A system that answers later is shown when the table is read again."""


class AllowedFixesState(OperatorState):
    """The page of the table that one viewer sees."""

    ready: bool = False
    trouble: str = ""
    search: str = ""
    view: AllowedFixesView = AllowedFixesView()

    @rx.event()
    async def enter(self) -> None:
        """Show the first page, or the service that the address names."""
        self.search = self.router.url.query_parameters.get("service", "")[:MAX_PARAMETER_LENGTH]
        await self._read_page(page=0)

    @rx.event()
    async def look(self) -> None:
        """Read the table again. This handler runs every few seconds."""
        await self._read_page(self.view.page)

    @rx.event()
    async def find(self, form: Form) -> None:
        self.search = str(form.get("q") or "").strip()[:MAX_PARAMETER_LENGTH]
        await self._read_page(page=0)

    @rx.event()
    async def turn_page(self, step: int) -> None:
        await self._read_page(self.view.page + (1 if step == 1 else -1))

    @rx.event(background=True)
    async def set_level(self, chosen: str, level: str) -> None:
        """Set the level of a cell, of a row, or of all rows that match the search."""
        chosen = str(chosen)[:MAX_PARAMETER_LENGTH]

        async def work(operations: Operations, by: str) -> str:
            table, who = operations.allowed_fixes, CALLER.get()
            rows_id, _, action = chosen.partition("-")
            await table.inventory.update(wait_seconds=0)
            rows = list_fix_rows(table, who, self.search)
            if rows_id != identify_fix_rows(rows):
                rows = [row for row in rows if identify_fix_rows([row]) == rows_id]
            try:
                if not rows or level not in FIX_LEVELS:
                    raise NotSaved("Nothing was saved, because the services have changed. Review them and try again.")
                return await table.set_level(who, rows, FIX_LEVELS[FIX_LEVELS.index(level)], action)
            finally:
                async with self:
                    await self._read_page(self.view.page)

        await run_control(self, SET_LEVEL + chosen, work)

    @rx.event(background=True)
    async def check_again(self) -> None:
        """Ask the systems again what they allow, for example after a host's file was edited."""

        async def work(operations: Operations, by: str) -> str:
            inventory = operations.allowed_fixes.inventory
            await inventory.update(MAX_CHECK_SECONDS, anew=True)
            async with self:
                await self._read_page(self.view.page)
            return "Some systems have not answered yet." if inventory.is_surveying else "The table is up to date."

        await run_control(self, CHECK_AGAIN, work)

    async def _read_page(self, page: int) -> None:
        with show_trouble(self):
            operations, accounts = get_running_services().operations, get_access_service().identity.accounts
            view = await build_allowed_fixes_view(operations, accounts, CALLER.get(), self.search, page)
            assign_changed_vars(self, {"ready": True, "trouble": "", "view": localise_for_viewer(self, view)})
