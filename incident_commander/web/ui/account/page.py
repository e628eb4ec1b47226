"""Builds the account page, where users manage their password, API tokens and sessions, and admins manage people."""

import reflex as rx

from incident_commander.core.access import passwords
from incident_commander.core.access.accounts import MAX_TOKEN_DAYS
from incident_commander.core.access.overview import ACCOUNT_PATH, CHECKLIST_PATH, CHECKLIST_TAB, Person
from incident_commander.core.access.rights import RIGHTS
from incident_commander.oncall.personal.losses import AccountChange

from ..components.badges import render_chip
from ..components.browser import Arrival
from ..components.chrome import render_page
from ..components.dialogs import render_dialog_button
from ..components.operator import (
    SIGNED_IN,
    has_viewer_right,
    render_access_denied,
    render_checkbox,
    render_form_dialog,
    render_hidden_field,
    render_text_field,
)
from ..components.panels import render_empty_state, render_event_button, render_muted_text, render_panel, render_rows
from ..operator import OperatorState
from .channels import render_channel_templates, render_personal_channels
from .checklist import render_account_checklist
from .phone import render_phone_sign_in
from .state import CONTROL, AccountState, OwnCredentialRow


def render_account_page() -> rx.Component:
    """Render the account page. It also handles invitation links and single sign-on redirects."""
    content = rx.el.div(
        rx.el.header(rx.el.h1(OperatorState.operator), class_name="page-title"),
        rx.el.div(rx.cond(AccountState.secret != "", _secret()), role="status"),
        rx.cond(
            AccountState.status != "",
            _own(),
            render_empty_state(
                "You are signed in with the shared operator token. Invite yourself to get a personal account."
            ),
        ),
        rx.cond(AccountState.is_admin, rx.fragment(_people(), render_channel_templates())),
        class_name="column account",
        data_ready="",
    )
    shown = rx.cond(
        (AccountState.tab == CHECKLIST_TAB) & (AccountState.status != ""), render_account_checklist(), content
    )
    return render_page(
        Arrival.create(rx.cond(SIGNED_IN, shown, render_access_denied()), checklist=CHECKLIST_PATH),
        current=ACCOUNT_PATH,
    )


def _secret() -> rx.Component:
    return render_panel(
        "Copy it now",
        rx.el.p(AccountState.secret_for),
        _loss(),
        rx.el.code(AccountState.secret),
        name="secret",
        aside=rx.el.div(
            rx.el.button("Copy", type="button", class_name="primary", data_copy=AccountState.secret, auto_focus=True),
            render_event_button("Hide", on_click=AccountState.enter),
            class_name="buttons",
        ),
    )


def _own() -> rx.Component:
    scopes = (
        rx.cond(has_viewer_right(right), render_checkbox(right, name=right))
        for right in RIGHTS
        if right != "browse"  # which only the pages need
    )
    return rx.fragment(
        render_personal_channels(aside=rx.el.a("On-call checklist", href=CHECKLIST_PATH)),
        render_panel(
            "Your roles",
            rx.el.p(AccountState.roles),
            name="roles",
            aside=rx.cond(AccountState.status == "password", render_dialog_button("Change password", "password")),
        ),
        render_phone_sign_in(),
        render_panel(
            "API tokens",
            render_rows(
                AccountState.tokens,
                _credential,
                render_empty_state("You have no API tokens. A token lets a program act on your behalf."),
            ),
            name="tokens",
            aside=render_dialog_button("New token", "token"),
        ),
        render_panel(
            "Sessions",
            render_rows(
                AccountState.sessions,
                _credential,
                render_empty_state("Your sessions are managed by the sign-in proxy."),
            ),
            name="sessions",
        ),
        render_form_dialog(
            CONTROL,
            "password",
            "Change password",
            AccountState.change_password,
            render_text_field("Current password", "old", type="password", required=True),
            render_text_field(
                "New password", "new", type="password", required=True, min_length=passwords.MIN_PASSWORD_LENGTH
            ),
        ),
        render_form_dialog(
            CONTROL,
            "token",
            "Create token",
            AccountState.create_token,
            render_text_field("Token name", "label", required=True, max_length=64),
            rx.el.fieldset(rx.el.legend("Permissions"), *scopes),
            render_text_field(
                "Days until it expires", "days", type="number", default_value="90", min=1, max=MAX_TOKEN_DAYS
            ),
        ),
    )


