"""The setup step that connects a language model, and turns on the AWS AI services."""

import reflex as rx

from incident_commander.web.setup import model_terms as terms
from incident_commander.web.setup.saved import Provider
from incident_commander.web.views.setup.model import ProviderView

from ..components.browser import ScrollIntoView, TextWithCode
from ..components.commands import render_command
from ..components.dialogs import render_dialog, render_dialog_button
from ..components.operator import (
    render_checkbox,
    render_choice_field,
    render_control_error,
    render_control_form,
    render_hidden_field,
    render_operator_controls,
    render_submit_button,
    render_text_field,
)
from ..components.panels import render_expandable, render_fact, render_muted_text, render_rows
from ..operator import OperatorState
from .parts import IS_ADMIN, SECRET, render_setup_step, render_step_button, render_step_result, render_step_test_form
from .state import SetupState

_VIEW = SetupState.view.model
_HAS_NEWS = rx.Var.create(SetupState.progress).bool() | OperatorState.told_by.startswith("save ai")
"""Whether there is progress or a result to show. Both are below the forms, and on a phone below the screen."""
_ANSWERS = (("", "Choose an answer"), ("yes", "Yes, include its text"), ("no", "No, keep its text on the pages"))
_VARIABLES = "IC_AI=anthropic  # or aws, or openai\nIC_AI_MODEL=your-model\nIC_AI_API_KEY=your-key"


def render_model_step() -> rx.Component:
    """Render what a model is sent and what it costs, the form for each provider, and the test."""
    tests = (
        render_step_test_form("ai", "Test the model"),
        rx.cond(_VIEW.uses_bedrock, render_step_test_form("ai", "Test all AWS AI services", name="aws")),
    )
    buttons = rx.el.div(
        rx.cond(_VIEW.is_connected, rx.fragment(*tests)),
        rx.cond(_VIEW.is_saved, render_dialog_button("Disconnect", "disconnect-model", "quiet-button")),
        class_name="buttons",
    )
    return render_setup_step(
        "ai",
        "A language model investigates real incidents, explains them, proposes fixes and answers your questions.",
        rx.cond(_VIEW.is_connected, _render_connected_model(), _render_unconnected_model()),
        rx.cond(IS_ADMIN, _render_aws_ai_part()),
        rx.cond(IS_ADMIN & (_VIEW.is_connected | _VIEW.is_saved), buttons),
        render_muted_text(terms.WHAT_THE_TEST_DOES),
        rx.el.div(render_rows(SetupState.progress, rx.el.li, ordered=True, class_name="test-progress"), role="log"),
        rx.cond(
            _HAS_NEWS, ScrollIntoView.create(key=f"{rx.Var.create(SetupState.progress).length()} {OperatorState.busy}")
        ),
        render_step_result("ai"),
        _render_needed_policy(),
        render_expandable(
            "Use environment variables instead",
            rx.el.p("Add this to ", rx.el.code(".env"), " and restart. It overrides what is saved here."),
            render_command(_VARIABLES, label="Variables for a language model"),
        ),
    )


def render_disconnect_dialog() -> rx.Component:
    """Render the dialog that asks for confirmation before the model is disconnected."""
    return render_dialog(
        "disconnect-model",
        "Disconnect the model?",
        rx.el.p("Nothing more will be sent to the model, and its key will be deleted. The built-in checks go on."),
        render_control_form(
            render_control_error("toast:disconnect model"),
            render_submit_button("Disconnect", "toast:disconnect model", "danger"),
            on_submit=SetupState.disconnect_model,
        ),
    )


def render_turn_off_dialog() -> rx.Component:
    """Render the dialog that asks for confirmation before the services are turned off."""
    return render_dialog(
        "turn-off-aws-ai",
        "Turn off the guardrail, memory and knowledge base?",
        rx.el.p(
            "The model stays connected, but the guardrail no longer checks what it receives. Nothing is deleted in "
            "AWS, which bills you for stored documents and memory records until you delete them there."
        ),
        render_control_form(
            render_control_error("toast:turn off ai services"),
            render_submit_button("Turn off", "toast:turn off ai services", "danger"),
            on_submit=SetupState.turn_off_aws_ai,
        ),
    )


def _render_unconnected_model() -> rx.Component:
    choose = rx.el.div(rx.el.h3("Choose a provider"), _providers())
    return rx.fragment(
        _terms(),
        rx.cond(
            SetupState.ready & ~_VIEW.is_locked,
            render_operator_controls(choose, to="connect a model", right="administer"),
        ),
    )


def _render_connected_model() -> rx.Component:
    text_form = render_expandable("The model's text in messages", _text_form(), open=_VIEW.text_answer == "")
    return rx.el.div(
        render_expandable("What is sent, and what it costs", _terms(" ", _VIEW.price)),
        rx.cond(IS_ADMIN & ~_VIEW.is_text_locked, text_form),
        rx.cond(IS_ADMIN & ~_VIEW.is_locked, render_expandable("Change the model", _providers())),
    )


def _terms(*price: str) -> rx.Component:
    return rx.el.dl(
        render_fact("What is sent", terms.WHAT_IS_SENT),
        render_fact("What it costs", rx.fragment(_VIEW.usage, *price)),
        class_name="facts stacked",
    )


def _providers() -> rx.Component:
    return rx.el.div(_bedrock(), _anthropic(), _compatible(), class_name="providers")


