"""The button and the dialog for declaring an incident, and the result that the incident's page then shows."""

import reflex as rx
from reflex.event import EventSpec

from incident_commander.core.alert import SEVERITIES
from incident_commander.core.texts.wording import format_as_label
from incident_commander.incidents.people.declaring import (
    MAX_DESCRIPTION_CHARACTERS,
    MAX_SERVICE_CHARACTERS,
    MAX_TITLE_CHARACTERS,
    Declaration,
    record_declaration,
)
from incident_commander.web.views.operations import Operations
from incident_commander.web.views.pages.address import build_incident_href
from incident_commander.web.views.pages.declaring import NO_SERVICE, list_known_services, preview_declaration

from ..components.dialogs import render_dialog, render_dialog_button
from ..components.icons import render_icon
from ..components.operator import (
    SIGNED_IN,
    has_viewer_right,
    render_choice_field,
    render_control_error,
    render_control_form,
    render_submit_button,
    render_text_area,
    render_text_field,
)
from ..components.panels import render_event_button
from ..operator import CALLER, REFUSED, TOAST, Form, OperatorState, localise_for_viewer, run_control
from ..services import get_running_services
from .state import LiveState

_DIALOG, _SERVICES = "declare", "known-services"
_CONTROL = TOAST + _DIALOG
_TYPED: rx.Var[Form] = rx.Var(
    f"Object.fromEntries(new FormData(document.querySelector('dialog[data-dialog=\"{_DIALOG}\"] form')))"
)
"""The form's current values."""


class DeclareState(OperatorState):
    """One viewer's declaration.

    Attributes:
        outlook, outlook_pages: Who would be paged for the values in the form, and whether anybody would.
        declared_id, result, result_pages: The incident of the last declaration, and who was paged for it.
    """

    services: list[str] = []
    outlook: str = NO_SERVICE.sentence
    outlook_pages: bool = True
    declared_id: str = ""
    result: str = ""
    result_pages: bool = True
    _typed: Form = {}

    @rx.event(background=True)
    async def look(self, form: Form) -> None:
        """Find out who would be paged for the form's values, and load the services to suggest."""
        typed = {name: str(form.get(name) or "")[:MAX_TITLE_CHARACTERS] for name in ("title", "service", "severity")}
        async with self:
            self._typed = typed
            needs_services = not typed["service"] or not self.services
        operations, who = get_running_services().operations, CALLER.get()
        within = who.rights.within("respond")
        outlook = await preview_declaration(operations, who.name, typed, within)
        async with self:
            if self.told_by == REFUSED and within is not None and typed["service"].strip().lower() in within:
                self.told_by = self.problem = ""  # the refusal was about another service
            if self._typed == typed:  # the answer for newer values may have arrived first
                self.outlook, self.outlook_pages = localise_for_viewer(self, outlook.sentence), outlook.pages
        if needs_services:
            services = await list_known_services(operations, within)
            async with self:
                self.services = services

    @rx.event(background=True)
    async def declare(self, form: Form) -> EventSpec | None:
        """Declare an incident, and open its page."""
        incidents: list[str] = []

        async def work(operations: Operations, by: str) -> str:
            asked = Declaration.model_validate({name: form.get(name, "") for name in Declaration.model_fields})
            routing = operations.notifications.routing
            is_limited = not CALLER.get().rights.has("respond")
            declared = await record_declaration(
                operations.database, operations.intake, routing, by, asked, is_limited=is_limited
            )
            async with self:
                self.declared_id, self.result_pages = declared.incident_id, declared.pages
                self.result = localise_for_viewer(self, declared.notice)
            incidents.append(declared.incident_id)
            return ""

        await run_control(self, _CONTROL, work)
        return rx.redirect(build_incident_href(incidents[0])) if incidents else None

    @rx.event()
    def hide_result(self) -> None:
        """Remove the result of the last declaration from the incident's page."""
        self.declared_id = self.result = ""


def render_declare_button() -> rx.Component:
    """Render the button that opens the dialog. A visitor signs in first, and a viewer gets no button."""
    label, style = rx.fragment(render_icon("siren"), "Declare an incident"), "secondary declare"
    look = DeclareState.look(_TYPED)
    return rx.cond(
        SIGNED_IN,
        rx.cond(has_viewer_right("respond"), render_dialog_button(label, _DIALOG, style, look, action=_DIALOG)),
        render_dialog_button(label, "operator", style, action=_DIALOG),
    )


def render_declare_dialog() -> rx.Component:
    """Render the dialog, which says who will be paged while it is being filled in."""
    look = DeclareState.look(_TYPED).debounce(250)
    severities = ((name, format_as_label(name)) for name in SEVERITIES)
    form = render_control_form(
        render_text_field("What is wrong?", "title", required=True, max_length=MAX_TITLE_CHARACTERS, on_change=look),
        render_text_field(
            "Service",
            "service",
            required=True,
            max_length=MAX_SERVICE_CHARACTERS,
            list=_SERVICES,
            on_change=look,
            custom_attrs={"autoCapitalize": "none"},
        ),
        render_choice_field("Severity", "severity", severities, default_value="high", on_change=look),
        render_text_area("Description (optional)", "description", rows=3, max_length=MAX_DESCRIPTION_CHARACTERS),
        _paging_note(DeclareState.outlook, DeclareState.outlook_pages, "declare-outlook"),
        render_submit_button("Declare incident", _CONTROL),
        on_submit=DeclareState.declare,
        reset=False,
    )
    services = rx.el.datalist(rx.foreach(DeclareState.services, lambda name: rx.el.option(value=name)), id=_SERVICES)
    return render_dialog(_DIALOG, "Declare an incident", form, services, render_control_error(_CONTROL))


def render_declaration_result() -> rx.Component:
    """Render who was paged, for the person who has just declared the displayed incident, until it ends."""
    dismiss = render_event_button("Dismiss", style="quiet-button", on_click=DeclareState.hide_result)
    is_own = (DeclareState.result != "") & (DeclareState.declared_id == LiveState.head.id)
    note = _paging_note(DeclareState.result, DeclareState.result_pages, "declared", dismiss)
    return rx.cond(is_own & (LiveState.head.group != "over"), note)


def _paging_note(text: str, pages: bool, name: str, *more: rx.Component) -> rx.Component:
    return rx.el.div(
        rx.cond(pages, render_icon("bell-ring"), render_icon("bell-off")),
        rx.el.p(text, role="status"),
        *more,
        id=name,
        class_name="callout wide",
        data_tone=rx.cond(pages, "", "warn"),
    )
