"""An invented site with ordinary software, served to the product by the lab's Prometheus."""

import contextlib
import json
import re
from dataclasses import replace

import numpy as np

from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.incidents.collecting.observe import collect_telemetry
from tests.lab.connected import connected
from tests.lab.prometheus.vectors import Vector
from tests.lab.recording import LogFile, Recording
from tests.lab.toy import toy_system

START, STEP, SAMPLES = 1_767_268_800, 15, 48
END = START + STEP * (SAMPLES - 1)
FAILS_AT = 40
"""The number of the sample at which a series with two values changes from the first to the second."""

SITE = {
    ("node", "edge1:9100"): ['node_uname_info{nodename="edge1"} 1'],
    ("node", "db1:9100"): [
        'node_uname_info{nodename="db1"} 1',
        'node_filesystem_avail_bytes{fstype="ext4"} 10',
        'node_filesystem_size_bytes{fstype="ext4"} 100',
    ],
    ("haproxy", "edge1:8404"): [
        "haproxy_process_build_info{} 1",
        'haproxy_backend_http_responses_total{proxy="be_shop",code="2xx"} 9',
        'haproxy_backend_http_responses_total{proxy="forum",code="2xx"} 3',
        'haproxy_backend_http_responses_total{proxy="forum",code="5xx"} 1',
        'haproxy_backend_http_responses_total{proxy="stats",code="2xx"} 1',
    ],
    ("shop", "app1:8000"): [
        'shop_responses_total{result="ok"} 6',
        'shop_responses_total{result="internal_error"} 2',
        "shop_slow_requests_total{} 1",
        "shop_workers_busy{} 3",
        "shop_workers_max{} 4",
        'db_client_operation_duration_seconds_count{db_system_name="postgresql"} 5',
        'db_client_operation_duration_seconds_sum{db_system_name="postgresql"} 1',
        'http_client_requests_total{server_address="search1",server_port="9200"} 1',
    ],
    ("postgres-exporter", "db1:9187"): ["pg_up{} 1"],
    ("redis_exporter", "db1:9121"): ["redis_up{} 1 0"],
    ("blackbox_tcp", "db1:11211"): ["probe_success{} 1"],
    ("blackbox_http", "https://shop.example.org/health"): ["probe_success{} 1 0", "probe_http_status_code{} 200 502"],
    ("blackbox_http", "https://forum.example.org/"): ["probe_success{} 1"],
    ("blackbox-exporter", "edge1:9115"): ["blackbox_exporter_build_info{} 1"],
}


@contextlib.asynccontextmanager
async def serving(folder, targets=SITE, logs=None, stated=""):
    """Yield the product's sources for some targets, each with lines like `name{labels} value [later value]`."""
    rows, always, numbers = [], np.ones(SAMPLES, dtype=bool), np.arange(SAMPLES)
    for (job, instance), lines in targets.items():
        has_up = any(line.startswith("up{") for line in lines)
        for line in lines if has_up else ("up{} 1", *lines):
            name, written, first, later = re.fullmatch(r"(\w+)\{(.*)\} (\S+) ?(\S*)", line).groups()
            labels = {key: json.loads(value) for key, value in re.findall(r'(\w+)=("[^"]*")', written)}
            values = np.where(numbers < FAILS_AT, float(first), float(later or first))
            values = np.cumsum(values * STEP) if name.endswith(("_total", "_count", "_sum")) else values
            rows.append(({"__name__": name, "job": job, "instance": instance, **labels}, values, always))
    files = {f"/{name}.log": f"2026-01-01T12:11:00Z ERROR {text}\n".encode() for name, text in (logs or {}).items()}
    recording = Recording(
        "site",
        START,
        END,
        STEP,
        Vector.of(rows, SAMPLES),
        logs={path: LogFile(content, [(END, len(content))]) for path, content in files.items()},
    )
    system = replace(toy_system(folder), logs={name: (f"/{name}.log",) for name in logs or {}})
    async with connected(system, recording, END, stated) as found:
        yield found


async def seen_at(folder, alerts=(), **site):
    """Return what an investigation would read."""
    async with serving(folder, **site) as (sources, scene):
        return (await collect_telemetry(sources.live(DenyAll()), scene.now(), scene.now(), alerts))[0]
