"""Adapts queries to CloudWatch's PromQL, where each selector needs one metric name, and attributes are labels.

https://docs.aws.amazon.com/AmazonCloudWatch/latest/monitoring/CloudWatch-PromQL-API-QueryMetrics.html
"""

import json
import re
from collections.abc import Iterable

from .naming import ServiceLabel
from .queries import Queries

_BY_PATTERN = re.compile(r'\{\$match,__name__=~"([^"\\]+)"\}')
_WITH_RANGE = re.compile(rf"(last_over_time\()?{_BY_PATTERN.pattern}(?(1)(\[\w+\]\)))")
_SERVICE_NAME = ServiceLabel(label="@resource.service.name", take="(?:.*/)?(.+)")


def add_service_name_fallback(queries: Queries) -> Queries:
    """Add OpenTelemetry's `service.name` as a fallback for series that have no other service label."""
    return queries.model_copy(update={"labels": (*queries.labels, _SERVICE_NAME)})


def list_pattern_selectors(queries: Queries) -> list[str]:
    """Return the selectors that match metric names with a regular expression."""
    expressions = (expression for reading in queries.readings for expression in reading.expressions)
    return sorted({found[0] for expression in expressions for found in _BY_PATTERN.finditer(expression)})


def expand_pattern_selectors(promql: str, names: Iterable[str]) -> str:
    """Expand each selector that matches metric names by regular expression into a union of the matching metrics."""

    def union(found: re.Match[str]) -> str:
        matching = sorted(name for name in names if re.fullmatch(found[2], name)) or ["ic_no_such_metric"]
        before, after = found[1] or "", found[3] or ""
        return "(" + " or ".join(f"{before}{{$match,__name__={json.dumps(name)}}}{after}" for name in matching) + ")"

    return _WITH_RANGE.sub(union, promql)
