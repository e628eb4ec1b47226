"""Builds the table that says which fixes are allowed for each service. Settings and Setup both show it."""

import reflex as rx

from incident_commander.core.health import SETUP_PATH
from incident_commander.fixes.allowed.targets import FixBlocker
from incident_commander.web.views.allowed_fixes import (
    MAX_PAGE_ROWS,
    FixCellView,
    FixChoiceView,
    FixDialogView,
    FixGroupView,
    FixRowView,
)
from incident_commander.web.views.pages.address import MAX_PARAMETER_LENGTH

from ..components.browser import TapGuard, TextWithCode, WhenShown
from ..components.dialogs import render_dialog
from ..components.icons import render_icon
from ..components.operator import (
    SIGNED_IN,
    has_viewer_right,
    render_control_error,
    render_control_form,
    render_hidden_field,
    render_operator_controls,
    render_reason_field,
    render_submit_button,
)
from ..components.panels import (
    render_empty_state,
    render_event_button,
    render_expandable,
    render_muted_text,
    render_placeholder,
    render_warning,
)
from ..components.polling import render_polling
from ..operator import OperatorState
from ..ops.controls_state import RESTORE_TRUST, ControlState
from .allowed_fixes_state import CHECK_AGAIN, SET_LEVEL
from .allowed_fixes_state import AllowedFixesState as State

LOOK_SECONDS = 3
MIN_ROWS_FOR_SEARCH = 8
"""Fewer rows fit on the screen, so a search would only be in the way."""

_VIEW = State.view
_IS_BUSY = OperatorState.busy != ""


def render_allowed_fixes() -> rx.Component:
    """Render the table with its search and its dialogs. It loads itself, and keeps itself up to date."""
    loading = rx.fragment(
        WhenShown.create(on_shown=State.enter, key=OperatorState.operator),
        render_polling(LOOK_SECONDS, State.look),
    )
    table = rx.fragment(
        _render_toolbar(),
        rx.foreach(_VIEW.groups, _render_group),
        rx.cond(_VIEW.refused_groups, _render_refused_groups()),
        rx.cond(_VIEW.matching == 0, render_empty_state("No service matches your search.")),
        rx.cond(_VIEW.matching > MAX_PAGE_ROWS, _render_pages()),
        rx.foreach(_VIEW.dialogs, _render_cell_dialog),
    )
    content = rx.fragment(
        rx.cond(_VIEW.locked != "", rx.el.p(render_icon("lock"), " ", _VIEW.locked, class_name="muted fixes-locked")),
        rx.foreach(_VIEW.problems, lambda problem: render_warning(rx.el.p(TextWithCode.create(text=problem)))),
        rx.cond(_VIEW.total > 0, table, _render_nothing()),
    )
    may_see = SIGNED_IN & has_viewer_right("read")
    return rx.el.div(
        rx.cond(may_see, loading),
        rx.cond(State.trouble != "", rx.el.p(State.trouble, class_name="problem", role="alert")),
        rx.cond(may_see, rx.cond(State.ready, content, render_placeholder(3))),
        render_operator_controls(to="change what may be fixed", right="administer"),
        id="allowed-fixes",
    )


def _render_nothing() -> rx.Component:
    connect = rx.cond(
        has_viewer_right("administer"),
        rx.fragment(" ", rx.el.a("Connect a host, AWS or a cluster", href=f"{SETUP_PATH}#systems"), " first."),
    )
    nothing = render_empty_state("There is no service to fix yet.", connect)
    return rx.cond(
        _VIEW.is_waiting,
        render_empty_state("Asking your systems for their services…"),
        rx.cond(rx.Var.create(_VIEW.problems).length() == 0, nothing),
    )


def _render_toolbar() -> rx.Component:
    show_all = State.find({})
    search = rx.el.form(
        rx.el.input(
            type="search",
            name="q",
            default_value=State.search,
            placeholder="Service or system",
            aria_label="Search the services",
            auto_complete="off",
            max_length=MAX_PARAMETER_LENGTH,
        ),
        rx.el.button("Search", type="submit", class_name="secondary"),
        rx.cond(State.search != "", render_event_button("Show all", style="quiet-button", on_click=show_all)),
        on_submit=State.find,
        reset_on_submit=False,
        key=State.search,
        role="search",
        class_name="list-search",
    )
    check = render_event_button(
        rx.cond(OperatorState.busy == CHECK_AGAIN, "Checking…", "Check again"),
        style="quiet-button",
        on_click=State.check_again,
        aria_disabled=_IS_BUSY,
    )
    ask_all = render_event_button(
        rx.cond(State.search == "", "Set all to Ask me", "Set all matches to Ask me"),
        on_click=State.set_level(_VIEW.selection, "ask"),
        value=_VIEW.selection,  # so that it is not pressed again after a sign-in if the rows have changed
        aria_disabled=_IS_BUSY,
    )
    return rx.el.div(
        rx.cond(
            (_VIEW.total >= MIN_ROWS_FOR_SEARCH) | (State.search != ""),
            search,
            render_muted_text("Select a fix to see its details."),
        ),
        rx.el.div(
            rx.cond(has_viewer_right("administer"), check), rx.cond(_VIEW.can_edit & (_VIEW.matching > 0), ask_all)
        ),
        class_name="fixes-toolbar",
    )


