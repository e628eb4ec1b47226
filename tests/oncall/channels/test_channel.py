"""What services get: the priority of the severity, one incident for one of ours, and text that stays text."""

import html
import json
import threading
from collections.abc import Callable
from dataclasses import replace
from http.server import BaseHTTPRequestHandler, HTTPServer
from socketserver import StreamRequestHandler, TCPServer

import pytest
import requests
from apprise.plugins.jira import JIRA_API_LOOKUP
from apprise.plugins.opsgenie import OPSGENIE_API_LOOKUP
from pydantic import JsonValue

from incident_commander.oncall.channels import Channel, Message
from incident_commander.oncall.channels.answers import MessageRefusal, RateLimit
from tests.loopback.receiver import Receiver, receiving
from tests.telemetry.json_server import Reply, json_server

DOWN = Message("CRITICAL: checkout", "It fails.", "critical", key="inc-1")
OVER = Message("CRITICAL, closed: checkout", "It is well.", "critical", ending=True, key="inc-1")
PAGERDUTY = "pagerduty://A1BRTD4JD1TIiajkdnlazkcOXrIdevi7@TIiajkdnlazkcOXrIdevi7FQ"
OPSGENIE = "opsgenie://a1b2c3d4-a1b2-c3d4-e5f6-a1b2c3d4e5f6"


@pytest.fixture
def sent(monkeypatch: pytest.MonkeyPatch) -> Callable[[], list[dict[str, JsonValue]]]:
    """What would have been posted to services on the internet; each takes it."""
    bodies: list[dict[str, JsonValue]] = []

    def post(url: str, data: str, **_: object) -> requests.Response:
        bodies.append(json.loads(data))
        answer = requests.Response()
        answer.status_code, answer._content = 200, b'{"requestId": "r-1"}'
        return answer

    monkeypatch.setattr(requests.Session, "request", lambda _session, _method, url, **more: post(url, **more))
    return lambda: bodies


async def test_a_pager_keeps_one_incident_for_one_of_ours_and_closes_it(
    sent: Callable[[], list[dict[str, JsonValue]]],
) -> None:
    channel = Channel(PAGERDUTY)
    assert (await channel.send(DOWN), await channel.send(OVER)) == ("", "")
    raised, closed = sent()
    assert [(each["event_action"], each["dedup_key"]) for each in (raised, closed)] == [
        ("trigger", "inc-1"),
        ("resolve", "inc-1"),
    ]
    assert isinstance(raised["payload"], dict)
    assert raised["payload"]["severity"] == "critical"


@pytest.mark.parametrize(("written", "priority"), [("", "P1"), ("?priority=p4", "P4")])
async def test_the_priority_is_the_severitys_unless_the_url_sets_one(
    sent: Callable[[], list[dict[str, JsonValue]]], written: str, priority: str
) -> None:
    assert await Channel(OPSGENIE + written).send(DOWN) == ""
    assert (sent()[0]["priority"], sent()[0]["alias"]) == (priority, "inc-1")


@pytest.mark.parametrize(("scheme", "lookup"), [("opsgenie", OPSGENIE_API_LOOKUP), ("jira", JIRA_API_LOOKUP)])
async def test_an_alert_is_closed_by_its_alias_even_after_a_restart(monkeypatch, scheme, lookup):
    url = OPSGENIE.replace("opsgenie", scheme)
    with json_server() as server:
        server.answer = lambda _: Reply({"requestId": "r-1"}, 202)
        monkeypatch.setitem(lookup, "us", f"{server.url}/v2/alerts")
        assert [await Channel(url).send(each) for each in (DOWN, replace(DOWN, severity="low"), OVER)] == ["", "", ""]
        raised, milder, closed = server.requests
        server.answer = lambda _: Reply(status=401)
        assert "401" in await Channel(url).send(OVER)
    assert (raised.body["alias"], raised.body["priority"], milder.body["alias"]) == ("inc-1", "P1", "inc-1")
    assert (closed.path, closed.query) == ("/v2/alerts/inc-1/close", "identifierType=alias")
    assert closed.headers["authorization"] == raised.headers["authorization"]


@pytest.mark.parametrize(("code", "kind"), [(250, str), (451, str), (554, MessageRefusal)])
async def test_a_mail_is_delivered_only_if_the_server_accepts_its_text(code, kind):
    class Smtp(StreamRequestHandler):
        def handle(self):
            self.wfile.write(b"220 ready\r\n")
            for line in self.rfile:
                is_data = line.upper() == b"DATA\r\n"
                if is_data:
                    self.wfile.write(b"354 go on\r\n")
                    list(iter(self.rfile.readline, b".\r\n"))
                self.wfile.write(b"%d done\r\n" % (code if is_data else 250))

    with TCPServer(("127.0.0.1", 0), Smtp) as server:
        thread = threading.Thread(target=server.handle_request)
        thread.start()
        url = f"mailto://127.0.0.1:{server.server_address[1]}?from=pager@example.com&to=ana@example.com"
        failure = await Channel(url).send(DOWN)
        thread.join()
    assert (failure, type(failure)) == ("" if code == 250 else f"the mail server answered {code}", kind)


async def test_a_message_for_which_no_request_is_sent_is_not_delivered(sent):
    assert "no request was sent" in await Channel(f"{OPSGENIE}?action=note").send(DOWN)
    assert sent() == []


