"""Searches the telemetry of one service, and turns the matches into the items of a summary."""

from dataclasses import dataclass, replace
from datetime import datetime
from typing import Literal

from pydantic import Field

from incident_commander.core.base import ServiceName, Value
from incident_commander.core.diagnosis.telemetry_summary import Item, LogItem, build_summary_item_id
from incident_commander.core.telemetry import Gap, LogRecord, Observations, Window
from incident_commander.llm.investigation.briefing.log_groups import is_complaint
from incident_commander.llm.investigation.briefing.metric_lines import compute_series_importance, get_series_family
from incident_commander.llm.investigation.matching import matches_masked_text
from incident_commander.llm.investigation.source_queries import MAX_RANGE_MINUTES
from incident_commander.llm.investigation.telemetry_tools import interleave_groups
from incident_commander.llm.masking import Masks

from .content.logs import build_log_items
from .content.metrics import build_metric_item
from .content.texts import mask_summary_text

MAX_FOUND_ITEMS = 12
"""The number of plots or log patterns that one query adds to a summary."""
MAX_SEARCH_LENGTH = 200
_SERIES_PER_METRIC = 3
"""The number of series that a metric gets before all other metrics have had their turn."""


class LiveQuery(Value):
    """A person's request to read more of a service's telemetry from its source.

    Attributes:
        search: The words to look for, where `a b|c` matches what has both a and b, or has c. It is never sent to a
            source.
        minutes: How long before the alert to begin, if that is earlier than the incident's usual window.
    """

    signal: Literal["logs", "metrics"]
    service: str = Field(min_length=1, max_length=256)
    search: str = Field(default="", max_length=MAX_SEARCH_LENGTH)
    minutes: int = Field(default=0, ge=0, le=MAX_RANGE_MINUTES)

    @property
    def words(self) -> tuple[str, ...]:
        """The words of the search, in lower case."""
        return tuple(self.search.casefold().replace("|", " ").split())

    def matches_line(self, line: LogRecord) -> bool:
        """Return whether a log line matches the search when it is masked."""
        return matches_masked_text(self.search, " ".join((line.level, line.message, *map("=".join, line.attributes))))


@dataclass(frozen=True, slots=True)
class LiveQueryResult:
    """The result of a live query.

    Attributes:
        window: The time range that was searched.
        read, matched: The number of series or lines that the sources returned, and of those that match.
        is_cut: Whether `items` holds only some of the matches.
        has_only_errors: Whether the source returned no lines other than warnings and errors.
        has_only_standard_metrics: Whether the source returned no other metrics of the service.
        is_sampled: Whether the source has, or may have, matching lines that it did not return.
    """

    items: tuple[Item, ...]
    window: Window
    read: int
    matched: int
    is_cut: bool
    has_only_errors: bool = False
    has_only_standard_metrics: bool = False
    is_sampled: bool = False
    gaps: tuple[Gap, ...] = ()


def search_service_telemetry(
    seen: Observations, service: ServiceName, query: LiveQuery, onset: datetime
) -> LiveQueryResult:
    """Return what a query matches in the telemetry of a service."""
    return (_logs if query.signal == "logs" else _metrics)(seen, service, query, onset)


def _metrics(seen: Observations, service: ServiceName, query: LiveQuery, onset: datetime) -> LiveQueryResult:
    """Return the matching series. Those with exactly the given name come first, and then the largest changes."""
    every = (*seen.metrics, *seen.discovered, *seen.instances, *seen.constant)
    own = [each for each in every if each.service == service and each.values.size]
    matching = [each for each in own if matches_masked_text(query.search, f"{each.metric} {each.instance}")]
    matching.sort(
        key=lambda each: (
            get_series_family(each)[1].casefold() not in query.words,
            -compute_series_importance(each, onset),
        )
    )
    chosen = interleave_groups(matching, get_series_family, _SERIES_PER_METRIC)[:MAX_FOUND_ITEMS]
    masks = Masks()
    items = tuple(filter(None, (build_metric_item(each, onset, masks) for each in chosen)))
    has_others = any(each.service == service for each in (*seen.discovered, *seen.constant))
    return LiveQueryResult(
        items=items,
        window=seen.window,
        read=len(own),
        matched=len(matching),
        is_cut=len(matching) > len(chosen),
        has_only_standard_metrics=bool(own) and not has_others,
    )


def _logs(seen: Observations, service: ServiceName, query: LiveQuery, onset: datetime) -> LiveQueryResult:
    own = tuple(each for each in seen.logs if each.service == service)
    matching = {id(each) for each in own if query.matches_line(each)}
    patterns = build_log_items(replace(seen, logs=own), onset, is_wanted=lambda line: id(line) in matching)
    return LiveQueryResult(
        items=tuple(_of_search(each, query) for each in patterns[:MAX_FOUND_ITEMS]),
        window=seen.window,
        read=len(own),
        matched=len(matching),
        is_cut=len(patterns) > MAX_FOUND_ITEMS,
        has_only_errors=bool(own) and all(map(is_complaint, own)),
        is_sampled=any(each.is_sampled for each in own),
    )


def _of_search(item: LogItem, query: LiveQuery) -> LogItem:
    """Tell an item that counts only some lines of a pattern from the item of the whole pattern."""
    if matches_masked_text(query.search, f"{item.level} {item.template}"):
        return item
    search = mask_summary_text(query.search, Masks())
    meaning = f"only the lines of {item.service} that match “{search}” are counted"
    return item.updated({"id": build_summary_item_id("search", item.id, search), "meaning": meaning})
