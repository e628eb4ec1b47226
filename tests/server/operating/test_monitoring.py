"""A worker's logs, metrics and traces, and the alarms on them."""

import contextlib
import json
import re
import subprocess
from pathlib import Path

import pytest
from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest

from incident_commander.bench.chaos.installation import Installation
from incident_commander.bench.chaos.servers import open_http_receiver
from incident_commander.bench.chaos.workload import ChaosWorkload
from tests.running import REPOSITORY, require_program

ALARMS = REPOSITORY / "incident_commander/server/operating/alarms.yml"
NAMES = re.findall(r"alert: (\w+)", ALARMS.read_text())


@pytest.mark.usefixtures("processes", "forked_workers")
def test_an_incident_is_in_the_logs_metrics_and_traces_of_a_worker(tmp_path: Path) -> None:
    exported: list[bytes] = []
    with open_http_receiver(exported) as port, contextlib.ExitStack() as stack:
        site = Installation(stack, tmp_path, short=True)
        variables = {"IC_LOG_FORMAT": "json", "OTEL_EXPORTER_OTLP_ENDPOINT": f"http://127.0.0.1:{port}", "IC_PROT": "1"}
        group, work = site.start(variables=variables).group, ChaosWorkload(site)
        assert work.alert()
        group.wait_until(lambda: '"communicate"' in group.log_tail(), 300, "the last stage")
        assert site.get("/health/ready").json() == {"ready": True, "leader": True, "reason": ""}
        metrics = site.get("/metrics").text
        group.stop()
    (incident,) = work.accepted.values()
    entries = [json.loads(line) for line in group.log.read_text().splitlines()]
    assert "the nearest is IC_PORT" in entries[0]["event"]
    (logged,) = (each for each in entries if each.get("stage") == "diagnose")
    assert logged["incident_id"] == incident
    batches = (ExportTraceServiceRequest.FromString(each).resource_spans[0].scope_spans[0] for each in exported)
    spans = {span.name: span for batch in batches for span in batch.spans}
    assert spans["diagnose"].parent_span_id == spans["investigation"].span_id
    assert spans["diagnose"].trace_id.hex() == logged["trace_id"]
    assert spans["diagnose"].attributes[0].value.string_value == incident
    assert {"ic_alerts_accepted_total 1.0", "ic_leader 1.0", "ic_ready 1.0"} <= set(metrics.splitlines())
    assert set(re.findall(r"\bic_\w+", ALARMS.read_text())) <= set(re.findall(r"\bic_\w+", metrics))


def test_every_alarm_has_a_runbook() -> None:
    assert re.findall(r"^## (\w+)$", (REPOSITORY / "docs/running/runbook.md").read_text(), re.MULTILINE) == NAMES
    assert re.findall(r"runbook.md#(\w+)", ALARMS.read_text()) == [name.lower() for name in NAMES]


@pytest.mark.usefixtures("external_programs")
def test_no_alarm_fires_for_a_healthy_worker_and_all_for_a_broken_one(tmp_path: Path) -> None:
    counters = ("alerts_refused", "leader_terms", "job_failures", "stage_failures")
    healthy_and_broken = {
        **dict.fromkeys(('up{job="incident-commander"}', "ic_ready", "ic_leader"), ("1+0", "0+0")),
        **dict.fromkeys((f"ic_{name}_total" for name in counters), ("1+0", "0+5")),
        "ic_disk_free_bytes": ("1e10+0", "1e6+0"),
        "ic_notification_age_seconds": ("10+0", "0+60"),
        "ic_dependencies_failing": ("0+0", "1+0"),
    }
    firing = 'count(count by (alertname) (ALERTS{alertstate="firing"})) or vector(0)'
    tests = [
        {
            "interval": "1m",
            "input_series": [{"series": name, "values": f"{v[case]}x30"} for name, v in healthy_and_broken.items()],
            "promql_expr_test": [{"expr": firing, "eval_time": "30m", "exp_samples": [{"labels": "{}", "value": n}]}],
        }
        for case, n in enumerate((0, len(NAMES)))
    ]
    (tmp_path / "test.yml").write_text(json.dumps({"rule_files": [str(ALARMS)], "tests": tests}))
    command = [require_program("promtool", "prometheus"), "test", "rules", tmp_path / "test.yml"]
    done = subprocess.run(command, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
