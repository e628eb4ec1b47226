"""Decides whether a firewall rule concerns the ports and peers of a service, from the probe's own records alone."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterator, Sequence
from functools import lru_cache
from typing import NamedTuple

from ..collectors.firewall import is_chain_policy, is_usual_client
from ..collectors.firewall_sets import PRIVATE_ADDRESS
from ..limits import Json

MAX_FOLLOWED_JUMPS = 4
"""How far a rule may be from a base chain. The rules of ufw, firewalld and Docker are nearer."""
_QUOTED_TEXT = re.compile(r'"[^"]*"')
_NFT_MATCH = re.compile(r"\b([sd]addr|[sd]port) (!= )?(\{[^}]*\}|\S+)")
_IPTABLES_MATCH = re.compile(r"(?<!\S)(! )?(-[sd]|--[sd]ports?|--src-range|--dst-range) (\S+)")
_IPSET_MATCH = re.compile(r"(! )?--match-set (\S+) (src|dst)")
_PROTOCOL_MATCH = re.compile(r"\b(tcp|udp) [sd]port|(?<!! )-p (\w+)|\b(icmp)(?:v6)? type|(?:l4proto|protocol) (\w+)")
_RULE_VERDICT = re.compile(r"(?:^| )(?:(accept|drop|reject|return)|(?:jump|goto|-j|-g) (\S+))(?!\S)")


class _Match(NamedTuple):
    """A condition of a rule. Its field is `saddr`, `daddr`, `sport` or `dport`."""

    field: str
    is_negated: bool
    values: list[str]


class _Endpoint(NamedTuple):
    """A port that a service listens on or connects to, with the peers that it had before a change."""

    protocol: str
    port: int
    is_served: bool
    peers: list[str]


def get_rule_text(rule: Json) -> str:
    """Return a rule in the words of the program that manages it."""
    return str(rule.get("iptables_text") or rule.get("as_iptables") or rule["text"])


def read_verdict(rule: Json) -> str:
    """Return `accept`, `drop`, `RETURN`, the target of a jump, or an empty string. A rejection counts as a drop."""
    verdict = _RULE_VERDICT.search(_QUOTED_TEXT.sub("", get_rule_text(rule)))
    word = verdict[1] or verdict[2] if verdict else ""
    return {"ACCEPT": "accept", "DROP": "drop", "REJECT": "drop", "reject": "drop", "return": "RETURN"}.get(word, word)


def is_lookup_negated(rule: Json, set_name: str) -> bool:
    """Return whether a rule applies to what is not in a set."""
    return any(match.is_negated and match.values == [f"@{set_name}"] for match in _list_matches(rule))


class FirewallScope:
    """The traffic that a service had until a time."""

    def __init__(self, state: Json, service: str, until: float, removed_rules: Sequence[Json] = ()) -> None:
        self._rules = [*state.get("firewall", {}).values(), *removed_rules]
        self._chains: dict[tuple[str, str], list[Json]] = {}
        for rule in self._rules:
            self._chains.setdefault((rule["table"], rule["chain"]), []).append(rule)
        self._sets = state.get("firewall_sets", {}).get("sets", {})
        self._endpoints = list(_list_endpoints(state, service, until))
        self._own = ["127.0.0.1", "::1", *state.get("host", {}).get("addresses", [])]
        self._own += (listener["address"] for listener in state.get("listeners", {}).values())
        for network in state.get("networks", {}).values():
            self._own += network["addresses"]

    def covers_rule(self, rule: Json, set_name: str = "", element: str = "") -> bool:
        """Return whether a rule can match this traffic. With a set's name, only one element of that set counts."""
        matches = [self._expand_sets(match, rule, set_name, element) for match in _list_matches(rule)]
        if element and not any(match.values == [element] and not match.is_negated for match in matches):
            return False
        for hook, path in self._list_paths(rule, MAX_FOLLOWED_JUMPS):
            of_path = [self._expand_sets(match, jump) for jump in path for match in _list_matches(jump)]
            protocols = {name for step in (rule, *path) for name in _list_protocols(step)}
            endpoints = (endpoint for endpoint in self._endpoints if protocols <= {endpoint.protocol})
            if any(self._matches_endpoint([*matches, *of_path], endpoint, hook) for endpoint in endpoints):
                return True
        return False

    def list_outcomes(self, rule: Json, depth: int = MAX_FOLLOWED_JUMPS) -> set[str]:
        """Return the verdicts that a rule can give this traffic. A jump counts by the rules that it leads to."""
        verdict = "drop" if is_chain_policy(rule) else read_verdict(rule)
        if verdict in ("accept", "drop", "RETURN"):
            return {verdict}
        return self.list_chain_outcomes({**rule, "chain": verdict}, depth - 1) if depth else set()

    def list_chain_outcomes(self, place: Json, depth: int = MAX_FOLLOWED_JUMPS) -> set[str]:
        """Return the verdicts that the rules of a chain can give this traffic."""
        outcomes: set[str] = set()
        for rule in self._chains.get((place["table"], place["chain"]), ()):
            further = self.list_outcomes(rule, depth) - outcomes
            if further and self.covers_rule(rule):  # The second test is slow in a large ruleset.
                outcomes |= further
        return outcomes

    def _list_paths(self, rule: Json, depth: int) -> Iterator[tuple[str, list[Json]]]:
        """Yield each hook from which a packet reaches a rule, with the jumps on the way."""
        if rule.get("hook"):
            yield rule["hook"], []
            return
        for jump in self._rules if depth else ():
            is_jump = rule["chain"] in jump["text"] and read_verdict(jump) == rule["chain"]
            if is_jump and (jump["tool"], jump["table"]) == (rule["tool"], rule["table"]):
                yield from ((hook, [jump, *path]) for hook, path in self._list_paths(jump, depth - 1))

    def _expand_sets(self, match: _Match, rule: Json, set_name: str = "", element: str = "") -> _Match:
        if not match.values[0].startswith("@"):
            return match
        name = match.values[0][1:]
        known = self._sets.get(f"{rule['table']} {name}") or self._sets.get(f" {name}", {"elements": ""})
        if name == set_name:
            return _Match(match.field, False, [element])
        return match._replace(values=known["elements"].splitlines())

    def _matches_endpoint(self, matches: Sequence[_Match], endpoint: _Endpoint, hook: str) -> bool:
        directions = {"input": [True], "prerouting": [True], "ingress": [True], "output": [False]}
        for is_arriving in directions.get(hook, [True, False]):
            port_field = "dport" if is_arriving == endpoint.is_served else "sport"
            own_field, peer_field = ("daddr", "saddr") if is_arriving else ("saddr", "daddr")
            of_ports = [match for match in matches if match.field.endswith("port")]
            has_port = all(_matches_port(match, endpoint.port, port_field) for match in of_ports)
            is_own = all(_matches_address(match, self._own) for match in matches if match.field == own_field)
            names_port = any(not match.is_negated for match in of_ports)
            of_peer = (match for match in matches if match.field == peer_field and not match.is_negated)
            if has_port and is_own and all(_matches_peer(match, endpoint, names_port) for match in of_peer):
                return True
        return False


