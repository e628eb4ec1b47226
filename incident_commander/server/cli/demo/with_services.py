"""Defines the option `--with`, which lets a demo run call AI services, and the settings that it needs."""

import json
from pathlib import Path
from typing import Annotated, Literal

import typer

from incident_commander.core.settings import Settings
from incident_commander.core.terminal.exits import exit_on_error
from incident_commander.server.composition.recorded_model import RecordedModel

Services = Annotated[
    Literal["local", "aws", "model", "aws+model"],
    typer.Option(
        "--with",
        help="Give `aws` to call the configured AI services of AWS, `model` to have your language model "
        "investigate, or `aws+model` for both. This may cost money.",
    ),
]
_SETTINGS = (
    "ai",
    "ai_base_url",
    "ai_model",
    "ai_tool_calling",
    "ai_context_tokens",
    "ai_request_seconds",
    "ai_parameters",
    "ai_price_input_usd",
    "ai_price_output_usd",
    "ai_budget_day_tokens",
    "ai_investigation_tokens",
    "ai_investigation_seconds",
    "ai_region",
    "ai_guardrail",
    "ai_budget_incident_usd",
    "ai_budget_day_usd",
    "model_ids",
    "knowledge_base_id",
    "q_business_app_id",
    "agentcore_memory_id",
    "agentcore_namespace",
    "diagnosis_agent_id",
    "diagnosis_agent_alias",
    "runbooks_dir",
)


def build_ai_variables(settings: Settings) -> dict[str, str]:
    """Return the settings of the AI services as environment variables, for a run in its own process."""
    told = settings.model_dump(mode="json", include=set(_SETTINGS), exclude_defaults=True)
    found = {f"IC_{name.upper()}": each if isinstance(each, str) else json.dumps(each) for name, each in told.items()}
    if settings.runbooks_dir is not None:
        found["IC_RUNBOOKS_DIR"] = str(settings.runbooks_dir.resolve())
    if settings.ai_api_key is not None:
        found["IC_AI_API_KEY"] = settings.ai_api_key.get_secret_value()
    return found


def require_model(settings: Settings, services: Services, record: Path | None, replay: Path | None) -> None:
    """Exit with a message unless the options and the settings for a model's investigation fit together."""
    if "model" not in services:
        if record or replay:
            raise typer.BadParameter("--record and --replay need --with model or --with aws+model")
    elif settings.ai not in ("openai", "anthropic") and not (services == "aws+model" and replay and not record):
        raise typer.BadParameter(
            "connect an openai or anthropic model with `init`, or set IC_AI, IC_AI_BASE_URL and IC_AI_MODEL",
            param_hint=f"--with {services}",
        )


def create_recorded_model(
    settings: Settings, services: Services, record: Path | None, replay: Path | None
) -> RecordedModel | None:
    """Return the model that investigates a recorded run, or None if `services` includes no model endpoint."""
    require_model(settings, services, record, replay)
    if "model" not in services:
        return None
    from incident_commander.llm.answers_file import AnswersFileError, RecordedAnswers

    with exit_on_error(AnswersFileError):
        answers = RecordedAnswers(replay, record)
    return RecordedModel(settings.model_copy(update={"ai": "off"}) if replay and not record else settings, answers)
