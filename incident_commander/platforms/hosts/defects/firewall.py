"""Observes the firewall rules that began to block traffic to or from a host's services."""

import ipaddress
import re
import shlex
from collections.abc import Iterable, Iterator

from incident_commander.core.base import ServiceName
from incident_commander.core.hosts import FirewallChange
from incident_commander.diagnosis.observations.observation import Advice, Observation
from incident_commander.diagnosis.words import quote_log_message

from .view import HostView, describe_event_time

_BLOCKS = re.compile(r"\b(?:drop|reject)\b", re.IGNORECASE)
_ACCEPTS = re.compile(r"\baccept\b", re.IGNORECASE)
_PORTS = re.compile(r"[ds]ports? (\{[^}]*\}|[\d,:-]+)")
_PORT_RANGE = re.compile(r"(\d{1,5})(?:[-:](\d{1,5}))?")
_SOURCE = re.compile(r"(?:saddr|(?<![!]) -s|^-s) ([\da-f.:/]+)")
_DESTINATION = re.compile(r"(?:daddr|(?<![!]) -d|^-d) ([\da-f.:/]+)")
_PLAIN_NFT_RULE = re.compile(r"[\w .,:/{}!=<>@&\"-]+")
"""A rule without a semicolon, which would let a second command into the one that a person is asked to run."""
_MAX_RULE_CHARACTERS = 120


def observe_blocking_rules(view: HostView) -> Iterator[Observation]:
    """Yield the rules that were added to block traffic, or removed although they allowed it."""
    changes = view.report.firewall_changes
    for index, change in enumerate(changes):
        since = view.time_of(change)
        is_restricting = (_BLOCKS if change.what == "added" else _ACCEPTS).search(change.text)
        undone_at = [view.time_of(each) for each in changes[index + 1 :] if each.subject == change.subject]
        was_undone_in_time = any(not view.is_response(at) for at in undone_at)
        if not is_restricting or was_undone_in_time or _is_about_strangers(change, view):
            continue
        rule = quote_log_message(change.text, _MAX_RULE_CHARACTERS)
        what = f"the firewall rule {rule} was {change.what} on {view.name} {describe_event_time(change)}"
        advice = None if undone_at else _advice(change, view)
        for component in _find_blocked_services(change, view):
            yield view.observation("firewalled", component, what, since, view.fit_of_change(since), advice)


def _is_about_strangers(change: FirewallChange, view: HostView) -> bool:
    """Return whether a rule only concerns public addresses that are not those of our hosts, as a ban does."""
    source = _network(_SOURCE, change.text)
    if source is None or source.is_private or source.prefixlen == 0:
        return False
    return not any(_contains(source, host.report.addresses) for host in view.telemetry.hosts if host.report)


def _find_blocked_services(change: FirewallChange, view: HostView) -> set[ServiceName]:
    """Return the services that listen on a rule's ports, or that connect to them, or else the whole host."""
    ranges = [_range(*each) for ports in _PORTS.findall(change.text) for each in _PORT_RANGE.findall(ports)]
    destination = _network(_DESTINATION, change.text)
    is_to_this_host = destination is None or _contains(destination, (*view.report.addresses, "127.0.0.1"))
    if is_to_this_host and not ranges:
        return {view.machine}

    def has_port(port: int) -> bool:
        return not ranges or any(port in each for each in ranges)

    names = [each.service for each in view.report.listeners if is_to_this_host and has_port(each.port)]
    if not names and "out" in change.chain.lower():
        calls = (each for each in view.report.connections if has_port(each.port))
        names = [each.service for each in calls if destination is None or _contains(destination, [each.address])]
    return set(filter(None, map(view.state.service_named, names)))


def _range(first: str, last: str) -> range:
    return range(int(first), int(last or first) + 1)


def _network(pattern: re.Pattern[str], rule: str) -> ipaddress.IPv4Network | ipaddress.IPv6Network | None:
    address = pattern.search(rule)
    try:
        return ipaddress.ip_network(address[1], strict=False) if address else None
    except ValueError:  # It is the beginning of a name, so the rule may be about any address.
        return None


def _contains(network: ipaddress.IPv4Network | ipaddress.IPv6Network, addresses: Iterable[str]) -> bool:
    for address in addresses:
        try:
            if ipaddress.ip_address(address) in network:
                return True
        except ValueError:  # The report is untrusted, and this is no address.
            continue
    return False


def _advice(change: FirewallChange, view: HostView) -> Advice:
    verb = "delete the new firewall rule" if change.what == "added" else "put the firewall rule back"
    words = _nft_undo(change) if change.tool == "nft" else _iptables_undo(change)
    command = shlex.join(["sudo", change.tool, *words]) if words else ""
    return view.advice(f"firewall chain {change.chain}", f"{verb}, unless its effect is intended.", command)


def _nft_undo(change: FirewallChange) -> list[str]:
    place = f"{change.table} {change.chain}"
    if not _PLAIN_NFT_RULE.fullmatch(place):
        return []
    if change.handle is None:
        return [f"add chain {place} {{ policy accept; }}"]
    if change.what == "added":
        return [*f"delete rule {place} handle {change.handle}".split()]
    return [f"insert rule {place} {change.text}"] if _PLAIN_NFT_RULE.fullmatch(change.text) else []


def _iptables_undo(change: FirewallChange) -> list[str]:
    if change.text == "policy DROP":
        return ["-t", change.table, "-P", change.chain, "ACCEPT"]
    try:
        rule = shlex.split(change.text)
    except ValueError:  # The rule was cut off inside a quotation.
        return []
    # These options make iptables run another program.
    if any(word.startswith(("-M", "--modp")) for word in rule):
        return []
    return ["-t", change.table, "-D" if change.what == "added" else "-I", change.chain, *rule]
