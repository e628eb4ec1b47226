"""Routes that let users manage their password and tokens, and let admins invite people, set roles and revoke access."""

from fastapi import APIRouter, Request
from pydantic import Field

from ...access.accounts import LONGEST_TOKEN_DAYS
from ...access.identity import Identity, client_of
from ...access.overview import OwnCredential, Person, account_url, own_credentials, people, person
from ...access.rights import Right
from ...domain.base import Value
from ..body import body_of, read_as
from ..operators import GUARDED, Acting


class RolesAsked(Value):
    """Roles, such as `viewer`, `responder:checkout` for a service or `approver:@payments` for a team."""

    roles: list[str]


class InvitationAsked(RolesAsked):
    """A request to invite a person.

    If they already have an account, their password, sessions, tokens and push devices are revoked.
    """

    name: str


class Invitation(Value):
    """The link to send to the invited person. The link can be used once and expires after seven days."""

    url: str


class PasswordAsked(Value):
    """A request to change a password, with the current password and the new one."""

    old: str = Field(repr=False)
    new: str = Field(repr=False)


class TokenAsked(Value):
    """A request to create an API token, with its purpose, its rights and its lifetime."""

    label: str
    scopes: list[Right]
    days: int = Field(default=90, ge=1, le=LONGEST_TOKEN_DAYS)


class NewToken(Value):
    """A newly created API token. It is shown only once."""

    token: str


def accounts_router(identity: Identity) -> APIRouter:
    """Create the routes under `/api/people` and `/api/account`."""
    router, accounts = APIRouter(tags=["people"], responses=GUARDED), identity.accounts

    @router.get("/api/people", summary="All accounts")
    async def everybody(_: Acting) -> list[Person]:
        return await people(accounts)

    @router.post("/api/people", summary="Invite a person", openapi_extra=body_of(InvitationAsked))
    async def invite(request: Request, operator: Acting) -> Invitation:
        asked = await read_as(InvitationAsked, request)
        secret = await accounts.invite(asked.name, ",".join(asked.roles), operator.name)
        return Invitation(url=account_url(identity.settings, secret))

    @router.put("/api/people/{name}/roles", summary="Replace a person's roles", openapi_extra=body_of(RolesAsked))
    async def set_roles(name: str, request: Request, operator: Acting) -> Person:
        asked = await read_as(RolesAsked, request)
        return person(accounts, await accounts.set_roles(name, ",".join(asked.roles), operator.name))

    @router.delete("/api/people/{name}", summary="Revoke a person's access, sessions and tokens")
    async def revoke(name: str, operator: Acting) -> Person:
        """Calendar addresses that the person copied still work until `POST /api/on-call/subscriptions/reset`."""
        return person(accounts, await accounts.revoke(name, operator.name))

    @router.put(
        "/api/account/password", status_code=204, summary="Change your password", openapi_extra=body_of(PasswordAsked)
    )
    async def change_password(request: Request, operator: Acting) -> None:
        asked = await read_as(PasswordAsked, request)
        await identity.by_password(operator.name, asked.old, client_of(request))
        await accounts.set_password(operator, asked.new)

    @router.post("/api/account/tokens", summary="Create a personal API token", openapi_extra=body_of(TokenAsked))
    async def create_token(request: Request, operator: Acting) -> NewToken:
        asked = await read_as(TokenAsked, request)
        return NewToken(token=await accounts.create_token(operator.name, asked.label, asked.scopes, asked.days))

    @router.get("/api/account/credentials", summary="Your sessions and tokens")
    async def credentials(operator: Acting) -> list[OwnCredential]:
        return await own_credentials(accounts, operator)

    @router.delete(
        "/api/account/credentials/{credential_id}", status_code=204, summary="Revoke one of your sessions or tokens"
    )
    async def end(credential_id: str, operator: Acting) -> None:
        await accounts.end(operator.name, credential_id)

    return router
