"""`doctor` prints ok only for what a real request has proved, and sends nothing unless it is asked to."""

import base64
import json
import socket
import socketserver
import threading
from collections.abc import Iterator
from contextlib import contextmanager

import pytest
from typer.testing import CliRunner

from incident_commander.core.release import RELEASE
from incident_commander.core.settings import Settings
from incident_commander.server.cli import build_command_line
from incident_commander.server.cli.checks.intake import check_alert_intake
from incident_commander.server.cli.checks.integrations import check_integrations
from tests.telemetry.json_server import JsonServer, Reply, json_server


@pytest.fixture
def server(tmp_path, monkeypatch) -> Iterator[JsonServer]:
    monkeypatch.chdir(tmp_path)
    with json_server() as running:
        running.answer = lambda _: Reply()
        yield running


@pytest.fixture
def closed() -> Iterator[str]:
    """An address of this test that accepts no connection."""
    with socket.socket() as held:
        held.bind(("127.0.0.1", 0))
        yield f"127.0.0.1:{held.getsockname()[1]}"


def doctor(*urls: str, deliver: bool = False, **env: str) -> tuple[int, dict[str, dict]]:
    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        env |= {"IC_PORT": str(free.getsockname()[1]), "IC_NOTIFY_URLS": json.dumps(urls)}
    done = CliRunner().invoke(build_command_line(["doctor"]), ["doctor", "--json", *["--deliver"] * deliver], env=env)
    assert "hunter2" not in done.output
    report = json.loads(done.stdout)
    assert (report["version"], report["commit"]) == (RELEASE.version, RELEASE.commit)
    return done.exit_code, {row["name"]: row for row in report["checks"]}


@pytest.mark.usefixtures("processes")
def test_what_is_only_configured_is_not_ok_until_it_is_delivered_to(server: JsonServer) -> None:
    channel = server.url.replace("http", "json") + "/hunter2"
    env = {"IC_SLACK_WEBHOOK_URL": f"{server.url}/hunter2", "IC_SLACK_SIGNING_SECRET": "hunter2"}
    env |= {"IC_HEARTBEAT_URL": f"{server.url}/hunter2"}
    status, rows = doctor(channel, **env)
    assert (status, server.requests) == (0, [])
    assert {name for name, row in rows.items() if row["result"] == "ok"} == {"version", "python", "javascript", "port"}
    assert rows["version"]["detail"] == str(RELEASE)
    for name in ("notifications", "slack"):
        assert (rows[name]["result"], "state" in rows[name]) == ("untested", False)
        assert "doctor --deliver" in rows[name]["detail"]
    status, rows = doctor(channel, deliver=True, **env)
    assert (status, len(server.requests)) == (0, 2)
    assert [rows[name]["result"] for name in ("notifications", "slack", "heartbeat")] == ["ok", "ok", "untested"]


@pytest.mark.usefixtures("processes")
@pytest.mark.parametrize(("deliver", "status", "result"), [(False, 0, "degraded"), (True, 1, "down")])
def test_a_channel_that_is_not_there_is_named(server, closed: str, deliver: bool, status: int, result: str) -> None:
    ended, rows = doctor(f"json://{closed}/hunter2", deliver=deliver)
    assert (ended, rows["notifications"]["result"], rows["channel"]["result"]) == (status, "degraded", result)
    assert rows["channel"]["detail"].startswith(f"json://{closed}: ")


@contextmanager
def mail_server(commands: list[str]) -> Iterator[int]:
    class Session(socketserver.StreamRequestHandler):
        def handle(self) -> None:
            self.wfile.write(b"220 mail\r\n")
            for line in self.rfile:
                commands.append(line.split()[0].decode().upper())
                login = b"235 welcome" if base64.b64encode(b"\0ana\0hunter2") in line else b"535 no"
                answers = {"EHLO": b"250-mail\r\n250 AUTH PLAIN", "AUTH": login}
                self.wfile.write(answers.get(commands[-1], b"221 bye") + b"\r\n")

    with socketserver.TCPServer(("127.0.0.1", 0), Session) as listening:
        threading.Thread(target=listening.serve_forever, args=(0.02,), daemon=True).start()
        yield listening.server_address[1]
        listening.shutdown()


@pytest.mark.usefixtures("processes")
@pytest.mark.parametrize(("password", "result"), [("hunter2", "ok"), ("wrong", "degraded")])
def test_the_login_to_a_mail_server_is_tested_without_a_mail(server, password: str, result: str) -> None:
    with mail_server(commands := []) as port:
        _, rows = doctor(f"mailto://ana:{password}@127.0.0.1:{port}?from=a@shop.example&to=b@shop.example")
    assert (rows["notifications"]["result"], commands) == (result, ["EHLO", "AUTH", "QUIT"])
    assert result == "ok" or "rejected the login with 535" in rows["channel"]["detail"]


@pytest.mark.parametrize(("status", "result"), [(401, "ok"), (200, "degraded")])
def test_the_running_server_is_asked_whether_it_needs_a_secret(server: JsonServer, status: int, result: str) -> None:
    server.answer = lambda request: Reply('{"live":true}') if request.path == "/health/live" else Reply(status=status)
    settings = Settings(port=int(server.url.rpartition(":")[2]), alert_secrets={"default": "s" * 20})
    assert check_alert_intake(settings, "secret")[0].result == result


