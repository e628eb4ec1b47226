"""The panel of the AI services: their state, calls, latency and cost, separately for real and demo incidents."""

from collections.abc import Callable

import reflex as rx

from incident_commander.web.views.ai import AiServiceRow, AiWorldView, BudgetView, ModelRow, UsageLine

from ..components.badges import render_provenance
from ..components.insights import render_insight
from ..components.panels import (
    render_columns,
    render_empty_state,
    render_folded_panel,
    render_muted_text,
    render_panel,
    render_rows,
)
from ..insights.model_record import MODEL_RECORD_HREF
from .state import LiveState


def render_ai_panel() -> rx.Component:
    """Render the eight services, then the models, the usage with its budget, and the guardrails."""
    services = render_panel(
        "Services",
        render_muted_text(
            "The agents work without these services. A model can suggest a cause, but it cannot start a fix."
        ),
        rx.el.ul(rx.foreach(LiveState.ai.services, _service), class_name="ai-services"),
        name="ai-services",
        aside=rx.el.span(
            rx.el.span(LiveState.ai.summary, class_name="muted"),
            rx.el.a("Model record", href=MODEL_RECORD_HREF, class_name="quiet-button"),
            rx.el.a("Connect a model", href="/ops/setup#ai", class_name="secondary"),
            class_name="buttons",
        ),
    )
    models = _part("Models", "models", _models(), LiveState.ai.models_how)
    usage = _part("Usage and budget", "usage", _usage(), LiveState.ai.models_how)
    interventions = rx.fragment(_per_world(lambda view: view.interventions))
    guardrails = _part("Guardrails", "guardrails", interventions, LiveState.ai.guardrails_how)
    return rx.el.div(services, render_columns([models, guardrails], [usage]), id="ai", class_name="column")


def render_incident_ai_answers() -> rx.Component:
    """Render the AI services' answers about the displayed incident, their cost, and any guardrail findings."""
    shown = LiveState.insights
    return render_folded_panel(
        "AI services",
        insights(),
        rx.cond(shown.rows, _budget(shown.budget, shown.calls)),
        rx.cond(shown.guarded, render_guardrail_findings()),
        name="insights",
    )


def render_aws_memory() -> rx.Component:
    """Render the outcomes sent to an AWS memory service, for the memory panel."""
    return _part("Copies in AWS agent memory", "told", _per_world(lambda view: view.told), LiveState.ai.memory_how)


def _per_world(text_of: Callable[[AiWorldView], str]) -> rx.Component:
    """Render a line for real incidents and one for demo incidents, unless its text is empty."""
    return rx.foreach(
        LiveState.ai.worlds,
        lambda view: rx.cond(text_of(view) != "", rx.el.p(rx.el.strong(view.label), ": ", text_of(view))),
    )


def _part(title: str, name: str, content: rx.Component, how: str) -> rx.Component:
    off = rx.el.p(how, " ", rx.el.a("Open Setup", href="/ops/setup#ai"), class_name="ai-how")
    body = rx.el.div(rx.cond(how != "", off), content, class_name="ai-part", data_part=name)
    return render_panel(title, body, name=f"ai-{name}")


def _service(row: AiServiceRow) -> rx.Component:
    return rx.el.li(
        rx.el.p(
            rx.el.span(class_name="dot", aria_hidden="true"),
            rx.el.strong(row.name),
            rx.el.span(row.state_text, class_name="health-state"),
        ),
        rx.el.p(row.use),
        rx.el.p(row.asked, " ", row.how, class_name="ai-how"),
        data_service=row.name,
        data_state=row.state,
    )


def _worlds(shown: rx.Component) -> rx.Component:
    return rx.cond(LiveState.ai.worlds, shown, render_empty_state("No calls have been made."))


def _models() -> rx.Component:
    return _worlds(
        rx.fragment(
            rx.foreach(
                LiveState.ai.worlds,
                lambda view: _world(
                    view,
                    render_rows(view.models, _model, render_empty_state("No model was called.")),
                    rx.cond(
                        view.savings != "",
                        rx.el.p(
                            view.savings,
                            " ",
                            render_provenance("assumed", ""),
                            rx.el.span(" ", view.savings_basis, class_name="muted"),
                            class_name="ai-savings",
                        ),
                    ),
                ),
            ),
            render_muted_text(LiveState.ai.counted),
        )
    )


def _model(row: ModelRow) -> rx.Component:
    return rx.el.li(
        rx.el.p(rx.el.strong(row.task), " ", rx.el.code(row.model)),
        rx.el.p(row.latency, rx.cond(row.goal != "", rx.el.span(": ", row.goal)), data_missed=row.missed),
        rx.el.p(
            rx.el.span(row.calls), rx.el.span(row.cost), render_provenance("live", row.source), class_name="row-meta"
        ),
    )


def _usage() -> rx.Component:
    return rx.fragment(
        _budget(LiveState.ai.day),
        rx.cond(LiveState.ai.day_tokens.text != "", _budget(LiveState.ai.day_tokens)),
        _worlds(
            rx.foreach(
                LiveState.ai.worlds,
                lambda view: _world(
                    view, rx.el.p(view.summary), rx.el.ul(rx.foreach(view.lines, _line), class_name="rows")
                ),
            )
        ),
    )


def _budget(budget: BudgetView, calls: str | None = None) -> rx.Component:
    return rx.el.div(
        rx.el.p(rx.el.strong(budget.name), ": ", budget.text, *(() if calls is None else (" (", calls, ")"))),
        rx.el.meter(value=budget.share, min=0, max=1, aria_label=f"Share of the budget spent: {budget.name}"),
        rx.cond(
            budget.spent_out,
            rx.el.p(
                "The budget is used up, so only the built-in checks are used. To raise the budget, set ",
                rx.el.code(budget.setting),
            ),
        ),
        class_name="ai-budget",
        data_spent_out=budget.spent_out,
    )


def _line(row: UsageLine) -> rx.Component:
    return rx.el.li(
        rx.el.p(rx.el.strong(row.service), ": ", row.calls),
        rx.el.p(
            rx.cond(row.tokens != "", rx.el.span(row.tokens)),
            rx.cond(row.cost != "", rx.el.span(row.cost)),
            render_provenance("live", row.source),
            class_name="row-meta",
        ),
    )


def _world(view: AiWorldView, *content: rx.Component) -> rx.Component:
    return rx.el.div(
        rx.el.h3(view.label),
        *content,
        class_name="ai-world",
        data_world=view.world,
        key=view.world,
    )


def insights() -> rx.Component:
    """Render each answer with its service and source documents."""
    return rx.fragment(
        rx.cond(
            LiveState.insights.trouble != "",
            rx.el.p("Some AI services were not available: ", LiveState.insights.trouble, class_name="problem"),
        ),
        rx.cond(
            LiveState.insights.rows,
            rx.el.div(rx.foreach(LiveState.insights.rows, render_insight)),
            rx.cond(
                LiveState.suggestions.investigated,
                render_empty_state("Apart from the model, no AI service answered."),
                render_empty_state("No AI service was used for this incident."),
            ),
        ),
    )


def render_guardrail_findings() -> rx.Component:
    """Show what a guardrail found in the questions and answers about the displayed incident."""
    return render_rows(
        LiveState.insights.guarded,
        rx.el.li,
        render_empty_state("The guardrail flagged nothing in the questions and answers about this incident."),
        heading=rx.el.h3("In this incident"),
        class_name="ai-found",
    )
