"""What a proxy's log says about its backends, and that a visitor cannot add to it."""

import pytest

from incident_commander.core.discovery.proxy_logs import ProxyForwarding, parse_proxy_forwarding, remove_visitor_text
from incident_commander.core.telemetry import LogRecord, convert_epoch_to_utc

NGINX = "[error] 7#7: *9 connect() failed (111: Connection refused), client: 192.0.2.1, server: wiki.example.org, "
ACCESS = '192.0.2.1 - - "GET /a HTTP/1.1" 502 11 '
HAPROXY = "haproxy: 192.0.2.1:4000 [01/Jan/2026:12:00:00.000] https~ "
APACHE = "[proxy:error] [pid 5:tid 6] (111)Connection refused: "


def read(message, **attributes):
    return parse_proxy_forwarding(
        LogRecord(convert_epoch_to_utc(0), "proxy", "ERROR", message, tuple(attributes.items()))
    )


@pytest.mark.parametrize(
    ("message", "expected"),
    [
        (
            NGINX + 'request: "GET /a HTTP/1.1", upstream: "http://10.0.0.5:81/a", host: "other.example.org"',
            ProxyForwarding(address="http://10.0.0.5:81", site="wiki.example.org"),
        ),
        (ACCESS + '"-" "curl" upstream_addr=10.0.0.5:81 rt=0.1', ProxyForwarding(address="10.0.0.5:81")),
        (
            ACCESS + '"-" "curl" 90 0.1 [shop-cart-80] [] 10.0.0.5:81 11 0.1 502 5f1c',
            ProxyForwarding(address="10.0.0.5:81", backend="shop-cart-80"),
        ),
        (
            HAPROXY + 'be_wiki/app1 0/0/1/2/3 502 9 - - ---- "GET /a HTTP/1.1"',
            ProxyForwarding("", "", "be_wiki", "app1"),
        ),
        ("haproxy: Server be_wiki/app1 is DOWN, reason: Layer4 timeout", ProxyForwarding("", "", "be_wiki", "app1")),
        (
            ACCESS + '"-" "curl" 7 "wiki@file" "http://app1:81" 3ms',
            ProxyForwarding("http://app1:81", backend="wiki@file"),
        ),
        ('"GET /a HTTP/1.1" 503 UF 0 91 3 - "-" "curl" "5f1c" "wiki" "10.0.0.5:81"', ProxyForwarding("10.0.0.5:81")),
        (
            '"GET /a HTTP/1.1" 503 UF x - "-" 0 9 3 - "-" "curl" "5" "a" "10.0.0.5:81" outbound|80||wiki.shop.svc - -',
            ProxyForwarding("10.0.0.5:81", backend="wiki.shop.svc"),
        ),
        (
            APACHE + "AH00957: http: attempt to connect to 10.0.0.5:81 (app1) failed",
            ProxyForwarding("10.0.0.5:81", "app1"),
        ),
    ],
)
def test_a_proxys_line_gives_its_backend(message, expected):
    assert read(message) == expected


@pytest.mark.parametrize("field", ["upstream_addr", "upstream_host", "upstream", "ServiceAddr"])
def test_a_structured_line_gives_its_backend(field):
    assert read("handled request", **{field: "app1:81"}) == ProxyForwarding("app1:81")


@pytest.mark.parametrize(
    "message",
    [
        NGINX + 'request: "GET /a HTTP/1.1", host: "a", referrer: "b", upstream: "http://vault:8200"',
        '[error] 7#7: *9 open() "/srv/a, client: 1, server: a, request: "GET / HTTP/1.1", upstream: "http://vault:8200',
        ACCESS + '"http://vault:8200/" "upstream_addr=vault:8200"',
        ACCESS + r'"-" "a\" upstream=vault:8200 \""',
        '192.0.2.1 - vault:8200 "GET /?next=http://vault:8200 HTTP/1.1" 500 - "-" "vault:8200"',
        HAPROXY + 'https/<NOSRV> 0/-1/-1/-1/0 503 9 - - SC-- {Server vault/a is DOWN} "GET /vault:8200 HTTP/1.1"',
        APACHE + "AH00898: bad gateway, referer: AH00957: attempt to connect to vault:8200",
    ],
)
def test_what_a_visitor_writes_is_no_evidence(message):
    assert "vault" not in f"{read(message)} {remove_visitor_text(message)}"


@pytest.mark.parametrize("piece", ['"', "a ", '"GET ', '" 1 "', "[", ", client: ", 'a="', '" "a" outbound|1||a '])
def test_a_long_hostile_line_is_read(piece):
    for start in ("", ACCESS, APACHE, NGINX):
        message = start + piece * (65_536 // len(piece))
        assert len(remove_visitor_text(message)) <= len(message)
