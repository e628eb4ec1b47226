"""Serves the card on which a notified person can acknowledge an incident from a link, without signing in."""

from collections.abc import Awaitable
from contextlib import suppress
from dataclasses import replace
from typing import Annotated

from fastapi import APIRouter, Query, Request
from fastapi.responses import HTMLResponse

from incident_commander.core.access import Operator
from incident_commander.core.access.accounts import Accounts
from incident_commander.core.access.origins import Origins
from incident_commander.core.access.rights import Forbidden, Rights
from incident_commander.core.base import IncidentId
from incident_commander.core.fixes.drill import is_drill_id
from incident_commander.core.incident import Incident
from incident_commander.core.privacy.log_access import LogAccess, limit_logs_to
from incident_commander.core.store import UnknownIncident
from incident_commander.core.texts.proposal_texts import NEEDS_REVIEW
from incident_commander.core.texts.wording import format_clause_as_sentence
from incident_commander.incidents.collecting.file_diffs import read_file_diffs
from incident_commander.incidents.fixing.approvers import may_approve
from incident_commander.incidents.people.assignment import record_acknowledgement
from incident_commander.incidents.people.manual import NotPossible
from incident_commander.incidents.people.permission import Permission
from incident_commander.oncall.decisions.histories import load_paging_state
from incident_commander.oncall.decisions.paging_plan import PagingPlan
from incident_commander.oncall.decisions.teams import Responder, Share, compute_responder_share, find_foreign_alerts
from incident_commander.oncall.incident_text import build_incident_url
from incident_commander.oncall.links import PATH, BadLink
from incident_commander.oncall.predictions.upcoming import predict_next_page
from incident_commander.oncall.routes.directory import list_channels
from incident_commander.oncall.routes.routing import Routing
from incident_commander.oncall.service import Notifications

from ..views.card.approval import describe_approval_refusal
from ..views.card.choices import REVIEW_FIX, CardChoice, build_card_offer, build_incident_link
from ..views.card.content import build_card_summary
from ..views.card.html import render_card_page, render_refusal_page
from ..views.card.review import render_approval_page
from ..views.incident.file_diffs import build_diff_row
from ..views.operator import ApprovalRow, build_approval_rows
from .cards import build_card_response
from .drill import render_drill_link
from .incidents.routes import IncidentKey
from .services import ApiServices

ROUTE = f"{PATH}/{{incident_id}}/{{token}}"


def build_acknowledge_router(services: ApiServices, notifications: Notifications, permission: Permission) -> APIRouter:
    """Create the routes for acknowledgement links.

    `GET` only shows the incident, because mail scanners and chat previews open links. `POST` acknowledges it. The link
    grants nothing else: the plot and the approval depend on the rights of the browser that opens it.
    """
    router = APIRouter(tags=["on call"], default_response_class=HTMLResponse)
    database, routing, origins = services.database, notifications.routing, Origins(permission.identity.settings)

    async def reader_of(request: Request) -> Operator:
        who = await permission.identity.or_nobody(request)
        # The gate does not check the host name of a link, so the rights of anonymous visitors need that check here.
        return who if who.proof or origins.admits_read(request) else replace(who, name="", rights=Rights())

    async def card(request: Request, incident_id: IncidentId, person: str, *, confirmed: bool, review: bool) -> str:
        incident, paging, newest = await load_paging_state(database, routing, incident_id)
        reader, url = await reader_of(request), build_incident_url(notifications.page, incident_id)
        responder = Responder.recognise_person(routing, person)
        share = compute_responder_share(paging, responder)
        if share.holder and routing.person(share.holder) == routing.person(person):
            share = replace(share, holder=person)  # they acknowledged under the name of their account
        besides = _list_if_paged(person, paging, routing)
        upcoming = None if share.holder else await predict_next_page(database, routing, incident_id, *besides)
        may_read, may_quote = _may_read(reader, incident), _may_quote_model(notifications, reader, person)
        with limit_logs_to(_find_log_access(notifications, reader, person)):
            summary = await build_card_summary(
                database, incident, upcoming, may_read=may_read, may_quote_model=may_quote
            )
            options, refusal = await _to_approve(services, permission.identity.accounts, incident, reader, person)
        onward: tuple[CardChoice, ...] = (build_incident_link(summary, url),)
        summary = replace(summary, approval_refusal=refusal)
        if options:
            if review:
                diffs = [build_diff_row(diff) for diff in await read_file_diffs(database, reader, incident_id)]
                return render_approval_page(summary, options, reader.name, url, diffs)
            onward = (REVIEW_FIX, *onward)
        elif summary.needs_approval and not reader.name and not refusal:
            onward = (CardChoice("Sign in to approve", f"{url}?approve"), *onward)
        for_all = not find_foreign_alerts(paging, responder)
        offer = build_card_offer(
            incident, share, person, newest, onward, confirmed=confirmed, for_all=for_all, is_merged=summary.is_merged
        )
        return render_card_page(summary, offer.lead_with(REVIEW_FIX))

    async def acknowledge(incident_id: IncidentId, person: str, seen: int | None, all_teams: bool) -> None:
        _, paging, newest = await load_paging_state(database, routing, incident_id)
        reason, seen = "acknowledged with the link in a message", newest if seen is None else min(seen, newest)
        share = _share(paging, Responder.recognise_person(routing, person), all_teams=all_teams)
        name = routing.directory.identify(person)
        with suppress(NotPossible):  # it has ended, which the card says
            await record_acknowledgement(database, incident_id, name, name, reason, seen=seen, share=share)

    async def answer(
        request: Request,
        incident_id: IncidentId,
        token: str,
        *,
        review: bool = False,
        seen: int | None = None,
        all_teams: bool = False,
    ) -> str:
        if is_drill_id(incident_id):
            drills, reader = services.operations.drills, await reader_of(request)
            return await render_drill_link(drills, request, reader, incident_id, token, review=review)
        people = (*(routing.file.people if routing.file else ()), *routing.directory.unlisted)
        person = notifications.links.person(incident_id, token, people, database.now())
        if confirms := request.method == "POST":
            await acknowledge(incident_id, person, seen, all_teams)
        return await card(request, incident_id, person, confirmed=confirms, review=review)

    @router.get(ROUTE, summary="Show the incident of an acknowledgement link; changes nothing")
    async def show(
        request: Request,
        incident_id: IncidentKey,
        token: str,
        review: Annotated[bool, Query(description="Show the approval request to a signed-in approver.")] = False,
    ) -> HTMLResponse:
        page = answer(request, IncidentId(incident_id), token, review=review)
        return await _respond(services, notifications, IncidentId(incident_id), page)

    @router.post(ROUTE, summary="Acknowledge an incident as the person for whom the link was made")
    async def confirm(
        request: Request,
        incident_id: IncidentKey,
        token: str,
        seen: Annotated[int | None, Query(ge=0, description="The ledger's last event when the page was shown.")] = None,
        all_teams: Annotated[bool, Query(description="Whether to stop the pages of other teams too.")] = False,
    ) -> HTMLResponse:
        page = answer(request, IncidentId(incident_id), token, seen=seen, all_teams=all_teams)
        return await _respond(services, notifications, IncidentId(incident_id), page)

    return router


