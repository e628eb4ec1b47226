"""The AI services tab: the answers with the service that gave them, and all calls with latency and cost."""

import reflex as rx

from incident_commander.demo.replay.stand_ins import NOT_ANSWERED
from incident_commander.web.views.pages.address import INCIDENTS, RECORDING
from incident_commander.web.views.recording.requests import RequestRow
from incident_commander.web.views.recording.services import CallRow

from ..components.badges import source_note
from ..components.commands import command
from ..components.insights import insight
from ..components.model_trace import model_trace
from ..components.panels import columns, empty, folded_panel, muted, panel, rows
from .state import TransparencyState


def services() -> rx.Component:
    """Render the answers, with the calls next to them."""
    shown = TransparencyState.services
    return rx.cond(
        shown.calls,
        columns(
            [
                rx.cond(shown.investigated_by != "", rx.el.p(shown.investigated_by, id="investigated-by")),
                model_trace(shown.traces, shown.without_trace, f"{INCIDENTS}{RECORDING}{TransparencyState.name}"),
                rx.cond(shown.requests, _requests()),
                rx.cond(shown.answers, _answers(), rx.cond(shown.trouble != "", _answers())),
                rx.cond(shown.has_guardrail, _guarded()),
            ],
            [_calls()],
        ),
        panel(
            "Answers",
            empty(
                "No AI service was used in this run, so all analysis was local. To record runs with AI services, ",
                rx.el.a("connect AWS", href="/ops/setup#ai"),
                " and run this command.",
            ),
            command("incident-commander record-scenarios --with aws", label="Command that records runs with AWS"),
            name="answers",
        ),
    )


def _requests() -> rx.Component:
    return folded_panel(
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
    return folded_panel(
        "Answers",
        muted("These answers are for people to read. They do not affect the diagnosis or the vote."),
        rx.cond(
            shown.trouble != "", rx.el.p("Some AI services were not available: ", shown.trouble, class_name="problem")
        ),
        rx.el.div(rx.foreach(shown.answers, insight)),
        name="answers",
    )


def _guarded() -> rx.Component:
    shown = TransparencyState.services
    return panel(
        "Guardrail findings",
        rows(
            shown.guarded,
            rx.el.li,
            empty("The guardrail found nothing in the questions or answers."),
            class_name="ai-found",
        ),
        name="guarded",
    )


def _calls() -> rx.Component:
    shown = TransparencyState.services
    return folded_panel(
        "All calls",
        rx.foreach(shown.sources, lambda source: source_note("recorded", source[0], f"Used for {source[1]}.")),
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
        rx.cond(row.failed != "", muted("No answer: ", row.failed)),
        rx.cond(row.fell_back != "", muted("Fallback for ", row.fell_back)),
        data_by=row.by,
    )
