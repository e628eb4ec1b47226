"""PromQL is valid for metrics and labels with any name."""

import promql_parser as promql
import pytest

from incident_commander.telemetry.prometheus.expressions import get_selector_metric, list_selectors
from incident_commander.telemetry.prometheus.selectors import (
    format_label_list,
    format_matcher,
    format_one_of_matcher,
    format_selector,
    list_name_spellings,
    unquote_label_names,
)


@pytest.mark.parametrize("name", ["up", "http.server.duration", "größe", 'a"} or b{'])
def test_any_name_stays_a_name(name: str) -> None:
    query = (
        f"sum by ({format_label_list([name, 'job'])}) ({format_selector(name, format_matcher(name, '=', name), '')})"
    )
    (read,) = list_selectors(promql.parse(query))
    assert get_selector_metric(read) == name
    assert (name, name) in [(each.name, each.value) for each in read.matchers.matchers]


def test_classic_names_are_written_as_prometheus_2_needs_them() -> None:
    assert format_selector("up", "$match", format_one_of_matcher("job", ["a.b", "c"])) == r'up{$match,job=~"a\\.b|c"}'
    assert list_name_spellings(["server_port", "job"], {"server.port", "other.label"}) == [
        "server_port",
        "server.port",
        "job",
    ]


def test_only_label_names_lose_their_quotes() -> None:
    query = 'label_join(sum by ("a.b",c) (x{"k8s/app"=~"by (\\"d.e\\")",f="g.h"}),"i.j",",","a.b")'
    expected = 'label_join(sum by (a.b,c) (x{k8s\\/app=~"by (\\"d.e\\")",f="g.h"}),"i.j",",","a.b")'
    assert unquote_label_names(query) == expected
