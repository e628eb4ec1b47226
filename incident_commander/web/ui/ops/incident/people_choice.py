"""The choice of a colleague to hand over to or to add as a responder. The people who are on call come first."""

from datetime import datetime

import reflex as rx

from incident_commander.core.base import Value
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.incidents.people.responders import list_responder_names
from incident_commander.oncall.routes.routing import Routing
from incident_commander.web.ui.components.dialogs import render_dialog_button
from incident_commander.web.ui.components.operator import has_viewer_right, render_text_field
from incident_commander.web.ui.operator import CALLER, OperatorState
from incident_commander.web.ui.services import get_running_services

PEOPLE_LIST = "known-people"
"""The ID of the list of names that a text field for a person suggests."""
_MAX_NAMES = 3


class Colleague(Value):
    """A person who can be paged."""

    name: str
    label: str


class ColleaguesState(OperatorState):
    """The people to whom the viewer can hand over, and the schedules and other names that can also be responders."""

    colleagues: list[Colleague] = []
    groups: list[Colleague] = []

    @rx.event()
    def look(self) -> None:
        """List everybody who can be paged, except the viewer."""
        operations = get_running_services().operations
        routing, now = operations.notifications.routing, operations.database.now()
        schedules, own = routing.file.schedules if routing.file else (), routing.person(CALLER.get().name)
        on_call = {each.name for name in schedules for each in routing.recipients_of(name, now)}
        names = (name for name, each in routing.by_name.items() if each.is_person and each.is_reachable and each != own)
        self.colleagues = [
            Colleague(name=name, label=f"{name} (on call)" if name in on_call else name)
            for name in sorted(names, key=lambda name: (name not in on_call, name.casefold()))
        ]
        groups = (name for name in list_responder_names(routing) if not _is_person(routing, name))
        self.groups = [Colleague(name=name, label=_group_label(routing, name, now)) for name in groups]


def render_colleagues_button(label: rx.Component | str, dialog: str, style: str = "", **fill: object) -> rx.Component:
    """Render the button that opens a dialog and loads the colleagues. A visitor signs in first."""
    return rx.cond(
        OperatorState.operator == "",
        render_dialog_button(label, "operator", style, action=dialog),
        rx.cond(
            has_viewer_right("read"),
            render_dialog_button(label, dialog, style, ColleaguesState.look, action=dialog, **fill),
            render_dialog_button(label, dialog, style, **fill),
        ),
    )


def render_people_list() -> rx.Component:
    """Render the viewer's name and those of their colleagues, as suggestions for text fields."""
    colleagues = rx.foreach(ColleaguesState.colleagues, lambda colleague: rx.el.option(value=colleague.name))
    return rx.el.datalist(rx.el.option(value=OperatorState.operator), colleagues, id=PEOPLE_LIST)


def render_colleague_field() -> rx.Component:
    """Render a list of the colleagues, or a text field if there is nobody who can be paged."""
    people = rx.el.select(
        rx.foreach(ColleaguesState.colleagues, lambda each: rx.el.option(each.label, value=each.name)),
        rx.el.option("Nobody (remove the acknowledgement)", value=""),
        name="to",
    )
    return rx.cond(
        ColleaguesState.colleagues,
        rx.el.label(rx.el.span("To"), people, class_name="wide"),
        render_text_field("To", "to", max_length=64, placeholder="A name, or empty to remove the acknowledgement"),
    )


def render_responder_field() -> rx.Component:
    """Render a list of everybody who can be added as a responder. Nobody is preselected."""

    def group(label: str, names: list[Colleague]) -> rx.Component:
        options = rx.foreach(names, lambda each: rx.el.option(each.label, value=each.name))
        return rx.cond(names, rx.el.optgroup(options, label=label))

    has_any = rx.Var.create(ColleaguesState.colleagues).bool() | rx.Var.create(ColleaguesState.groups).bool()
    names = rx.el.select(
        rx.el.option(rx.cond(has_any, "Choose a person or a schedule", "Nobody else can be paged"), value=""),
        group("People", ColleaguesState.colleagues),
        group("Schedules, teams and channels", ColleaguesState.groups),
        name="name",
        required=True,
    )
    return rx.el.label(rx.el.span("Responder"), names, class_name="wide")


def _is_person(routing: Routing, name: str) -> bool:
    return routing.by_name[name].is_person if name in routing.by_name else name in routing.directory.unlisted


def _group_label(routing: Routing, name: str, now: datetime) -> str:
    if name in routing.by_name:
        return f"{name} (shared channel)"
    recipients = [each.name for each in routing.recipients_of(name, now)]
    return f"{name} ({format_shortened_list(recipients, _MAX_NAMES) or 'nobody can be paged now'})"
