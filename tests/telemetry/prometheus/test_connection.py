"""A setting that is written a little differently is understood, or refused by its name."""

import pytest

from incident_commander.telemetry.prometheus.connection import parse_label_matchers, parse_prometheus_url
from incident_commander.telemetry.source import SourceMisconfigured


@pytest.mark.parametrize(
    "match",
    [
        'zone="west",team=~"a|b"',
        '{zone="west", team=~"a|b",}',
        """'{ zone = "west" team =~ "a|b" }'""",
        "zone=west,team=~a|b",
        '"zone==west AND team=~a|b"',
        "zone=\u201cwest\u201d, team=~\u201ca|b\u201d\r\n",
    ],
)
def test_matchers_are_understood_with_or_without_braces_and_quotes(match: str) -> None:
    assert parse_label_matchers(match) == ['zone="west"', 'team=~"a|b"']


@pytest.mark.parametrize("matcher", ['a="x, y}"', "a='b'", 'a=""', 'a!~"[0-9]{2}\\\\.b"', 'a="\\""', '"k8s.zone"="b"'])
def test_a_valid_matcher_is_kept_as_it_is(matcher: str) -> None:
    assert parse_label_matchers(matcher) == [matcher]


@pytest.mark.parametrize(
    "match",
    [
        "west",
        "zone: west",
        'up{zone="west"}',
        'zone="west',
        'zone=~"(a"',
        'zone=~"*a"',
        'a="b" or a="c"',
        "zone=",
        'zone=\\"a\\"',
    ],
)
def test_anything_else_is_refused_by_the_name_of_the_setting(match: str) -> None:
    with pytest.raises(SourceMisconfigured, match="IC_PROMETHEUS_MATCH"):
        parse_label_matchers(match)


@pytest.mark.parametrize(
    ("url", "address"),
    [
        ("http://metrics:9090/api/v1/", "http://metrics:9090"),
        ("http://metrics/prometheus/api/v1/query?query=up", "http://metrics/prometheus"),
        ("http://metrics:9090/graph?g0.expr=up", "http://metrics:9090"),
        ("http://metrics:9090/query?g0.expr=up", "http://metrics:9090"),
        ("http://metrics:8481/select/0/vmui/#/?g0.expr=up", "http://metrics:8481/select/0/prometheus"),
        (' "http://metrics:9090" ', "http://metrics:9090"),
        ("http://metrics/query", "http://metrics/query"),
        ("http://graph", "http://graph"),
        ("https://kube/api/v1/namespaces/a/services/b/proxy", "https://kube/api/v1/namespaces/a/services/b/proxy"),
    ],
)
def test_the_address_of_a_page_or_an_endpoint_gives_that_of_the_server(url: str, address: str) -> None:
    assert parse_prometheus_url(url) == address
