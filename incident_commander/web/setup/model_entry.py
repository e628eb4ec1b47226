"""Validates the language model that an admin enters, without using the network. Errors never repeat a URL or a key."""

import re
import secrets
from dataclasses import dataclass, field, replace

from incident_commander.core.configuration.origins import describe_setting_origin
from incident_commander.core.entries import MAX_URL_LENGTH, NotSaved, require_no_placeholder
from incident_commander.core.settings import REGION_PATTERN, BadSettings, Settings
from incident_commander.llm.endpoints.endpoint import (
    ANTHROPIC_URL,
    build_model_endpoint,
    describe_missing_package,
    split_address,
)
from incident_commander.llm.models import load_models

from .entries import MAX_SECRET_LENGTH
from .model_terms import DEFAULT_ANTHROPIC_MODEL
from .saved import Provider, SavedModel

MAX_MODEL_NAME_LENGTH = 200
"""The limit in characters, which leaves room for the path of a model file."""


@dataclass(frozen=True, slots=True)
class ModelForm:
    """What an admin entered. Each provider uses only some of the fields."""

    provider: str
    url: str = field(default="", repr=False)
    model: str = ""
    key: str = field(default="", repr=False)
    region: str = ""


def validate_model_entry(form: ModelForm, before: SavedModel | None, settings: Settings) -> SavedModel:
    """Validate and return a model. If no key is entered, the key of `before` is kept for the same provider and URL.

    Raises:
        NotSaved: A value is missing or invalid, or a package is not installed.
    """
    if form.provider == "aws":
        entry = _on_bedrock(form.region.strip(), settings)
    elif form.provider == "anthropic":
        model = form.model.strip() or DEFAULT_ANTHROPIC_MODEL
        entry = _at_endpoint("anthropic", replace(form, url=form.url.strip() or ANTHROPIC_URL, model=model), before)
    elif form.provider == "openai":
        entry = _at_endpoint("openai", form, before)
    else:
        raise NotSaved("Choose one of these providers: aws, anthropic or openai.")
    if problem := describe_missing_package(entry.provider):
        raise NotSaved(problem)
    try:
        build_model_endpoint(entry.apply_to(settings))
    except BadSettings as error:
        raise NotSaved(str(error)) from None
    return replace(entry, id=secrets.token_hex(8))


def list_connection_choices(entry: SavedModel, before: SavedModel | None, settings: Settings) -> list[SavedModel]:
    """Return the variants of an entry to test, in order.

    A new connection to Bedrock prefers the newer models. If the account, its IAM policy or the region lacks them, the
    built-in ones follow. An existing connection keeps its models.
    """
    region = settings.ai_region or entry.region
    is_built_in = before is not None and before.provider == "aws" and not before.model_ids
    if entry.provider != "aws" or not region or is_built_in:
        return [entry]
    newer = replace(entry, model_ids=load_models().list_newer_ids(region))
    return [newer] if before is not None and before.model_ids else [newer, entry]


def _on_bedrock(region: str, settings: Settings) -> SavedModel:
    if not re.fullmatch(REGION_PATTERN, region):
        raise NotSaved("Enter an AWS region, such as us-east-1.")
    if region and settings.ai_region not in ("", region):
        raise NotSaved(
            f"The region is set by {describe_setting_origin('ai_region')}, which takes precedence. Change it there."
        )
    return SavedModel("aws", region=region)


def _at_endpoint(provider: Provider, form: ModelForm, before: SavedModel | None) -> SavedModel:
    written, model, key = form.url.strip(), form.model.strip(), form.key.strip()
    require_no_placeholder(written, model, key)
    try:
        url, query = split_address(provider, written)
    except BadSettings:
        raise NotSaved(
            "Enter the HTTP or HTTPS address of the model's API, such as http://localhost:11434/v1, without a user "
            "name or a password."
        ) from None
    mistakes = {
        f"The URL can have at most {MAX_URL_LENGTH:,} characters.": len(written) > MAX_URL_LENGTH,
        "The URL contains an @. Enter a key in its own field.": "@" in url.partition("://")[2],
        "Enter the name that the server uses for the model.": not model and "/openai/deployments/" not in url,
        "The model's name is too long or invalid.": len(model) > MAX_MODEL_NAME_LENGTH or not model.isprintable(),
        f"The API key can have at most {MAX_SECRET_LENGTH:,} characters.": len(key) > MAX_SECRET_LENGTH,
        "The API key contains a space or another invalid character. Copy it again.": not re.fullmatch(r"[!-~]*", key),
    }
    if message := next((message for message, applies in mistakes.items() if applies), ""):
        raise NotSaved(message)
    if before is not None and (before.provider, before.url) == (provider, url):
        return SavedModel(provider, url, model, key or before.key, query or before.query)
    return SavedModel(provider, url, model, key, query)
