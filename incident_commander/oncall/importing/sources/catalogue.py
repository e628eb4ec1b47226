"""Lists the tools from which an organisation can be imported."""

from collections.abc import Mapping

from . import grafana_oncall, opsgenie, pagerduty
from .source import ImportSource

SOURCES: Mapping[str, ImportSource] = {
    each.name: each for each in (opsgenie.SOURCE, pagerduty.SOURCE, grafana_oncall.SOURCE)
}
