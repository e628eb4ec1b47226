"""Decides what a Slack user may do. Being in the workspace or in the channel gives no role."""

from collections.abc import Collection
from dataclasses import dataclass
from typing import Self

from incident_commander.core.access.rights import ROLES, Forbidden, Rights
from incident_commander.oncall.decisions.teams import Responder
from incident_commander.oncall.routes.directory import PagingAccount
from incident_commander.oncall.routes.routing import Routing


@dataclass(frozen=True, slots=True)
class SlackUser:
    """Somebody who presses a button, sends a command or asks a question.

    Attributes:
        id: Their member ID, such as `U012ABCDE`.
        is_listed: Whether IC_SLACK_APPROVERS has that ID.
        channels: The channels on which they are paged, if the routes have their ID.
        known_as: The name under which they are recorded when they act outside Slack, if the routes have their ID.
    """

    id: str
    is_listed: bool
    account: PagingAccount | None
    channels: tuple[str, ...]
    known_as: str | None = None

    @classmethod
    def recognise(cls, routing: Routing, approvers: Collection[str], user_id: str, username: str = "") -> Self:
        """Find a user's account. People choose their own usernames, so one can only limit a user who is listed."""
        is_listed = user_id in approvers
        names = (user_id, username) if is_listed else (user_id,)
        account = next(filter(None, map(routing.directory.account_of, names)), None)
        return cls(user_id, is_listed, account, routing.channels_of(*names), routing.directory.recognise(user_id))

    @property
    def rights(self) -> Rights:
        """The rights of their account. A listed user without an account is an approver."""
        if self.account is not None:
            return self.account.confirmed_rights
        return Rights.everywhere(*ROLES["approver"]) if self.is_listed else Rights()

    @property
    def refusal(self) -> str:
        """Why they have no role and how to get one, or an empty string if they have one."""
        if self.rights.held:
            return ""
        if self.account is None:
            return (
                "your Slack user is not linked to an account. Ask an admin to open your entry on the People tab of "
                f"the On call page, choose your account, and add {self.id} to your other names"
            )
        if self.account.lapsed_rights.held:
            return "your roles have lapsed. Sign in to Incident Commander to get them back"
        return "your account has no access any more"

    def require_role(self) -> None:
        """Raise Forbidden if the user has no role at all."""
        if self.refusal:
            raise Forbidden(self.refusal)

    def build_responder(self, slack_name: str) -> Responder:
        """Return the user as a responder. They keep their name in Slack only if they have no other one here."""
        name = self.known_as or slack_name
        return Responder(name, self.channels, self.rights.within("respond"), approves_for=self.rights.within("approve"))
