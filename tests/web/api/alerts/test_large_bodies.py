"""A body within the size limit cannot exhaust the server's memory."""

import gzip
import json
import tracemalloc
from unittest.mock import patch

import pytest
from hypothesis import given
from hypothesis import strategies as st

from incident_commander.bench.performance.large_body import SHAPES, measure_large_body
from incident_commander.bench.performance.served import open_temporary_server as product_served
from incident_commander.web.api.alerts import json_size
from incident_commander.web.api.alerts.json_size import TooManyValues, ValueCounter
from incident_commander.web.api.alerts.lost_alerts import LostAlerts
from incident_commander.web.api.alerts.wrong_paths import ENDPOINTS

from ..served import CHECKOUT, assert_refused, webhook

pytestmark = pytest.mark.usefixtures("long_computation")

ALERTS = "/api/alerts/alertmanager"
EMPTY_ALERTS = '{"alerts":[' + "{}," * 130_000 + "{}]}"
LABELS = json.dumps({f"label_{number}": "x" for number in range(1000)})
TRICKY = st.text('"\\[]{},aé', max_size=6)
DOCUMENTS = st.recursive(
    TRICKY | st.integers(), lambda inner: st.lists(inner, min_size=1) | st.dictionaries(TRICKY, inner, min_size=1)
)


async def test_every_alert_endpoint_refuses_too_many_values_and_reports_the_loss(served):
    with patch.object(LostAlerts, "report") as report:
        for path in ENDPOINTS:
            answer = await served.client.post(path, content=EMPTY_ALERTS)
            assert (answer.status_code, "far too many alerts" in answer.text) == (413, True), path
    assert [call.args[0] for call in report.call_args_list] == list(ENDPOINTS)


@pytest.mark.parametrize(
    ("body", "charset", "problem"),
    [
        pytest.param("[" + "0," * 300_000 + "0]", "utf-8", "far too many", id="a list"),
        pytest.param('{"alerts":[],"x":[' + "0," * 300_000 + "0]}", "utf-8-sig", "far too many", id="another key"),
        pytest.param('{"alerts":[' + f'{{"labels":{LABELS}}},' * 300 + "{}]}", "utf-8", "far too many", id="labels"),
        pytest.param("[" * 600_000, "utf-8", "500000 lists and objects", id="nesting"),
        pytest.param(str([[0] * 190] * 16_000), "utf-8", "3000000 values", id="short lists"),
        pytest.param('{"x":"∀",' + EMPTY_ALERTS[1:], "utf-16", "far too many", id="UTF-16"),
        pytest.param(EMPTY_ALERTS, "cp037", "far too many", id="a named charset"),
    ],
)
async def test_too_many_values_are_refused_in_any_shape_and_encoding(served, body, charset, problem):
    headers = {"Content-Type": f"application/json; charset={charset}"}
    answer = await served.client.post(ALERTS, content=body.encode(charset), headers=headers)
    assert problem in assert_refused(answer, 413, "body")["problem"]


async def test_other_requests_have_the_same_limit_and_compressed_ones_are_not_unpacked(served):
    assert_refused(await served.client.post("/api/session", content=EMPTY_ALERTS), 413, "body")
    packed = gzip.compress(EMPTY_ALERTS.encode(), 0)
    answer = await served.client.post(ALERTS, content=packed, headers={"Content-Encoding": "gzip"})
    assert_refused(answer, 415, "Content-Encoding")


async def test_a_refused_body_is_not_kept_in_memory(served):
    async def chunks():
        yield b'{"alerts":['
        for _ in range(300):
            yield b"0," * 100_000

    tracemalloc.start()
    try:
        assert_refused(await served.client.post(ALERTS, content=chunks()), 413, "body")
        assert tracemalloc.get_traced_memory()[1] < 20_000_000
    finally:
        tracemalloc.stop()


async def test_brackets_and_commas_in_a_text_are_not_values(served):
    body = webhook(CHECKOUT)
    body["alerts"][0]["annotations"] = {"log": '\\"' + EMPTY_ALERTS}
    assert (await served.client.post(ALERTS, json=body)).json()["accepted"] == 1


@given(DOCUMENTS, st.integers(1, 9))
def test_values_are_counted_exactly_wherever_the_body_is_cut(document, step):
    def inside(value):
        entries = value.values() if isinstance(value, dict) else value if isinstance(value, list) else ()
        return sum(1 + inside(entry) for entry in entries)

    def count(most):
        counter, raw = ValueCounter(), json.dumps(document, ensure_ascii=False).encode()
        with patch.object(json_size, "MAX_VALUES", most):
            for at in range(0, len(raw), step):
                counter.add(raw[at : at + step])

    count(inside(document))
    with pytest.raises(TooManyValues):
        count(inside(document) - 1)


@pytest.mark.full
@pytest.mark.usefixtures("processes")
def test_a_real_server_refuses_every_shape_in_little_memory_and_accepts_20_000_alerts():
    with product_served() as product:
        for shape in list(SHAPES)[:-1]:
            cost = measure_large_body(product, shape)
            assert cost.statuses == (413,), (shape, cost)
            assert cost.peak_memory_mb - cost.memory_before_mb < 64, (shape, cost)  # less than the body's size
        assert measure_large_body(product, "valid alerts").statuses == (200,)
