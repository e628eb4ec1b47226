"""The event handlers of the account page."""

from datetime import tzinfo

import reflex as rx
from pydantic import TypeAdapter

from incident_commander.core.access.accounts import Accounts, BadAccount
from incident_commander.core.access.overview import (
    OwnCredential,
    Person,
    build_account_url,
    describe_accounts,
    list_own_credentials,
    warn_of_limited_roles,
    warn_of_local_link,
)
from incident_commander.core.access.rights import RIGHTS, Rights, parse_roles
from incident_commander.core.base import Value
from incident_commander.core.configuration.permission import require_fresh_sign_in
from incident_commander.core.texts.reader_zone import format_local_time, use_reader_zone
from incident_commander.oncall.personal.losses import AccountChange, ChannelLoss, predict_channel_loss
from incident_commander.web.views.operations import Operations

from ..operator import CALLER, TOAST, Form, OperatorState, get_viewer_zone, handle_form, refresh_on_success
from ..services import get_access_service, get_running_services

CONTROL = f"{TOAST}account"


class OwnCredentialRow(Value):
    """A session or an API token."""

    id: str
    title: str
    detail: str
    current: bool


class AccountState(OperatorState):
    """The state of the account page: the viewer's own account and, if the viewer is an admin, all other accounts.

    Attributes:
        status: How the viewer signs in. It is empty if the viewer has no account.
        secret: A newly created token or invitation link, which is shown until the viewer leaves the page.
        secret_for: A description of `secret`.
        warned_change: The change that was held back because it takes channels away from the account `warned_name`.
        loss: What the last invitation or revocation did to paging.
    """

    status: str = ""
    roles: str = ""
    tokens: list[OwnCredentialRow] = []
    sessions: list[OwnCredentialRow] = []
    is_admin: bool = False
    everybody: list[Person] = []
    teams: str = ""
    secret: str = ""
    secret_for: str = ""
    tab: str = ""
    warned_change: str = ""
    warned_name: str = ""
    loss: str = ""

    @rx.event()
    async def enter(self) -> None:
        """Load the data that the viewer may see, and clear any displayed secret."""
        self.secret = self.secret_for = self.warned_change = self.warned_name = self.loss = ""
        self.tab = self.router.url.query_parameters.get("tab", "")
        await self._read()

    @handle_form(CONTROL, refresh_on_success)
    async def change_password(self, operations: Operations, by: str, form: Form) -> str:
        await get_access_service().identity.by_password(by, form["old"], self.router.session.client_ip)
        await _get_accounts().set_password(CALLER.get(), form["new"])
        return "Your password was changed, and your other sessions were signed out."

    @handle_form(CONTROL, refresh_on_success)
    async def create_token(self, operations: Operations, by: str, form: Form) -> str:
        days = TypeAdapter(int).validate_python(form["days"])
        token = await _get_accounts().create_token(by, form["label"], [each for each in RIGHTS if form[each]], days)
        async with self:
            self.secret, self.secret_for = (
                token,
                (f"This is your token for {form['label']}. It will not be shown again."),
            )
            self.loss = ""
        return "The token was created."

    @handle_form(CONTROL, refresh_on_success)
    async def end(self, operations: Operations, by: str, form: Form) -> str:
        """Revoke one of the viewer's tokens or sessions."""
        await _get_accounts().end(by, form["id"])
        return "Revoked."

    @handle_form(CONTROL, refresh_on_success)
    async def invite(self, operations: Operations, by: str, form: Form) -> str:
        _require_fresh_for_admin(form["roles"])
        resets = bool(form["resets"])
        loss = await _confirmed_loss(self, form, "invite") if resets else ChannelLoss()
        secret = await _get_accounts().invite(form["name"], form["roles"], by, resets=resets)
        link = build_account_url(get_access_service().identity.settings, secret)
        advice = f"Send this link to {form['name']}. It can be used once and expires in 7 days."
        settings = get_access_service().identity.settings
        warnings = (warn_of_local_link(settings), warn_of_limited_roles(settings, [form["roles"]]))
        async with self:
            self.secret, self.secret_for = link, " ".join(filter(None, (advice, *warnings)))
            self.loss = loss.after
        return f"{form['name']} was invited."

    @handle_form(CONTROL, refresh_on_success)
    async def set_roles(self, operations: Operations, by: str, form: Form) -> str:
        _require_fresh_for_admin(form["roles"])
        account = await _get_accounts().set_roles(form["name"], form["roles"], by)
        warning = warn_of_limited_roles(get_access_service().identity.settings, account.roles)
        return f"{account.name} now has these roles: {', '.join(account.roles)}. {warning}".strip()

    @handle_form(CONTROL, refresh_on_success)
    async def revoke(self, operations: Operations, by: str, form: Form) -> str:
        loss = await _confirmed_loss(self, form, "revoke")
        account = await _get_accounts().revoke(form["name"], by)
        await operations.personal_channels.load()
        async with self:
            self.secret, self.secret_for, self.loss = "", "", loss.after
        return f"Access was revoked for {account.name}."

    async def _read(self) -> None:
        who, accounts = CALLER.get(), _get_accounts()
        self.is_admin = who.rights.has("administer")
        known = await describe_accounts(accounts) if who.name else []
        self.everybody = known if self.is_admin else []
        self.teams = ", ".join(f"@{team}" for team in accounts.teams) if self.is_admin else ""
        own = next((each for each in known if who.has_account and each.name == who.name), None)
        self.status, self.roles = (own.status, ", ".join(own.roles + own.group_roles)) if own else ("", "")
        credentials = await list_own_credentials(accounts, who) if own else []
        self.tokens = [_row(each, get_viewer_zone(self)) for each in credentials if each.kind == "token"]
        self.sessions = [_row(each, get_viewer_zone(self)) for each in credentials if each.kind == "session"]


def _get_accounts() -> Accounts:
    return get_access_service().identity.accounts


async def _confirmed_loss(state: AccountState, form: Form, change: AccountChange) -> ChannelLoss:
    """Return the channels that a change takes away. Raises BadAccount with the warning until the admin confirms it."""
    operations, name = get_running_services().operations, form["name"].strip()
    loss = await predict_channel_loss(operations.database, operations.notifications.routing.file, name, change)
    async with state:
        is_confirmed = bool(form["confirmed"]) and (state.warned_change, state.warned_name) == (change, name)
        must_warn = bool(loss.before) and not is_confirmed
        state.warned_change, state.warned_name = (change, name) if must_warn else ("", "")
    if must_warn:
        raise BadAccount(loss.before)
    return loss


def _row(credential: OwnCredential, zone: tzinfo) -> OwnCredentialRow:
    with use_reader_zone(zone):
        period = " to ".join(
            format_local_time(at, "%d %b %Y %H:%M") for at in (credential.created_at, credential.expires_at)
        )
    detail = " · ".join(filter(None, (", ".join(credential.scopes), period)))
    return OwnCredentialRow(id=credential.id, title=credential.label, detail=detail, current=credential.current)


def _require_fresh_for_admin(roles: str) -> None:
    """Ask for a fresh sign-in before somebody gets the admin role, so that they can connect systems themselves."""
    teams = _get_accounts().teams
    if Rights.of(parse_roles(roles, teams), teams).has("administer"):
        require_fresh_sign_in(CALLER.get())
