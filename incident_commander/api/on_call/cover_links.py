"""Serves the page at which a colleague can take shifts from the link in their message, without signing in."""

from typing import Annotated

from fastapi import APIRouter, Query
from fastapi.responses import HTMLResponse

from ...paging.links import COVER_PATH, BadLink
from ...paging.on_call.absences.requests import Actor, AlreadyCovered, CoverAsked, UnknownAbsence
from ...paging.on_call.changes import Unconfirmed
from ...paging.on_call.overrides import BadOverride
from ...views.card.cover import confirmation_page, cover_page, key_of
from ...views.card.html import refusal_page
from ...views.on_call.absences import absence_overview
from ...views.operations import Operations
from ..cards import card_response
from .absences import AbsenceId

ROUTE = f"{COVER_PATH}/{{absence_id}}/{{token}}"
_Schedule = Annotated[str, Query(max_length=300, description="The only schedule to cover. The default is all.")]
_Confirm = Annotated[str, Query(max_length=64, description="Identifies the warnings that the colleague has seen.")]


def cover_links_router(operations: Operations) -> APIRouter:
    """Create the routes for the links in requests for cover.

    `GET` only shows the shifts, because mail scanners and chat previews open links. `POST` takes them.
    """
    router = APIRouter(tags=["on call"], default_response_class=HTMLResponse)

    @router.get(ROUTE, summary="Show the shifts of a request for cover; changes nothing")
    async def show_request(absence_id: AbsenceId, token: str) -> HTMLResponse:
        return await _answer(operations, absence_id, token)

    @router.post(ROUTE, summary="Take shifts as the colleague who received the link")
    async def accept_request(
        absence_id: AbsenceId, token: str, schedule: _Schedule = "", confirm: _Confirm = ""
    ) -> HTMLResponse:
        asked = CoverAsked.model_construct(schedule=schedule or None)  # the name is looked up in the routes
        return await _answer(operations, absence_id, token, asked, confirm)

    return router


async def _answer(
    operations: Operations, absence_id: str, token: str, asked: CoverAsked | None = None, confirm: str = ""
) -> HTMLResponse:
    notifications = operations.notifications
    people = notifications.routing.file.people if notifications.routing.file else ()
    try:
        colleague = notifications.links.colleague(absence_id, token, people, operations.database.now())
        refusal, status = await _accept(operations, absence_id, colleague, asked, confirm) if asked else ("", 200)
        absence = await operations.absences.read(lambda each: absence_overview(each, each.find(absence_id), Actor("")))
        page = cover_page(absence, colleague, refusal)
    except BadLink as error:
        page, status = refusal_page("This link cannot be used", str(error)), 403
    except UnknownAbsence:
        page, status = refusal_page("No cover is needed", "This absence was cancelled, or has ended."), 404
    except Unconfirmed as error:
        page, status = confirmation_page(error.reasons, (asked and asked.schedule) or ""), 200
    return await card_response(operations.database, page, status)


async def _accept(
    operations: Operations, absence_id: str, colleague: str, asked: CoverAsked, confirm: str
) -> tuple[str, int]:
    """Take the shifts. Return why that is not possible, if it is not, and the status. Raises Unconfirmed."""
    actor = Actor(colleague, colleague)
    try:
        try:
            await operations.absences.accept(actor, absence_id, asked, ())
        except Unconfirmed as error:
            if key_of(error.reasons) != confirm:
                raise
            await operations.absences.accept(actor, absence_id, asked, error.reasons)
    except AlreadyCovered as error:
        return f"Nothing has changed, because {error}.", 409
    except BadOverride as error:
        return f"Nothing has changed, because {error.problem}.", 422
    return "", 200
