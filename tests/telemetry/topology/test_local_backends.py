"""A proxy without a known backend is assumed to serve the only application on its machine."""

import pytest

from incident_commander.core.telemetry import Service, Topology
from incident_commander.telemetry.topology.assumed_calls import add_assumed_calls


@pytest.mark.parametrize(
    ("machines", "is_assumed"),
    [({"shop": "web1"}, True), ({"shop": "web2"}, False), ({"shop": "web1", "blog": "web1"}, False)],
)
def test_a_proxy_serves_the_only_application_on_its_machine(machines, is_assumed):
    applications = (Service(name=name, kind="unknown", runs_on=(machine,)) for name, machine in machines.items())
    services = (Service(name="caddy", kind="edge", runs_on=("web1",)), Service(name="db", kind="database"))
    topology = Topology(services=(*services, *applications), calls=(("shop", "db"),)).with_unknown_calls()
    assumed = {(each.service, each.value) for each in add_assumed_calls(topology, ()).inferred if each.is_assumed}
    assert assumed == ({("caddy", "shop")} if is_assumed else set())
