"""An installation whose routes file has a rotation, and where reading needs a sign-in."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from tests.core.access.team import Team, team_in
from tests.oncall.schedules.teams import WEEKLY, routes_file

ROTATION = WEEKLY.replace("2026-03-16", "2020-01-06")
PAIR = ROTATION.replace('["ana", "ben"]', '[["ana", "ben"]]')


@pytest.fixture
async def team(tmp_path: Path) -> AsyncIterator[Team]:
    async with team_in(tmp_path / "data", notify_file=routes_file(tmp_path, ROTATION), anonymous="none") as team:
        yield team
