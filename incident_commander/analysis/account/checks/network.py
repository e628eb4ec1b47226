"""Checks whether each resource can reach those that it calls, by the security groups, network ACLs and routes."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from ipaddress import IPv4Network, ip_network

from ....domain.account import Resource, Rule
from ...cluster.finding import CERTAIN, LATENT, POSSIBLE, PROVEN, Finding
from ..explaining import RECENT_SECONDS, Blamed, blamed_for, finding_of
from ..signatures import Signature
from ..view import Account, Logged

_NO_ANSWER = re.compile(r"timed?.?out|ETIMEDOUT|E(?:HOST|NET)UNREACH|unreachable|no route|link failure", re.I)
_PORT = re.compile(r"(?:[\w\]]:|port[ =]+)(\d{2,5})\b(?![:.]\d)")
_HEALTH_CHECK = re.compile(r"Target\.Timeout|Request timed out")
_INTERNET, _EPHEMERAL = IPv4Network("0.0.0.0/0"), 49152
_SETTINGS = re.compile(r"securityGroup|subnet", re.I)
_CALLS = re.compile(r"Revoke|ModifySecurityGroupRules|NetworkAcl|Route|DeleteNatGateway|DetachInternetGateway")


@dataclass(frozen=True, slots=True)
class _Path:
    """A connection. `target` is a resource in the VPC or a host outside it.

    Attributes:
        is_assumed: Whether nothing but the call graph or a removed rule suggests that the connection is direct.
    """

    caller: Resource
    target: Resource
    port: int
    is_assumed: bool = False


@dataclass(frozen=True, slots=True)
class _Block:
    """What blocks a connection, with the fix and its command."""

    resources: Sequence[Resource]
    why: str
    fix: str
    command: str
    values: dict[str, str]


def blocked_path(account: Account) -> Iterator[Finding]:
    """Report each connection that the network's configuration does not allow."""
    for path in _paths(account):
        if path.caller.service and (block := _block(path, account)) and (found := _finding(path, block, account)):
            yield found


def _paths(account: Account) -> Iterator[_Path]:
    state = account.state
    inside = [each for each in state.resources if each.is_current and state.linked(each, "security_group")]
    for caller in inside:
        known = set()
        for link in (each for each in caller.links if each.kind == "calls"):
            other = state.find(link.to)
            for target in [other, *state.referring(other, "part")] if other else ():
                ports = (target.value("ports") or target.value("port")).split(", ")
                port = link.port or int((other and other.value("port")) or ports[0] or 0)
                if port and (target in inside or (target.kind == "host" and _is_public(target.name))):
                    known.add(target.service)
                    yield _Path(caller, target, port)
        for target in (each for each in inside if each.service not in (*known, caller.service)):
            if target.value("port").isdigit() and target.kind != "load_balancer":
                yield _Path(caller, target, int(target.value("port")), is_assumed=True)
        if caller.kind in ("ecs_service", "lambda_function", "auto_scaling_group") and None not in known:
            yield _Path(caller, Resource(kind="host", id="", name="the internet"), 443, is_assumed=True)


def _is_public(host: str) -> bool:
    return not host.endswith((".local", ".internal", ".amazonaws.com", ".corp", ".lan"))


def _block(path: _Path, account: Account) -> _Block | None:
    state, port = account.state, path.port
    own, theirs = (state.linked(each, "security_group") for each in (path.caller, path.target))
    if not all(each.is_current and not each.is_missing for each in (*own, *theirs)):
        return None
    here, there = (state.linked(each, "subnet") for each in (path.caller, path.target))
    near, far = _ranges(here), [_INTERNET] if path.target.kind == "host" else _ranges(there)
    values = {"port": str(port), "own": own[0].id, "theirs": theirs[0].id if theirs else ""}
    rule = "--protocol tcp --port {port}"
    if theirs and not _admits(theirs, "in", port, own, near):
        command = f"aws ec2 authorize-security-group-ingress --group-id {{theirs}} {rule} --source-group {{own}}"
        why = f"the {theirs[0].label} has no rule that allows it"
        return _Block(theirs, why, "Allow port {port} from {own} in the security group {theirs}.", command, values)
    if not _admits(own, "out", port, theirs, far):
        peer = "--source-group {theirs}" if theirs else "--cidr 0.0.0.0/0"
        command = f"aws ec2 authorize-security-group-egress --group-id {{own}} {rule} {peer}"
        why = f"the {own[0].label} has no outbound rule that allows it"
        return _Block(own, why, "Allow outbound traffic to port {port} in the security group {own}.", command, values)
    # Network ACLs keep no state, so the answer needs rules of its own.
    for subnets, peers, ports in ((here, far, (port, _EPHEMERAL)), (there, near, (_EPHEMERAL, port))):
        for subnet in subnets:
            others = [each for each in peers if each not in _ranges([subnet])]
            for acl in state.linked(subnet, "network_acl"):
                if blocked := _acl_block(acl, others, *ports):
                    return blocked
    return next(filter(None, (_route_block(each, far, account) for each in here)), None)


