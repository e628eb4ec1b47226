"""Over a day of a busy cluster, each trouble is one incident, and the outage is not hidden among them."""

from collections import defaultdict
from pathlib import Path

import pytest

from tests.core.store.databases import opened

from ..intake_bench import IntakeBench
from .busy_cluster import BusyCluster


@pytest.mark.parametrize(
    ("seed", "everywhere"), [(1, {}), (2, {"cluster": "prod-n2", "region": "north", "prometheus": "obs/main"})]
)
async def test_each_trouble_of_a_busy_day_is_one_incident(
    tmp_path: Path, seed: int, everywhere: dict[str, str]
) -> None:
    day = BusyCluster(seed, everywhere)
    troubles: defaultdict[str | None, set[str]] = defaultdict(set)
    async with opened(tmp_path) as database:
        bench = IntakeBench(database)
        for firing in day.alerts:
            (outcome,) = await bench.fire(firing.labels, minute=firing.minute)
            troubles[outcome.incident_id].add(firing.trouble)
        titles = [incident.title for incident in await bench.incidents()]
    assert troubles.pop(None) == {"heartbeat"}
    everything = {firing.trouble for firing in day.alerts} - {"heartbeat"}
    assert sorted(map(sorted, troubles.values())) == sorted([trouble] for trouble in everything)
    assert len(set(titles)) == len(titles)
