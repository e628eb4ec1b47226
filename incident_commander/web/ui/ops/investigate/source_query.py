"""The form with which people search a service's logs at their source or load more of its metrics, and its state."""

import logging

import reflex as rx
from pydantic import ValidationError
from reflex.event import EventSpec

from incident_commander.core.base import IncidentId
from incident_commander.core.store import UnknownIncident
from incident_commander.incidents.summaries.live_queries import QueryRefused
from incident_commander.incidents.summaries.searching import MAX_SEARCH_LENGTH, LiveQuery
from incident_commander.llm.investigation.source_queries import MAX_RANGE_MINUTES
from incident_commander.web.ui.components.operator import (
    render_choice_field,
    render_hidden_field,
    render_operator_controls,
    render_text_field,
)
from incident_commander.web.ui.components.panels import render_event_button
from incident_commander.web.ui.operator import CALLER
from incident_commander.web.ui.services import NotRunning, get_running_services
from incident_commander.web.views.investigate.source_query import build_result_query_string, describe_query_result
from incident_commander.web.views.pages.address import PageAddress, build_incident_href

from ...operator import Form
from ..state import LiveState

log = logging.getLogger(__name__)

_OPENERS = {"logs": "Query the log source", "metrics": "Load other metrics"}
_STARTS = (
    ("0", "1 hour before the alert"),
    ("180", "3 hours before the alert"),
    ("360", "6 hours before the alert"),
    (str(MAX_RANGE_MINUTES), "24 hours before the alert"),
)
_INVALID = f"Enter the name of a service, and at most {MAX_SEARCH_LENGTH} characters to search for."


class SourceQueryState(rx.State):
    """One viewer's form for the incident named `about`.

    Attributes:
        opened: The signal whose form is open, or an empty string.
        outcome: What the last query has found, or why it was not run if `has_failed`.
    """

    about: str = ""
    opened: str = ""
    is_running: bool = False
    outcome: str = ""
    has_failed: bool = False

    @rx.event()
    def toggle(self, signal: str) -> None:
        """Open or close the form of a signal."""
        about = PageAddress.of(self.router.url.path, {}).incident
        is_open = (self.about, self.opened) == (about, signal)
        self.about, self.opened = about, signal if signal in _OPENERS and not is_open else ""
        self.outcome, self.is_running = "", False

    @rx.event(background=True)
    async def run(self, form: Form) -> EventSpec | None:
        """Run a query, and go to what it has found."""
        incident = IncidentId(str(form.get("incident"))[:200])
        async with self:
            if self.is_running:
                return None
            self.is_running, self.outcome = True, ""
            asked_at = self.router.url.path, self.opened
        outcome, target, has_failed = "", "", True
        try:
            outcome, target = await _answer(incident, form)
            has_failed = False
        except ValidationError:
            outcome = _INVALID
        except QueryRefused as refusal:
            outcome = str(refusal)
        except (NotRunning, UnknownIncident) as error:
            outcome = f"The query was not run: {error}."
        except Exception as error:  # show any error to the viewer, and enable the form again
            log.exception("incident=<%s> | a live query failed", incident)
            outcome = f"The query failed with {type(error).__name__}. See the server's log."
        async with self:
            self.is_running = False
            if (self.router.url.path, self.opened) != asked_at:
                return None
            self.outcome, self.has_failed = outcome, has_failed
            is_on_tab = self.router.url.query_parameters.get("tab") == "investigate"
        return rx.redirect(target) if target and is_on_tab else None


async def _answer(incident: IncidentId, form: Form) -> tuple[str, str]:
    """Return the outcome of a form's query, and the address of the page that shows its result."""
    fields = {name: " ".join(str(form.get(name) or "").split()) for name in LiveQuery.model_fields}
    query, who = LiveQuery.model_validate(fields), CALLER.get()
    found = await get_running_services().operations.live_queries.run(incident, query, who.name, who.rights)
    target = f"{build_incident_href(incident)}?{build_result_query_string(query, found)}"
    return describe_query_result(query, found, may_read_all=who.rights.has("read")), target


def render_source_query_button(signal: str) -> rx.Component:
    """Render the button that opens the form for `logs` or `metrics`."""
    button = render_event_button(
        _OPENERS[signal],
        style="quiet-button source-button",
        on_click=SourceQueryState.toggle(signal),
        aria_expanded=_is_open(signal),
    )
    return rx.cond(_is_offered(signal), button)


def render_source_query_form(signal: str) -> rx.Component:
    """Render the form for `logs` or `metrics` while it is open, with the outcome of its last query."""
    view, is_logs = LiveState.source_query, signal == "logs"
    form = rx.el.form(
        render_hidden_field("incident", LiveState.about.name),
        render_hidden_field("signal", signal),
        render_text_field(
            "Service", "service", wide=False, required=True, default_value=view.service, list="source-services"
        ),
        rx.el.datalist(rx.foreach(view.services, lambda name: rx.el.option(value=name)), id="source-services"),
        render_text_field(
            "Lines that contain" if is_logs else "Metric names that contain",
            "search",
            wide=False,
            default_value=view.log_search if is_logs else view.metric_search,
            max_length=MAX_SEARCH_LENGTH,
            auto_focus=True,
        ),
        render_choice_field("From", "minutes", _STARTS),
        rx.el.button(
            rx.cond(SourceQueryState.is_running, "Querying…", "Search" if is_logs else "Load"),
            type="submit",
            class_name="secondary",
            aria_disabled=SourceQueryState.is_running,
        ),
        on_submit=SourceQueryState.run,
        class_name="control-form",
    )
    outcome = rx.el.p(
        SourceQueryState.outcome,
        role="status",
        class_name=rx.cond(SourceQueryState.has_failed, "control-outcome problem", "control-outcome"),
    )
    content = rx.el.div(render_operator_controls(form, outcome, to="query the source"), id="source-query")
    return rx.cond(_is_offered(signal) & _is_open(signal), content)


def _is_offered(signal: str) -> rx.Var[bool]:
    view = LiveState.source_query
    return rx.Var.create(view.offers_logs if signal == "logs" else view.offers_metrics)


def _is_open(signal: str) -> rx.Var[bool]:
    return rx.Var.create((SourceQueryState.about == LiveState.about.name) & (SourceQueryState.opened == signal))