def _admits(groups: Sequence[Resource], direction: str, port: int, peers: Sequence[Resource], ranges: Sequence[IPv4Network]) -> bool:
    """Return whether a rule may allow a connection. If the peer's addresses are unknown, any private range may."""
    for rule in (each for group in groups for each in group.rules if each.direction == direction and _has(each, port)):
        allowed = _range(rule.peer)
        if rule.peer in (each.id for each in peers) or rule.peer.startswith("pl-"):
            return True
        if allowed and (allowed == _INTERNET or any(_covers(allowed, each) for each in ranges) or not ranges):
            return True
    return False


def _covers(allowed: IPv4Network, peer: IPv4Network) -> bool:
    return allowed.is_global if peer == _INTERNET else allowed.overlaps(peer)


def _acl_block(acl: Resource, peers: Sequence[IPv4Network], outbound: int, inbound: int) -> _Block | None:
    for peer in peers if acl.is_current and acl.rules else ():
        for direction, port in (("out", outbound), ("in", inbound)):
            rules = (each for each in acl.rules if each.direction == direction and _has(each, port))
            fitting = (each for each in rules if (within := _range(each.peer)) and peer.subnet_of(within))
            first = min(fitting, key=lambda each: each.number, default=None)
            if first is None or not first.allows:
                is_explicit = first is not None and first.number < 32767  # noqa: PLR2004 - the default rule
                values = {"acl": acl.id, "rule": str(first.number) if first else ""}
                way = "--egress" if direction == "out" else "--ingress"
                if is_explicit:
                    why = f"rule {values['rule']} of the {acl.label} denies {direction}bound traffic on port {port}"
                    command = f"aws ec2 delete-network-acl-entry --network-acl-id {{acl}} --rule-number {{rule}} {way}"
                    return _Block([acl], why, "Remove rule {rule} from the network ACL {acl}.", command, values)
                why = f"no rule of the {acl.label} allows {direction}bound traffic on port {port}"
                command = "aws ec2 describe-network-acls --network-acl-ids {acl}"
                return _Block([acl], why, "Allow that traffic in the network ACL {acl}.", command, values)
    return None


def _route_block(subnet: Resource, peers: Sequence[IPv4Network], account: Account) -> _Block | None:
    state = account.state
    main = [table for vpc in state.linked(subnet, "vpc") for table in state.linked(vpc, "route_table")]
    for table in [each for each in (state.linked(subnet, "route_table") or main) if each.is_current][:1]:
        for peer in peers:
            routes = [(within.prefixlen, each) for each in table.rules if (within := _range(each.peer)) and peer.subnet_of(within)]
            route = max(routes, key=lambda each: each[0], default=(0, None))[1]
            gateway = state.find(route.target) if route else None
            is_gone = gateway is not None and (gateway.is_missing or gateway.value("State") in ("deleted", "deleting", "failed"))
            if route is not None and route.allows and not is_gone:
                continue
            working = [each.id for each in state.of("nat_gateway") if each.value("State") == "available" and each is not gateway]
            values = {"table": table.id, "range": route.peer if route else str(peer), "nat": next(iter(working), "NAT_GATEWAY_ID")}
            command = f"aws ec2 {'replace' if route else 'create'}-route --route-table-id {{table}} --destination-cidr-block {{range}} --nat-gateway-id {{nat}}"
            why = f"the {table.label} has no route to {peer}"
            if route is not None:
                why = f"the route to {route.peer} in the {table.label} leads to {gateway.label if gateway else route.target}, which no longer exists"
            return _Block([table, *filter(None, [gateway])], why, "Add a route to {range} through a working NAT gateway to the route table {table}.", command, values)
    return None


