"""A database that was named after its machine keeps its routes, silences, roles and rules under its better name."""

from dataclasses import replace

import pytest

from .renamed_services.decisions import decisions_about
from .renamed_services.systems import System

DATABASE, MACHINE = "job=postgres instance=db1:9187", "job=node instance=db1:9100"
SYSTEM = System(
    series=(
        *(f"__name__={name} {DATABASE}" for name in ("up", "pg_up")),
        *(f"__name__={name} nodename=db1 {MACHINE}" for name in ("up", "node_uname_info")),
    ),
    alerts={},
    names=("db1", "postgres"),
)


@pytest.mark.parametrize(("labels", "name_in_labels"), [(DATABASE, "db1"), ("job=postgres", "postgres")])
async def test_the_new_name_takes_no_page_away_and_grants_nothing(tmp_path, labels, name_in_labels):
    decided = (await decisions_about(replace(SYSTEM, alerts={"down": labels}), tmp_path))["down"]

    assert decided["service"] == "postgres"
    for question in ("route pages", "route pages a warning", "rule denies", "rule asks", "maintenance asks"):
        assert "db1" in decided[question].split(), question
    for question in ("mute", "silence", "silence by matcher", "role"):
        assert decided[question] == name_in_labels, question
    assert decided["rule allows"] == "db1"


@pytest.mark.parametrize(("listed", "aliases"), [("db1", ()), ("postgres", ()), ("orders", ("db1",))])
async def test_a_listed_database_keeps_its_name_for_alerts_with_either_name(tmp_path, listed, aliases):
    alerts = {"exporter": DATABASE, "host": "service=db1", "job": "service=postgres"}

    for decided in (await decisions_about(replace(SYSTEM, alerts=alerts, stated={listed: aliases}), tmp_path)).values():
        assert decided["service"] == listed
        assert decided["rule allows"] in (listed, "")
        assert decided["rule denies"] == "db1 postgres"
