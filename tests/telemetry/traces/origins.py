"""Uses spans to find the services in which errors begin."""


def error_origins(spans, split):
    """Return each service's share of the spans that failed since `split` without having a failed child span."""
    failed = [span for span in spans if span.error and span.start.timestamp() >= split]
    parents = {(span.trace_id, span.parent_id) for span in failed}
    origins = [span.service for span in failed if (span.trace_id, span.span_id) not in parents]
    return {service: origins.count(service) / len(origins) for service in sorted(set(origins))}
