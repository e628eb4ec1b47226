"""What the app sees of a request that came through a proxy."""

import pytest
from pydantic import ValidationError

from incident_commander.core.settings import Settings
from incident_commander.web.ui.hosting.proxy import BehindProxy

SETTINGS = Settings(
    public_url="https://Example.test:443/sub/",
    allowed_origins=["https://pages.test:8443/"],
    trusted_proxies=["10.0.0.0/8"],
)


async def seen(peer="10.0.0.1", kind="http", path="/", **headers):
    """The scope that reaches the app, or the message that refuses the request."""
    results = []

    async def record(first, *_):
        results.append(first)

    lines = [(name.replace("_", "-").encode(), value.encode()) for name, value in headers.items()]
    scope = {"type": kind, "scheme": "http", "client": (peer, 1), "headers": lines}
    await BehindProxy(record, SETTINGS)(scope | {"path": path, "raw_path": path.encode()}, None, record)
    return results[0]


@pytest.mark.parametrize(("kind", "scheme"), [("http", "https"), ("websocket", "wss")])
@pytest.mark.parametrize("peer", ["10.0.0.1", "::ffff:10.0.0.1"])
@pytest.mark.parametrize(
    ("forwarded", "client"),
    [
        ("192.0.2.1", "192.0.2.1"),
        ("192.0.2.9, 192.0.2.1, 10.0.0.2", "192.0.2.1"),
        ("192.0.2.1:5000", "192.0.2.1"),
        ("[2001:db8::1]:5000", "2001:db8::1"),
        ("192.0.2.9, unknown, 10.0.0.2", "10.0.0.2"),
    ],
)
async def test_a_trusted_proxy_names_the_client_and_the_scheme(kind, scheme, peer, forwarded, client):
    scope = await seen(peer, kind, x_forwarded_for=forwarded, x_forwarded_proto="https")
    assert (scope["client"][0], scope["scheme"], scope["peer"]) == (client, scheme, peer)


async def test_forwarded_headers_of_others_are_ignored():
    scope = await seen("192.0.2.7", x_forwarded_for="10.0.0.1", x_forwarded_proto="https")
    assert (scope["client"][0], scope["scheme"]) == ("192.0.2.7", "http")


@pytest.mark.parametrize(("path", "inner"), [("/sub/ops", "/ops"), ("/ops", "/ops"), ("/sub", "/"), ("/subs", "/subs")])
async def test_the_sub_path_is_removed_if_the_proxy_left_it(path, inner):
    assert (await seen(path=path))["path"] == inner


@pytest.mark.parametrize("origin", ["https://example.test", "https://pages.test:8443", "http://10.0.0.5:81"])
async def test_own_and_listed_pages_may_open_the_websocket(origin):
    assert (await seen(kind="websocket", origin=origin, host="10.0.0.5:81"))["type"] == "websocket"


@pytest.mark.parametrize(
    "origin", ["http://example.test", "https://pages.test", "http://other.test", "http://own.test", "null", ""]
)
async def test_other_pages_may_not_open_the_websocket(origin):
    refusal = await seen("192.0.2.7", "websocket", origin=origin, host="own.test", x_forwarded_host="other.test")
    assert refusal["type"] == "websocket.close"


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("allowed_origins", ["*"]),
        ("allowed_origins", ["https://*.example.test"]),
        ("trusted_proxies", ["haproxy"]),
        ("public_url", "ftp://example.test"),
        ("public_url", "https://example.test/a b"),
        ("public_url", "https://example.test/?a=b"),
    ],
)
def test_a_wrong_address_in_the_settings_is_refused(name, value):
    with pytest.raises(ValidationError, match=name):
        Settings(**{name: value})
