"""Every kind of client follows the same settings, with a real proxy and a private certificate authority."""

import asyncio
import json
import socket
import subprocess
import sys
import threading
from contextlib import ExitStack
from types import SimpleNamespace

import httpx2
import pytest

from incident_commander.core.access.oidc import OidcProvider
from incident_commander.core.aws.sdk.client import Aws, AwsCallLimits
from incident_commander.core.settings import Settings
from incident_commander.core.utilities.http import HttpFailed, send_http_request
from incident_commander.core.utilities.network import build_network_variables
from incident_commander.llm.endpoints.endpoint import ModelEndpoint
from incident_commander.llm.endpoints.failures import build_connection_failure
from incident_commander.llm.endpoints.http import create_endpoint_client
from incident_commander.oncall.channels.channel import Channel
from incident_commander.oncall.channels.message import Message
from incident_commander.server.operating.traces import open_tracer
from tests.company_network import create_authority, write_env_file  # noqa: F401
from tests.http_client import HUNG_AFTER_SECONDS
from tests.http_server import QuietHandler, http_server
from tests.running import free_port, require_program, wait_until

# ruff: noqa: F811 - the fixture is imported
PASSWORD = "made-up-password"
PROXY_ADDRESS = "127.0.0.2"
"""The proxy connects from this address, so the server can tell which way a request came."""
IDENTITY = (
    "<GetCallerIdentityResponse><GetCallerIdentityResult><Account>1</Account><Arn>arn</Arn>"
    "</GetCallerIdentityResult></GetCallerIdentityResponse>"
)
PAGE = Message("Down", "It is down.", "critical")


@pytest.fixture
def network(request, tmp_path, write_env_file, monkeypatch):
    callers = []

    class Server(QuietHandler):
        def do_POST(self):
            asked = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            callers.append(self.client_address[0])
            discovery = json.dumps({"issuer": url, "authorization_endpoint": f"{url}/authorize"})
            answer = (IDENTITY if b"GetCallerIdentity" in asked else discovery).encode()
            self.send_response(200)
            self.send_header("Content-Length", str(len(answer)))
            self.end_headers()
            self.wfile.write(answer)

        do_GET = do_PUT = do_POST

    port, authority = free_port(), tmp_path / "company.pem"
    (tmp_path / "proxy.conf").write_text(
        f"Port {port}\nListen 127.0.0.1\nBind {PROXY_ADDRESS}\nBasicAuth ana {PASSWORD}\nLogLevel Critical\n"
    )
    command = [require_program("tinyproxy", "tinyproxy-bin"), "-d", "-c", "proxy.conf"]
    with ExitStack() as stack:
        tls = create_authority(authority, **getattr(request, "param", {}))
        url, plain_url = stack.enter_context(http_server(Server, tls)), stack.enter_context(http_server(Server))
        stack.callback(stack.enter_context(subprocess.Popen(command)).kill)
        wait_until(lambda: is_listening(port), 60, "the proxy")
        for name, value in {"ENDPOINT_URL": url, "ACCESS_KEY_ID": "made-up", "SECRET_ACCESS_KEY": "made-up"}.items():
            monkeypatch.setenv(f"AWS_{name}", value)
        address = f"127.0.0.1:{port}"
        proxy = f"http://ana:{PASSWORD}@{address}"
        yield SimpleNamespace(
            url=url, plain_url=plain_url, tls=tls, authority=authority, proxy=proxy, address=address, callers=callers
        )


class RefusingProxy(QuietHandler):
    """Reads a request's body before it refuses. Tinyproxy does not, so its answer to a POST can be lost in a reset."""

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_error(403)


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


async def send_page(url):
    if failure := await Channel(url.replace("http", "json", 1) + "/ana").send(PAGE):
        raise ConnectionError(failure)


async def send_request(url):
    """Heartbeats, calendars, telemetry, Slack, trackers, importers and the commands all use this client."""
    (await send_http_request("GET", url, HUNG_AFTER_SECONDS)).raise_for_status()


async def ask_model(url):
    endpoint = ModelEndpoint("openai", url, "model")
    async with create_endpoint_client(endpoint) as http:
        try:
            await http.post(url)
        except httpx2.TransportError as error:
            raise build_connection_failure(error, endpoint) from error


async def begin_sign_in(url):
    await OidcProvider(Settings(oidc_issuer=url, oidc_client_id="commander")).begin()


async def call_aws(_url):
    aws = Aws("eu-west-1", AwsCallLimits(reads=1))
    try:
        await aws.identity()
    finally:
        aws.close()


async def export_trace(url):
    async with open_tracer(Settings(otlp_endpoint=url)) as tracer:
        tracer.start_span("test").end()


async def run_child_program(url):
    command = [sys.executable, "-Ic", "import sys, urllib.request; urllib.request.urlopen(sys.argv[1])", url]
    await asyncio.to_thread(subprocess.run, command, env=build_network_variables(), check=True)