def _credential(row: OwnCredentialRow) -> rx.Component:
    button = rx.el.button("Revoke", type="submit", class_name="secondary")
    revoke = rx.el.form(render_hidden_field("id", row.id), button, on_submit=AccountState.end)
    return rx.el.li(
        rx.el.div(rx.el.strong(row.title), render_muted_text(row.detail)),
        rx.cond(row.current, render_chip("This browser"), revoke),
    )


def _people() -> rx.Component:
    return render_panel(
        "People",
        rx.cond(AccountState.secret == "", _loss()),
        render_rows(AccountState.everybody, _person, render_empty_state("Nobody has an account yet.")),
        render_form_dialog(
            CONTROL,
            "invite",
            "Create invitation",
            AccountState.invite,
            render_text_field("Name or email address", "name", required=True, max_length=64),
            _roles(),
            render_checkbox(
                "Reset the account if it exists. This removes its password, sessions, tokens and push devices.",
                name="resets",  # A field called reset would hide the form's own method.
                wide=True,
            ),
            _confirmation("invite"),
        ),
        render_form_dialog(
            CONTROL,
            "roles",
            "Set roles",
            AccountState.set_roles,
            render_text_field("Name", "name", read_only=True),
            _roles(),
        ),
        render_form_dialog(
            CONTROL,
            "revoke",
            "Revoke access",
            AccountState.revoke,
            render_text_field("Name", "name", read_only=True),
            render_muted_text(
                "They are no longer paged, and their sessions, tokens and links stop working immediately. "
                "Their past actions stay in the audit log."
            ),
            _confirmation("revoke"),
        ),
        name="people",
        aside=render_dialog_button("Invite", "invite", "primary", name="", roles="responder"),
    )


def _loss() -> rx.Component:
    return rx.cond(AccountState.loss != "", rx.el.p(AccountState.loss, class_name="caution loss", role="alert"))


def _confirmation(change: AccountChange) -> rx.Component:
    """Render the box that confirms a change, once the admin has been warned of what it does to paging."""
    box = render_checkbox("Continue anyway for ", AccountState.warned_name, name="confirmed", wide=True)
    return rx.cond(
        AccountState.warned_change == change, rx.el.div(box, key=AccountState.warned_name, class_name="wide")
    )


def _person(person: Person) -> rx.Component:
    roles, inherited = (rx.Var.create(each).join(", ") for each in (person.roles, person.group_roles))
    return rx.el.li(
        rx.el.div(
            rx.el.p(rx.el.strong(person.name), " ", render_chip(person.status)),
            render_muted_text(roles, rx.cond(inherited != "", f" (by group: {inherited})", "")),
        ),
        rx.el.div(
            rx.cond(
                person.status == "revoked",
                render_dialog_button("Invite again", "invite", name=person.name, roles="responder"),
                rx.fragment(
                    render_dialog_button("Roles", "roles", name=person.name, roles=roles),
                    render_dialog_button("Revoke", "revoke", name=person.name),
                ),
            ),
            class_name="buttons",
        ),
    )


def _roles() -> rx.Component:
    return rx.fragment(
        render_text_field("Roles", "roles", required=True),
        render_muted_text(
            "Viewers can read, responders can work on incidents, approvers can approve actions, and admins can do "
            "everything. ",
            "To limit a role to one service or team: ",
            rx.el.code("viewer, approver:checkout, responder:@payments"),
            rx.cond(AccountState.teams != "", f". Teams: {AccountState.teams}.", "."),
        ),
    )
