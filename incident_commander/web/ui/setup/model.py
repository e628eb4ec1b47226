"""The setup step that connects a language model."""

import reflex as rx

from incident_commander.web.setup import model_terms as terms
from incident_commander.web.setup.saved import Provider
from incident_commander.web.views.setup.model import ProviderView

from ..components.browser import ScrollIntoView
from ..components.commands import command
from ..components.dialogs import dialog, opener
from ..components.operator import choice, control_form, field, for_operators, hidden, problem, submit
from ..components.panels import expandable, fact, muted, rows
from ..operator import OperatorState
from .parts import IS_ADMIN, SECRET, button, result, step, trial
from .state import SetupState

_VIEW = SetupState.view.model
_HAS_NEWS = rx.Var.create(SetupState.progress).bool() | OperatorState.told_by.startswith("save ai")
"""Whether there is progress or a result to show. Both are below the forms, and on a phone below the screen."""
_ANSWERS = (("", "Choose an answer"), ("yes", "Yes, include its text"), ("no", "No, keep its text on the pages"))
_VARIABLES = "IC_AI=anthropic  # or aws, or openai\nIC_AI_MODEL=your-model\nIC_AI_API_KEY=your-key"


def model() -> rx.Component:
    """Render what a model is sent and what it costs, the form for each provider, and the test."""
    tests = (
        trial("ai", "Test the model"),
        rx.cond(_VIEW.uses_bedrock, trial("ai", "Test all AWS AI services", name="aws")),
    )
    buttons = rx.el.div(
        rx.cond(_VIEW.is_connected, rx.fragment(*tests)),
        rx.cond(_VIEW.is_saved, opener("Disconnect", "disconnect-model", "quiet-button")),
        class_name="buttons",
    )
    return step(
        "ai",
        "A language model investigates every real incident, explains it, proposes a fix and answers your questions.",
        rx.cond(_VIEW.is_connected, _connected(), _unconnected()),
        rx.cond(IS_ADMIN & (_VIEW.is_connected | _VIEW.is_saved), buttons),
        muted(terms.WHAT_THE_TEST_DOES),
        rx.el.div(rows(SetupState.progress, rx.el.li, ordered=True, class_name="test-progress"), role="log"),
        result("ai"),
        rx.cond(
            _HAS_NEWS, ScrollIntoView.create(key=f"{rx.Var.create(SetupState.progress).length()} {OperatorState.busy}")
        ),
        expandable(
            "Use environment variables instead",
            rx.el.p("Add this to ", rx.el.code(".env"), " and restart. It overrides what is saved here."),
            command(_VARIABLES, label="Variables for a language model"),
        ),
    )


def disconnect_dialog() -> rx.Component:
    """Render the dialog that asks for confirmation before the model is disconnected."""
    return dialog(
        "disconnect-model",
        "Disconnect the model?",
        rx.el.p("Nothing more will be sent to the model, and its key will be deleted. The built-in diagnosis goes on."),
        control_form(
            problem("toast:disconnect model"),
            submit("Disconnect", "toast:disconnect model", "danger"),
            on_submit=SetupState.disconnect_model,
        ),
    )


def _unconnected() -> rx.Component:
    choose = rx.el.div(rx.el.h3("Choose a provider"), _providers())
    return rx.fragment(
        _terms(),
        rx.cond(SetupState.ready & ~_VIEW.is_locked, for_operators(choose, to="connect a model", right="administer")),
    )


def _connected() -> rx.Component:
    text_form = expandable("The model's text in messages", _text_form(), open=_VIEW.text_answer == "")
    return rx.el.div(
        expandable("What is sent, and what it costs", _terms(" ", _VIEW.price)),
        rx.cond(IS_ADMIN & ~_VIEW.is_text_locked, text_form),
        rx.cond(IS_ADMIN & ~_VIEW.is_locked, expandable("Change the model", _providers())),
    )


def _terms(*price: str) -> rx.Component:
    return rx.el.dl(
        fact("What is sent", terms.WHAT_IS_SENT),
        fact("What it costs", rx.fragment(_VIEW.usage, *price)),
        class_name="facts stacked",
    )


def _providers() -> rx.Component:
    return rx.el.div(_bedrock(), _anthropic(), _compatible(), class_name="providers")


def _bedrock() -> rx.Component:
    return _provider(
        "aws",
        _VIEW.aws,
        field("AWS region", "region", required=True, default_value=_VIEW.region),
        muted("The server's own AWS credentials are used. They need the permission bedrock:InvokeModel."),
    )


def _anthropic() -> rx.Component:
    shown = _VIEW.anthropic
    return _provider(
        "anthropic",
        shown,
        _key_field("API key", shown),
        field("Model", "model", required=True, default_value=shown.model, spell_check=False),
        field("API URL", "url", required=True, default_value=shown.url, spell_check=False),
    )


def _compatible() -> rx.Component:
    shown, example = _VIEW.openai, "https://api.openai.com/v1 or http://localhost:11434/v1"
    return _provider(
        "openai",
        shown,
        field("API URL", "url", required=True, default_value=shown.url, placeholder=example, spell_check=False),
        field("Model", "model", required=True, default_value=shown.model, spell_check=False),
        _key_field("API key (if the server needs one)", shown),
    )


def _key_field(label: str, shown: ProviderView) -> rx.Component:
    kept = rx.cond(shown.has_key, "Leave empty to keep the key for the same URL", "")
    return field(label, "key", wide=True, placeholder=kept, **SECRET)


def _provider(provider: Provider, shown: ProviderView, *fields: rx.Component) -> rx.Component:
    """Render a provider's own form, so that a key that was typed for one provider is never submitted for another."""
    form = rx.el.form(
        hidden("provider", provider),
        *fields,
        rx.cond(~_VIEW.is_text_locked, _text_question()),
        rx.el.div(button("Test and save", "save ai"), class_name="buttons wide"),
        on_submit=SetupState.connect_model,
        class_name="control-form",
        key=f"{SetupState.saves} {shown.url} {shown.model}",
    )
    return expandable(
        terms.PROVIDERS[provider],
        muted(shown.price),
        rx.cond(shown.missing != "", rx.el.p(shown.missing, class_name="problem"), form),
        custom_attrs={"name": "provider"},
        data_provider=provider,
    )


def _text_form() -> rx.Component:
    return rx.el.form(
        _text_question(),
        rx.el.div(submit("Save this answer", "save ai text", "secondary"), class_name="buttons wide"),
        on_submit=SetupState.choose_message_text,
        class_name="control-form",
    )


def _text_question() -> rx.Component:
    answer = _VIEW.text_answer
    return rx.fragment(
        choice(terms.TEXT_QUESTION, "text", _ANSWERS, required=True, default_value=answer, key=answer),
        muted(terms.TEXT_EXPLANATION),
    )
