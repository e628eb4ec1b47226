"""Creates the links to the CloudWatch console."""

import re
from collections.abc import Iterable

from incident_commander.core.source_links import CloudWatchLink, CloudWatchStatistic, LogsInsightsLink

from .metrics.listing import WantedStatistic

_MAX_STATISTICS = 12
_IN_COMMERCIAL_REGION = re.compile(r"AWS \w+ \(\d{12}, ((?!cn-)[a-z]{2}-[a-z]+-\d)\)")
"""Matches the name of a source that is AWS itself. China and GovCloud have other consoles, and a mock has none."""


def build_statistics_link(source: str, wanted: Iterable[WantedStatistic]) -> CloudWatchLink | None:
    """Return the link to some statistics. `source` is the result of `Place.source`."""
    if (place := _IN_COMMERCIAL_REGION.fullmatch(source)) is None:
        return None
    return CloudWatchLink(place[1], tuple(map(_statistic, wanted))[:_MAX_STATISTICS])


def build_log_group_link(source: str, group: str) -> LogsInsightsLink | None:
    """Return the link to a log group. `source` is the result of `Place.source`."""
    place = _IN_COMMERCIAL_REGION.fullmatch(source)
    return LogsInsightsLink(place[1], group) if place else None


def _statistic(wanted: WantedStatistic) -> CloudWatchStatistic:
    dimensions = (part for pair in wanted.metric.of.items() for part in pair)
    return CloudWatchStatistic((wanted.metric.namespace, wanted.metric.metric_name, *dimensions), wanted.reading.stat)
