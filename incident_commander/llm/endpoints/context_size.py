"""Determines a model's context size: the maximum number of tokens for a request and its answer together."""

import asyncio
import re
import time
from dataclasses import dataclass
from typing import Any

import httpx2

from incident_commander.core.utilities.network import load_trusted_certificates

from ..costs.prices import find_listed_context_size
from .endpoint import ModelEndpoint
from .http import create_endpoint_client

MIN_CONTEXT_TOKENS = 4_096
"""The minimum context size for an investigation, which is also Ollama's smallest default."""
UNKNOWN_TOKENS, GATEWAY_TOKENS, VENDOR_TOKENS = 8_192, 32_000, 128_000
"""The sizes to assume for an unknown model: on any server, on another server with Anthropic's API, and at a vendor.

No known model is assumed to have more than `VENDOR_TOKENS` either, which is more than an investigation uses.
"""
_ASKING_SECONDS, _VALID_SECONDS = 5.0, 600.0
_UNEXPECTED_ANSWER = (LookupError, TypeError, ValueError, AttributeError)


class _NotLoaded(Exception):
    """Ollama has the model, but does not report its context size, usually because it has unloaded it."""


@dataclass(frozen=True, slots=True)
class SourcedContextSize:
    """A context size, with a description of where the number comes from."""

    tokens: int
    origin: str


class ContextSize:
    """Determines the context size of an endpoint's model.

    The order of precedence is the configured size, the size that the server reports, the size of a known model, and a
    conservative default.
    """

    def __init__(self, endpoint: ModelEndpoint) -> None:
        self._endpoint = endpoint
        self._known: SourcedContextSize | None = None
        self._valid_until = 0.0

    async def get(self) -> SourcedContextSize:
        """Return the context size. It is refreshed after ten minutes, because a server restart can change the size."""
        if self._known is not None and time.monotonic() < self._valid_until:
            return self._known
        endpoint = self._endpoint
        if endpoint.context_tokens is not None:
            return SourcedContextSize(endpoint.context_tokens, "set by IC_AI_CONTEXT_TOKENS")
        if endpoint.vendor or endpoint.api == "anthropic":
            return await self._assumed(VENDOR_TOKENS if endpoint.vendor else GATEWAY_TOKENS)
        try:
            reported = await _fetch_reported_size(endpoint)
        except _NotLoaded:
            return await self._load_and_ask_ollama()
        except httpx2.HTTPError, TimeoutError:  # The request to the model that follows reports the problem.
            return await self._assumed(UNKNOWN_TOKENS)
        return self._remember(reported or await self._assumed(UNKNOWN_TOKENS))

    async def reduce_after_overflow(self, reported_tokens: int | None) -> None:
        """Reduce the context size after the server rejected a request as too long."""
        tokens = (await self.get()).tokens
        if reported_tokens is not None and reported_tokens < tokens:
            self._remember(SourcedContextSize(reported_tokens, "reported by the server"))
        else:
            smaller = max(min(tokens, 2 * UNKNOWN_TOKENS) // 2, min(tokens, MIN_CONTEXT_TOKENS))
            self._remember(SourcedContextSize(smaller, "reduced after a request was too long"))

    async def _load_and_ask_ollama(self) -> SourcedContextSize:
        """Load an idle model, as the next request would do, because Ollama chooses the size only then.

        If that fails, the smallest default is assumed, and Ollama is asked again the next time.
        """
        endpoint = self._endpoint
        try:
            async with create_endpoint_client(endpoint) as http, asyncio.timeout(endpoint.request_seconds):
                await http.post(f"{_root(endpoint)}/api/generate", json={"model": endpoint.model, "stream": False})
                tokens = await _ask_running_model(http, endpoint)
        except (httpx2.HTTPError, TimeoutError, *_UNEXPECTED_ANSWER):  # The request that follows reports the problem.
            tokens = None
        if isinstance(tokens, int) and tokens > 0:
            return self._remember(SourcedContextSize(tokens, "reported by the server"))
        return SourcedContextSize(MIN_CONTEXT_TOKENS, "assumed, because Ollama has not reported it")

    async def _assumed(self, otherwise: int) -> SourcedContextSize:
        listed = await asyncio.to_thread(find_listed_context_size, self._endpoint.model, self._endpoint.url)
        return (
            SourcedContextSize(min(listed, VENDOR_TOKENS), "assumed for this model")
            if listed
            else SourcedContextSize(otherwise, "assumed")
        )

    def _remember(self, size: SourcedContextSize) -> SourcedContextSize:
        self._known, self._valid_until = size, time.monotonic() + _VALID_SECONDS
        return size


async def _fetch_reported_size(endpoint: ModelEndpoint) -> SourcedContextSize | None:
    await asyncio.to_thread(load_trusted_certificates)
    async with create_endpoint_client(endpoint) as http, asyncio.timeout(_ASKING_SECONDS):
        for ask in (_ask_model_list, _llama_cpp, _ollama, _litellm):
            try:
                tokens = await ask(http, endpoint)
            except _UNEXPECTED_ANSWER:  # It is another kind of server.
                continue
            if isinstance(tokens, int) and tokens > 0:
                return SourcedContextSize(tokens, "reported by the server")
    return None


async def _ask_model_list(http: httpx2.AsyncClient, endpoint: ModelEndpoint) -> object:
    """Read the context size from the list of models, where vLLM, OpenRouter, Groq and Mistral report it."""
    models = (await http.get(f"{endpoint.url}/models", params=endpoint.query)).json()["data"]
    model = {each["id"]: each for each in models}[endpoint.model]
    names = ("max_model_len", "context_length", "context_window", "max_context_length")
    return next((model[name] for name in names if model.get(name)), None)


async def _llama_cpp(http: httpx2.AsyncClient, endpoint: ModelEndpoint) -> object:
    """Read the context size of one llama.cpp slot. With several slots, this size is less than `--ctx-size`."""
    answer = await http.get(f"{_root(endpoint)}/props", params={"model": endpoint.model})
    return answer.json()["default_generation_settings"]["n_ctx"]


async def _ollama(http: httpx2.AsyncClient, endpoint: ModelEndpoint) -> object:
    """Read the context size from Ollama.

    Ollama's context size is often far below the model's maximum, and Ollama truncates longer requests without an error.
    """
    if tokens := await _ask_running_model(http, endpoint):
        return tokens
    shown = (await http.post(f"{_root(endpoint)}/api/show", json={"model": endpoint.model})).json()
    if found := re.search(r"^num_ctx\s+(\d+)", shown.get("parameters", ""), re.MULTILINE):
        return int(found[1])
    raise _NotLoaded


async def _ask_running_model(http: httpx2.AsyncClient, endpoint: ModelEndpoint) -> object:
    running: list[Any] = (await http.get(f"{_root(endpoint)}/api/ps")).json()["models"]
    names = (endpoint.model, f"{endpoint.model}:latest")
    return next((model.get("context_length") for model in running if model["name"] in names), None)


async def _litellm(http: httpx2.AsyncClient, endpoint: ModelEndpoint) -> object:
    models = (await http.get(f"{_root(endpoint)}/model/info")).json()["data"]
    return min(each["model_info"]["max_input_tokens"] for each in models if each["model_name"] == endpoint.model)


def _root(endpoint: ModelEndpoint) -> str:
    return endpoint.url.removesuffix("/v1")
