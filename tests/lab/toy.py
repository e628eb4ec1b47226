"""A tiny invented system with one recording, for testing the lab's own code."""

from datetime import UTC, datetime
from pathlib import Path

import numpy as np

from .description import Fault, System
from .prometheus.vectors import Vector
from .recording import Json, LogFile, Recording

START, STEP, SAMPLES = 1_767_268_800, 15, 64
ON = START + 630
ALERTED, OFF, RESOLVED = ON + 70, ON + 150, ON + 200
LOG = "/var/log/web/error.log"
_DOWN = {"alertname": "TargetDown", "job": "stock", "instance": "stock-1:8080", "severity": "critical"}


def toy_system(folder: Path) -> System:
    """Return the system. Its faults cannot be played."""
    return System(
        folder=folder,
        machines={},
        programs=(),
        logs={"web": ("/var/log/web/*.log",)},
        components={"web": ("frontend",), "stock": ("stock-1",), "db": ("postgres",)},
        calls={"web": ("stock",), "stock": ("db",)},
        faults={
            "crash": Fault("stock ends.", ("stock",), (("outage", "down"),), "", "", cures=("restart",)),
            "lock": Fault("A table is locked.", ("db",), (("lock",), ("table", "row")), "", "", harmful=("scale_out",)),
            "noise": Fault("A threshold is too low.", (), (), "", ""),
        },
    )


def toy_recording() -> Recording:
    """Return a recording in which `stock` is down from ON to OFF, and the requests of `web` fail meanwhile."""
    times = START + STEP * np.arange(SAMPLES)
    down, always = (times > ON) & (times <= OFF), np.ones(SAMPLES, dtype=bool)
    demand = np.random.default_rng(1).integers(140, 160, SAMPLES)
    web, stock = {"job": "web", "instance": "web-1:8080"}, {"job": "stock", "instance": "stock-1:8080"}
    requests, calls = {"__name__": "http_requests_total"}, {"__name__": "traces_service_graph_request_total"}
    rows = [
        ({"__name__": "ALERTS", "alertstate": "firing", **_DOWN}, always, down & (times >= ALERTED - 10)),
        ({"__name__": "up", **web}, always, always),
        ({"__name__": "up", **stock}, ~down, always),
        (requests | web | {"code": "200"}, np.cumsum(demand * ~down), always),
        (requests | web | {"code": "502"}, np.cumsum(demand * down), always),
        (requests | stock | {"code": "200"}, np.cumsum(demand * ~down), ~down),
        (calls | {"client": "web", "server": "stock"}, np.cumsum(demand), always),
    ]
    lines = [f"{_text(at)} ERROR connection refused by stock\n".encode() for at in range(ON + 1, OFF, 5)]
    sizes = [(ON + 1 + 5 * number, len(lines[0]) * (number + 1)) for number in range(len(lines))]
    rule = {"type": "alerting", "name": "TargetDown", "query": "up == 0", "labels": {"severity": "critical"}}
    return Recording(
        name="crash",
        start=START,
        end=int(times[-1]),
        step=STEP,
        series=Vector.of(rows, SAMPLES),
        faults=[{"name": "crash", "on": ON, "off": OFF}],
        requests=[_webhook(ALERTED, "firing"), _webhook(RESOLVED, "resolved")],
        logs={LOG: LogFile(b"".join(lines), sizes)},
        metadata={"http_requests_total": [{"type": "counter", "help": "Requests.", "unit": ""}]},
        targets=[{"labels": each, "scrapeUrl": f"http://{each['instance']}/metrics"} for each in (web, stock)],
        rules=[{"name": "toy", "rules": [rule]}],
        target_errors=[{"at": ON + 5, "scrapeUrl": "http://stock-1:8080/metrics", "error": "connection refused"}],
    )


def _webhook(at: int, status: str) -> Json:
    ends = _text(at) if status == "resolved" else "0001-01-01T00:00:00Z"
    alert = {"status": status, "labels": _DOWN, "startsAt": _text(ALERTED - 10), "endsAt": ends}
    return {"at": at, "path": "/api/alerts/alertmanager", "body": {"version": "4", "alerts": [alert]}}


def _text(seconds: int) -> str:
    return datetime.fromtimestamp(seconds, UTC).isoformat()