def tried(server: JsonServer, answers: dict[str, Reply], **settings: str) -> str:
    server.answer = lambda request: answers.get(request.path, Reply(status=404))
    (row,) = check_integrations(Settings(**settings))
    return f"{row.result} {row.detail}"


def refused(code: str) -> Reply:
    return Reply({"ok": False, "error": code})


POSTS = Reply({"ok": True}, headers={"X-OAuth-Scopes": "channels:read,chat:write"})


@pytest.mark.parametrize(
    ("token", "channel", "says"),
    [
        (POSTS, Reply({"ok": True, "channel": {"is_member": True}}), "ok Slack accepted the token"),
        (POSTS, Reply({"ok": True, "channel": {"is_member": False}}), "down The app is not a member"),
        (POSTS, refused("channel_not_found"), "down Slack answered 'channel_not_found'; set IC_SLACK_CHANNEL"),
        (POSTS, refused("missing_scope"), "untested Slack accepted the token, but the channel"),
        (refused("token_revoked"), Reply(), "down Slack answered 'token_revoked'; renew IC_SLACK_BOT_TOKEN"),
        (
            Reply({"ok": True}, headers={"X-OAuth-Scopes": "commands"}),
            Reply(),
            "down Slack accepted the token, but the",
        ),
    ],
)
def test_a_slack_bot_is_tested_without_posting(server: JsonServer, token: Reply, channel: Reply, says: str) -> None:
    bot = {"slack_bot_token": "t", "slack_channel": "C12", "slack_signing_secret": "s", "slack_api_url": server.url}
    assert tried(server, {"/auth.test": token, "/conversations.info": channel}, **bot).startswith(says)
    assert "/chat.postMessage" not in {each.path for each in server.requests}


SHOP = {"full_name": "acme/shop", "private": True, "has_issues": True}


@pytest.mark.parametrize(
    ("repository", "says"),
    [
        (Reply(SHOP, headers={"X-OAuth-Scopes": "gist, repo"}), "ok GitHub allows"),
        (Reply(SHOP), "untested The token can read the issues"),
        (Reply(SHOP, headers={"X-OAuth-Scopes": "public_repo"}), "down The token may not create issues"),
        (Reply(SHOP | {"has_issues": False}), "down The repository acme/shop has issues turned off"),
        (Reply(status=301, headers={"Location": "/repositories/1"}), "down GitHub answered 301, because"),
        (Reply(status=403, headers={"X-RateLimit-Remaining": "0"}), "down GitHub answered 403; try again later"),
    ],
)
def test_github_is_asked_whether_issues_can_be_created(server: JsonServer, repository: Reply, says: str) -> None:
    answers = {"/repos/acme/shop": repository, "/repos/acme/shop/issues": Reply([])}
    github = {"github_url": server.url, "github_issues_repository": "acme/shop", "github_token": "t"}
    assert tried(server, answers, **github).startswith(says)


TEAM = {"fieldId": "customfield_1", "name": "Team", "required": True}


@pytest.mark.parametrize(
    ("types", "fields", "says"),
    [
        (Reply({"issueTypes": [{"id": "3", "name": "Task"}]}), {"fields": [TEAM | {"hasDefaultValue": True}]}, "ok "),
        (Reply({"values": [{"id": "3", "name": "Task"}]}), {"values": [TEAM]}, "'Task' requires Team"),
        (Reply({"issueTypes": [{"id": "4", "name": "Bug"}]}), {}, "its types are Bug"),
        (Reply(status=401), {}, "for a token with scopes, set IC_JIRA_URL to https://api.atlassian.com/ex/jira/"),
    ],
)
def test_jira_is_asked_whether_issues_can_be_created(server: JsonServer, types: Reply, fields: dict, says: str) -> None:
    path = "/rest/api/2/issue/createmeta/OPS/issuetypes"
    jira = {"jira_url": server.url, "jira_project": "OPS", "jira_user": "ana", "jira_token": "t"}
    assert says in tried(server, {path: types, f"{path}/3": Reply(fields)}, **jira)


def test_the_identity_provider_is_asked_for_its_configuration(server: JsonServer) -> None:
    oidc = {"oidc_issuer": server.url, "oidc_client_id": "commander"}
    found = Reply({"issuer": server.url, "authorization_endpoint": f"{server.url}/auth"})
    assert tried(server, {"/.well-known/openid-configuration": found}, **oidc).startswith("untested ")
    assert tried(server, {}, **oidc).startswith("down ")


def test_the_routing_keys_are_not_reported_as_an_opening_while_a_secret_is_required(server: JsonServer) -> None:
    settings = Settings(port=int(server.url.rpartition(":")[2]))
    _, row = check_alert_intake(settings, "secret")
    assert row.detail.endswith("/v2/enqueue needs a secret whenever the other alert endpoints do")


@pytest.mark.usefixtures("processes")
def test_a_sentence_ends_before_its_link(server: JsonServer) -> None:
    printed = CliRunner().invoke(build_command_line(), ["doctor"]).output
    assert "or connect a model in Setup. See http" in printed
