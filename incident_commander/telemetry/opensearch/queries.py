"""Builds the query DSL conditions for log searches. The conditions must work with any field mapping."""

from collections.abc import Iterable
from datetime import UTC, datetime, timedelta

from pydantic import JsonValue

from ..log_parsing.field_names import LEVEL_NAMES, OPENTELEMETRY_NUMBERS, PARSED, SYSLOG_NUMBERS, TEXTS
from ..log_parsing.search_words import BEGINNINGS, INSIDE, PHRASES

TIME = "@timestamp"
OTHER_TIMES = ("time", "timestamp", "observedTimestamp", "observedTime")
"""The time fields of Data Prepper and Vector, followed by OpenTelemetry's fallback fields for lines without a time."""

_EPOCH = datetime.fromtimestamp(0, UTC)
_MIN_EPOCH_MS, _MAX_EPOCH_MS = 86_400_000, 7_258_118_400_000
"""The range of valid times in Unix milliseconds. OpenTelemetry exporters write 1970 when the time is unknown."""
_PARSED_TEXTS = tuple(f"{place}.{name}" for place in PARSED for name in ("msg", "message"))
_ERRORS = ("error", "error.message", "error.type", "err", "err.message", "exception", "stack_trace", "exc_info", "@x")
_EXCEPTIONS = ("attributes.exception.type", "log.attributes.exception@type", "error.stack_trace")
_LEVEL_WORDS = ("error", "err", "severe", "warn", "warning", "fatal", "critical", "crit", "alert", "emergency", "emerg")
_NODE_LEVELS = ("40", "50", "60")
"""The numeric levels that Pino and Bunyan use for warnings and errors."""


def build_time_range_query(field: str, start: int, end: int) -> JsonValue:
    """Return a query for documents whose `field` is between `start` and `end`, which are Unix milliseconds.

    Documents that have a valid time in a field of higher precedence are excluded.
    """
    order = (TIME, *OTHER_TIMES)
    earlier = [_range(each, _MIN_EPOCH_MS, _MAX_EPOCH_MS) for each in order[: order.index(field)]]
    within = _range(field, start, end)
    return {"bool": {"filter": within, "must_not": earlier}} if earlier else within


def build_error_query(*, cheap: bool) -> JsonValue:
    """Return a query that matches errors and warnings by their level, their exception fields or their text.

    Args:
        cheap: Whether to match only whole words. A substring search scans every term of an index, and some servers do
            not allow it.
    """
    # A level is often indexed as a keyword, which matches only in the same case.
    names = (each for word in (*_LEVEL_WORDS, "panic") for each in (word, word.upper(), word.capitalize()))
    # The tokenizer makes `level` and `50` of the JSON that a collector has not parsed.
    phrases = (f'"{each}"' for each in (*PHRASES, *(f"level {number}" for number in _NODE_LEVELS)))
    words = (*INSIDE, "errors", "failed", "failure", "warning", "err", "wrn", "ftl", "crit", *BEGINNINGS, *phrases)
    gravest = [str(number) for number in range(5)]
    either: list[JsonValue] = [
        _any_of((*names, *_NODE_LEVELS), (*LEVEL_NAMES, *(f"{place}.level" for place in PARSED))),
        _any_of(map(str, range(13, 25)), OPENTELEMETRY_NUMBERS),
        _any_of(("30", "40", "50"), ("levelno",)),
        _any_of(gravest, SYSLOG_NUMBERS),
        {"bool": {"filter": [_has("short_message"), _any_of(gravest, ("level",))]}},  # GELF
        *map(_has, _EXCEPTIONS),
        _any_of(words, (*TEXTS, *_PARSED_TEXTS, *_ERRORS)),
    ]
    if not cheap:
        # `java.lang.NullPointerException` is one word for the tokenizer. The server compiles the expression once for
        # each field and shard, so it has to stay short: one with all the words exhausts a small heap.
        inside: JsonValue = {"value": f".*({'|'.join(INSIDE)}).*", "case_insensitive": True}
        either += [{"regexp": {field: inside}} for field in TEXTS]
        either.append(_any_of((f"{word}*" for word in BEGINNINGS), (*TEXTS, *_PARSED_TEXTS, *_ERRORS)))
    return {"bool": {"should": either, "minimum_should_match": 1}}


def _range(field: str, start: int, end: int) -> JsonValue:
    if field == TIME:
        return {"range": {TIME: {"gte": start, "lt": end, "format": "epoch_millis"}}}
    # Elsewhere the same name may be a number or a duration, on which a range query would fail.
    first, last = ((_EPOCH + timedelta(milliseconds=at)).isoformat(timespec="milliseconds") for at in (start, end))
    return {"query_string": {"query": f'{field}:["{first}" TO "{last}"}}', "lenient": True}}


def _has(field: str) -> JsonValue:
    return {"exists": {"field": field}}


def _any_of(words: Iterable[str], fields: Iterable[str]) -> JsonValue:
    return {"simple_query_string": {"query": " ".join(words), "fields": list(fields), "lenient": True}}
