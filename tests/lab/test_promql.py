"""The replay's Prometheus gives the same answers as a real one that holds the same samples."""

import dataclasses
import json
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import httpx
import numpy as np
import pytest

from ..loopback.monitoring import prometheus
from . import archive, systems
from .prometheus.api import Parameters, RecordedPrometheus
from .prometheus.vectors import NAME, Unsupported, Vector, number_text
from .recording import Recording
from .replay import replay
from .scoring import SEEN_BEFORE
from .toy import ALERTED, OFF, ON, SAMPLES, START, STEP, toy_recording

OVER_TIME = ("avg", "min", "max", "sum", "count", "last", "stddev", "stdvar", "present", "absent")
QUERIES = (
    *(f"{name}(hits_total[1m])" for name in ("rate", "increase", "irate", "resets", "changes")),
    *(f"{name}(level[100s])" for name in ("delta", "idelta", "deriv", "changes")),
    *(f"{name}_over_time(level[2m] offset 20s)" for name in OVER_TIME),
    *(f"{name} by (job) (level)" for name in ("sum", "avg", "min", "max", "count", "group", "stddev", "stdvar")),
    *(f"{name}(level / 3)" for name in ("abs", "ceil", "floor", "round", "sqrt", "ln", "exp", "sgn", "timestamp")),
    *(f"level {operator} 3" for operator in ("+", "-", "*", "/", "%", "^", ">", "<=", "== bool", "!=")),
    *(f"level > 2 {operator} on (job) hits_total{{code='500'}} > 90" for operator in ("and", "or", "unless")),
    *(f"histogram_quantile({share}, rate(seconds_bucket[1m]))" for share in (0, 0.5, 0.99, 2)),
    *(f"{name}()" for name in ("time", "minute", "hour", "day_of_week", "day_of_month", "month", "year")),
    '{__name__=~"hits.*|level", job!="b", code!~"5.."}',
    "level{job=~`\\w`, missing=''}",
    "rate(hits_total[20s])",
    "predict_linear(level[3m], 600)",
    "quantile_over_time(0.9, level[3m])",
    "max_over_time(rate(hits_total[1m])[3m:20s] offset 1m)",
    "scalar(quantile(0.9, (max_over_time(timestamp(level)[2m:5s]) - min_over_time(timestamp(level)[2m:5s]))))",
    f"level @ {START + 300}",
    "sum without (code) (hits_total)",
    "topk(2, hits_total)",
    "bottomk by (job) (1, hits_total)",
    "count_values('value', level)",
    "quantile(0.3, hits_total)",
    "-level",
    "3 < level",
    "1 > bool 2",
    "round(level, 5)",
    "clamp(level, 1, 4) + clamp_min(level, 2) + clamp_max(level, 2)",
    "absent(level{job='b', pod=~'.+'}) or vector(7)",
    "scalar(level)",
    "hits_total / ignoring (code) group_left sum by (job) (hits_total)",
    "info * on (job) group_right (version) hits_total",
    "level > on (job) group_left info",
    "hits_total{code='200'} > ignoring (code) hits_total{code='500'}",
    "hits_total{code='200'} - on (job) info",
    "label_replace(hits_total, 'class', '${1}xx$2$name$1x', 'code', '(.)(?P<name>.).')",
    "label_replace(level{job='b'}, 'pod', '', '', '')",
    "label_join(level, 'both', '/', 'job', 'pod')",
    "histogram_quantile(0.5, seconds_bucket{le!='+Inf'})",
)
REFUSED = (
    'rate({__name__=~"level|twin"}[1m])',
    '{__name__=~"level|twin"} * 2',
    "label_replace(hits_total, 'code', '', '', '')",
    "hits_total * on (job) info",
    "info * on (job) hits_total",
    "sum(level",
)


