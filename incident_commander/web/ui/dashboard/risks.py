"""The list of risks, which has its own tab. The soonest risks also appear below the incidents."""

import reflex as rx
from reflex.event import EventCallback

from incident_commander.web.views.pages.risks import RiskRow, ScanSourceRow

from ..components.badges import render_chip
from ..components.charts import render_plot
from ..components.dialogs import render_dialog, render_dialog_button
from ..components.operator import (
    SIGNED_IN,
    has_viewer_right,
    render_choice_field,
    render_control_error,
    render_control_form,
    render_hidden_field,
    render_submit_button,
)
from ..components.panels import (
    HtmlAttribute,
    render_empty_state,
    render_event_button,
    render_expandable,
    render_muted_text,
    render_panel,
    render_rows,
)
from ..operator import TOAST, Form
from ..ops.incident.people import render_prefilled_field
from ..ops.risks_state import RiskState
from ..ops.state import LiveState
from ..reflex_internals import create_row_list_var


def render_risks() -> rx.Component:
    """Render the soonest risks, the folded ones and the sources. If there are none, only the view Risks shows that."""
    listing = LiveState.risk_list
    lasts = render_choice_field("For", "lasts", ())
    snoozing = "Nobody is notified of this risk during that time. A snooze always ends before the outage is due."
    none = render_empty_state(
        "A risk is an outage that can be predicted, such as a disk that is filling up or a certificate that expires. ",
        rx.cond(listing.summary == "", rx.el.a("Connect your metrics", href="/ops/setup#metrics")),
    )
    more = rx.el.a("Show more risks", href=listing.more_href, prevent_scroll_reset=True)
    folded = render_rows(create_row_list_var(LiveState.folded_risks), _render_folded_risk)
    shown = render_panel(
        "Risks",
        rx.el.ul(rx.foreach(create_row_list_var(LiveState.risks), _risk), class_name="rows risk-rows"),
        rx.cond(listing.is_tab & (listing.total == 0), none),
        rx.cond(listing.folded > 0, render_expandable(f"Snoozed and dismissed: {listing.folded}", folded)),
        rx.cond(listing.more_href != "", rx.el.p(more, class_name="more")),
        rx.cond(listing.sources, render_expandable(listing.sources_note, render_rows(listing.sources, _source))),
        _dialog("snooze-risk", "Snooze", snoozing, lasts),
        _dialog("confirm-fix", "Record your fix", "If the outage does not happen, it may count as prevented."),
        name="risks",
        aside=rx.el.span(listing.summary, class_name="muted"),
    )
    return rx.cond(listing.is_tab | (listing.summary != ""), shown)


def _risk(row: RiskRow) -> rx.Component:
    offer = _button(f"Propose fix: {row.offer}", "secondary", RiskState.command, do="fix-risk", risk=row.id)
    snooze = _button("Snooze", do="snooze-risk", risk=row.id, shown=row.headline, lasts=row.snoozes)
    undo = _button("It is not fixed", handler=RiskState.command, do="restore-risk", risk=row.id)
    return rx.el.li(
        rx.el.div(
            rx.el.h3(row.headline),
            rx.el.p(
                rx.el.span(row.service),
                rx.cond(row.is_fixed, render_chip(row.note, "met", "status"), rx.el.span(row.likelihood)),
                rx.cond(row.fix_href != "", rx.el.a("Fix: ", row.fix_state, href=row.fix_href)),
                class_name="row-meta",
            ),
            render_muted_text(row.evidence),
            rx.el.p(row.advice),
            rx.el.div(
                rx.cond(row.needs_approval, rx.el.a("Review the fix", href=row.fix_href, class_name="primary")),
                rx.cond(row.offer != "", offer),
                rx.cond(row.can_confirm, _button("I fixed it", do="confirm-fix", risk=row.id, shown=row.headline)),
                rx.cond(row.can_undo, undo),
                rx.cond(row.snoozes.options, snooze),
                _button("Dismiss", handler=RiskState.command, do="dismiss-risk", risk=row.id),
                class_name="buttons",
            ),
        ),
        rx.cond(row.plot.curves, render_plot(row.plot)),
        data_risk=row.id,
        key=row.id,
    )


def _render_folded_risk(row: RiskRow) -> rx.Component:
    return rx.el.li(
        rx.el.div(rx.el.p(row.headline), rx.el.p(row.note, class_name="row-meta")),
        _button("Restore", handler=RiskState.command, do="restore-risk", risk=row.id),
        key=row.id,
    )


def _source(row: ScanSourceRow) -> rx.Component:
    turn = rx.cond(row.is_on, "off", "on")
    switch = _button(f"Switch {turn}", "secondary", RiskState.switch, do="switch", source=row.name, turn=turn)
    return rx.el.li(
        rx.el.div(
            rx.el.p(rx.el.strong(row.name), rx.cond(row.is_on, "", " is switched off")),
            rx.el.p(rx.el.span(row.scanned), rx.el.span(row.cost), class_name="row-meta"),
            rx.el.p(row.problem, class_name="problem"),
        ),
        rx.cond(((row.cost != "") | ~row.is_on) & (has_viewer_right("administer") | ~SIGNED_IN), switch),
    )


def _button(
    label: str, style: str = "quiet-button", handler: EventCallback[Form] | None = None, **fields: HtmlAttribute
) -> rx.Component:
    """Render a button that calls the handler, or else opens the dialog that is named by `do`.

    Visitors are asked to sign in, and the button is then pressed again for them.
    """
    action = rx.Var.create(
        {name: value for name, value in fields.items() if name not in ("shown", "lasts")}
    ).to_string()
    if handler is None:
        own = render_dialog_button(label, str(fields["do"]), style, action=action, **fields)
    else:
        fill = rx.Var.create({"action": action}).to_string()
        own = render_event_button(label, style=style, on_click=handler(fields), data_fill=fill)
    return rx.cond(
        SIGNED_IN,
        rx.cond(has_viewer_right("respond"), own),
        render_dialog_button(label, "operator", style, action=action),
    )


def _dialog(do: str, title: str, effect: str, *fields: rx.Component) -> rx.Component:
    form = render_control_form(
        render_hidden_field("do", do),
        render_prefilled_field("risk"),
        rx.el.output(name="shown", class_name="wide"),
        *fields,
        render_muted_text(effect),
        render_submit_button(title, TOAST + do),
        on_submit=RiskState.command,
        reset=False,
    )
    return render_dialog(do, title, form, render_control_error(TOAST + do))
