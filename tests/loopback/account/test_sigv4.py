"""Signed PromQL: a real Prometheus behind a server that checks signatures as AWS specifies them."""

import hmac
import json
import re
from contextlib import closing
from hashlib import sha256
from urllib.parse import parse_qs, quote, unquote

import httpx
import pytest
from botocore.session import get_session
from pydantic import BaseModel

from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.utilities.breaker import Breaker
from incident_commander.telemetry.json_api import ApiError
from incident_commander.telemetry.prometheus import PrometheusAt, PrometheusSource, load_queries
from incident_commander.telemetry.prometheus.client import PrometheusClient
from incident_commander.telemetry.prometheus.cloudwatch import add_service_name_fallback
from incident_commander.telemetry.prometheus.readings import PrometheusMetricDefinition
from incident_commander.telemetry.prometheus.sigv4 import Signing, SigV4
from incident_commander.telemetry.source import SourceMisconfigured
from tests import http_client
from tests.http_server import QuietHandler, http_server
from tests.telemetry.prometheus.past import remembering

from .test_fixtures import doctor

pytestmark = pytest.mark.loopback
WORKSPACE = "/workspaces/ws-1"
FURTHER = {"series": "aps:GetSeries", "metadata": "aps:GetMetricMetadata", "rules": "aps:ListRules"}
DENIED = set()


def is_signed(request, body, service):
    path, _, query = request.path.partition("?")
    names, signature = re.search(r"SignedHeaders=(\S+), Signature=(\w+)", request.headers["Authorization"]).groups()
    pairs = sorted([quote(unquote(part), safe="") for part in pair.split("=")] for pair in query.split("&"))
    headers = "".join(f"{name}:{request.headers[name]}\n" for name in names.split(";"))
    canonical = (request.command, path, "&".join(map("=".join, pairs)), headers, names, sha256(body).hexdigest())
    at, key = request.headers["X-Amz-Date"], b"AWS4test"
    scope = (at[:8], "eu-west-1", service, "aws4_request")
    text = ("AWS4-HMAC-SHA256", at, "/".join(scope), sha256("\n".join(canonical).encode()).hexdigest())
    for part in (*scope, "\n".join(text)):
        key = hmac.digest(key, part.encode(), "sha256")
    return key.hex() == signature and request.headers["X-Amz-Security-Token"] == "session-token"


def write(past):
    past.counter("http_requests_total", "a b", 5, service="cart", code="200")
    for name in ("error_ratio", "latency_p99_ms"):
        past.gauge(name, "a b", 0.5, service="shop")
    for job in ("cart", "redis"):
        past.gauge("process_resident_memory_bytes", "a b", 1e6, job=job, instance="a")
    past.gauge("redis_exporter_build_info", "a b", 1, job="redis", instance="a")


@pytest.fixture(scope="module")
def servers(tmp_path_factory):
    class Aws(QuietHandler):
        def do_GET(self):
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            service, form = "aps" if self.path.startswith(WORKSPACE) else "monitoring", parse_qs(body.decode())
            if not is_signed(self, body, service):
                answer = httpx.Response(403, json={"message": f"The signature does not match.\n\n{self.headers}"})
            elif self.path.partition("?")[0].rpartition("/")[2] in DENIED:
                answer = httpx.Response(403, json={"message": "The user is not authorized to perform this action."})
            elif service == "monitoring" and ("timeout" in form or "__name__=~" in str(form)):
                answer = httpx.Response(400, json={"errorType": "bad_data", "error": "not supported"})
            else:
                answer = real.request(self.command, self.path.removeprefix(WORKSPACE), data=form)
            self.send_response_only(answer.status_code)
            self.end_headers()
            self.wfile.write(answer.content)

        do_POST = do_GET

    with (
        remembering(tmp_path_factory.mktemp("signed"), write) as (past, url),
        httpx.Client(base_url=url, timeout=60) as real,
        http_server(Aws) as aws,
    ):
        yield past.window, url, aws


async def read(window, url, sigv4=""):
    source = PrometheusSource(PrometheusAt(url, match='world="a b"', sigv4=sigv4), seconds=60)
    try:
        found = await source.metrics(window)
    finally:
        await source.close()
    assert getattr(found, "gaps", ()) == ()
    return {(each.service, each.metric): each.values[-1] for each in found}


