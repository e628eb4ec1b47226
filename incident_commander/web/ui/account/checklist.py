"""The checklist on which a person lands after accepting an invitation, and which the account page links to."""

import reflex as rx

from incident_commander.core.access.overview import ACCOUNT_PATH
from incident_commander.web.views.setup.readiness import ViewerReadiness, check_account_readiness

from ..components.browser import StaySignedIn
from ..components.icons import render_icon
from ..components.panels import render_muted_text
from ..operator import CALLER, OperatorState
from ..services import NotRunning, get_access_service, get_running_services
from .channels import (
    render_add_channel_buttons,
    render_channel_dialogs,
    render_channel_rows,
    render_channel_warnings,
    render_only_push_warning,
)
from .channels_state import ChannelsState
from .phone import render_phone_sign_in


class ChecklistState(rx.State):
    """The viewer's session and right to approve. Their channels are in `ChannelsState`."""

    readiness: ViewerReadiness = ViewerReadiness()

    @rx.event()
    async def look(self) -> None:
        """Load the facts of the checklist."""
        try:
            policy = get_running_services().operations.setup.connections.environment.policy
        except NotRunning:  # the first step says so
            self.readiness = ViewerReadiness()
            return
        self.readiness = await check_account_readiness(get_access_service().identity, policy, CALLER.get())


def render_account_checklist() -> rx.Component:
    """Render the four steps, each with its state."""
    readiness, has_channel = ChecklistState.readiness, rx.Var.create(ChannelsState.channels).bool()
    return rx.el.div(
        rx.el.header(rx.el.h1("Get ready to be on call"), class_name="page-title"),
        render_muted_text(
            "You are signed in as ",
            rx.el.strong(OperatorState.operator),
            ". Complete these steps on the device that should wake you.",
        ),
        _step(
            "Add a device",
            "device",
            has_channel,
            render_channel_warnings(),
            render_muted_text("If an admin has already set a channel for you, this step and the next are optional."),
            render_add_channel_buttons(),
            rx.cond(ChannelsState.only_push, render_only_push_warning()),
        ),
        _step(
            "Get a test page",
            "test",
            has_channel & ChannelsState.tested,
            render_channel_rows(
                render_muted_text(
                    "Add a device first. To test a channel that an admin set for you, use the On call page."
                )
            ),
        ),
        _step("Stay signed in", "session", readiness.stays_signed_in, _session()),
        _step("Know who approves fixes", "approval", readiness.has_approver, rx.el.p(readiness.approval)),
        render_phone_sign_in(),
        rx.el.div(
            rx.el.a("Go to the incidents", href="/ops", class_name="secondary"),
            rx.el.a("Your account", href=ACCOUNT_PATH, class_name="secondary"),
            class_name="buttons",
        ),
        render_channel_dialogs(),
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
        rx.cond(readiness.stays_signed_in, render_muted_text("Your sessions are managed by the sign-in proxy.")),
    )


def _step(title: str, name: str, is_done: rx.Var[bool] | bool, *content: rx.Component) -> rx.Component:
    mark = rx.el.span(
        rx.cond(is_done, render_icon("circle-check"), render_icon("circle-dashed")),
        rx.el.span(rx.cond(is_done, "Done: ", "To do: "), class_name="sr-only"),
        class_name="step-mark",
        data_state=rx.cond(is_done, "done", "todo"),
    )
    heading = rx.el.h2(mark, title, id=f"{name}-step-title")
    return rx.el.section(heading, *content, id=f"{name}-step", class_name="panel", aria_labelledby=f"{name}-step-title")
