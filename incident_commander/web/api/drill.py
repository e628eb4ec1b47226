"""Serves the card of a drill. It has the address of an incident's card, so a drill also tests proxies in between."""

from fastapi import Request

from incident_commander.core.access import Operator
from incident_commander.core.base import IncidentId
from incident_commander.core.health import SETUP_PATH
from incident_commander.incidents.fixing.approvers import may_approve

from ..setup.drill.service import Drills
from ..views.card.approval import CANNOT_APPROVE
from ..views.card.choices import REVIEW_FIX, CardChoice
from ..views.card.drill import render_drill_approval, render_drill_card, render_drill_outcome
from ..views.setup.drill import WITHOUT_LINK


async def render_drill_link(
    drills: Drills, request: Request, reader: Operator, drill_id: IncidentId, token: str, *, review: bool
) -> str:
    """Return the card for a drill's link, and note that the link was opened. Raises BadLink."""
    notifications, drill = drills.notifications, await drills.read_latest()
    setup_url = f"{notifications.page.removesuffix('/ops')}{SETUP_PATH}#drill"
    result = CardChoice("See the result", setup_url)
    if drill is None or drill.id != drill_id:
        return render_drill_outcome(None, result)
    has_link = token != WITHOUT_LINK or not (reader.name and reader.rights.has("read", drill.listed_targets))
    if has_link:
        notifications.links.person(drill_id, token, [drill.person], drills.database.now())
        is_phone, acknowledges = is_phone_request(request), request.method == "POST"
        # Mail scanners and chat previews open links too.
        if is_phone or acknowledges or reader.name:
            drill = await drills.note_opening(drill, is_phone=is_phone, acknowledges=acknowledges)
    if drill.phase != "waiting" or drill.plan is None:
        return render_drill_outcome(drill, result)
    if not reader.name:
        return render_drill_card(drill, CardChoice("Sign in to approve", setup_url), "", has_link=has_link)
    if not may_approve(reader, drill.listed_targets, drill.approvers):
        return render_drill_card(drill, result, CANNOT_APPROVE, has_link=has_link)
    if review:
        return render_drill_approval(drill, drill.plan, reader.name, result)
    return render_drill_card(drill, REVIEW_FIX, "", has_link=has_link)


def is_phone_request(request: Request) -> bool:
    """Return whether a request comes from a phone's browser, all of which put `Mobi` in their name."""
    agent = request.headers.get("user-agent", "")
    return "Mobi" in agent and "bot" not in agent.lower()