@pytest.mark.parametrize(
    ("reply", "kind"),
    [
        (Reply("s3cret", 401), str),
        (Reply(status=413), MessageRefusal),
        (Reply(status=403, headers={"Content-Type": "text/html"}), MessageRefusal),
        (Reply(status=429, headers={"Retry-After": "Fri, 01 Jan 2100 00:00:00 GMT"}), RateLimit),
        (Reply(status=429, headers={"Retry-After": "soon"}), str),
        (Reply(status=301, headers={"Location": "/moved"}), str),
    ],
)
async def test_a_failure_names_the_status_and_no_secret_whatever_the_urls_options(reply, kind):
    with json_server() as server:
        server.answer = lambda request: reply if request.method == "POST" else Reply()
        url = server.url.replace("http://", "json://me:s3cret@")
        failure = await Channel(f"{url}/s3cret?optional=yes&retry=3").send(DOWN)
    assert (type(failure), str(reply.status) in failure, "s3cret" in failure) == (kind, True, False)
    assert [each.method for each in server.requests].count("POST") == 1


@pytest.mark.parametrize("url", ["gchat://space/key/token", "workflows://teams.example/1234abcd/signature"])
async def test_links_and_commands_reach_markdown_services_without_backslashes(sent, url):
    link, command = "https://ic.example/api/ack/inc-1/a_b-c_d", "kubectl set env deploy/a-b A_B=1.5"
    message = Message("s", f"[x](y)\nCommand: {command}", "critical", footer=f"Acknowledge: {link}")
    assert await Channel(url).send(message) == ""
    (posted,) = sent()
    text = posted.get("text") or posted["attachments"][0]["content"]["body"][-1]["text"]
    assert text.endswith((f"Acknowledge: {link}", f"Acknowledge: [{link}]({link})"))
    assert f"`{command}`" in text


async def test_a_services_own_markup_and_mentions_stay_text() -> None:
    hostile = "@channel **bold** [here](https://evil.example) see https://wiki.example/a_b_c"
    with receiving() as receiver:
        address = receiver.url.removeprefix("http://")
        assert await Channel(f"mmost://{address}/3ccdd113474722377935511fc85d3dd4").send(DOWN) == ""
        text = await _posted(receiver, f"mmost://{address}/3ccdd113474722377935511fc85d3dd4", hostile)
    assert "@channel" not in text
    assert r"\*\*bold\*\* \[here\]" in text
    assert "https://wiki.example/a_b_c" in text


async def _posted(receiver: Receiver, url: str, body: str) -> str:
    assert await Channel(url).send(Message("s", body, "low")) == ""
    newest = receiver.posted("/hooks/3ccdd113474722377935511fc85d3dd4")[-1]
    assert isinstance(newest, dict)
    return str(newest["text"])


@pytest.mark.parametrize(("urgent", "priority"), [(True, "max"), (False, None)])
async def test_only_what_is_urgent_wakes_people(urgent: bool, priority: str | None) -> None:
    asked: list[str | None] = []

    class Topic(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            self.rfile.read(int(self.headers["Content-Length"]))
            asked.append(self.headers["X-Priority"])
            self.send_response(200)
            self.send_header("Content-Length", "2")
            self.end_headers()
            self.wfile.write(b"{}")

        def log_message(self, format: str, *args: object) -> None:
            """Quiet."""

    with HTTPServer(("127.0.0.1", 0), Topic) as server:
        thread = threading.Thread(target=server.handle_request)
        thread.start()
        message = Message("CRITICAL: checkout", "It fails.", "critical", urgent=urgent)
        assert await Channel(f"ntfy://127.0.0.1:{server.server_address[1]}/on-call").send(message) == ""
        thread.join()
    assert asked == [priority]


PATCH = """kubectl patch service cart -p '{"ports":[{"name":"a_b*"}]}' && echo <ok>"""


async def test_a_command_arrives_unchanged_as_code_or_not_at_all() -> None:
    with receiving() as receiver:
        url = f"mmost://{receiver.url.removeprefix('http://')}/3ccdd113474722377935511fc85d3dd4"
        assert f"Command: `{PATCH}`" in await _posted(receiver, url, f"Fix it.\nCommand: {PATCH}")
        for unsafe in ("kubectl label pod a team=' @channel'", "kubectl ` **bold**", "kubectl " + "x" * 4000):
            text = await _posted(receiver, url, f"Fix it.\nCommand: {unsafe}\nIncident: https://ic.example/1")
            assert text.endswith("Fix it.\nThe command is on the incident's page.\nIncident: https://ic.example/1")


async def test_slack_gets_a_command_as_code_and_a_pager_as_it_is(
    sent: Callable[[], list[dict[str, JsonValue]]],
) -> None:
    for url in ("slack://T1JJ3T3L2/A1BRTD4JD/TIiajkdnlazkcOXrIdevi7FQ/#general", PAGERDUTY):
        await Channel(url).send(Message("s", f"Fix it.\nCommand: {PATCH}", "low"))
    slack, pager = sent()
    assert slack["attachments"][0]["text"] == f"Fix it.\nCommand: `{html.escape(PATCH, quote=False)}`"
    assert pager["payload"]["summary"].endswith(f"Command: {PATCH}")
