"""The incident picker, which is used to choose the other incident when merging incidents or moving an alert."""

from datetime import UTC, datetime

import reflex as rx

from incident_commander.core.base import IncidentId
from incident_commander.core.store import UnknownIncident
from incident_commander.core.texts.wording import capitalise_first_letter
from incident_commander.web.ui.components.badges import render_chip
from incident_commander.web.ui.components.browser import LongName
from incident_commander.web.ui.components.dialogs import render_dialog_button
from incident_commander.web.ui.components.operator import has_viewer_right, render_choice_option
from incident_commander.web.ui.components.panels import render_empty_state, render_placeholder
from incident_commander.web.ui.operator import CALLER, OperatorState, localise_for_viewer
from incident_commander.web.ui.services import NotRunning, get_running_services
from incident_commander.web.views.pages.address import MAX_PARAMETER_LENGTH
from incident_commander.web.views.pages.candidates import IncidentCandidate, find_target_incidents

from ..state import LiveState


class PickerState(OperatorState):
    """The search results in one viewer's incident picker.

    The state also records the incident that is being changed and, for a move, the alert that is being moved.
    """

    picking_for: str = ""
    alert: str = ""
    found: list[IncidentCandidate] = []
    nothing: str = ""

    @rx.event()
    async def find(self, form: dict[str, str]) -> None:
        """Search the incidents that the caller may change. If the query is empty, suggest likely incidents."""
        name, alert, search = (
            "".join(filter(str.isprintable, str(form.get(field) or "")[:MAX_PARAMETER_LENGTH]))
            for field in ("incident", "alert", "q")
        )
        self.picking_for, self.alert = name, alert
        self.nothing = "No incident matches this search." if search else "There is no other open incident."
        try:
            async with get_running_services().operations.database.read() as unit:
                own, within = await unit.incidents.get(IncidentId(name)), CALLER.get().rights.within("respond")
                found = await find_target_incidents(unit, own, search, alert, within, datetime.now(UTC))
            self.found = localise_for_viewer(self, found)
        except (NotRunning, UnknownIncident) as error:
            self.found, self.nothing = [], capitalise_first_letter(str(error))


def render_picker_button(
    label: rx.Component | str, name: str, style: str, alert: str = "", **fill: object
) -> rx.Component:
    """Render a button that opens the picker dialog and loads suggestions."""
    asked = PickerState.find({"incident": LiveState.head.id, "alert": alert})
    filled = {"fingerprint": alert, "q": "", "action": f"{name} {alert}", **fill}
    sign_in = render_dialog_button(label, "operator", style, action=filled["action"])
    return rx.cond(has_viewer_right("respond"), render_dialog_button(label, name, style, asked, **filled), sign_in)


def render_picker_search() -> rx.Component:
    """Render the picker's search field. Place it outside the form, so that pressing Enter does not submit the form."""
    return rx.el.input(
        type="search",
        name="q",
        aria_label="Search incidents",
        placeholder="Search by title, service or alert, or paste a link",
        max_length=MAX_PARAMETER_LENGTH,
        auto_complete="off",
        disabled=~has_viewer_right("respond"),
        on_change=lambda text: PickerState.find(
            {"incident": LiveState.head.id, "alert": PickerState.alert, "q": text}
        ).debounce(250),
        class_name="picker-search",
    )


def render_picker_choices(legend: str, *first: rx.Component) -> rx.Component:
    """Render the search results as options of the form field `other`. No option is preselected."""
    found = rx.cond(
        PickerState.found, rx.foreach(PickerState.found, _candidate), render_empty_state(PickerState.nothing)
    )
    return rx.el.fieldset(
        rx.el.legend(legend),
        *first,
        rx.cond(
            has_viewer_right("respond"),
            rx.cond(PickerState.picking_for == LiveState.head.id, found, render_placeholder(3)),
        ),
        class_name="options picker",
    )


def _candidate(row: IncidentCandidate) -> rx.Component:
    return render_choice_option(
        "other",
        row.id,
        rx.fragment(render_chip(row.severity, row.severity, "severity"), " ", LongName.create(text=row.title)),
        rx.el.small(row.details),
        rx.cond(row.why != "", rx.el.small("Suggested: ", row.why, class_name="suggested")),
        rx.el.span(row.preview, class_name="preview"),
        key=row.id,
    )
