"""The recordings in the repository are complete, and discovery keeps finding the systems in them."""

import pytest

from . import archive, systems
from .discovery_scores import score_discovery
from .replay import replay

pytestmark = pytest.mark.usefixtures("long_computation")


@pytest.mark.parametrize("name", systems.recorded_names())
def test_every_scenario_is_recorded(name):
    system = systems.named(name)
    assert set(archive.scenarios(system)) == set(system.all_scenarios())
    assert (system.folder / archive.NAME).stat().st_size < archive.MOST_BYTES


@pytest.mark.parametrize(
    ("name", "scenario"),
    [("chat", "dns-record-missing"), ("filestore", "etcd-password-rotated"), ("webmail", "slow-database-link")],
)
async def test_a_system_is_discovered_and_its_outage_is_one_incident(name, scenario):
    system = systems.named(name)
    score = score_discovery(system, await replay(system, archive.load(system, scenario), diagnose=False))
    assert (score.strangers, score.incidents) == ((), 1)
    assert score.found >= 0.7
    assert score.false <= 0.1
