"""The part of the account page that shows a QR code with which a phone signs in."""

from urllib.parse import urlencode

import reflex as rx
import segno

from incident_commander.core.access.bind import is_loopback
from incident_commander.core.access.origins import parse_url_host
from incident_commander.core.access.overview import CHECKLIST_TAB, build_account_url
from incident_commander.core.access.phone_codes import CODE_LIFE, create_code
from incident_commander.core.health import SETUP_PATH
from incident_commander.web.views.incident.alerts import format_day_and_time
from incident_commander.web.views.operations import Operations

from ..components.operator import render_control_outcome
from ..components.panels import render_event_button, render_muted_text, render_panel
from ..operator import CALLER, OperatorState, localise_for_viewer, run_control
from ..services import get_access_service

CONTROL = "phone"
_UNREACHABLE = "A phone cannot open this server's local address. An admin must set IC_PUBLIC_URL."


class PhoneState(OperatorState):
    """The QR code as an image, the link in it, and the time at which this browser's session will end."""

    phone_image: str = ""
    phone_link: str = ""
    phone_until: str = ""

    @rx.event()
    async def show_code(self) -> None:
        """Create a code for the viewer's account, and show it.

        A background handler would overtake the `hide_code` of a page that is still loading, and so lose its code.
        """

        async def work(operations: Operations, by: str) -> str:
            code, until = await create_code(operations.database, CALLER.get())
            page = build_account_url(get_access_service().identity.settings)
            if (
                self.router.url.query_parameters.get("tab") == CHECKLIST_TAB
                or self.router.url.path.rstrip("/") == SETUP_PATH
            ):
                page += f"?tab={CHECKLIST_TAB}"  # the phone continues with the checklist
            # Browsers do not send the fragment, so the code reaches neither a proxy's log nor a link preview.
            link = f"{page}#{urlencode({'phone': code, 'name': by})}"
            image = segno.make_qr(link).svg_data_uri(scale=5, light="#fff")
            async with self:
                self.phone_image, self.phone_link = image, link
                self.phone_until = localise_for_viewer(self, format_day_and_time(until))
            return _UNREACHABLE if is_loopback(parse_url_host(link)) else ""

        await run_control(self, CONTROL, work)

    @rx.event()
    def hide_code(self) -> None:
        self.phone_image = self.phone_link = self.phone_until = ""


_IS_SHOWN = PhoneState.phone_image != ""


def render_phone_sign_in() -> rx.Component:
    """Render the panel that signs in a phone."""
    return render_panel(
        "Sign in a phone",
        rx.cond(~_IS_SHOWN, rx.el.p("Sign in your phone now, so that you need no password when you are paged.")),
        render_phone_code(),
        name="phone",
        aside=render_phone_code_button(),
    )


def render_phone_code_button() -> rx.Component:
    """Render the button that shows or hides the QR code."""
    return rx.cond(
        _IS_SHOWN,
        render_event_button("Hide the code", on_click=PhoneState.hide_code),
        render_event_button("Show a QR code", on_click=PhoneState.show_code),
    )


def render_phone_code() -> rx.Component:
    """Render the QR code, if the viewer has asked for one."""
    code = rx.el.div(
        rx.el.img(src=PhoneState.phone_image, alt="QR code that signs in a phone", style={"max_width": "100%"}),
        rx.el.p(
            f"Scan this code with your phone's camera within {CODE_LIFE.seconds // 60} minutes. It works once. "
            "Anybody who scans it can sign in as you."
        ),
        render_muted_text(
            "On the phone, leave “Stay signed in on this device” selected. Otherwise, its session expires on ",
            PhoneState.phone_until,
            ", together with this browser's.",
        ),
        rx.el.button("Copy the link", type="button", class_name="secondary", data_copy=PhoneState.phone_link),
        style={"display": "grid", "gap": "var(--space-2)", "justify_items": "start"},
    )
    return rx.fragment(rx.cond(_IS_SHOWN, code), render_control_outcome(CONTROL))
