"""What an admin types becomes an address that may be contacted, and a host's own name never means another host."""

import asyncio

import pytest

from incident_commander.core.entries import NotSaved
from incident_commander.platforms.hosts.connecting.addresses import (
    SshAddress,
    is_forbidden_address,
    parse_address,
    resolve_address,
)
from incident_commander.platforms.hosts.connecting.naming import choose_host_name


@pytest.mark.parametrize(
    ("typed", "address"),
    [
        (" Web-1.example.com. ", "web-1.example.com"),
        ("web-1 : 2222", "web-1:2222"),
        ("web-1 2222", "web-1:2222"),
        ("ssh://root@10.0.0.1:22/", "10.0.0.1"),
        ("ssh -p 2222 me@web-1", "web-1:2222"),
        ("2001:db8::22", "2001:db8::22"),
        ("me@[2001:db8::1]:2222", "[2001:db8::1]:2222"),
    ],
)
def test_the_usual_ways_to_write_an_address_are_understood(typed, address):
    assert str(parse_address(typed)) == address


@pytest.mark.parametrize(
    "typed", ["", "-v", "a b", "a:0", "a:65536", "a:²", "a..b", "https://a", "a;b", "fe80::1%eth0", "10.0.0.0/8"]
)
def test_anything_else_is_refused_with_an_example(typed):
    with pytest.raises(NotSaved, match="such as"):
        parse_address(typed)


def test_link_local_and_metadata_addresses_are_forbidden():
    forbidden = "169.254.169.254 ::ffff:169.254.0.1 64:ff9b::a9fe:1 fe80::1 fd00:ec2::254 100.100.100.200 0.0.0.0 ::"
    assert all(map(is_forbidden_address, forbidden.split()))
    assert not any(map(is_forbidden_address, ("10.0.0.1", "127.0.0.1", "100.64.0.1", "fd12::1", "::1")))


async def test_a_name_is_refused_if_any_of_its_addresses_is_forbidden(monkeypatch):
    async def resolve(*_, **__):
        return [(0, 0, 0, "", (ip, 0)) for ip in ("10.0.0.1", "169.254.169.254")]

    monkeypatch.setattr(asyncio.get_running_loop(), "getaddrinfo", resolve)
    with pytest.raises(NotSaved, match="never contacts"):
        await resolve_address(SshAddress("web-1"))


@pytest.mark.parametrize(
    ("reported", "name"),
    [
        ("Web-2", "web-2"),
        ("DB", "db-3"),
        ("localhost.localdomain", "10.0.0.9"),
        ("10.0.0.1", "10.0.0.9"),
        ("web-i-0123456789abcdef0", "10.0.0.9"),
        ('a"]\n[ssh', "10.0.0.9"),
    ],
)
def test_a_host_gets_its_own_name_unless_that_could_mean_another(reported, name):
    assert choose_host_name(reported, SshAddress("10.0.0.9"), {"Db", "db-2"}) == name