@pytest.mark.parametrize(("service", "path"), [("aps", WORKSPACE), ("monitoring", "")])
async def test_signed_queries_read_the_same_as_plain_ones(front, servers, monkeypatch, service, path):
    monkeypatch.setenv("AWS_SESSION_TOKEN", "session-token")
    window, plain, signed = servers
    found = await read(window, signed + path, f"{service}:eu-west-1")
    assert found == await read(window, plain)
    assert (found["cart", "request_rate"], found["shop", "error_ratio"]) == pytest.approx((5, 0.5))


@pytest.mark.parametrize(("key", "said"), [("wrong", "does not match.*aps:QueryMetrics"), ("", "set credentials")])
async def test_bad_credentials_are_a_gap_without_the_session_token(front, servers, monkeypatch, key, said):
    monkeypatch.setenv("AWS_SESSION_TOKEN", "session-token")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", key)
    with pytest.raises(SourceUnavailable) as raised:
        await read(servers[0], servers[2] + WORKSPACE, "aps:eu-west-1")
    assert re.search(said, str(raised.value.gap))
    assert "session-token" not in str(raised.value.gap)


@pytest.mark.parametrize(("endpoint", "action"), FURTHER.items())
async def test_a_role_without_a_further_action_is_told_which_one_and_can_still_query(
    front, servers, monkeypatch, endpoint, action
):
    monkeypatch.setenv("AWS_SESSION_TOKEN", "session-token")
    monkeypatch.setitem(globals(), "DENIED", {endpoint})
    url = servers[2] + WORKSPACE
    auth = SigV4(Signing.of(url, "aps:eu-west-1"))
    with closing(auth):
        async with httpx.AsyncClient(auth=auth, timeout=http_client.HUNG_AFTER_SECONDS) as http:
            client = PrometheusClient(url, http, 60, Breaker(), cloudwatch=False, is_saved=False)
            for _ in range(10):
                with pytest.raises(ApiError) as raised:
                    await client.document(endpoint, BaseModel)
                assert raised.value.remedy.endswith(f"allowed {action}")
            assert (await client.scalar("1")).value == 1


def test_a_reading_can_use_names_with_dots():
    reading = PrometheusMetricDefinition(
        metric="active", unit="count", exporter="otel", sum='{$match,__name__="http.server.active"}'
    )
    assert reading.names == {"http.server.active"}
    assert '"@resource.service.name"' in reading.promql(add_service_name_fallback(load_queries(None)).naming)


def test_the_endpoints_that_botocore_knows_are_recognised_and_no_others():
    resolver = get_session()._get_internal_component("endpoint_resolver")
    for region in ("eu-west-1", "us-gov-west-1", "cn-north-1", "eusc-de-east-1"):
        url = f"https://{resolver.construct_endpoint('monitoring', region)['hostname']}"
        assert Signing.of(url, "") == Signing("monitoring", region, url)
        assert Signing.of(f"{url}.example.com", "") is None


@pytest.mark.parametrize(("wrong", "said"), [({"sigv4": "true"}, "aps:REGION"), ({"token": "t"}, "remove IC_")])
def test_wrong_settings_are_named(wrong, said):
    with pytest.raises(SourceMisconfigured, match=said):
        PrometheusSource(PrometheusAt("http://127.0.0.1:9", **{"sigv4": "aps:eu-west-1"} | wrong))


def test_the_printed_policy_allows_rds_findings_and_queries_of_the_one_workspace(front):
    url = f"https://aps-workspaces.eu-west-1.amazonaws.com{WORKSPACE}/"
    done = doctor("--iam", IC_PROMETHEUS_URL=url, IC_AWS_REGIONS='["eu-west-1"]')
    allowed = {action: each["Resource"] for each in json.loads(done.stdout)["Statement"] for action in each["Action"]}
    for action in ("aps:QueryMetrics", "aps:GetLabels", *FURTHER.values()):
        assert allowed[action] == ["arn:aws:aps:eu-west-1:*:workspace/ws-1"]
    assert {"pi:GetResourceMetrics", "rds:DescribeEvents"} <= allowed.keys()
