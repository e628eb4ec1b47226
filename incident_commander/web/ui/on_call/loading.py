"""Reads what one viewer sees of the on-call page."""

from collections.abc import Mapping
from datetime import datetime
from urllib.parse import urlencode

from incident_commander.core.access.rights import Rights
from incident_commander.core.base import Value, utc_now
from incident_commander.core.health import ON_CALL_PATH
from incident_commander.core.texts.reader_zone import local_time
from incident_commander.oncall.duty.outlook import snapshot
from incident_commander.oncall.duty.threads import computed
from incident_commander.oncall.phone_health import PhoneFailures
from incident_commander.oncall.replies.urls import incoming_texts_url
from incident_commander.oncall.routes.preview import escalations
from incident_commander.oncall.routes.reloading import RETURNED
from incident_commander.oncall.routes.routing import Routing
from incident_commander.oncall.routes.stored import can_undo, stored_revision
from incident_commander.oncall.routes.unconnected import ADVICE
from incident_commander.oncall.template_failures import add_late_refusals, template_failures
from incident_commander.oncall.tested_addresses import TestedAddresses, read_tested
from incident_commander.web.views.local_times import local_text
from incident_commander.web.views.on_call.addresses import address_rows, provider_rows
from incident_commander.web.views.on_call.forms.backup import backup_offers
from incident_commander.web.views.on_call.forms.start import START_FIELDS
from incident_commander.web.views.on_call.imports import LastImportView, last_import_view
from incident_commander.web.views.on_call.listing import Listing
from incident_commander.web.views.on_call.overview import OnCallOverview, overview
from incident_commander.web.views.operations import Operations

from .route_rows import route_row
from .rows import RecipientRow, card_of, recipient_row, team_row
from .times import in_reader_zone, schedule_zones

TABS = {"schedules": "Schedules", "escalation": "Escalation", "people": "People"}


class ChangeRow(Value):
    """A change to the overrides or the routes."""

    at: str
    title: str
    detail: str


async def read_page(operations: Operations, rights: Rights, server: str, query: Mapping[str, str]) -> dict[str, object]:
    """Return the values of `OnCallState` for the tab, the search and the page number in the query."""
    database, notifications = operations.database, operations.notifications
    may_edit = rights.has("administer") and not notifications.has_routes_file
    revision, may_undo = 0, False
    if may_edit:
        await notifications.load_saved_routes()  # another worker may just have saved a change
        async with database.read() as unit:
            revision, may_undo = await stored_revision(unit), await can_undo(database, unit)
    # The number of pages must not reveal what the routes contain to somebody who may not see them.
    file = None if query.get("tab") == "escalation" and not rights.has("read") else notifications.routing.file
    listing = Listing.of(query, file)
    found = await overview(database, notifications, server, utc_now(), listing)
    routing = snapshot(notifications.routing)
    people = routing.file.people if routing.file else {}
    expired = {
        each.name: [one.name for one in operations.personal_channels.expired(people[each.name].account)]
        for each in found.people
        if each.name in people
    }
    async with database.read() as unit:
        tested, phones = await read_tested(database, unit), await notifications.phone_health.read_failures(unit)
    zones, now = schedule_zones(routing), utc_now()
    warnings = (
        *found.phone_warnings,
        *found.unreachable,
        *found.missing_backups,
        found.routes_difference,
        *found.routes_warnings,
    )
    return await computed(lambda: _lists(found, routing, rights, expired, tested, phones, listing), for_viewer=True) | {
        "tab": listing.tab,
        "search": listing.search,
        "is_searchable": listing.is_searchable(file),
        "finds_nothing": listing.finds_nothing(file),
        "page": listing.page,
        "pages": listing.pages(file),
        "page_href": f"{search_href(listing.tab, listing.search)}&page=",
        "has_routes": found.has_routes,
        "has_routes_file": found.has_routes_file,
        "may_edit": may_edit,
        "may_undo": may_undo,
        "revision": revision,
        "export_url": f"{server}/api/on-call/routes/export",
        "first_fields": START_FIELDS if may_edit and not found.has_routes else [],
        "unconnected": found.unconnected.removesuffix(f" {ADVICE}") if rights.has("administer") else found.unconnected,
        **await _providers(operations, rights, phones),
        "last_import": await last_import_view(database) if rights.has("administer") else LastImportView(),
        "routes_problem": found.routes_problem,
        "routes_returned": found.routes_problem == RETURNED,
        "routes_warnings": [in_reader_zone(each, zones, now) for each in warnings if each],
        "changes": [
            ChangeRow(
                at=local_time(each.at, "%d %b %H:%M"), title=each.title, detail=_with_local_period(each.detail, now)
            )
            for each in found.changes
        ],
    }


def search_href(tab: str, search: str) -> str:
    """Return the address of a tab that lists only the entries that match a search, or all if it is empty."""
    return f"{ON_CALL_PATH}?{urlencode({'tab': tab} | ({'q': search} if search else {}))}"


async def _providers(operations: Operations, rights: Rights, phones: PhoneFailures) -> dict[str, object]:
    if not rights.has("administer"):
        return {"providers": [], "incoming_texts_url": ""}
    routing = operations.notifications.routing
    async with operations.database.read() as unit:
        failures = add_late_refusals(await template_failures(unit), phones, routing.channels)
    rows = provider_rows(operations.personal_channels.templates, routing.directory, failures)
    return {"providers": rows, "incoming_texts_url": incoming_texts_url(operations.setup.settings)}


def _with_local_period(detail: str, now: datetime) -> str:
    """Convert the period of an override, but not the reason that a person gave for it."""
    return local_text(detail, now, verbatim=[detail.partition(" UTC: ")[2]])


def _lists(
    found: OnCallOverview,
    routing: Routing,
    rights: Rights,
    expired: Mapping[str, list[str]],
    tested: TestedAddresses,
    phones: PhoneFailures,
    listing: Listing,
) -> dict[str, object]:
    file, is_admin = routing.file, rights.has("administer")
    people, offers = (file.people, backup_offers(file)) if file else ({}, {})
    layers = {name: each.layers for name, each in file.schedules.items()} if file else {}
    accounts = {name: each.account for name, each in people.items()} if is_admin else {}
    places = {name: place for place, name in enumerate(people)}
    numbers = set(map(int, listing.shown(file, "routes"))) if file and rights.has("read") else set()

    def with_addresses(row: RecipientRow) -> RecipientRow:
        recipient = routing.named.get(row.name)
        if recipient is None:
            return row
        return row.updated({"addresses": address_rows(recipient, tested, phones, is_admin=is_admin)})

    return {
        "names": list(people),
        "routes": [route_row(each) for each in escalations(routing, utc_now(), numbers)],
        "schedules": [card_of(each, layers.get(each.name, ()), places, offers) for each in found.schedules],
        "people": [
            with_addresses(recipient_row(each, accounts.get(each.name, ""), expired.get(each.name, ())))
            for each in found.people
        ],
        "channels": [with_addresses(recipient_row(each)) for each in found.channels],
        "teams": [team_row(each) for each in found.teams],
    }