def _recording() -> Recording:
    """Return counters that reset, gauges with NaN, and series that begin late."""
    random, always, late = np.random.default_rng(7), np.ones(SAMPLES, dtype=bool), np.arange(SAMPLES) >= 20

    def counter() -> np.ndarray:
        counts = np.cumsum(random.random(SAMPLES) * 9)
        return counts - np.where(np.arange(SAMPLES) >= 40, counts[39], 0)

    def gauge() -> np.ndarray:
        return random.integers(-2, 8, SAMPLES).astype(float)

    buckets = np.cumsum([np.cumsum(random.integers(0, 5, SAMPLES)) for _ in range(4)], axis=0)
    rows = [
        *(({NAME: "hits_total", "job": j, "code": c}, counter(), always) for j in "ab" for c in ("200", "500")),
        ({NAME: "hits_total", "job": "a", "code": "404"}, counter(), late),
        ({NAME: "level", "job": "a", "pod": "1"}, gauge(), always),
        ({NAME: "level", "job": "a", "pod": "2"}, np.where(np.arange(SAMPLES) == 30, np.nan, gauge()), late),
        ({NAME: "level", "job": "b", "pod": "3"}, gauge(), late),
        ({NAME: "twin", "job": "a", "pod": "1"}, gauge(), always),
        *(({NAME: "info", "job": job, "version": f"{job}1"}, always, always) for job in "ab"),
        *(({NAME: "seconds_bucket", "le": le}, buckets[n], always) for n, le in enumerate(("0.1", "1", "5", "+Inf"))),
    ]
    return Recording("test", START, START + STEP * (SAMPLES - 1), STEP, Vector.of(rows, SAMPLES))


class Pair:
    """A real Prometheus and the stand-in, with the same samples."""

    def __init__(self, ours: RecordedPrometheus, client: httpx.Client) -> None:
        self._ours, self._client = ours, client

    def compare(self, path: str, asked: Parameters) -> dict:
        """Assert that both answer alike, and return the real response."""
        request = self._client.build_request("GET", f"/api/v1/{path}", params=asked)
        real, ours = self._client.send(request), self._ours.respond(request)
        assert ours.status_code == real.status_code, (asked, real.text[:300], ours.text[:300])
        if real.is_success and path.startswith("query"):
            expected = pytest.approx(_samples(real.json()["data"]), rel=1e-7, abs=1e-7, nan_ok=True)
            assert _samples(ours.json()["data"]) == expected, asked
        elif real.is_success:
            assert sorted(ours.json()["data"], key=_key) == sorted(real.json()["data"], key=_key), asked
        return real.json()


def _key(labels: object) -> str:
    return json.dumps(labels, sort_keys=True)


def _samples(data: dict) -> dict[tuple[str, str, float], float]:
    found = [{"metric": {}, "value": data["result"]}] if data["resultType"] == "scalar" else data["result"]
    return {
        (data["resultType"], _key(series["metric"]), float(at)): float(value)
        for series in found
        for at, value in series.get("values") or [series["value"]]
    }


@contextmanager
def _paired(recording: Recording, folder: Path) -> Iterator[Pair]:
    ours, series, lines = RecordedPrometheus(recording), recording.series, []
    ours.storage.now = recording.end
    for labels, values, present in zip(series.labels, series.values, series.present, strict=True):
        written = ",".join(f"{name}={json.dumps(v, ensure_ascii=False)}" for name, v in labels.items() if name != NAME)
        for at, value in zip(ours.storage.times[present], values[present], strict=True):
            # promtool cuts off fractions of a millisecond.
            lines.append(f"{labels[NAME]}{{{written}}} {number_text(value)} {(at + 0.5) / 1000}")
    history = "\n".join((*lines, "# EOF\n"))
    with (
        prometheus(folder / "real", history=history) as server,
        httpx.Client(base_url=server.url, timeout=60) as client,
    ):
        yield Pair(ours, client)


@pytest.fixture(scope="module")
def pair(external_programs: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Pair]:
    with _paired(_recording(), tmp_path_factory.mktemp("promql")) as paired:
        yield paired


def _range(query: str, shift: float = 0, step: int = 30) -> Parameters:
    return {"query": [query], "start": [str(START - 60 + shift)], "end": [str(START + 1400)], "step": [str(step)]}


@pytest.mark.loopback
def test_queries_have_the_values_that_prometheus_computes(pair: Pair) -> None:
    for query in QUERIES:
        assert pair.compare("query_range", _range(query)).get("data", {}).get("result"), query
        pair.compare("query_range", _range(query, 6.5, 53))
        pair.compare("query", {"query": [query], "time": [str(START + 610)]})
    assert pair.compare("query", {"query": ["level[1m]"], "time": [str(START + 610)]})["data"]["result"]


