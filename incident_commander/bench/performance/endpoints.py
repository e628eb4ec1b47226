"""Measures how fast each alert endpoint stores and acknowledges alerts.

The alerts are sent one at a time, and all join the same open incident.
"""

import base64
import json
import time
from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from secrets import token_hex

import httpx
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import padding, rsa
from cryptography.x509.oid import NameOID

from incident_commander.core.base import JsonObject
from incident_commander.web.api.guards.gate import create_in_process_transport

from ..demo_runs import open_demo_services
from ..figures import BenchmarkFigure, build_figure
from .ingest import (
    ENDPOINT,
    MAX_RESPONSE_MS,
    NotAccepted,
    build_alertmanager_body,
    create_service_name,
    wait_until_idle,
)

_ACCOUNT, _REGION = "111122223333", "eu-west-1"
_TOPIC = f"arn:aws:sns:{_REGION}:{_ACCOUNT}:bench"


@dataclass(frozen=True, slots=True)
class EndpointExample:
    """An endpoint, and a function that generates alerts for it.

    Attributes:
        body: Builds a request body from a service and a number. Each number gives a different body.
    """

    path: str
    body: Callable[[str, int], object]


async def measure_endpoints(url: str, alerts: int) -> tuple[BenchmarkFigure, ...]:
    """Time every endpoint of a running server.

    The SNS endpoint runs in this process, so that its messages can be signed with a test key.

    Args:
        alerts: Number of alerts posted to each endpoint.

    Raises:
        NotAccepted: an endpoint refused its alert.
        httpx.HTTPError: the server does not answer.
    """
    async with httpx.AsyncClient(base_url=url, timeout=30) as client:
        figures = [await _time(client, endpoint, alerts, "over HTTP") for endpoint in ENDPOINTS]
    signer = _Signer()
    async with open_demo_services(sns=signer) as commander:
        transport = create_in_process_transport(commander.api)
        async with httpx.AsyncClient(transport=transport, base_url="http://in-process") as client:
            endpoint = EndpointExample("/api/alerts/sns", signer.envelope)
            figures.append(await _time(client, endpoint, alerts, "in this process, signed with a key of its own"))
    return tuple(figures)


async def _time(client: httpx.AsyncClient, endpoint: EndpointExample, alerts: int, detail: str) -> BenchmarkFigure:
    service = create_service_name()
    bodies = [endpoint.body(service, number) for number in range(alerts + 1)]
    samples = []
    for number, body in enumerate(bodies):
        begun = time.perf_counter()
        answer = await client.post(endpoint.path, json=body)
        seconds = time.perf_counter() - begun
        if not answer.is_success:
            raise NotAccepted(f"{endpoint.path} answered {answer.status_code}: {answer.text[:300]}")
        if number:
            samples.append(seconds * 1000)
        else:
            # The first alert opens the incident; the response to it would run at the same time as the others.
            await wait_until_idle(client)
    return build_figure(f"{endpoint.path} durable and answered", "p95", samples, "ms", MAX_RESPONSE_MS, detail)


def _now() -> str:
    return datetime.now(UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")


def _prometheus(service: str, number: int) -> list[JsonObject]:
    later = (datetime.now(UTC) + timedelta(minutes=4)).isoformat()
    labels = {"alertname": "Bench", "service": service, "instance": f"instance-{number}", "severity": "warning"}
    return [{"labels": {**labels}, "annotations": {}, "startsAt": _now(), "endsAt": later}]


def _pagerduty(service: str, number: int) -> JsonObject:
    return {
        "routing_key": "0" * 32,
        "event_action": "trigger",
        "dedup_key": f"{service}-{number}",
        "payload": {"summary": "Bench", "source": f"instance-{number}", "severity": "warning", "component": service},
    }


def _generic(service: str, number: int) -> JsonObject:
    return {"name": "Bench", "service": service, "severity": "medium", "labels": {"instance": f"instance-{number}"}}


def _eventbridge(service: str, number: int) -> JsonObject:
    metric: JsonObject = {"namespace": "AWS/Lambda", "name": "Errors", "dimensions": {"FunctionName": service}}
    return {
        "version": "0",
        "id": token_hex(16),
        "detail-type": "CloudWatch Alarm State Change",
        "source": "aws.cloudwatch",
        "account": _ACCOUNT,
        "time": _now(),
        "region": _REGION,
        "resources": [],
        "detail": {
            "alarmName": f"bench-{number}",
            "state": {"value": "ALARM", "reason": "bench", "timestamp": _now()},
            "previousState": {"value": "OK", "reason": "bench", "timestamp": _now()},
            "configuration": {
                "metrics": [
                    {"id": "m1", "metricStat": {"metric": metric, "period": 60, "stat": "Sum"}, "returnData": True}
                ]
            },
        },
    }


ENDPOINTS = (
    EndpointExample(ENDPOINT, lambda service, number: build_alertmanager_body("Bench", service, f"instance-{number}")),
    EndpointExample("/api/v2/alerts", _prometheus),
    EndpointExample("/v2/enqueue", _pagerduty),
    EndpointExample("/api/alerts/generic", _generic),
    EndpointExample("/api/alerts/eventbridge", _eventbridge),
)


class _Signer:
    """A stand-in for SNS that signs messages with a key generated for this measurement."""

    def __init__(self) -> None:
        self._key = rsa.generate_private_key(public_exponent=65537, key_size=2048)

    async def certificate(self, url: str) -> bytes:
        name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "bench")])
        now = datetime.now(UTC)
        builder = x509.CertificateBuilder().subject_name(name).issuer_name(name).public_key(self._key.public_key())
        builder = builder.serial_number(x509.random_serial_number())
        builder = builder.not_valid_before(now - timedelta(hours=1)).not_valid_after(now + timedelta(hours=1))
        return builder.sign(self._key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM)

    async def confirm(self, url: str) -> None:
        """Do nothing, because there is no subscription to confirm."""

    def envelope(self, service: str, number: int) -> JsonObject:
        """Return a signed notification of a CloudWatch alarm."""
        alarm: JsonObject = {
            "AlarmName": f"bench-{number}",
            "AWSAccountId": _ACCOUNT,
            "NewStateValue": "ALARM",
            "NewStateReason": "bench",
            "StateChangeTime": datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.000+0000"),
            "Region": "EU (Ireland)",
            "OldStateValue": "OK",
            "Trigger": {
                "MetricName": "Errors",
                "Namespace": "AWS/Lambda",
                "Dimensions": [{"name": "FunctionName", "value": service}],
            },
        }
        signed = {
            "Message": json.dumps(alarm),
            "MessageId": token_hex(16),
            "Timestamp": _now(),
            "TopicArn": _TOPIC,
            "Type": "Notification",
        }
        text = "".join(f"{name}\n{value}\n" for name, value in signed.items())
        signature = self._key.sign(text.encode(), padding.PKCS1v15(), hashes.SHA256())
        return {
            **signed,
            "SignatureVersion": "2",
            "SigningCertURL": f"https://sns.{_REGION}.amazonaws.com/bench.pem",
            "Signature": base64.b64encode(signature).decode(),
        }
