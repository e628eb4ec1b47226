"""Matches alerts against the conditions of routes, mutes and silences, which all follow the same rules."""

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from fnmatch import fnmatchcase
from functools import lru_cache
from typing import Literal

from incident_commander.alerts.naming.identity import (
    find_stage_in_name,
    identify_from_labels,
    load_identity_rules,
    normalise_label_name,
)
from incident_commander.alerts.naming.stages import list_environment_names
from incident_commander.alerts.parsing.labels import remove_host_domain
from incident_commander.alerts.words.severity import has_assumed_severity, parse_severity_word
from incident_commander.core.alert import (
    DISCOVERED_SERVICE,
    FORMER_PLACES,
    FORMER_SERVICE,
    INTEGRATION_ANNOTATION,
    INTEGRATION_LABEL,
    NAMING_LABELS,
    REPLACED_SERVICE,
    SENT_PAYLOAD,
    SEVERITIES,
    Alert,
    Severity,
)
from incident_commander.core.oncall.matchers import LabelMatcher, compile_full_match, parse_matchers
from incident_commander.core.privacy.redaction import restore_fields, restore_redacted_values
from incident_commander.core.telemetry import PRODUCTION

from .payload_fields import PAYLOAD_PREFIX, parse_payload_field, read_payload_field
from .sent_fields import INTEGRATION, PREFIXES, read_sent_field, split_annotations_by_team

# The names of the conditions that are not about a single label. A label's name never contains a space.
SERVICES, ENVIRONMENTS, SERVICE_OR_MACHINE = "any service", "any environment", "service or machine"

_REGULAR_EXPRESSION = re.compile(r"[|^$\\]|\.[*+]|\][+{]")
_MIN_ABBREVIATION_LENGTH = 3
"""The number of letters from which the start of a word, such as `sta` in `sta*`, stands for an environment."""


