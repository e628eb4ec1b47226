"""Says what a language model is sent and what the AI services cost, for the Setup page, `init` and `setup aws`."""

import os
from decimal import Decimal
from functools import cache

from incident_commander.core.base import Value, get_utc_now
from incident_commander.core.settings import Settings
from incident_commander.core.texts.wording import format_exact_usd, format_usd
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
DEFAULT_AI_PARTS = ("guardrail", "memory", "knowledge")
"""What turning on the AWS AI services sets up."""
MEDIAN_TOKENS, MAX_TOKENS_USED, MEDIAN_OUTPUT_TOKENS = 20_594, 45_636, 670
"""The tokens of one investigation, and the model's answers among them, as in docs/development/benchmarks.md."""
_VENDOR_TOKEN_FACTOR = 1.5
"""The benchmark counts four characters as a token. Claude's tokeniser finds up to this many times more in telemetry."""
_WRITTEN_TOKENS = round(_VENDOR_TOKEN_FACTOR * MEDIAN_OUTPUT_TOKENS)
_READ_TOKENS = round(_VENDOR_TOKEN_FACTOR * MEDIAN_TOKENS) - _WRITTEN_TOKENS

WHAT_IS_SENT = (
    "Nothing is sent until an admin connects a model. The model then receives the alerts, metrics, log lines, traces, "
    "changes, runbooks, and cluster or AWS settings of real incidents, and the questions that people ask. Secrets and "
    "personal data are masked if their format is recognised."
)
WHAT_THE_TEST_DOES = (
    "The test has the model investigate a recorded incident of our own example shop. It sends none of your data, and "
    "counts towards the daily budget."
)
WHAT_IS_CREATED = (
    "This creates a guardrail, an AgentCore memory and a managed knowledge base with its IAM role in your AWS account, "
    "unless they exist. Your runbooks and an article about each ended incident are masked and uploaded to the "
    "knowledge base, and kept up to date. The first run takes about five minutes, and it is safe to repeat."
)
TEXT_QUESTION = "May notifications, the summary that they link to, and Slack contain the model's own text?"
TEXT_EXPLANATION = (
    "People then get the model's title and one sentence, labelled as unverified. That text can repeat details from "
    "your logs to everybody who reads the channel. The model then also answers questions in Slack."
)

# What the monthly cost assumes: the incidents in a month, and the use for each of them.
INCIDENTS = 30
INVESTIGATIONS, SEARCHES = 2, 5
SHORT_CALLS, SHORT_CALL_INPUT_TOKENS, SHORT_CALL_OUTPUT_TOKENS = 4, 2_000, 200
GUARDED_UNITS, GROUNDED_UNITS = 250, 10  # of 1,000 characters; the guardrail checks every prompt
RECALLS, RECORDS, STORED_MONTHS = 2, 5, 12
STORED_MEGABYTES = 50


class MonthlyCostItem(Value):
    """What one service costs in a month, with the assumed use and the source of its price."""

    service: str
    usd: str
    assumption: str
    source: str


class MonthlyCost(Value):
    """An estimate. `summary` gives the total, and what is billed without use."""

    summary: str = ""
    services: tuple[MonthlyCostItem, ...] = ()


def choose_ai_region(settings: Settings) -> str:
    """Return the region to propose for Bedrock. The server's own region keeps the data of incidents where it is."""
    return settings.ai_region or os.environ.get("AWS_DEFAULT_REGION") or os.environ.get("AWS_REGION") or DEFAULT_REGION


def describe_model_text_choice(is_allowed: bool) -> str:
    """Say whether messages contain the model's text."""
    verb = "may contain" if is_allowed else "do not contain"
    return f"Notifications, the summary that they link to, and Slack {verb} the model's own text."


def describe_token_needs(settings: Settings) -> str:
    """Say how many tokens an incident needs, and which budgets apply."""
    incident, day = format_exact_usd(settings.ai_budget_incident_usd), format_exact_usd(settings.ai_budget_day_usd)
    return (
        f"In our benchmark, an investigation used {MEDIAN_TOKENS:,} tokens (median) and at most {MAX_TOKENS_USED:,}, "
        "not counting thinking tokens. Your provider may count up to 50% more. An incident can need several "
        f"investigations. The budgets are {incident} for an incident and {day} a day, or "
        f"{settings.ai_budget_day_tokens:,} tokens a day if the price is not known. Half of the daily budget is "
        "reserved for critical and high incidents."
    )


def describe_default_price(provider: Provider, settings: Settings) -> str:
    """Say what an incident costs with a provider's default model. The first call loads the price list, which blocks."""
    if provider == "aws":
        return bedrock_price_text(_with_default_models(settings))
    if provider == "anthropic":
        return price_text(DEFAULT_ANTHROPIC_MODEL, ANTHROPIC_URL)
    return "The price depends on the model. The test shows it if it is known."


