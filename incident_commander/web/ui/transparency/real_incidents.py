"""Lists the newest real incidents on /transparency. Only signed-in operators see incidents that are not public."""

import reflex as rx

from incident_commander.web.views.pages.address import INCIDENTS
from incident_commander.web.views.pages.incident_list import IncidentSummaryRow

from ..components.badges import render_chip
from ..operator import CALLER, OperatorState
from ..services import NotRunning, get_running_services


class RealIncidentsState(OperatorState):
    """The real incidents that this viewer may see here, and the IDs of the incidents that a model investigated."""

    real: list[IncidentSummaryRow] = []
    investigated: list[str] = []

    @rx.event()
    async def enter(self) -> None:
        """Load the real incidents. The list is empty while the incident response is not running."""
        only_public = not (CALLER.get().name and CALLER.get().rights.has("read"))
        try:
            pages = get_running_services().live.pages
            self.real = await pages.real_incidents(only_public=only_public)
            self.investigated = await pages.select_investigated_by_model([row.id for row in self.real])
        except NotRunning:
            self.real, self.investigated = [], []


def render_real_incidents() -> rx.Component:
    """Render the list entries for the real incidents."""
    return rx.foreach(RealIncidentsState.real, _card)


def _card(row: IncidentSummaryRow) -> rx.Component:
    return rx.el.li(
        rx.el.a(
            rx.el.span(row.title, class_name="card-label"),
            rx.el.span(
                render_chip("Real"), render_chip(row.state, row.group, "status"), row.when, class_name="incident-meta"
            ),
            href=f"{INCIDENTS}{row.id}?tab=why",
        ),
        rx.cond(
            rx.Var.create(RealIncidentsState.investigated).contains(row.id),
            rx.el.a("Investigation by the model", href=f"{INCIDENTS}{row.id}?tab=model", class_name="trace-link"),
        ),
        data_incident=row.id,
    )
