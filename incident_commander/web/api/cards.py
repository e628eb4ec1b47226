"""Serves the small pages that open from a link in a notification."""

from fastapi.responses import HTMLResponse

from incident_commander.core.store import Database
from incident_commander.core.store.repositories.trial_mode import load_active_trial_mode

from ..views.card.html import add_trial_mode_notice, build_card_security_policy


async def build_card_response(database: Database, page: str, status: int = 200) -> HTMLResponse:
    """Return a page with its content security policy. In trial mode, it also says that paging is off."""
    async with database.read(urgent=True) as unit:
        trial = await load_active_trial_mode(unit, database.now())
    return HTMLResponse(
        add_trial_mode_notice(page, trial), status, {"Content-Security-Policy": build_card_security_policy()}
    )
