"""Converts IAM policies and the rules of security groups, network ACLs and route tables to typed objects."""

from collections.abc import Iterator

from pydantic import JsonValue

from ....domain.account import Grant, Rule
from ....domain.base import JsonObject
from .expressions import Expressions

_TCP = ("-1", "6", "tcp")
_PEERS = "[IpRanges[].CidrIp, UserIdGroupPairs[].GroupId, PrefixListIds[].PrefixListId, Ipv6Ranges[].CidrIpv6]"
_TARGET = "NatGatewayId || GatewayId || TransitGatewayId || VpcPeeringConnectionId || NetworkInterfaceId"


def grants_in(policy: JsonObject, read: Expressions) -> Iterator[Grant]:
    """Yield the statements of a policy. One that uses `NotAction` or `NotResource` counts as conditional."""
    for statement in read.objects("document.Statement", policy):
        yield Grant(
            policy=read.text("name", policy),
            allows=statement.get("Effect") == "Allow",
            actions=tuple(read.texts("Action || '*'", statement)),
            resources=tuple(read.texts("Resource || '*'", statement)),
            principals=tuple(read.texts("Principal.* || Principal", statement)),
            is_conditional=not {"Condition", "NotAction", "NotResource"}.isdisjoint(statement),
        )


def rules_in(document: JsonObject, read: Expressions) -> Iterator[Rule]:
    """Yield the rules for TCP in the document of a security group, a network ACL or a route table."""
    for field in ("IpPermissions", "IpPermissionsEgress"):
        for each in read.objects(field, document):
            if (protocol := each.get("IpProtocol")) in _TCP:
                ports = _ports(each.get("FromPort"), each.get("ToPort"), protocol)
                for peer in read.texts(_PEERS, each):
                    yield Rule(direction="in" if field == "IpPermissions" else "out", peer=peer, ports=ports)
    for each in read.objects("Entries[?CidrBlock]", document):
        if (protocol := each.get("Protocol")) in _TCP:
            yield Rule(
                direction="out" if each.get("Egress") else "in",
                peer=read.text("CidrBlock", each),
                ports=_ports(read.value("PortRange.From", each), read.value("PortRange.To", each), protocol),
                allows=each.get("RuleAction") == "allow",
                number=int(str(each.get("RuleNumber", 0))),
            )
    for each in read.objects("Routes[?DestinationCidrBlock]", document):
        peer, target = read.text("DestinationCidrBlock", each), read.text(_TARGET, each)
        yield Rule(direction="out", peer=peer, allows=each.get("State") != "blackhole", target=target)


def _ports(first: JsonValue, last: JsonValue, protocol: JsonValue) -> tuple[int, int]:
    if protocol != "-1" and isinstance(first, int) and isinstance(last, int) and last >= 0:
        return first, last
    return 0, 65535
