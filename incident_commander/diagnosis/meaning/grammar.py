"""Decides what a series measures, by applying `grammar.toml` to its type, name, unit, labels and help text.

This is the only classifier of metrics. `metric_kinds` derives from its result what a metric says about a service.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from functools import lru_cache

from incident_commander.core.diagnosis.risk import RiskKind

from .lexicon import (
    MeasureKind,
    apply_first_matching_rule,
    compile_groups_pattern,
    compile_phrases_pattern,
    find_word_groups,
    load_grammar,
    split_compound,
    split_metric_name,
)

_TYPE_TAGS = {"counter": "counter", "gauge": "gauge", "histogram": "distribution", "summary": "distribution"}
_PERCENTILE = re.compile(r"\d+thPercentile|p\d{2,3}")
_EVENT_GROUPS = frozenset(("request", "error", "hit", "miss", "chore", "job", "work", "arrival", "operation"))
"""A series without a type is a counter if its name has one of these groups, and none of `_LEVEL_GROUPS`."""
_LEVEL_GROUPS = frozenset(("used", "ceiling", "backlog", "info", "size", "allowance", "timestamp", "setting"))
_UNIT_GROUPS = frozenset(("time", "bytes", "share", "per_time"))
"""The groups that a unit can add. A unit such as `count` or `cores` says nothing about what is measured."""

_RESOURCES = ("cpu", "files", "threads", "connections", "memory", "disk")
"""The groups that identify a resource. If a name has several, the first applies."""
_RISKS: dict[str, RiskKind] = {"disk": "disk", "memory": "memory", "files": "descriptors", "connections": "connections"}
_GENERAL_GROUPS = (
    *("plain", "time", "bytes", "size", "many", "timing", "clock", "request", "hit", "miss", "cache", "error"),
    *("backlog", "used", "ceiling", "setting", "memory", "connections", "threads", "files", "disk"),
)
"""The groups whose words say what is measured without narrowing it down to a part of a program's work."""

_STATE_LABELS = ("state", "status", "type", "result", "kind", "phase")
_OUTBOUND_LABELS = (
    "peer_service",
    "net_peer_name",
    "upstream",
    "backend",
    "address",
    "peer",
    "db_system",
    "db_system_name",
)

_TIME_GROUPS = frozenset(("time", "timing", "clock"))
_AMBIGUOUS_IN_HELP = frozenset(("setting", "info", "flag", "restart", "last", "period", "ceiling", "whole", "position"))
"""The groups whose words mean too many things in a sentence."""
_CLAUSE_END = re.compile(r"[,;:(]|\. | (?:by|per|including|excluding|partitioned|labell?ed|whether) ")
_MAX_HELP_WORDS = 16
"""The start of a help text says what is measured. The rest gives details, which often mention other things."""


@dataclass(frozen=True, slots=True)
class Measure:
    """What a series measures.

    Attributes:
        tags: The type of the series, and the groups of words that occur in its name or its labels.
        words: The words of its name.
        is_outbound: Whether it is about calls to a dependency rather than about the component itself.
    """

    kind: MeasureKind
    tags: frozenset[str]
    words: tuple[str, ...]
    is_outbound: bool

    @property
    def resource(self) -> str:
        """The resource that the name refers to, such as `memory` or `connections`, or an empty string."""
        return next((each for each in _RESOURCES if each in self.tags), "")

    @property
    def risk_kind(self) -> RiskKind | None:
        """The kind of risk if that resource runs out, or None if it is not a resource that is forecast."""
        counts_files = "bytes" not in self.tags and not {"files", "inodes"}.isdisjoint(self.words)
        if self.resource == "disk" and counts_files:
            return "inodes"
        return _RISKS.get(self.resource)

    def without(self, *groups: str) -> frozenset[str]:
        """Return the words of the name in the singular, except those of the given groups."""
        remainder = compile_groups_pattern(groups).sub("", " ".join(self.words))
        return frozenset(word.removesuffix("s") for word in remainder.split())

    @property
    def qualifiers(self) -> frozenset[str]:
        """The words that make this a part of what a program does. `app_http_requests_total` has none."""
        return self.without(*_GENERAL_GROUPS) - {word.removesuffix("s") for word in self.words[:1]}

    def rank_in(self, group: str) -> int:
        """Return the position in a group of the first word that the name contains. Earlier words are preferred."""
        phrases = load_grammar().words[group].split()
        text = " ".join(self.words)
        for position, phrase in enumerate(phrases):
            if compile_phrases_pattern((phrase,)).search(text):
                return position
        return len(phrases)


def infer_metric_measure(
    name: str, labels: Mapping[str, str] | None = None, type: str = "", help: str = "", unit: str = ""
) -> Measure:
    """Work out what a series measures. Only its name is required.

    Args:
        name: The name of the metric. For a histogram or a summary, it may end in `_sum`, `_count` or `_bucket`.
        type, help, unit: The metric's metadata, as Prometheus reports it.
    """
    return _measure(name, _label_tags(labels or {}), type, help, unit)


def find_outcome_label(labels: Mapping[str, str]) -> str:
    """Return the label that holds the result of an operation, or an empty string."""
    return next((name for name in load_grammar().outcome_labels.split() if _is_result(labels.get(name, ""))), "")


