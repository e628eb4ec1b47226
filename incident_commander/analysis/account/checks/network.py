"""Checks whether each resource can reach those that it calls."""

import re
from collections.abc import Iterator
from dataclasses import dataclass, replace

from ....domain.account import Resource
from ....domain.base import ServiceName
from ...defects.finding import CERTAIN, LATENT, POSSIBLE, PROVEN, Finding
from ..blame import RECENT_SECONDS, Blamed, blamed_for
from ..explaining import finding_of
from ..reachability import Block, block_between
from ..signatures import Signature
from ..view import Account, Logged

_NO_ANSWER = re.compile(r"timed?.?out|ETIMEDOUT|E(?:HOST|NET)UNREACH|unreachable|no route|link failure", re.I)
_PORT = re.compile(r"(?:[\w\]]:|port[ =]+)(\d{2,5})\b(?![:.]\d)")
_HEALTH_CHECK = re.compile(r"Target\.Timeout|Request timed out")
_BLOCKED = Signature(fault="network_fault", what="{caller} cannot reach {target} on port {port}", fix="")
_MOVED = _BLOCKED.updated({"settings": re.compile(r"securityGroup|subnet", re.I)})
_CALLS = re.compile(r"Revoke|ModifySecurityGroupRules|NetworkAcl|Route|DeleteNatGateway|DetachInternetGateway")
_FAILING = Signature(
    fault="dependency_failure",
    what="The requests of {service} to {name}, which is outside this account, fail",
    fix="Check the status page of {name}, and tell its operator.",
    command="curl --silent --show-error --head --max-time 10 https://{name}",
    is_symptom=True,
)
_HOST_FAILS = r"\b5\d\d\b|unavailable|bad gateway|ECONNRE|refused|reset by|hang up"
_NOT_RESOLVED = re.compile(r"ENOTFOUND|EAI_AGAIN|not known|no such host|UnknownHost|resolve", re.I)
_INTERNET = Resource(kind="host", id="", name="the internet")
_RUNS_CODE = ("ecs_service", "lambda_function", "auto_scaling_group")


@dataclass(frozen=True, slots=True)
class _Path:
    """A connection from a resource of `service`. `target` is a resource in a VPC or a host on the internet.

    Attributes:
        is_assumed: Whether no setting refers to the target, so that the connection may not be needed.
    """

    service: ServiceName
    caller: Resource
    target: Resource
    port: int
    is_assumed: bool = False

    @property
    def affected(self) -> ServiceName:
        """The service with the problem. A load balancer that cannot reach its targets shows as their problem."""
        return (self.target.service if self.caller.kind == "load_balancer" else None) or self.service


def blocked_path(account: Account) -> Iterator[Finding]:
    """Report each connection that the network's configuration does not allow, and the outside hosts that fail."""
    for path in _paths(account):
        block = block_between(path.caller, path.target, path.port, account.state)
        if block and (found := _finding(path, block, account)):
            yield found
    for host in (each for each in account.state.of("host") if _is_public(each.name)):
        yield from _failing_host(host, account)


def _failing_host(host: Resource, account: Account) -> Iterator[Finding]:
    """Yield a finding if new errors name a host outside the account. Any defect on the way to it explains those."""
    naming = re.compile(rf"(?s)^(?=.*(?:{_NO_ANSWER.pattern}|{_HOST_FAILS})).*?{re.escape(host.name)}", re.I)
    if (logged := account.logged(account.state.users(host), naming)) and not _NOT_RESOLVED.search(logged.text):
        found = finding_of(_FAILING, host, logged.service, account, since=logged.since, signs=[logged.clue])
        yield replace(found, certainty=CERTAIN, shared=host.id)


def _paths(account: Account) -> Iterator[_Path]:
    state = account.state
    inside = {each.id: each for each in state.resources if each.is_current and state.linked(each, "security_group")}
    # An address that is kept in a secret is unknown, so any listener may be needed by a service that is affected.
    listening = [each for each in inside.values() if each.value("port").isdigit()]
    for caller, service in ((each, each.service) for each in inside.values() if each.service):
        known: set[ServiceName | None] = {service}
        for link, other in ((each, state.find(each.to)) for each in caller.links if each.kind == "calls"):
            for target in [other, *state.referring(other, "part")] if other else ():
                port = link.port or int((other and other.value("port")) or target.value("port") or 0)
                if port and (target.id in inside or (target.kind == "host" and _is_public(target.name))):
                    known.add(target.service)
                    yield _Path(service, caller, target, port)
        if caller.kind in _RUNS_CODE and (service in account.abnormal or account.logged([service], _NO_ANSWER)):
            for target in (each for each in (*listening, _INTERNET) if each.service not in known):
                yield _Path(service, caller, target, int(target.value("port") or 443), is_assumed=True)


