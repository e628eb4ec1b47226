"""Less telemetry, other names, noise and the passing of time do not mislead the diagnosis on the recordings."""

import random

import pytest

from . import archive, systems
from .invariants import violations
from .replay import replay
from .scoring import may_diagnose

SCORED = [system for system in map(systems.named, systems.names()) if may_diagnose(system)]
RECORDINGS = [(system.name, name) for system in SCORED for name, each in system.all_scenarios().items() if each.faults]
SAMPLE = random.Random(1).sample(sorted(RECORDINGS), 2)
KNOWN = {
    ("chat", "pool-too-small"): ["noise changes the cause"],
    ("filestore", "download-surge"): ["noise changes the cause"],
    ("coldchain", "soon-after"): ["a right answer is withdrawn later"],
    ("registry", "runaway-poller"): ["more alerts from victims change the cause"],
}
"""The violations that remain. The first three make a right answer inconclusive. The last corrects a wrong one."""


@pytest.mark.parametrize(
    ("name", "scenario"),
    [pytest.param(*each, marks=() if each in SAMPLE else pytest.mark.full) for each in RECORDINGS],
)
async def test_the_answer_survives_changes_that_should_not_matter(name, scenario):
    system = systems.named(name)
    replayed = await replay(system, archive.load(system, scenario), diagnose=False, keep_cases=True)
    assert violations(system, replayed) == KNOWN.get((name, scenario), [])