EXPLAINING_CLIENTS = (send_page, send_request, ask_model, begin_sign_in, call_aws)


@pytest.mark.parametrize("network", [{"states_key_usage": False}], indirect=True, ids=["no key usage"])
@pytest.mark.parametrize("client", EXPLAINING_CLIENTS)
async def test_an_authority_as_openssl_makes_it_by_default_is_trusted(network, write_env_file, client):
    write_env_file(SSL_CERT_FILE=network.authority)
    await client(network.url)
    assert network.callers


async def test_every_client_uses_the_proxy_and_the_authority_in_the_env_file(network, write_env_file):
    clients = (*EXPLAINING_CLIENTS, export_trace)
    write_env_file(HTTPS_PROXY=network.proxy, SSL_CERT_FILE=network.authority, NO_PROXY="fd00::/8")
    for client in clients:
        await client(network.url)
    assert network.callers == [PROXY_ADDRESS] * len(clients)

    network.callers.clear()
    write_env_file(all_proxy=network.proxy, AWS_CA_BUNDLE=network.authority, no_proxy="fd00::/8, 127.0.0.0/8")
    for client in (*clients, run_child_program):
        await client(network.url)
    assert network.callers == ["127.0.0.1"] * (len(clients) + 1)


@pytest.mark.parametrize("client", EXPLAINING_CLIENTS)
async def test_a_failure_names_the_proxy_or_the_certificate(network, write_env_file, client):
    with pytest.raises(Exception, match=r"not trusted \(unable to get local issuer certificate\).*SSL_CERT_FILE"):
        await client(network.url)

    write_env_file(HTTPS_PROXY=network.proxy)
    with pytest.raises(Exception, match=f"received through the proxy http://{network.address}, is not trusted"):
        await client(network.url)

    write_env_file(HTTPS_PROXY=network.proxy.replace("ana", "ben"), SSL_CERT_FILE=network.authority)
    with pytest.raises(Exception, match=f"the proxy http://{network.address} failed with status 40[17]") as failure:
        await client(network.url)
    assert PASSWORD not in str(failure.value)

    write_env_file(HTTPS_PROXY=f"127.0.0.1:{free_port()}")
    with pytest.raises(Exception, match=r"through the proxy http://127.0.0.1:\d+ got no answer"):
        await client(network.url)


async def test_without_tls_the_refusal_of_a_proxy_is_not_taken_for_that_of_the_server(network, write_env_file):
    with http_server(RefusingProxy) as proxy:
        write_env_file(HTTP_PROXY=proxy)
        with pytest.raises(ConnectionError, match=f"{proxy} failed with status 403"):
            await send_page(network.plain_url)
    write_env_file(HTTP_PROXY=network.address)
    with pytest.raises(HttpFailed, match=f"{network.address} failed with status 407") as failure:
        await send_request(network.plain_url)
    assert not failure.value.may_have_arrived

    write_env_file(HTTP_PROXY=network.proxy)
    await send_page(network.plain_url)
    await send_request(network.plain_url)
    assert network.callers == [PROXY_ADDRESS] * 2


async def test_a_mail_server_is_trusted_and_reached_directly(network, write_env_file):
    greeted = threading.Event()

    async def greet(_reader, writer):
        greeted.set()
        writer.close()

    write_env_file(ALL_PROXY=network.proxy, REQUESTS_CA_BUNDLE=network.authority)
    async with await asyncio.start_server(greet, "127.0.0.1", 0, ssl=network.tls) as server:
        port = server.sockets[0].getsockname()[1]
        failure = await Channel(f"mailtos://127.0.0.1:{port}?mode=ssl&from=a@example.com&to=b@example.com").send(PAGE)
    assert greeted.is_set()
    assert "closed the connection" in failure


async def test_an_aws_profile_with_its_own_authority_trusts_no_other(network, write_env_file, tmp_path, monkeypatch):
    create_authority(tmp_path / "pinned.pem")
    (tmp_path / "aws").write_text(f"[default]\nca_bundle = {tmp_path}/pinned.pem\n")
    monkeypatch.setenv("AWS_CONFIG_FILE", str(tmp_path / "aws"))
    write_env_file(SSL_CERT_FILE=network.authority)
    with pytest.raises(Exception, match="certificate is not trusted"):
        await call_aws(network.url)


async def test_the_credentials_of_an_instance_are_never_asked_for_through_the_proxy(network, monkeypatch):
    monkeypatch.delenv("AWS_ACCESS_KEY_ID")
    monkeypatch.delenv("AWS_SECRET_ACCESS_KEY")
    monkeypatch.setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", network.plain_url)  # The test's server plays the instance.
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "false")
    monkeypatch.setenv("HTTP_PROXY", network.proxy)
    with pytest.raises(Exception, match="was not called"):  # That server has no credentials to give.
        await call_aws(network.url)
    assert set(network.callers) == {"127.0.0.1"}
