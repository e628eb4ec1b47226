"""The event handlers of the on-call page."""

from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager

import reflex as rx
from reflex.event import EventSpec

from incident_commander.core.base import Value, get_utc_now
from incident_commander.core.health import ON_CALL_PATH
from incident_commander.core.oncall.matchers import parse_matchers
from incident_commander.core.texts.reader_zone import find_time_zone, parse_typed_time, use_reader_zone
from incident_commander.core.texts.wording import capitalise_first_letter
from incident_commander.oncall.duty.changes import Unconfirmed
from incident_commander.oncall.duty.overrides import OverrideAsked
from incident_commander.oncall.duty.subscriptions import reset_subscriptions
from incident_commander.oncall.pager_testing import Tested
from incident_commander.oncall.routes.preview import preview_alert_routes
from incident_commander.web.views.on_call.addresses import ProviderRow
from incident_commander.web.views.on_call.forms.fields import FormField
from incident_commander.web.views.on_call.forms.start import build_start_fields
from incident_commander.web.views.on_call.imports import LastImportView
from incident_commander.web.views.on_call.listing import MAX_SEARCH_CHARACTERS
from incident_commander.web.views.on_call.overview import parse_channel_service
from incident_commander.web.views.operations import Operations

from ..hosting.links import find_server_url
from ..operator import (
    CALLER,
    TOAST,
    Form,
    OperatorState,
    assign_changed_vars,
    get_viewer_zone,
    handle_form,
    show_trouble,
)
from ..services import get_running_services
from .absence_rows import AbsenceRow, read_absences
from .loading import OnCallChangeRow, build_search_href, read_page
from .route_rows import RouteRow, build_route_row
from .rows import EVERYBODY, RecipientRow, ScheduleCard
from .times import format_shift_time, list_schedule_zones, localise_shift_times

PATH = ON_CALL_PATH
CONTROL = f"{TOAST}on-call"
TEST = "test page:"
"""The name prefix of the control that sends a test page. The recipient's name is appended to the prefix."""


class InvitationRow(Value):
    """The invitation link of a person who was just added."""

    name: str
    url: str


_TEST_RESULTS = {
    "": "accepted the test page.",
    "delivered": "delivered the test page.",
    "missing": "accepted the test page, but no report of its delivery came. Ask whether it has arrived.",
}


class TestRow(Value):
    """The result of a test page on one channel of a recipient."""

    recipient: str
    text: str
    failed: bool


@asynccontextmanager
async def confirm_and_refresh(state: OnCallState, operations: Operations) -> AsyncIterator[None]:
    """Show the effects of a change that needs a confirmation, or read the page again after the change."""
    try:
        yield
    except Unconfirmed as error:
        async with state:
            state._unconfirmed = list(error.reasons)
            state.override_warnings = localise_schedule_sentences(state, error.reasons, operations)
        raise ValueError("nothing has changed yet. Confirm the effects above to continue.") from None
    async with state:
        state.override_warnings = []
        await state._read()


