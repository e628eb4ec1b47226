"""Builds the account page, where users manage their password, API tokens and sessions, and admins manage people."""

import reflex as rx

from incident_commander.core.access import passwords
from incident_commander.core.access.accounts import LONGEST_TOKEN_DAYS
from incident_commander.core.access.overview import ACCOUNT_PATH, CHECKLIST_PATH, CHECKLIST_TAB, Person
from incident_commander.core.access.rights import RIGHTS
from incident_commander.oncall.personal.losses import AccountChange

from ..components.badges import chip
from ..components.browser import Arrival
from ..components.chrome import page
from ..components.dialogs import opener
from ..components.operator import SIGNED_IN, checkbox, closed, field, form_dialog, hidden, may
from ..components.panels import empty, event_button, muted, panel, rows
from ..operator import OperatorState
from .channels import channel_templates, personal_channels
from .checklist import checklist
from .phone import phone_sign_in
from .state import CONTROL, AccountState, CredentialRow


def account() -> rx.Component:
    """Render the account page. It also handles invitation links and single sign-on redirects."""
    content = rx.el.div(
        rx.el.header(rx.el.h1(OperatorState.operator), class_name="page-title"),
        rx.el.div(rx.cond(AccountState.secret != "", _secret()), role="status"),
        rx.cond(
            AccountState.status != "",
            _own(),
            empty("You are signed in with the shared operator token. Invite yourself to get a personal account."),
        ),
        rx.cond(AccountState.is_admin, rx.fragment(_people(), channel_templates())),
        class_name="column account",
        data_ready="",
    )
    shown = rx.cond((AccountState.tab == CHECKLIST_TAB) & (AccountState.status != ""), checklist(), content)
    return page(Arrival.create(rx.cond(SIGNED_IN, shown, closed()), checklist=CHECKLIST_PATH), current=ACCOUNT_PATH)


def _secret() -> rx.Component:
    return panel(
        "Copy it now",
        rx.el.p(AccountState.secret_for),
        _loss(),
        rx.el.code(AccountState.secret),
        name="secret",
        aside=rx.el.div(
            rx.el.button("Copy", type="button", class_name="primary", data_copy=AccountState.secret, auto_focus=True),
            event_button("Hide", on_click=AccountState.enter),
            class_name="buttons",
        ),
    )


def _own() -> rx.Component:
    scopes = (
        rx.cond(may(right), checkbox(right, name=right))
        for right in RIGHTS
        if right != "browse"  # which only the pages need
    )
    return rx.fragment(
        personal_channels(aside=rx.el.a("On-call checklist", href=CHECKLIST_PATH)),
        panel(
            "Your roles",
            rx.el.p(AccountState.roles),
            name="roles",
            aside=rx.cond(AccountState.status == "password", opener("Change password", "password")),
        ),
        phone_sign_in(),
        panel(
            "API tokens",
            rows(
                AccountState.tokens,
                _credential,
                empty("You have no API tokens. A token lets a program act on your behalf."),
            ),
            name="tokens",
            aside=opener("New token", "token"),
        ),
        panel(
            "Sessions",
            rows(AccountState.sessions, _credential, empty("Your sessions are managed by the sign-in proxy.")),
            name="sessions",
        ),
        form_dialog(
            CONTROL,
            "password",
            "Change password",
            AccountState.change_password,
            field("Current password", "old", type="password", required=True),
            field("New password", "new", type="password", required=True, min_length=passwords.SHORTEST),
        ),
        form_dialog(
            CONTROL,
            "token",
            "Create token",
            AccountState.create_token,
            field("Token name", "label", required=True, max_length=64),
            rx.el.fieldset(rx.el.legend("Permissions"), *scopes),
            field("Days until it expires", "days", type="number", default_value="90", min=1, max=LONGEST_TOKEN_DAYS),
        ),
    )


def _credential(row: CredentialRow) -> rx.Component:
    button = rx.el.button("Revoke", type="submit", class_name="secondary")
    revoke = rx.el.form(hidden("id", row.id), button, on_submit=AccountState.end)
    return rx.el.li(
        rx.el.div(rx.el.strong(row.title), muted(row.detail)),
        rx.cond(row.current, chip("This browser"), revoke),
    )


def _people() -> rx.Component:
    return panel(
        "People",
        rx.cond(AccountState.secret == "", _loss()),
        rows(AccountState.everybody, _person, empty("Nobody has an account yet.")),
        form_dialog(
            CONTROL,
            "invite",
            "Create invitation",
            AccountState.invite,
            field("Name or email address", "name", required=True, max_length=64),
            _roles(),
            muted("Inviting someone again resets their password, sessions, tokens and push devices."),
            _confirmation("invite"),
        ),
        form_dialog(
            CONTROL, "roles", "Set roles", AccountState.set_roles, field("Name", "name", read_only=True), _roles()
        ),
        form_dialog(
            CONTROL,
            "revoke",
            "Revoke access",
            AccountState.revoke,
            field("Name", "name", read_only=True),
            muted("Their sessions and tokens stop working immediately. Their past actions stay in the ledger."),
            _confirmation("revoke"),
        ),
        name="people",
        aside=opener("Invite", "invite", "primary", name="", roles="responder"),
    )


def _loss() -> rx.Component:
    return rx.cond(AccountState.loss != "", rx.el.p(AccountState.loss, class_name="caution loss", role="alert"))


def _confirmation(change: AccountChange) -> rx.Component:
    """Render the box that confirms a change, once the admin has been warned of what it does to paging."""
    box = checkbox("Continue anyway for ", AccountState.warned_name, name="confirmed", wide=True)
    return rx.cond(
        AccountState.warned_change == change, rx.el.div(box, key=AccountState.warned_name, class_name="wide")
    )


def _person(person: Person) -> rx.Component:
    roles, inherited = (rx.Var.create(each).join(", ") for each in (person.roles, person.group_roles))
    return rx.el.li(
        rx.el.div(
            rx.el.p(rx.el.strong(person.name), " ", chip(person.status)),
            muted(roles, rx.cond(inherited != "", f" (by group: {inherited})", "")),
        ),
        rx.el.div(
            rx.cond(
                person.status == "revoked",
                opener("Invite again", "invite", name=person.name, roles="responder"),
                rx.fragment(
                    opener("Roles", "roles", name=person.name, roles=roles),
                    opener("Revoke", "revoke", name=person.name),
                ),
            ),
            class_name="buttons",
        ),
    )


def _roles() -> rx.Component:
    return rx.fragment(
        field("Roles", "roles", required=True),
        muted(
            "Viewers can read, responders can work on incidents, approvers can approve actions, and admins can do "
            "everything. ",
            "To limit a role to one service or team: ",
            rx.el.code("viewer, approver:checkout, responder:@payments"),
            rx.cond(AccountState.teams != "", f". Teams: {AccountState.teams}.", "."),
        ),
    )
