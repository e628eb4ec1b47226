"""Toast notifications that announce news and show the result of the viewer's last action."""

import reflex as rx

from ..account.channels_state import ChannelsState
from ..operator import TOAST, OperatorState
from ..ops.bulk.state import BulkState
from ..ops.incident.people_state import PeopleState
from ..ops.state import LiveState
from .browser import ConfirmationToast, DeviceCheck, Shell, TextWithCode
from .panels import render_event_button


def render_toasts() -> rx.Component:
    """Render the toasts. They overlay the page, so the content does not shift."""
    shell = Shell.create(
        loaded=LiveState.loaded,
        count=LiveState.needs_you,
        news=LiveState.news,
        done=OperatorState.done,
        operator=OperatorState.operator,
    )
    device = DeviceCheck.create(
        operator=OperatorState.operator, done=OperatorState.done, on_changed=ChannelsState.enter
    )
    return rx.el.div(device, shell, _result(), class_name="toasts")


def _result() -> rx.Component:
    """Render a toast for a control that is no longer visible. It shows the result, the incident and an Undo button."""
    said, failed = OperatorState.notice + OperatorState.problem, OperatorState.problem != ""
    undo = PeopleState.undo(OperatorState.done)
    undo_all = BulkState.undo(OperatorState.done)
    return ConfirmationToast.create(
        rx.el.p(
            rx.el.span(TextWithCode.create(text=said), class_name=rx.cond(failed, "problem", "")),
            rx.cond(OperatorState.about != "", rx.el.small(OperatorState.about, title=OperatorState.about)),
        ),
        rx.cond(
            ~failed & (PeopleState.undoable == OperatorState.done),
            render_event_button("Undo", on_click=undo),
        ),
        rx.cond(
            ~failed & (BulkState.undoable == OperatorState.done),
            render_event_button("Undo", on_click=undo_all),
        ),
        # While a page loads, the state still holds the result of the page before.
        shown=rx.State.is_hydrated & OperatorState.told_by.startswith(TOAST) & (said != ""),
        lasting=failed | (BulkState.partial == OperatorState.done),
        number=OperatorState.done,
        on_dismiss=OperatorState.dismiss,
    )
