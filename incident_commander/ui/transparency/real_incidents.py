"""The real incidents in the list of /transparency: the public ones, and for an operator the newest."""

import reflex as rx

from ...access import TokenUnusable
from ...views.pages.address import INCIDENTS
from ...views.pages.incident_list import IncidentRow
from ..components.badges import chip
from ..operator import NotSignedIn, OperatorState
from ..services import NotRunning, running


class RealIncidentsState(OperatorState):
    """The real incidents that this viewer may see here."""

    real: list[IncidentRow] = []

    @rx.event()
    async def enter(self) -> None:
        """Read them; there are none while the incident response is not running."""
        try:
            self._signed_in()
            only_public = False
        except (NotSignedIn, TokenUnusable, NotRunning):
            only_public = True
        try:
            self.real = await running().live.pages.real_incidents(only_public=only_public)
        except NotRunning:
            self.real = []


def real_incidents() -> rx.Component:
    """Their entries, read again when somebody signs in or out."""
    return rx.fragment(
        rx.foreach(RealIncidentsState.real, _card),
        rx.cond(
            OperatorState.operator != "",
            rx.el.li(hidden=True, on_mount=RealIncidentsState.enter, on_unmount=RealIncidentsState.enter),
        ),
    )


def _card(row: IncidentRow) -> rx.Component:
    return rx.el.li(
        rx.el.a(
            rx.el.span(row.title, class_name="card-label"),
            rx.el.span(chip("Real"), chip(row.state, row.group, "status"), row.when, class_name="incident-meta"),
            href=f"{INCIDENTS}{row.id}?tab=evidence",
        ),
        data_incident=row.id,
    )
