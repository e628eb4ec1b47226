"""Serves the page at which a colleague can take or decline shifts from a link, without signing in."""

from collections.abc import Collection
from dataclasses import dataclass
from typing import Annotated

from fastapi import APIRouter, Query
from fastapi.responses import HTMLResponse

from incident_commander.oncall.duty.absences.requests import Actor, AlreadyCovered, CoverAsked, UnknownAbsence
from incident_commander.oncall.duty.changes import Unconfirmed
from incident_commander.oncall.duty.overrides import BadOverride
from incident_commander.oncall.links import COVER_PATH, BadLink
from incident_commander.web.views.card.cover import compute_warnings_key, render_cover_confirmation, render_cover_page
from incident_commander.web.views.card.html import render_refusal_page
from incident_commander.web.views.on_call.absences import build_absence_overview
from incident_commander.web.views.operations import Operations

from ..cards import build_card_response
from .absences import AbsenceId

ROUTE = f"{COVER_PATH}/{{absence_id}}/{{token}}"
_Schedule = Annotated[str, Query(max_length=300, description="The only schedule to cover. The default is all.")]
_Decline = Annotated[bool, Query(description="Decline the request, or give all shifts back.")]
_Confirm = Annotated[str, Query(max_length=64, description="Identifies the warnings that the colleague has seen.")]


def build_cover_links_router(operations: Operations) -> APIRouter:
    """Create the routes for the links in requests for cover.

    `GET` only shows the shifts, because mail scanners and chat previews open links. `POST` takes or declines them.
    """
    router = APIRouter(tags=["on call"], default_response_class=HTMLResponse)

    @router.get(ROUTE, summary="Show the shifts of a request for cover; changes nothing")
    async def show_request(absence_id: AbsenceId, token: str) -> HTMLResponse:
        return await _answer(operations, absence_id, token)

    @router.post(ROUTE, summary="Take or decline shifts as the colleague who received the link")
    async def accept_request(
        absence_id: AbsenceId, token: str, schedule: _Schedule = "", confirm: _Confirm = "", decline: _Decline = False
    ) -> HTMLResponse:
        return await _answer(operations, absence_id, token, _Button(schedule, decline, confirm))

    return router


@dataclass(frozen=True, slots=True)
class _Button:
    """The button that a colleague has pressed."""

    schedule: str
    declines: bool
    confirm: str


async def _answer(operations: Operations, absence_id: str, token: str, button: _Button | None = None) -> HTMLResponse:
    notifications = operations.notifications
    people = notifications.routing.file.people if notifications.routing.file else ()
    try:
        colleague = notifications.links.colleague(absence_id, token, people, operations.database.now())
        refusal, status = await _apply_button(operations, absence_id, colleague, button) if button else ("", 200)
        absence = await operations.absences.read(
            lambda each: build_absence_overview(each, each.find(absence_id), Actor(""))
        )
        page = render_cover_page(absence, colleague, refusal)
    except BadLink as error:
        page, status = render_refusal_page("This link cannot be used", str(error)), 403
    except UnknownAbsence:
        page, status = render_refusal_page("No cover is needed", "This absence was cancelled, or has ended."), 404
    except Unconfirmed as error:
        schedule, declines = (button.schedule, button.declines) if button else ("", False)
        page, status = render_cover_confirmation(error.reasons, schedule, gives_back=declines), 200
    return await build_card_response(operations.database, page, status)


async def _apply_button(operations: Operations, absence_id: str, colleague: str, button: _Button) -> tuple[str, int]:
    """Take or decline the shifts. Return why that is not possible, if it is not, and the status. Raises Unconfirmed."""
    actor = Actor(colleague, colleague, has_link=True)
    asked = CoverAsked.model_construct(schedule=button.schedule or None)  # the name is looked up in the routes

    async def change(confirmed: Collection[str]) -> None:
        if button.declines:
            await operations.absences.withdraw(actor, absence_id, colleague, confirmed)
        else:
            await operations.absences.accept(actor, absence_id, asked, confirmed)

    try:
        try:
            await change(())
        except Unconfirmed as error:
            if compute_warnings_key(error.reasons) != button.confirm:
                raise
            await change(error.reasons)
    except AlreadyCovered as error:
        return f"Nothing has changed, because {error}.", 409
    except BadOverride as error:
        return f"Nothing has changed, because {error.problem}.", 422
    return "", 200
