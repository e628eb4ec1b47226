"""Applies the grammar in `grammar.toml` to the type, name, unit, labels and help text of a series."""

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import cache, lru_cache
from pathlib import Path
from typing import Literal, Self

from pydantic import model_validator

from ...domain.base import Value
from ...domain.files.toml import load_toml
from ...domain.risk import RiskKind
from .metric_kinds import words_in

MeasureKind = Literal[
    "requests", "errors", "duration", "waiting", "usage", "limit", "backlog", "progress", "state", "restarts", "none"
]

_TYPES = {"counter": "counter", "gauge": "gauge", "histogram": "distribution", "summary": "distribution"}
_DERIVED = ("failed", "spare", "queued", "summary")
_RESOURCES = ("cpu", "files", "threads", "connections", "memory", "disk")
_RISKS: dict[str, RiskKind] = {"disk": "disk", "memory": "memory", "files": "descriptors", "connections": "connections"}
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
_SAY_WHAT = (
    *(
        "plain",
        "time",
        "bytes",
        "size",
        "many",
        "timing",
        "clock",
        "request",
        "hit",
        "miss",
        "cache",
        "error",
        "backlog",
    ),
    *("used", "ceiling", "setting", "memory", "connections", "threads", "files", "disk"),
)
_STATE_LABELS = ("state", "status", "type", "result", "kind", "phase")
_OF_TIME = frozenset(("time", "timing", "clock"))
_NOT_FROM_HELP = frozenset(("setting", "info", "flag", "restart", "last", "period", "ceiling", "whole", "position"))
"""The groups whose words mean too many things in a sentence."""
_CLAUSE_END = re.compile(r"[,;:(]|\. | (?:by|per|including|excluding|partitioned|labell?ed|whether) ")
_STATISTIC = re.compile(r"\d+thPercentile|p\d{2,3}")
_SHORTEST_START, _SHORTEST_END = 3, 5
_NOT_WORDS = ("dis", "non", "pre", "sub", "mis", "inter", "con")
_HELP_WORDS = 16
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
        return "inodes" if self.resource == "disk" and counts_files else _RISKS.get(self.resource)

    def without(self, *groups: str) -> frozenset[str]:
        """Return the words of the name in the singular, except those of the given groups."""
        return frozenset(word.removesuffix("s") for word in _any_of(groups).sub("", " ".join(self.words)).split())

    @property
    def qualifiers(self) -> frozenset[str]:
        """The words that make this a part of what a program does. `app_http_requests_total` has none."""
        return self.without(*_SAY_WHAT) - {word.removesuffix("s") for word in self.words[:1]}

    def rank_in(self, group: str) -> int:
        """Return the position in a group of the first word that the name contains. Earlier words are more telling."""
        phrases, text = _grammar().words[group].split(), " ".join(self.words)
        return next((at for at, each in enumerate(phrases) if _pattern((each,)).search(text)), len(phrases))


class Grammar(Value):
    """The contents of `grammar.toml`, which explains the fields."""

    rules: tuple[tuple[MeasureKind, str], ...]
    last_rules: tuple[tuple[MeasureKind, str], ...]
    outcome_labels: str
    peer_labels: str
    port_labels: str
    failure: str
    other_results: str
    words: dict[str, str]
    help_words: dict[str, str]

    @property
    def groups(self) -> dict[str, str]:
        """The words of all groups."""
        return self.words | self.help_words

    @model_validator(mode="after")
    def _known_tags(self) -> Self:
        used = {tag for _, tags in (*self.rules, *self.last_rules) for tag in re.findall(r"\w+", tags)}
        if unknown := used - {*self.groups, *_TYPES.values(), *_DERIVED}:
            raise ValueError(f"the rules use {', '.join(sorted(unknown))}; add these groups to [words]")
        return self


def measure_of(
    name: str, labels: Mapping[str, str] | None = None, type: str = "", help: str = "", unit: str = ""
) -> Measure:
    """Work out what a series measures. Only its name is required.

    Args:
        name: The name of the metric. For a histogram or a summary, it may end in `_sum`, `_count` or `_bucket`.
        type, help, unit: The metric's metadata, as Prometheus reports it.
    """
    return _measure(name, _label_tags(labels or {}), type, help, unit)


def outcome_label(labels: Mapping[str, str]) -> str:
    """Return the label that holds the result of an operation, or an empty string."""
    return next((name for name in _grammar().outcome_labels.split() if _is_result(labels.get(name, ""))), "")


def peer_labels() -> tuple[list[str], list[str]]:
    """Return the labels that may name the other side of a call, best first, and the labels that hold its port."""
    return _grammar().peer_labels.split(), _grammar().port_labels.split()


def failure_pattern() -> str:
    """Return the regular expression for the values of such a label that mean a failure of the server."""
    return _grammar().failure


@lru_cache(maxsize=4096)
def _is_result(value: str) -> bool:
    grammar = _grammar()
    return re.fullmatch(f"{grammar.failure}|{grammar.other_results}", value) is not None


