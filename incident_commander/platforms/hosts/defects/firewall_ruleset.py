"""Follows a packet through a host's firewall, as it was before and after each change."""

import re
from collections.abc import Generator, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import groupby
from typing import NamedTuple

from incident_commander.core.hosts import Firewall, FirewallChange, FirewallRule, HostReport
from incident_commander.core.utilities.grouping import group_by

from .firewall_rules import Clause, Packet, Sets, is_policy, match_clause, parse_rule

_MAX_JUMPS = 16
"""The kernel allows no longer sequence of jumps."""
_VERSIONS_OF_FAMILY = {"ip": (4,), "ip6": (6,), "inet": (4, 6), "netdev": (4, 6)}
_USUAL_CHAIN_NAMES = {
    "prerouting": r"prerouting",
    "forward": r"forward|fwd|docker|cni|kube|netavark|libvirt",
    "output": r"out|postrouting",
}

Chain = tuple[str, str, str]
"""The tool, the table and the name of a chain."""


class Decision(NamedTuple):
    """A verdict that a packet can get, with the jumps that lead to its rule and, last, the rule itself."""

    clause: Clause
    trail: tuple[FirewallRule, ...]
    is_certain: bool


@dataclass(frozen=True, slots=True)
class FirewallRuleset:
    """The rules of each chain in their order, and the elements of each set."""

    chains: Mapping[Chain, Sequence[FirewallRule]]
    sets: Sets

    def list_decisions(self, packet: Packet) -> Iterator[list[Decision]]:
        """Yield the possible verdicts of each base chain that a packet passes. All but the last one are uncertain."""
        for chain, rules in self.chains.items():
            tool, table, _ = chain
            versions = _VERSIONS_OF_FAMILY.get(table.partition(" ")[0], ()) if tool == "nft" else (4,)
            if packet.version in versions and any(rule.hook in packet.hooks for rule in rules):
                yield list(self._follow_base_chain(chain, packet))

    def list_chain(self, place: FirewallRule) -> Sequence[FirewallRule]:
        return self.chains.get(_chain_of(place), ())

    def list_table(self, place: FirewallRule) -> list[FirewallRule]:
        chains = (rules for chain, rules in self.chains.items() if chain[:2] == (place.tool, place.table))
        return [rule for rules in chains for rule in rules]

    def apply_changes(self, changes: Sequence[FirewallChange], *, is_undo: bool = False) -> FirewallRuleset:
        """Return the ruleset with the changes of one sample, or without them. It may have some of them already."""
        chains, sets = dict(self.chains), dict(self.sets)
        adding = "removed" if is_undo else "added"
        for change in sorted(changes, key=lambda change: _rank_change(change, adding)):
            if change.order:
                order = change.earlier_order if is_undo else change.order
                chains[_chain_of(change)] = _arrange_rules(chains.get(_chain_of(change), ()), order)
            elif change.set_name:
                elements = sets.get(name_set(change.table, change.set_name), frozenset())
                change_elements = elements.union if change.what == adding else elements.difference
                sets[name_set(change.table, change.set_name)] = change_elements(change.elements)
            else:
                rules = chains.get(_chain_of(change), ())
                chains[_chain_of(change)] = _change_rule(rules, change, is_added=change.what == adding)
        return FirewallRuleset(chains, sets)

    def _follow_base_chain(self, chain: Chain, packet: Packet) -> Iterator[Decision]:
        is_decided = yield from self._follow(chain, packet, (), True, {chain})
        policy = next((rule for rule in self.chains[chain] if is_policy(rule.text)), None)
        if policy and not is_decided:
            yield Decision(list_clauses(policy)[0], (policy,), True)

    def _follow(
        self, chain: Chain, packet: Packet, trail: tuple[FirewallRule, ...], is_certain: bool, visited: set[Chain]
    ) -> Generator[Decision, None, bool]:
        """Yield the verdicts in a chain and in those that it jumps to. Return whether one of them always applies."""
        for rule, clause, matches in self._list_matches(chain, packet):
            is_decided = clause.verdict in ("accept", "drop", "dnat")
            if is_decided:
                yield Decision(clause, (*trail, rule), is_certain and matches)
            elif (target := (*chain[:2], clause.target)) not in visited and len(trail) < _MAX_JUMPS:
                visited.add(target)
                is_decided = yield from self._follow(target, packet, (*trail, rule), is_certain and matches, visited)
            if matches and (is_decided or clause.verdict != "jump"):
                return is_decided
            is_certain &= clause.verdict != "return"
        return False

    def _list_matches(self, chain: Chain, packet: Packet) -> Iterator[tuple[FirewallRule, Clause, bool]]:
        """Yield the clauses of a chain that a packet can match, each with whether it certainly does."""
        for rule in self.chains.get(chain, ()):
            for clause in () if is_policy(rule.text) else list_clauses(rule):
                if (matches := match_clause(clause, packet, self.sets)) is not False:
                    yield rule, clause, bool(matches)