class OnCallState(OperatorState):
    """The schedules that were last loaded for one viewer.

    Attributes:
        trouble: The error from the last attempt to read the schedules. It is empty if that attempt succeeded.
        page_href: The address of the tab with its search, to which a page number is appended.
        may_edit: Whether the viewer is an admin, and no routes file takes precedence.
        first_fields: The fields of the form for a team without routes.
        found: The routes of the alert that the viewer asked about.
        names: The names of all people. The other lists hold only the entries of the current page.
        providers: Twilio and the mail server. The list is empty unless the viewer is an admin.
        routes_returned: Whether old saved routes apply again, because the routes file was unset.
        override_warnings: The effects of a change to an override or an absence that the viewer is asked to confirm.
        own_person, acts_for_others: For whom the viewer may enter and cover absences. See `Actor`.
    """

    ready: bool = False
    trouble: str = ""
    tab: str = "schedules"
    search: str = ""
    is_searchable: bool = False
    finds_nothing: bool = False
    page: int = 1
    page_href: str = ""
    pages: int = 1
    names: list[str] = []
    override_warnings: list[str] = []
    routes_returned: bool = False
    has_routes_file: bool = False
    has_routes: bool = False
    may_edit: bool = False
    may_undo: bool = False
    revision: int = 0
    export_url: str = ""
    first_fields: list[FormField] = []
    invitations: list[InvitationRow] = []
    invitation_warning: str = ""
    routes: list[RouteRow] = []
    found: list[RouteRow] = []
    found_note: str = ""
    routes_problem: str = ""
    routes_warnings: list[str] = []
    schedules: list[ScheduleCard] = []
    people: list[RecipientRow] = []
    channels: list[RecipientRow] = []
    teams: list[RecipientRow] = []
    changes: list[OnCallChangeRow] = []
    tests: list[TestRow] = []
    unconnected: str = ""
    providers: list[ProviderRow] = []
    incoming_texts_url: str = ""
    absences: list[AbsenceRow] = []
    unlisted_absences: int = 0
    own_person: str = ""
    acts_for_others: bool = False
    last_import: LastImportView = LastImportView()
    _unconfirmed: list[str] = []

    @rx.event()
    async def look(self) -> None:
        """Load the schedules. This handler runs on page load and every few seconds."""
        await self._read()

    @rx.event()
    def search_tab(self, form: Form) -> EventSpec:
        """Filter the current tab. The search becomes part of the page's address."""
        return rx.redirect(build_search_href(self.tab, str(form.get("q") or "").strip()[:MAX_SEARCH_CHARACTERS]))

    @rx.event()
    def find_route(self, form: Form) -> None:
        """Show who would be paged now for an alert with the labels in the form."""
        routing, self.found = get_running_services().operations.notifications.routing, []
        try:
            labels = parse_matchers([str(form.get("labels") or "")])
            if any(each.operator != "=" for each in labels):
                raise ValueError("an alert's label has exactly one value")
            routes = preview_alert_routes(routing, {each.label: each.value for each in labels}, get_utc_now())
        except ValueError as error:
            self.found_note = (
                f"Write the labels as name=value, with commas between them. {capitalise_first_letter(str(error))}."
            )
            return
        self.found = [build_route_row(each) for each in routes]
        self.found_note = "Silenced alerts page nobody." if routes else "Low-severity alerts page nobody."

    @rx.event()
    def hide_invitations(self) -> None:
        self.invitations = []

    @rx.event()
    def forget_warnings(self) -> None:
        """Withdraw the confirmation that an override's dialog asks for, because the dialog has closed."""
        self.override_warnings = []

    @handle_form(CONTROL, confirm_and_refresh)
    async def add_override(self, operations: Operations, by: str, form: Form) -> str:
        """Put a person on call. The form's times are in the time zone that it shows."""
        zone = find_time_zone(form["zone"])
        asked = {name: form[name] for name in ("schedule", "person", "reason")}
        if form["replaces"] not in ("", EVERYBODY):
            asked["replaces"] = form["replaces"]
        times = {
            "starts_at": parse_typed_time(form["starts"], zone),
            "ends_at": parse_typed_time(form["ends"], zone),
        }
        added = await operations.overrides.add(
            by, OverrideAsked.model_validate(asked | times), read_confirmed_warnings(self, form)
        )
        period = f"from {format_shift_time(added.starts_at)} to {format_shift_time(added.ends_at)}"
        return f"{added.person} is on call for {added.schedule}{added.in_place_of} {period}."

    @handle_form(CONTROL, confirm_and_refresh)
    async def remove_override(self, operations: Operations, by: str, form: Form) -> str:
        removed = await operations.overrides.remove(by, form["id"], read_confirmed_warnings(self, form))
        return f"The override for {removed.person} was removed."

    @handle_form(CONTROL, confirm_and_refresh)
    async def reset_subscriptions(self, operations: Operations, by: str, form: Form) -> str:
        """Generate new URLs for all calendar subscriptions."""
        await reset_subscriptions(operations.database, by)
        return "The calendar links were reset. The old links no longer work."

    @handle_form(lambda form: TEST + form["name"])
    async def send_test(self, operations: Operations, by: str, form: Form) -> str:
        """Send a test page to every channel of a recipient, which is a person, a team or a shared channel."""
        name = form["name"]
        async with self:
            self.tests = [test for test in self.tests if test.recipient != name]
        async with confirm_and_refresh(self, operations):
            results = await operations.notifications.send_test(name, by)
            async with self:
                self.tests = [*self.tests, *(_test_row(name, result) for result in results)]
        return ""

    async def _read(self) -> None:
        with show_trouble(self):
            query = self.router.url.query_parameters
            with use_reader_zone(get_viewer_zone(self)):  # an action also calls this method, and actions run in UTC
                shown = await read_page(
                    get_running_services().operations, CALLER.get(), find_server_url(self.router), query
                )
                shown |= await read_absences(get_running_services().operations, CALLER.get())
            is_first = shown["may_edit"] and not shown["has_routes"]
            shown |= {
                "ready": True,
                "trouble": "",
                "first_fields": build_start_fields(CALLER.get().name) if is_first else [],
            }
            if shown["routes"] != self.routes:
                shown |= {"found": [], "found_note": ""}
            if not shown["may_edit"]:
                shown["invitations"] = []
            if shown["changes"] != self.changes:  # a result must not seem to be about a channel that was added since
                shown["tests"] = []
            assign_changed_vars(self, shown)


def localise_schedule_sentences(state: OnCallState, sentences: Iterable[str], operations: Operations) -> list[str]:
    """Convert the times in sentences about schedules to the viewer's time zone."""
    zones = list_schedule_zones(operations.notifications.routing)
    with use_reader_zone(get_viewer_zone(state)):
        return [localise_shift_times(each, zones, get_utc_now()) for each in sentences]


def read_confirmed_warnings(state: OnCallState, form: Form) -> list[str]:
    """Return the warnings that the viewer was shown, if they have ticked the box below them."""
    return list(state._unconfirmed) if form["confirm"] and state.override_warnings else []


def _test_row(recipient: str, result: Tested) -> TestRow:
    channel, failure = result.channel, result.failure
    owner = recipient if channel.startswith(f"{recipient}: ") else channel.partition(": ")[0]
    service = parse_channel_service(channel.removeprefix(f"{owner}: "))
    subject = f"The {service} channel" if owner in (recipient, channel) else f"The {service} channel of {owner}"
    text = f"{subject} failed: {failure}." if failure else f"{subject} {_TEST_RESULTS[result.report]}"
    return TestRow(recipient=recipient, text=text, failed=bool(failure))
