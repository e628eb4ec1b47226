"""A refusal of the MCP route says what the client must change."""

import json

import pytest
from starlette.responses import JSONResponse

from incident_commander.web.api.mcp.route import _as_json_rpc


@pytest.mark.parametrize(
    ("field", "advice"), [("operator", "Incident-Commander-Operator"), ("token", "create an API token")]
)
def test_a_client_is_told_to_sign_in_unless_only_its_name_is_missing(field: str, advice: str) -> None:
    fault = {"field": field, "problem": "it is missing", "remedy": "give it in the header Incident-Commander-Operator"}
    answer = _as_json_rpc(JSONResponse({"error": fault}, 401))
    assert advice in json.loads(bytes(answer.body))["error"]["message"]
