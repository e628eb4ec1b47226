"""The cache gives what was computed, only for the same arguments, and is never needed."""

from unittest.mock import Mock

import pytest

from incident_commander.demo.simulator import compute_hindsight
from incident_commander.demo.simulator.assumptions import load_assumptions
from incident_commander.demo.simulator.hindsight import cache as hindsight_cache


@pytest.mark.usefixtures("long_computation")
def test_a_case_is_computed_once_unless_its_file_is_damaged_or_cannot_be_written(tmp_path, monkeypatch):
    figures = load_assumptions()
    compute = Mock(return_value=compute_hindsight("ddos_attack", 1, figures))
    monkeypatch.setattr(hindsight_cache, "compute_hindsight", compute)

    def computations(folder=tmp_path, seed=1):
        assert hindsight_cache.load_or_compute_hindsight(folder, "ddos_attack", seed, figures) == compute.return_value
        return compute.call_count

    assert [computations(), computations()] == [1, 1]
    (file,) = tmp_path.iterdir()
    file.write_text("{")
    assert [computations(), computations(), computations(seed=2), computations(file / "no-folder")] == [2, 2, 3, 4]
