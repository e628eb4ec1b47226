"""Reads what one viewer sees of the on-call page."""

from collections.abc import Mapping
from datetime import datetime
from urllib.parse import urlencode

from incident_commander.core.access import Operator
from incident_commander.core.access.rights import Rights
from incident_commander.core.base import Value, get_utc_now
from incident_commander.core.health import ON_CALL_PATH
from incident_commander.core.texts.reader_zone import format_local_time
from incident_commander.oncall.duty.absences.requests import Actor
from incident_commander.oncall.duty.outlook import copy_routing
from incident_commander.oncall.duty.threads import compute_in_thread
from incident_commander.oncall.phone_health import PhoneFailures
from incident_commander.oncall.replies.urls import build_incoming_texts_url
from incident_commander.oncall.routes.preview import preview_escalations
from incident_commander.oncall.routes.reloading import RETURNED
from incident_commander.oncall.routes.routing import Routing
from incident_commander.oncall.routes.stored import can_undo, read_routes_revision
from incident_commander.oncall.routes.unconnected import ADVICE
from incident_commander.oncall.template_failures import add_late_refusals, read_template_failures
from incident_commander.oncall.tested_addresses import TestedAddresses, read_tested
from incident_commander.web.views.local_times import localise_text_times
from incident_commander.web.views.on_call.addresses import build_address_rows, build_provider_rows
from incident_commander.web.views.on_call.forms.backup import find_backup_offers
from incident_commander.web.views.on_call.imports import LastImportView, build_last_import_view
from incident_commander.web.views.on_call.listing import OnCallListing
from incident_commander.web.views.on_call.overview import OnCallOverview, build_on_call_overview
from incident_commander.web.views.operations import Operations

from .route_rows import build_route_row
from .rows import RecipientRow, build_recipient_row, build_schedule_card, build_team_row
from .times import list_schedule_zones, localise_shift_times

TABS = {"schedules": "Schedules", "escalation": "Escalation", "people": "People"}


class OnCallChangeRow(Value):
    """A change to the overrides or the routes."""

    at: str
    title: str
    detail: str


async def read_page(operations: Operations, who: Operator, server: str, query: Mapping[str, str]) -> dict[str, object]:
    """Return the values of `OnCallState` for the tab, the search and the page number in the query."""
    database, notifications = operations.database, operations.notifications
    rights, reader = who.rights, Actor.of(who, notifications.routing)
    may_edit = rights.has("administer") and not notifications.has_routes_file
    revision, may_undo = 0, False
    if may_edit:
        await notifications.load_saved_routes()  # another worker may just have saved a change
        async with database.read() as unit:
            revision, may_undo = await read_routes_revision(unit), await can_undo(database, unit)
    # The number of pages must not reveal what the routes contain to somebody who may not see them.
    file = None if query.get("tab") == "escalation" and not rights.has("read") else notifications.routing.file
    listing = OnCallListing.of(query, file)
    found = await build_on_call_overview(database, notifications, server, get_utc_now(), listing, reader)
    routing = copy_routing(notifications.routing)
    people = routing.file.people if routing.file else {}
    expired = {
        each.name: [one.name for one in operations.personal_channels.list_expired_devices(people[each.name].account)]
        for each in found.people
        if each.name in people
    }
    async with database.read() as unit:
        tested, phones = await read_tested(database, unit), await notifications.phone_health.read_failures(unit)
    zones, now = list_schedule_zones(routing), get_utc_now()
    warnings = (
        *found.phone_warnings,
        *found.unreachable,
        *found.missing_backups,
        found.routes_difference,
        *found.routes_warnings,
    )
    return await compute_in_thread(
        lambda: _lists(found, routing, rights, expired, tested, phones, listing), for_viewer=True
    ) | {
        "tab": listing.tab,
        "search": listing.search,
        "is_searchable": listing.is_searchable(file),
        "finds_nothing": listing.finds_nothing(file),
        "page": listing.page,
        "pages": listing.pages(file),
        "page_href": f"{build_search_href(listing.tab, listing.search)}&page=",
        "has_routes": found.has_routes,
        "has_routes_file": found.has_routes_file,
        "may_edit": may_edit,
        "may_undo": may_undo,
        "revision": revision,
        "export_url": f"{server}/api/on-call/routes/export",
        "unconnected": found.unconnected.removesuffix(f" {ADVICE}") if rights.has("administer") else found.unconnected,
        **await _providers(operations, rights, phones),
        "last_import": await build_last_import_view(database) if rights.has("administer") else LastImportView(),
        "routes_problem": found.routes_problem,
        "routes_returned": found.routes_problem == RETURNED,
        "routes_warnings": [localise_shift_times(each, zones, now) for each in warnings if each],
        "changes": [
            OnCallChangeRow(
                at=format_local_time(each.at, "%d %b %H:%M"),
                title=each.title,
                detail=_with_local_period(each.detail, now),
            )
            for each in found.changes
        ],
    }


def build_search_href(tab: str, search: str) -> str:
    """Return the address of a tab that lists only the entries that match a search, or all if it is empty."""
    return f"{ON_CALL_PATH}?{urlencode({'tab': tab} | ({'q': search} if search else {}))}"


async def _providers(operations: Operations, rights: Rights, phones: PhoneFailures) -> dict[str, object]:
    if not rights.has("administer"):
        return {"providers": [], "incoming_texts_url": ""}
    routing = operations.notifications.routing
    async with operations.database.read() as unit:
        failures = add_late_refusals(await read_template_failures(unit), phones, routing.channels)
    rows = build_provider_rows(operations.personal_channels.templates, routing.directory, failures)
    return {"providers": rows, "incoming_texts_url": build_incoming_texts_url(operations.setup.settings)}


def _with_local_period(detail: str, now: datetime) -> str:
    """Convert the period of an override, but not the reason that a person gave for it."""
    return localise_text_times(detail, now, verbatim=[detail.partition(" UTC: ")[2]])


def _lists(
    found: OnCallOverview,
    routing: Routing,
    rights: Rights,
    expired: Mapping[str, list[str]],
    tested: TestedAddresses,
    phones: PhoneFailures,
    listing: OnCallListing,
) -> dict[str, object]:
    file, is_admin = routing.file, rights.has("administer")
    people, offers = (file.people, find_backup_offers(file)) if file else ({}, {})
    layers = {name: each.layers for name, each in file.schedules.items()} if file else {}
    accounts = {name: each.account for name, each in people.items()} if is_admin else {}
    places = {name: place for place, name in enumerate(people)}
    numbers = set(map(int, listing.list_shown(file, "routes"))) if file and rights.has("read") else set()

    def with_addresses(row: RecipientRow) -> RecipientRow:
        recipient = routing.by_name.get(row.name)
        if recipient is None:
            return row
        return row.updated({"addresses": build_address_rows(recipient, tested, phones, is_admin=is_admin)})

    return {
        "names": list(people),
        "routes": [build_route_row(each) for each in preview_escalations(routing, get_utc_now(), numbers)],
        "schedules": [build_schedule_card(each, layers.get(each.name, ()), places, offers) for each in found.schedules],
        "people": [
            with_addresses(build_recipient_row(each, accounts.get(each.name, ""), expired.get(each.name, ())))
            for each in found.people
        ],
        "channels": [with_addresses(build_recipient_row(each)) for each in found.channels],
        "teams": [build_team_row(each) for each in found.teams],
    }
