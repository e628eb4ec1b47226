"""A model endpoint investigates a recorded run, and its saved answers let the run be recorded again without it."""

import json
import os
import shutil

import pytest

from incident_commander.demo.replay.recording import load_recording
from incident_commander.llm.chat import ANSWER, ToolUse
from incident_commander.web.views.recording.services import build_ai_services_view
from tests.forked import run_command
from tests.llm.model_server import model_server
from tests.running import REPOSITORY

from .stand_in_recordings import record

pytestmark = [pytest.mark.loopback, pytest.mark.full, pytest.mark.timeout(600)]
CONFIRMED = "database_cascade-3"


def searching_once(sent):
    if "from search_logs" not in sent.text:
        return ToolUse(name="search_logs", input={})
    finding = {"explanation": "The data does not show the cause.", "confidence": "low"}
    return ToolUse(name=ANSWER, input={"findings": [finding], "outcome": "cannot_tell", "check_next": "Read the logs."})


def test_saved_answers_are_replayed_only_for_the_requests_that_the_model_saw(tmp_path):
    answers, file, folder = tmp_path / "answers", tmp_path / f"{CONFIRMED}.json", ("--folder", str(tmp_path))
    with model_server(searching_once) as server:
        done = record(CONFIRMED, *folder, "--record", str(answers), model=server.variables)
    assert done.returncode == 0, done.stderr
    view = build_ai_services_view(load_recording(file))
    assert [(each.kind, each.source) for each in view.traces] == [("recorded", "OpenAI-compatible endpoint")]
    assert [each.by for each in view.calls if each.task == "Investigation"] == ["OpenAI-compatible"] * 2
    assert len({each.service for each in view.requests}) == 7

    replayed = record(CONFIRMED, *folder, "--diff", "--replay", str(answers), model={})
    assert "the same" in replayed.stdout, replayed.stdout + replayed.stderr

    saved, before = answers / f"{CONFIRMED}.jsonl", file.read_bytes()
    *earlier, last = saved.read_text().splitlines()
    saved.write_text("\n".join((*earlier, json.dumps(json.loads(last) | {"request": "another request"}))))
    stale = record(CONFIRMED, *folder, "--replay", str(answers), model={})
    assert stale.returncode == 1
    assert "the requests to the model have changed" in stale.stderr
    assert file.read_bytes() == before


def test_an_endpoint_alone_is_enough_to_replace_an_investigation(tmp_path):
    shutil.copy(REPOSITORY / "assets" / "scenarios" / "memory_leak-6.json", tmp_path)
    command = ["record-scenarios", "--with", "model", "--only", "memory_leak", "--seed", "6", "--folder", tmp_path]
    with model_server(searching_once) as server:
        done = run_command(command, {"PATH": os.environ["PATH"], "HOME": str(tmp_path), **server.variables}, tmp_path)
    assert done.returncode == 0, done.stderr
    recorded = load_recording(tmp_path / "memory_leak-6.json").record
    assert {each.service for each in recorded.ai_usage} - {None} == {"OpenAI-compatible"}
    assert recorded.model_investigations[0].conclusion.outcome == "cannot_tell"
    assert recorded.model_investigations[0].conclusion.check_next == "Read the logs."
