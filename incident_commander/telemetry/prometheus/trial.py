"""Tests a Prometheus server by running an investigation's queries. Used by `doctor` and the Setup page."""

import re
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import timedelta

from incident_commander.core.base import get_utc_now
from incident_commander.core.telemetry import Gap, Incomplete, Suspect, Window
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.texts.wording import format_count

from ..json_api import ApiError
from ..topology.renaming import is_of_machine, rename_metric_series
from .discovery import PrometheusDiscovery
from .metrics import PrometheusMetrics
from .naming import Scrapers
from .pace import PrometheusGrid

MINUTES = 10
"""The number of minutes that the test reads: enough for every query to have samples, but less than an investigation.
"""

_NAMED = 3


@dataclass(frozen=True, slots=True)
class PrometheusTrial:
    """The result of testing a Prometheus server.

    Attributes:
        found: A summary of the data that was read. `gaps` lists what could not be read.
        advice: Problems that should be fixed even though all metrics were read.
    """

    found: str = ""
    gaps: tuple[Gap, ...] = ()
    advice: tuple[Gap, ...] = ()


async def run_trial(
    metrics: PrometheusMetrics, discovery: PrometheusDiscovery, expected: int, if_empty: str
) -> PrometheusTrial:
    """Test a server by reading the standard metrics of all services, and all series of one service.

    Args:
        expected: How many metrics are defined.
        if_empty: The advice to show if all queries succeed but return no data.

    Raises:
        SourceUnavailable: No query succeeded.
    """
    now = get_utc_now()
    window = Window(start=now - timedelta(minutes=MINUTES), end=now)
    series = await metrics.metrics(window)
    if isinstance(series, Incomplete) and series.gaps:
        return PrometheusTrial(gaps=series.gaps)
    if not series:
        reason = f"Prometheus has none of the {expected} expected metrics for the last {MINUTES} minutes"
        return PrometheusTrial(advice=(Gap(signal="metrics", reason=reason, remedy=if_empty),))
    server = await metrics.server(window)
    stored = {each.service for each in rename_metric_series(series, server.topology) if not is_of_machine(each)}
    services = sorted(stored or {each.service for each in series})
    details = await discovery.details(
        [Suspect(services[0], ())], PrometheusGrid.of_details(window, server.pace, time.time()), server
    )
    try:
        naming = tuple(_report_misnamed_requests(await metrics.forwarders(server)))
    except ApiError as error:
        naming = (Gap(signal="metrics", reason=error.reason, remedy=error.remedy),)
    found = (
        f"queries for {format_count(len(services), 'service')} ({format_shortened_list(services, _NAMED)}) returned "
        f"{len({each.metric for each in series})} of the {expected} expected metrics, "
        f"scraped every {server.pace.interval:g} s"
    )
    return PrometheusTrial(found, advice=(*(naming or _only_itself(services, server.naming.scrapers)), *details.gaps))


def _only_itself(services: Sequence[str], scrapers: Scrapers) -> Iterator[Gap]:
    if all(re.fullmatch(scrapers.pattern, name) for name in services):
        yield Gap(
            signal="metrics",
            reason=f"the only metrics found are those of monitoring tools: {format_shortened_list(services, _NAMED)}",
            remedy="add your services to the scrape configuration, and check that IC_PROMETHEUS_MATCH selects them",
        )


def _report_misnamed_requests(forwarders: Sequence[str]) -> Iterator[Gap]:
    if forwarders:
        yield Gap(
            signal="metrics",
            reason=(
                f"requests are attributed to the scraper {format_shortened_list(forwarders, _NAMED)}, because no "
                "label names their service"
            ),
            remedy="add a label `service` to these series, or list your own label under `labels` in the file of "
            "IC_PROMETHEUS_QUERIES",
        )