def _bedrock() -> rx.Component:
    return _provider(
        "aws",
        _VIEW.aws,
        render_text_field("AWS region", "region", required=True, default_value=_VIEW.region),
        render_muted_text("The server's own AWS credentials are used. They need the permission bedrock:InvokeModel."),
        _render_aws_ai_choice(),
    )


def _anthropic() -> rx.Component:
    shown = _VIEW.anthropic
    return _provider(
        "anthropic",
        shown,
        _key_field("API key", shown),
        render_text_field("Model", "model", required=True, default_value=shown.model, spell_check=False),
        render_text_field("API URL", "url", required=True, default_value=shown.url, spell_check=False),
    )


def _compatible() -> rx.Component:
    shown, example = _VIEW.openai, "https://api.openai.com/v1 or http://localhost:11434/v1"
    return _provider(
        "openai",
        shown,
        render_text_field(
            "API URL", "url", required=True, default_value=shown.url, placeholder=example, spell_check=False
        ),
        render_text_field("Model", "model", required=True, default_value=shown.model, spell_check=False),
        _key_field("API key (if the server needs one)", shown),
    )


def _key_field(label: str, shown: ProviderView) -> rx.Component:
    kept = rx.cond(shown.has_key, "Leave empty to keep the key for the same URL", "")
    return render_text_field(label, "key", wide=True, placeholder=kept, **SECRET)


def _provider(provider: Provider, shown: ProviderView, *fields: rx.Component) -> rx.Component:
    """Render a provider's own form, so that a key that was typed for one provider is never submitted for another."""
    form = rx.el.form(
        render_hidden_field("provider", provider),
        *fields,
        rx.cond(~_VIEW.is_text_locked, _text_question()),
        rx.el.div(render_step_button("Test and save", "save ai"), class_name="buttons wide"),
        on_submit=SetupState.connect_model,
        class_name="control-form",
        key=f"{SetupState.saves} {shown.url} {shown.model}",
    )
    return render_expandable(
        terms.PROVIDERS[provider],
        render_muted_text(shown.price),
        rx.cond(shown.missing != "", rx.el.p(TextWithCode.create(text=shown.missing), class_name="problem"), form),
        custom_attrs={"name": "provider"},
        data_provider=provider,
    )


def _text_form() -> rx.Component:
    return rx.el.form(
        _text_question(),
        rx.el.div(render_submit_button("Save this answer", "save ai text", "secondary"), class_name="buttons wide"),
        on_submit=SetupState.choose_message_text,
        class_name="control-form",
    )


def _text_question() -> rx.Component:
    answer = _VIEW.text_answer
    return rx.fragment(
        render_choice_field(terms.TEXT_QUESTION, "text", _ANSWERS, required=True, default_value=answer, key=answer),
        render_muted_text(terms.TEXT_EXPLANATION),
    )


def _render_aws_ai_choice() -> rx.Component:
    """Render the choice to turn on the services together with a new connection to Bedrock."""
    label = "Also turn on the guardrail, memory and knowledge base"
    choice = render_checkbox(label, name="services", default_checked=True)
    return rx.cond(~_VIEW.uses_bedrock, rx.el.div(choice, *_render_aws_ai_terms(), class_name="aws-ai wide"))


def _render_aws_ai_part() -> rx.Component:
    """Render the buttons that turn the services on and off. They can be turned off after Bedrock is disconnected."""
    label = rx.cond(_VIEW.has_aws_resources, "Run the setup again", "Turn on the AI services")
    turn_on = rx.el.form(
        render_submit_button(label, "save ai services", "secondary"), on_submit=SetupState.turn_on_aws_ai
    )
    part = render_expandable(
        "Guardrail, memory and knowledge base",
        rx.el.div(
            *_render_aws_ai_terms(),
            rx.el.div(
                rx.cond(_VIEW.uses_bedrock, turn_on),
                rx.cond(_VIEW.has_aws_resources, render_dialog_button("Turn off", "turn-off-aws-ai", "quiet-button")),
                class_name="buttons",
            ),
            class_name="aws-ai",
        ),
        id="aws-ai",
        open=True,
    )
    return rx.cond(_VIEW.uses_bedrock | _VIEW.has_aws_resources, part)


def _render_needed_policy() -> rx.Component:
    """Render the IAM policy that the last run lacked."""
    policy = SetupState.outcome.policy
    advice = rx.el.p("AWS denied a call. Attach this policy to the server's IAM role or user:")
    return rx.cond(
        policy != "", rx.el.div(advice, render_command(policy, label="Missing IAM policy"), class_name="aws-ai")
    )


def _render_aws_ai_terms() -> tuple[rx.Component, ...]:
    return (
        render_muted_text(terms.WHAT_IS_CREATED),
        rx.el.p(_VIEW.aws_cost.summary),
        render_expandable(
            "Assumptions and prices", render_rows(_VIEW.aws_cost.services, _render_cost, class_name="costs")
        ),
        render_expandable(
            "IAM policy that the server needs", render_command(_VIEW.aws_policy, label="IAM policy for the AI services")
        ),
    )


def _render_cost(item: terms.MonthlyCostItem) -> rx.Component:
    details = render_muted_text(item.assumption, ". Prices: ", item.source, ".")
    return rx.el.li(rx.el.strong(item.service), rx.el.span(item.usd), details)
