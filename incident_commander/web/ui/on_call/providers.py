"""The panel, the warning and the dialogs for Twilio and the mail server."""

import reflex as rx
from reflex.event import EventCallback

from incident_commander.oncall.personal.providers import ENCRYPTIONS, MAX_FIELD_CHARACTERS
from incident_commander.web.views.on_call.addresses import ProviderRow

from ..components.commands import render_command
from ..components.dialogs import render_dialog, render_dialog_button
from ..components.operator import (
    render_choice_field,
    render_control_error,
    render_control_form,
    render_form_dialog,
    render_hidden_field,
    render_submit_button,
    render_text_field,
)
from ..components.panels import render_muted_text, render_panel, render_rows
from ..operator import Form
from .confirming import render_dialog_head
from .editor import ReportingDialog, render_risk_confirmation
from .providers_state import CONTROL, ProvidersState
from .state import OnCallState

_PHONE = {"type": "tel", "placeholder": "+1 415 555 0123"}


def render_providers_panel() -> rx.Component:
    """Render Twilio and the mail server with their buttons, for admins."""
    listed = render_rows(OnCallState.providers, _provider)
    return rx.cond(OnCallState.providers, render_panel("Texts, calls and email", listed, name="providers"))


def render_provider_warning() -> rx.Component:
    """Render the warning that addresses are skipped. An admin can connect the missing providers from it."""
    buttons = rx.foreach(OnCallState.providers, lambda row: rx.cond(row.is_needed, _connect_button(row)))
    warning = rx.el.div(
        rx.el.p(OnCallState.unconnected, role="alert"),
        rx.cond(OnCallState.providers, rx.el.div(buttons, class_name="buttons")),
        id="unconnected",
        class_name="on-call-problems",
    )
    return rx.cond(OnCallState.unconnected != "", warning)


def render_provider_dialogs() -> rx.Component:
    """Render the dialogs that the buttons of the panel and the warning open."""
    tests = (
        render_form_dialog(
            CONTROL,
            "test-twilio",
            "Send a test",
            ProvidersState.test_provider,
            render_text_field("Phone number", "recipient", wide=False, required=True, **_PHONE),
            render_choice_field("Method", "method", (("sms", "Text"), ("call", "Call"))),
        ),
        render_form_dialog(
            CONTROL,
            "test-mail",
            "Send a test",
            ProvidersState.test_provider,
            render_hidden_field("method", "email"),
            render_text_field("Email address", "recipient", required=True, type="email", placeholder="ana@example.com"),
        ),
    )
    return rx.cond(OnCallState.providers, rx.fragment(_twilio_dialog(), _mail_dialog(), *tests, _disconnect_dialog()))


def _provider(row: ProviderRow) -> rx.Component:
    review = ProvidersState.review_disconnection(row.provider)
    connected = rx.fragment(
        render_dialog_button("Send a test", f"test-{row.provider}"),
        _form_button(row, "Change", "quiet-button"),
        render_dialog_button(
            "Disconnect", "disconnect", "quiet-button", review, provider=row.provider, title=row.title
        ),
    )
    failure = rx.cond(row.problem != "", rx.el.p(row.problem, class_name="problem"))
    return rx.el.li(
        rx.el.div(rx.el.strong(row.title), render_muted_text(row.status), failure),
        rx.el.div(rx.cond(row.is_connected, connected, _connect_button(row)), class_name="buttons"),
        data_provider=row.provider,
    )


def _connect_button(row: ProviderRow) -> rx.Component:
    return _form_button(row, rx.cond(row.provider == "twilio", "Connect Twilio", "Connect a mail server"), "secondary")


def _form_button(row: ProviderRow, label: rx.Var[str] | str, style: str) -> rx.Component:
    """Render a button like `render_dialog_button`, whose prefilled fields are known only at run time."""
    return rx.el.button(
        label,
        type="button",
        class_name=style,
        aria_haspopup="dialog",
        data_opens=f"connect-{row.provider}",
        data_fill=rx.Var.create(row.settings).to_string(),
    )


def _twilio_dialog() -> rx.Component:
    replies = rx.cond(
        OnCallState.incoming_texts_url != "",
        rx.el.div(
            render_muted_text(
                "To let people acknowledge by reply, open the number in the Twilio Console, and enter this URL as "
                'the webhook for "A message comes in".'
            ),
            render_command(OnCallState.incoming_texts_url, label="Webhook URL for incoming texts"),
            class_name="wide",
        ),
        render_muted_text("To let people acknowledge by reply, set IC_PUBLIC_URL to an address that Twilio can reach."),
    )
    return _connect_dialog(
        "twilio",
        "Connect Twilio",
        ProvidersState.connect_twilio,
        render_text_field("Account SID", "sid", required=True, placeholder="AC…", spell_check=False),
        _secret("Auth token", "token"),
        render_text_field("Twilio phone number", "number", wide=False, required=True, **_PHONE),
        render_text_field("Phone number for a test SMS (optional)", "test_to", wide=False, type="tel"),
        render_muted_text(
            "The token is stored encrypted, and is never shown again. To keep a saved token, leave the field empty."
        ),
        replies,
    )


def _mail_dialog() -> rx.Component:
    text = {"spell_check": False, "auto_capitalize": "none", "max_length": MAX_FIELD_CHARACTERS}
    return _connect_dialog(
        "mail",
        "Connect a mail server",
        ProvidersState.connect_mail,
        render_text_field("Host", "host", wide=False, required=True, placeholder="smtp.example.com", **text),
        render_text_field("Port (optional)", "port", wide=False, input_mode="numeric", placeholder="The usual port"),
        render_choice_field("Encryption", "encryption", ENCRYPTIONS.items()),
        render_text_field("User", "user", wide=False, **text),
        _secret("Password", "password", wide=False),
        render_text_field("Sender", "sender", wide=False, required=True, placeholder="pager@example.com", **text),
        render_text_field("Send a test to (optional)", "test_to", wide=False, type="email"),
        render_muted_text(
            "The password is stored encrypted, and is never shown again. Enter it again if you change anything but "
            "the sender."
        ),
    )


def _secret(label: str, name: str, *, wide: bool = True) -> rx.Component:
    """Render a field that the browser does not fill with the admin's own password."""
    secret = rx.el.input(name=name, type="password", auto_complete="new-password")
    return rx.el.label(rx.el.span(label), secret, class_name="wide" if wide else "")


def _connect_dialog(provider: str, title: str, handler: EventCallback[Form], *fields: rx.Component) -> rx.Component:
    form = render_control_form(
        *fields, render_submit_button("Save", CONTROL), on_submit=handler, reset=False, key=ProvidersState.saves
    )
    return render_dialog(f"connect-{provider}", title, form, render_control_error(CONTROL))


def _disconnect_dialog() -> rx.Component:
    form = render_control_form(
        rx.el.input(type="hidden", name="provider"),
        render_text_field("Service", "title", read_only=True),
        rx.el.p(
            "The numbers and addresses on the People tab are kept, but skipped. Those that people added to their own "
            "accounts for this service are deleted."
        ),
        render_risk_confirmation(ProvidersState.losses, "Disconnect it anyway"),
        render_submit_button("Disconnect", CONTROL),
        on_submit=ProvidersState.disconnect,
        reset=False,
    )
    return ReportingDialog.create(
        render_dialog_head("Disconnect"),
        form,
        render_control_error(CONTROL),
        data_dialog="disconnect",
        aria_label="Disconnect",
        on_close=ProvidersState.forget_losses,
    )