def _list_endpoints(state: Json, service: str, until: float) -> Iterator[_Endpoint]:
    def is_known(peer: Json) -> bool:
        """A public address counts only if it had been a usual peer when the firewall was changed."""
        is_usual = is_usual_client(peer, state, until)
        return bool(peer["first_seen"] < until and (is_usual or PRIVATE_ADDRESS.match(peer["address"])))

    names = {service, *state.get("services", {}).get(service, {}).get("members", ())}
    listeners = [listener for listener in state.get("listeners", {}).values() if listener["service"] in names]
    clients = filter(is_known, state.get("firewall_traffic", {}).get("clients", {}).values())
    ports = {listener["port"] for listener in listeners}
    addresses = [client["address"] for client in clients if client["port"] in ports]
    yield from (_Endpoint(listener["protocol"], listener["port"], True, addresses) for listener in listeners)
    for call in state.get("connections", {}).values():
        if call["service"] in names and (is_known(call) or PRIVATE_ADDRESS.match(call["address"])):
            yield _Endpoint(call["protocol"], call["port"], False, [call["address"]])


def _list_matches(rule: Json) -> Iterator[_Match]:
    text = _QUOTED_TEXT.sub("", get_rule_text(rule))
    for field, negation, values in _NFT_MATCH.findall(text):
        yield _Match(field, bool(negation), [value.strip() for value in values.strip("{}").split(",")])
    for negation, option, values in _IPTABLES_MATCH.findall(text):
        field = option.lstrip("-")[0] + ("port" if "port" in option else "addr")
        yield _Match(field, bool(negation), values.split(","))
    for negation, name, side in _IPSET_MATCH.findall(text):
        yield _Match(f"{side[0]}addr", bool(negation), [f"@{name}"])


def _list_protocols(rule: Json) -> list[str]:
    return ["".join(names) for names in _PROTOCOL_MATCH.findall(_QUOTED_TEXT.sub("", get_rule_text(rule)))]


def _matches_port(match: _Match, port: int, field: str) -> bool:
    if match.field != field:  # The client's own port is arbitrary.
        return match.is_negated
    ranges = filter(None, (re.fullmatch(r"(\d+)(?:[-:](\d+))?", value) for value in match.values))
    return any(int(bounds[1]) <= port <= int(bounds[2] or bounds[1]) for bounds in ranges) != match.is_negated


def _matches_peer(match: _Match, endpoint: _Endpoint, names_port: bool) -> bool:
    """Samples miss short connections, so a rule for the service's own port may name any private address."""
    is_private = endpoint.is_served and names_port and any(map(PRIVATE_ADDRESS.match, match.values))
    return is_private or _matches_address(match, endpoint.peers)


def _matches_address(match: _Match, addresses: Sequence[str]) -> bool:
    ranges = list(filter(None, map(_parse_address_bounds, match.values)))
    for version, number, _ in filter(None, map(_parse_address_bounds, addresses)):
        if any(family == version and first <= number <= last for family, first, last in ranges) != match.is_negated:
            return True
    return False


@lru_cache(maxsize=4096)
def _parse_address_bounds(text: str) -> tuple[int, int, int] | None:
    """Return the IP version and the first and last number of an address, a network or a range."""
    first, _, last = text.partition("-")
    try:
        start, end = ipaddress.ip_network(first, strict=False), ipaddress.ip_network(last or first, strict=False)
    except ValueError:
        return None
    return start.version, int(start[0]), int(end[-1])