class FirewallStep(NamedTuple):
    """The changes that one sample found, with the firewall before and after them."""

    changes: Sequence[FirewallChange]
    before: FirewallRuleset
    after: FirewallRuleset


def list_firewall_steps(report: HostReport) -> list[FirewallStep]:
    """Return the history of a host's firewall, oldest first. It is worked out backwards from the present rules."""
    samples = [list(changes) for _, changes in groupby(report.firewall_changes, key=lambda change: change.at)]
    if report.firewall is None:
        return [_build_isolated_step(changes) for changes in samples]
    steps, ruleset = [], _build_ruleset(report.firewall)
    for changes in reversed(samples):
        after = ruleset.apply_changes(changes)
        ruleset = after.apply_changes(changes, is_undo=True)
        steps.append(FirewallStep(changes, ruleset, after))
    return steps[::-1]


def list_clauses(rule: FirewallRule) -> tuple[Clause, ...]:
    if rule.as_iptables:
        return parse_rule("iptables", rule.table, rule.as_iptables)
    return parse_rule(rule.tool, rule.table, rule.text)


def name_set(table: str, name: str) -> str:
    """Return the key of a set in `FirewallRuleset.sets`. A set of ipset has no table."""
    return f"{table} {name}".strip()


def _change_rule(rules: Sequence[FirewallRule], change: FirewallChange, *, is_added: bool) -> Sequence[FirewallRule]:
    others = [rule for rule in rules if rule.text != change.text]
    if not is_added:
        return others
    if len(others) < len(rules):  # The chain has it already.
        return rules
    others.insert(change.position or 0, change)
    return others


def _rank_change(change: FirewallChange, adding: str) -> tuple[int, int]:
    """Rules are removed, then reordered and then added, because a position counts the rules in their final order."""
    if change.order:
        return 1, 0
    return 2 if change.what == adding else 0, change.position or 0


def _arrange_rules(rules: Sequence[FirewallRule], order: Sequence[str]) -> list[FirewallRule]:
    """Return a chain in which some rules have exchanged their places, so that they are in an order."""
    moved = iter(sorted((rule for rule in rules if rule.text in order), key=lambda rule: order.index(rule.text)))
    return [next(moved) if rule.text in order else rule for rule in rules]


def _chain_of(rule: FirewallRule) -> Chain:
    return rule.tool, rule.table, rule.chain


def _build_ruleset(firewall: Firewall) -> FirewallRuleset:
    sets = {name_set(known.table, known.name): frozenset(known.elements) for known in firewall.sets}
    return FirewallRuleset(_group_by_chain(firewall.rules), sets)


def _group_by_chain(rules: Iterable[FirewallRule]) -> dict[Chain, list[FirewallRule]]:
    return group_by(rules, _chain_of)


def _build_isolated_step(changes: Sequence[FirewallChange]) -> FirewallStep:
    """Return a step for a report without the other rules. What a removed rule accepted is assumed to be dropped."""
    rules = [_guess_hook(change) for change in changes if not change.set_name]
    for change in changes:
        rules += (_guess_hook(_build_rule_of_set(change, text)) for text in change.used_by)
    removed = [rule for rule in rules if isinstance(rule, FirewallChange) and rule.what == "removed"]
    kept = [rule for rule in rules if rule not in removed]
    no_longer_accepted = [rule.updated({"text": _turn_into_drop(rule.text)}) for rule in removed if _accepts(rule)]
    unchanged = [rule for rule in kept if not isinstance(rule, FirewallChange)]
    set_changes = [change for change in changes if change.set_name]
    before = FirewallRuleset(_group_by_chain((*removed, *unchanged)), {}).apply_changes(set_changes, is_undo=True)
    after = FirewallRuleset(_group_by_chain((*kept, *no_longer_accepted)), {}).apply_changes(set_changes)
    return FirewallStep(changes, before, after)


def _build_rule_of_set(change: FirewallChange, text: str) -> FirewallRule:
    return FirewallRule(tool=change.tool, table=change.table, chain=change.chain, text=text)


def _guess_hook(rule: FirewallRule) -> FirewallRule:
    hooks = (hook for hook, pattern in _USUAL_CHAIN_NAMES.items() if re.search(pattern, rule.chain, re.IGNORECASE))
    return rule if rule.hook else rule.updated({"hook": next(hooks, "input")})


def _accepts(rule: FirewallRule) -> bool:
    return any(clause.verdict == "accept" for clause in list_clauses(rule))


def _turn_into_drop(text: str) -> str:
    return re.sub(r"\baccept\b", "drop", text).replace("-j ACCEPT", "-j DROP")
