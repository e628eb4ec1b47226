"""The Schedules tab: who is on call now and next, the timeline, overrides and layers."""

import reflex as rx

from ..components.badges import render_chip
from ..components.dialogs import render_dialog_button
from ..components.operator import has_viewer_right
from ..components.panels import render_empty_state, render_expandable, render_muted_text, render_panel, render_rows
from .editor import render_edit_button
from .rows import LayerRow, OverrideRow, ScheduleCard, ShiftBar, TurnRow
from .state import OnCallState

MAX_OPEN_CARDS = 3
"""With more schedules than this, each card shows only who is on call until it is opened."""


def render_schedules_tab() -> rx.Component:
    """Render a card for each schedule."""
    none = render_panel(
        "Schedules",
        render_empty_state("There is no schedule yet. A schedule lets people take turns."),
        name="schedules",
    )
    return rx.fragment(
        rx.cond(
            OnCallState.schedules, rx.foreach(OnCallState.schedules, _card), rx.cond(OnCallState.search == "", none)
        ),
        rx.el.div(render_edit_button("Add a schedule", "schedule", style="secondary")),
    )


def _card(card: ScheduleCard) -> rx.Component:
    is_folded = rx.Var.create(OnCallState.schedules).length() > MAX_OPEN_CARDS
    return rx.el.section(
        rx.el.header(
            rx.el.div(rx.el.h2(card.name), render_muted_text(card.source, " · times shown in ", card.zone)),
            rx.el.div(
                render_edit_button("Settings", "schedule", card.name),
                _override_button("Add an override", card, card.now, "secondary"),
                class_name="buttons",
            ),
            class_name="panel-head",
        ),
        rx.el.dl(
            _headline("Now", card.now),
            rx.cond(card.next.who != "", _headline("Next", card.next)),
            class_name="on-call-now",
        ),
        render_rows(card.problems, rx.el.li, class_name="on-call-problems"),
        rx.cond(is_folded, render_expandable("Shifts, overrides and layers", _details(card)), _details(card)),
        class_name="panel schedule",
        aria_label=card.name,
        data_schedule=card.name,
    )


def _details(card: ScheduleCard) -> rx.Component:
    return rx.fragment(
        timeline(card),
        rx.cond(OnCallState.may_edit & (card.backup_offer != ""), _backup_offer(card)),
        render_rows(card.overrides, _override, heading=rx.el.h3("Overrides"), class_name="rows overrides"),
        render_rows(card.layers, _layer, heading=_layers_heading(card)),
        render_expandable(
            "The coming week", render_rows(card.week, lambda turn: _turn(card, turn), class_name="rows week")
        ),
        render_calendar_address(card.calendar_url),
    )


def _backup_offer(card: ScheduleCard) -> rx.Component:
    button = render_edit_button("Use the next person as the backup", "backup", card.name)
    return rx.el.div(render_muted_text(card.backup_offer), button, class_name="backup-offer")


def _headline(label: str, turn: TurnRow) -> rx.Component:
    return rx.el.div(
        rx.el.dt(label),
        rx.el.dd(rx.el.strong(turn.who, class_name=rx.cond(turn.is_gap, "problem", "")), rx.el.p(turn.when)),
        data_turn=label.lower(),
    )


def _turn(card: ScheduleCard, turn: TurnRow) -> rx.Component:
    marks = rx.cond(
        turn.is_gap, render_chip("Gap", "unmet", "status"), rx.cond(turn.overridden, render_chip("By override"))
    )
    return rx.el.li(
        rx.el.div(rx.el.p(rx.el.strong(turn.who), " ", marks), render_muted_text(turn.when)),
        _override_button(rx.cond(turn.is_gap, "Fill", "Override"), card, turn, "quiet-button"),
    )


def _override_button(label: rx.Var[str] | str, card: ScheduleCard, turn: TurnRow, style: str) -> rx.Component:
    fill = {"schedule": card.name, "zone": card.zone, "starts": turn.starts, "ends": turn.ends}
    return rx.cond(
        has_viewer_right("respond"), render_dialog_button(label, "override", style, replaces=card.replaces, **fill)
    )


def render_calendar_address(url: str) -> rx.Component:
    """Render the address at which a calendar app can subscribe to shifts."""
    return render_expandable(
        "Calendar subscription",
        render_muted_text("Subscribe to this link in your calendar app. Anyone who has the link can see these shifts."),
        rx.el.code(url),
        rx.el.div(
            rx.el.button("Copy the link", type="button", class_name="secondary", data_copy=url),
            rx.el.a("Download", href=url, reload_document=True, class_name="quiet-button"),
            class_name="buttons",
        ),
        data_calendar="",
    )


def _override(row: OverrideRow) -> rx.Component:
    return rx.el.li(
        rx.el.div(rx.el.strong(row.who), rx.el.p(row.when), render_muted_text(row.note)),
        rx.cond(
            has_viewer_right("respond"),
            render_dialog_button("Remove", "remove-override", id=row.id, who=row.who, when=row.when),
        ),
    )


def _layers_heading(card: ScheduleCard) -> rx.Component:
    return rx.el.div(
        rx.el.h3("Layers"), render_edit_button("Add a layer", "layer", f"0 {card.name}"), class_name="layers-head"
    )


def _layer(row: LayerRow) -> rx.Component:
    return rx.el.li(
        rx.el.div(rx.el.strong(row.people), render_muted_text(row.rule)), render_edit_button("Edit", "layer", row.id)
    )


def timeline(card: ScheduleCard) -> rx.Component:
    """Render the days and the shifts of the coming two weeks."""
    return rx.el.div(
        rx.el.div(rx.foreach(card.days, lambda day: rx.el.span(day)), class_name="shift-days", aria_hidden="true"),
        rx.el.ol(rx.foreach(card.shifts, lambda shift: _shift(card, shift)), class_name="shift-bars"),
        class_name="shift-timeline",
        tab_index=0,
        role="group",
        aria_label=f"Two weeks of {card.name}",
    )


def _shift(card: ScheduleCard, shift: ShiftBar) -> rx.Component:
    turn = shift.turn
    fill = {
        "schedule": card.name,
        "zone": card.zone,
        "starts": turn.starts,
        "ends": turn.ends,
        "replaces": card.replaces,
    }
    override = rx.el.button(
        turn.who,
        type="button",
        aria_label=f"{turn.who}: {turn.when}. Add an override",
        aria_haspopup="dialog",
        data_opens="override",
        data_fill=rx.Var.create(fill).to_string(),
    )
    return rx.el.li(
        rx.cond(has_viewer_right("respond"), override, rx.el.span(turn.who)),
        title=f"{turn.who}: {turn.when}",
        data_colour=shift.colour,
        data_overridden=turn.overridden,
        style={"left": shift.left, "width": shift.width},
    )