@dataclass(frozen=True, slots=True)
class RouteCriteria:
    """The properties of an alert that routes and silences are matched against.

    Attributes:
        environments: Every name for the alert's environment, from `list_environment_names`.
        name: The name of the alert's rule.
        environment: The environment that is stored with the alert.
        assumes_severity: Whether the alert's severity is missing or unknown, so that `severity` is only the default.
        sent_payload: The JSON body in which the alert arrived at an integration's URL, or an empty string.
    """

    severity: Severity
    services: tuple[str, ...] = ()
    environments: tuple[str, ...] = ()
    name: str = ""
    labels: Mapping[str, str] = field(default_factory=dict, hash=False)
    environment: str = ""
    assumes_severity: bool = False
    annotations: Mapping[str, str] = field(default_factory=dict, compare=False, repr=False)
    sent_payload: str = field(default="", compare=False, repr=False)

    @classmethod
    def of(cls, alert: Alert) -> RouteCriteria:
        about, services = identify_from_labels(alert.labels), (alert.service,) if alert.service else ()
        environment = alert.environment or about.environment or ""
        places = list_environment_names(environment, alert.namespace or about.namespace or "", about.scope)
        is_assumed = has_assumed_severity(alert)
        return cls(
            alert.severity, services, places, alert.name, alert.labels, environment, is_assumed, alert.annotations
        ).restore_originals(alert.originals)

    def restore_originals(self, originals: Mapping[str, str]) -> RouteCriteria:
        """Return the criteria with the values that were sent in place of their placeholders. Never show them."""
        if not originals:
            return self
        return replace(
            self,
            name=restore_redacted_values(self.name, originals),
            services=tuple(restore_redacted_values(service, originals) for service in self.services),
            labels=restore_fields(self.labels, originals),
            annotations=restore_fields(self.annotations, originals),
            sent_payload=originals.get(SENT_PAYLOAD, ""),
        )

    def replace_services(self, services: tuple[str, ...]) -> RouteCriteria:
        """Return the criteria that the alert would have if its service had only ever had this name, or none."""
        labels = {name: value for name, value in self.labels.items() if name not in NAMING_LABELS}
        return replace(self, services=services, labels=labels)

    @property
    def original(self) -> RouteCriteria:
        """The criteria that the alert had before its service was split or joined with another one."""
        if (service := self.labels.get(REPLACED_SERVICE)) is None:
            return self
        labels = {name: value for name, value in self.labels.items() if name != REPLACED_SERVICE}
        return replace(self, services=(service,) if service else (), labels=labels)

    @property
    def for_each_team(self) -> tuple[RouteCriteria, ...]:
        """The criteria of an alert for several Opsgenie teams, as if it had been sent to each of them alone."""
        return tuple(replace(self, annotations=each) for each in split_annotations_by_team(self.annotations))

    @property
    def integration(self) -> str:
        """The imported integration whose token the alert's sender has, or an empty string."""
        return self.annotations.get(INTEGRATION_ANNOTATION, "")

    @property
    def environment_labels(self) -> tuple[str, ...]:
        """The alert's environment as the sender spelled it."""
        return tuple(value for name, value in self.labels.items() if _usual_name(name) == "environment")

    @property
    def is_from_production(self) -> bool:
        """Whether the alert says that it comes from production."""
        return bool(self.environments) and find_stage_in_name(self.environments[0]) == PRODUCTION

    @property
    def established_services(self) -> tuple[str, ...]:
        """The service under the name that earlier versions gave it. A better name must not widen a mute."""
        former = self.labels.get(FORMER_SERVICE)
        return self.services if former is None else (former,) if former else ()

    @property
    def established_environments(self) -> tuple[str, ...]:
        """The environment and its other names, as earlier versions read them. The first name is empty if unknown."""
        former = self.labels.get(FORMER_PLACES)
        return (self.environment, *self.environments) if former is None else tuple(former.split(","))

    @property
    def without_discovered_name(self) -> RouteCriteria:
        """The criteria that the alert would have if its service had not been discovered."""
        return replace(self, services=self.established_services) if DISCOVERED_SERVICE in self.labels else self

    @property
    def _had_no_service(self) -> bool:
        return DISCOVERED_SERVICE in self.labels and not self.established_services

    def values(self, label: str) -> tuple[str, ...]:
        """Return the values that a matcher is compared with: the label as it was sent, and as it was understood."""
        if label == ENVIRONMENTS:
            return (*self.environments, *self.environment_labels)
        if label in (SERVICES, SERVICE_OR_MACHINE):
            names = tuple(dict.fromkeys((*self.services, *self.original.services, *self.established_services)))
            by_machine = label == SERVICE_OR_MACHINE and (not names or self._had_no_service)
            return (*names, *(self.values("node") if by_machine else ()))
        if label.startswith(PAYLOAD_PREFIX):
            return read_payload_field(label, self.sent_payload, self.labels, self.annotations)
        if label.startswith(PREFIXES):
            return self._sent(label) or read_sent_field(label, self.name, self.labels, self.annotations)
        return (*self._sent(label), *filter(None, self._understood(_usual_name(label))))

    def exact_values(self, label: str) -> tuple[str, ...]:
        """Return a label's values without their synonyms: as they were sent, or else as they were understood."""
        is_service = _usual_name(label) == "service"  # both of its names are exact
        return (not is_service and self._sent(label)) or self.values(label)

    def _sent(self, label: str) -> tuple[str, ...]:
        if label == INTEGRATION:
            return (self.integration,) if self.integration else self._sent(INTEGRATION_LABEL)
        name = _usual_name(label)
        if label in self.labels:
            sent = [self.labels[label]]
        else:
            sent = [value for each, value in self.labels.items() if _usual_name(each) == name]
        if name == "severity":  # a person may have changed the severity since the alert was sent
            sent = [word for word in sent if parse_severity_word(word) in (None, self.severity)]
        return tuple(filter(None, sent))

    def get_stated_values(self, label: str) -> tuple[str, ...] | None:
        """Return what was sent for a label whose value was only assumed, or None if its value was not assumed."""
        return self._sent(label) if self.assumes_severity and _usual_name(label) == "severity" else None

    def _understood(self, name: str) -> tuple[str | None, ...]:
        reading = load_identity_rules()
        if name in ("alertname", "severity", "service"):
            return {"alertname": (self.name,), "severity": (self.severity,), "service": self.values(SERVICES)}[name]
        if name in ("instance", *reading.node):
            machine = identify_from_labels(self.labels).node or ""
            instance = re.sub(r":\d+$", "", self.labels.get("instance", "")) if name == "instance" else ""
            return machine, remove_host_domain(machine), instance
        if name == "namespace":
            return (identify_from_labels(self.labels).namespace,)
        if name == "environment" or name in reading.environment.places:
            return (identify_from_labels(self.labels).scope.get(name),)
        return ()


