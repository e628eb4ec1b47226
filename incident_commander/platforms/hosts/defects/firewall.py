"""Observes the firewall changes that began to block traffic which a host's services need.

Each packet that a service needs is followed through the rules as they were before and after a change. A change that
lets all of them pass, such as the ban of a stranger, is no observation, however well its time fits.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

from incident_commander.core.hosts import FirewallChange, FirewallRule
from incident_commander.core.texts.host_texts import describe_order_change, describe_set_change
from incident_commander.core.utilities.grouping import group_pairs
from incident_commander.diagnosis.observations.observation import Advice, Observation
from incident_commander.diagnosis.observations.strongest import MIN_SIZE
from incident_commander.diagnosis.words import quote_log_message

from .firewall_remedies import RESTORE_FIREWALL, FirewallRemedy, build_firewall_remedy
from .firewall_rules import Packet, covers_address, covers_port, is_policy, list_condition_values, match_clause
from .firewall_ruleset import Decision, FirewallRuleset, FirewallStep, list_clauses, list_firewall_steps, name_set
from .firewall_traffic import Peer, ServicePacket, is_stranger, list_flows, list_known_addresses
from .firewall_undo import build_undo_advice
from .view import HostView, describe_event_time

_MAX_RULE_CHARACTERS = 120
_MAX_EXAMINED_STEPS = 60
"""The probe takes a sample each minute, and no older change fits the symptoms."""


class _Block(NamedTuple):
    """A change that blocks a flow.

    Attributes:
        change: Of a changed set, it has only the elements that concern the flow.
        rule: The rule that the change added or removed, or that uses its set.
    """

    flow: ServicePacket
    change: FirewallChange
    rule: FirewallRule
    is_certain: bool


def observe_blocking_rules(view: HostView) -> Iterator[Observation]:
    """Yield the changes of rules and sets after which the firewall drops a packet of a service."""
    is_allowed = any(service.is_allowed(RESTORE_FIREWALL) for service in view.report.services)
    for blocks, step, later in _list_blocks(view):
        remedies = list(_list_step_remedies(blocks, step, later, view)) if is_allowed else []
        yield from _observe_blocks(blocks, remedies, later, view)


def list_firewall_remedies(view: HostView) -> Iterator[FirewallRemedy]:
    """Yield the remedy for each change that came before the symptoms, and that still blocks measured traffic."""
    for blocks, step, later in _list_blocks(view):
        yield from _list_step_remedies(blocks, step, later, view)


def _list_blocks(view: HostView) -> Iterator[tuple[list[_Block], FirewallStep, list[FirewallStep]]]:
    """Yield what each timely step began to block, with the step and the later ones."""
    steps = list_firewall_steps(view.report)
    timely = [step for step in steps if view.fit_of_change(view.time_of(step.changes[0])) >= MIN_SIZE]
    known = list_known_addresses(view) if timely else ()
    for step in timely[-_MAX_EXAMINED_STEPS:]:
        if all(_is_about_strangers(change, step, known) for change in step.changes):
            continue  # Most steps are bans, and listing the flows for each of them would be slow in a large fleet.
        later = [other for other in steps if other.changes[0].at > step.changes[0].at]
        flows = list_flows(view, step.before, _list_named_sources(step), step.changes[0].earliest)
        yield [block for flow in flows if (block := _find_block(flow, step))], step, later


def _list_step_remedies(
    blocks: Sequence[_Block], step: FirewallStep, later: Sequence[FirewallStep], view: HostView
) -> Iterator[FirewallRemedy]:
    present = later[-1].after if later and view.report.firewall else step.after
    lasting = (
        block
        for block in blocks
        if block.is_certain and _find_end(block, later, view) is None and not _is_blocked_twice(block, present)
    )
    by_change = group_pairs(
        ((block.change.subject, block.change.what), (block.flow, block.change)) for block in lasting
    )
    yield from filter(None, (build_firewall_remedy(blocked, present, view) for blocked in by_change.values()))


def _is_blocked_twice(block: _Block, present: FirewallRuleset) -> bool:
    """Return whether a packet would still be dropped without an added rule or element."""
    without = present.apply_changes([block.change], is_undo=True)
    return block.change.what == "added" and any(map(_always_drops, without.list_decisions(block.flow.packet)))


def _build_advice(block: _Block, remedies: Sequence[FirewallRemedy], view: HostView) -> Advice:
    """Return how to undo a change, with the cures that the host allows."""
    advice, undo = build_undo_advice(block.change, view), block.change.undo
    if undo and undo.obstacle:
        return replace(advice, fix=f"{advice.fix} Incident Commander cannot do this. {undo.obstacle}")
    cures = tuple(remedy.cure for remedy in remedies if remedy.is_allowed_on(view.state))
    return replace(advice, cures=cures, change=block.change.reference_on(view.name)) if cures else advice


def _observe_blocks(
    blocks: Sequence[_Block], remedies: Sequence[FirewallRemedy], later: Sequence[FirewallStep], view: HostView
) -> Iterator[Observation]:
    """Yield one observation for each service, or one about the machine if none of its services can be reached."""
    listeners = (listener for listener in view.report.listeners if not listener.is_internal)
    listening = {view.state.service_named(listener.service) for listener in listeners} - {None}
    blocked = {block.flow.service for block in blocks if block.is_certain}
    is_whole_host = len(listening) > 1 and listening <= blocked
    observed = set()
    for block in sorted(blocks, key=lambda block: (not block.is_certain, block.flow.packet.is_reply)):
        component = view.machine if is_whole_host else block.flow.service
        end = None if component in observed else _find_end(block, later, view)
        if component in observed or (end is not None and not view.is_response(end)):
            continue
        observed.add(component)
        since = view.time_of(block.change)
        own = [remedy for remedy in remedies if is_whole_host or component in remedy.services]
        advice = _build_advice(block, own, view) if block.is_certain and end is None else None
        what = _describe_block(block, view)
        observation = view.observation("firewalled", component, what, since, view.fit_of_change(since), advice)
        yield replace(observation, is_vague=not block.is_certain)


def _list_named_sources(step: FirewallStep) -> list[str]:
    """Return the addresses and networks that the changes of a step single out."""
    sources = [source for change in step.changes for source in _list_sources_of(change, step)]
    return [source for source in dict.fromkeys(sources) if not source.endswith("/0")]


def _list_sources_of(change: FirewallChange, step: FirewallStep) -> list[str]:
    sources = list(change.elements)
    for clause in list_clauses(change):
        for condition in clause.conditions:
            if condition.field == "source" and not condition.is_negated:
                sources += list_condition_values(condition, step.after.sets)
    return sources


def _is_about_strangers(change: FirewallChange, step: FirewallStep, known: Peer) -> bool:
    sources = _list_sources_of(change, step)
    return bool(sources) and all(is_stranger(source, known) for source in sources)


def _find_block(flow: ServicePacket, step: FirewallStep) -> _Block | None:
    packet = flow.packet
    if not any(_may_concern(change, packet, step) for change in step.changes):
        return None
    before = list(step.before.list_decisions(packet))
    if any(map(_always_drops, before)):
        return None
    earlier = [decision for decisions in before for decision in decisions]
    earlier_drops = {_identify_trail(decision) for decision in earlier if decision.clause.verdict == "drop"}
    accepting = [rule for decision in earlier if decision.clause.verdict == "accept" for rule in decision.trail]
    for decisions in step.after.list_decisions(packet):
        for drop in decisions:
            is_new = drop.clause.verdict == "drop" and _identify_trail(drop) not in earlier_drops
            if is_new and (culprit := _find_culprit(step, packet, drop.trail, accepting)):
                change, rule = culprit
                has_dropped = bool(change.packets) and rule is drop.trail[-1]
                is_certain = not flow.is_doubtful and (has_dropped or _always_drops(decisions))
                return _Block(flow, change, rule, is_certain)
    return None


def _may_concern(change: FirewallChange, packet: Packet, step: FirewallStep) -> bool:
    """Return whether a change can match a packet at all. That rules out most changes without following the packet."""
    if change.set_name:
        return bool(_select_elements(change, packet))
    return bool(change.order) or any(
        match_clause(clause, packet, step.after.sets) is not False for clause in list_clauses(change)
    )


def _find_culprit(
    step: FirewallStep, packet: Packet, dropping: Sequence[FirewallRule], accepting: Sequence[FirewallRule]
) -> tuple[FirewallChange, FirewallRule] | None:
    """Return the change that leads a packet to a drop, or away from its acceptance, with the rule that it affects.

    A change is preferred if undoing it alone lets the packet pass, whatever its kind, and then if that opens little.
    """
    culprits = []
    for change in (change for change in step.changes if _may_concern(change, packet, step)):
        affected = [rule for rule in (*dropping[::-1], *accepting[::-1]) if _affects_rule(change, rule, packet)]
        # The counter of an accepting rule says nothing about an element that left its set.
        rules = [rule for rule in affected if change.packets != 0 or (change.set_name and rule not in dropping)]
        is_enough = not _may_drop(step.after.apply_changes([change], is_undo=True), packet)
        if rules or (is_enough and not affected and not change.set_name):
            rank = (not is_enough, is_policy(change.text), not change.set_name, change.what == "added")
            culprits.append((rank, change, rules[0] if rules else change))
    if not culprits:
        return None
    _, change, rule = min(culprits, key=lambda culprit: culprit[0])
    return change.updated({"elements": _select_elements(change, packet)}), rule


def _affects_rule(change: FirewallChange, rule: FirewallRule, packet: Packet) -> bool:
    if not change.set_name:
        return _identify(change) == _identify(rule)
    conditions = [condition for clause in list_clauses(rule) for condition in clause.conditions]
    uses_set = any(f"@{name_set(change.table, change.set_name)}" in condition.values for condition in conditions)
    return uses_set and bool(_select_elements(change, packet))


def _select_elements(change: FirewallChange, packet: Packet) -> tuple[str, ...]:
    """Return the changed elements of a set that contain an address or a port of a packet."""
    addresses, ports = (*packet.source, *packet.destination), (packet.port, packet.source_port)
    return tuple(
        element
        for element in change.elements
        if element.endswith("/0") or covers_address(element, addresses) or covers_port(element, ports)
    )


def _always_drops(decisions: Sequence[Decision]) -> bool:
    are_all_drops = all(decision.clause.verdict == "drop" for decision in decisions)
    return are_all_drops and any(decision.is_certain for decision in decisions)


def _may_drop(ruleset: FirewallRuleset, packet: Packet) -> bool:
    chains = ruleset.list_decisions(packet)
    return any(decision.clause.verdict == "drop" for decisions in chains for decision in decisions)


def _find_end(block: _Block, later: Sequence[FirewallStep], view: HostView) -> float | None:
    """Return when a change was undone, or when another change let its packet pass again."""
    for step in _skip_reverted_fixes(block.change, later):
        is_undone = any(_reverses(change, block.change) for change in step.changes)
        if is_undone or (view.report.firewall is not None and not _may_drop(step.after, block.flow.packet)):
            return view.time_of(step.changes[0])
    return None


def _skip_reverted_fixes(change: FirewallChange, later: Sequence[FirewallStep]) -> Sequence[FirewallStep]:
    """Return the steps after the last one in which the probe reverted its own fix, and so put a change back."""
    what = "removed" if change.what == "added" else "added"
    opposite = change.updated({"what": what, "order": change.earlier_order, "earlier_order": change.order})
    for position in reversed(range(len(later))):
        if any(edit.is_by_probe and _reverses(edit, opposite) for edit in later[position].changes):
            return later[position + 1 :]
    return later


def _reverses(change: FirewallChange, earlier: FirewallChange) -> bool:
    if change.order or earlier.order:
        return _identify(change) == _identify(earlier) and change.order == earlier.earlier_order
    if change.what == earlier.what or change.set_name != earlier.set_name:
        return False
    if change.set_name:
        return change.table == earlier.table and set(earlier.elements) <= set(change.elements)
    return _identify(change) == _identify(earlier)


def _identify(rule: FirewallRule) -> tuple[str, ...]:
    return rule.tool, rule.table, rule.chain, rule.text


def _identify_trail(decision: Decision) -> tuple[tuple[str, ...], ...]:
    return tuple(map(_identify, decision.trail))


def _describe_block(block: _Block, view: HostView) -> str:
    change, rule = block.change, quote_log_message(block.rule.as_iptables or block.rule.text, _MAX_RULE_CHARACTERS)
    when = f"on {view.name} {describe_event_time(change)}"
    if change.order:
        return f"{describe_order_change(change)} {when}"
    if change.set_name:
        elements = describe_set_change(change.updated({"element_count": len(change.elements)}))
        return f"{elements} {when}, and the rule {rule} uses that set"
    return f"the firewall rule {rule} was {change.what} {when}"
