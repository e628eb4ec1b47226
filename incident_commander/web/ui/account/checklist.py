"""The checklist on which a person lands after accepting an invitation, and which the account page links to."""

import reflex as rx

from incident_commander.core.access.overview import ACCOUNT_PATH
from incident_commander.web.views.setup.readiness import Readiness, readiness_of

from ..components.browser import StaySignedIn
from ..components.icons import icon
from ..components.panels import muted
from ..operator import CALLER, OperatorState
from ..services import NotRunning, access, running
from .channels import channel_adders, channel_rows, channel_warnings, only_push_warning, personal_channel_dialogs
from .channels_state import ChannelsState
from .phone import phone_sign_in


class ChecklistState(rx.State):
    """The viewer's session and right to approve. Their channels are in `ChannelsState`."""

    readiness: Readiness = Readiness()

    @rx.event()
    async def look(self) -> None:
        """Load the facts of the checklist."""
        try:
            policy = running().operations.setup.connections.environment.policy
        except NotRunning:  # the first step says so
            self.readiness = Readiness()
            return
        self.readiness = await readiness_of(access().identity, policy, CALLER.get())


def checklist() -> rx.Component:
    """Render the four steps, each with its state."""
    readiness, has_channel = ChecklistState.readiness, rx.Var.create(ChannelsState.channels).bool()
    return rx.el.div(
        rx.el.header(rx.el.h1("Get ready to be on call"), class_name="page-title"),
        muted(
            "You are signed in as ",
            rx.el.strong(OperatorState.operator),
            ". Complete these steps on the device that should wake you.",
        ),
        _step(
            "Add a device",
            "device",
            has_channel & (ChannelsState.person != ""),
            channel_warnings(),
            channel_adders(),
            rx.cond(ChannelsState.only_push, only_push_warning()),
        ),
        _step(
            "Get a test page",
            "test",
            has_channel & ChannelsState.tested,
            channel_rows(
                muted("Add a device first. To test a channel that an admin set for you, use the On call page.")
            ),
        ),
        _step("Stay signed in", "session", readiness.stays_signed_in, _session()),
        _step("Know who approves fixes", "approval", readiness.has_approver, rx.el.p(readiness.approval)),
        phone_sign_in(),
        rx.el.div(
            rx.el.a("Go to the incidents", href="/ops", class_name="secondary"),
            rx.el.a("Your account", href=ACCOUNT_PATH, class_name="secondary"),
            class_name="buttons",
        ),
        personal_channel_dialogs(),
        class_name="column account readiness",
    )


def _session() -> rx.Component:
    readiness = ChecklistState.readiness
    until = readiness.signed_in_until
    short = rx.fragment(
        rx.el.p("You will be signed out when you close this browser, or on ", until, " at the latest."),
        StaySignedIn.create(on_done=ChecklistState.look),
    )
    return rx.cond(
        readiness.signed_in_until != "",
        rx.cond(readiness.stays_signed_in, rx.el.p("This device stays signed in until ", until, "."), short),
        rx.cond(readiness.stays_signed_in, muted("Your sessions are managed by the sign-in proxy.")),
    )


def _step(title: str, name: str, is_done: rx.Var[bool] | bool, *content: rx.Component) -> rx.Component:
    mark = rx.el.span(
        rx.cond(is_done, icon("circle-check"), icon("circle-dashed")),
        rx.el.span(rx.cond(is_done, "Done: ", "To do: "), class_name="sr-only"),
        class_name="step-mark",
        data_state=rx.cond(is_done, "done", "todo"),
    )
    heading = rx.el.h2(mark, title, id=f"{name}-step-title")
    return rx.el.section(heading, *content, id=f"{name}-step", class_name="panel", aria_labelledby=f"{name}-step-title")