def list_peer_labels() -> tuple[list[str], list[str]]:
    """Return the labels that may name the other side of a call, best first, and the labels that hold its port."""
    return load_grammar().peer_labels.split(), load_grammar().port_labels.split()


def get_failure_pattern() -> str:
    """Return the regular expression for the values of such a label that mean a failure of the server."""
    return load_grammar().failure


@lru_cache(maxsize=4096)
def _is_result(value: str) -> bool:
    return re.fullmatch(f"{load_grammar().failure}|{load_grammar().other_results}", value) is not None


@lru_cache(maxsize=32768)
def _measure(name: str, label_tags: frozenset[str], type: str, help: str, unit: str) -> Measure:
    type_tag, family = _split_type(name, type)
    words = _name_words(family)
    # A help text that repeats the name was generated, and adds nothing.
    help_groups = frozenset() if name in help else _help_groups(help)

    name_groups = _name_groups(words) | _unit_groups(unit)
    tags = (
        name_groups.difference(load_grammar().help_words)
        | help_groups.intersection(load_grammar().help_words)
        | label_tags
    )
    tags |= {type_tag or _guess_type(tags)}
    if type == "summary":
        tags |= {"summary"}
    return Measure(_kind(tags, help_groups), tags, words, is_outbound=_is_outbound(tags, words))


def _kind(tags: frozenset[str], help_groups: frozenset[str]) -> MeasureKind:
    """Apply the rules to the tags. If none applies, add the words of the help text, and finally try the last rules."""
    hints = help_groups - _AMBIGUOUS_IN_HELP
    if "many" in hints:
        hints -= _TIME_GROUPS  # "The number of times" is not about time.
    rules = load_grammar().rules
    return (
        apply_first_matching_rule(rules, tags)
        or apply_first_matching_rule(rules, tags | hints)
        or apply_first_matching_rule(load_grammar().last_rules, tags)
        or "none"
    )


def _split_type(name: str, type: str) -> tuple[str, str]:
    """Return a series' type tag, if its metadata or its name shows it, and its name without the type's suffix."""
    family, _, suffix = name.rpartition("_")
    type_tag = _TYPE_TAGS.get(type, "")
    if type_tag == "distribution" and suffix in ("sum", "count", "bucket"):
        return "distribution", family
    # Without metadata, `_count` proves nothing, because many gauges end in it too.
    if not type_tag and suffix in ("sum", "bucket", "mean"):
        return "distribution", family
    if type_tag in ("", "counter") and suffix == "total":
        return "counter", family
    if _PERCENTILE.fullmatch(suffix):
        return "distribution", family
    return type_tag, name


def _guess_type(tags: frozenset[str]) -> str:
    """Guess the type of a series without metadata. A rate is treated as the counter from which it was computed."""
    counts_events = tags & _EVENT_GROUPS and not tags & _LEVEL_GROUPS
    return "counter" if counts_events or "per_time" in tags else "gauge"


def _name_words(name: str) -> tuple[str, ...]:
    """Return the words of a name. Compounds are split, except in the first word, which may be a program's name."""
    words = split_metric_name(name)
    return (*words[:1], *(part for word in words[1:] for part in split_compound(word)))


def _name_groups(words: tuple[str, ...]) -> frozenset[str]:
    groups = _groups_with_rate(words)
    # At the start of a longer name, a word such as `node` or `server` only says which program reports the series.
    if len(words) > 2 and "members" in groups and "members" not in _groups_with_rate(words[1:]):
        return groups - {"members"}
    return groups


def _unit_groups(unit: str) -> frozenset[str]:
    spelled_out = unit.lower().replace("%", " percent ").replace("/", " per ")
    return _groups_with_rate(split_metric_name(spelled_out)) & _UNIT_GROUPS


def _groups_with_rate(words: tuple[str, ...]) -> frozenset[str]:
    """Return the groups of some words. In `per second`, the second makes a rate and is not a measured time."""
    text, n_rates = compile_groups_pattern(("per_time",)).subn("", " ".join(words))
    groups = find_word_groups(text.strip())
    return groups | {"per_time"} if n_rates else groups


def _help_groups(help: str) -> frozenset[str]:
    first_clause = _CLAUSE_END.split(help)[0]
    return find_word_groups(" ".join(split_metric_name(first_clause)[:_MAX_HELP_WORDS]))


def _label_tags(labels: Mapping[str, str]) -> frozenset[str]:
    state = find_word_groups(
        " ".join(word for name in _STATE_LABELS for word in split_metric_name(labels.get(name, "")))
    )
    outcome = labels.get(find_outcome_label(labels), "")
    tags = set()
    if re.fullmatch(get_failure_pattern(), outcome) or labels.get("error_type") or "error" in state:
        tags.add("failed")
    if "idle" in state:
        tags.add("spare")
    if state & {"queue", "backlog"}:
        tags.add("queued")
    if any(name in labels for name in _OUTBOUND_LABELS):
        tags.add("outbound")
    return frozenset(tags)


def _is_outbound(tags: frozenset[str], words: tuple[str, ...]) -> bool:
    if tags & {"outbound", "says_outbound"}:
        return True
    is_database_client = "store" in find_word_groups(" ".join(words[:2]))
    return is_database_client and not tags.isdisjoint(("request", "connections", "error"))