def estimate_aws_cost(settings: Settings) -> MonthlyCost:
    """Return the monthly cost of the AWS AI services. The first call loads the price list, which blocks."""
    settings, region = _with_default_models(settings), choose_ai_region(settings)
    model = _investigating_model(tuple(settings.model_ids.items()), region)
    prices = load_prices()
    nova = load_models().with_ids(settings.model_ids).models["nova-pro"].id_in(region)
    guarded = {"contentPolicyUnits": GUARDED_UNITS, "sensitiveInformationPolicyUnits": GUARDED_UNITS}
    rows = (
        (
            "Claude",
            prices.of_tokens(model, _READ_TOKENS, _WRITTEN_TOKENS, get_utc_now()),
            INCIDENTS * INVESTIGATIONS,
            f"{INVESTIGATIONS} investigations of median length per incident, without thinking tokens",
        ),
        (
            "Nova and Titan",
            prices.of_tokens(nova, SHORT_CALL_INPUT_TOKENS, SHORT_CALL_OUTPUT_TOKENS, get_utc_now()),
            INCIDENTS * SHORT_CALLS,
            f"{SHORT_CALLS} calls of {SHORT_CALL_INPUT_TOKENS:,} tokens per incident, at the price of Nova Pro",
        ),
        (
            "Guardrail",
            prices.of_units("guardrails", guarded | {"contextualGroundingPolicyUnits": GROUNDED_UNITS}),
            INCIDENTS,
            f"{GUARDED_UNITS * 1000:,} characters checked per incident",
        ),
        (
            "Memory",
            prices.of_units(
                "agent_memory", {"create_event": 1, "retrieve": RECALLS, "stored_record_month": RECORDS * STORED_MONTHS}
            ),
            INCIDENTS,
            f"1 event, {RECALLS} searches and {RECORDS} records per incident, stored for {STORED_MONTHS} months",
        ),
        (
            "Knowledge base",
            prices.of_units(
                "managed_knowledge_base", {"retrieve": INCIDENTS * SEARCHES, "stored_megabyte_month": STORED_MEGABYTES}
            ),
            1,
            f"{SEARCHES} searches per incident, and {STORED_MEGABYTES} MB of documents",
        ),
    )
    items = tuple(
        MonthlyCostItem(
            service=service,
            usd="Not known" if cost.usd is None else format_usd(cost.usd * times),
            assumption=assumption,
            source=cost.basis or "none",
        )
        for service, cost, times, assumption in rows
    )
    total = format_usd(sum(cost.usd * times for _, cost, times, _ in rows if cost.usd is not None))
    unpriced = ", plus the models whose price is not known" if any(row[1].usd is None for row in rows) else ""
    summary = (
        f"The AI services cost about {total} a month for {INCIDENTS} incidents{unpriced}. There are no hourly charges, "
        "and empty resources cost nothing. Documents and memory records are billed until you delete them. Your "
        f"budget limits model calls to {format_exact_usd(settings.ai_budget_day_usd)} a day. Prices differ by region."
    )
    return MonthlyCost(summary=summary, services=items)


def describe_connected_price(settings: Settings) -> str:
    """Say what an incident costs with the model in the settings."""
    if (endpoint := build_model_endpoint(settings)) is None:
        return bedrock_price_text(settings)
    return price_text(endpoint.model, endpoint.url, endpoint.usd_per_million)


def bedrock_price_text(settings: Settings) -> str:
    """Say what an incident costs with the Bedrock model that investigates."""
    model = _investigating_model(tuple(settings.model_ids.items()), choose_ai_region(settings))
    return f"{price_text(model)} Amazon's Nova and Titan models add a few short calls."


@cache
def price_text(model: str, url: str = "", usd_per_million: tuple[Decimal, Decimal] | None = None) -> str:
    """Say what the median incident costs with a model.

    Args:
        url: The URL of the model's API, or an empty string for Bedrock.
        usd_per_million: The configured prices of input and output tokens, or None to use the price list.
    """
    price = "configured"
    if usd_per_million is None:
        cost = load_prices().of_tokens(model, _READ_TOKENS, _WRITTEN_TOKENS, get_utc_now(), url)
        usd, price = cost.usd, "list" if cost.price == "listed" else "assumed"
    else:
        usd = (usd_per_million[0] * _READ_TOKENS + usd_per_million[1] * _WRITTEN_TOKENS) / 1_000_000
    if usd is None:
        return f"The price of {model} is not known. To set it, use IC_AI_PRICE_INPUT_USD and IC_AI_PRICE_OUTPUT_USD."
    return (
        f"At the {price} price of {model}, the median investigation costs {format_exact_usd(usd)}, "
        "plus thinking tokens. "
        "A long one can cost several times as much."
    )


def _with_default_models(settings: Settings) -> Settings:
    """Return the settings with the Bedrock models that are connected, or else those that a new connection gets."""
    if settings.ai == "aws":
        return settings
    newer = load_models().list_newer_ids(choose_ai_region(settings))
    return settings.with_saved({"model_ids": newer | settings.model_ids})


@cache
def _investigating_model(overrides: tuple[tuple[str, str], ...], region: str) -> str:
    models = load_models().with_ids(dict(overrides))
    return models.models[models.tasks["investigate"].models[0]].id_in(region)
