"""The step Team and phone: the admin's account and phone, the first rotation, and a test page."""

import reflex as rx

from incident_commander.core.configuration.permission import MAX_SIGN_IN_AGE
from incident_commander.core.health import ON_CALL_PATH

from ..account.channels import AddDevice
from ..account.channels_state import ChannelsState
from ..account.phone import PhoneState, render_phone_code, render_phone_code_button
from ..components.browser import CreateOwnAccount, StaySignedIn, WhenShown
from ..components.commands import render_command
from ..components.health import render_health_rows
from ..components.help import render_help_link
from ..components.operator import render_operator_controls
from ..components.panels import render_expandable, render_muted_text
from ..on_call.editor import render_first_form, render_invitations
from ..on_call.state import OnCallState
from ..operator import OperatorState
from .channels import render_channels_part
from .parts import render_mark, render_setup_step, render_step_result, render_step_test_form
from .state import SetupState

_TEAM = SetupState.team
_PROXY = "caddy reverse-proxy --from incidents.example.com --to "
_PUBLIC = "IC_PUBLIC_URL=https://incidents.example.com"


def render_team_step() -> rx.Component:
    """Render the tasks of the step in order, and the shared channels."""
    is_phone_ready = (_TEAM.devices != "") & _TEAM.is_address_fit & _TEAM.stays_signed_in
    tasks = rx.el.ol(
        _render_task("account", "Your account", _TEAM.has_account, _render_account()),
        _render_task("phone", "Your phone", is_phone_ready, _render_phone()),
        _render_task("routes", "Who is on call", _TEAM.people != "", _render_rotation()),
        _render_task("test-page", "Test page", SetupState.view.team.state == "done", _render_test_page()),
        class_name="tasks",
    )
    return render_setup_step(
        "team",
        "Whoever is on call is paged, and approves fixes from their phone.",
        render_operator_controls(tasks, to="set up your team", right="administer"),
        render_channels_part(),
    )


def _render_task(name: str, title: str, is_done: rx.Var[bool] | bool, content: rx.Component) -> rx.Component:
    heading = rx.el.h3(render_mark(rx.cond(is_done, "done", "todo")), title)
    return rx.el.li(heading, rx.el.div(content, class_name="task-body"), id=name)


def _render_account() -> rx.Component:
    name = rx.el.strong(OperatorState.operator)
    create = rx.fragment(
        rx.el.p("To approve fixes in your own name, create your admin account."),
        CreateOwnAccount.create(
            operator=OperatorState.operator,
            signed_in_at=OperatorState.signed_in_at,
            fresh_seconds=int(MAX_SIGN_IN_AGE.total_seconds()) * 2 // 3,  # The browser's clock may be behind.
            on_signed_in=OperatorState.reconnect,
        ),
    )
    taken = rx.el.p(
        "You are signed in with the operator token, and the account ", name, " exists. Sign out, and sign in to it."
    )
    return rx.cond(
        _TEAM.has_account,
        render_muted_text("You are signed in as ", name, "."),
        rx.cond(_TEAM.may_create_account, create, taken),
    )


def _render_phone() -> rx.Component:
    how = render_expandable(
        "How to get an HTTPS address",
        rx.el.p("Point a DNS name at this machine, and run a proxy that gets a certificate for it, such as Caddy:"),
        render_command(_PROXY, _TEAM.local_address, label="Command that runs an HTTPS proxy"),
        rx.el.p(
            "Then add this to ",
            rx.el.code(".env"),
            " and restart. The address decides which sites may sign in, so only the server's own files can set it, and "
            "it is read at the start. ",
            render_help_link("Read the hosting guide.", "hosting"),
        ),
        render_command(_PUBLIC, label="Variables for a public address"),
    )
    add = AddDevice.create(
        push_key=ChannelsState.push_key, operator=OperatorState.operator, on_subscribed=ChannelsState.add_device
    )
    devices = rx.fragment(
        rx.cond(
            _TEAM.devices != "",
            rx.el.p("You get pages on ", rx.el.strong(_TEAM.devices), "."),
            rx.cond(
                _TEAM.is_address_fit,
                rx.el.p("Scan a QR code to sign in your phone, and then select Add this device on it."),
                rx.el.p("To try it without a phone, add this device. Your browser then shows the pages."),
            ),
        ),
        rx.el.div(render_phone_code_button(), add, class_name="buttons"),
        render_phone_code(),
        WhenShown.create(on_shown=PhoneState.hide_code, key=_TEAM.devices),  # A new device has used the code up.
        rx.cond((_TEAM.devices != "") & ~_TEAM.stays_signed_in, _render_short_session()),
    )
    return rx.fragment(
        render_muted_text("A phone needs a public HTTPS address to get push notifications and to approve fixes."),
        rx.el.div(render_health_rows(_TEAM.address_rows), role="status"),
        rx.cond(_TEAM.can_check_address, render_step_test_form("address", "Check the address")),
        rx.cond(~_TEAM.is_address_fit, how),
        rx.cond(_TEAM.has_account, devices),
    )


def _render_short_session() -> rx.Component:
    return rx.fragment(
        rx.el.p("None of your devices stays signed in, so you would need your password when you are paged."),
        StaySignedIn.create(on_done=SetupState.look),
    )


def _render_rotation() -> rx.Component:
    link = rx.el.a("Open On call", href=ON_CALL_PATH)
    form = rx.fragment(
        render_muted_text(
            "If you have added a device, your name is enough. Otherwise, enter a channel URL, such as an ntfy topic. "
            "Texts, calls and email need Twilio or a mail server, which you connect in ",
            rx.el.a("On call", href=ON_CALL_PATH),
            ". There you can also import from PagerDuty or Opsgenie.",
        ),
        rx.cond(OnCallState.first_fields, rx.el.div(render_first_form(is_short=True), id="first-setup")),
    )
    people = rx.cond(_TEAM.people, f"The routes include {_TEAM.people}. ", "The routes do not include anybody yet. ")
    first = rx.cond(_TEAM.may_create_account, render_muted_text("Create your account first."), form)
    return rx.el.div(
        rx.cond(_TEAM.has_routes, render_muted_text(people, link), first),
        render_invitations(),
        class_name="on-call column",
    )


def _render_test_page() -> rx.Component:
    recipient = _TEAM.test_recipient
    kind = rx.cond(SetupState.view.team.state == "done", "secondary", "primary")
    return rx.fragment(
        rx.cond(
            recipient != "",
            render_step_test_form("team", f"Send a test page to {recipient}", name=recipient, kind=kind),
            render_muted_text("First, somebody on call needs a channel, and an account that can approve fixes."),
        ),
        render_step_result("team"),
    )
