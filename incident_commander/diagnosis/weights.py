"""Loads `evidence.toml`, which holds the weight of every evidence rule and the phrases that the rules look for."""

import re
from collections.abc import Mapping
from functools import cache
from pathlib import Path
from typing import Self

from pydantic import Field, model_validator

from incident_commander.core.base import Value
from incident_commander.core.diagnosis.findings import FaultKind
from incident_commander.core.files.toml import load_toml, parse_toml

FILE = Path(__file__).with_name("evidence.toml")
Weights = Mapping[str, float]
"""A mapping from each rule to the log-likelihood ratio of its evidence at full strength."""
_Phrases = tuple[re.Pattern[str], ...]


class _Rule(Value):
    about: str = Field(min_length=1)
    prior: float
    weight: float

    @model_validator(mode="after")
    def _keeps_its_sign(self) -> Self:
        if not self.prior or self.prior * self.weight < 0:
            raise ValueError(f"the weight {self.weight} must have the sign of its prior {self.prior}, which is not 0")
        return self


class _Tables(Value):
    alerts: dict[FaultKind, _Phrases]
    lines: dict[str, _Phrases]


class _File(Value):
    rules: dict[str, _Rule]
    phrases: _Tables


def load_default_weights() -> dict[str, float]:
    """Return the default rule weights, which were fitted on all labelled data sets."""
    return {name: rule.weight for name, rule in _load_evidence_file().rules.items()}


def load_prior_weights() -> dict[str, float]:
    """Return the prior rule weights, which were set by judgement.

    Fitting always starts from these weights and is regularised towards them.
    """
    return {name: rule.prior for name, rule in _load_evidence_file().rules.items()}


def get_rule_description(name: str) -> str:
    """Return a one-sentence description of what a rule looks for."""
    return _load_evidence_file().rules[name].about


def write_weights(weights: Weights) -> None:
    """Write new default weights to `evidence.toml`, leaving the rest of the file unchanged."""
    text = FILE.read_text(encoding="utf-8")
    for name, weight in weights.items():
        text = re.sub(rf"(?m)^({re.escape(name)} = .*? weight = )[-\d.]+", rf"\g<1>{round(weight, 2)}", text)
    _File.model_validate(parse_toml(text))
    FILE.write_text(text, encoding="utf-8")
    _load_evidence_file.cache_clear()


def has_topic_phrase(topic: str, text: str) -> bool:
    """Return whether a text contains one of the phrases listed for a topic in `[phrases.lines]`."""
    return _join_phrase_patterns("lines")[topic].search(text.lower()) is not None


def find_fault_by_phrase(table: str, text: str) -> FaultKind | None:
    """Return the first kind of fault in a phrase table that has a matching phrase in the text, or None."""
    lower = text.lower()
    kinds: Mapping[FaultKind, _Phrases] = getattr(_load_evidence_file().phrases, table)
    return next((fault for fault in kinds if _join_phrase_patterns(table)[fault].search(lower)), None)


@cache
def _join_phrase_patterns(table: str) -> dict[str, re.Pattern[str]]:
    listed: Mapping[str, _Phrases] = getattr(_load_evidence_file().phrases, table)
    return {name: re.compile("|".join(each.pattern for each in phrases)) for name, phrases in listed.items()}


@cache
def _load_evidence_file() -> _File:
    return load_toml(FILE, _File)
