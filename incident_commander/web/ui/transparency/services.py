"""The AI services tab: the answers with the service that gave them, and all calls with latency and cost."""

import reflex as rx

from incident_commander.demo.replay.stand_ins import NOT_ANSWERED
from incident_commander.web.views.pages.address import INCIDENTS, RECORDING
from incident_commander.web.views.recording.requests import RequestRow
from incident_commander.web.views.recording.services import CallRow

from ..components.badges import render_source_note
from ..components.commands import render_command
from ..components.insights import render_insight
from ..components.model_trace import render_model_trace
from ..components.panels import (
    render_columns,
    render_empty_state,
    render_folded_panel,
    render_muted_text,
    render_panel,
    render_rows,
)
from .contributions import render_ai_service_steps
from .state import TransparencyState


def render_ai_services_tab() -> rx.Component:
    """Render what each service contributed, and below that the details of the displayed recording."""
    title = rx.el.h2("Details of ", TransparencyState.label)
    return rx.fragment(render_ai_service_steps(), title, _render_details())


def _render_details() -> rx.Component:
    shown = TransparencyState.services
    return rx.cond(
        shown.calls,
        render_columns(
            [
                rx.cond(shown.investigated_by != "", rx.el.p(shown.investigated_by, id="investigated-by")),
                render_model_trace(
                    shown.traces, shown.without_trace, f"{INCIDENTS}{RECORDING}{TransparencyState.name}"
                ),
                rx.cond(shown.requests, _requests()),
                rx.cond(shown.answers, _answers(), rx.cond(shown.trouble != "", _answers())),
                rx.cond(shown.has_guardrail, _render_guardrail_panel()),
            ],
            [_calls()],
        ),
        render_panel(
            "Answers",
            render_empty_state(
                "No AI service was used in this run, so only the built-in checks ran. "
                "To record runs with AI services, ",
                rx.el.a("connect AWS", href="/ops/setup#ai"),
                " and run this command.",
            ),
            render_command(
                "incident-commander record-scenarios --with aws", label="Command that records runs with AWS"
            ),
            name="answers",
        ),
    )


def _requests() -> rx.Component:
    return render_folded_panel(
        "Requests for AWS services",
        rx.el.ul(rx.foreach(TransparencyState.services.requests, _request), class_name="ai-calls"),
        name="requests",
        note=f"They went to a stand-in server instead of AWS. {NOT_ANSWERED}",
    )


def _request(row: RequestRow) -> rx.Component:
    return rx.el.li(
        rx.el.p(rx.el.strong(row.service), " ", row.purpose),
        rx.el.p(
            rx.el.span("Request: ", rx.el.code(row.operation), ", with ", row.content),
            rx.cond(row.model != "", rx.el.code(row.model)),
            class_name="row-meta",
        ),
        data_by=row.service,
    )


def _answers() -> rx.Component:
    shown = TransparencyState.services
    return render_folded_panel(
        "Answers",
        render_muted_text("These answers are for people to read. They do not affect the diagnosis or the vote."),
        rx.cond(
            shown.trouble != "", rx.el.p("Some AI services were not available: ", shown.trouble, class_name="problem")
        ),
        rx.el.div(rx.foreach(shown.answers, render_insight)),
        name="answers",
    )


def _render_guardrail_panel() -> rx.Component:
    shown = TransparencyState.services
    return render_panel(
        "Guardrail findings",
        render_rows(
            shown.guarded,
            rx.el.li,
            render_empty_state("The guardrail found nothing in the questions or answers."),
            class_name="ai-found",
        ),
        name="guarded",
    )


def _calls() -> rx.Component:
    shown = TransparencyState.services
    return render_folded_panel(
        "All calls",
        rx.foreach(shown.sources, lambda source: render_source_note("recorded", source[0], f"Used for {source[1]}.")),
        rx.el.ol(rx.foreach(shown.calls, _call), class_name="ai-calls"),
        name="calls",
        note=shown.totals,
    )


def _call(row: CallRow) -> rx.Component:
    return rx.el.li(
        rx.el.p(
            rx.el.strong(row.task),
            rx.el.span("for ", row.agent),
            rx.el.span(row.by),
            rx.cond(row.again, rx.el.span("from the cache")),
            class_name="row-meta",
        ),
        rx.el.p(
            rx.cond(row.model != "", rx.el.code(row.model)),
            rx.cond(row.latency != "", rx.el.span(row.latency, class_name="number")),
            rx.cond(row.tokens != "", rx.el.span(row.tokens)),
            rx.cond(row.cost != "", rx.el.span(row.cost)),
            rx.cond(row.request != "", rx.el.span("request ", rx.el.code(row.request))),
            class_name="row-meta",
        ),
        rx.cond(row.failed != "", render_muted_text("No answer: ", row.failed)),
        rx.cond(row.fell_back != "", render_muted_text("Fallback for ", row.fell_back)),
        data_by=row.by,
    )
