"""Exports Incident Commander's own traces using OTLP over HTTP."""

import asyncio
import contextlib
import os
from collections.abc import AsyncIterator

from opentelemetry.trace import NoOpTracer, Tracer

from incident_commander.core.settings import Settings
from incident_commander.core.utilities.http import RoutingSession

_EXPORT_SECONDS = 3


@contextlib.asynccontextmanager
async def open_tracer(settings: Settings) -> AsyncIterator[Tracer]:
    """Provide a tracer that exports spans until the block ends, if an endpoint is configured.

    The tracer is not installed globally, because libraries would then add spans that contain prompts and log lines.
    """
    if not settings.otlp_endpoint:
        yield NoOpTracer()
        return
    # Importing the exporter is slow, so only do it if it is used.
    from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
    from opentelemetry.sdk.resources import Resource
    from opentelemetry.sdk.trace import TracerProvider
    from opentelemetry.sdk.trace.export import BatchSpanProcessor

    service = Resource.create({"service.name": os.environ.get("OTEL_SERVICE_NAME") or "incident-commander"})
    url = settings.otlp_endpoint.rstrip("/").removesuffix("/v1/traces") + "/v1/traces"
    provider = TracerProvider(resource=service)
    provider.add_span_processor(
        BatchSpanProcessor(OTLPSpanExporter(url, timeout=_EXPORT_SECONDS, session=RoutingSession()))
    )
    try:
        yield provider.get_tracer("incident_commander")
    finally:
        await asyncio.to_thread(provider.shutdown)
