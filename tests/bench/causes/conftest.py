from pathlib import Path

import pytest

from incident_commander.bench.causes import lab, sets


@pytest.fixture(autouse=True)
def without_recordings(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setattr(sets, "RECORDINGS", tmp_path / "no-recordings")
    monkeypatch.setattr(lab, "FOLDER", tmp_path / "tests" / "lab")
