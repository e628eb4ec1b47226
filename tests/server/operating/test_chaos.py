"""`bench chaos`: after each fault nothing accepted is lost, nothing is done twice, and the ledger is valid."""

import json

import pytest

from incident_commander.bench.chaos import faults
from incident_commander.core.store.dialect import create_migration_engine

from .commands import Command

pytestmark = pytest.mark.usefixtures("external_programs")

IN_SHORT = ("kill-worker", "disk-full", "upgrade")
"""`upgrade` also kills the only server; test_workers.py locks the database."""
LONG_RUN = (pytest.mark.full, pytest.mark.timeout(1800))
"""A slower machine gets more alerts during a fault, and each is investigated."""


@pytest.mark.parametrize(
    "options",
    [
        *(f"{name} --short" for name in IN_SHORT),
        *(pytest.param(name, marks=LONG_RUN) for name in faults.FAULTS),
    ],
)
def test_the_work_survives(command: Command, options: str, request: pytest.FixtureRequest) -> None:
    if "--short" in options:
        request.getfixturevalue("forked_workers")
    status, output = command("bench", "chaos", "--json", "--only", *options.split())
    (result,) = json.JSONDecoder().raw_decode(output)[0]["faults"]
    if result["problem"].startswith("install "):
        pytest.skip(f"as root: apt-get {result['problem']}")
    assert (status, result["lost"], result["done_twice"], result["ledger_valid"]) == (0, 0, 0, True), output
    assert result["accepted"] >= 2


@pytest.mark.full
def test_a_lost_alert_is_reported(command: Command, monkeypatch: pytest.MonkeyPatch) -> None:
    def lose(site):
        def inject() -> float:
            with create_migration_engine(site.database_url).begin() as connection:
                connection.exec_driver_sql("UPDATE alerts SET name = 'another' WHERE id = 1")
            return 0.0

        site.start()
        return inject

    monkeypatch.setitem(faults.FAULTS, "lose", lose)
    status, output = command("bench", "chaos", "--json", "--short", "--only", "lose")
    assert (status, json.loads(output)["faults"][0]["lost"]) == (1, 1)
