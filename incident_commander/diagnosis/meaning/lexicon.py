"""Loads `grammar.toml`, splits names into words, and finds the groups to which they belong."""

import re
from collections.abc import Iterable
from functools import cache, lru_cache
from pathlib import Path
from typing import Literal, Self, get_args

from pydantic import model_validator

from incident_commander.core.base import Value
from incident_commander.core.files.toml import load_toml
from incident_commander.core.utilities.grouping import group_pairs

MeasureKind = Literal[
    "requests", "errors", "duration", "waiting", "usage", "limit", "backlog", "progress", "state", "restarts", "none"
]
MetricKind = Literal[
    "latency",
    "errors",
    "traffic",
    "saturation",
    "availability",
    "cache",
    "limit",
    "io",
    "clients",
    "conversion",
    "refusals",
    "denials",
    "identity",
    "egress",
    "other",
]
"""What a metric says about a service. `grammar.toml` describes each value."""
Resource = Literal["cpu", "memory", "pool", "disk", "queue", "none"]
Condition = Literal[
    "credits",
    "borrowed_credits",
    "headroom",
    "fullness",
    "throttling",
    "rejections",
    "port_errors",
    "failed_check",
    "blocked_writes",
    "bad_state",
    "good_state",
]
"""What a metric of a managed service reports. `grammar.toml` describes each value."""
Statistic = Literal["total", "lowest", "highest", "mean"]


_WORD_BOUNDARY = re.compile(
    r"""
    (?<=[a-z]) (?=[A-Z]|[45]xx)                           # requestCount, target5xx
    | (?<=[A-Z]) (?=[A-Z][a-z]) (?!Us(?![a-z]))            # CPUUtilization, but not ConsumedLCUs
    | (?<=[A-Z]{2}) (?=CPU|DNS|SSL|TLS)                   # RDSCPUUtilization
    | (?<=[0-9]) (?=[A-Za-z]{3}|[A-Z][a-z]) (?!xx|XX)     # p90latency, but not 5xxError
    """,
    re.VERBOSE,
)
_BUILT_IN_TAGS = ("counter", "gauge", "distribution", "summary", "failed", "spare", "queued")
"""The tags that come from the type and the labels of a series, rather than from a group of words."""
_MIN_PREFIX_LETTERS = 3
"""A compound is only split after this many letters. Shorter starts are mostly syllables, as in `unblocked`."""
_MIN_SUFFIX_LETTERS = 5
"""The known word at its end must be this long. Shorter words end other words by chance, as `age` ends `storage`."""
_BOUND_PREFIXES = ("dis", "non", "pre", "sub", "mis", "inter", "con")
"""These change the meaning of the word that follows, so they are not split off."""


class Grammar(Value):
    """The contents of `grammar.toml`, which explains the fields."""

    rules: tuple[tuple[MeasureKind, str], ...]
    last_rules: tuple[tuple[MeasureKind, str], ...]
    signals: dict[MeasureKind, tuple[tuple[MetricKind, str], ...]]
    resources: tuple[tuple[Resource, str], ...]
    topics: tuple[tuple[str, str], ...]
    conditions: tuple[tuple[Condition, str], ...]
    statistics: tuple[tuple[Statistic, str], ...]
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
        signal_rules = [rule for rules in self.signals.values() for rule in rules]
        rules = (*self.rules, *self.last_rules, *signal_rules, *self.resources, *self.topics)
        rules += (*self.conditions, *self.statistics)
        used = {tag for _, condition in rules for tag in re.findall(r"[\w:]+", condition)}
        known = {*self.groups, *_BUILT_IN_TAGS}
        results = {"kind": MeasureKind, "signal": MetricKind, "resource": Resource, "condition": Condition}
        for prefix, values in results.items():
            known.update(f"{prefix}:{value}" for value in get_args(values))
        if unknown := used - known:
            raise ValueError(f"the rules use {', '.join(sorted(unknown))}; add these groups to [words]")
        return self


@cache
def load_grammar() -> Grammar:
    """Return the contents of `grammar.toml`."""
    return load_toml(Path(__file__).with_name("grammar.toml"), Grammar)


def apply_first_matching_rule[Result: str](rules: Iterable[tuple[Result, str]], tags: frozenset[str]) -> Result | None:
    """Return the result of the first rule whose condition the tags satisfy, or None if there is none."""
    for result, condition in rules:
        required, forbidden = _parse_condition(condition)
        if tags.isdisjoint(forbidden) and not any(map(tags.isdisjoint, required)):
            return result
    return None


@lru_cache(maxsize=4096)
def split_metric_name(metric: str) -> tuple[str, ...]:
    """Split a metric name such as `CPUUtilization`, `cpu.utilization` or `p90latency` into lower-case words."""
    return tuple(re.findall(r"[a-z0-9]+", _WORD_BOUNDARY.sub("_", metric).lower()))


@lru_cache(maxsize=4096)
def find_word_groups(text: str) -> frozenset[str]:
    """Return the groups that have a word or a phrase in a text of lower-case words."""
    words = {word.removesuffix("s") for word in text.split()}
    candidates = {group for word in words for group in _groups_by_word().get(word, ())}
    return frozenset(group for group in candidates if compile_groups_pattern((group,)).search(text))


@lru_cache(maxsize=4096)
def split_compound(word: str) -> tuple[str, ...]:
    """Split words that were written together, such as `tcpconnecttimeouts`, if the last of them is known."""
    if _is_known(word):
        return (word,)
    for position in range(_MIN_PREFIX_LETTERS, len(word) - _MIN_SUFFIX_LETTERS + 1):
        prefix, suffix = word[:position], word[position:]
        if _is_known(suffix):
            return (word,) if prefix in _BOUND_PREFIXES else (*split_compound(prefix), suffix)
    return (word,)


@cache
def compile_groups_pattern(groups: tuple[str, ...]) -> re.Pattern[str]:
    """Return a regular expression for the words and phrases of some groups, which prefers the longest."""
    phrases = (phrase for group in groups for phrase in load_grammar().groups[group].split())
    return compile_phrases_pattern(tuple(sorted(phrases, key=len, reverse=True)))


@cache
def compile_phrases_pattern(phrases: tuple[str, ...]) -> re.Pattern[str]:
    """Return a regular expression for phrases in the notation of `grammar.toml`, in the singular or the plural."""
    alternatives = "|".join(map(_phrase_regex, phrases))
    return re.compile(rf"(?<![a-z0-9])(?:{alternatives})(?![a-z0-9])")


@cache
def _parse_condition(condition: str) -> tuple[list[list[str]], list[str]]:
    """Return the choices of tags of which a condition requires one each, and the tags that it forbids."""
    terms = condition.split()
    required = [term.split("|") for term in terms if not term.startswith("!")]
    forbidden = [term.removeprefix("!") for term in terms if term.startswith("!")]
    return required, forbidden


def _phrase_regex(phrase: str) -> str:
    anchor = "$" if phrase.endswith("$") else ""
    return phrase.removesuffix("$").replace("_", " ") + "s?" + anchor


def _is_known(word: str) -> bool:
    return word.removesuffix("s") in _groups_by_word()


@cache
def _groups_by_word() -> dict[str, list[str]]:
    """Return the groups in which each word occurs, so that a name is matched against only a few of them."""
    return group_pairs(
        (word.removesuffix("s"), group)
        for group, phrases in load_grammar().groups.items()
        for word in re.findall(r"[a-z0-9]+", phrases)
    )
