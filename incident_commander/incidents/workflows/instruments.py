"""Reports investigations and their stages in the log, as metrics and as spans."""

import contextlib
import logging
import time
from collections.abc import Iterator

from opentelemetry.trace import Tracer, format_trace_id
from prometheus_client import Counter, Histogram

from incident_commander.core.incident import Stage
from incident_commander.core.utilities.log_context import open_log_context

_SECONDS = Histogram("ic_stage_seconds", "Duration of stages", ["stage"], buckets=(0.1, 0.5, 2, 10, 60, 300, 1800))
_FAILURES = Counter("ic_stage_failures", "Attempts at a stage that ended with an error")
_log = logging.getLogger(__name__)


@contextlib.contextmanager
def open_investigation_span(tracer: Tracer, incident_id: str, round: int) -> Iterator[None]:
    """Open the span of an investigation. Every log entry within it includes the incident id and the trace id."""
    with tracer.start_as_current_span("investigation", attributes={"incident.id": incident_id, "round": round}) as span:
        trace = {"trace_id": format_trace_id(span.get_span_context().trace_id)} if span.is_recording() else {}
        with open_log_context(incident_id=incident_id, **trace):
            yield


@contextlib.contextmanager
def measure_stage(tracer: Tracer, incident_id: str, stage: Stage) -> Iterator[None]:
    """Measure one attempt at a stage."""
    began = time.monotonic()
    with tracer.start_as_current_span(stage, attributes={"incident.id": incident_id}), _FAILURES.count_exceptions():
        yield
    seconds = time.monotonic() - began
    _SECONDS.labels(stage).observe(seconds)
    _log.info("stage ran", extra={"stage": stage, "seconds": round(seconds, 3)})
