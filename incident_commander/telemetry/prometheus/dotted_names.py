"""Lets queries that are written with classic names read a server that keeps OpenTelemetry's dots."""

import re
from collections.abc import Iterable, Set

from incident_commander.core.utilities.grouping import group_by

from .families import Labels
from .selectors import format_label_name, format_matcher, underscore_name

_TOKEN = re.compile(r'"(?:[^"\\]|\\.)*+"|([a-zA-Z_:][\w:]*+)(\{\$match)?')
_IN_BYTES = re.compile(r".*(?:memory|filesystem)_(?:usage|used|limit|available|capacity)")
"""The metrics that OpenTelemetry's conventions define in bytes. A server may store them without that suffix."""


class DottedNames:
    """The spellings of one server's metrics and labels."""

    def __init__(self, metrics: Set[str], labels: Iterable[str] = ()) -> None:
        self._spellings = group_by(sorted(metrics), _classic_metric)
        self._labels = {underscore_name(name): format_label_name(name) for name in labels if "." in name}

    @property
    def classic_metrics(self) -> frozenset[str]:
        """The names of all metrics in their classic spelling."""
        return frozenset(self._spellings)

    def get_stored_name(self, metric: str) -> str:
        """Return the name under which the server has a metric. If it has both spellings, the classic one is used."""
        spellings = self._spellings.get(metric, [metric])
        return metric if metric in spellings else spellings[0]

    def translate_query(self, query: str) -> str:
        """Return a query in the server's spelling. Every selector must begin with `$match`."""
        has_dotted_metric = any(
            found[2] and self.get_stored_name(found[1]) != found[1] for found in _TOKEN.finditer(query)
        )
        return _TOKEN.sub(self._translated_token, query) if has_dotted_metric else query

    def _translated_token(self, token: re.Match[str]) -> str:
        name, opens_selector = token.groups()
        if opens_selector:
            return f"{{$match,{format_matcher('__name__', '=', self.get_stored_name(name))}"
        return self._labels.get(name, token[0])


def convert_to_classic_labels(labels: Labels) -> Labels:
    """Return a series' labels with their names in the classic spelling."""
    return {underscore_name(name): value for name, value in labels.items()}


def _classic_metric(name: str) -> str:
    classic = underscore_name(name)
    return f"{classic}_bytes" if classic != name and _IN_BYTES.fullmatch(classic) else classic
