"""The items of a summary link to their queries in the sources' own interfaces."""

from dataclasses import replace
from datetime import timedelta

import pytest

from incident_commander.core.source_links import JaegerLink, PrometheusLink
from incident_commander.core.telemetry import LogRecord, Window
from incident_commander.incidents.summaries.content.links import (
    build_log_lines_link,
    build_operation_link,
    build_series_link,
    get_change_link,
)
from incident_commander.platforms.aws.telemetry.console import build_log_group_link, build_statistics_link
from incident_commander.platforms.aws.telemetry.metrics.listing import WantedStatistic
from incident_commander.platforms.aws.telemetry.metrics.metric_identity import MetricIdentity
from incident_commander.platforms.aws.telemetry.metrics.statistics import infer_metric_definition

from ..fixes.agents.shop import CALM, NOW, SEARCH, deploy

SEEN = CALM.case().observations
HOUR = Window(start=NOW - timedelta(hours=1), end=NOW)
CONSOLE = "https://eu-west-1.console.aws.amazon.com/cloudwatch/home?region=eu-west-1"


def test_a_prometheus_link_escapes_its_query_and_is_left_out_if_it_has_personal_data():
    def url(query):
        return build_series_link(replace(SEEN.metrics[0], link=PrometheusLink("http://prometheus:9090", query)))

    assert url('a{b="c&d #e+"}') == (
        "http://prometheus:9090/graph?g0.expr=a%7Bb%3D%22c%26d%20%23e%2B%22%7D&g0.tab=0&g0.range_input=60m"
        "&g0.end_input=2026-11-23%2009:59:45"
    )
    assert url('logins{user="ana@example.com"}') == ""


def test_cloudwatch_links_lead_to_the_statistic_and_to_the_lines_of_a_pattern():
    dimensions = [{"Name": "QueueName", "Value": "mail's (é€)"}]
    metric = MetricIdentity.model_validate(
        {"Namespace": "AWS/SQS", "MetricName": "SentMessageSize", "Dimensions": dimensions}
    )
    wanted = WantedStatistic(metric, infer_metric_definition(metric.metric_name), "mail", -1)
    link = build_statistics_link("AWS cloudwatch (123456789012, eu-west-1)", [wanted])
    assert build_series_link(replace(SEEN.metrics[0], link=link)) == (
        f"{CONSOLE}#metricsV2:graph=~(metrics~(~(~'AWS*2fSQS~'SentMessageSize~'QueueName"
        f"~'mail*27s*20*28*e9**20ac*29~(stat~'{wanted.reading.stat})))~view~'timeSeries~region~'eu-west-1"
        "~start~'2026-11-23T09*3a00*3a00.000Z~end~'2026-11-23T09*3a59*3a45.000Z)"
    )
    group = build_log_group_link("AWS logs (123456789012, eu-west-1)", "/aws/lambda/mail")
    line = LogRecord(NOW, SEARCH, "ERROR", 'job 7: "queue is full"', link=group)
    assert build_log_lines_link(line, 'job <*>: "queue is full"', HOUR) == (
        f"{CONSOLE}#logsV2:logs-insights$3FqueryDetail$3D~(end~'2026-11-23T10*3a00*3a00.000Z"
        "~start~'2026-11-23T09*3a00*3a00.000Z~timeType~'ABSOLUTE~editorString~'fields*20*40timestamp*2c*20*40logStream"
        "*2c*20*40message*0a*7c*20filter*20*40message*20like*20*22queue*20is*20full*22*0a*7c*20sort*20*40timestamp"
        "*20desc~source~(~'*2faws*2flambda*2fmail))"
    )


@pytest.mark.parametrize("source", ["loopback logs (123456789012, eu-west-1)", "AWS logs (123456789012, cn-north-1)"])
def test_there_is_no_link_to_a_mock_or_to_another_console(source):
    assert build_log_group_link(source, "mail") is None


def test_a_jaeger_link_searches_for_the_operation():
    span = replace(SEEN.traces[0], name="GET /a?b", link=JaegerLink("http://jaeger:16686", "web"))
    assert build_operation_link(span, HOUR) == (
        "http://jaeger:16686/search?service=web&operation=GET%20%2Fa%3Fb&lookback=custom"
        "&start=1795424400000000&end=1795428000000000"
    )


@pytest.mark.parametrize(
    ("link", "is_shown"),
    [
        ("https://github.com/shop/web/actions/runs/7", True),
        ("javascript:alert(1)", False),
        ("https://ana:pw@ci.example/7", False),
        ("https://ci.example/7?token=abcdef0123456789abcdef", False),
        ("https://[broken", False),
    ],
)
def test_a_deployment_links_only_to_a_web_address_without_credentials(link, is_shown):
    change = deploy(SEARCH, NOW, "Release 2.0").updated({"detail": f"environment=prod\nlink={link}"})
    assert get_change_link(change) == (link if is_shown else "")
