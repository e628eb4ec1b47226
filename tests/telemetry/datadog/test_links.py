"""Series and log lines link to Datadog's web app."""

from urllib.parse import parse_qs, urlsplit

import pytest

from incident_commander.telemetry.datadog import DatadogAt, DatadogSource
from incident_commander.telemetry.datadog.client import DatadogClient

from .organisation import Reported, event
from .test_metrics import window


@pytest.mark.parametrize(
    ("api", "app"),
    [
        ("https://api.datadoghq.eu", "https://app.datadoghq.eu"),
        ("https://api.us5.datadoghq.com", "https://us5.datadoghq.com"),
        ("https://proxy.example", ""),
    ],
)
async def test_the_web_app_follows_from_the_site(api, app):
    client = DatadogClient(api, {}, 10, None)
    assert client.app_url == app
    await client.close()


async def test_links_select_the_environment_and_the_service(organisation, source):
    source._client.app_url = "https://app.datadoghq.eu"
    organisation.metrics = {"sum:trace.flask.request.hits": [Reported(("service:cart",), 5.0)]}
    organisation.events = [event("the cart is broken")]
    read = window()
    series = next(each for each in await source.metrics(read) if each.metric == "request_rate")
    (line,) = await source.logs(read)
    graph, search = urlsplit(series.link.url(read.start, read.end)), urlsplit(line.link.url(read.start, read.end, "is"))
    assert (graph.path, search.path) == ("/metric/explorer", "/logs")
    assert parse_qs(graph.query)["exp_metric"] == ["trace.flask.request.hits"]
    assert parse_qs(graph.query)["exp_scope"] == ["env:prod,service:cart"]
    assert parse_qs(search.query)["query"] == ['env:"prod" service:"checkout" "is"']


async def test_the_link_of_a_stage_does_not_mix_the_two_syntaxes_of_a_scope(organisation, server):
    source = DatadogSource(DatadogAt("key", "app", url=server.url))
    source._client.app_url = "https://app.datadoghq.eu"
    organisation.metrics = {"sum:trace.flask.request.hits": [Reported(("service:cart",), 5.0)]}
    series, *_ = await source.select_environment("development").metrics(window())
    await source.close()
    assert series.link.scope == "env IN (development,develop,dev) AND service:cart"