def _finding(path: _Path, block: _Block, account: Account) -> Finding | None:
    caller, target = path.caller, path.target
    service = caller.service if caller.kind != "load_balancer" else target.service
    logged, is_named = _timeouts(path, account)
    groups = account.state.linked(target, "target_group") if caller.kind == "load_balancer" else ()
    is_named = is_named or any(_HEALTH_CHECK.search(each.text) for group in groups for each in group.reports)
    since = logged.since if logged else account.onset
    signature = Signature(
        fault="network_fault", what="{caller} cannot reach {target} on port {port}", fix=block.fix,
        command=block.command, settings=_SETTINGS, calls=_CALLS,
    )  # fmt: skip
    # Only the ends of the connection have settings that matter, and only what blocks it has calls that do.
    blamed = blamed_for(signature.updated({"settings": None}), block.resources, since, account)
    blamed = _if_relevant(blamed, path, account) or blamed_for(signature.updated({"calls": None}), [caller, target], since, account)
    is_prompt = blamed is not None and since - blamed.change.at.timestamp() <= RECENT_SECONDS
    is_felt = not account.abnormal.isdisjoint((caller.service, service))
    if path.is_assumed and not (is_named or (is_prompt and blamed and blamed.edit is None and (logged or is_felt))):
        return None
    certainty = PROVEN if is_named or (blamed and logged) else CERTAIN if is_prompt and is_felt else POSSIBLE if logged else LATENT
    reason = block.why
    if blamed and blamed.change.call and blamed.change.call.name.startswith("Revoke"):
        reason = f"{blamed.who} removed that rule from the {blamed.resource.label} {blamed.when}"
    elif blamed:
        reason += f", since {blamed.clause}"
    values = {"port": str(path.port), "caller": caller.service or "", "target": target.service or target.name}
    if service is None:
        return None
    found = finding_of(
        signature, block.resources[0], service, account, since=since, signs=[logged.clue] if logged else (),
        blamed=blamed, certainty=certainty, values=block.values | values, reason=reason,
    )  # fmt: skip
    ends = [name for name in (caller.service, target.service) if name and certainty > LATENT]
    return replace(found, victims=tuple(ends), shared=block.resources[0].id)


def _if_relevant(blamed: Blamed | None, path: _Path, account: Account) -> Blamed | None:
    """Return a change unless it removed a rule for other ports or for another security group."""
    call = blamed.change.call if blamed else None
    if call is None or not call.name.startswith("Revoke"):
        return blamed
    said = {each.setting.lower(): re.findall(r"-?\d+", each.after or "") for each in call.edits}
    spans = [(int(first), int(last)) for first, last in zip(said.get("fromport", ()), said.get("toport", ()), strict=False)]
    is_port = not spans or any(first <= path.port <= last or first < 0 for first, last in spans)
    groups = {name.removeprefix("ec2:") for name in call.mentions if name.startswith("ec2:sg-")} - {call.resource}
    ends = {each.id for end in (path.caller, path.target) for each in account.state.linked(end, "security_group")}
    return blamed if is_port and (not groups or not groups.isdisjoint(ends)) else None


def _timeouts(path: _Path, account: Account) -> tuple[Logged | None, bool]:
    """Return the caller's new timeouts that may be about a connection, and whether they name it."""
    vague = None
    for each in account.all_logged([path.caller.service or ""], _NO_ANSWER):
        ports = {int(port) for port in _PORT.findall(each.text)}
        if path.port in ports or path.target.name in each.text:
            return each, True
        vague = vague or (None if ports else each)
    return vague, False


def _has(rule: Rule, port: int) -> bool:
    return rule.ports[0] <= port <= rule.ports[1]


def _ranges(subnets: Sequence[Resource]) -> list[IPv4Network]:
    return [found for each in subnets if (found := _range(each.value("CidrBlock")))]


def _range(text: str) -> IPv4Network | None:
    try:
        found = ip_network(text, strict=False)
    except ValueError:
        return None
    return found if isinstance(found, IPv4Network) else None
