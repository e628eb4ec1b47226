from collections.abc import Iterator
from pathlib import Path

import pytest

from .cluster import ControlPlane, control_plane
from .team import Team


@pytest.fixture(scope="package")
def plane(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ControlPlane]:
    with control_plane(tmp_path_factory.mktemp("kubernetes")) as running:
        yield running


@pytest.fixture
def stranger(plane: ControlPlane, tmp_path: Path) -> Team:
    """A team that has granted nothing yet."""
    return Team(plane, tmp_path)


@pytest.fixture
def team(plane: ControlPlane, tmp_path: Path) -> Team:
    granted = Team(plane, tmp_path)
    granted.grant()
    return granted
