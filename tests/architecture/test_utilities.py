"""The server has one implementation of each utility."""

import ast
import re

import pytest

from ..running import REPOSITORY

SOURCE = REPOSITORY / "incident_commander"
STANDALONE = ("bench/", "platforms/hosts/probe/")
"""The benchmarks drive a server from outside, and the host probe is one file that imports nothing of the package."""
CALLERS_OF_OWN_API = ("server/cli/", "server/deploy/", "server/composition/environments.py")
NETWORK = "core/utilities/network.py"
CLIENT = re.compile(
    r"httpx2?\.(Async)?(Client|HTTPTransport)|httpx2?\.(get|post|put|patch|delete|head|request|stream)"
    r"|(.*\.)?(urlopen|build_opener|PoolManager|ProxyManager|ClientSession|HTTPSConnection|client\.HTTPConnection|OTLP\w+Exporter)"
    r"|(Async)?(OpenAI|Anthropic|OAuth2Client)|websockets?\.(\w+\.)*(connect|create_connection)"
)
ROUTED = re.compile(
    r"transport=|RoutingSession\(|find_proxy\(|_client_arguments\(|trust_env=False|ProxyHandler\(\{\}\)"
)
"""A client gets its route from us, or connects directly because it calls the server on this machine."""


@pytest.fixture(scope="module")
def sources():
    paths = {path.relative_to(SOURCE).as_posix(): path for path in SOURCE.rglob("*.py")}
    return {name: path.read_text() for name, path in paths.items() if not name.startswith(STANDALONE)}


@pytest.mark.parametrize(
    ("pattern", "utility", "exceptions"),
    [
        (r'else (f"\{[\w.]+\[:[^]]+\]\}|[\w.]+\[:[^]]+\] \+ ")(…|\.\.\.)', "core/utilities/shortening.py", ()),
        (r'\.split\(":"(, 5\)|\)\[[3-5])', "core/aws/arn.py", ()),
        (r"httpx\.(AsyncClient|Client|get|post|request|stream)\(", "core/utilities/http.py", CALLERS_OF_OWN_API),
        (
            r"(?<![\w.])requests\.(Session\(|(get|post|put|patch|delete|head|request)\((url|f?[\"']))",
            "core/utilities/http.py",
            (),
        ),
        (
            r"(create_default_context|create_ssl_context|getproxies|proxy_bypass)\(|import certifi",
            NETWORK,
            (),
        ),
        (r"(?i)[\"']((https?|all|no)_proxy|SSL_CERT_(FILE|DIR)|(REQUESTS|CURL)_CA_BUNDLE)[\"']", NETWORK, ()),
        (r"\bboto3\.(client|resource|(session\.)?Session)\(|botocore\.session", "core/aws/sdk/client.py", ()),
        (r"\.aiter_bytes\(", "core/utilities/http.py", ()),
        (r'headers(\.get\(|\[)"[Rr]etry-[Aa]fter|\.parse_retry_after\(', "core/utilities/retry_after.py", ()),
    ],
    ids=[
        "shortening",
        "ARNs",
        "HTTP clients",
        "requests",
        "TLS and proxies",
        "network variables",
        "AWS clients",
        "HTTP bodies",
        "Retry-After",
    ],
)
def test_no_module_repeats_a_utility(sources, pattern, utility, exceptions):
    allowed = (utility, *exceptions)
    repeating = [name for name, text in sources.items() if not name.startswith(allowed) and re.search(pattern, text)]
    assert repeating == [], f"Use {utility} instead."


def test_no_client_lets_its_library_choose_the_proxy_and_the_authorities(sources):
    unrouted = [
        f"{name}:{node.lineno}"
        for name, text in sources.items()
        if name != "core/utilities/http.py"
        and re.search("httpx|urllib|http.client|aiohttp|websocket|OTLP|OpenAI|Anthropic|OAuth", text)
        for node in ast.walk(ast.parse(text))
        if isinstance(node, ast.Call)
        and CLIENT.fullmatch(ast.unparse(node.func))
        and not ROUTED.search(ast.unparse(node))
    ]
    assert unrouted == [], f"Use create_http_client, RoutingTransport or RoutingSession, which follow {NETWORK}."
