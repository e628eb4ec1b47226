"""Loads who can answer the approval request on an incident's page. Unlike the request, this differs between viewers."""

import reflex as rx

from ...domain.base import IncidentId
from ...response.approvers import approvers_for
from ...views.card.approval import CANNOT_APPROVE
from ...views.pages.address import Address
from ..operator import CALLER
from ..services import access


class ApproversState(rx.State):
    """Who can answer an approval request. Everything is empty for a visitor who is not signed in.

    Attributes:
        request: The incident's ID and the plan's digest, with a space between them.
        refusal: Whom to ask instead. It is empty if the viewer may answer.
    """

    request: str = ""
    names: str = ""
    refusal: str = ""

    @rx.event()
    async def look(self) -> None:
        """Load the approvers. This runs when the page loads, after a sign-in, and when a request appears."""
        incident = IncidentId(Address.of(self.router.url.path, {}).incident)
        found = await approvers_for(access().identity.accounts, CALLER.get(), incident)
        self.request = f"{incident} {found.plan}" if found else ""
        self.names = ", ".join(found.names) if found else ""
        self.refusal = f"{CANNOT_APPROVE} {found.advice}" if found and not found.may_answer else ""
