"""The incident picker, which is used to choose the other incident when merging incidents or moving an alert."""

from datetime import UTC, datetime

import reflex as rx

from incident_commander.core.base import IncidentId
from incident_commander.core.store import UnknownIncident
from incident_commander.web.ui.components.badges import chip
from incident_commander.web.ui.components.browser import LongName
from incident_commander.web.ui.components.dialogs import opener
from incident_commander.web.ui.components.operator import may, option
from incident_commander.web.ui.components.panels import empty, placeholder
from incident_commander.web.ui.operator import CALLER, OperatorState, for_viewer, sentence
from incident_commander.web.ui.services import NotRunning, running
from incident_commander.web.views.pages.address import LONGEST
from incident_commander.web.views.pages.candidates import Candidate, candidates

from ..state import LiveState


class PickerState(OperatorState):
    """The search results in one viewer's incident picker.

    The state also records the incident that is being changed and, for a move, the alert that is being moved.
    """

    picking_for: str = ""
    alert: str = ""
    found: list[Candidate] = []
    nothing: str = ""

    @rx.event()
    async def find(self, form: dict[str, str]) -> None:
        """Search the incidents that the caller may change. If the query is empty, suggest likely incidents."""
        name, alert, search = (
            "".join(filter(str.isprintable, str(form.get(field) or "")[:LONGEST]))
            for field in ("incident", "alert", "q")
        )
        self.picking_for, self.alert = name, alert
        self.nothing = "No incident matches this search." if search else "There is no other open incident."
        try:
            async with running().operations.database.read() as unit:
                own, within = await unit.incidents.get(IncidentId(name)), CALLER.get().rights.within("respond")
                found = await candidates(unit, own, search, alert, within, datetime.now(UTC))
            self.found = for_viewer(self, found)
        except (NotRunning, UnknownIncident) as error:
            self.found, self.nothing = [], sentence(str(error))


def picker_opener(label: rx.Component | str, name: str, style: str, alert: str = "", **fill: object) -> rx.Component:
    """Render a button that opens the picker dialog and loads suggestions."""
    asked = PickerState.find({"incident": LiveState.head.id, "alert": alert})  # type: ignore[misc]
    filled = {"fingerprint": alert, "q": "", "action": f"{name} {alert}", **fill}
    sign_in = opener(label, "operator", style, action=filled["action"])
    return rx.cond(may("respond"), opener(label, name, style, asked, **filled), sign_in)


def search_field() -> rx.Component:
    """Render the picker's search field. Place it outside the form, so that pressing Enter does not submit the form."""
    return rx.el.input(
        type="search",
        name="q",
        aria_label="Search incidents",
        placeholder="Search by title, service or alert, or paste a link",
        max_length=LONGEST,
        auto_complete="off",
        disabled=~may("respond"),
        on_change=lambda text: PickerState.find(  # type: ignore[misc]
            {"incident": LiveState.head.id, "alert": PickerState.alert, "q": text}
        ).debounce(250),
        class_name="picker-search",
    )


def choices(legend: str, *first: rx.Component) -> rx.Component:
    """Render the search results as options of the form field `other`. No option is preselected."""
    found = rx.cond(PickerState.found, rx.foreach(PickerState.found, _candidate), empty(PickerState.nothing))
    return rx.el.fieldset(
        rx.el.legend(legend),
        *first,
        rx.cond(may("respond"), rx.cond(PickerState.picking_for == LiveState.head.id, found, placeholder(3))),
        class_name="options picker",
    )


def _candidate(row: Candidate) -> rx.Component:
    return option(
        "other",
        row.id,
        rx.fragment(chip(row.severity, row.severity, "severity"), " ", LongName.create(text=row.title)),
        rx.el.small(row.details),
        rx.cond(row.why != "", rx.el.small("Suggested: ", row.why, class_name="suggested")),
        rx.el.span(row.preview, class_name="preview"),
        key=row.id,
    )