@pytest.mark.loopback
def test_queries_that_prometheus_refuses_are_refused(pair: Pair) -> None:
    for query in REFUSED:
        assert pair.compare("query_range", _range(query))["status"] == "error", query


@pytest.mark.loopback
def test_series_and_labels_are_listed_as_prometheus_lists_them(pair: Pair) -> None:
    window = {"start": [str(START)], "end": [str(START + 900)]}
    for path in ("series", "labels", "label/job/values", "label/__name__/values"):
        assert pair.compare(path, window | {"match[]": ["level", '{job="b"}']})["data"]
    assert pair.compare("series", {"match[]": ["level"], "start": [str(START)], "end": [str(START + 60)]})["data"]


@pytest.mark.full
@pytest.mark.usefixtures("external_programs")
@pytest.mark.loopback
@pytest.mark.parametrize("name", SEEN_BEFORE)
async def test_the_queries_of_a_real_replay_and_its_rules_are_answered_as_prometheus_does(
    name: str, tmp_path: Path
) -> None:
    system = systems.named(name)
    recording = archive.load(system, next(each for each in archive.scenarios(system) if each in system.faults))
    # promtool cannot write the markers that end a series, so only the series that last to the end are compared.
    lasting = np.flatnonzero((np.diff(recording.series.present.astype(int)) >= 0).all(axis=1))
    asked = {_key(each): each for each in (await replay(system, recording)).requests if each[0].startswith("query")}
    span = {"start": [str(recording.start)], "end": [str(recording.end)], "step": ["15"]}
    rules = [("query_range", span | {"query": [r["query"]]}) for group in recording.rules for r in group["rules"]]
    assert asked
    with _paired(dataclasses.replace(recording, series=recording.series.rows(lasting)), tmp_path) as paired:
        for path, parameters in (*asked.values(), *rules):
            paired.compare(path, {"time": [str(recording.end)], **parameters})


def _data(server: RecordedPrometheus, path: str, **asked: object) -> dict:
    return server.respond(httpx.Request("GET", f"http://prometheus/api/v1/{path}", params=asked)).json()["data"]


def test_nothing_after_the_current_moment_is_shown() -> None:
    server = RecordedPrometheus(toy_recording())
    server.storage.now = ON - 1
    assert _data(server, "query_range", query="up == 0", start=START, end=OFF, step=15)["result"] == []
    assert _data(server, "query", query="min(min_over_time(up[1h]))", time=OFF)["result"][0]["value"][1] == "1"
    assert "ALERTS" not in _data(server, "label/__name__/values")
    assert _data(server, "alerts")["alerts"] == []
    assert {target["health"] for target in _data(server, "targets")["activeTargets"]} == {"up"}
    assert _data(server, "rules")["groups"][0]["rules"][0]["state"] == "inactive"
    assert _data(server, "status/tsdb")["headStats"]["numSeries"] == 6
    assert len(server.requests) == 7


def test_targets_rules_and_stale_series_have_their_state_of_the_moment() -> None:
    server = RecordedPrometheus(toy_recording())
    server.storage.now = ALERTED
    stock = _data(server, "targets")["activeTargets"][1]
    assert (stock["health"], stock["lastError"]) == ("down", "connection refused")
    rule = _data(server, "rules", type="alert")["groups"][0]["rules"][0]
    assert (rule["state"], rule["alerts"][0]["labels"]["job"]) == ("firing", "stock")
    assert _data(server, "query", query='http_requests_total{job="stock"}')["result"] == []
    assert len(_data(server, "series", **{"match[]": "up"}, limit=1)) == 1
    assert _data(server, "metadata", metric="http_requests_total")["http_requests_total"][0]["type"] == "counter"


@pytest.mark.parametrize("query", ["sin(up)", "up @ start()", 'up{job=~"[[:alpha:]]+"}'])
def test_a_construct_that_is_not_implemented_is_not_mistaken_for_an_error_of_prometheus(query: str) -> None:
    with pytest.raises(Unsupported):
        _data(RecordedPrometheus(toy_recording()), "query", query=query)
