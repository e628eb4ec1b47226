"""Gives the items of a summary the URLs of their queries in their sources' own interfaces."""

import re
from collections.abc import Iterable, Iterator
from urllib.parse import unquote, urlsplit

from incident_commander.core.diagnosis.telemetry_summary import Item
from incident_commander.core.telemetry import Change, LogRecord, MetricSeries, Span, Window, convert_epoch_to_utc
from incident_commander.llm.masking import Masks

MAX_LINK_LENGTH = 8000
"""Servers and proxies commonly reject a longer URL."""
MAX_TOTAL_LENGTH = 400_000
"""The total length of the links in a summary. The query of a standard Prometheus metric has thousands of characters."""
_PHRASE = re.compile(r"\b[A-Za-z]+(?: [A-Za-z]+){0,7}\b")
_MIN_PHRASE_LENGTH = 6
_TIMESTAMP = re.compile(r"&(?:start|end|from_ts|to_ts)=\d+")
"""One in ten of these long numbers would be taken for the number of a card."""
_JSURL_ESCAPE = re.compile(r"\*(?=[0-9a-f]{2})")
_LINK_FIELD = re.compile(r"^link=(\S+)$", re.MULTILINE)


def build_series_link(series: MetricSeries) -> str:
    """Return the URL of a series, or an empty string if it has none."""
    if series.link is None:
        return ""
    return _filter_safe_url(
        series.link.url(convert_epoch_to_utc(series.timestamps[0]), convert_epoch_to_utc(series.timestamps[-1]))
    )


def build_log_lines_link(line: LogRecord, template: str, window: Window) -> str:
    """Return the URL of the lines that are like one line.

    Args:
        template: What the lines have in common, masked. Its longest run of plain words is searched for.
    """
    if line.link is None:
        return ""
    phrases = (each for each in _PHRASE.findall(template) if len(each) >= _MIN_PHRASE_LENGTH and each in line.message)
    return _filter_safe_url(line.link.url(window.start, window.end, max(phrases, key=len, default="")))


def build_operation_link(span: Span, window: Window) -> str:
    """Return the URL of the traces that have a span's operation."""
    return _filter_safe_url(span.link.url(window.start, window.end, span.name)) if span.link else ""


def get_change_link(change: Change) -> str:
    """Return the URL that was reported with a change, such as that of a deployment or a commit."""
    reported = _LINK_FIELD.search(change.detail)
    return _filter_safe_url(reported[1] if reported else change.reference)


def remove_excess_links(items: Iterable[Item]) -> Iterator[Item]:
    """Yield the items, without the links that exceed `MAX_TOTAL_LENGTH` in total."""
    left = MAX_TOTAL_LENGTH
    for each in items:
        left -= len(each.link)
        yield each if left >= 0 else each.updated({"link": ""})


def _filter_safe_url(url: str) -> str:
    """Return a URL if it is a web address without credentials or anything else that would be masked."""
    try:
        parts = urlsplit(url)
    except ValueError:
        return ""
    is_web_address = parts.scheme in ("http", "https") and parts.hostname and "@" not in parts.netloc
    if not is_web_address or len(url) > MAX_LINK_LENGTH or " " in url or not url.isprintable():
        return ""
    text = unquote(_JSURL_ESCAPE.sub("%", _TIMESTAMP.sub("", url)))
    return url if Masks().mask(text) == text else ""
