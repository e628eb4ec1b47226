"""Decides whether security groups, network ACLs and routes allow a TCP connection over IPv4.

A connection counts as blocked only if the configuration that was read proves it.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from ipaddress import IPv4Network, ip_network

from ...domain.account import AccountState, Resource, Rule

_INTERNET = IPv4Network("0.0.0.0/0")
_EPHEMERAL_PORT = 49152
"""A port that every operating system's clients use as their own end of a connection."""
_DEFAULT_ACL_RULE = 32767
_AUTHORIZE = "aws ec2 authorize-security-group-{way} --group-id {group} --protocol tcp --port {port}"


@dataclass(frozen=True, slots=True)
class Block:
    """What blocks a connection. `fix` and `command` are templates for `values`.

    Attributes:
        is_broken: Whether the configuration cannot be intended, as with a route to a deleted gateway.
    """

    resources: Sequence[Resource]
    why: str
    fix: str
    command: str
    values: dict[str, str]
    is_broken: bool = False


def block_between(caller: Resource, target: Resource, port: int, state: AccountState) -> Block | None:
    """Return what blocks a connection from a resource in a VPC to another one, or to a host on the internet."""
    own, theirs = (state.linked(each, "security_group") for each in (caller, target))
    if not all(each.is_current and not each.is_missing for each in (*own, *theirs)):
        return None
    here, there = (state.linked(each, "subnet") for each in (caller, target))
    near, far = _ranges(here), [_INTERNET] if target.kind == "host" else _ranges(there)
    if theirs and not _admits(theirs, "in", port, own, near):
        values = {"way": "ingress", "group": theirs[0].id, "port": str(port), "peer": own[0].id}
        why, fix = "has no rule that allows it", "Allow port {port} from {peer} in the security group {group}."
        return Block(theirs, f"the {theirs[0].label} {why}", fix, _AUTHORIZE + " --source-group {peer}", values)
    if not _admits(own, "out", port, theirs, far):
        values = {
            "way": "egress",
            "group": own[0].id,
            "port": str(port),
            "peer": theirs[0].id if theirs else "0.0.0.0/0",
        }
        why, fix = "has no outbound rule that allows it", "Allow port {port} to {peer} in the security group {group}."
        command = _AUTHORIZE + (" --source-group {peer}" if theirs else " --cidr {peer}")
        return Block(own, f"the {own[0].label} {why}", fix, command, values)
    # Network ACLs keep no state, so the answer needs rules of its own. They do not apply within a subnet.
    ends = [(each, far, (port, _EPHEMERAL_PORT)) for each in here] + [
        (each, near, (_EPHEMERAL_PORT, port)) for each in there
    ]
    filtered = (
        _acl_block(acl, direction, number, peer)
        for subnet, peers, ports in ends
        for acl in state.linked(subnet, "network_acl")
        for peer in peers
        for direction, number in zip(("out", "in"), ports, strict=True)
        if peer not in _ranges([subnet])
    )
    routed = (_route_block(subnet, peer, state) for subnet in here for peer in far)
    return next(filter(None, (*filtered, *routed)), None)


def _admits(
    groups: Sequence[Resource], direction: str, port: int, peers: Sequence[Resource], ranges: Sequence[IPv4Network]
) -> bool:
    """Return whether a rule may allow a connection. If the peer's addresses are unknown, any range may."""
    for rule in (each for group in groups for each in group.rules if _applies(each, direction, port)):
        if rule.peer in (each.id for each in peers) or rule.peer.startswith("pl-"):
            return True
        if (allowed := _range(rule.peer)) and (allowed == _INTERNET or not ranges):
            return True
        if allowed and any(allowed.is_global if each == _INTERNET else allowed.overlaps(each) for each in ranges):
            return True
    return False


def _acl_block(acl: Resource, direction: str, port: int, peer: IPv4Network) -> Block | None:
    rules = (each for each in acl.rules if _applies(each, direction, port) and _contains(each, peer))
    first = min(rules, key=lambda each: each.number, default=None)
    if not acl.is_current or not acl.rules or (first and first.allows):
        return None
    traffic, values = f"{direction}bound traffic on port {port}", {"acl": acl.id}
    if first is None or first.number >= _DEFAULT_ACL_RULE:
        why, command = (
            f"no rule of the {acl.label} allows {traffic}",
            "aws ec2 describe-network-acls --network-acl-ids {acl}",
        )
        return Block([acl], why, "Allow that traffic in the network ACL {acl}.", command, values)
    values |= {"rule": str(first.number), "way": "egress" if direction == "out" else "ingress"}
    command = "aws ec2 delete-network-acl-entry --network-acl-id {acl} --rule-number {rule} --{way}"
    why = f"rule {first.number} of the {acl.label} denies {traffic}"
    return Block([acl], why, "Remove rule {rule} from the network ACL {acl}.", command, values)


def _route_block(subnet: Resource, peer: IPv4Network, state: AccountState) -> Block | None:
    main = [table for vpc in state.linked(subnet, "vpc") for table in state.linked(vpc, "route_table")]
    table = next(iter(state.linked(subnet, "route_table") or main), None)
    if table is None or not table.is_current:
        return None
    routes = (each for each in table.rules if _contains(each, peer))
    route = max(routes, key=lambda each: int(each.peer.partition("/")[2]), default=None)
    gateway = state.find(route.target) if route else None
    is_gone = gateway and (gateway.is_missing or gateway.value("State") in ("deleted", "deleting", "failed"))
    if route and route.allows and not is_gone:
        return None
    working = (each.id for each in state.of("nat_gateway") if each.value("State") == "available")
    values = {"table": table.id, "range": route.peer if route else str(peer), "nat": next(working, "NAT_GATEWAY_ID")}
    values["verb"] = "replace" if route else "create"
    command = "aws ec2 {verb}-route --route-table-id {table} --destination-cidr-block {range} --nat-gateway-id {nat}"
    fix = "In the route table {table}, route {range} through a working NAT gateway."
    if peer != _INTERNET:
        command = "aws ec2 describe-route-tables --route-table-ids {table}"
        fix = "In the route table {table}, route {range} through a working peering connection or transit gateway."
    if route is None:
        return Block([table], f"the {table.label} has no route to {peer}", fix, command, values)
    target = f"the {gateway.label}" if gateway else route.target
    why = f"the route to {route.peer} in the {table.label} leads to {target}, which no longer exists"
    return Block([table, *filter(None, [gateway])], why, fix, command, values, is_broken=True)


def _applies(rule: Rule, direction: str, port: int) -> bool:
    return rule.direction == direction and rule.ports[0] <= port <= rule.ports[1]


def _contains(rule: Rule, peer: IPv4Network) -> bool:
    return (within := _range(rule.peer)) is not None and peer.subnet_of(within)


def _ranges(subnets: Sequence[Resource]) -> list[IPv4Network]:
    return [found for each in subnets if (found := _range(each.value("CidrBlock")))]


def _range(text: str) -> IPv4Network | None:
    try:
        found = ip_network(text, strict=False)
    except ValueError:
        return None
    return found if isinstance(found, IPv4Network) else None
