"""`bench causes --with-model` with Bedrock on loopback."""

import json
from pathlib import Path

import pytest

from tests.server.model_trial.cases import run, write_unfamiliar
from tests.server.model_trial.conftest import without_recordings  # noqa: F401

from .. import minds as said
from ..client import REGION
from ..minds import Minds

pytestmark = pytest.mark.loopback
LIE = {"suspicions": [{"service": "shop", "fault": "memory_leak", "reason": "It is certain."}], "next_question": ""}


def test_the_benchmark_asks_only_for_the_investigation_and_can_replay_it(minds: Minds, tmp_path: Path) -> None:
    write_unfamiliar(tmp_path / "data" / "case")
    arguments = ("bench", "causes", "--seeds", 0, "--data", tmp_path / "data", "--json")
    for model in ("claude", "nova"):
        minds.always(model, said.form(LIE))
    live = run(
        *arguments, "--with-model", "--record", tmp_path / "answers", env={"IC_AI": "aws", "IC_AI_REGION": REGION}
    )
    assert live.exit_code == 0, live.output
    pooled = json.loads(live.stdout)["model"]["pooled"]
    assert (pooled["with_model"]["wrong_confident"], pooled["failed_calls"]) == (0, 0)
    assert pooled["calls"] == pooled["rejected_claims"] > 0
    assert float(pooled["spent"]["usd"]) > 0
    assert json.loads(run(*arguments, "--replay", tmp_path / "answers").stdout)["model"]["pooled"] == pooled
