"""The panel of Settings that says where each part of the configuration comes from."""

import reflex as rx

from incident_commander.core.store.encrypted import Unreadable
from incident_commander.web.views.setup.origins import ValueOrigin, list_value_origins

from ..components.browser import WhenShown
from ..components.operator import render_operator_controls
from ..components.panels import render_muted_text, render_panel, render_scrollable, render_table
from ..operator import OperatorState
from ..services import NotRunning, get_running_services


class OriginsState(OperatorState):
    """The configured sections and settings, for an admin."""

    origins: list[ValueOrigin] = []
    trouble: str = ""

    @rx.event()
    async def look(self) -> None:
        """Read where each value comes from."""
        try:
            self.origins, self.trouble = await list_value_origins(get_running_services().operations), ""
        except (NotRunning, Unreadable) as error:
            self.origins, self.trouble = [], f"The configuration cannot be listed: {error}"


def render_origins_panel() -> rx.Component:
    table = render_table(("Name", "Comes from"), OriginsState.origins, _render_origin, class_name="origins")
    content = render_operator_controls(
        WhenShown.create(on_shown=OriginsState.look),
        render_muted_text(
            "A variable or its file takes precedence over a saved value. Files apply within seconds, and variables "
            "at the next start. Everything that is not listed has its default."
        ),
        rx.el.p(OriginsState.trouble, class_name="problem", role="alert"),
        render_scrollable(table, panel_name="configuration"),
        to="see where each value comes from",
        right="administer",
    )
    return render_panel("Configuration", content, name="configuration")


def _render_origin(row: ValueOrigin) -> rx.Component:
    return rx.el.tr(
        rx.el.th(row.name, rx.cond(row.value != "", rx.el.div(rx.el.code(row.value))), scope="row"),
        rx.el.td(row.origin, rx.cond(row.note != "", render_muted_text(row.note))),
    )
