"""Routes that let users manage their password and tokens, and let admins invite people, set roles and revoke access."""

from fastapi import Request
from pydantic import Field

from incident_commander.core.access.accounts import MAX_TOKEN_DAYS, NameTaken
from incident_commander.core.access.identity import Identity, find_client_address
from incident_commander.core.access.overview import (
    OwnCredential,
    Person,
    build_account_url,
    describe_account,
    describe_accounts,
    list_own_credentials,
)
from incident_commander.core.access.rights import Right
from incident_commander.core.base import Value
from incident_commander.core.configuration.permission import has_fresh_sign_in
from incident_commander.oncall.personal.losses import AccountChange, ChannelLoss, predict_channel_loss

from ..alerts.body import JsonBodyRouter
from ..operators import GUARDED, Acting
from ..problems import Refused
from ..services import ApiServices


class RolesAsked(Value):
    """Roles, such as `viewer`, `responder:checkout` for a service or `approver:@payments` for a team."""

    roles: list[str]


class InvitationAsked(RolesAsked):
    """A request to invite a person.

    A name that is taken is refused, unless `reset` is true. That revokes the account's password, sessions, tokens and
    push devices. `GET /api/people/{name}/warnings` tells you beforehand whether the person can then still be paged.
    """

    name: str
    reset: bool = False


class Invitation(Value):
    """The link to send to the invited person. The link can be used once and expires after seven days.

    `warnings` is present if the invitation disabled push devices. It says whether pages can still reach the person.
    """

    url: str
    warnings: tuple[str, ...] = Field(default=(), exclude_if=lambda warnings: not warnings)


class RevokedPerson(Person):
    """A revoked account. `warnings` is present if the routes still list the person."""

    warnings: tuple[str, ...] = Field(default=(), exclude_if=lambda warnings: not warnings)


class AccountWarnings(Value):
    """The warnings about channels that a person would lose if they were invited again, or if they were revoked."""

    invite: tuple[str, ...]
    revoke: tuple[str, ...]


class PasswordAsked(Value):
    """A request to change a password, with the current password and the new one."""

    old: str = Field(repr=False)
    new: str = Field(repr=False)


class TokenAsked(Value):
    """A request to create an API token, with its purpose, its rights and its lifetime."""

    label: str
    scopes: list[Right]
    days: int = Field(default=90, ge=1, le=MAX_TOKEN_DAYS)


class NewToken(Value):
    """A newly created API token. It is shown only once."""

    token: str


def build_accounts_router(services: ApiServices, identity: Identity) -> JsonBodyRouter:
    """Create the routes under `/api/people` and `/api/account`."""
    router, accounts = JsonBodyRouter(tags=["people"], responses=GUARDED), identity.accounts

    async def loss(name: str, change: AccountChange) -> ChannelLoss:
        return await predict_channel_loss(accounts.database, services.routing.file, name, change)

    @router.get("/api/people", summary="All accounts")
    async def everybody(_: Acting) -> list[Person]:
        return await describe_accounts(accounts)

    @router.get("/api/people/{name}/warnings", summary="What a new invitation or a revocation would do to paging")
    async def warnings(name: str, _: Acting) -> AccountWarnings:
        invited, revoked = await loss(name, "invite"), await loss(name, "revoke")
        return AccountWarnings(invite=_if_any(invited.before), revoke=_if_any(revoked.before))

    @router.post("/api/people", summary="Invite a person")
    async def invite(asked: InvitationAsked, operator: Acting) -> Invitation:
        lost = await loss(asked.name, "invite")
        is_confirmed = has_fresh_sign_in(operator)
        try:
            secret = await accounts.invite(
                asked.name, ",".join(asked.roles), operator.name, resets=asked.reset, is_confirmed=is_confirmed
            )
        except NameTaken as error:
            raise Refused(422, "name", asked.name, str(error), 'to reset it, send "reset": true') from error
        await services.operations.personal_channels.load()
        return Invitation(url=build_account_url(identity.settings, secret), warnings=_if_any(lost.after))

    @router.put("/api/people/{name}/roles", summary="Replace a person's roles")
    async def set_roles(name: str, asked: RolesAsked, operator: Acting) -> Person:
        is_confirmed = has_fresh_sign_in(operator)
        account = await accounts.set_roles(name, ",".join(asked.roles), operator.name, is_confirmed=is_confirmed)
        return describe_account(accounts, account)

    @router.delete("/api/people/{name}", summary="Revoke a person's access, sessions and tokens")
    async def revoke(name: str, operator: Acting) -> RevokedPerson:
        """Pages skip the person from now on, and their links and calendar subscriptions stop working."""
        lost = await loss(name, "revoke")
        revoked = describe_account(accounts, await accounts.revoke(name, operator.name))
        await services.operations.personal_channels.load()
        return RevokedPerson(**revoked.model_dump(), warnings=_if_any(lost.after))

    @router.put("/api/account/password", status_code=204, summary="Change your password")
    async def change_password(request: Request, asked: PasswordAsked, operator: Acting) -> None:
        await identity.by_password(operator.name, asked.old, find_client_address(request))
        await accounts.set_password(operator, asked.new)

    @router.post("/api/account/tokens", summary="Create a personal API token")
    async def create_token(asked: TokenAsked, operator: Acting) -> NewToken:
        return NewToken(token=await accounts.create_token(operator.name, asked.label, asked.scopes, asked.days))

    @router.get("/api/account/credentials", summary="Your sessions and tokens")
    async def credentials(operator: Acting) -> list[OwnCredential]:
        return await list_own_credentials(accounts, operator)

    @router.delete(
        "/api/account/credentials/{credential_id}", status_code=204, summary="Revoke one of your sessions or tokens"
    )
    async def end(credential_id: str, operator: Acting) -> None:
        await accounts.end(operator.name, credential_id)

    return router


def _if_any(warning: str) -> tuple[str, ...]:
    return (warning,) if warning else ()
