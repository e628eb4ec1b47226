"""Discovery stays within its stated limits on a real Prometheus with a million active series."""

import pytest

from incident_commander.telemetry import json_api
from incident_commander.telemetry.http_answers import send_http_query
from incident_commander.telemetry.prometheus import PrometheusAt, PrometheusSource
from incident_commander.telemetry.prometheus.services import inventory, survey

from .fleet import fleet, own_metric, scraped

pytestmark = pytest.mark.full

JOBS = fleet(applications=200, replicas=9)
API_REQUESTS = 'prometheus_http_request_duration_seconds_count{handler="/api/'


@pytest.fixture
def server(tmp_path):
    with scraped(tmp_path / "prometheus", JOBS) as running:
        assert own_metric(running, "prometheus_tsdb_head_series ") >= 1_000_000
        yield running


async def test_a_million_series_are_discovered_within_the_stated_limits(server, monkeypatch):
    sizes = []

    async def counted(*arguments):
        answer = await send_http_query(*arguments)
        sizes.append(answer.body.count(b'{"metric":'))
        return answer

    monkeypatch.setattr(json_api, "send_http_query", counted)
    # This checks the limits on queries and series. How long the answers take depends on the machine's load.
    monkeypatch.setattr(inventory, "WAIT_SECONDS", 600.0)
    monkeypatch.setattr(inventory, "SURVEY_SECONDS", 600.0)
    before = own_metric(server, API_REQUESTS)
    source = PrometheusSource(PrometheusAt(server.url), seconds=600.0)
    try:
        found = await source.service_names()
    finally:
        await source.close()

    assert found.gaps == ()
    assert own_metric(server, API_REQUESTS) - before == len(sizes) <= survey.MAX_QUERIES
    # The server is too young to have samples at the earlier of the two moments that a query covers.
    assert sum(map(len, JOBS.values())) <= max(sizes) <= survey.MAX_SERIES
    assert {each.name for each in found.services} == {*(f"app{n}" for n in range(200)), "haproxy", "db1", "cache1"}
    assert len(found.machines) == len(JOBS["node"])
    assert {("haproxy", "app150"), ("app150", "app75"), ("app150", "db1")} <= set(found.calls)