def _render_refused_groups() -> rx.Component:
    groups = rx.el.div(rx.foreach(_VIEW.refused_groups, _render_group), class_name="column")
    return render_expandable("Fixes that your hosts do not allow", groups, id="refused-fixes")


def _render_group(group: FixGroupView) -> rx.Component:
    headings = rx.el.tr(
        rx.el.th(group.title, scope="col"),
        rx.foreach(group.columns, lambda column: rx.el.th(column, scope="col")),
        rx.cond(_VIEW.can_edit, rx.el.th(rx.el.span("All fixes", class_name="sr-only"), scope="col")),
    )
    table = rx.el.table(rx.el.thead(headings), rx.el.tbody(rx.foreach(group.rows, _render_row)), aria_label=group.title)
    return rx.el.div(table, class_name="fixes-group", key=group.title)


def _render_row(row: FixRowView) -> rx.Component:
    label = rx.cond(row.batch_level == "ask", "Ask me for all", "Turn all off")
    batch = render_event_button(
        label,
        style="quiet-button",
        on_click=State.set_level(row.id, row.batch_level),
        aria_label=f"{label}: {row.service}, {row.where}",
        aria_disabled=_IS_BUSY,
    )
    guard = TapGuard.create(content=row.batch_level)
    return rx.el.tr(
        rx.el.th(
            rx.el.strong(row.service),
            rx.el.small(row.where),
            rx.cond(row.namesake != "", rx.el.small(row.namesake)),
            scope="row",
        ),
        rx.foreach(row.cells, _render_cell),
        rx.cond(_VIEW.can_edit, rx.el.td(guard, rx.cond(row.batch_level != "", batch), class_name="fixes-batch")),
        data_service=row.service,
        key=row.id,
    )


def _render_cell(cell: FixCellView) -> rx.Component:
    button = render_event_button(
        rx.el.span(cell.fix, class_name="fix-name"),
        rx.el.span(cell.subject, class_name="sr-only"),
        rx.el.span(cell.word, class_name="fix-level"),
        " ",  # The visible text must be part of the label, with the same spaces.
        rx.cond(cell.caption != "", rx.el.small(render_icon("triangle-alert"), cell.caption)),
        style="fix-cell",
        aria_haspopup="dialog",
        data_opens=cell.id,
        data_fix=cell.action,
        data_level=cell.level,
    )
    return rx.cond(
        cell.id != "",
        rx.el.td(button),
        rx.el.td(rx.el.span("Does not apply", class_name="sr-only"), class_name="fix-none"),
    )


def _render_pages() -> rx.Component:
    previous, following = State.turn_page(-1), State.turn_page(1)
    return rx.el.nav(
        rx.el.span(_VIEW.position, class_name="muted", role="status"),
        render_event_button("Previous", on_click=previous, aria_disabled=_VIEW.page == 0),
        render_event_button("Next", on_click=following, aria_disabled=~_VIEW.has_next_page),
        class_name="fixes-pages",
        aria_label="Pages of services",
    )


def _render_cell_dialog(dialog: FixDialogView) -> rx.Component:
    def render_choice(choice: FixChoiceView) -> rx.Component:
        return render_event_button(
            rx.el.strong(choice.word),
            rx.el.span(TextWithCode.create(text=choice.sentence)),
            style="fix-choice",
            on_click=State.set_level(dialog.id, choice.level),
            disabled=~(choice.is_offered & _VIEW.can_edit),
            aria_pressed=choice.is_current,
            data_level=choice.level,
        )

    return render_dialog(
        dialog.id,
        dialog.title,
        render_muted_text(dialog.description),
        rx.foreach(dialog.blockers, _render_blocker),
        rx.cond(dialog.is_distrusted & has_viewer_right("administer"), _render_trust_form(dialog.action)),
        rx.el.div(
            rx.foreach(dialog.choices, render_choice), class_name="fix-choices", role="group", aria_label="Level"
        ),
        rx.foreach(dialog.notes, lambda note: render_muted_text(TextWithCode.create(text=note))),
        rx.cond(_VIEW.locked != "", render_muted_text(_VIEW.locked)),
        rx.cond(OperatorState.told_by == SET_LEVEL + dialog.id, render_control_error(SET_LEVEL + dialog.id)),
        kind="fix-dialog",
        key=dialog.id,
    )


def _render_blocker(blocker: FixBlocker) -> rx.Component:
    return render_warning(rx.el.p(rx.el.strong(blocker.label, ". "), TextWithCode.create(text=blocker.sentence)))


def _render_trust_form(action: str) -> rx.Component:
    return render_control_form(
        render_hidden_field("action", action),
        render_reason_field("Why can this fix be trusted again, for all services?"),
        render_submit_button("Trust it again", RESTORE_TRUST, "secondary"),
        render_control_error(RESTORE_TRUST),
        on_submit=ControlState.restore_trust,
        reset=False,
    )