@lru_cache(maxsize=32768)
def _measure(name: str, from_labels: frozenset[str], type: str, help: str, unit: str) -> Measure:
    shape, family = _shape(name, type)
    words = (*words_in(family)[:1], *(part for word in words_in(family)[1:] for part in _parts(word)))
    # The first word is usually the program's name, which says nothing about the series.
    text = " ".join(words[1:] if len(words) > 2 and _tags_in(words[0]) <= {"members"} else words)
    clause = " ".join(words_in(_CLAUSE_END.split(help)[0])[:_HELP_WORDS]) if name not in help else ""
    grammar, helps = _grammar(), _tags_in(clause)
    tags = (_tags_in(text) | _tags_in(unit.lower())).difference(grammar.help_words) | from_labels
    tags |= helps.intersection(grammar.help_words)
    if not shape:
        counts = not tags.isdisjoint(
            ("request", "error", "hit", "miss", "chore", "job", "work", "arrival", "operation")
        )
        shape = "counter" if counts and tags.isdisjoint(("used", "ceiling", "backlog", "info", "size")) else "gauge"
    tags |= {shape, "summary"} if type == "summary" else {shape}
    helps -= _NOT_FROM_HELP | (_OF_TIME if "many" in helps else frozenset())  # as in "the number of times"
    kind = _first(grammar.rules, tags) or _first(grammar.rules, tags | helps) or _first(grammar.last_rules, tags)
    uses_store = "store" in _tags_in(" ".join(words[:2])) and not tags.isdisjoint(("request", "connections", "error"))
    return Measure(kind or "none", tags, words, uses_store or not tags.isdisjoint(("outbound", "says_outbound")))


def _shape(name: str, type: str) -> tuple[str, str]:
    """Return a series' type tag, if its metadata or its name shows it, and its name without the type's suffix."""
    family, _, end = name.rpartition("_")
    shape = _TYPES.get(type, "")
    if end in ("sum", "count", "bucket") and (shape == "distribution" or (not shape and end != "count")):
        return "distribution", family
    if end == "total" and shape in ("", "counter"):
        return "counter", family
    return ("distribution", family) if _STATISTIC.fullmatch(end) else (shape, name)


@lru_cache(maxsize=4096)
def _parts(word: str) -> tuple[str, ...]:
    """Split words that were written together, such as `tcpconnecttimeouts`, if the last of them is known."""
    known = _groups_by_word()
    if word.removesuffix("s") in known:
        return (word,)
    starts = range(_SHORTEST_START, len(word) - _SHORTEST_END + 1)
    at = next((at for at in starts if word[at:].removesuffix("s") in known), 0)
    return (*_parts(word[:at]), word[at:]) if at and word[:at] not in _NOT_WORDS else (word,)


def _label_tags(labels: Mapping[str, str]) -> frozenset[str]:
    said = _tags_in(" ".join(word for name in _STATE_LABELS for word in words_in(labels.get(name, ""))))
    failed = re.fullmatch(failure_pattern(), labels.get(outcome_label(labels), "")) or labels.get("error_type")
    holds = {
        "failed": failed or "error" in said,
        "spare": "idle" in said,
        "queued": not said.isdisjoint(("queue", "backlog")),
        "outbound": not labels.keys().isdisjoint(_OUTBOUND_LABELS),
    }
    return frozenset(tag for tag, is_true in holds.items() if is_true)


def _first(rules: Iterable[tuple[MeasureKind, str]], tags: frozenset[str]) -> MeasureKind | None:
    def holds(term: str) -> bool:
        return term[1:] not in tags if term.startswith("!") else not tags.isdisjoint(term.split("|"))

    return next((kind for kind, terms in rules if all(map(holds, terms.split()))), None)


@lru_cache(maxsize=4096)
def _tags_in(text: str) -> frozenset[str]:
    words = {word.removesuffix("s") for word in text.split()}
    groups = {group for word in words for group in _groups_by_word().get(word, ())}
    return frozenset(group for group in groups if _any_of((group,)).search(text))


@cache
def _any_of(groups: tuple[str, ...]) -> re.Pattern[str]:
    phrases = (each for group in groups for each in _grammar().groups[group].split())
    return _pattern(tuple(sorted(phrases, key=len, reverse=True)))


@cache
def _pattern(phrases: tuple[str, ...]) -> re.Pattern[str]:
    alternatives = (re.sub(r"(\$?)$", r"s?\1", each.replace("_", " "), count=1) for each in phrases)
    return re.compile(rf"(?<![a-z0-9])(?:{'|'.join(alternatives)})(?![a-z0-9])")


@cache
def _groups_by_word() -> dict[str, list[str]]:
    """Return the groups in which each word occurs, so that a name is matched against only a few of them."""
    groups: dict[str, list[str]] = {}
    for group, phrases in _grammar().groups.items():
        for word in re.findall(r"[a-z0-9]+", phrases):
            groups.setdefault(word.removesuffix("s"), []).append(group)
    return groups


@cache
def _grammar() -> Grammar:
    return load_toml(Path(__file__).with_name("grammar.toml"), Grammar)
