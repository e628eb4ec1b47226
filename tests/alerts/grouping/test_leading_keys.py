"""Looking only at incidents with a leading key finds as good a match as looking at all that share any key."""

import random

import pytest

from incident_commander.alerts.grouping import matching as grouping
from tests.core.store.databases import opened

from ..intake_bench import IntakeBench

OPTIONAL = {"namespace": 6, "node": 25, "team": 5, "rack": 12, "cluster": 3}


def some_labels(chance: random.Random) -> dict[str, str]:
    labels = {name: f"{name}{chance.randrange(kinds)}x" for name, kinds in OPTIONAL.items() if chance.random() < 0.5}
    if chance.random() < 0.8:
        labels["service"] = f"{chance.choice(['svc', 'svc', 'billing', 'atlas'])}-n{chance.randrange(150):03}"
    return labels | {"alertname": f"Rule{chance.randrange(8)}", "severity": chance.choice(["warning", "critical"])}


@pytest.mark.parametrize("seed", [1, 2])
async def test_no_match_is_missed(tmp_path, monkeypatch, seed):
    match, reasons = grouping.Grouping.match, []

    async def both(self, new):
        with monkeypatch.context() as patch:
            patch.setattr(
                grouping, "select_lookup_keys", lambda new, *_: dict.fromkeys((*new.keys.own, *new.keys.asked))
            )
            patch.setattr(grouping, "are_places_apart", lambda *_: False)
            among_all = await match(self, new)
        self._matches.clear()
        found = await match(self, new)
        reasons.append(found.reason if found else "")
        assert (found and found.weight) == (among_all and among_all.weight)
        return found

    monkeypatch.setattr(grouping.Grouping, "match", both)
    chance = random.Random(seed)
    async with opened(tmp_path) as database:
        bench = IntakeBench(database)
        for minute in range(0, 120, 8):
            outcomes = await bench.fire(*(some_labels(chance) for _ in range(15)), minute=minute)
            assert "failed" not in {outcome.became for outcome in outcomes}
    assert any(reason.startswith("The alerts share") for reason in reasons)