@dataclass(frozen=True, slots=True)
class Matcher:
    """A condition on an alert, which holds if one of its patterns matches one of the label's values.

    Attributes:
        syntax: How the patterns are read. `strict wildcard` is for the `services` and `environments` of a mute, whose
            patterns are not normalised, so that they never match more than they did in earlier versions.
        negated: Whether the condition holds if no pattern matches instead.
        mutes: Whether the matcher is part of a mute or a silence.
    """

    label: str
    patterns: tuple[str, ...]
    syntax: Literal["literal", "wildcard", "strict wildcard", "expression"] = "wildcard"
    negated: bool = False
    mutes: bool = False

    def matches(self, alert: RouteCriteria) -> bool:
        """Return whether the condition holds for an alert."""
        if self.mutes and self.label == INTEGRATION:  # a label could be forged, so only the token counts
            return self.holds_for((alert.integration,), alert.is_from_production)
        if self.mutes and (stated := alert.get_stated_values(self.label)) is not None:
            return not self.negated and bool(stated) and self.holds_exactly_for(stated)
        if self.syntax == "strict wildcard":
            names = alert.established_services if self.label == SERVICES else alert.established_environments
            values = tuple(filter(None, names))
        else:
            values = (alert.original.without_discovered_name if self.mutes else alert).values(self.label)
        return self.holds_for(values, alert.is_from_production)

    def matches_exactly(self, alert: RouteCriteria) -> bool:
        """Return whether a condition that holds for an alert would also hold without synonyms and case folding."""
        return self.holds_exactly_for(alert.exact_values(self.label))

    def holds_exactly_for(self, values: tuple[str, ...]) -> bool:
        """Return whether one of the values matches as it is spelled. A negated condition needs no synonym."""
        return self.negated or any(
            self._fits_exactly(each, value) for each in self.patterns for value in values or [""]
        )

    def _fits_exactly(self, pattern: str, value: str) -> bool:
        if self.syntax == "expression":
            return compile_full_match(pattern, ignores_case=False)(value)
        return value == pattern or (self.syntax != "literal" and fnmatchcase(value, pattern))

    def holds_for(self, values: tuple[str, ...], is_from_production: bool) -> bool:
        """Return whether the condition holds for the values of its label."""
        if not values and self.label not in (SERVICES, ENVIRONMENTS, SERVICE_OR_MACHINE):
            values = ("",)  # as in Alertmanager, a missing label is empty
        if self.negated and is_from_production and _usual_name(self.label) == "environment":
            values = (*values, PRODUCTION)  # `env!="production"` does not mean `prod-eu`
        return self.negated != any(
            self._fits(pattern, value) and not (is_from_production and self._is_for_other_stage(pattern))
            for pattern in self.patterns
            for value in values
        )

    def _fits(self, pattern: str, value: str) -> bool:
        if self.label.startswith(PAYLOAD_PREFIX):
            return self._fits_exactly(pattern, value)
        if self.syntax == "strict wildcard":
            return fnmatchcase(value, pattern)
        if self.syntax == "expression":
            return compile_full_match(pattern)(value)
        value = value.lower()
        if value in (pattern.lower(), _normalise_label_value(self.label, pattern)):
            return True
        return self.syntax == "wildcard" and fnmatchcase(value, pattern.lower())

    def _is_for_other_stage(self, pattern: str) -> bool:
        """Return whether a pattern such as `dev*` is about another environment than production.

        Such a pattern must not catch a production alert whose namespace is `devices`.
        """
        is_literal = self.syntax == "literal" or (self.syntax != "expression" and not re.search(r"[*?[]", pattern))
        is_place = self.mutes and not is_literal and _usual_name(self.label) in ("namespace", "cluster")
        if self.negated or not (is_place or self.label == ENVIRONMENTS):
            return False
        words = [pattern.lower()] if is_literal else re.findall("[a-z]+", pattern.lower())
        stages = {
            stage
            for stage, spellings in load_identity_rules().environment.words.items()
            for spelling in spellings
            for word in words
            if word == spelling
            or (not is_literal and len(word) >= _MIN_ABBREVIATION_LENGTH and spelling.startswith(word))
            if self.mutes or spelling not in load_identity_rules().environment.ambiguous
        }
        return bool(stages) and PRODUCTION not in stages


def is_about_services(matcher: Matcher) -> bool:
    """Return whether a matcher is a condition on the name of the alert's service."""
    return matcher.label == SERVICES or _usual_name(matcher.label) == "service"


def normalise_matcher(matcher: Matcher) -> tuple[str, frozenset[str], bool, bool]:
    """Return a value that is the same for two matchers that differ only in synonyms and letter case."""
    is_expression = matcher.syntax == "expression"
    if matcher.label.startswith(PAYLOAD_PREFIX):
        return matcher.label, frozenset(matcher.patterns), matcher.negated, is_expression
    patterns = (each if is_expression else _normalise_label_value(matcher.label, each) for each in matcher.patterns)
    return _usual_name(matcher.label), frozenset(patterns), matcher.negated, is_expression


def parse_alert_matchers(written: Iterable[str], *, mutes: bool) -> tuple[Matcher, ...]:
    """Return the matchers for texts in Alertmanager's syntax. Raises ValueError for an invalid text."""
    return tuple(
        Matcher(label, (value,), "expression" if "~" in operator else "literal", "!" in operator, mutes)
        for label, operator, value in parse_matchers(written)
    )


