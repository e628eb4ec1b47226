"""`bench paging` measures the growth of the databases through a whole server."""

import pytest

from incident_commander.bench.chaos.servers import NotInstalled
from incident_commander.bench.performance.growth import measure_growth

pytestmark = pytest.mark.usefixtures("external_programs")


@pytest.mark.full
@pytest.mark.parametrize("prometheus", [False, True])
async def test_open_unchanged_incidents_stay_within_30_megabytes_a_day(prometheus: bool) -> None:
    try:
        growth = await measure_growth(prometheus=prometheus, incidents=4, half_hours=3)
    except NotInstalled as error:
        pytest.skip(str(error))
    assert (growth.incidents, growth.checks, growth.investigations) == (4, 12, 0)
    assert growth.first_bytes > 0
    assert growth.megabytes_a_day <= 30