async def _respond(
    services: ApiServices, notifications: Notifications, incident_id: IncidentId, rendering: Awaitable[str]
) -> HTMLResponse:
    """Return a card, or the page that says why its link cannot be used."""
    try:
        page, status = await rendering, 200
    except BadLink as error:
        onward = CardChoice("Open incident", build_incident_url(notifications.page, incident_id))
        choices = () if is_drill_id(incident_id) else (onward,)
        page, status = render_refusal_page("This link cannot be used", str(error), *choices), 403
    except Forbidden as refusal:
        page, status = render_refusal_page("This link cannot be used", format_clause_as_sentence(str(refusal))), 403
    except UnknownIncident:
        page, status = render_refusal_page("This incident no longer exists", "There is nothing to acknowledge."), 404
    return await build_card_response(services.database, page, status)


def _share(paging: PagingPlan, responder: Responder, *, all_teams: bool) -> Share:
    """Return what a button acknowledges. An earlier card may offer all teams to somebody who is no longer entitled."""
    own = compute_responder_share(paging, responder)
    return Share(answers=own.answers) if all_teams and not find_foreign_alerts(paging, responder) else own


async def _to_approve(
    services: ApiServices, accounts: Accounts, incident: Incident, reader: Operator, person: str
) -> tuple[tuple[ApprovalRow, ...], str]:
    """Return the options of the open approval request that the reader may answer, and what keeps them from approving.

    The approval's own route checks again.
    """
    is_waiting = incident.status == "awaiting_approval"
    asked = await services.operations.approvals.of_incident(incident) if is_waiting else None
    if asked is None:
        return (), ""
    may_read = _may_read(reader, incident)
    options = [option for option in asked.options if not option.written_fix]
    if not options:
        return (), NEEDS_REVIEW if may_read else ""
    permitted = {option.plan for option in options if may_approve(reader, option.listed_targets, option.approvers)}
    if may_read and permitted:
        return tuple(row for row in build_approval_rows(asked) if row.plan in permitted), ""
    people = services.routing.file.people if services.routing.file else {}
    account = people[person].account if person in people else ""
    return (), await describe_approval_refusal(accounts, asked, reader, account, may_read=may_read)


def _list_if_paged(person: str, paging: PagingPlan, routing: Routing) -> tuple[str, ...]:
    """Return the person if an escalation has reached them. Further pages to them are reminders, not the next step."""
    paged = list_channels(paging.paged.only_routes().escalations.values())
    return (person,) if set(paged).intersection(routing.channels_of(person)) else ()


def _may_read(reader: Operator, incident: Incident) -> bool:
    return reader.rights.has("read", incident.established_services)


def _find_log_access(notifications: Notifications, reader: Operator, person: str) -> LogAccess:
    """Return whose log lines the card may quote. Without a sign-in, they are those of the message with the link."""
    return reader.log_access if reader.name else notifications.routing.directory.find_log_access(person)


def _may_quote_model(notifications: Notifications, reader: Operator, person: str) -> bool:
    """Return whether messages may quote a model, and neither the link's owner nor the reader has a limited role."""
    is_reader_limited = bool(reader.name) and reader.log_access is not None
    is_limited = is_reader_limited or notifications.routing.directory.is_limited(person)
    return notifications.message_text.may_quote_model and not is_limited