def _is_public(host: str) -> bool:
    return not host.endswith((".local", ".internal", ".amazonaws.com", ".corp", ".lan"))


def _finding(path: _Path, block: Block, account: Account) -> Finding | None:
    target, (logged, is_named) = path.target, _timeouts(path, account)
    service = path.affected
    since = logged.since if logged else account.onset
    removal = _removal(path, block, since, account)
    blamed = removal or blamed_for(_MOVED, [path.caller, target], since, account)
    is_prompt = blamed is not None and since - blamed.change.at.timestamp() <= RECENT_SECONDS
    is_called = target.service in account.dependencies.get(path.service, ())
    is_needed = block.is_broken or (is_prompt and removal) or (is_called and is_named)
    if path.is_assumed and not (logged and is_needed):
        return None
    is_felt = is_prompt and not account.abnormal.isdisjoint((path.service, service))
    certainty = _certainty(logged, blamed, is_named=is_named, is_felt=is_felt)
    values = block.values | {"port": str(path.port), "caller": path.service, "target": target.service or target.name}
    found = finding_of(
        _BLOCKED.updated({"fix": block.fix, "command": block.command}), block.resources[0], service, account,
        since=since, signs=[logged.clue] if logged else (), blamed=blamed, certainty=certainty, values=values,
        reason=_reason(block, removal, blamed),
    )  # fmt: skip
    ends = filter(None, (path.service, target.service) if found.certainty > LATENT else ())
    return replace(found, victims=tuple(ends), shared=block.resources[0].id)


def _certainty(logged: Logged | None, blamed: Blamed | None, *, is_named: bool, is_felt: bool) -> float:
    if is_named or (blamed and logged):
        return PROVEN
    if is_felt:
        return CERTAIN
    return POSSIBLE if logged else LATENT


def _removal(path: _Path, block: Block, since: float, account: Account) -> Blamed | None:
    """Return the change that blocked a connection. It may be a response to timeouts that have another cause."""
    changes = (*account.changes_to(block.resources, since), *account.responses_to(block.resources))
    return next((made for each in changes if _is_relevant(made := Blamed(*each), path, account)), None)


def _reason(block: Block, removal: Blamed | None, blamed: Blamed | None) -> str:
    if removal and removal.change.call and removal.change.call.name.startswith("Revoke"):
        return f"{removal.who} removed that rule from the {removal.resource.label} {removal.when}"
    return f"{block.why}, since {blamed.clause}" if blamed else block.why


def _is_relevant(made: Blamed, path: _Path, account: Account) -> bool:
    """Return whether a change may have blocked a connection. A rule for other ports or groups has not."""
    call = made.change.call
    if call is None or not call.name.startswith("Revoke"):
        return call is not None and _CALLS.search(call.name) is not None
    said = {each.setting.lower(): map(int, re.findall(r"-?\d+", each.after or "")) for each in call.edits}
    spans = list(zip(said.get("fromport", ()), said.get("toport", ()), strict=False))
    is_port = not spans or any(first <= path.port <= last or last <= 0 for first, last in spans)
    groups = {name.removeprefix("ec2:") for name in call.mentions if name.startswith("ec2:sg-")} - {call.resource}
    ends = {each.id for end in (path.caller, path.target) for each in account.state.linked(end, "security_group")}
    return is_port and (not groups or not groups.isdisjoint(ends))


def _timeouts(path: _Path, account: Account) -> tuple[Logged | None, bool]:
    """Return the caller's new timeouts that may be about a connection, and whether anything names that connection."""
    groups = account.state.linked(path.target, "target_group") if path.caller.kind == "load_balancer" else ()
    vague = None
    for each in account.all_logged([path.service], _NO_ANSWER):
        ports = {int(port) for port in _PORT.findall(each.text)}
        if path.port in ports or path.target.name in each.text:
            return each, True
        vague = vague or (None if ports else each)
    return vague, any(_HEALTH_CHECK.search(each.text) for group in groups for each in group.reports)
