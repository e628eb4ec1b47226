"""The way into an EKS cluster, against stand-ins for STS, EKS and the cluster's endpoint."""

import base64
import json
from datetime import UTC, datetime

import boto3
import httpx
import pytest

from incident_commander.platforms.kubernetes.client.clusters_file import ClusterSettings

from .cluster import SECONDS, ControlPlane
from .kubelet import Handler, serving
from .test_reading import reading

pytestmark = pytest.mark.loopback

ACCOUNT = "111122223333"


async def test_the_token_is_the_url_that_boto3_presigns_for_this_cluster(plane: ControlPlane, monkeypatch) -> None:
    tokens = set()

    class Endpoint(Handler):
        def do_GET(self) -> None:
            tokens.add(self.headers["Authorization"])
            self.answer(200, b'{"metadata": {}, "items": []}')

    class Amazon(Handler):
        def do_POST(self) -> None:
            self.rfile.read(int(self.headers["Content-Length"]))
            result = f"<GetCallerIdentityResult><Account>{ACCOUNT}</Account><Arn>me</Arn></GetCallerIdentityResult>"
            self.answer(200, f"<GetCallerIdentityResponse>{result}</GetCallerIdentityResponse>".encode())

        def do_GET(self) -> None:
            authority = {"data": base64.b64encode((plane.folder / "tls.crt").read_bytes()).decode()}
            cluster = {"endpoint": f"https://127.0.0.1:{endpoint}", "certificateAuthority": authority}
            self.answer(200 if self.path == "/clusters/shop" else 404, json.dumps({"cluster": cluster}).encode())

    async def state(account: str) -> str:
        cluster = ClusterSettings(eks="shop", account={"id": account, "region": "eu-west-1"}, timeout_seconds=SECONDS)
        async with reading(cluster) as source:
            return (await source.check()).detail

    monkeypatch.setattr("botocore.auth.get_current_datetime", lambda: datetime(2026, 1, 2, tzinfo=UTC))
    with serving(Endpoint, plane.folder) as endpoint, serving(Amazon) as amazon:
        env = {"ENDPOINT_URL": f"http://127.0.0.1:{amazon}", "EC2_METADATA_DISABLED": "true"}
        for name, value in (
            env | dict.fromkeys(("ACCESS_KEY_ID", "SECRET_ACCESS_KEY", "SESSION_TOKEN"), "test")
        ).items():
            monkeypatch.setenv(f"AWS_{name}", value)
        assert f"the credentials are for account {ACCOUNT}" in await state("999999999999")
        assert not tokens
        assert (await state(ACCOUNT)).startswith("reads all namespaces")
    sts = boto3.Session(region_name="eu-west-1").client("sts")
    sts.meta.events.register("before-sign", lambda request, **_: request.headers.add_header("x-k8s-aws-id", "shop"))
    expected = httpx.URL(sts.generate_presigned_url("get_caller_identity", ExpiresIn=60, HttpMethod="GET"))
    ((kind, token),) = (each.split(".") for each in tokens)
    assert kind == "Bearer k8s-aws-v1"
    assert httpx.URL(base64.urlsafe_b64decode(token + "==").decode()) == expected
