"""Alerts from black-box probes: which service they are about, how they are grouped, and how the probe fails."""

from dataclasses import dataclass

import pytest

from incident_commander.alerts import parse_alertmanager
from incident_commander.core.telemetry import Topology, convert_epoch_to_utc
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.oncall.matching import SERVICE_OR_MACHINE, Matcher, RouteCriteria, parse_alert_matchers
from tests.alerts.intake_bench import IntakeBench
from tests.alerts.worlds import Worlds
from tests.core.store.databases import opened

from .site import END, SITE, seen_at, serving

pytestmark = pytest.mark.usefixtures("long_computation")

SHOP = {"alertname": "ProbeFailed", "job": "blackbox_http", "instance": "https://shop.example.org/health"}
FORUM = SHOP | {"instance": "https://forum.example.org/"}
POSTGRES = {"alertname": "PostgresDown", "job": "postgres-exporter", "instance": "db1:9187"}
REDIS = {"alertname": "RedisDown", "job": "redis_exporter", "instance": "db1:9121"}
DISK = {"alertname": "DiskFull", "job": "node", "instance": "db1:9100"}


@dataclass
class Known:
    found: Topology

    async def topology(self):
        return self.found


@pytest.fixture
async def bench(tmp_path):
    async with serving(tmp_path) as (sources, _):
        topology = await sources.live(DenyAll()).topology.topology()
    async with opened(tmp_path) as database:
        yield IntakeBench(database, Worlds(topology=Known(topology)))


@pytest.mark.parametrize(
    ("alerts", "incidents"),
    [
        ((SHOP, POSTGRES), [{"shop", "postgres"}]),
        ((DISK, POSTGRES, SHOP), [{"shop", "postgres"}]),
        ((SHOP, FORUM), [{"shop"}, {"forum"}]),
        ((POSTGRES, REDIS), [{"postgres"}, {"redis"}]),
    ],
)
async def test_one_outage_is_one_incident_and_unrelated_ones_stay_apart(bench, alerts, incidents):
    for alert in alerts:
        await bench.fire(alert)
    assert [set(each.services) for each in await bench.incidents()] == incidents


async def test_a_discovered_name_routes_but_never_mutes_or_widens_a_right(bench):
    await bench.fire(POSTGRES)
    await bench.fire(POSTGRES, minute=1)
    ((alert,), (incident,)) = await bench.firing(), await bench.incidents()
    criteria = RouteCriteria.of(alert)

    def matches(name, mutes):
        matchers = (
            Matcher(SERVICE_OR_MACHINE, (name,), mutes=mutes),
            *parse_alert_matchers([f"service={name}"], mutes=mutes),
        )
        return [each.matches(criteria) for each in matchers]

    assert matches("postgres", False) == matches("db1", False) == matches("db1", True) == [True, True]
    assert matches("postgres", True) == [False, False]
    assert (incident.services, incident.established_services) == (("postgres",), ("db1",))


async def test_a_silence_for_a_machine_still_covers_a_probe_that_now_has_a_service(tmp_path):
    async with serving(tmp_path, {("tcp", "10.0.0.5:11211"): ["probe_success{} 0"]}) as (sources, _):
        topology = await sources.live(DenyAll()).topology.topology()
    async with opened(tmp_path) as database:
        bench = IntakeBench(database, Worlds(topology=Known(topology)))
        await bench.fire({"alertname": "Down", "job": "tcp", "instance": "10.0.0.5:11211", "host": "cache1"})
        (alert,) = await bench.firing()
    assert alert.service == "memcached"
    assert Matcher(SERVICE_OR_MACHINE, ("cache1",), mutes=True).matches(RouteCriteria.of(alert))


@pytest.mark.parametrize(
    ("lines", "others", "ending"),
    [
        (["probe_ip_protocol{} 4 0"], {}, "fails in the DNS lookup: the name shop.example.org does not resolve."),
        (["probe_http_status_code{} 200 502"], {}, "gets a response with the status 502."),
        (["probe_failed_due_to_regex{} 0 1"], {}, "gets a response, but not with the expected content."),
        (["probe_failed_due_to_cel{} 0 1"], {}, "gets a response, but not with the expected content."),
        (['probe_http_duration_seconds{phase="connect"} 0.01'], {}, "connects, but gets no response."),
        (["probe_duration_seconds{} 0.01 5"], {}, "times out after 5 s without a response."),
        (
            [f"probe_ssl_earliest_cert_expiry{{}} {END - 200}"],
            {},
            "the certificate expired at 2026-01-01 12:08:25 UTC.",
        ),
        ([], {}, "fails while connecting or in the TLS handshake."),
        ([], {("tcp", "shop.example.org:443"): ["probe_success{} 1"]}, "although the port accepts connections."),
    ],
)
async def test_the_failing_phase_of_a_probe_is_stated(tmp_path, lines, others, ending):
    entry = {"status": "firing", "labels": SHOP, "startsAt": convert_epoch_to_utc(END - 60).isoformat()}
    alerts = parse_alertmanager({"version": "4", "alerts": [entry]}, convert_epoch_to_utc(END)).alerts
    probe = {(SHOP["job"], SHOP["instance"]): ["probe_success{} 1 0", *lines]}
    (signal,) = (await seen_at(tmp_path, alerts, targets=SITE | probe | others)).alerts
    assert signal.finding.startswith("The probe of https://shop.example.org/health ")
    assert signal.finding.endswith(ending)
