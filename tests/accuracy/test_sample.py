"""CI holds one small lab system to its floors. Unlike the accuracy suite, it does not vary the recordings."""

from dataclasses import asdict

import pytest

from ..lab import archive, systems
from ..lab.diagnosis_scores import score_diagnoses
from ..lab.discovery_scores import score_discovery
from ..lab.replay import replay
from .floors import assert_meets_floors
from .test_lab import discovery_score_of, score_of

pytestmark = pytest.mark.usefixtures("long_computation")


async def test_a_small_system_meets_its_floors() -> None:
    system, results, discoveries = systems.named("realshop"), {}, {}
    for scenario in system.all_scenarios():
        replayed = await replay(system, archive.load(system, scenario), keep_cases=True)
        results[scenario] = asdict(score_diagnoses(system, replayed))
        discoveries[scenario] = asdict(score_discovery(system, replayed))
    assert_meets_floors("lab/realshop", {**score_of(results), **discovery_score_of(discoveries)})
