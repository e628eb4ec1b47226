"""The choice of the colleague to whom an incident is handed over. The people who are on call come first."""

import reflex as rx

from ...domain.base import Value
from ..components.dialogs import opener
from ..components.operator import field, may
from ..operator import CALLER, OperatorState
from ..services import running


class Colleague(Value):
    """A person who can be paged."""

    name: str
    label: str


class ColleaguesState(OperatorState):
    """The people to whom the viewer can hand over."""

    colleagues: list[Colleague] = []

    @rx.event()
    def look(self) -> None:
        """List everybody who can be paged, except the viewer."""
        operations = running().operations
        routing, now = operations.notifications.routing, operations.database.now()
        schedules, own = routing.file.schedules if routing.file else (), routing.person(CALLER.get().name)
        on_call = {each.name for name in schedules for each in routing.recipients_of(name, now)}
        names = (name for name, each in routing.named.items() if each.is_person and each.is_reachable and each != own)
        self.colleagues = [
            Colleague(name=name, label=f"{name} (on call)" if name in on_call else name)
            for name in sorted(names, key=lambda name: (name not in on_call, name.casefold()))
        ]


def hand_over_opener(label: rx.Component) -> rx.Component:
    """Render the button that opens the dialog and loads the colleagues. A visitor signs in first."""
    return rx.cond(
        OperatorState.operator == "",
        opener(label, "operator", "", action="hand-over"),
        rx.cond(
            may("read"),
            opener(label, "hand-over", "", ColleaguesState.look, action="hand-over"),
            opener(label, "hand-over", ""),
        ),
    )


def colleague_field() -> rx.Component:
    """Render a list of the colleagues, or a text field if there is nobody who can be paged."""
    people = rx.el.select(
        rx.foreach(ColleaguesState.colleagues, lambda each: rx.el.option(each.label, value=each.name)),
        rx.el.option("Nobody (remove the acknowledgement)", value=""),
        name="to",
    )
    return rx.cond(
        ColleaguesState.colleagues,
        rx.el.label(rx.el.span("To"), people, class_name="wide"),
        field("To", "to", max_length=64, placeholder="A name, or empty to remove the acknowledgement"),
    )
