"""Runs the evidence rules of plugins. A rule that fails adds no evidence, and the diagnosis continues without it."""

from collections.abc import Iterator
from functools import partial
from itertools import islice

from incident_commander.core.base import ServiceName
from incident_commander.core.extensions.choice import PluginChoice
from incident_commander.core.extensions.contracts import MAX_WEIGHT, EvidenceRule, Finding
from incident_commander.core.extensions.loading import load_rule_plugins
from incident_commander.core.extensions.plugin import PluginFailed
from incident_commander.core.telemetry import Observations

from ..clues import Clue, Lead
from ..weights import Weights
from .incident_reading import IncidentReading

FIND_SECONDS = 5.0
"""The time limit for one rule in one diagnosis."""
MAX_FINDINGS = 100
"""The maximum number of findings that are read from one rule."""
PREFIX = "plugin:"
"""The prefix that marks the name of a plugin's rule in the evidence of a diagnosis."""
_MAX_CHARACTERS = 300


def collect_plugin_leads(reading: IncidentReading, choice: PluginChoice) -> tuple[Lead, ...]:
    """Return the causes that the enabled plugin rules suggest for known services, sorted by rule name.

    The ranking gives every plugin rule the weight `MAX_WEIGHT`. The weight that the rule declares is applied by scaling
    the strength of its clues instead. A rule with a low weight therefore also has little effect on the built-in rules
    that use the strength of a suggested cause.
    """
    return tuple(_leads(reading, choice))


def get_rule_weight(rule: str, weights: Weights) -> float:
    """Return the weight of a rule. This is `MAX_WEIGHT` for every plugin rule."""
    return MAX_WEIGHT if rule.startswith(PREFIX) else weights[rule]


def run_plugin_rule(rule: EvidenceRule, observations: Observations) -> list[Finding]:
    """Run a rule and keep only its strongest finding per cause, so that its evidence never exceeds its weight."""
    found = list(islice(rule.find(observations), MAX_FINDINGS))
    for each in found:
        if not isinstance(each, Finding) or not isinstance(each.what, str):
            raise TypeError(f"`find` returned a {type(each).__name__}; it must return Finding objects with a text")
        if each.since is not None and each.since.utcoffset() is None:
            raise ValueError("the time of a finding has no time zone")
    return list({(each.service, each.fault): each for each in sorted(found, key=lambda f: abs(f.strength))}.values())


def _leads(reading: IncidentReading, choice: PluginChoice) -> Iterator[Lead]:
    for plugin in load_rule_plugins(choice):
        if not isinstance(rule := plugin.value, EvidenceRule):
            continue
        try:
            findings = plugin.call(partial(run_plugin_rule, rule, reading.telemetry), FIND_SECONDS)
        except PluginFailed:  # it is logged, and `doctor` and /health report it
            continue
        for each in (each for each in findings if each.service in reading.names):
            at = each.since.timestamp() if each.since else None
            what = plugin.without_options(each.what)[:_MAX_CHARACTERS]
            clue = Clue(each.signal, what, float(each.strength * rule.weight / MAX_WEIGHT), at)
            yield Lead(ServiceName(each.service), each.fault, at or reading.onset, (clue,), 0.0, PREFIX + plugin.name)
