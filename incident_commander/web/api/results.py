"""Serves the metrics of a period as JSON, and converts them to Prometheus gauges."""

from collections.abc import Iterable, Mapping
from datetime import UTC, datetime
from typing import Annotated

from fastapi import APIRouter, Query
from prometheus_client.core import GaugeMetricFamily

from incident_commander.core.texts.reader_zone import parse_time_zone
from incident_commander.incidents.impact.periods import ALL, EXAMPLES, BadPeriod, Period, parse_reporting_period
from incident_commander.incidents.impact.results import Results

from .problems import Problem, Refused
from .services import ApiServices

WindowQuery = Annotated[str, Query(max_length=100, description=f"The period: {EXAMPLES}.")]
ZoneQuery = Annotated[str, Query(max_length=100, description="The time zone of days and hours, such as Europe/Berlin.")]
_UNITS = {"seconds": "_seconds", "ratio": "_ratio", "USD": "_usd", "count": ""}


def build_results_router(services: ApiServices) -> APIRouter:
    """Create the route `GET /api/results`."""
    router = APIRouter(tags=["results"], responses={422: {"model": Problem}, 503: {"model": Problem}})

    @router.get("/api/results", summary="MTTD, MTTA, MTTR, MTBF, alert noise, costs and error budgets of a period")
    async def results(window: WindowQuery = ALL, zone: ZoneQuery = "UTC") -> Results:
        return await services.operations.results.of(parse_requested_period(window, zone), amounts="all")

    return router


def parse_requested_period(window: str, zone: str = "UTC") -> Period:
    """Parse the period of a request. An invalid period or time zone results in a 422 response."""
    try:
        return parse_reporting_period(window, datetime.now(UTC), parse_time_zone(zone))
    except BadPeriod as error:
        raise Refused(422, "window", window, "this is not a period", f"write one such as {EXAMPLES}") from error
    except ValueError as error:
        raise Refused(422, "zone", zone, "this is not a time zone", "write one such as Europe/Berlin") from error


def build_result_gauges(by_window: Mapping[str, Results]) -> Iterable[GaugeMetricFamily]:
    """Return a Prometheus gauge for each figure that has a value.

    A range is exported as two samples, with the `bound` label set to `low` and `high`.
    """
    gauges: dict[str, GaugeMetricFamily] = {}

    def add(name: str, meaning: str, labels: dict[str, str], low: float, high: float | None) -> None:
        gauge = gauges.setdefault(name, GaugeMetricFamily(name, meaning))
        if high is None:
            gauge.add_sample(name, labels, low)
        else:
            gauge.add_sample(name, labels | {"bound": "low"}, low)
            gauge.add_sample(name, labels | {"bound": "high"}, high)

    for window, results in by_window.items():
        for environment, found in (("live", results.live), ("practice", results.practice)):
            for key, figure in found.figures.items():
                if figure.value is not None:
                    labels = {"window": window, "environment": environment}
                    add(f"ic_result_{key}{_UNITS[figure.unit]}", figure.name, labels, figure.value, figure.high)
        for budget in results.error_budgets:
            labels, used = {"window": window, "service": budget.service}, budget.used
            add("ic_error_budget_used_ratio", "error budget used", labels, float(used.low), float(used.high))
    return gauges.values()
