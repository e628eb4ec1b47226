"""A file of Datadog metrics is checked when it is loaded, and mistakes are named."""

from pathlib import Path

import pytest

from incident_commander.telemetry.datadog.readings import DatadogReadingsError, choose_metric_definitions, load_readings


def test_only_what_exists_is_read() -> None:
    names = ["system.cpu.idle", "trace.web.request.hits", "trace.web.request.errors", "aws.lambda.errors"]
    choice = choose_metric_definitions(load_readings(), names)
    assert {reading.metric for reading in choice.readings} == {
        "request_rate", "error_ratio", "latency_p50_ms", "latency_p99_ms", "latency_mean_ms", "node_cpu_utilization",
    }  # fmt: skip


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("[[readings", "is not TOML"),
        ('[[readings]]\nmetric = "x"\nunit = "count"\nby = "median"\nname = "a"', "readings.0.by"),
        ('[[readings]]\nmetric = "x"\nunit = "count"\nby = "sum"\nname = "a{*}"', "readings.0.name"),
        ('[[readings]]\nmetric = "x"\nunit = "count"\nby = "sum"\nname = "a"\ntags = ["a}"]', "readings.0.tags"),
        (
            '[[readings]]\nmetric = "x"\nunit = "count"\nby = "sum"\nname = "a"\nfree = true',
            "free requires the unit percent",
        ),
        ('[[readings]]\nmetric = "queue_depth"\nunit = "ms"\nby = "sum"\nname = "a"', "give it one unit"),
    ],
)
def test_a_mistake_is_named_with_its_file(tmp_path: Path, text: str, said: str) -> None:
    (tmp_path / "own.toml").write_text(text)
    with pytest.raises(DatadogReadingsError) as caught:
        load_readings(tmp_path / "own.toml")
    assert said in str(caught.value)
    assert "own.toml" in str(caught.value)
