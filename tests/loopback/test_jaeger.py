"""Traces are read from a real Jaeger 1.31. That version takes no OTLP, so the spans are sent in Zipkin's format."""

from collections.abc import Iterator

import pytest

from .. import http_client
from ..running import REPOSITORY, ProcessGroup, free_port
from ..telemetry.recorded import recording
from ..telemetry.traces import test_jaeger
from ..telemetry.traces.shop import Made, hour
from ..telemetry.traces.test_jaeger import NOW, RECORDING, source  # noqa: F401 - a fixture of the shared tests

pytestmark = pytest.mark.full
globals().update({name: test for name, test in vars(test_jaeger).items() if name.startswith("test_")})

PROGRAM = REPOSITORY / ".data/servers/jaeger/bin/jaeger-all-in-one"
START_SECONDS = 120.0
LISTENERS = (
    "query.http-server.host-port", "collector.zipkin.host-port", "query.grpc-server.host-port", "admin.http.host-port",
    "collector.grpc-server.host-port", "collector.http-server.host-port", "http-server.host-port",
    *(f"processor.{name}.server-host-port" for name in ("jaeger-binary", "jaeger-compact", "zipkin-compact")),
)  # fmt: skip


@pytest.fixture(scope="module")
def url(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    if not PROGRAM.exists():
        pytest.skip("Jaeger is not installed; run scripts/servers")
    places = [f"127.0.0.1:{free_port()}" for _ in LISTENERS]
    flags = [f"--{name}={place}" for name, place in zip(LISTENERS, places, strict=True)]
    command = [str(PROGRAM), *flags, "--query.base-path=/jaeger", f"--reporter.grpc.host-port={places[4]}"]
    query, collector = (f"http://{place}" for place in places[:2])
    at = NOW.timestamp() - 6 * 3600
    nightly = [Made(999, 1, 0, "nightly", "run", "client", at, 9), Made(999, 2, 1, "reports", "run", "server", at, 5)]
    spans = [zipkin(each) for each in (*hour(NOW.timestamp()), *nightly)]

    def stored() -> int:
        asked = ({"service": name, "start": "1", "limit": "999"} for name in ("gateway", "nightly"))
        answers = (http_client.get(f"{query}/jaeger/api/traces", params=each).json() for each in asked)
        return sum(len(trace["spans"]) for answer in answers for trace in answer["data"])

    log = tmp_path_factory.mktemp("jaeger") / "log"
    with ProcessGroup(command, log=log, env={"JAEGER_DISABLED": "true"}) as server:  # no traces of itself
        server.wait_until(
            lambda: http_client.post(f"{collector}/api/v2/spans", json=[]).is_success, START_SECONDS, "Jaeger"
        )
        http_client.post(f"{collector}/api/v2/spans", json=spans, timeout=START_SECONDS).raise_for_status()
        server.wait_until(lambda: stored() == len(spans), START_SECONDS, "Jaeger to store the spans")
        with recording(query, RECORDING) as proxy:
            yield proxy


def zipkin(span: Made) -> dict[str, object]:
    tags = {name: str(value) for name, value in span.attributes.items()}
    return {
        "traceId": f"{span.trace:032x}",
        "id": f"{span.span:016x}",
        **({"parentId": f"{span.parent:016x}"} if span.parent else {}),
        "name": span.name,
        "kind": span.kind.upper(),
        "timestamp": int(span.start * 1e6),
        "duration": int(span.ms * 1e3),
        "localEndpoint": {"serviceName": span.service},
        "tags": {**tags, "error": span.error} if span.error else tags,
    }
