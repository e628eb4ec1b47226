"""Quotes enough of a firewall's chain for a reader to see what a change does."""

from incident_commander.core.hosts import FirewallChange
from incident_commander.diagnosis.words import quote_log_message

from .firewall_ruleset import FirewallRuleset, FirewallStep, list_clauses

_MAX_QUOTED_RULES = 8
_MAX_RULES_AHEAD = 3
_MAX_RULE_CHARACTERS = 120


def describe_changed_chains(step: FirewallStep) -> dict[FirewallChange, str]:
    """Return the text that follows the last change of each chain. It begins with the end of that change's sentence."""
    last_changes = {(rule.tool, rule.table, rule.chain): rule for rule in step.changes if not rule.set_name}
    return {change: _describe_chain(change, step.after) for change in last_changes.values()}


def _describe_chain(change: FirewallChange, ruleset: FirewallRuleset) -> str:
    rules = ruleset.list_chain(change)
    if not rules:
        return ". The chain was then empty"
    places = (index for index, rule in enumerate(rules) if rule.text in change.order)
    start = max(0, min(next(places, change.position or 0) - _MAX_RULES_AHEAD, len(rules) - _MAX_QUOTED_RULES))
    shown = rules[start : start + _MAX_QUOTED_RULES]
    quoted = ", ".join(quote_log_message(rule.as_iptables or rule.text, _MAX_RULE_CHARACTERS) for rule in shown)
    part = "The rules" if len(shown) == len(rules) else f"Rules {start + 1} to {start + len(shown)}"
    text = f". {part} of the chain were then, in this order: {quoted}"
    for rule in () if change.hook else ruleset.list_table(change):
        if any(clause.target == change.chain for clause in list_clauses(rule)):
            return f"{text}. Packets reach it through {quote_log_message(rule.text, _MAX_RULE_CHARACTERS)}"
    return text
