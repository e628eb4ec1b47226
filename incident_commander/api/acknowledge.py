"""Serves the page on which a notified person can acknowledge an incident from a link, without signing in."""

from contextlib import suppress
from html import escape
from typing import Annotated

from fastapi import APIRouter, Query
from fastapi.responses import HTMLResponse

from ..domain.base import IncidentId
from ..domain.incident import Incident
from ..domain.texts.messages import some_of
from ..paging.decisions.due_pages import PagingPlan
from ..paging.decisions.histories import standing
from ..paging.decisions.teams import WHOLE_INCIDENT, Responder, Share, share_in
from ..paging.incident_text import page_of
from ..paging.links import PATH, BadLink
from ..paging.service import Notifications
from ..response.assignment import take
from ..response.manual import NotPossible
from ..store import Database, UnknownIncident
from .incidents import IncidentKey

ROUTE = f"{PATH}/{{incident_id}}/{{token}}"
MOST_ALERTS = 8
_PAGE = """<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="robots" content="noindex">
<title>{heading} | Incident Commander</title>
<style>
:root {{ color-scheme: light dark; }}
body {{ max-width: 34rem; margin: 0 auto; padding: 1.5rem 1rem; font: 1.0625rem/1.5 system-ui, sans-serif; }}
main {{ overflow-wrap: anywhere; }}
h1 {{ font-size: 1.5rem; line-height: 1.25; }}
h2 {{ font-size: 1.125rem; }}
button {{ width: 100%; padding: 1rem; border: 0; border-radius: .5rem; font: inherit; }}
button {{ background: #1d4ed8; color: #fff; font-weight: 600; }}
button.secondary {{ background: none; color: inherit; border: 1px solid; }}
a {{ display: inline-block; padding: .75rem 0; }}
</style>
<main><p>Incident Commander</p><h1>{heading}</h1>{content}</main>
</html>"""


def acknowledge_router(database: Database, notifications: Notifications) -> APIRouter:
    """Create the routes for acknowledgement links.

    `GET` only shows the incident, because mail scanners and chat previews open links. `POST` acknowledges it.
    """
    router = APIRouter(tags=["on call"], default_response_class=HTMLResponse)

    async def answer(
        incident_id: IncidentId, token: str, *, confirms: bool, seen: int | None = None, all_teams: bool = False
    ) -> HTMLResponse:
        routing, link = notifications.routing, _link(page_of(notifications.page, incident_id))
        try:
            person = notifications.links.person(
                incident_id, token, routing.file.people if routing.file else (), database.now()
            )
            incident, paging, newest = await standing(database, routing, incident_id)
        except BadLink as error:
            return _page("This link cannot be used", f"<p>{escape(str(error))}</p>{link}", 403)
        except UnknownIncident:
            return _page("This incident no longer exists", "", 404)
        responder = Responder.person(routing, person)
        if confirms:
            with suppress(NotPossible):  # it has ended, which the page says
                reason, seen = "acknowledged with the link in a message", newest if seen is None else min(seen, newest)
                share = WHOLE_INCIDENT if all_teams else share_in(paging, responder)
                await take(database, incident_id, person, person, reason, seen=seen, share=share)
            incident, paging, newest = await standing(database, routing, incident_id)
        heading, state = _state(incident, share_in(paging, responder), person, newest, confirmed=confirms)
        return _page(heading, f"{_about(incident, paging)}{state}{link}")

    @router.get(ROUTE, summary="Show the incident of an acknowledgement link; changes nothing")
    async def show(incident_id: IncidentKey, token: str) -> HTMLResponse:
        return await answer(IncidentId(incident_id), token, confirms=False)

    @router.post(ROUTE, summary="Acknowledge an incident as the person for whom the link was made")
    async def confirm(
        incident_id: IncidentKey,
        token: str,
        seen: Annotated[int | None, Query(ge=0, description="The ledger's last event when the page was shown.")] = None,
        all_teams: Annotated[bool, Query(description="Whether to stop the pages of other teams too.")] = False,
    ) -> HTMLResponse:
        return await answer(IncidentId(incident_id), token, confirms=True, seen=seen, all_teams=all_teams)

    return router


def _state(incident: Incident, share: Share, person: str, newest: int, *, confirmed: bool) -> tuple[str, str]:
    """Return the page's heading and the HTML that shows the person's options."""
    if incident.ended_at is not None:
        return f"This incident is {incident.status}", "<p>There is nothing to acknowledge.</p>"
    others, for_whom = "", "this incident"
    if share.others:
        for_whom = "for your team"
        others = (
            f"<p>This incident also pages {escape(some_of(share.others, MOST_ALERTS))}.</p>"
            f'<form method="post" action="?seen={newest}&amp;all_teams=true">'
            '<button class="secondary">Acknowledge for all teams</button></form>'
        )
    if share.holder == person:
        effect = "Your team will not be paged again" if others else "It will not be escalated further"
        return f"You have acknowledged {for_whom}", f"<p>{effect} unless it gets worse or recurs.</p>{others}"
    button = f"{'Take over' if share.holder else 'Acknowledge'} as {escape(person)}"
    form = f'<form method="post" action="?seen={newest}"><button>{button}</button></form>{others}'
    if share.holder:
        return f"{escape(share.holder)} has acknowledged {for_whom}", form
    if confirmed:
        return "The incident has changed", f"<p>A new alert arrived while this page was open. Confirm again.</p>{form}"
    effect = (
        "This stops your team's escalation only." if others else "Acknowledging the incident stops further escalation."
    )
    return f"Acknowledge {for_whom}?", f"<p>{effect}</p>{form}"


def _about(incident: Incident, paging: PagingPlan) -> str:
    conditions = (each.condition for each in paging.active)
    alerts = [f"{each.name}{f' on {each.service}' if each.service else ''} ({each.severity})" for each in conditions]
    firing = f"<p>Firing now: {escape(some_of(list(dict.fromkeys(alerts)), MOST_ALERTS))}.</p>" if alerts else ""
    return f"<h2>{escape(incident.title)}</h2><p>It began on {incident.began_at:%d %b at %H:%M} UTC.</p>{firing}"


def _link(url: str) -> str:
    return f'<a href="{escape(url)}">Open the incident</a>'


def _page(heading: str, content: str, status: int = 200) -> HTMLResponse:
    return HTMLResponse(_PAGE.format(heading=heading, content=content), status)
