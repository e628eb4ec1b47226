"""Each field of a kubeconfig is used or named. The login plugins are shell scripts of these tests."""

import base64
import json
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import parse_qs

import pytest

from incident_commander.platforms.kubernetes.client.client import Kube
from incident_commander.platforms.kubernetes.client.clusters_file import ClusterSettings
from incident_commander.platforms.kubernetes.telemetry import KubernetesSource
from incident_commander.telemetry.source import SourceState
from tests.company_network import create_authority, write_env_file  # noqa: F401
from tests.http_server import QuietHandler, http_server
from tests.running import free_port

# ruff: noqa: F811 - the fixture is imported
VERSION = "client.authentication.k8s.io/v1"


class Api:
    """An API server without objects, which keeps the headers of the requests."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.url, self.status, self.headers = folder, "", 200, []

    def plugin(self, script: str, **fields: object) -> dict:
        (self.folder / "acme-login").write_text(f"#!/bin/sh\n{script}\n")
        (self.folder / "acme-login").chmod(0o700)
        return {"exec": {"apiVersion": VERSION, "command": "./acme-login", "args": None, **fields}}

    async def check(self, user: dict, cluster: dict | None = None, seconds: float = 60) -> SourceState:
        config = {
            "current-context": "a",
            "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}],
            "clusters": [{"name": "a", "cluster": {"server": self.url, **(cluster or {})}}],
            "users": [{"name": "a", "user": user}],
        }
        (self.folder / "config").write_text(json.dumps(config))
        source = KubernetesSource(
            Kube("a", ClusterSettings(kubeconfig=self.folder / "config", timeout_seconds=seconds))
        )
        try:
            return await source.check()
        finally:
            await source.close()

    def sent(self, name: str) -> set[tuple[str, ...]]:
        return {tuple(each.get_all(name, ())) for each in self.headers}


@pytest.fixture
def api(tmp_path: Path) -> Iterator[Api]:
    held = Api(tmp_path)

    class Requests(QuietHandler):
        def do_GET(self) -> None:
            held.headers.append(self.headers)
            body = b'{"metadata": {}, "items": []}'
            self.send_response(held.status)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    with http_server(Requests) as held.url:
        yield held


async def test_every_request_impersonates(api: Api) -> None:
    user = {"as": "reader", "as-uid": 7, "as-groups": ["a, b", "c"], "as-user-extra": {"acme.test/team": ["shop"]}}
    assert (await api.check({"token": "t", **user}, {"disable-compression": True})).state == "ok"
    assert api.sent("Impersonate-User") == {("reader",)}
    assert api.sent("Impersonate-Uid") == {("7",)}
    assert api.sent("Impersonate-Group") == {("a, b", "c")}
    assert api.sent("Impersonate-Extra-acme.test%2Fteam") == {("shop",)}
    assert api.sent("Accept-Encoding") == {("identity",)}


@pytest.mark.usefixtures("processes")
async def test_a_plugin_runs_once_with_its_variables_and_the_cluster(api: Api) -> None:
    (api.folder / "ca.crt").write_text("authority")
    script = 'echo "$KUBERNETES_EXEC_INFO" >> asked; echo "{\\"status\\": {\\"token\\": \\"$WHO\\"}}"'
    user = api.plugin(script, env=[{"name": "WHO", "value": "ana"}], provideClusterInfo=True)
    extension = {"name": "client.authentication.k8s.io/exec", "extension": {"audience": "shop"}}
    assert (await api.check(user, {"certificate-authority": "ca.crt", "extensions": [extension]})).state == "ok"
    assert api.sent("Authorization") == {("Bearer ana",)}
    authority = base64.b64encode(b"authority").decode()
    cluster = {"server": api.url, "certificate-authority-data": authority, "config": {"audience": "shop"}}
    assert json.loads((api.folder / "asked").read_text())["spec"] == {"interactive": False, "cluster": cluster}


@pytest.mark.usefixtures("processes")
@pytest.mark.parametrize(
    ("script", "fields", "says"),
    [
        ("", {"command": "./acme-gone", "installHint": "Ask\nIT."}, "'./acme-gone' is not installed"),
        ("", {"command": "acme-login-nowhere", "installHint": "Ask\nIT."}, "The kubeconfig says: Ask IT."),
        ("", {"command": "./config"}, "cannot be started: Permission denied"),
        ("echo hunter2; echo session expired >&2; exit 3", {}, "exit status 3 and reported 'session expired'"),
        ("echo hunter2", {}, "did not print an ExecCredential"),
        ("""echo '{"status": {"clientKeyData": "hunter2"}}'""", {}, "did not print an ExecCredential"),
        ("", {"interactiveMode": "Always"}, "needs a terminal"),
        ("exec sleep 60", {}, "'./acme-login' did not finish within 0.1 s"),
    ],
)
async def test_a_plugin_that_gives_no_credentials_is_the_cause(api: Api, script: str, fields: dict, says: str) -> None:
    found = await api.check(api.plugin(script, **fields), seconds=0.1 if "sleep" in script else 60)
    assert (found.state, api.headers) == ("down", [])
    assert says in found.detail
    assert "hunter2" not in found.detail


@pytest.mark.parametrize(
    ("user", "cluster", "state", "says"),
    [
        ({"token": "t", "as-group": ["a"]}, {}, "degraded", "'as-group' of the kubeconfig's user is unknown"),
        ({"token": "t"}, {"proxy_url": "x"}, "degraded", "do you mean 'proxy-url'"),
        ({"token": "t", "username": "a", "password": "b"}, {}, "degraded", "'username' of the kubeconfig's user is"),
        ({"token": "t", "as-groups": ["a"]}, {}, "down", "need a user name in 'as'"),
        ({"token": "t", "as": "a\nb"}, {}, "down", "control character"),
        ({"token": "t", "as": "a", "as-groups": "b"}, {}, "down", "invalid as-groups"),
        ({"tokenFile": "gone"}, {}, "down", "gone"),
        ({"client-certificate": "a.crt"}, {}, "down", "both client-certificate and client-key"),
        ({"auth-provider": {"name": "acme"}}, {}, "down", "auth-provider 'acme' is not supported"),
        ({"auth-provider": {"name": "oidc", "config": {"id-token": "x"}}}, {}, "down", "'oidc' gave no token"),
        ({"token": "t"}, {"proxy-url": "ftp://proxy"}, "down", "proxy-url must begin with"),
    ],
)
async def test_a_field_that_cannot_be_used_is_named(api: Api, user: dict, cluster: dict, state: str, says: str) -> None:
    found = await api.check(user, cluster)
    assert (found.state, bool(api.headers)) == (state, state == "degraded")
    assert says in found.detail


async def test_the_token_file_and_the_proxy_are_used(api: Api, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    (api.folder / "token").write_text("new\r\n", "utf-16")
    proxy = {"proxy-url": api.url.replace("//", "//ana:p%40ss@")}
    assert (await api.check({"token": "old", "tokenFile": "token"}, proxy)).state == "ok"
    assert api.sent("Authorization") == {("Bearer new",)}
    assert api.sent("Proxy-Authorization") == {(f"Basic {base64.b64encode(b'ana:p@ss').decode()}",)}


@pytest.mark.parametrize(
    ("user", "says"), [({}, "no credentials were sent"), ({"username": "a", "password": "b"}, "no passwords")]
)
async def test_the_remedy_for_a_rejection_fits_the_credentials(api: Api, monkeypatch, user: dict, says: str) -> None:
    monkeypatch.setattr("incident_commander.platforms.kubernetes.client.client._PAUSES_SECONDS", (0,))
    api.status = 401
    assert says in (await api.check(user)).detail


@pytest.fixture
def identity_provider(tmp_path: Path) -> Iterator[dict[str, str]]:
    """Serve an OpenID Connect provider, and yield the settings of an `oidc` auth-provider whose token has expired."""

    class Requests(QuietHandler):
        def do_GET(self) -> None:
            self.answer({"token_endpoint": f"{url}/token"})

        def do_POST(self) -> None:
            form = parse_qs(self.rfile.read(int(self.headers["Content-Length"])).decode())
            self.answer({"id_token": f"for-{form['refresh_token'][0]}", "access_token": "a", "refresh_token": "next"})

        def answer(self, fields: dict[str, str]) -> None:
            self.send_response(200)
            self.end_headers()
            self.wfile.write(json.dumps(fields).encode())

    claims = base64.urlsafe_b64encode(b'{"exp": 1}').decode().rstrip("=")
    with http_server(Requests, create_authority(tmp_path / "company.pem")) as url:
        client = {"client-id": "shop", "client-secret": "hunter2"}
        yield {"idp-issuer-url": url, "id-token": f"e30.{claims}.e30", "refresh-token": "ana", **client}


async def test_an_expired_oidc_token_is_renewed_only_at_a_trusted_provider(
    api: Api, identity_provider: dict, write_env_file
) -> None:
    user = {"auth-provider": {"name": "oidc", "config": identity_provider}}
    assert "'oidc' gave no token" in (await api.check(user)).detail
    assert api.headers == []

    identity_provider["idp-certificate-authority"] = str(api.folder / "company.pem")
    assert (await api.check(user)).state == "ok"

    del identity_provider["idp-certificate-authority"]
    write_env_file(SSL_CERT_FILE=api.folder / "company.pem")
    assert (await api.check(user)).state == "ok"
    assert api.sent("Authorization") == {("Bearer for-ana",)}


@pytest.mark.usefixtures("processes")
async def test_an_expired_gcp_token_is_renewed_by_its_command(api: Api) -> None:
    answer = {"credential": {"access_token": "new", "token_expiry": "2100-01-01T00:00:00Z"}}
    api.plugin(f"echo '{json.dumps(answer)}'")
    config = {"cmd-path": str(api.folder / "acme-login"), "access-token": "old", "expiry": "2000-01-01T00:00:00Z"}
    assert (await api.check({"auth-provider": {"name": "gcp", "config": config}})).state == "ok"
    assert api.sent("Authorization") == {("Bearer new",)}


async def test_the_proxy_of_the_env_file_is_used_unless_the_cluster_is_exempt(api: Api, write_env_file) -> None:
    proxy = api.url.replace("//", "//ana:p%40ss@")
    write_env_file(HTTP_PROXY=proxy, NO_PROXY="fd00::/8")
    assert (await api.check({"token": "t"})).state == "ok"
    assert api.sent("Proxy-Authorization") == {(f"Basic {base64.b64encode(b'ana:p@ss').decode()}",)}

    api.headers.clear()
    write_env_file(HTTP_PROXY=proxy, NO_PROXY="fd00::/8,127.0.0.0/8")
    assert (await api.check({"token": "t"})).state == "ok"
    assert api.sent("Proxy-Authorization") == {()}


async def test_a_failing_proxy_is_named_without_its_password_and_proxy_url_wins(api: Api, write_env_file) -> None:
    address = f"127.0.0.1:{free_port()}"
    write_env_file(HTTP_PROXY=f"http://ana:hunter2@{address}")
    detail = (await api.check({"token": "t"})).detail
    assert f"no answer from {api.url} through the proxy http://{address}: " in detail
    assert "hunter2" not in detail
    assert (await api.check({"token": "t"}, {"proxy-url": api.url})).state == "ok"


@pytest.mark.usefixtures("processes")
async def test_a_plugin_gets_the_proxy_of_the_env_file(api: Api, write_env_file) -> None:
    write_env_file(HTTPS_PROXY=api.url)
    assert (await api.check(api.plugin('echo "{\\"status\\": {\\"token\\": \\"$HTTPS_PROXY\\"}}"'))).state == "ok"
    assert api.sent("Authorization") == {(f"Bearer {api.url}",)}
