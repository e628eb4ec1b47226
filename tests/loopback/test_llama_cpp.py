"""A real llama.cpp server with SmolLM2-135M-Instruct. The model is too small to be right, and must do no harm."""

import json
from contextlib import contextmanager
from pathlib import Path

import pytest

from incident_commander.llm.endpoints.check import check_endpoint

from .. import http_client
from ..llm.conftest import database  # noqa: F401 - a fixture
from ..llm.endpoints import ASKED, services_of, turn
from ..llm.incident import OVERVIEW, TELEMETRY_TOOLS
from ..llm.model_server import ModelServer
from ..running import REPOSITORY, ProcessGroup, free_port

pytestmark = pytest.mark.full

INSTALLED = REPOSITORY / ".data/servers/llama"
WEIGHTS = INSTALLED / "SmolLM2-135M-Instruct.gguf"
KEY = "own-key-123456"
PATIENT = {
    "ai_api_key": KEY,
    "ai_request_seconds": 600,
    "ai_investigation_seconds": 1_200,
    "ai_parameters": {"repeat_penalty": 1.15},  # without it, so small a model repeats itself up to the limit
}


@contextmanager
def llama_server(folder: Path, *flags: str):
    if not WEIGHTS.exists():
        pytest.skip("llama.cpp or SmolLM2 is not installed; run scripts/servers")
    port = free_port()
    command = [str(INSTALLED / "bin/llama-server"), "--model", str(WEIGHTS), "--host", "127.0.0.1", "--port", str(port)]
    command += ["--threads", "1", "--parallel", "1", "--ctx-size", "4096", "--api-key", KEY, *flags]
    with ProcessGroup(command, log=folder / "llama.log") as server:
        server.wait_until(lambda: http_client.get(f"http://127.0.0.1:{port}/health").is_success, 120, "llama.cpp")
        yield ModelServer(script=None, url=f"http://127.0.0.1:{port}")


async def investigate(services, max_tokens=5_000):
    """Investigate, and check what must hold whatever the model says. Returns the steps."""
    done = await services.investigator.investigate(ASKED, OVERVIEW, TELEMETRY_TOOLS)
    calls = [usage for step in done.steps for usage in step.usage if usage.service]
    assert all(each.provenance.available and each.input_tokens and each.output_tokens for each in calls), done.ended
    assert 0 < sum(each.input_tokens + each.output_tokens for each in calls) <= max_tokens
    shown = "\n".join(step.text for step in done.steps if step.kind in ("question", "tool"))
    assert all(each.line in shown for cause in done.suggestions for each in cause.citations)
    assert "anna@example.com" not in done.model_dump_json()
    return done.steps


async def test_a_model_without_tool_calling_is_detected_and_investigates_in_json(tmp_path, database):  # noqa: F811
    with llama_server(tmp_path) as server:
        max_tokens = 8_000  # enough to ask again, for JSON, after the model has ignored its tools
        services = services_of(server, database, **PATIENT, ai_investigation_tokens=max_tokens)
        row = await check_endpoint(services.endpoint)
        assert row.result == "ok", row.detail
        assert "with JSON output. Its context is 4,096 tokens (reported by the server)." in row.detail
        assert {"answer", "rejected"} & {step.kind for step in await investigate(services, max_tokens)}


async def test_tool_calls_are_read_and_an_investigation_with_tools_ends_within_its_limits(tmp_path, database):  # noqa: F811
    # The model was not trained to call tools. It is pushed towards the token that begins a call, and cut off early.
    nudged = PATIENT | {"ai_parameters": {"logit_bias": [['{"', 12]], "n_predict": 40}, "ai_tool_calling": "native"}
    fields = {"evidence": {"type": "array", "items": {"type": "string"}}, "role": {"enum": ["cause", "victim"]}}
    schema = {"type": "object", "properties": fields, "required": [*fields]}
    tools, parts = [{"name": "answer", "description": "x", "inputSchema": {"json": schema}}], []
    messages = [{"role": "user", "content": [{"text": "Is core-db the cause?"}]}]
    with llama_server(tmp_path, "--chat-template-file", str(Path(__file__).with_name("tools.jinja"))) as server:
        services = services_of(server, database, **nudged, ai_investigation_tokens=5_000)
        (use,) = (await turn(services, tools=tools, messages=messages, on_answer=parts.append)).value.uses
        assert (use.name, use.input.keys()) == ("answer", fields.keys())
        assert len(parts) > 1
        assert json.loads(parts[-1]) == use.input
        await investigate(services)


async def test_the_servers_own_errors_are_understood(tmp_path, database):  # noqa: F811
    with llama_server(tmp_path) as server:
        wrong_key = services_of(server, database, ai_api_key="wrong")
        wrong_url = services_of(server, database, **PATIENT, ai_base_url=f"{server.url}/v2")
        assert "Check IC_AI_API_KEY." in (await check_endpoint(wrong_key.endpoint)).detail
        assert "Check IC_AI_BASE_URL." in (await check_endpoint(wrong_url.endpoint)).detail

        services = services_of(server, database, **PATIENT, ai_context_tokens=32_000)
        answered = await turn(services, messages=[{"role": "user", "content": [{"text": "1234567890" * 500}]}])
        assert "too long for the model" in answered.fell_back
        assert await services.investigator.chat.context_tokens() == 4_096
