"""A capable model's recorded tool calls and answers still lead to the right conclusion.

The calls are replayed in order, so a test fails if the overview and the tools no longer show what the model quoted.
One quotation is shortened to leave out a label whose wording has changed. The recordings end with the conclusion, so
the question about a fix gets the scripted answer "none".
"""

import json
from pathlib import Path

import pytest

from incident_commander.llm.chat import ToolUse
from incident_commander.telemetry.case_folder import read_case
from tests.server.model_trial.cases import run

from ..llm.model_server import model_server
from ..llm.scripted import choosing
from .model.marks import mark_model
from .model.sources import lab_case

pytestmark = pytest.mark.usefixtures("long_computation")

CONVERSATIONS = json.loads((Path(__file__).parent / "model" / "conversations.json").read_text(encoding="utf-8"))
QUICK = ("eks/", "registry/")


@pytest.mark.parametrize(
    "address",
    [each if each.startswith(QUICK) else pytest.param(each, marks=pytest.mark.full) for each in CONVERSATIONS],
)
def test_a_recorded_conversation_reaches_the_right_conclusion(address, tmp_path):
    case, folder, calls = lab_case(address), tmp_path / "case", iter(CONVERSATIONS[address])
    case.write(folder)
    with model_server(choosing(lambda sent: ToolUse(**next(calls)), "no such action")) as server:
        env = server.variables | {"IC_AI_CONTEXT_TOKENS": "200000"}
        result = run("diagnose", folder, "--with-model", "--even-if-confirmed", "--json", env=env)
    said = json.loads(result.stdout)["model"]
    assert (said["rejected"], said["failures"], next(calls, None)) == ([], [], None)
    assert mark_model(said, case, read_case(folder).observations.topology).result == "right"
