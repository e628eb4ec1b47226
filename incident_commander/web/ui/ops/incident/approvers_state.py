"""Loads who can answer the approval request on an incident's page. Unlike the request, this differs between viewers."""

import reflex as rx

from incident_commander.core.base import IncidentId
from incident_commander.incidents.fixing.approvers import list_option_approvers
from incident_commander.web.ui.operator import CALLER
from incident_commander.web.ui.services import get_access_service
from incident_commander.web.views.card.approval import CANNOT_APPROVE
from incident_commander.web.views.pages.address import PageAddress


class ApproversState(rx.State):
    """Who can answer an approval request. Everything is empty for a visitor who is not signed in.

    The key of each option is the incident's ID and the plan's digest, with a space between them.

    Attributes:
        refusals: Whom to ask instead, for the options that the viewer may not answer.
    """

    names: dict[str, str] = {}
    refusals: dict[str, str] = {}

    @rx.event()
    async def look(self) -> None:
        """Load the approvers. This runs when the page loads, after a sign-in, and when a request appears."""
        incident = IncidentId(PageAddress.of(self.router.url.path, {}).incident)
        found = await list_option_approvers(get_access_service().identity.accounts, CALLER.get(), incident)
        options = {f"{incident} {each.plan}": each for each in found}
        self.names = {key: ", ".join(each.names) for key, each in options.items()}
        self.refusals = {key: f"{CANNOT_APPROVE} {each.advice}" for key, each in options.items() if not each.may_answer}
