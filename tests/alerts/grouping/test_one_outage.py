"""The alerts of one outage stay together when a name or a call becomes known only after the incident was opened."""

import pytest

from incident_commander.alerts.grouping.upkeep import store_suspect_keys
from incident_commander.alerts.naming.aws_resources import apply_resource_names
from incident_commander.core.diagnosis.findings import Diagnosis, Location
from incident_commander.core.telemetry import Machine, Service, Topology
from tests.core.store.databases import opened
from tests.telemetry.topology.test_probes import Known

from ..intake_bench import IntakeBench
from ..worlds import Worlds

TOPOLOGY = Topology(
    services=(
        Service(name="caddy", kind="edge", aliases=("storefront", "edge1")),
        Service(name="billing", kind="api"),
        Service(name="search", kind="api"),
    ),
    machines=(Machine(name="edge1"),),
    calls=(("caddy", "billing"),),
)


async def incidents_after_discovery(tmp_path, early, late):
    async with opened(tmp_path) as database:
        await IntakeBench(database, Worlds(topology=Known(Topology()))).fire({"alertname": "Down"} | early)
        bench = IntakeBench(database, Worlds(topology=Known(TOPOLOGY)))
        await bench.fire({"alertname": "Errors"} | late, minute=1)
        return len(await bench.incidents()), await bench.firing()


@pytest.mark.parametrize(
    ("early", "late", "incidents"),
    [
        ({"service": "storefront"}, {"service": "caddy"}, 1),
        ({"service": "storefront"}, {"service": "billing"}, 1),
        ({"service": "storefront"}, {"service": "search"}, 2),
        ({"service": "edge1"}, {"service": "billing"}, 2),
        ({"service": "storefront", "namespace": "north"}, {"service": "caddy", "namespace": "south"}, 2),
    ],
)
async def test_an_incident_that_was_opened_under_an_alias_gets_its_services_alerts(tmp_path, early, late, incidents):
    assert (await incidents_after_discovery(tmp_path, early, late))[0] == incidents


async def test_an_alert_that_was_stored_under_an_alias_is_diagnosed_under_the_name_of_its_service(tmp_path):
    _, alerts = await incidents_after_discovery(tmp_path, {"service": "storefront"}, {"service": "billing"})
    assert {each.service for each in alerts} == {"storefront", "billing"}
    assert {each.service for each in apply_resource_names(alerts, TOPOLOGY)} == {"caddy", "billing"}


@pytest.mark.parametrize(
    ("has_path", "probability", "late", "minute", "incidents"),
    [
        (True, 0.9, {}, 1, 1),
        (False, 0.9, {}, 1, 2),
        (True, 0.5, {}, 1, 2),
        (True, 0.9, {"env": "staging"}, 1, 2),
        (True, 0.9, {}, 25, 2),
    ],
)
async def test_an_alert_joins_the_incident_whose_diagnosis_leads_to_its_service(
    tmp_path, has_path, probability, late, minute, incidents
):
    suspect = Location(
        service="search", verdict="inconclusive", probability=probability, fault="unknown", fault_probability=1
    )
    found = Diagnosis(verdict="inconclusive", location=suspect, has_path=has_path)
    async with opened(tmp_path) as database:
        bench = IntakeBench(database, Worlds(topology=Known(TOPOLOGY)))
        (first,) = await bench.fire({"alertname": "Errors", "service": "billing"})
        alerts = await bench.firing()
        async with database.write() as unit:
            await store_suspect_keys(unit, first.incident_id, alerts, found)
        await bench.fire({"alertname": "Down", "service": "search"} | late, minute=minute)
        assert len(await bench.incidents()) == incidents
