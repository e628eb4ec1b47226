"""Each program that an agent, an exporter or a platform reports on is a service with its own metrics."""

from incident_commander.alerts.naming.identity import find_service_in_labels
from incident_commander.core.telemetry import AccountNames, Service, Topology
from incident_commander.telemetry.topology.merging import merge_topologies

from .test_platforms import named, serving

AGENT = {"job": "telegraf", "instance": "box:9273", "host": "box"}
CLOUD = {"job": "cloud", "instance": "10.1.0.1:5000"}
NOMAD = {"job": "nomad", "instance": "10.1.0.2:4646"}
REPORTS = [
    ("rides", "procstat_cpu_usage", AGENT | {"systemd_unit": "rides.service", "process_name": "java"}),
    ("fares", "procstat_cpu_usage", AGENT | {"systemd_unit": "fares.service", "process_name": "java"}),
    ("redis", "redis_clients", AGENT | {"server": "localhost", "port": "6379"}),
    ("trips", "aws_rds_cpuutilization_average", CLOUD | {"dimension_DBInstanceIdentifier": "trips"}),
    ("seats", "aws_elasticache_cpuutilization_average", CLOUD | {"dimension_CacheClusterId": "seats-002"}),
    ("mailer", "nomad_client_allocs_cpu_total_percent", NOMAD | {"exported_job": "mailer", "task": "send"}),
]
SERIES = [
    *({"__name__": "up", **target} for target in (AGENT, CLOUD, NOMAD)),
    {"__name__": "mem_used_percent", **AGENT},
    *({"__name__": metric, **labels} for _, metric, labels in REPORTS),
]


async def test_reported_programs_have_their_own_metrics_and_alerts(tmp_path):
    async with serving(tmp_path, SERIES) as (_, seen):
        names = {name for name, _, _ in REPORTS}
    assert {each.name for each in seen.topology.services} == names | {"nomad"}
    assert names <= {each.service for each in seen.metrics}
    for name, _, labels in REPORTS:
        alert = named(labels, seen.topology)
        assert alert.service == name
        assert name == find_service_in_labels(labels) or name not in alert.established_services


async def test_a_resource_that_aws_also_lists_is_one_service(tmp_path):
    account = AccountNames(account="1", region="eu-west-1", resources=(("trips", "trip-store"),))
    in_aws = Topology(services=(Service(name="trip-store", kind="database"),), accounts=(account,))
    async with serving(tmp_path, SERIES) as (_, seen):
        names = {each.name for each in merge_topologies([in_aws, seen.topology]).services}
    assert names & {"trips", "trip-store"} == {"trip-store"}
