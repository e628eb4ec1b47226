"""Says what a language model is sent and what it costs, for the Setup page and for `init`."""

from decimal import Decimal
from functools import cache

from incident_commander.core.base import get_utc_now
from incident_commander.core.settings import Settings
from incident_commander.core.texts.wording import format_exact_usd
from incident_commander.llm.costs.prices import load_prices
from incident_commander.llm.endpoints.endpoint import ANTHROPIC_URL, build_model_endpoint
from incident_commander.llm.models import load_models

from .saved import Provider

PROVIDERS: dict[Provider, str] = {
    "aws": "Amazon Bedrock",
    "anthropic": "Anthropic",
    "openai": "OpenAI, Ollama or another compatible endpoint",
}
DEFAULT_ANTHROPIC_MODEL = "claude-sonnet-5-5"
"""The model that Setup proposes. A new connection to Bedrock uses it too."""
DEFAULT_REGION = "us-east-1"
MEDIAN_TOKENS, MAX_TOKENS_USED, MEDIAN_OUTPUT_TOKENS = 20_594, 45_636, 670
"""The tokens of one investigation, and the model's answers among them, as in docs/development/benchmarks.md."""
_VENDOR_TOKEN_FACTOR = 1.5
"""The benchmark counts four characters as a token. Claude's tokeniser finds up to this many times more in telemetry."""

WHAT_IS_SENT = (
    "Nothing is sent until an admin connects a model. The model then receives the alerts, metrics, log lines, traces, "
    "changes, runbooks, and cluster or AWS settings of real incidents, and the questions that people ask. Secrets and "
    "personal data are masked if their format is recognised."
)
WHAT_THE_TEST_DOES = (
    "The test has the model investigate a recorded incident of our own example shop. It sends none of your data, and "
    "counts towards the daily budget."
)
TEXT_QUESTION = "May notifications, the card and Slack contain the model's own text?"
TEXT_EXPLANATION = (
    "People then get the model's title and one sentence, labelled as unverified. That text can repeat details from "
    "your logs to everybody who reads the channel. This choice does not affect answers to questions in Slack."
)


def describe_model_text_choice(is_allowed: bool) -> str:
    """Say whether messages contain the model's text."""
    return f"Notifications, the card and Slack {'may' if is_allowed else 'do not'} contain the model's own text."


def describe_token_needs(settings: Settings) -> str:
    """Say how many tokens an incident needs, and which budgets apply."""
    incident, day = format_exact_usd(settings.ai_budget_incident_usd), format_exact_usd(settings.ai_budget_day_usd)
    return (
        f"In our benchmark, an investigation used {MEDIAN_TOKENS:,} tokens (median) and at most {MAX_TOKENS_USED:,}, "
        "not counting thinking tokens. Your provider may count up to 50% more. An incident can need several "
        f"investigations. The budgets are {incident} for an incident and {day} a day, or "
        f"{settings.ai_budget_day_tokens:,} tokens a day if the price is not known."
    )


def describe_default_price(provider: Provider, settings: Settings) -> str:
    """Say what an incident costs with a provider's default model. The first call loads the price list, which blocks."""
    if provider == "aws" and settings.ai != "aws":
        newer = load_models().list_newer_ids(settings.ai_region or DEFAULT_REGION)
        settings = settings.with_saved({"model_ids": newer | settings.model_ids})
    if provider == "aws":
        return bedrock_price_text(settings)
    if provider == "anthropic":
        return price_text(DEFAULT_ANTHROPIC_MODEL, ANTHROPIC_URL)
    return "The price depends on the model. The test shows it if it is known."


def describe_connected_price(settings: Settings) -> str:
    """Say what an incident costs with the model in the settings."""
    if (endpoint := build_model_endpoint(settings)) is None:
        return bedrock_price_text(settings)
    return price_text(endpoint.model, endpoint.url, endpoint.usd_per_million)


def bedrock_price_text(settings: Settings) -> str:
    """Say what an incident costs with the Bedrock model that investigates."""
    model = _investigating_model(tuple(settings.model_ids.items()), settings.ai_region or DEFAULT_REGION)
    return f"{price_text(model)} Amazon's Nova and Titan models add a few short calls."


@cache
def price_text(model: str, url: str = "", usd_per_million: tuple[Decimal, Decimal] | None = None) -> str:
    """Say what the median incident costs with a model.

    Args:
        url: The URL of the model's API, or an empty string for Bedrock.
        usd_per_million: The configured prices of input and output tokens, or None to use the price list.
    """
    written = round(_VENDOR_TOKEN_FACTOR * MEDIAN_OUTPUT_TOKENS)
    read = round(_VENDOR_TOKEN_FACTOR * MEDIAN_TOKENS) - written
    price = "configured"
    if usd_per_million is None:
        cost = load_prices().of_tokens(model, read, written, get_utc_now(), url)
        usd, price = cost.usd, "list" if cost.price == "listed" else "assumed"
    else:
        usd = (usd_per_million[0] * read + usd_per_million[1] * written) / 1_000_000
    if usd is None:
        return f"The price of {model} is not known. To set it, use IC_AI_PRICE_INPUT_USD and IC_AI_PRICE_OUTPUT_USD."
    return (
        f"At the {price} price of {model}, the median investigation costs {format_exact_usd(usd)}, "
        "plus thinking tokens. "
        "A long one can cost several times as much."
    )


@cache
def _investigating_model(overrides: tuple[tuple[str, str], ...], region: str) -> str:
    models = load_models().with_ids(dict(overrides))
    return models.models[models.tasks["investigate"].models[0]].id_in(region)