def find_matcher_mistakes(matcher: Matcher, remedy: str = "use the matcher {}") -> list[str]:
    """Return a message for each pattern that cannot match what its author meant. It says what to write instead.

    Args:
        remedy: How to recommend a matcher, with a placeholder for it.
    """
    if matcher.label.startswith(PAYLOAD_PREFIX):
        try:
            parse_payload_field(matcher.label)
        except ValueError as error:
            return [str(error)]
        return []
    label = {SERVICES: "service", SERVICE_OR_MACHINE: "service", ENVIRONMENTS: "env"}.get(matcher.label, matcher.label)
    return [
        f"{pattern!r} {advice}" for pattern in matcher.patterns if (advice := _advice(matcher, label, pattern, remedy))
    ]


def _advice(matcher: Matcher, label: str, pattern: str, remedy: str) -> str:
    """Return what is wrong with a pattern and what to write instead, or an empty string if nothing is wrong."""
    if matcher.syntax == "expression":
        return _expression_advice(matcher, label, pattern, remedy)
    if pattern.startswith("!"):
        negation = LabelMatcher(label, "!~", _as_expression(pattern).lstrip("!=~"))
        return f"is not a negation; {remedy.format(negation)}"
    if _usual_name(label) == "severity" and pattern.isalpha() and parse_severity_word(pattern) is None:
        return f"is not a known severity; write one of {', '.join(SEVERITIES)}"
    if matcher.syntax != "literal":
        return _wildcard_advice(matcher, label, pattern, remedy)
    if "*" in pattern or "|" in pattern:
        instead = remedy.format(_expression_matcher(matcher, label, _as_expression(pattern)))
        return f"is compared as plain text, not as a pattern; {instead}"
    return ""


def _expression_advice(matcher: Matcher, label: str, pattern: str, remedy: str) -> str:
    if re.fullmatch(r"/.*/|.*( \||\| ).*", pattern):
        problem = "matches the slashes or spaces in it too"
        corrected = re.sub(r"\s*\|\s*", "|", pattern.strip("/"))
    elif re.search(r"(?:[-_/]|[A-Za-z]{2})\*(?:$|\|)", pattern):
        problem = "is a regular expression, in which * only repeats one character"
        corrected = re.sub(r"(?<=[\w/-])\*", ".*", pattern)
    else:
        return ""
    return f"{problem}; {remedy.format(_expression_matcher(matcher, label, corrected))}"


def _wildcard_advice(matcher: Matcher, label: str, pattern: str, remedy: str) -> str:
    if _REGULAR_EXPRESSION.search(pattern):
        instead = remedy.format(_expression_matcher(matcher, label, _as_expression(pattern)))
        dot = f", or write {pattern.replace('.*', '[.]*')!r} if you mean a dot" if re.search(r"\w\.\*", pattern) else ""
        return f"looks like a regular expression, but only * and ? are wildcards here; {instead}{dot}"
    if "," in pattern:
        instead = remedy.format(_expression_matcher(matcher, label, _as_expression(pattern)))
        return f"is read as one name, not as a list; {instead}"
    if pattern != pattern.strip():
        return f"begins or ends with a space; write {pattern.strip()!r}"
    if matcher.syntax == "strict wildcard":
        return _spelling_advice(matcher, label, pattern, remedy)
    return ""


def _spelling_advice(matcher: Matcher, label: str, pattern: str, remedy: str) -> str:
    """Return advice if a mute's pattern is not spelled in the way that alerts are stored."""
    usual = _normalise_label_value(matcher.label, pattern)
    if usual == pattern:
        return ""
    missed = f"{label}={pattern if matcher.label == ENVIRONMENTS else usual}"
    as_expression = _as_expression(pattern)
    other = LabelMatcher(label, "=" if as_expression == pattern else "=~", as_expression)
    return f"does not mute an alert with the label {missed}; write {usual!r}, or {remedy.format(other)}"


def _as_expression(pattern: str) -> str:
    """Return the regular expression that the author of a wildcard or a list of names probably meant."""
    names = re.split(r"\s*[,|]\s*", pattern.strip("{} ") if "," in pattern else pattern)
    return re.sub(r"(?<![.\])])\*", ".*", "|".join(names))


def _expression_matcher(matcher: Matcher, label: str, regular_expression: str) -> LabelMatcher:
    """Return a matcher for a regular expression, which is negated if `matcher` is."""
    return LabelMatcher(label, "!~" if matcher.negated else "=~", regular_expression)


@lru_cache(maxsize=4096)
def _usual_name(label: str) -> str:
    name = normalise_label_name(label)
    return "environment" if name in load_identity_rules().environment.labels else name


@lru_cache(maxsize=4096)
def _normalise_label_value(label: str, value: str) -> str:
    """Return a value as alerts are stored with it, such as `production` for `Prod`, or `medium` for `warning`."""
    name = _usual_name(label)
    usual = find_stage_in_name(value) if name in ("environment", ENVIRONMENTS) and value.isalpha() else None
    return usual or (parse_severity_word(value) if name == "severity" else None) or value.lower()
