"""Writes the sections of the overview about hosts. There are none if no host was read."""

from collections.abc import Sequence
from dataclasses import replace
from datetime import datetime

from incident_commander.core.telemetry import Observations
from incident_commander.llm.investigation.briefing.platform_states import HostFact, StateBriefing
from incident_commander.llm.investigation.citations import Section
from incident_commander.llm.investigation.telemetry_tools import interleave_groups

from .collecting import collect_host_facts, describe_host_coverage, rank_host_fact

MAX_SECTION_CHARACTERS = 3_500
"""About a sixth of an overview. The events are in time order, so cutting a longer section would lose the latest."""
_MAX_DIFF_LINES = 12
_FAIR_SHARE = 3
"""The number of facts on one topic that a component gets before all the others have had their turn."""


def describe_hosts(seen: Observations, onset: datetime) -> StateBriefing:
    """Return the notable facts, with one section about the hosts' states and one about their events."""
    facts = _select_notable_facts(seen, onset)
    states = _section("unusual states on hosts", [fact for fact in facts if fact.at is None])
    states = replace(states, notes=[*states.notes, *describe_host_coverage(seen.hosts, seen.window.start)])
    events = _section("events on hosts, oldest first", [fact for fact in facts if fact.at])
    return StateBriefing((states, events), facts)


def _select_notable_facts(seen: Observations, onset: datetime) -> list[HostFact]:
    """Return the unusual states and the events of all hosts, the most important first."""
    facts = [fact for host in seen.hosts for fact in collect_host_facts(host, onset) if fact.at or not fact.is_minor]
    facts.sort(key=lambda each: rank_host_fact(each, onset))
    return sorted(
        interleave_groups(facts, lambda each: (each.component, each.topic), _FAIR_SHARE), key=lambda f: f.is_minor
    )


def _section(name: str, facts: Sequence[HostFact]) -> Section:
    shown, room = [], MAX_SECTION_CHARACTERS
    for fact in facts:
        size = sum(map(len, fact.lines(_MAX_DIFF_LINES)))
        if size > room:  # The statement may still fit without its diff.
            fact = replace(fact, text=f"{fact.text}; `read_host` shows its diff", diff="") if fact.diff else fact
            size = len(fact.text)
        if size <= room:
            shown.append(fact)
            room -= size
    shown.sort(key=lambda each: each.at.timestamp() if each.at else 0.0)
    left_out = len(facts) - len(shown)
    notes = [f"{left_out} more were left out, which `read_host` shows."] if left_out else []
    return Section(name, [line for each in shown for line in each.lines(_MAX_DIFF_LINES)], True, notes=notes)
